package execute

import (
	"context"
	"errors"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/observe/waits"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/planner/execute/dml"
	"github.com/ssmr/ssmr/planner/execute/operator"
	"github.com/ssmr/ssmr/planner/execute/routing"
	"github.com/ssmr/ssmr/planner/execute/scans"
	"github.com/ssmr/ssmr/planner/execute/stmt"
	"github.com/ssmr/ssmr/planner/execute/txn"
	"github.com/ssmr/ssmr/planner/plans/plan"
)

// Execution is a running plan. It is not safe for concurrent use. The context passed to a method applies only to
// that call.
type Execution struct {
	x      *Executor
	writer dml.Writer // holds the statement and the other layers
	st     *stmt.Statement

	situation    situation         // see chooseMode
	startCatalog *catalog.Snapshot // the node's catalog when the statement began
	rowsReturned int64
	hints        scans.ResultHints
	ended        bool
	committed    bool   // the write of EXPLAIN ANALYZE has taken effect
	querySession uint32 // the result of locking.Manager.AwaitTables; 0 after unlockTables

	incoming       *incoming // nil unless the statement belongs to a session of another node
	caller         *incoming // nil unless a routine of such a statement runs this one
	ranAlone       bool      // see RanAloneElsewhere
	failedRemotely bool      // the error comes from a delegate, which has completed it for the client
}

// Start begins executing a plan. A statement that modifies data is executed before Start returns. Result rows are
// computed on demand by Next. The caller must close the Execution unless Start fails.
//
// params are the client's parameters, with the types in Plan.Params. settings must not change until Close. tx is
// the enclosing transaction, or nil if the statement is its own transaction.
func (x *Executor) Start(ctx context.Context, p *plan.Plan, params []datum.Datum, settings *stmt.Settings, tx *txn.Transaction) (*Execution, error) {
	e := &Execution{x: x, startCatalog: x.deps.Catalog.Catalog()}
	if err := x.CheckPrivileges(ctx, p, settings); err != nil {
		return nil, err
	}
	if x.deps.Catalog.Catalog().Version != e.startCatalog.Version { // the check has found the plan's catalog outdated
		return nil, routing.ErrReplan
	}
	if p.OnlySelectsVariant() {
		return nil, pgerror.New(pgerror.InternalError, "the statement has not been planned for the values of its parameters")
	}
	if p.ExecutedPlan() != p {
		ctx = waits.CountRoundTrips(ctx, 0)
	}
	e.init(ctx, p, params, settings, tx)
	if err := e.startInSession(ctx); err != nil {
		if e.committed {
			err = errAfterExplainedWrite(ctx, err)
		}
		e.writer.FindCopyCulprit(ctx, err)
		e.st.DiscardRecording()
		e.st.Meter.DiscardWritten()
		e.st.Meter.NoteFailure(err)
		e.Close()
		if e.failedRemotely {
			return nil, err
		}
		return nil, e.st.ToClient(err)
	}
	e.pauseMeter()
	return e, nil
}

func (e *Execution) init(ctx context.Context, p *plan.Plan, params []datum.Datum, settings *stmt.Settings, tx *txn.Transaction) {
	e.writer.Init(ctx, e.x.dml, stmt.Spec{Plan: p, Settings: settings, Tx: tx, Role: codeRoleOf(p, settings)})
	e.st = e.writer.Statement
	e.st.Env.Params = params
	e.startMeter()
}

// startInSession takes the steps that precede start only once, and then calls it.
func (e *Execution) startInSession(ctx context.Context) error {
	st := e.st
	if st.Settings.IsDelegated() {
		if err := e.joinIncoming(ctx); err != nil {
			return err
		}
	} else {
		st.BeginRecording()
	}
	if !st.Settings.Cursor && !st.Settings.HasRowLimit { // otherwise the client may act between two rows
		st.Settings.SequenceRun.Begin(st.Stats)
	}
	if err := e.awaitAdmission(ctx); err != nil {
		return err
	}
	if err := e.redirectCaller(ctx); err != nil {
		return err
	}
	if done, err := e.delegateAlone(ctx); done {
		return err
	}
	if tx := st.Tx; st.Settings.Calls.MayRedirect && e.watchFirstAccess() {
		defer func() { tx.FirstAccess = nil }()
	}
	return e.start(ctx)
}

