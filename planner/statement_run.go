package planner

import (
	"cmp"
	"context"
	"errors"
	"math"
	"time"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/lib/backoff"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/resource/retry"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/internal/sql/expr/sqlfn"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/internal/sql/session"
	"github.com/ssmr/ssmr/internal/testhooks/planted"
	"github.com/ssmr/ssmr/planner/execute"
	"github.com/ssmr/ssmr/planner/execute/delegation"
	"github.com/ssmr/ssmr/planner/execute/routing"
	"github.com/ssmr/ssmr/planner/execute/stmt"
	"github.com/ssmr/ssmr/planner/execute/txn/keyhistory"
	"github.com/ssmr/ssmr/planner/plans/plan"
	"github.com/ssmr/ssmr/planner/routines/calls"
	"github.com/ssmr/ssmr/planner/routines/routine"
	"github.com/ssmr/ssmr/planner/session/copyio"
	"github.com/ssmr/ssmr/planner/session/portals"
	"github.com/ssmr/ssmr/planner/session/prepared"
	"github.com/ssmr/ssmr/planner/session/sessionenv"
	"github.com/ssmr/ssmr/planner/session/txnblock"
	"github.com/ssmr/ssmr/planner/syntax/ast"
)

// statementRun is one execution of a statement. It replans and restarts the statement if necessary, as long as no
// row has been returned.
type statementRun struct {
	s       *Session
	st      *prepared.Statement
	params  []datum.Datum
	columns []session.Column
	result  portals.Result
	plan    *plan.Plan // nil for a statement that the session executes itself
	// execution is the most recent execution of a plan. It supplies the partition and round counts for statement
	// statistics.
	execution    *execute.Execution
	restarts     int
	rejections   int // consecutive attempts that ended with a routing.RejectedChange
	retries      retry.Loop
	txnSerial    uint64               // identifies the transaction in which the statement started
	delay        backoff.Exponential  // pause before each restart except the first
	startedAt    time.Time            // start time of the first attempt
	effects      sessionenv.Effects   // side effects of the current attempt
	returnedRow  bool                 // true once a row has been returned
	rowCount     int64                // number of rows that next has returned
	currentRow   []datum.Datum        // the row that next returned last; nil if not positioned on a row
	joined       bool                 // the statement is part of a multi-statement transaction
	ownsTxn      bool                 // the session's transaction belongs to this statement alone; see chooseTransaction
	nonAtomic    bool                 // a routine that may end the transaction runs the statement directly
	rowLimit     int64                // of the first Execute message, or 0
	streams      bool                 // the statement is the query of a routine's cursor or loop; see streamedRows
	callsOnFetch bool                 // it calls volatile functions as its rows are fetched
	replayed     bool                 // this run is part of a transaction replay
	checksum     txnblock.RowChecksum // covers the returned rows if joined is true

	redirect    *delegation.Redirect // the error of the first attempt, if it has shown where the rows of the routines are
	confinement calls.Confinement
	openedAt    keyhistory.Mark // for the query of a cursor; see CursorKey

	peeked    bool // peek has fetched the first row (or the end), and next has not returned it yet
	peekedRow []datum.Datum
	peekedOK  bool

	input *copyio.Input // input of COPY FROM; nil for other statements
	// isSubstatement is true if the statement is part of a compound statement (see runCompound). types holds the
	// types of params for substatements.
	isSubstatement bool
	types          []datum.Type
}

// start starts executing the statement, restarting it if necessary. All of the statement's writes have been made
// when start returns.
func (r *statementRun) start(ctx context.Context) error {
	if r.startedAt.IsZero() {
		r.startedAt = r.s.backend.deps.Clock.Now()
	}
	r.txnSerial = r.s.tx.Serial
	notices := &r.s.conn.Notices
	before := *notices
	defer notices.Finish(before)
	for {
		ctx := r.retries.Attempt(ctx)
		err := r.startOnce(ctx)
		if r.ownsTxn {
			err = r.finishOwnTxn(ctx, err)
		}
		if err == nil {
			if r.s.tx.OutsideBlock() && r.s.frame.Alone && r.execution != nil && r.execution.TookEffect() {
				r.s.batch.tookEffect = true
			}
			return nil
		}
		if err = r.prepareRestart(ctx, err); err != nil {
			return err
		}
		notices.Rewind(before)
	}
}

