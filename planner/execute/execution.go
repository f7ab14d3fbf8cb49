package execute

import (
	"context"
	"errors"
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/datum"
	"github.com/ssmr/ssmr/internal/expr"
	"github.com/ssmr/ssmr/internal/expr/sqlfn"
	"github.com/ssmr/ssmr/internal/memory"
	"github.com/ssmr/ssmr/planner/execute/operator"
	"github.com/ssmr/ssmr/planner/execute/recording"
	"github.com/ssmr/ssmr/planner/execute/routing"
	"github.com/ssmr/ssmr/planner/execute/trigger"
	"github.com/ssmr/ssmr/planner/plan"
)

// Execution is a running plan. It is not safe for concurrent use. The context passed to a method applies only to
// that call.
//
// An Execution holds the state that all parts of a statement share, and delegates the work to four components. An
// internal statement, such as a referential action, gets an Execution of its own (see subExecution).
type Execution struct {
	x         *Executor
	plan      *plan.Plan
	settings  *Settings
	tx        *Transaction // nil outside a transaction
	env       expr.Env
	seed      uint64 // chosen when a pushed-down expression first needs random values
	run       operator.Runtime
	held      memory.Reservation // memory charged by all stages, released by Close
	stats     *routing.Stats     // points to ownStats, or to the parent's stats in a sub-execution
	ownStats  routing.Stats
	recording *recording.Transaction // nil unless the statement is its own transaction and is sampled or traced

	ownLocality locality // used only outside a transaction; see Execution.locality

	rows         operator.Rows // nil if the statement returns no rows
	rowsReturned int64         // number of rows returned so far
	ended        bool

	scanner     scanner
	writer      writer
	constraints constraintEnforcer
	ddl         ddlExecutor
	triggers    *trigger.Statement // nil until a write has triggers
}

// Start begins executing a plan. A statement that modifies data is executed before Start returns. Result rows are
// computed on demand by Next. The caller must close the Execution unless Start fails.
//
// params are the client's parameters, with the types in Plan.Params. settings must not change until Close. tx is
// the enclosing transaction, or nil if the statement is its own transaction.
func (x *Executor) Start(ctx context.Context, p *plan.Plan, params []datum.Datum, settings *Settings, tx *Transaction) (*Execution, error) {
	e := x.execution(ctx, p, settings, tx)
	e.env.Params, e.ddl.startCatalog = params, x.deps.Catalog.Catalog()
	e.beginRecording()
	if err := e.start(ctx); err != nil {
		e.recording = nil
		e.Close()
		return nil, e.toClient(err)
	}
	return e, nil
}

func (x *Executor) execution(ctx context.Context, p *plan.Plan, settings *Settings, tx *Transaction) *Execution {
	e := &Execution{x: x, plan: p, settings: settings, tx: tx, held: memory.Reservation{Account: settings.Memory}}
	e.stats = &e.ownStats
	e.scanner.e, e.writer.e, e.constraints.e, e.ddl.e = e, e, e, e
	e.env.Interrupt, e.env.Reserve, e.env.Cache, e.env.TimeSlices = ctx, settings.Reserve, &e.held, settings.TimeSlices
	return e
}

// subExecution returns an execution for an internal step of e. The caller must close it.
func (e *Execution) subExecution(ctx context.Context, tx *Transaction) *Execution {
	sub := e.x.execution(ctx, &plan.Plan{}, e.settings, tx)
	sub.stats = e.stats
	sub.prepare()
	return sub
}

func (e *Execution) start(ctx context.Context) error {
	if err := e.checkPrivileges(ctx); err != nil {
		return err
	}
	if e.tx == nil && e.settings.ReadCommitted && e.plan.ReadsAndWrites() {
		return e.runInOwnReadCommittedTxn(ctx)
	}
	return e.dispatch(ctx)
}

// dispatch enters the statement's transaction, if it has one, and executes or opens the statement.
func (e *Execution) dispatch(ctx context.Context) error {
	if e.tx != nil {
		if err := e.tx.enter(ctx, e.plan, e.settings); err != nil {
			return err
		}
		if len(e.plan.Tables) > 0 {
			if err := e.tx.reads.takeSnapshot(ctx); err != nil {
				return err
			}
			e.tx.reads.pinCatalog(e.plan.Tables)
			if !ChangesSchema(e.plan.Root) {
				if err := e.tx.schema.installDescriptors(ctx, e.plan.Tables); err != nil {
					return err
				}
			}
		}
	}
	e.prepare()
	if e.runsRoutines() && !e.inheritsView() {
		defer e.tx.shareView()()
	}
	if e.runsRoutines() || e.inheritsView() { // a failed local attempt would run the routines twice
		return e.beginWithReadView(ctx)
	}
	if done, err := e.tryLocally(ctx); done {
		return err
	}
	return e.beginWithReadView(ctx)
}