// start enters the statement's transaction, if it has one, and executes or opens the statement.
func (e *Execution) start(ctx context.Context) (err error) {
	st := e.st
	if st.Tx.RepeatableRead() && ignoresSnapshot(st.Plan.Root) {
		defer st.Tx.Reads.SuspendSnapshot()()
	}
	if st.Tx != nil {
		err = st.Tx.BeginStatement(ctx, st.Plan, st.Settings.LockTimeout)
	} else if e.incoming == nil {
		e.querySession, err = e.x.txns.Locks.AwaitTables(ctx, st.Plan, st.Settings.LockTimeout)
	}
	if err != nil {
		return err
	}
	e.situation = situationOf(&e.writer)
	if done, err := e.delegate(ctx); done {
		return err
	}
	if done, err := e.writer.Scanner.TryDirect(ctx); done {
		return err
	}
	if e.writer.Scanner.TryProgram(ctx) {
		return nil
	}
	m := chooseMode(st.Plan, e.situation)
	switch {
	case m == ownReadCommittedTxn: // run calls start again, within that transaction
	case st.Tx.InheritsView(): // a failed local attempt would run the routines twice
	case st.RunsRoutines():
		defer st.Tx.Reads.ShareView()()
	default:
		if done, err := e.writer.Scanner.TryLocally(ctx, attemptRunner{e}); done {
			return err
		}
	}
	err = e.run(ctx, m)
	if m == asCommand && errors.Is(err, catalog.ErrNeedsTransaction) {
		return e.run(ctx, ownTxn)
	}
	return err
}

// attemptRunner implements scans.Runner.
type attemptRunner struct{ e *Execution }

func (r attemptRunner) Begin(ctx context.Context, oneCommand bool) error {
	s := r.e.situation
	s.guessesOneKey = oneCommand
	return r.e.run(ctx, chooseMode(r.e.st.Plan, s))
}

func (r attemptRunner) Reset() {
	r.e.writer.ResetConstraints()
	r.e.st.Meter.Forget()
}

// run executes or opens the statement in the given mode.
func (e *Execution) run(ctx context.Context, m mode) error {
	switch m {
	case ownTxn:
		return e.runInOwnTxn(ctx)
	case ownReadCommittedTxn:
		return e.runInOwnReadCommittedTxn(ctx)
	}
	if err := e.writer.Scanner.TakeSnapshot(ctx); err != nil {
		return err
	}
	switch m {
	case inTxnLockingLater:
		return e.writer.Scanner.BeginLocking(ctx, e.begin)
	case inTxnWithSavepoint:
		return e.st.Tx.WithSavepoint(func() error { return e.begin(ctx) })
	}
	return e.begin(ctx)
}

// begin executes or opens the statement, once it has its transaction or its snapshot.
func (e *Execution) begin(ctx context.Context) error { return e.writer.Execute(ctx, e.root) }

// runInOwnTxn implements mode ownTxn.
func (e *Execution) runInOwnTxn(ctx context.Context) (err error) {
	if e.writer.Scanner.PrefersFollowerSnapshot() {
		return e.beginOnSnapshot(ctx)
	}
	e.st.BeginOwnTxn(txn.Serializable)
	defer func() {
		e.st.EndOwnTxn()
		err = routing.RestartOnDeadlock(err)
	}()
	if p := e.st.Plan; !p.ReadOnly && !p.Root.TransactionMode().ChangesSchema() { // it will hold row locks
		if err := e.st.Tx.Tables().Use(ctx, p); err != nil {
			return err
		}
	}
	if err := e.begin(ctx); errors.Is(err, scans.ErrManyEntries) {
		e.st.EndOwnTxn()
		return e.beginOnSnapshot(ctx)
	} else if err != nil {
		return err
	}
	return e.commitOwnTxn(ctx)
}

