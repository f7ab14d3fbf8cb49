package planner

import (
	"context"
	"errors"
	"time"

	"github.com/ssmr/ssmr/internal/lib/backoff"
	"github.com/ssmr/ssmr/internal/observe/waits"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/internal/sql/expr/sqlfn"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/internal/sql/session"
	"github.com/ssmr/ssmr/internal/testhooks/planted"
	"github.com/ssmr/ssmr/planner/ast"
	"github.com/ssmr/ssmr/planner/execute"
	"github.com/ssmr/ssmr/planner/execute/interrupt"
	"github.com/ssmr/ssmr/planner/execute/routing"
	"github.com/ssmr/ssmr/planner/execute/stmt"
	"github.com/ssmr/ssmr/planner/execute/txn/keyhistory"
	"github.com/ssmr/ssmr/planner/plan"
)

// statementResult is the row stream of an executing statement.
type statementResult interface {
	Next(ctx context.Context) (row []datum.Datum, ok bool, err error)
	// Tag returns the command tag and is called after the last row. rows is the number of rows returned since the
	// client last requested rows.
	Tag(rows int64) string
	Close()
}

// staticResult is a result that is held entirely in memory. It is used for statements that the session executes
// itself.
type staticResult struct {
	tag  string
	rows [][]datum.Datum
	// width is the number of leading columns to return. Zero means all columns.
	width int
}

// Next returns the next row.
func (k *staticResult) Next(context.Context) ([]datum.Datum, bool, error) {
	if len(k.rows) == 0 {
		return nil, false, nil
	}
	row := k.rows[0]
	k.rows = k.rows[1:]
	if k.width > 0 {
		row = row[:k.width]
	}
	return row, true, nil
}

// Tag returns the command tag.
func (k *staticResult) Tag(int64) string { return k.tag }

// Close discards the rows.
func (k *staticResult) Close() { k.rows = nil }

// statementRun is one execution of a statement. It replans and restarts the statement if necessary, as long as no
// row has been returned.
type statementRun struct {
	s       *Session
	st      *statement
	params  []datum.Datum
	columns []session.Column
	result  statementResult
	plan    *plan.Plan // nil for a statement that the session executes itself
	// execution is the most recent execution of a plan. It supplies the partition and round counts for statement
	// statistics.
	execution   *execute.Execution
	restarts    int
	rejections  int // consecutive attempts that ended with a routing.RejectedChange
	timer       restartTimer
	txnSerial   uint64              // identifies the transaction in which the statement started
	delay       backoff.Exponential // pause before each restart except the first
	startedAt   time.Time           // start time of the first attempt
	effects     statementEffects    // side effects of the current attempt
	returnedRow bool                // true once a row has been returned
	rowCount    int64               // number of rows that next has returned
	currentRow  []datum.Datum       // the row that next returned last; nil if not positioned on a row
	joined      bool                // the statement is part of a multi-statement transaction
	ownsTxn     bool                // the session's transaction belongs to this statement alone; see chooseTransaction
	nonAtomic   bool                // a routine that may end the transaction runs the statement directly
	hasRowLimit bool                // see stmt.Settings.HasRowLimit
	replayed    bool                // this run is part of a transaction replay
	checksum    rowChecksum         // covers the returned rows if joined is true

	confinement confinement
	openedAt    keyhistory.Mark // for the query of a cursor; see cursorKey

	peeked    bool // peek has fetched the first row (or the end), and next has not returned it yet
	peekedRow []datum.Datum
	peekedOK  bool

	input *copyInput // input of COPY FROM; nil for other statements
	// isSubstatement is true if the statement is part of a compound statement (see runCompound). types holds the
	// types of params for substatements.
	isSubstatement bool
	types          []datum.Type
}

// Limits on statement restarts. A statement is restarted as often as necessary until its restartTimer shows restartTime.
// After that, only a schema change restarts it, and only until it has been restarted maxRestarts times in total.
//
// A deadlock is reported to the client sooner, after maxDeadlockRestarts restarts. Restarting may never resolve it,
// because other sessions may be waiting for something that a restart does not release, such as an advisory lock.
const (
	maxRestarts         = 16
	maxDeadlockRestarts = 8
	restartTime         = time.Minute
)

// maxRetryDelay is the longest pause before a restart, or between two checks for the end of a schema change.
const maxRetryDelay = 100 * time.Millisecond

func errRepeatedSchemaChanges() error {
	return pgerror.New(pgerror.SerializationFailure, "could not complete the statement due to repeated concurrent schema changes").
		WithDetail("The statement did not take effect.").WithHint("Try again.")
}