// beginWithReadView calls begin with the transaction or the snapshot that the statement needs for consistent reads.
func (e *Execution) beginWithReadView(ctx context.Context) error {
	byIndex := e.plan.ByGlobalIndex() && e.settings.MaxStaleness == 0 && !e.scanner.attempt.isOneCommand()
	if e.tx == nil && (isMultiStepDDL(e.plan.Root) || e.plan.ReadsAndWrites() || e.constraints.anyAffected() || byIndex ||
		writesReferenceTable(e.plan.ExecutedPlan().Root)) {
		return e.runInOwnTxn(ctx)
	}
	if err := e.scanner.takeSnapshot(ctx); err != nil {
		return err
	}
	if e.tx != nil && e.plan.LocksRows {
		return e.scanner.beginLocking(ctx)
	}
	if e.tx != nil && e.writesInSteps() {
		return e.tx.withSavepoint(func() error { return e.begin(ctx) })
	}
	return e.begin(ctx)
}

// writesInSteps reports whether one step of the statement may fail after another has already written.
func (e *Execution) writesInSteps() bool {
	root := e.plan.ExecutedPlan().Root
	_, modifies := root.(*plan.ModifyRows)
	if n, inserts := root.(*plan.Insert); inserts {
		modifies = n.Updates != nil
	}
	return modifies || writesReferenceTable(root) || e.plan.HasModifyingCTE() || e.plan.Routines.Any() ||
		e.constraints.anyAffected() || isMultiStepDDL(root)
}

// prepare initializes the expression environment and the operator runtime.
func (e *Execution) prepare() {
	e.env.Format, e.env.Session = e.settings.Format, e.settings.Session
	e.env.Rand = sqlfn.RandFrom(e.x.cfg.Rand)
	e.run = operator.Runtime{Env: &e.env, Sources: &e.scanner, Plan: e.plan, Held: &e.held, Values: e.settings.Values, WorkMem: e.settings.workMem(), Disk: e.settings.Disk}
	if len(e.plan.Subqueries) > 0 {
		e.env.Subquery = e.run.Subquery
	}
	if e.settings.Routines != nil {
		e.env.Routine, e.run.CallSet = e.callRoutine, e.callRoutineSet
	}
}

// begin computes the hidden parameters, and then executes or opens the statement.
func (e *Execution) begin(ctx context.Context) error {
	if e.runsRoutines() {
		return e.beginWithRoutines(ctx)
	}
	if e.plan.HasModifyingCTE() {
		return e.beginWithCTEs(ctx)
	}
	if err := e.executePlan(ctx); err != nil {
		return err
	}
	return e.constraints.enforceForeignKeys(ctx)
}

func (e *Execution) executePlan(ctx context.Context) error {
	if err := e.computeHiddenParams(); err != nil {
		return err
	}
	return e.root(ctx, e.plan.Root)
}

// runInOwnTxn executes a statement in its own transaction. The statement is restarted on a read conflict or a
// deadlock, so its rows are returned only after the commit.
func (e *Execution) runInOwnTxn(ctx context.Context) (err error) {
	e.beginOwnTxn()
	defer func() {
		e.endOwnTxn()
		err = routing.RestartOnDeadlock(err)
	}()
	if err := e.begin(ctx); errors.Is(err, errManyEntries) {
		e.endOwnTxn()
		if err := e.scanner.takeStatementSnapshot(ctx); err != nil {
			return err
		}
		return e.begin(ctx)
	} else if err != nil {
		return err
	}
	return e.commitOwnTxn(ctx)
}