// beginOnSnapshot opens a query that reads a snapshot instead of validating its reads.
func (e *Execution) beginOnSnapshot(ctx context.Context) error {
	if err := e.writer.Scanner.TakeStatementSnapshot(ctx); err != nil {
		return err
	}
	return e.begin(ctx)
}

// runInOwnReadCommittedTxn implements mode ownReadCommittedTxn.
func (e *Execution) runInOwnReadCommittedTxn(ctx context.Context) error {
	e.st.BeginOwnTxn(e.st.Settings.Isolation)
	defer e.st.EndOwnTxn()
	err := e.start(ctx)
	if err == nil {
		err = e.commitOwnTxn(ctx)
	}
	if e.st.Tx.Err() != nil || e.st.Tx.RepeatableRead() && routing.IsSerializationFailure(err) {
		err = routing.MarkRestartable(err)
	}
	return routing.RestartOnDeadlock(err)
}

// commitOwnTxn computes the remaining rows of a statement that is its own transaction, and commits that
// transaction.
func (e *Execution) commitOwnTxn(ctx context.Context) error {
	if _, query := e.st.Plan.Root.(*plan.Query); query && !e.st.Plan.HasModifyingCTE() {
		if err := e.st.MaterializeRows(ctx); err != nil {
			return err
		}
	}
	if e.incoming != nil && writesRows(e.st.Plan) { // the commit carries the result
		if err := e.incoming.collect(ctx, e.st); err != nil {
			return err
		}
	}
	return e.st.Tx.Commit(ctx)
}

func (e *Execution) root(ctx context.Context, root plan.Root) error {
	if e.st.Tx != nil {
		switch mode := root.TransactionMode(); {
		case mode == plan.Standalone, mode.ChangesSchema() && e.x.deps.BeginCatalogTxn == nil:
			return errInBlock(e.st.CommandTag())
		case mode.ChangesSchema() && e.st.Tx.ReadOnly():
			return txn.ErrReadOnly(e.st.CommandTag())
		}
	}
	switch r := root.(type) {
	case *plan.Query, *plan.Insert, *plan.Modify, *plan.ModifyRows:
		return e.writer.RunRoot(ctx, r)
	case *plan.Move:
		return e.move(ctx, r)
	case *plan.Explain:
		return e.explain(ctx, r)
	case *plan.LockTable:
		return e.st.Tx.Tables().LockTables(ctx, r)
	}
	return e.x.ddl.Execute(ctx, &e.writer, e.startCatalog, root)
}

// Next returns the next row, or false at the end. The row is valid until the next call of Next or Close.
// routing.ErrReplan and routing.ErrRestart are returned only before the first row.
func (e *Execution) Next(ctx context.Context) ([]datum.Datum, bool, error) {
	if e.st.Rows == nil || e.ended {
		return nil, false, nil
	}
	if e.TookEffect() {
		ctx = context.Background() // a committed statement must not be reported as canceled
	}
	e.st.Meter.Resume()
	defer e.pauseMeter()
	e.st.Env.Interrupt = ctx
	row, ok, err := e.st.Run.Next(ctx, e.st.Rows)
	if err == nil {
		err = e.st.Env.Spend(1) // an interrupted comparison or hash returns no error itself
	}
	if err != nil {
		e.ended = true
		e.unlockTables()
		e.st.DiscardRecording()
		return nil, false, e.st.ToClient(e.st.StreamError(err, e.rowsReturned > 0))
	}
	if !ok {
		e.ended = true
		e.unlockTables()
		return nil, false, nil
	}
	e.rowsReturned++
	e.hints.Learn(&e.writer.Scanner, row)
	return row, true, nil
}