// start starts executing the statement, restarting it if necessary. All of the statement's writes have been made
// when start returns.
func (r *statementRun) start(ctx context.Context) error {
	if r.startedAt.IsZero() {
		r.startedAt = r.s.backend.deps.Clock.Now()
	}
	r.txnSerial = r.s.tx.serial
	notices := &r.s.conn.notices
	before := *notices
	defer notices.finish(before)
	for {
		ctx = r.timer.watch(ctx)
		err := r.startOnce(ctx)
		if r.ownsTxn {
			err = r.finishOwnTxn(ctx, err)
		}
		if err == nil {
			if r.s.tx.outsideBlock() && r.s.frame.alone && r.execution != nil && r.execution.TookEffect() {
				r.s.batch.tookEffect = true
			}
			return nil
		}
		if err = r.prepareRestart(ctx, err); err != nil {
			return err
		}
		notices.rewind(before)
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
	s.catalog.caughtUp = false
	if u, ok := r.st.tree.(*ast.Unsupported); ok { // PREPARE TRANSACTION, which ends a failed transaction
		return r.utility(ctx, &plan.Utility{Statement: u})
	}
	if x := explainedExecute(r.st.tree); x != nil {
		return r.explainPrepared(ctx, x)
	}
	if isCompound(r.st.tree) && !r.isSubstatement {
		return r.runCompound(ctx, r.runSubstatements)
	}
	if r.st.subject().NeedsLatestCatalog() {
		if err := s.catalog.refreshForStatement(ctx); err != nil {
			r.audit(nil, err)
			return err
		}
	}
	_, explains := r.st.tree.(*ast.Explain)
	var began time.Time
	if explains {
		began = s.backend.deps.Clock.Now()
	}
	prepared := r.st.plan != nil // otherwise its plan is used only once
	p, err := s.planner.planFor(ctx, r.st)
	if err != nil {
		r.audit(nil, err)
		return err
	}
	if err := s.routines.checkStatement(r.st, p); err != nil {
		return err
	}
	if done, err := r.rewriteOnline(ctx, p); done {
		return err
	}
	if c, ok := p.Root.(*plan.ChangeDefinitions); ok && c.Template != 0 {
		return r.copyDatabase(ctx, p, c)
	}
	_, isDo := r.st.tree.(*ast.Do)
	r.chooseTransaction(isDo || p.AltersDatabases || p.Routines.Any() || ddlRunsRoutines(p))
	if u, ok := p.Root.(*plan.Utility); ok {
		return r.utility(ctx, u)
	}
	if s.confinesCode() {
		if r.confinement, err = s.confinementOf(p); err != nil {
			return err
		}
		defer s.routines.useConfinement(r.confinement)()
	}
	s.tx.queried = true
	params := r.params
	if r.st.literals != nil {
		params = r.st.literals
	}
	if p.Variables != nil {
		if params, err = r.st.variableValues(p); err != nil {
			return err
		}
	}
	if params, err = s.catalog.refreshValues(ctx, params, p.Params); err != nil {
		return err
	}
	if len(p.Assumptions) > 0 && len(params) == len(p.Params) {
		if p, err = s.planner.variantFor(ctx, r.st, params, prepared); err != nil {
			return err
		}
	}
	settings := statementSettings{current: s.settings.derived.execution}
	if explains {
		settings.edit().Planning = r.st.planningTime + s.backend.deps.Clock.Now().Sub(began)
	}
	if r.restarts+s.tx.replay.attempts > 0 {
		settings.edit().Restarts = r.restarts + s.tx.replay.attempts
	}
	if p.Copy != nil && p.Copy.From {
		if err := r.attachCopyInput(p.Copy, settings.edit()); err != nil {
			return err
		}
	}
	if !p.ReadOnly {
		if err := s.cluster.checkDatabaseUnused(p, r.st.tree); err != nil {
			return err
		}
		if err := s.portals.checkNoCursor(p, r.st.tree); err != nil {
			return err
		}
		if err := s.portals.bufferBeforeWrite(ctx, p); err != nil {
			return s.clientError(ctx, err) // a cursor's error must not restart this statement
		}
	}
	if s.tx.modes.isolation != levelSerializable && execute.DependsOnIsolation(p) {
		settings.edit().Isolation = s.tx.isolation()
	}
	if r.st.isDeclared() {
		settings.edit().Cursor = true
		settings.edit().SnapshotAtStart = len(p.Tables) > 0 && p.ReadsAfterFirstRow() && lockOf(p) == nil
	}
	if r.hasRowLimit && p.ReadOnly {
		settings.edit().HasRowLimit = true
	}
	if r.st.cursor {
		r.openedAt = s.tx.trackCursorKeys(p)
	}
	outer := s.frame.effects
	s.frame.effects, s.frame.starting = &r.effects, r.st
	x, joined, err := s.execute(ctx, p, params, settings.current)
	s.frame.effects, s.frame.starting = outer, nil
	r.audit(p, err)
	if r.joined = joined; r.joined {
		r.checksum.sorted = hasOrderedOutput(p)
	}
	if err == nil {
		s.temporary.noteStatement(p, r.st.tree)
	}
	if err != nil {
		env := &expr.Env{Env: sqlfn.Env{Format: s.settings.derived.format, Interrupt: ctx, Reserve: s.frame.reserve, TimeSlices: s.backend.cfg.TimeSlices}}
		return r.input.addErrorContext(env, shiftErrorPosition(err, r.st.offset))
	}
	r.result, r.execution, r.plan, r.columns = x, x, p, p.Columns
	if p.Procedure != nil {
		return r.callProcedure(ctx)
	}
	if p.AltersDatabases {
		return r.alterDatabases(ctx)
	}
	if joined && projectsAfterLimit(p) {
		r.result = &prefetchResult{statementResult: x}
	}
	return nil
}

// prepareRestart decides whether the statement is restarted after err. If so, it prepares the next attempt and
// returns nil. Otherwise it returns the error to report to the client.
func (r *statementRun) prepareRestart(ctx context.Context, err error) error {
	if planted.Is(planted.RestartedCommit) && r.s.tx.state == noBlock {
		r.s.enterBlock()
	} else if r.txnSerial != r.s.tx.serial || r.s.batch.tookEffect { // a restart would lose or repeat the transaction's writes
		return r.errAfterTransactionEnd(err)
	}
	if r.s.routines.readOnly() { // another attempt would read the same snapshot, so the calling statement is restarted
		return err
	}
	replan := errors.Is(err, routing.ErrReplan)
	if !replan && !errors.Is(err, routing.ErrRestart) {
		return r.replayAfterConflict(ctx, err)
	}
	if err := r.countRejection(err); err != nil {
		return err
	}
	old := r.timer.elapsed(ctx, r.s.backend.deps.Clock.Now()) > restartTime
	if !replan && (old || r.restarts >= maxDeadlockRestarts && deadlocked(err)) {
		return err
	}
	if r.result != nil {
		r.result.Close()
		r.result = nil
	}
	if r.restarts++; r.restarts > maxRestarts && old {
		return errRepeatedSchemaChanges()
	}
	if err := r.undoEffects(); err != nil {
		return err
	}
	r.s.backend.workload.CountRestart()
	if r.restarts > 1 {
		if err := pauseBeforeRetry(ctx, r.delay.Next(time.Millisecond, maxRetryDelay)); err != nil {
			return err
		}
	}
	if replan {
		return r.s.catalog.refresh(ctx)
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
	if r.rejections++; r.rejections < maxRestarts {
		return nil
	}
	return pgerror.New(pgerror.InternalError, "could not apply the schema change to the catalog").
		WithDetail("The last of %d attempts was rejected with: %s.", r.rejections, rejection.Reason)
}

func pauseBeforeRetry(ctx context.Context, d time.Duration) error {
	defer waits.Begin(ctx, waits.Retry).End()
	return interrupt.Sleep(ctx, d)
}

func deadlocked(err error) bool {
	e := pgerror.As(err)
	return e != nil && e.Code == pgerror.DeadlockDetected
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
	return r.s.replay(ctx, err)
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
		if r.joined && !r.s.tx.replay.disabled {
			if err := r.checksum.add(ctx, row); err != nil {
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
	for {
		if !r.returnedRow {
			ctx = r.timer.watch(ctx)
		}
		outer := r.s.frame.effects
		r.s.frame.effects = &r.effects
		restore := r.s.routines.useConfinement(r.confinement)
		row, ok, err := r.result.Next(ctx)
		restore()
		r.s.frame.effects = outer
		if err == nil {
			r.returnedRow = r.returnedRow || ok
			return row, ok, nil
		}
		if r.returnedRow {
			return nil, false, shiftErrorPosition(err, r.st.offset)
		}
		if err = r.prepareRestart(ctx, shiftErrorPosition(err, r.st.offset)); err != nil {
			return nil, false, err
		}
		columns := r.columns
		if err := r.start(ctx); err != nil {
			return nil, false, err
		}
		if !r.st.simple && !sameResult(columns, r.columns) {
			return nil, false, pgerror.New(pgerror.SerializationFailure, "a table was altered while its rows were being read").
				WithDetail("The statement changed nothing.").WithHint("Try again.")
		}
	}
}

func (r *statementRun) close() {
	r.stop()
	r.execution = nil // it may still reference large values
	r.input.release()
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
	r.s.conn.meter.ctx = r.outputContext(ctx)
	for n := int64(0); ; n++ {
		if limit > 0 && n == limit && r.columns != nil {
			return session.Completion{Suspended: true}, nil
		}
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
	if r.s.tx.explicit() || r.plan == nil || r.plan.ReadOnly && !r.plan.Routines.MayWrite() {
		return ctx
	}
	return context.Background()
}
