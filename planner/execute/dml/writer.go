package dml

import (
	"context"
	"fmt"
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/planner/execute/constraint"
	"github.com/ssmr/ssmr/planner/execute/operator"
	"github.com/ssmr/ssmr/planner/execute/scans"
	"github.com/ssmr/ssmr/planner/execute/stmt"
	"github.com/ssmr/ssmr/planner/execute/trigger"
	"github.com/ssmr/ssmr/planner/execute/txn"
	"github.com/ssmr/ssmr/planner/plans/plan"
	"github.com/ssmr/ssmr/planner/routines/routine"
)

// Writer executes the INSERT, UPDATE and DELETE commands of a statement, and fires their triggers.
type Writer struct {
	*stmt.Statement // points into Scanner
	Scanner         scans.Scanner
	Constraints     constraint.Enforcer
	// WroteBatch, if not nil, receives the size of each batch of a large statement.
	WroteBatch func(rows int64)

	svc      *Service
	triggers *trigger.Statement // nil until a write has triggers
	// lockWait is the wait policy for new rows and index entries. It is LockFails only within insertExecution.tryPass.
	lockWait       command.LockWaitPolicy
	hidesOwnWrites bool // see hideOwnWrites

	listedAs    *txn.Statement   // identifies the statement in the change list; nil until its first change
	heldChanges *[]txn.RowChange // nil except within publishInOrder
}

// Init starts a zero writer and its statement.
func (wr *Writer) Init(ctx context.Context, svc *Service, spec stmt.Spec) {
	wr.Scanner.Init(ctx, svc.deps.Scans, sources{wr}, spec)
	wr.Statement, wr.svc = &wr.Scanner.Statement, svc
	wr.ResetConstraints()
}

// ResetConstraints discards the checks that the statement's writes have queued.
func (wr *Writer) ResetConstraints() {
	wr.Constraints = constraint.New(&wr.Scanner, constraintWrites{wr})
}

// step starts an internal step of the statement, in the same transaction. The caller must close it.
func (wr *Writer) step(ctx context.Context, role stmt.CodeRole, purpose stmt.Purpose) *Writer {
	spec := wr.StepSpec(wr.Tx, role)
	spec.Purpose = purpose
	return wr.svc.Open(ctx, spec)
}

// Execute calls root with the root of the statement's plan. It then does the work that
// follows the last write: unread data-modifying CTEs, constraints and AFTER triggers.
func (wr *Writer) Execute(ctx context.Context, root func(context.Context, plan.Root) error) error {
	wr.ReserveOuterParams()
	if x, ok := wr.Plan.Root.(*plan.Explain); ok && !x.Analyze { // nothing is left to finish
		return root(ctx, x)
	}
	if err := wr.lockCursorRows(ctx); err != nil {
		return err
	}
	routines, ctes := wr.RunsRoutines(), wr.Plan.HasModifyingCTE()
	if routines && !wr.Tx.InheritsView() || !routines && ctes { // its reads must not see the writes of its other parts
		defer wr.hideOwnWrites()()
		switch wr.Plan.ExecutedPlan().Root.(type) {
		case *plan.Query, *plan.Insert, *plan.ModifyRows: // these switch to the latest state when they write
		default:
			if routines {
				wr.Tx.ReadWriteSet().ReadLatest()
			}
		}
	}
	if err := root(ctx, wr.Plan.Root); err != nil {
		return err
	}
	if !routines && !ctes && (!wr.Plan.LocksOnDemand || wr.Tx == nil) {
		return wr.Constraints.Finish(ctx)
	}
	// All rows are computed here, so that no routine runs, no CTE writes and no lock is taken after the statement has started.
	if _, query := wr.Plan.Root.(*plan.Query); wr.Rows != nil && (routines || query) && !wr.Scanner.WorksOnFetch() {
		if n := wr.Settings.MaxRows; n > 0 && query {
			wr.Rows = operator.First(wr.Rows, n)
		}
		if err := wr.MaterializeRows(ctx); err != nil {
			return err
		}
	}
	return wr.Finish(ctx)
}

// RunRoot executes an INSERT, UPDATE or DELETE, or opens a query. It sets the statement's result and row count. MERGE, and
// a write whose RETURNING list has a subquery, are queries over data-modifying CTEs.
func (wr *Writer) RunRoot(ctx context.Context, root plan.Root) error {
	// A write switches to the latest state, but the subqueries of its pushed-down expressions must read the statement's snapshot.
	for _, p := range plan.WritePrograms(root) {
		if p == nil {
			break
		}
		if err := wr.ComputeLazyParams(p); err != nil {
			return err
		}
	}
	switch r := root.(type) {
	case *plan.Query:
		if err := wr.beginMerge(ctx); err != nil {
			return err
		}
		var err error
		wr.Rows, err = wr.Run.Open(r.Stage)
		operator.AllowInPlaceDecoding(wr.Rows)
		return err
	case *plan.Insert:
		return wr.NoteError(r.Table, wr.insert(ctx, r))
	case *plan.Modify:
		return wr.NoteError(r.Table, wr.modify(ctx, r))
	case *plan.ModifyRows:
		return wr.NoteError(r.Table, wr.modifyRows(ctx, r))
	}
	return fmt.Errorf("dml: cannot execute %T", root)
}

// DeleteByIDs deletes objects without enforcing constraints or firing triggers.
func (wr *Writer) DeleteByIDs(ctx context.Context, t *catalog.Table, ids []object.ID) error {
	w := &writeOperation{}
	if err := w.prepare(ctx, wr, t, command.Delete, &plan.PushdownExpr{}, ids); err != nil {
		return err
	}
	return w.run(ctx)
}

// Finish runs the data-modifying CTEs that have not been read to the end, last one first, as in PostgreSQL. It
// then enforces the foreign keys of all parts, including their actions, checks the deferrable unique constraints, and
// fires the AFTER triggers.
func (wr *Writer) Finish(ctx context.Context) error {
	for number, s := range slices.Backward(wr.Plan.Shared) {
		if _, changes := s.(*plan.ModifyingCTE); changes {
			if err := wr.Run.DrainShared(ctx, number); err != nil {
				return err
			}
		}
	}
	defer wr.ReadLatest()()
	if wr.mergesWithTriggers() {
		wr.triggers.StatementTriggersLast()
	}
	if err := wr.Constraints.Finish(ctx); err != nil {
		return err
	}
	return wr.triggers.Fire(ctx)
}

// writesRowByRow reports whether the statement must write each row before it computes the next one, because it calls a
// volatile function that may access tables. A set-returning function that runs once does not count, because it supplies all rows.
func (wr *Writer) writesRowByRow(ctx context.Context) bool {
	if !wr.Plan.Routines.Has(expr.Volatile) || wr.Purpose == stmt.TableRewrite {
		return false
	}
	snap := wr.Catalog()
	var called []*catalog.Routine
	for _, ref := range wr.Plan.Definitions {
		if d := snap.Definitions.Get(ref.OID); d != nil && d.Routine != nil {
			if r := d.Routine; r.Volatility == catalog.VolatileRoutine && (!r.ReturnsSet || wr.Plan.Routines.RepeatsSet()) && !r.Returns.Type.Is(catalog.TriggerType) {
				called = append(called, r)
			}
		}
	}
	return routine.MayAccessTables(ctx, snap, called)
}