// statementSettings shares the session's settings until a statement changes one, which most statements do not.
type statementSettings struct {
	current *stmt.Settings
	copied  bool
}

// edit returns the statement's own copy of the settings.
func (s *statementSettings) edit() *stmt.Settings {
	if !s.copied {
		own := *s.current
		s.current, s.copied = &own, true
	}
	return s.current
}

func (r *statementRun) startOnce(ctx context.Context) error {
	s := r.s
	s.catalog.CaughtUp = false
	if u, ok := r.st.Tree.(*ast.Unsupported); ok { // PREPARE TRANSACTION, which ends a failed transaction
		return r.utility(ctx, &plan.Utility{Statement: u})
	}
	if x := explainedExecute(r.st.Tree); x != nil {
		return r.explainPrepared(ctx, x)
	}
	if isCompound(r.st.Tree) && !r.isSubstatement {
		return r.runCompound(ctx, r.runSubstatements)
	}
	if r.st.Subject().NeedsLatestCatalog() {
		if err := s.catalog.RefreshForStatement(ctx); err != nil {
			r.s.log.Audit(r.st, nil, err)
			return err
		}
	}
	_, explains := r.st.Tree.(*ast.Explain)
	var began time.Time
	if explains {
		began = s.backend.deps.Clock.Now()
	}
	reused := r.st.Plan != nil // otherwise its plan is used only once
	p, err := s.planner.PlanFor(ctx, r.st)
	if err != nil {
		r.s.log.Audit(r.st, nil, err)
		return err
	}
	if err := s.routines.CheckStatement(r.st, p); err != nil {
		return err
	}
	if a, ok := p.Root.(*plan.AlterTable); ok && a.DetachesConcurrently {
		if err := s.tx.RejectInBlock("ALTER TABLE ... DETACH CONCURRENTLY"); err != nil {
			return err
		}
	}
	if done, err := r.rewriteOnline(ctx, p); done {
		return err
	}
	if c, ok := p.Root.(*plan.ChangeDefinitions); ok && c.Template != 0 {
		return r.copyDatabase(ctx, p, c)
	}
	_, isDo := r.st.Tree.(*ast.Do)
	r.chooseTransaction(isDo || p.AltersDatabases || p.Routines.Any() || calls.MayRunInDDL(s.catalog.Current(), p))
	if u, ok := p.Root.(*plan.Utility); ok {
		return r.utility(ctx, u)
	}
	if s.routines.ConfinesCode() {
		if r.confinement, err = s.routines.ConfinementOf(p); err != nil {
			return err
		}
		defer s.routines.UseConfinement(r.confinement)()
	}
	s.tx.Queried = true
	params := r.params
	if r.st.Literals != nil {
		params = r.st.Literals
	}
	if p.Variables != nil {
		if params, err = r.st.VariableValues(p); err != nil {
			return err
		}
	}
	if params, err = s.catalog.RefreshValues(ctx, params, p.Params); err != nil {
		return err
	}
	if p.HasVariants() && len(params) == len(p.Params) {
		if p, err = s.planner.VariantFor(ctx, r.st, params, reused); err != nil {
			return err
		}
	}
	settings := statementSettings{current: s.settings.Derived.Execution}
	if explains {
		settings.edit().Planning = r.st.PlanningTime + s.backend.deps.Clock.Now().Sub(began)
	}
	if r.restarts+s.tx.Replay.Attempts > 0 {
		settings.edit().Restarts = r.restarts + s.tx.Replay.Attempts
	}
	if p.Copy != nil && p.Copy.From {
		if err := r.attachCopyInput(p.Copy, settings.edit()); err != nil {
			return err
		}
	}
	if !p.ReadOnly {
		if err := s.cluster.CheckDatabaseUnused(p, r.st.Tree); err != nil {
			return err
		}
		if err := s.portals.CheckNoCursor(p, r.st.Tree); err != nil {
			return err
		}
		if err := s.portals.BufferBeforeWrite(ctx, p); err != nil {
			return s.clientError(ctx, err) // a cursor's error must not restart this statement
		}
	}
	if s.tx.Modes.Isolation != txnblock.LevelSerializable && execute.DependsOnIsolation(p) {
		settings.edit().Isolation = s.tx.Isolation()
	}
	r.prepareFetches(ctx, p, &settings)
	r.offerRoutines(p, &settings)
	if r.st.Cursor {
		r.openedAt = portals.TrackCursorKeys(&s.tx, p)
	}
	leave := s.frame.Compute(p, &r.effects)
	s.frame.Starting = r.st
	x, joined, err := s.execute(ctx, p, params, settings.current)
	s.frame.Starting = nil
	leave()
	r.s.log.Audit(r.st, p, err)
	if r.joined = joined; r.joined {
		r.checksum.Sorted = hasOrderedOutput(p)
	}
	if err == nil {
		s.temporary.NoteStatement(p, r.st.Tree)
	}
	if err != nil {
		env := &expr.Env{Env: sqlfn.Env{Format: s.settings.Derived.Format, Interrupt: ctx, Reserve: s.frame.Reserve, TimeSlices: s.backend.cfg.TimeSlices}}
		return r.input.AddErrorContext(ctx, env, prepared.ShiftErrorPosition(err, r.st.Offset))
	}
	r.result, r.execution, r.plan, r.columns = x, x, p, p.Columns
	if p.Procedure != nil {
		return r.callProcedure(ctx)
	}
	if p.AltersDatabases {
		return r.alterDatabases(ctx)
	}
	r.callsOnFetch = settings.current.FetchInput != nil || p.Routines.Any() && x.WorksOnFetch()
	if r.callsOnFetch {
		r.returnedRow = true // a restart would repeat the effects of the calls
	} else if joined && projectsAfterLimit(p) {
		r.result = &prefetchResult{Result: x}
	}
	return nil
}

