package planner

import (
	"context"
	"errors"

	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/planner/execute"
	"github.com/ssmr/ssmr/planner/execute/routing"
	"github.com/ssmr/ssmr/planner/execute/stmt"
	"github.com/ssmr/ssmr/planner/execute/txn"
	"github.com/ssmr/ssmr/planner/plans/plan"
	"github.com/ssmr/ssmr/planner/session/prepared"
	"github.com/ssmr/ssmr/planner/session/txnblock"
	"github.com/ssmr/ssmr/planner/syntax/dialect"
)

// statementIsAlone reports whether the current statement is all that its transaction has to commit.
func (s *Session) statementIsAlone() bool {
	return s.frame.Alone && s.tx.Txn == nil && !s.tx.Explicit()
}

// runsConcurrently reports whether p is an index command that must stay outside the session's transaction, in which it would
// block writers. That transaction then serves only the functions that the index calls. See also stmt.Settings.WaitsAs.
func (s *Session) runsConcurrently(p *plan.Plan) bool {
	return p.ChangesIndexesConcurrently() && s.frame.Alone && !s.tx.Explicit() && (s.tx.Txn == nil || s.tx.Txn.Empty())
}

// execute starts a plan. The joined result reports whether the plan runs as part of the session's transaction. A
// statement that is alone in its implicit transaction does not: it runs as a single command that is retried after
// conflicts, so it needs none of the state of a multi-statement transaction.
func (s *Session) execute(ctx context.Context, p *plan.Plan, params []datum.Datum, settings *stmt.Settings) (e *execute.Execution, joined bool, err error) {
	x, lock := s.backend.deps.Executor, p.RowLock()
	if !p.ReadOnly || lock != nil {
		if s.tx.Modes.ReadOnly && !s.temporary.WritesOnlyTempTables(p) {
			return nil, false, txnblock.ErrReadOnly(p, lock)
		}
		s.tx.MayWrite = true
	}
	// A session that holds advisory locks always uses a transaction. Other sessions may be waiting for those locks,
	// so if this session waits in turn, deadlock detection needs a transaction ID to identify it.
	// A closing session is exempt: nothing would commit its transaction, and its waits have a timeout.
	needsID := s.advisory.HoldsAny() && !s.conn.Closed
	alone := s.statementIsAlone() && !needsID && !s.temporary.CausesOnCommitAction(p)
	s.frame.InStep = false
	switch mode := p.TransactionMode(); {
	case mode == plan.Standalone:
		e, err = s.executeStandalone(ctx, p, params, settings)
		return e, false, err
	case alone, s.runsConcurrently(p):
		e, err = x.Start(ctx, p, params, settings, nil)
		return e, false, err
	case mode == plan.NoTransaction && s.tx.Txn != nil && s.tx.Txn.ChangesSchema(): // it may read uncommitted catalog changes
		e, err = x.Start(ctx, p, params, settings, s.tx.Txn)
		return e, false, err
	case mode == plan.NoTransaction && (txnblock.ReadsCommitted(s.tx.Modes.Isolation) || !p.ReadsCatalog()):
		if s.tx.Modes.Isolation == txnblock.LevelRepeatableRead && s.tx.Explicit() {
			if err := s.tx.Ensure().Reads.BeginQuery(ctx); err != nil {
				return nil, false, err
			}
		}
		e, err = x.Start(ctx, p, params, settings, nil)
		return e, false, err
	}
	if p.Root.TransactionMode().ChangesSchema() {
		if err := s.tx.Replay.GuardSideEffect(); err != nil { // the objects that it claims stay locked until the transaction ends
			return nil, false, err
		}
	}
	s.frame.InStep = true
	e, err = x.Start(ctx, p, params, settings, s.tx.Ensure())
	s.tx.MayWrite = s.tx.MayWrite || settings.Calls.Portable && s.tx.Txn.Locks.HasGrants() // the routines may have run elsewhere
	return e, true, err
}

// executeStandalone starts a plan that always runs as its own transaction. It fails in an explicit transaction. In
// an implicit transaction, it first commits the preceding statements.
func (s *Session) executeStandalone(ctx context.Context, p *plan.Plan, params []datum.Datum, settings *stmt.Settings) (*execute.Execution, error) {
	if s.tx.Explicit() {
		return nil, txnblock.ErrNotInTransaction(p.Tag).WithHint("It is always a transaction of its own.")
	}
	if err := s.commitEarly(ctx); err != nil {
		return nil, err
	}
	e, err := s.backend.deps.Executor.Start(ctx, p, params, settings, nil)
	if err == nil {
		s.batch.committed = s.batch.executed + 1
	}
	return e, err
}

