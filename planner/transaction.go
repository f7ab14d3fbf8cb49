package planner

import (
	"context"

	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/internal/sql/session"
	"github.com/ssmr/ssmr/planner/ast"
	"github.com/ssmr/ssmr/planner/counters"
	"github.com/ssmr/ssmr/planner/dialect"
	"github.com/ssmr/ssmr/planner/execute/txn"
	"github.com/ssmr/ssmr/planner/settings"
)

// transaction owns the state of a session's current transaction. Session.commit and Session.rollback end it, because
// that also affects settings, portals and locks.
type transaction struct {
	begin func(txn.Options) *txn.Transaction // creates txn

	txnMachine
	modes   transactionModes
	queried bool  // a query has run, so the modes are fixed
	number  int64 // see Session.transactionNumber; 0 until it is needed

	// txn tracks the reads and writes of the transaction's statements. It is nil until a statement needs it, and
	// stays nil for a statement that runs as its own transaction.
	txn        *txn.Transaction
	savepoints []savepoint   // oldest first
	undo       settings.Undo // old values of the parameters set outside any savepoint
	replay     replayLog
	endExports []func() // for the snapshots of pg_export_snapshot
}

// reset releases the transaction's memory and clears everything but the state machine.
func (tx *transaction) reset() {
	tx.replay.reset()
	*tx = transaction{begin: tx.begin, txnMachine: tx.txnMachine, replay: tx.replay}
}

// ensure returns the txn.Transaction, and creates it on first use.
func (tx *transaction) ensure() *txn.Transaction {
	if tx.txn == nil {
		tx.txn = tx.begin(tx.options(tx.replay.running))
	}
	return tx.txn
}

// rejectInBlock fails if the session is in an explicit transaction or a multi-statement simple query. It
// is for statements that must run as their own transaction.
func (tx *transaction) rejectInBlock(what string) error {
	if !tx.outsideBlock() {
		return errNotInTransaction(what)
	}
	return nil
}

// rejectIfAborted fails if the transaction is aborted, unless the statement is allowed in an aborted transaction.
func (tx *transaction) rejectIfAborted(ctx context.Context, st *statement) (err error) {
	if !tx.aborted() {
		return nil
	}
	if st.tree == nil {
		if st.tree, err = dialect.Parse(ctx, st.text); err != nil {
			return err
		}
	}
	if st.tree != nil && !ast.ClassOf(st.tree).EndsAbort {
		return errAborted
	}
	return nil
}

// savepoint is the session-level state of a savepoint. txn.Transaction holds the rest.
type savepoint struct {
	name     string
	readOnly bool
	undo     settings.Undo // old values of the parameters set since the savepoint
}

// enterBlock starts an implicit transaction unless one is in progress. The transaction's start time is the start time of the
// current statement.
func (s *Session) enterBlock() {
	if s.tx.state != noBlock {
		return
	}
	s.tx.reset()
	s.tx.step(onFirstStatement)
	s.tx.modes, s.frame.inStep = s.settings.derived.modes, false
	s.functions.TransactionTime = s.functions.StatementTime
	s.temporary.forgetDropped()
}

// beginTxn creates a txn.Transaction for the session and publishes its ID.
func (s *Session) beginTxn(options txn.Options) *txn.Transaction {
	options.Memory, options.Actor, options.Database = s.conn.Memory, s.identity.actor, s.catalog.database
	options.Disk, options.HoldsAdvisoryLocks = s.conn.disk, s.advisory.holdsAny
	txn := s.backend.deps.Executor.Begin(options)
	s.advisory.setTransaction(txn.ID())
	s.conn.activity.SetTransaction(txn.ID())
	return txn
}

// leaveTransaction releases transaction-scoped state after a commit or a rollback.
func (s *Session) leaveTransaction(outcome txnEvent) {
	if outcome == onCommitted {
		s.count(counters.Commits)
	} else if s.tx.state != noBlock {
		s.count(counters.Rollbacks)
	}
	s.tx.step(outcome)
	s.tx.reset()
	s.settings.endTransaction()
	s.advisory.unlockTransaction(0)
	s.advisory.setTransaction(object.TransactionID{})
}

// rollback rolls back the transaction.
func (s *Session) rollback() {
	s.portals.closeTransactional()
	s.tx.forgetExported()
	if s.tx.txn != nil {
		s.tx.txn.Rollback()
	}
	for i := len(s.tx.savepoints) - 1; i >= 0; i-- {
		s.settings.restore(&s.tx.savepoints[i].undo)
	}
	s.settings.restore(&s.tx.undo)
	s.leaveTransaction(onRollback)
}