// runInOwnReadCommittedTxn executes a statement in its own READ COMMITTED transaction. Unlike runInOwnTxn, it does
// not validate the rows that the statement only read, so concurrent writers cannot starve it. If it loses its locks
// or is chosen as the victim of a deadlock, it is restarted, because the client has seen nothing of it yet.
func (e *Execution) runInOwnReadCommittedTxn(ctx context.Context) error {
	e.tx = e.x.Begin(TransactionOptions{ReadCommitted: true, Memory: e.settings.Memory, Actor: e.settings.Actor})
	e.tx.autocommit, e.tx.recording.accesses = true, e.recording
	defer e.endOwnTxn()
	err := e.dispatch(ctx)
	if err == nil {
		err = e.commitOwnTxn(ctx)
	}
	if e.tx.failed != nil {
		err = routing.MarkRestartable(err)
	}
	return routing.RestartOnDeadlock(err)
}

// commitOwnTxn computes the remaining rows of a statement that is its own transaction, and commits that
// transaction.
func (e *Execution) commitOwnTxn(ctx context.Context) error {
	if _, query := e.plan.Root.(*plan.Query); query && !e.plan.HasModifyingCTE() {
		kept, err := e.run.Materialize(ctx, e.rows)
		if err != nil {
			return err
		}
		e.rows = kept
	}
	return e.tx.Commit(ctx)
}

// beginOwnTxn starts a transaction for this statement alone. endOwnTxn rolls it back unless it was committed.
func (e *Execution) beginOwnTxn() {
	e.tx = e.x.Begin(TransactionOptions{Memory: e.settings.Memory, Actor: e.settings.Actor})
	e.tx.singleStatement, e.tx.locks.timeout = true, e.settings.LockTimeout
	e.tx.autocommit, e.tx.recording.accesses = true, e.recording
}

func (e *Execution) endOwnTxn() {
	if e.tx != nil {
		e.tx.Rollback()
		e.tx = nil
	}
}

// computeHiddenParams evaluates the hidden parameters in order, because a subquery may use the earlier ones.
func (e *Execution) computeHiddenParams() error {
	if len(e.plan.Hidden) == 0 {
		return nil
	}
	before := len(e.env.Params)
	all := make([]datum.Datum, before+len(e.plan.Hidden))
	copy(all, e.env.Params)
	for i, h := range e.plan.Hidden {
		if h.Expr == nil {
			continue
		}
		e.env.Params = all
		v, err := h.Expr.Eval(&e.env)
		if err != nil {
			return err
		}
		if len(e.plan.Subqueries) > 0 {
			all = slices.Clone(all) // partitions may still reference the previous slice
		}
		all[before+i] = v
	}
	e.env.Params = all
	if made := e.settings.Values; made != nil {
		e.held.TakeOver(made) // the values live as long as the execution
	}
	return nil
}

func (e *Execution) root(ctx context.Context, root plan.Root) error {
	if e.tx != nil {
		switch changes := ChangesSchema(root); {
		case !changes && !allowedInTransaction(root), changes && e.x.deps.BeginCatalogTxn == nil:
			return errInBlock(tagOf(e.plan))
		case changes && e.tx.opts.ReadOnly:
			return errReadOnly(tagOf(e.plan))
		}
	}
	switch r := root.(type) {
	case *plan.Query:
		if e.mergesWithTriggers() {
			if err := e.writer.beginMerge(ctx); err != nil {
				return err
			}
		}
		var err error
		e.rows, err = e.run.Open(r.Stage)
		operator.AllowInPlaceDecoding(e.rows)
		return err
	case *plan.Insert:
		return e.writer.noteError(r.Table, e.writer.insert(ctx, r))
	case *plan.Modify:
		return e.writer.noteError(r.Table, e.writer.modify(ctx, r))
	case *plan.ModifyRows:
		return e.writer.noteError(r.Table, e.writer.modifyRows(ctx, r))
	case *plan.Move:
		return e.writer.move(ctx, r)
	case *plan.Explain:
		return e.explain(ctx, r)
	case *plan.LockTable:
		return e.lockTable(ctx, r)
	}
	err := e.ddl.execute(ctx, root)
	if err == nil && e.tx == nil {
		e.x.announceRedefinitions(ctx, e.ddl.startCatalog)
	}
	return err
}

// tagOf returns the command tag of a plan, or of the explained plan for EXPLAIN.
func tagOf(p *plan.Plan) string {
	if x, ok := p.Root.(*plan.Explain); ok {
		return tagOf(x.Plan)
	}
	return p.Tag
}

