package planner

import (
	"context"

	"github.com/ssmr/ssmr/internal/datum"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/pgerror"
	"github.com/ssmr/ssmr/internal/session"
	"github.com/ssmr/ssmr/planner/ast"
	"github.com/ssmr/ssmr/planner/dialect"
	"github.com/ssmr/ssmr/planner/execute"
	"github.com/ssmr/ssmr/planner/settings"
)

// blockKind describes how a transaction was started, which determines when it ends.
type blockKind uint8

const (
	// noBlock means that nothing has been executed since the last transaction ended.
	noBlock blockKind = iota
	// implicitBlock covers a simple query with one statement, or the extended-protocol messages up to a Sync.
	implicitBlock
	// multiStatementBlock covers a simple query with several statements.
	multiStatementBlock
	// explicitBlock lasts from the client's BEGIN to its COMMIT or ROLLBACK.
	explicitBlock
)

// transaction owns the state of a session's current transaction. Session.commit and Session.rollback end it, because
// that also affects settings, portals and locks.
type transaction struct {
	begin     func(execute.TransactionOptions) *execute.Transaction // creates txn
	snapshots *exportedSnapshots

	block   blockKind
	failed  bool // an explicit transaction is aborted; implicit ones roll back immediately
	modes   transactionModes
	queried bool // a query has run, so the modes are fixed
	// inRoutine is true while a routine or DO block runs. Only the statement that started it is recorded for replay, and
	// only that statement may start a replay.
	inRoutine bool

	// txn tracks the reads and writes of the transaction's statements. It is nil until a statement needs it, and
	// stays nil for a statement that runs as its own transaction.
	txn        *execute.Transaction
	savepoints []savepoint   // oldest first
	undo       settings.Undo // old values of the parameters set outside any savepoint
	replay     replayLog
	exported   []string // IDs of the exported snapshots
}

// reset releases the transaction's memory and returns to the state between transactions.
func (tx *transaction) reset() {
	tx.replay.reset()
	*tx = transaction{begin: tx.begin, snapshots: tx.snapshots, replay: tx.replay}
}

// ensure returns the execute.Transaction, and creates it on first use.
func (tx *transaction) ensure() *execute.Transaction {
	if tx.txn == nil {
		tx.txn = tx.begin(tx.options(tx.replay.running))
	}
	return tx.txn
}

// rejectInBlock fails if the session is in an explicit transaction or a multi-statement simple query. It
// is for statements that must run as their own transaction.
func (tx *transaction) rejectInBlock(what string) error {
	if tx.block == explicitBlock || tx.block == multiStatementBlock {
		return errNotInTransaction(what)
	}
	return nil
}

// rejectIfAborted fails if the transaction is aborted, unless the statement is allowed in an aborted transaction.
func (tx *transaction) rejectIfAborted(ctx context.Context, st *statement) (err error) {
	if !tx.failed {
		return nil
	}
	if st.tree == nil {
		if st.tree, err = dialect.Parse(ctx, st.text); err != nil {
			return err
		}
	}
	if st.tree != nil && !allowedWhenAborted(st.tree) {
		return errAborted
	}
	return nil
}

// savepoint is the session-level state of a savepoint. execute.Transaction holds the rest.
type savepoint struct {
	name     string
	readOnly bool
	undo     settings.Undo // old values of the parameters set since the savepoint
}

// enterBlock starts a transaction unless one is in progress. The transaction's start time is the start time of the
// current statement.
func (s *Session) enterBlock(kind blockKind) {
	if s.tx.block != noBlock {
		return
	}
	s.tx.reset()
	s.tx.block, s.tx.modes, s.frame.inStep = kind, s.settings.derived.modes, false
	s.functions.TransactionTime = s.functions.StatementTime
	s.temporary.forgetDropped()
}

// beginTxn creates an execute.Transaction for the session and publishes its ID.
func (s *Session) beginTxn(options execute.TransactionOptions) *execute.Transaction {
	options.Memory, options.Actor, options.Database = s.conn.Memory, s.identity.actor, s.catalog.database
	txn := s.backend.deps.Executor.Begin(options)
	s.advisory.setTransaction(txn.ID())
	s.conn.activity.SetTransaction(txn.ID())
	return txn
}

// commit commits the transaction, replaying it after a conflict if possible. After an error the transaction is
// over: either it did not take effect (40001) or its outcome is unknown (40003).
func (s *Session) commit(ctx context.Context) error {
	s.portals.closeUnnamed() // usually the only portal, so the calls below see an empty map
	err := s.portals.holdCursors(ctx)
	if err == nil {
		err = s.temporary.runOnCommitActions(ctx)
	}
	if err == nil && s.tx.txn != nil && s.advisory.lost() {
		err = s.tx.txn.LocksLost()
	}
	if err != nil {
		s.rollback()
		return err
	}
	s.portals.closeTransactional()
	s.tx.forgetExported()
	notices := s.conn.notices // a replay fires the deferred triggers again
	defer s.conn.notices.finish(notices)
	for s.tx.txn != nil { // replayable limits the number of attempts
		err := s.tx.txn.Commit(ctx)
		if err == nil {
			s.channels.apply(s.tx.txn.Events().Take())
			break
		}
		if s.replayable(err) {
			err = s.replay(ctx, err)
			s.conn.notices.rewind(notices)
		}
		if err != nil {
			s.rollback()
			return err
		}
	}
	s.tx.reset()
	s.leaveTransaction()
	return nil
}

