package execute

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/datum"
	"github.com/ssmr/ssmr/internal/expr"
	"github.com/ssmr/ssmr/internal/expr/sqlfn"
	"github.com/ssmr/ssmr/internal/memory"
	"github.com/ssmr/ssmr/internal/pgerror"
	"github.com/ssmr/ssmr/planner/execute/operator"
	"github.com/ssmr/ssmr/planner/execute/routing"
	"github.com/ssmr/ssmr/planner/pgcatalog"
	"github.com/ssmr/ssmr/planner/plan"
)

// Execution is a running plan. It is not safe for concurrent use. The context passed to a method applies only to
// that call.
type Execution struct {
	x        *Executor
	plan     *plan.Plan
	settings *Settings
	tx       *Transaction // nil outside a transaction
	// snapshot is the snapshot that all scans read. It belongs to the transaction, or to a statement with several
	// scans. If it is nil, each scan reads the latest state.
	snapshot            *SharedSnapshot
	source              *pgcatalog.Source // source of pg_catalog relations; nil until one is read
	startCatalog        *catalog.Snapshot // the node's catalog when the statement began
	env                 expr.Env
	seed                uint64 // chosen when a pushed-down expression first needs random values
	run                 operator.Runtime
	rows                operator.Rows // nil if the statement returns no rows
	affected            int64
	rowsReturned        int64          // number of rows returned so far
	stats               *routing.Stats // points to ownStats, or to the parent's stats in a sub-execution
	ownStats            routing.Stats
	touches             []ObjectAccess     // accesses to report to Dependencies.Trace
	held                memory.Reservation // memory charged by all stages, released by Close
	inReferentialAction bool               // true while executing a foreign key's action
	inTableRewrite      bool               // true while rewriting a table (see rewriteTable)
	ended               bool
	outdated            bool // a row read without a lock has since changed (plan.Lock, plan.LockRows)
	// restartLocksOtherRows is true if a restart would probably lock different rows, because a LIMIT would select
	// the first rows that remain.
	restartLocksOtherRows bool
	provisionalReads      []provisionalRead
	failedIn              *catalog.Table // table of the first write that failed

	unchecked []pendingForeignKeyCheck // foreign key checks queued by writes and referential actions
}

// Start begins executing a plan. A statement that modifies data is executed before Start returns. Result rows are
// computed on demand by Next. The caller must close the Execution unless Start fails.
//
// params are the client's parameters, with the types in Plan.Params. settings must not change until Close. tx is
// the enclosing transaction, or nil if the statement is its own transaction.
func (x *Executor) Start(ctx context.Context, p *plan.Plan, params []datum.Datum, settings *Settings, tx *Transaction) (*Execution, error) {
	e := x.execution(ctx, p, settings, tx)
	e.env.Params, e.startCatalog = params, x.deps.Catalog.Catalog()
	if err := e.start(ctx); err != nil {
		e.touches = nil
		e.Close()
		return nil, e.toClient(err)
	}
	return e, nil
}

func (x *Executor) execution(ctx context.Context, p *plan.Plan, settings *Settings, tx *Transaction) *Execution {
	e := &Execution{x: x, plan: p, settings: settings, tx: tx, held: memory.Reservation{Account: settings.Memory}}
	e.stats = &e.ownStats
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
			if err := e.tx.takeSnapshot(ctx); err != nil {
				return err
			}
			if !ChangesSchema(e.plan.Root) {
				if err := e.tx.installDescriptors(ctx, e.plan.Tables); err != nil {
					return err
				}
			}
		}
	}
	e.prepare()
	if e.tx == nil && (isMultiStepDDL(e.plan.Root) || e.plan.ReadsAndWrites() || e.constrained() || e.plan.ByGlobalIndex() && e.settings.MaxStaleness == 0) {
		return e.runInOwnTxn(ctx)
	}
	if err := e.takeSnapshot(ctx); err != nil {
		return err
	}
	if e.tx != nil && e.plan.LocksRows {
		return e.beginLocking(ctx)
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
	return modifies || e.plan.HasModifyingCTE() || e.constrained() || isMultiStepDDL(root)
}

// prepare initializes the expression environment and the operator runtime.
func (e *Execution) prepare() {
	e.env.Format, e.env.Session = e.settings.Format, e.settings.Session
	e.env.Rand = sqlfn.RandFrom(e.x.cfg.Rand)
	e.run = operator.Runtime{Env: &e.env, Sources: e, Plan: e.plan, Held: &e.held, Values: e.settings.Values, WorkMem: e.settings.workMem(), Disk: e.settings.Disk}
	if len(e.plan.Subqueries) > 0 {
		e.env.Subquery = e.run.Subquery
	}
}