// allowedInTransaction reports whether a statement other than transactional DDL can run in a transaction. The
// excluded statements go through the oracle's log and cannot be rolled back.
func allowedInTransaction(root plan.Root) bool {
	switch root.(type) {
	case *plan.Query, *plan.Insert, *plan.Modify, *plan.ModifyRows, *plan.Explain, *plan.LockTable:
		return true
	}
	return false
}

// Next returns the next row, or false at the end. The row is valid until the next call of Next or Close.
// routing.ErrReplan and routing.ErrRestart are returned only before the first row.
func (e *Execution) Next(ctx context.Context) ([]datum.Datum, bool, error) {
	if e.rows == nil || e.ended {
		return nil, false, nil
	}
	if e.TookEffect() {
		ctx = context.Background() // a committed statement must not be reported as canceled
	}
	e.env.Interrupt = ctx
	row, ok, err := e.run.Next(ctx, e.rows)
	if err == nil {
		err = e.env.Spend(1) // an interrupted comparison or hash returns no error itself
	}
	if err != nil {
		e.ended, e.recording = true, nil
		return nil, false, e.toClient(e.streamError(err))
	}
	if !ok {
		e.ended = true
		return nil, false, nil
	}
	e.rowsReturned++
	return row, true, nil
}

// streamError converts an error from the row stream, so that it requests a restart only if no row has been
// returned.
func (e *Execution) streamError(err error) error {
	if e.tx != nil && e.tx.failed != nil {
		return e.tx.failed
	}
	var r *routing.RestartError
	switch {
	case e.rowsReturned == 0 && e.tx != nil:
		return err // restartable errors are already marked
	case e.rowsReturned == 0:
		return routing.MarkRestartable(err)
	case errors.Is(err, routing.ErrReplan):
		return routing.ErrSchemaChanged()
	case errors.As(err, &r):
		return r.Cause
	}
	return err
}

// Tag returns the command tag after all rows have been returned. rows is the number of rows returned since the
// previous Tag, which is the count that SELECT reports.
func (e *Execution) Tag(rows int64) string {
	switch root := e.plan.Root.(type) {
	case *plan.Query:
		if root.IsPlacementHistory() {
			return e.plan.Tag
		}
		return e.plan.CountTag(rows)
	case *plan.Insert, *plan.Modify, *plan.ModifyRows, *plan.Move:
		return e.plan.CountTag(e.writer.affected)
	}
	return e.plan.Tag
}

// Gather materializes a row stream of this execution, spilling to disk beyond work_mem. The result must be closed
// before the execution is closed.
func (e *Execution) Gather(ctx context.Context, rows operator.Rows) (operator.Rows, error) {
	return e.run.Materialize(ctx, rows)
}

// TookEffect reports whether the statement has written and committed. If so, all of its rows have already been
// computed.
func (e *Execution) TookEffect() bool {
	switch e.plan.ExecutedPlan().Root.(type) {
	case *plan.Insert, *plan.Modify, *plan.ModifyRows:
		return e.tx == nil
	}
	return e.tx == nil && (e.plan.HasModifyingCTE() || e.plan.Routines.MayWrite())
}

// PartitionsAndRounds returns the number of partitions that the execution has contacted so far and the number of
// rounds, as EXPLAIN ANALYZE counts them. It may be called after Close.
func (e *Execution) PartitionsAndRounds() (partitions, rounds int64) {
	return e.stats.PartitionsAndRounds()
}

// Close ends the execution. It is idempotent.
func (e *Execution) Close() {
	if e.rows != nil {
		e.rows.Close()
		e.rows = nil
	}
	e.run.Close()
	e.scanner.releaseSnapshot()
	e.env.LimitWork(0) // drops cached values
	e.held.Release()
	if e.recording != nil {
		e.recording.Commit()
		e.recording = nil
	}
}

// context returns the parameters, format and random seed that a pushed-down expression needs.
func (e *Execution) context(p *plan.PushdownExpr) command.EvalContext {
	c := command.EvalContext{Format: e.settings.FormatText}
	if p.UsesParams {
		c.Params = e.env.Params
	}
	if p.Volatile {
		if e.seed == 0 {
			e.seed = e.x.cfg.Rand() | 1
		}
		c.Seed = e.seed
		c.Reseed(0)
		e.seed += 2
	}
	return c
}

// catalog returns the catalog that the statement sees.
func (e *Execution) catalog() *catalog.Snapshot {
	if e.tx == nil {
		return e.x.deps.Catalog.Catalog()
	}
	return e.tx.Catalog()
}
