package planner

import (
	"context"

	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/internal/sql/session"
	"github.com/ssmr/ssmr/planner/execute/txn"
	"github.com/ssmr/ssmr/planner/execute/txn/snapshots"
	"github.com/ssmr/ssmr/planner/session/txnblock"
	"github.com/ssmr/ssmr/planner/syntax/ast"
	"github.com/ssmr/ssmr/planner/sysviews/counters"
)

// enterBlock starts an implicit transaction unless one is in progress. The transaction's start time is the start time of the
// current statement.
func (s *Session) enterBlock() {
	if s.tx.State != txnblock.NoBlock {
		return
	}
	s.tx.Reset()
	s.tx.Step(txnblock.OnFirstStatement)
	s.tx.Modes, s.frame.InStep = s.settings.Derived.Modes, false
	s.functions.TransactionTime = s.functions.StatementTime
	s.temporary.ForgetDropped()
}

// beginTxn creates a txn.Transaction for the session and publishes its ID.
func (s *Session) beginTxn(options txn.Options) *txn.Transaction {
	options.Memory, options.Actor, options.Database = s.conn.Memory, s.identity.Actor, s.catalog.Database
	options.Disk, options.HoldsAdvisoryLocks = s.conn.Disk, s.advisory.HoldsAny
	options.Owner = &s.owner
	txn := s.backend.deps.Executor.Begin(options)
	s.advisory.SetTransaction(txn.ID())
	s.conn.Activity.SetTransaction(txn.ID())
	return txn
}

// leaveTransaction releases transaction-scoped state after a commit or a rollback.
func (s *Session) leaveTransaction(outcome txnblock.Event) {
	if outcome == txnblock.OnCommitted {
		s.count(counters.Commits)
	} else if s.tx.State != txnblock.NoBlock {
		s.count(counters.Rollbacks)
	}
	s.tx.Step(outcome)
	s.tx.Reset()
	s.settings.EndTransaction()
	s.advisory.UnlockTransaction(0)
	s.advisory.SetTransaction(object.TransactionID{})
}

// rollback rolls back the transaction.
func (s *Session) rollback() {
	s.portals.CloseTransactional()
	s.tx.ForgetExported()
	if s.tx.Txn != nil {
		s.tx.Txn.Rollback()
	}
	for i := len(s.tx.Savepoints) - 1; i >= 0; i-- {
		s.settings.Restore(&s.tx.Savepoints[i].Undo)
	}
	s.settings.Restore(&s.tx.Undo)
	s.leaveTransaction(txnblock.OnRollback)
}

// abortOnError is called after any error. It rolls back an implicit transaction. An explicit transaction becomes
// aborted and rejects statements until it ends or rolls back to a savepoint. Writes since the last savepoint are
// discarded immediately. If there is no savepoint, locks are released too.
func (s *Session) abortOnError() {
	switch {
	case s.tx.State == txnblock.NoBlock || s.tx.Aborted():
		return
	case !s.tx.Explicit():
		s.rollback()
		return
	}
	s.tx.Step(txnblock.OnError)
	s.portals.Stop(len(s.tx.Savepoints))
	s.advisory.UnlockTransaction(len(s.tx.Savepoints))
	if n := len(s.tx.Savepoints); n > 0 {
		last := &s.tx.Savepoints[n-1]
		if s.tx.Txn != nil {
			_ = s.tx.PerformAndRecord(func(t *txn.Transaction) error { return t.RollbackTo(last.Name) })
		}
		s.settings.Restore(&last.Undo)
		return
	}
	s.tx.ForgetExported()
	s.tx.Replay.Disable()
	if s.tx.Txn != nil {
		s.tx.Txn.Rollback()
	}
	s.settings.Restore(&s.tx.Undo)
}

// Sync ends the implicit transaction that covers the messages since the previous Sync.
func (s *Session) Sync(ctx context.Context, failed bool) (err error) {
	switch {
	case failed:
		s.abortOnError()
	case s.tx.Implicit():
		err = s.commitImplicit(ctx)
	}
	if !s.tx.Explicit() {
		s.portals.CloseTransactional()
	}
	s.batch.executed, s.batch.committed, s.batch.tookEffect = 0, 0, false
	s.frame.ReleaseMemory()
	s.cluster.ForgetLocks()
	s.cluster.ForgetCounters()
	s.conn.Query = ""
	s.conn.Activity.SetIdle(s.Status(), datum.Micros(s.backend.deps.Clock.Now()))
	return err
}

// Status returns the session's transaction status.
func (s *Session) Status() session.TransactionStatus {
	switch {
	case !s.tx.Explicit():
		return session.Idle
	case s.tx.Aborted():
		return session.Failed
	}
	return session.Active
}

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
		return "SAVEPOINT", s.tx.Savepoint(st.Name.Name)
	case *ast.Release:
		return "RELEASE", s.releaseSavepoint(st.Name.Name)
	case *ast.RollbackTo:
		return "ROLLBACK", s.rollbackTo(st.Name.Name)
	case *ast.Unsupported:
		if s.tx.Aborted() && st.What == ast.PrepareTransaction {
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
	if s.tx.Explicit() {
		s.conn.Notice("WARNING", pgerror.ActiveSQLTransaction, "there is already a transaction in progress")
	}
	if err := s.tx.SetModes(&st.Modes); err != nil {
		return "", err
	}
	s.tx.Step(txnblock.OnBegin)
	return tag, nil
}

// endBlock executes COMMIT or ROLLBACK. COMMIT of an aborted transaction rolls it back.
func (s *Session) endBlock(ctx context.Context, commit, chain bool) (tag string, err error) {
	switch {
	case s.tx.Explicit():
	case chain && commit:
		return "", txnblock.ErrOnlyInTransaction("COMMIT AND CHAIN")
	case chain:
		return "", txnblock.ErrOnlyInTransaction("ROLLBACK AND CHAIN")
	default:
		s.conn.Notice("WARNING", pgerror.NoActiveSQLTransaction, "there is no transaction in progress")
	}
	modes := s.tx.Modes
	s.portals.CloseActiveLater()
	if commit && !s.tx.Aborted() {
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
		s.tx.Step(txnblock.OnBegin)
		s.tx.Modes = modes
	}
	return tag, nil
}

// setTransaction executes SET TRANSACTION or SET SESSION CHARACTERISTICS.
func (s *Session) setTransaction(ctx context.Context, st *ast.SetTransaction) error {
	if st.Session {
		return s.settings.SetDefaults(&st.Modes)
	}
	if s.tx.OutsideBlock() {
		s.conn.Notice("WARNING", pgerror.NoActiveSQLTransaction, "SET TRANSACTION can only be used in transaction blocks")
	}
	if st.Snapshot != "" {
		var lease snapshots.LeaseFunc
		if r := s.backend.deps.Replication; r != nil {
			lease = r.LeaseSnapshot
		}
		return s.tx.ImportSnapshot(ctx, s.backend.deps.Executor.Transactions().Snapshots, st.Snapshot, s.catalog.Database, lease)
	}
	return s.tx.SetModes(&st.Modes)
}