// isMultiStepDDL reports whether a schema change must run in a transaction because it is more than one catalog
// change. This includes a change that first verifies all rows, so that it stays invisible until they pass and can
// be canceled without effect. It excludes such a change if it also builds an index or foreign key, which would be
// too much for one transaction. It also includes a change that may wait for a name while holding tables, because
// deadlocks are detected only between transactions.
func isMultiStepDDL(root plan.Root) bool {
	switch r := root.(type) {
	case *plan.CreateTable:
		return !r.Exists && slices.ContainsFunc(r.Spec.Table.ForeignKeys, func(k catalog.ForeignKey) bool { return k.Parent != 0 })
	case *plan.Drop:
		return len(r.Altered)+len(r.Reduced)+len(r.Settings) > 0
	case *plan.ChangeDefinitions:
		return r.EnumRename != nil || r.CreatesDatabase() || len(r.Altered)+len(r.Settings) > 0
	case *plan.AlterTable:
		return r.Atomic || !r.Drop.IsEmpty() || len(r.Altered) > 0 || r.PlanRewrite != nil || !r.NoOp && (len(r.Definitions.Set) > 0 || r.Spec.NeedsValidation() && !needsBuild(r.Spec.Table))
	}
	return false
}

// begin computes the hidden parameters, and then executes or opens the statement.
func (e *Execution) begin(ctx context.Context) error {
	if e.plan.HasModifyingCTE() {
		return e.beginWithCTEs(ctx)
	}
	if err := e.executePlan(ctx); err != nil {
		return err
	}
	return e.enforceForeignKeys(ctx)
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
		if err := e.takeStatementSnapshot(ctx); err != nil {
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
	e.tx.singleStatement, e.tx.lockTimeout = true, e.settings.LockTimeout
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

// noteWriteError records the table of a failed write and returns err. The table is needed later, because the error
// names it without its schema.
func (e *Execution) noteWriteError(t *catalog.Table, err error) error {
	if err != nil && e.failedIn == nil {
		e.failedIn = t
	}
	return err
}

// toClient completes an error for the client. Partitions do not know schema names, type names or the current role:
// they always report schema public and include the failing row. toClient corrects the names and removes details
// that the role may not read. Foreign key errors are created on this node and need no correction.
func (e *Execution) toClient(err error) error {
	err = e.catalog().ResolveTypeNames(err)
	failed := pgerror.As(err)
	if failed == nil || failed.Table == "" || failed.Code == pgerror.ForeignKeyViolation {
		return err
	}
	copied := *failed
	for _, t := range e.failedTables(failed.Table) {
		if schema := e.catalog().SchemaByID(t.Schema); schema != nil {
			copied.Schema = schema.Name
		}
		if !mayRead(e.settings.Actor, t, shownColumns(t, failed)) {
			copied.Detail = ""
		}
	}
	if failed.Code == pgerror.WithCheckOptionViolation { // the error concerns the view, not the table
		copied.Schema, copied.Table = "", ""
	}
	return &copied
}

// failedTables returns the tables that an error may refer to, given the table name without a schema.
func (e *Execution) failedTables(name string) []*catalog.Table {
	if t := e.failedIn; t != nil && t.Name == name {
		return []*catalog.Table{t}
	}
	other := func(t *catalog.Table) bool { return t.Name != name }
	if planned := slices.DeleteFunc(slices.Clone(e.plan.Tables), other); len(planned) > 0 {
		return planned
	}
	// The plan does not list the tables that the actions of foreign keys change.
	return slices.DeleteFunc(slices.Collect(maps.Values(e.catalog().Tables)), other)
}

// shownColumns returns the columns whose values an error about a row may reveal: the key columns for a unique
// violation, and otherwise all visible columns.
func shownColumns(t *catalog.Table, failed *pgerror.Error) (columns []int) {
	if failed.Code == pgerror.UniqueViolation {
		for i := range t.Indexes {
			if t.Indexes[i].Name == failed.Constraint {
				return t.Indexes[i].Reads
			}
		}
		return t.PrimaryKey
	}
	for i := range t.Columns {
		if c := &t.Columns[i]; !c.Dropped && !c.Hidden {
			columns = append(columns, i)
		}
	}
	return columns
}

// mayRead reports whether an actor may read columns of every row of a table.
func mayRead(who func() *catalog.Actor, t *catalog.Table, columns []int) bool {
	return who == nil || who().MayRead(t, columns...)
}

// actor returns the role that executes the statement, or nil if privileges are not checked.
func (e *Execution) actor() *catalog.Actor {
	if e.settings.Actor == nil {
		return nil
	}
	return e.settings.Actor()
}

// warnOfFallback tells the client that t's placement policy was not followed. The notice can quote an error of the
// policy, and that can quote any row, so only a role that may read the table gets it in full.
func (e *Execution) warnOfFallback(t *catalog.Table, notice string) {
	if !e.actor().MayReadPlacement(t) {
		notice = fmt.Sprintf("placement policy %q was not followed", t.Placement.Policy)
	}
	e.settings.notice(plan.Notice{Code: pgerror.Warning, Message: notice})
}

// checkPrivileges fails if the current role lacks a privilege that the plan needs. Before failing it refreshes the
// catalog, in case the privilege was just granted. A revoked privilege may remain usable for a few seconds.
func (e *Execution) checkPrivileges(ctx context.Context) error {
	if len(e.plan.RequiredPrivileges) == 0 || e.settings.Actor == nil {
		return nil
	}
	if ofNode := e.plan.ReadOnly && len(e.plan.Tables) == 0; !ofNode { // ssmr.nodes must be readable while the oracle is down
		if err := e.x.deps.Catalog.Current(ctx); err != nil {
			return e.x.router.OracleError(ctx, err)
		}
	}
	if e.missingPrivilege() == nil {
		return nil
	}
	if err := e.x.deps.Catalog.Refresh(ctx); err != nil {
		return e.x.router.OracleError(ctx, err)
	}
	if refusal := e.missingPrivilege(); refusal != nil {
		return refusal
	}
	return nil
}

// missingPrivilege returns the error for the first required privilege that the role lacks according to the node's
// catalog, or nil.
func (e *Execution) missingPrivilege() *pgerror.Error {
	actor := e.settings.Actor()
	for i := range e.plan.RequiredPrivileges {
		if err := actor.CheckPrivilege(&e.plan.RequiredPrivileges[i]); err != nil {
			return err
		}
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
		var err error
		e.rows, err = e.run.Open(r.Stage)
		operator.AllowInPlaceDecoding(e.rows)
		return err
	case *plan.Insert:
		return e.noteWriteError(r.Table, e.insert(ctx, r))
	case *plan.Modify:
		return e.noteWriteError(r.Table, e.modify(ctx, r))
	case *plan.ModifyRows:
		return e.noteWriteError(r.Table, e.modifyRows(ctx, r))
	case *plan.Move:
		return e.move(ctx, r)
	case *plan.Explain:
		return e.explain(ctx, r)
	case *plan.CreateTable:
		return e.createTable(ctx, r)
	case *plan.Drop:
		return e.drop(ctx, r)
	case *plan.ChangeSchema:
		return e.changeSchema(ctx, r)
	case *plan.ChangePrivileges:
		return e.changeEntries(ctx, r)
	case *plan.Truncate:
		return e.truncate(ctx, r)
	case *plan.LockTable:
		return e.lockTable(ctx, r)
	case *plan.AlterTable:
		return e.alterTable(ctx, r)
	case *plan.ChangeDefinitions:
		if r.CreatesDatabase() {
			return e.createDatabase(ctx, r)
		}
		return e.changeDefinitions(ctx, r)
	case *plan.ChangePlacementPolicy:
		return e.changePolicy(ctx, r)
	case *plan.ChangePartition:
		return e.changePartition(ctx, r)
	case *plan.ChangeRoles:
		return e.changeRoles(ctx, r)
	case *plan.Grant:
		return e.grant(ctx, r)
	}
	return internalError("cannot execute %T", root)
}

// tagOf returns the command tag of a plan, or of the explained plan for EXPLAIN.
func tagOf(p *plan.Plan) string {
	if x, ok := p.Root.(*plan.Explain); ok {
		return tagOf(x.Plan)
	}
	return p.Tag
}

// ChangesSchema reports whether a statement changes the schema, privileges or roles, in a way that can
// be part of a transaction.
func ChangesSchema(root plan.Root) bool {
	switch root.(type) {
	case *plan.CreateTable, *plan.Drop, *plan.ChangeSchema, *plan.ChangePrivileges, *plan.Truncate, *plan.AlterTable, *plan.ChangeDefinitions, *plan.ChangeRoles, *plan.Grant:
		return true
	}
	return false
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

// Next returns the next row, or false at the end. The row is valid until the next call of Next or Close. ErrReplan
// and ErrRestart are returned only before the first row.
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
		e.ended, e.touches = true, nil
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
		return e.plan.CountTag(e.affected)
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
	return e.tx == nil && e.plan.HasModifyingCTE()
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
	e.releaseSnapshot()
	e.env.LimitWork(0) // drops cached values
	e.held.Release()
	if e.touches != nil {
		e.flushTrace()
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