// Tag returns the command tag after all rows have been returned. rows is the number of rows returned since the
// previous Tag, which is the count that SELECT reports.
func (e *Execution) Tag(rows int64) string {
	switch root := e.st.Plan.Root.(type) {
	case *plan.Query:
		if root.IsPlacementHistory() {
			return e.st.Plan.Tag
		}
		return e.st.Plan.CountTag(rows)
	case *plan.Insert, *plan.Modify, *plan.ModifyRows, *plan.Move:
		return e.st.Plan.CountTag(e.st.Affected)
	}
	return e.st.Plan.Tag
}

// WorksOnFetch reports whether the query has found its rows, and locks each one or calls its functions in Next. Later writes of
// the transaction cannot add rows to its result.
func (e *Execution) WorksOnFetch() bool { return e.writer.Scanner.WorksOnFetch() }

// ExpectRows promises that the next n rows will be fetched. If they are locked on fetch, they are then locked together.
func (e *Execution) ExpectRows(n int64) { e.writer.Scanner.ExpectRows(n) }

// Gather materializes a row stream of this execution, spilling to disk beyond work_mem. The result must be closed
// before the execution is closed.
func (e *Execution) Gather(ctx context.Context, rows operator.Rows) (operator.Rows, error) {
	return e.st.Run.Materialize(ctx, rows)
}

// TookEffect reports whether the statement has written and committed. If so, all of its rows have already been
// computed.
func (e *Execution) TookEffect() bool {
	switch e.st.Plan.ExecutedPlan().Root.(type) {
	case *plan.Insert, *plan.Modify, *plan.ModifyRows:
		return e.st.Tx == nil
	}
	return e.st.Tx == nil && (e.st.Plan.HasModifyingCTE() || e.st.Plan.Routines.MayWrite())
}

// PartitionsAndRounds returns the number of partitions that the execution has contacted so far and the number of
// rounds, as EXPLAIN ANALYZE counts them. It may be called after Close.
func (e *Execution) PartitionsAndRounds() (partitions, rounds int64) {
	return e.st.Stats.PartitionsAndRounds()
}

// RowsRead returns the number of rows that the execution has examined so far, which EXPLAIN ANALYZE calls Rows Scanned. It
// may be called after Close.
func (e *Execution) RowsRead() int64 { return e.st.Stats.RowsRead() }

// Close ends the execution. It is idempotent.
func (e *Execution) Close() {
	e.unlockTables()
	e.st.Settings.SequenceRun.End()
	e.st.Close()
	if e.caller != nil {
		e.caller.addWork(e.st.Stats)
		e.caller = nil
	}
	e.st.Meter.Charge(e.x.groupWork, e.RowsRead())
}

// unlockTables releases the table locks of a query outside a transaction.
func (e *Execution) unlockTables() {
	if e.querySession != 0 {
		e.x.txns.Locks.EndQuery(e.querySession)
		e.querySession = 0
	}
}

// codeRoleOf returns the role with which a statement starts. A schema change names a role for each step that needs one.
func codeRoleOf(p *plan.Plan, settings *stmt.Settings) stmt.CodeRole {
	switch p.Root.(type) {
	case *plan.Query, *plan.Insert, *plan.Modify, *plan.ModifyRows, *plan.Move, *plan.Explain, *plan.Truncate:
		if settings.Internal {
			return stmt.AsTableOwner
		}
		return stmt.AsCurrentRole
	}
	return stmt.NoUserCode
}

func errInBlock(what string) *pgerror.Error {
	return pgerror.New(pgerror.ActiveSQLTransaction, "%s cannot run inside a transaction block", what)
}

// MarkCommitted tells a statement that runs routines that its transaction has committed. Its rows remain readable.
func (e *Execution) MarkCommitted() { e.st.Tx = nil }