// leaveTransaction releases transaction-scoped state after a commit or a rollback.
func (s *Session) leaveTransaction() {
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
	s.tx.reset()
	s.leaveTransaction()
}

// abortOnError is called after any error. It rolls back an implicit transaction. An explicit transaction becomes
// aborted and rejects statements until it ends or rolls back to a savepoint. Writes since the last savepoint are
// discarded immediately. If there is no savepoint, locks are released too.
func (s *Session) abortOnError() {
	switch {
	case s.tx.block == noBlock || s.tx.failed:
		return
	case s.tx.block != explicitBlock:
		s.rollback()
		return
	}
	s.tx.failed = true
	s.portals.stop(len(s.tx.savepoints))
	s.advisory.unlockTransaction(len(s.tx.savepoints))
	if n := len(s.tx.savepoints); n > 0 {
		last := &s.tx.savepoints[n-1]
		if s.tx.txn != nil {
			_ = s.tx.performAndRecord(func(t *execute.Transaction) error { return t.RollbackTo(last.name) })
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
	case s.tx.block == implicitBlock || s.tx.block == multiStatementBlock:
		err = s.commitImplicit(ctx)
	}
	if s.tx.block != explicitBlock {
		s.portals.closeTransactional()
	}
	s.batch.executed, s.batch.committed = 0, 0
	s.frame.releaseMemory()
	s.cluster.forgetLocks()
	s.conn.query = ""
	s.conn.activity.SetIdle(s.Status(), datum.Micros(s.backend.deps.Clock.Now()))
	return err
}

// commitImplicit commits an implicit transaction. Usually there is nothing to commit, because its only statement
// ran as a single command.
func (s *Session) commitImplicit(ctx context.Context) error {
	if s.tx.txn == nil {
		return s.commit(ctx)
	}
	ctx, timer, end := s.beginStatement(ctx)
	defer end()
	err := s.clientError(ctx, s.commit(ctx))
	if err != nil {
		timer.failed("COMMIT", err)
	} else {
		timer.logStep("sync", "COMMIT")
	}
	return err
}

// commitEarly commits the current implicit transaction and starts a new one. It is called before a statement that
// always runs as its own transaction.
func (s *Session) commitEarly(ctx context.Context) error {
	if s.tx.txn == nil && len(s.tx.undo) == 0 {
		return nil
	}
	kind := s.tx.block
	if err := s.commit(ctx); err != nil {
		return err
	}
	s.batch.committed = s.batch.executed
	s.enterBlock(kind)
	return nil
}

// Status returns the session's transaction status.
func (s *Session) Status() session.TransactionStatus {
	switch {
	case s.tx.block != explicitBlock:
		return session.Idle
	case s.tx.failed:
		return session.Failed
	}
	return session.Active
}

// errAborted is returned for statements that are not allowed in an aborted transaction.
var errAborted = pgerror.New(pgerror.InFailedSQLTransaction, "current transaction is aborted, commands ignored until end of transaction block")

// allowedWhenAborted reports whether a statement may run in an aborted transaction.
func allowedWhenAborted(tree ast.Statement) bool {
	switch st := tree.(type) {
	case *ast.Commit, *ast.Rollback, *ast.RollbackTo:
		return true
	case *ast.Unsupported:
		return st.What == prepareTransaction
	}
	return false
}

const prepareTransaction = "PREPARE TRANSACTION"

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
		if s.tx.failed && st.What == prepareTransaction {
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
	if s.tx.block == explicitBlock {
		s.conn.notice("WARNING", pgerror.ActiveSQLTransaction, "there is already a transaction in progress")
	}
	if err := s.tx.setModes(&st.Modes); err != nil {
		return "", err
	}
	s.tx.block = explicitBlock
	return tag, nil
}

// endBlock executes COMMIT or ROLLBACK. COMMIT of an aborted transaction rolls it back.
func (s *Session) endBlock(ctx context.Context, commit, chain bool) (tag string, err error) {
	tag = "ROLLBACK"
	if commit && !s.tx.failed {
		tag = "COMMIT"
	}
	modes := s.tx.modes
	if s.tx.block != explicitBlock {
		if chain {
			return "", errOnlyInTransaction(tag + " AND CHAIN")
		}
		s.conn.notice("WARNING", pgerror.NoActiveSQLTransaction, "there is no transaction in progress")
	}
	s.portals.closeActiveLater()
	if tag == "COMMIT" {
		err = s.commit(ctx)
	} else {
		s.rollback()
	}
	if err == nil && chain {
		s.enterBlock(explicitBlock)
		s.tx.modes = modes
	}
	return tag, err
}

func errOnlyInTransaction(what string) error {
	return pgerror.New(pgerror.NoActiveSQLTransaction, "%s can only be used in transaction blocks", what)
}

func errNotInTransaction(what string) *pgerror.Error {
	return pgerror.New(pgerror.ActiveSQLTransaction, "%s cannot run inside a transaction block", what)
}