// prepareFetches adapts the settings to a consumer that may not fetch all rows.
func (r *statementRun) prepareFetches(ctx context.Context, p *plan.Plan, settings *statementSettings) {
	if r.st.IsDeclared() {
		settings.edit().Cursor = true
		settings.edit().SnapshotAtStart = len(p.Tables) > 0 && p.ReadsAfterFirstRow() && p.RowLock() == nil
	}
	if r.rowLimit > 0 && p.ReadOnly {
		settings.edit().HasRowLimit = true
		if r.ownsTxn { // the portal ends with the transaction
			settings.edit().MaxRows = r.rowLimit
		}
	}
	if r.fetchesLater(p) {
		accessesTables := func(call *expr.RoutineCall) bool {
			snap := r.s.catalog.Current()
			d := snap.Definitions.Get(object.OID(call.OID))
			return d == nil || d.Routine == nil || routine.MayAccessTables(ctx, snap, []*catalog.Routine{d.Routine})
		}
		if stage := p.FetchLockStage(accessesTables); stage != nil {
			settings.edit().Cursor = true
			settings.edit().FetchLocks = stage
		} else if input := p.FetchCallInput(accessesTables); input != nil && (r.streams || p.Routines.MayWrite()) { // other queries are lazy anyway
			settings.edit().Cursor = true
			settings.edit().FetchInput = input
		}
	}
}

// fetchesLater reports whether the consumer may fetch only some rows, and fetches them before the transaction commits.
func (r *statementRun) fetchesLater(p *plan.Plan) bool {
	isPortal := r.rowLimit > 0 && (r.s.tx.Explicit() || p.Routines.MayWrite())
	return !r.ownsTxn && (r.st.IsDeclared() || r.streams && !borrowsVariables(p) || isPortal)
}

// prepareRestart decides whether the statement is restarted after err. If so, it prepares the next attempt and
// returns nil. Otherwise it returns the error to report to the client.
func (r *statementRun) prepareRestart(ctx context.Context, err error) error {
	if planted.Is(planted.RestartedCommit) && r.s.tx.State == txnblock.NoBlock {
		r.s.enterBlock()
	} else if r.txnSerial != r.s.tx.Serial || r.s.batch.tookEffect { // a restart would lose or repeat the transaction's writes
		return r.errAfterTransactionEnd(err)
	}
	if redirect, ok := errors.AsType[*delegation.Redirect](err); ok && r.s.frame.Outer == nil {
		r.stop()
		r.redirect = redirect
		return r.undoEffects()
	}
	if r.s.isProxy && errors.Is(err, routing.ErrReplan) { // only the session's node may wait for a schema change
		return err
	}
	if r.s.routines.ReadOnly() { // another attempt would read the same snapshot, so the calling statement is restarted
		return err
	}
	replan := errors.Is(err, routing.ErrReplan)
	if !replan && !errors.Is(err, routing.ErrRestart) {
		return r.replayAfterConflict(ctx, err)
	}
	if err := r.countRejection(err); err != nil {
		return err
	}
	if !r.retries.Retry(ctx, reasonForRestart(err)) {
		if replan {
			return txnblock.ErrRepeatedSchemaChanges()
		}
		return err
	}
	r.stop()
	r.restarts++
	if err := r.undoEffects(); err != nil {
		return err
	}
	r.s.backend.workload.CountRestart()
	if r.restarts > 1 {
		if err := txnblock.PauseBeforeRetry(ctx, r.delay.Next(time.Millisecond, txnblock.MaxRetryDelay)); err != nil {
			return err
		}
	}
	if replan {
		return r.s.catalog.Refresh(ctx)
	}
	return nil
}