// hasOrderedOutput reports whether a plan returns its rows in an order that the query requested.
func hasOrderedOutput(p *plan.Plan) bool {
	q, ok := p.Root.(*plan.Query)
	if !ok {
		return false
	}
	stage := q.Stage
	for {
		switch s := stage.(type) {
		case *plan.Sort:
			return true
		case *plan.Scan:
			return s.Order != nil
		case *plan.SharedScan:
			stage = p.Shared[s.Number]
			continue
		}
		inputs := plan.Inputs(stage)
		if len(inputs) != 1 {
			return false
		}
		stage = inputs[0]
	}
}

// executeUnchecked executes a plan without checking privileges or firing triggers.
func (s *Session) executeUnchecked(ctx context.Context, p *plan.Plan) error {
	p.RequiredPrivileges = nil
	settings := *s.settings.Derived.Execution
	settings.Internal = true
	e, _, err := s.execute(ctx, p, nil, &settings)
	if err != nil {
		return err
	}
	defer e.Close()
	for {
		if _, more, err := e.Next(ctx); err != nil || !more {
			return err
		}
	}
}

// internalStatements implements sessionobj.InternalExecutor.
type internalStatements struct{ s *Session }

// ExecutePlan implements sessionobj.InternalExecutor.
func (x internalStatements) ExecutePlan(ctx context.Context, p *plan.Plan) error {
	return x.s.executeUnchecked(ctx, p)
}

// ExecuteText executes an internal statement that drops or empties temporary objects. This is allowed in a READ
// ONLY transaction, but a transaction that has started reading from a snapshot cannot drop anything.
func (x internalStatements) ExecuteText(ctx context.Context, text string) error {
	s := x.s
	if s.tx.Modes.ReadOnly {
		s.tx.Modes.ReadOnly = false
		defer s.tx.SetReadOnly(true)
	}
	tree, err := dialect.Parse(ctx, text)
	if err != nil {
		return err
	}
	p, err := s.planner.BindTo(ctx, &prepared.Statement{Tree: tree}, s.names.Snapshot())
	if err != nil {
		return err
	}
	if drop, ok := p.Root.(*plan.Drop); ok {
		drop.Notices = nil // the client did not issue this statement
	}
	return s.executeUnchecked(ctx, p)
}

// A statement that runs routines needs a transaction that the session can see, because the statements of the routines
// join it. If the statement is alone in its implicit transaction, it owns that transaction: it commits before it
// returns a row, so after a conflict it can always be restarted. The same applies to a compound statement.

// chooseTransaction is called before each attempt. It begins the statement's own transaction if it needs one.
func (r *statementRun) chooseTransaction(needsTxn bool) {
	s := r.s
	switch {
	case r.ownsTxn && !needsTxn:
		r.endOwnTxn()
	case needsTxn && s.statementIsAlone():
		opts := s.tx.Options(r.restarts > 0)
		opts.LosesDeadlocks = txn.ShouldLoseDeadlocks(r.restarts)
		s.tx.Txn, r.ownsTxn = s.tx.Begin(opts), true
	}
}

// finishOwnTxn commits the statement's own transaction if the attempt has succeeded. err is the attempt's error. A
// conflict becomes a request to restart the statement.
func (r *statementRun) finishOwnTxn(ctx context.Context, err error) error {
	s, txn := r.s, r.s.tx.Ensure() // a procedure may have ended the original one
	if errors.Is(err, routing.ErrRestart) && txn.Err() == nil {
		return err // keep the transaction, which may have kept locks for the next attempt
	}
	if err == nil && (r.execution == nil || !r.execution.RanAloneElsewhere()) {
		err = r.trackEffects(func() error { return s.commitWrites(ctx) }) // deferred triggers have effects
	}
	if err != nil {
		r.stop()
	} else if r.execution != nil {
		r.execution.MarkCommitted()
	}
	r.endOwnTxn()
	if txnblock.IsConflict(err) && !s.advisory.Lost() {
		return routing.RestartOnDeadlock(routing.MarkRestartable(err))
	}
	return err
}

func (r *statementRun) endOwnTxn() {
	if r.s.tx.Txn != nil {
		r.s.tx.Txn.Rollback()
	}
	r.s.tx.Txn, r.ownsTxn, r.joined = nil, false, false
	r.effects.Notified = false // the notifications ended with the transaction
}
