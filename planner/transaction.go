package planner

import (
	"context"

	"github.com/ssmr/ssmr/internal/memory"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/pgerror"
	"github.com/ssmr/ssmr/internal/session"
	"github.com/ssmr/ssmr/planner/ast"
	"github.com/ssmr/ssmr/planner/execute"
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

// transaction is the state of a session's current transaction.
type transaction struct {
	block  blockKind
	failed bool // an explicit transaction is aborted; implicit ones roll back immediately

	// isolation is the isolation level that the client requested. See readsCommitted for the effective level.
	isolation            string
	readOnly, deferrable bool
	queried              bool // a query has run, so the transaction modes are fixed

	// txn tracks the reads and writes of the transaction's statements. It is nil until a statement needs it. A
	// statement that runs as its own transaction does not.
	txn        *execute.Transaction
	savepoints []savepoint  // oldest first
	undo       settingsUndo // old values of the parameters set outside any savepoint

	// steps records the transaction's statements and actions for replay. It is empty if replayDisabled is true.
	steps           []replayStep
	pooledSteps     *stepBuffer // initial backing array of steps, from stepBufferPool
	stepBytes       int
	held            memory.Reservation // memory for steps
	replays         int
	replaying       bool // a replay is running, so notices are suppressed
	stepInSavepoint bool // inSavepoint of the step that is being replayed
	replayDisabled  bool
	inStep          bool // the most recently started statement will be recorded as a step

	exported []string // IDs of the exported snapshots
}

// savepoint is the session-level state of a savepoint. execute.Transaction holds the rest.
type savepoint struct {
	name     string
	readOnly bool
	undo     settingsUndo // old values of the parameters set since the savepoint
}

// enterBlock starts a transaction unless one is in progress. The transaction's start time is the start time of the
// current statement.
func (s *Session) enterBlock(kind blockKind) {
	if s.tx.block != noBlock {
		return
	}
	s.tx = transaction{block: kind, isolation: s.derived.isolation, readOnly: s.derived.readOnly, deferrable: s.derived.deferrable}
	s.functions.TransactionTime = s.functions.StatementTime
	s.forgetDropped()
}

// ensureTxn returns the execute.Transaction of the current transaction, and creates it on first use.
func (s *Session) ensureTxn() *execute.Transaction {
	if s.tx.txn == nil {
		s.tx.txn = s.backend.deps.Executor.Begin(execute.TransactionOptions{
			ReadOnly: s.tx.readOnly, ReadCommitted: readsCommitted(s.tx.isolation), Replay: s.tx.replaying,
			Memory: s.startup.Memory, Actor: s.actor,
		})
		s.linkAdvisoryToTransaction()
		s.reportTransaction(s.tx.txn.ID())
	}
	return s.tx.txn
}

// commit commits the transaction, replaying it after a conflict if possible. After an error the transaction is
// over: either it did not take effect (40001) or its outcome is unknown (40003).
func (s *Session) commit(ctx context.Context) error {
	if p := s.portals[""]; p != nil && p != s.active {
		s.dropPortal(p) // usually the only portal, so the loops below see an empty map
	}
	err := s.holdCursors(ctx)
	if err == nil {
		err = s.runOnCommitActions(ctx)
	}
	if err == nil && s.tx.txn != nil && s.advisory.holdsAny() && !s.advisory.holder.LocksIntact() {
		err = s.tx.txn.LocksLost()
	}
	if err != nil {
		s.rollback()
		return err
	}
	s.closePortals()
	s.forgetExported()
	for s.tx.txn != nil {
		err := s.tx.txn.Commit(ctx)
		if err == nil {
			s.applyChannelEvents(s.tx.txn.Events().Take())
			break
		}
		if s.replayable(err) {
			err = s.replay(ctx, err)
		}
		if err != nil {
			s.rollback()
			return err
		}
	}
	s.tx.end()
	s.leaveTransaction()
	return nil
}

// leaveTransaction releases transaction-scoped state after a commit or a rollback.
func (s *Session) leaveTransaction() {
	s.dropLocals()
	s.trimSettingsMemory()
	s.unlockTransaction(0)
	if s.advisory.holder != nil {
		s.advisory.holder.SetTransaction(object.TransactionID{})
	}
}

// rollback rolls back the transaction.
func (s *Session) rollback() {
	s.closePortals()
	s.forgetExported()
	if s.tx.txn != nil {
		s.tx.txn.Rollback()
	}
	for i := len(s.tx.savepoints) - 1; i >= 0; i-- {
		s.restoreSettings(&s.tx.savepoints[i].undo)
	}
	s.restoreSettings(&s.tx.undo)
	s.tx.end()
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
	s.stopPortals(len(s.tx.savepoints))
	s.unlockTransaction(len(s.tx.savepoints))
	if n := len(s.tx.savepoints); n > 0 {
		last := &s.tx.savepoints[n-1]
		if s.tx.txn != nil {
			_ = s.performAndRecord(func(t *execute.Transaction) error { return t.RollbackTo(last.name) })
		}
		s.restoreSettings(&last.undo)
		return
	}
	s.forgetExported()
	s.disableReplay()
	if s.tx.txn != nil {
		s.tx.txn.Rollback()
	}
	s.restoreSettings(&s.tx.undo)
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
		s.closePortals()
	}
	s.executed, s.committed = 0, 0
	s.planningMemory.Release()
	s.planGrowthMemory.Release()
	s.valueMemory.Release()
	s.reportIdle()
	return err
}

// commitImplicit commits an implicit transaction. Usually there is nothing to commit, because its only statement
// ran as a single command.
func (s *Session) commitImplicit(ctx context.Context) error {
	if s.tx.txn == nil {
		return s.commit(ctx)
	}
	ctx, end := s.beginCall(ctx)
	defer end()
	return s.clientError(ctx, s.commit(ctx))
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
	s.committed = s.executed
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
		return "SAVEPOINT", s.savepoint(st.Name.Name)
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
		s.notice("WARNING", pgerror.ActiveSQLTransaction, "there is already a transaction in progress")
	}
	if err := s.setModes(&st.Modes); err != nil {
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
	was := s.tx
	if was.block != explicitBlock {
		if chain {
			return "", errOnlyInTransaction(tag + " AND CHAIN")
		}
		s.notice("WARNING", pgerror.NoActiveSQLTransaction, "there is no transaction in progress")
	}
	if s.active != nil {
		s.active.closeAfterExecute = true
	}
	if tag == "COMMIT" {
		err = s.commit(ctx)
	} else {
		s.rollback()
	}
	if err == nil && chain {
		s.enterBlock(explicitBlock)
		s.tx.isolation, s.tx.readOnly, s.tx.deferrable = was.isolation, was.readOnly, was.deferrable
	}
	return tag, err
}

func errOnlyInTransaction(what string) error {
	return pgerror.New(pgerror.NoActiveSQLTransaction, "%s can only be used in transaction blocks", what)
}

func errNotInTransaction(what string) *pgerror.Error {
	return pgerror.New(pgerror.ActiveSQLTransaction, "%s cannot run inside a transaction block", what)
}