// countRejection fails if the catalog keeps rejecting a change that the planner accepts. No other session is the cause then,
// so the client must not be told to try again.
func (r *statementRun) countRejection(err error) error {
	rejection, ok := errors.AsType[routing.RejectedChange](err)
	if !ok {
		r.rejections = 0
		return nil
	}
	if r.rejections++; r.rejections < retry.Rounds {
		return nil
	}
	return pgerror.New(pgerror.InternalError, "could not apply the schema change to the catalog").
		WithDetail("The last of %d attempts was rejected with: %s.", r.rejections, rejection.Reason)
}

func reasonForRestart(err error) retry.Reason {
	switch {
	case errors.Is(err, routing.ErrReplan):
		return retry.Transient
	case pgerror.HasCode(err, pgerror.DeadlockDetected): // the cycle may include a lock that a restart does not release
		return retry.Deadlock
	}
	return retry.Conflict
}

// replayAfterConflict replays the transaction's earlier statements if this statement failed with a conflict. If it
// returns nil, the statement can be restarted.
func (r *statementRun) replayAfterConflict(ctx context.Context, err error) error {
	if r.replayed || !r.s.replayable(err) {
		return err
	}
	r.stop()
	if err := r.undoEffects(); err != nil {
		return err
	}
	return r.s.replay(ctx, &r.retries, err)
}

// worksOnFetch reports whether the statement locks each row, or calls its volatile functions, when the row is fetched.
func (r *statementRun) worksOnFetch() bool { return r.execution != nil && r.execution.WorksOnFetch() }

// expectRows promises that the next n rows will be fetched.
func (r *statementRun) expectRows(n int64) {
	if r.execution != nil {
		r.execution.ExpectRows(n)
	}
}

// peek computes the first row and saves it for next.
func (r *statementRun) peek(ctx context.Context) (err error) {
	r.peekedRow, r.peekedOK, err = r.pull(ctx)
	r.peeked = err == nil
	return err
}

// next returns the next row. ok is false after the last row.
func (r *statementRun) next(ctx context.Context) (row []datum.Datum, ok bool, err error) {
	if r.peeked {
		r.peeked = false
		row, ok = r.peekedRow, r.peekedOK
	} else {
		row, ok, err = r.pull(ctx)
	}
	if r.currentRow = nil; ok {
		if r.joined && !r.s.tx.Replay.Disabled {
			if err := r.checksum.Add(ctx, row); err != nil {
				return nil, false, err
			}
		}
		r.currentRow = row
		r.rowCount++
	}
	return row, ok, err
}

// pull computes the next row. If no row has been returned yet, it restarts the statement when necessary.
func (r *statementRun) pull(ctx context.Context) ([]datum.Datum, bool, error) {
	if r.callsOnFetch && r.s.frame.Outer == nil {
		r.s.tx.Replay.Disable() // no replay step has the writes of a fetch
	}
	for {
		ctx := ctx
		if !r.returnedRow {
			ctx = r.retries.Attempt(ctx)
		}
		leave := r.s.frame.Compute(r.plan, &r.effects)
		restore := r.s.routines.UseConfinement(r.confinement)
		row, ok, err := r.result.Next(ctx)
		restore()
		leave()
		if err == nil {
			r.returnedRow = r.returnedRow || ok
			return row, ok, nil
		}
		if r.returnedRow {
			return nil, false, prepared.ShiftErrorPosition(err, r.st.Offset)
		}
		if err = r.prepareRestart(ctx, prepared.ShiftErrorPosition(err, r.st.Offset)); err != nil {
			return nil, false, err
		}
		columns := r.columns
		if err := r.start(ctx); err != nil {
			return nil, false, err
		}
		if !r.st.Simple && !prepared.SameResult(columns, r.columns) {
			return nil, false, pgerror.New(pgerror.SerializationFailure, "a table was altered while its rows were being read").
				WithDetail("The statement changed nothing.").WithHint("Try again.")
		}
	}
}