// abortOnError is called after any error. It rolls back an implicit transaction. An explicit transaction becomes
// aborted and rejects statements until it ends or rolls back to a savepoint. Writes since the last savepoint are
// discarded immediately. If there is no savepoint, locks are released too.
func (s *Session) abortOnError() {
	switch {
	case s.tx.state == noBlock || s.tx.aborted():
		return
	case !s.tx.explicit():
		s.rollback()
		return
	}
	s.tx.step(onError)
	s.portals.stop(len(s.tx.savepoints))
	s.advisory.unlockTransaction(len(s.tx.savepoints))
	if n := len(s.tx.savepoints); n > 0 {
		last := &s.tx.savepoints[n-1]
		if s.tx.txn != nil {
			_ = s.tx.performAndRecord(func(t *txn.Transaction) error { return t.RollbackTo(last.name) })
		}
		s.settings.restore(&last.undo)
		return
	}
	s.tx.forgetExported()
	s.tx.replay.disable()
	if s.tx.txn != nil {
		s.tx.txn.Rollback()
	}
	s.settings.restore(&s.tx.undo)
}

// Sync ends the implicit transaction that covers the messages since the previous Sync.
func (s *Session) Sync(ctx context.Context, failed bool) (err error) {
	switch {
	case failed:
		s.abortOnError()
	case s.tx.implicit():
		err = s.commitImplicit(ctx)
	}
	if !s.tx.explicit() {
		s.portals.closeTransactional()
	}
	s.batch.executed, s.batch.committed, s.batch.tookEffect = 0, 0, false
	s.frame.releaseMemory()
	s.cluster.forgetLocks()
	s.cluster.forgetCounters()
	s.conn.query = ""
	s.conn.activity.SetIdle(s.Status(), datum.Micros(s.backend.deps.Clock.Now()))
	return err
}

// Status returns the session's transaction status.
func (s *Session) Status() session.TransactionStatus {
	switch {
	case !s.tx.explicit():
		return session.Idle
	case s.tx.aborted():
		return session.Failed
	}
	return session.Active
}

// errAborted is returned for statements that are not allowed in an aborted transaction.
var errAborted = pgerror.New(pgerror.InFailedSQLTransaction, "current transaction is aborted, commands ignored until end of transaction block")

// executeTransactionControl executes transaction control statements such as BEGIN, COMMIT and SAVEPOINT.
func (s *Session) executeTransactionControl(ctx context.Context, tree ast.Statement) (tag string, err error) {
	switch st := tree.(type) {
	case *ast.Begin:
		return s.beginBlock(st)
	case *ast.Commit:
		return s.endBlock(ctx, true, st.Chain)
	case *ast.Rollback:
		return s.endBlock(ctx, false, st.Chain)
	case *ast.Savepoint:
		return "SAVEPOINT", s.tx.savepoint(st.Name.Name)
	case *ast.Release:
		return "RELEASE", s.releaseSavepoint(st.Name.Name)
	case *ast.RollbackTo:
		return "ROLLBACK", s.rollbackTo(st.Name.Name)
	case *ast.Unsupported:
		if s.tx.aborted() && st.What == ast.PrepareTransaction {
			return s.endBlock(ctx, false, false)
		}
		return "", pgerror.NotSupported("%s", st.What).At(st.Position())
	}
	return "", pgerror.NotSupported("this statement").At(tree.Position())
}

// beginBlock executes BEGIN. Earlier statements of the current implicit transaction become part of the explicit
// transaction.
func (s *Session) beginBlock(st *ast.Begin) (string, error) {
	tag := "BEGIN"
	if st.Start {
		tag = "START TRANSACTION"
	}
	if s.tx.explicit() {
		s.conn.notice("WARNING", pgerror.ActiveSQLTransaction, "there is already a transaction in progress")
	}
	if err := s.tx.setModes(&st.Modes); err != nil {
		return "", err
	}
	s.tx.step(onBegin)
	return tag, nil
}

// endBlock executes COMMIT or ROLLBACK. COMMIT of an aborted transaction rolls it back.
func (s *Session) endBlock(ctx context.Context, commit, chain bool) (tag string, err error) {
	switch {
	case s.tx.explicit():
	case chain && commit:
		return "", errOnlyInTransaction("COMMIT AND CHAIN")
	case chain:
		return "", errOnlyInTransaction("ROLLBACK AND CHAIN")
	default:
		s.conn.notice("WARNING", pgerror.NoActiveSQLTransaction, "there is no transaction in progress")
	}
	modes := s.tx.modes
	s.portals.closeActiveLater()
	if commit && !s.tx.aborted() {
		if err := s.commit(ctx); err != nil {
			return "", err
		}
		tag = "COMMIT"
	} else {
		s.rollback()
		tag = "ROLLBACK"
	}
	if chain {
		s.enterBlock()
		s.tx.step(onBegin)
		s.tx.modes = modes
	}
	return tag, nil
}

func errOnlyInTransaction(what string) error {
	return pgerror.New(pgerror.NoActiveSQLTransaction, "%s can only be used in transaction blocks", what)
}

func errNotInTransaction(what string) *pgerror.Error {
	return pgerror.New(pgerror.ActiveSQLTransaction, "%s cannot run inside a transaction block", what)
}