func (r *statementRun) close() {
	r.stop()
	r.execution = nil // it may still reference large values
	r.input.Release()
	r.input = nil
}

// stop ends the current attempt. Unlike close, it allows the statement to be restarted.
func (r *statementRun) stop() {
	if r.result != nil {
		r.result.Close()
		r.result = nil
	}
}

// drain sends rows to sink until the result ends or, if limit is positive, until it has sent limit rows.
func (r *statementRun) drain(ctx context.Context, limit int64, sink session.RowSink) (session.Completion, error) {
	if r.plan != nil && r.plan.Copy != nil && !r.plan.Copy.From {
		return r.copyOut(ctx)
	}
	r.s.conn.Meter.Ctx = r.outputContext(ctx)
	for n := int64(0); ; n++ {
		if limit > 0 && n == limit && r.columns != nil {
			return session.Completion{Suspended: true}, nil
		}
		r.expectRows(cmp.Or(limit, math.MaxInt64) - n)
		row, ok, err := r.next(ctx)
		if err != nil {
			return session.Completion{}, err
		}
		if !ok {
			return session.Completion{Tag: r.result.Tag(n)}, nil
		}
		if r.columns == nil { // MERGE produces rows only to count them
			continue
		}
		if err := sink.Row(row[:len(r.columns)]); err != nil { // a cursor's rows have extra key columns at the end
			return session.Completion{}, err
		}
	}
}

// outputContext returns the context that can cancel the output of the statement's rows. If the statement may
// already have committed, the output cannot be canceled, because the client would wrongly conclude that the
// statement had no effect.
func (r *statementRun) outputContext(ctx context.Context) context.Context {
	if inner, ok := r.result.(*nestedResult); ok {
		r = &inner.statementRun
	}
	if r.s.tx.Explicit() || r.plan == nil || r.plan.ReadOnly && !r.plan.Routines.MayWrite() {
		return ctx
	}
	return context.Background()
}

// trackEffects calls work, and records the side effects of the functions that it calls as those of the statement.
func (r *statementRun) trackEffects(work func() error) error {
	frame := &r.s.frame
	outer := frame.Effects
	frame.Effects = &r.effects
	defer func() { frame.Effects = outer }()
	return work()
}

// undoEffects undoes the statement's side effects before a restart. It fails if the statement cannot be restarted
// safely.
func (r *statementRun) undoEffects() error {
	s, done := r.s, r.effects
	r.effects = done.Restarted()
	if done.Unlocked != nil { // another session may have held the lock in the meantime
		return pgerror.New(pgerror.SerializationFailure, "cannot restart a statement that has released an advisory lock").
			WithDetail("The statement did not change any rows.")
	}
	if err := s.portals.Undo(done.Cursors); err != nil {
		return err
	}
	for lock, times := range done.Locked {
		for range times {
			s.advisory.Unlock(lock)
		}
	}
	if r.st.IsDeclared() { // other statements may have run since DECLARE
		return nil
	}
	s.settings.Restore(&done.Parameters)
	if done.Sequences.Current != nil {
		s.sequences.Restore(done.Sequences)
	}
	if done.Notified {
		s.tx.Ensure().Events.Truncate(done.Events)
		s.tx.Replay.Truncate(done.Steps)
	}
	return nil
}

// attachCopyInput makes settings read the input rows of a COPY FROM from the client.
func (r *statementRun) attachCopyInput(c *plan.Copy, settings *stmt.Settings) (err error) {
	if r.input == nil {
		if r.input, err = copyio.NewInput(&r.s.conn); err != nil {
			return err
		}
	}
	if err = r.input.Attach(c, settings); err != nil {
		r.s.tx.Replay.Disable() // a replay would fail in the same way
	}
	return err
}

// copyOut sends all rows to the client as the data of COPY TO.
func (r *statementRun) copyOut(ctx context.Context) (session.Completion, error) {
	next := func() ([]datum.Datum, bool, error) { return r.next(ctx) }
	rows, err := copyio.Send(r.outputContext(ctx), &r.s.conn, r.plan.Copy, r.s.settings.Derived.Format, next)
	if err != nil {
		return session.Completion{}, err
	}
	return session.Completion{Tag: r.result.Tag(rows)}, nil
}
