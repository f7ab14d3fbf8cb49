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

// block says what a transaction consists of, and so what ends it.
type block uint8

const (
	// noBlock: nothing has been executed since the last transaction ended.
	noBlock block = iota
	// untilSync: the one statement of a simple query, or what is executed up to a
	// Sync.
	untilSync
	// together: the statements of a simple query.
	together
	// explicit: from the client's BEGIN to its COMMIT or ROLLBACK.
	explicit
)

// transaction is the transaction that a session is in.
type transaction struct {
	block  block
	failed bool // only of an explicit one; others end at once

	// isolation is the level that was asked for; see readsCommitted.
	isolation            string
	readOnly, deferrable bool
	queried              bool // a statement was executed that reads: the modes stand

	// work is what its statements read and write; nil until one needs it. A
	// statement that is a transaction of its own does not.
	work       *execute.Transaction
	savepoints []savepoint // from the oldest
	undo       undo        // of parameters that were set since it began

	// steps are what it consists of, for executing it again; fixed says that this cannot
	// be done.
	steps      []step
	firstSteps *firstSteps // where steps began
	stepBytes  int
	held       memory.Hold // for steps
	replays    int
	replaying  bool // the client hears nothing
	nested     bool // of the step that is executed again
	fixed      bool
	inStep     bool // the last statement that was started is a step

	exported []string // snapshots
}

// savepoint is what a session keeps of a savepoint beside execute.Transaction.
type savepoint struct {
	name     string
	readOnly bool
	undo     undo // of parameters that were set since
}

// enter begins a transaction where there is none. Its time is that of the statement.
func (s *Session) enter(kind block) {
	if s.tx.block != noBlock {
		return
	}
	s.tx = transaction{block: kind, isolation: s.now.isolation, readOnly: s.now.readOnly, deferrable: s.now.deferrable}
	s.functions.TransactionTime = s.functions.StatementTime
	s.forgetDropped()
}

// join returns the transaction's reads and writes, for a statement that takes part.
func (s *Session) join() *execute.Transaction {
	if s.tx.work == nil {
		s.tx.work = s.backend.deps.Executor.Begin(execute.TransactionOptions{
			ReadOnly: s.tx.readOnly, ReadCommitted: readsCommitted(s.tx.isolation), Replay: s.tx.replaying,
			Memory: s.start.Memory, Actor: s.actor,
		})
		s.nameTransaction()
		s.enters(s.tx.work.ID())
	}
	return s.tx.work
}

// commit ends the transaction. After an error, which is 40001 or 40003, nothing of
// it is known to have taken effect.
func (s *Session) commit(ctx context.Context) error {
	if p := s.portals[""]; p != nil && p != s.active {
		s.dropPortal(p) // the only one, as a rule: to go through an empty map costs nothing
	}
	err := s.holdCursors(ctx)
	if err == nil {
		err = s.endTemporary(ctx)
	}
	if err == nil && s.tx.work != nil && s.advisory.any() && !s.advisory.holder.Kept() {
		err = s.tx.work.LocksLost()
	}
	if err != nil {
		s.rollback()
		return err
	}
	s.closePortals()
	s.forgetExported()
	for s.tx.work != nil {
		err := s.tx.work.Commit(ctx)
		if err == nil {
			s.announce(s.tx.work.Events().Take())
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

// leaveTransaction ends what lasts as long as the transaction, however that has ended.
func (s *Session) leaveTransaction() {
	s.dropLocals()
	s.weighParameters()
	s.unlockTransaction(0)
	if s.advisory.holder != nil {
		s.advisory.holder.InTransaction(object.TransactionID{})
	}
}

// rollback ends the transaction without effect.
func (s *Session) rollback() {
	s.closePortals()
	s.forgetExported()
	if s.tx.work != nil {
		s.tx.work.Rollback()
	}
	for i := len(s.tx.savepoints) - 1; i >= 0; i-- {
		s.takeBack(&s.tx.savepoints[i].undo)
	}
	s.takeBack(&s.tx.undo)
	s.tx.end()
	s.leaveTransaction()
}

// fail is what an error does: it ends an implicit transaction, and an explicit one
// answers nothing from then on but its end, or the way back to a savepoint. What it
// has written since is dropped at once; without a savepoint its locks, too.
func (s *Session) fail() {
	switch {
	case s.tx.block == noBlock || s.tx.failed:
		return
	case s.tx.block != explicit:
		s.rollback()
		return
	}
	s.tx.failed = true
	s.stopPortals(len(s.tx.savepoints))
	s.unlockTransaction(len(s.tx.savepoints))
	if n := len(s.tx.savepoints); n > 0 {
		last := &s.tx.savepoints[n-1]
		if s.tx.work != nil {
			_ = s.perform(func(t *execute.Transaction) error { return t.RollbackTo(last.name) })
		}
		s.takeBack(&last.undo)
		return
	}
	s.forgetExported()
	s.fix()
	if s.tx.work != nil {
		s.tx.work.Rollback()
	}
	s.takeBack(&s.tx.undo)
}

// Sync ends the implicit transaction of what was executed since the last Sync.
func (s *Session) Sync(ctx context.Context, failed bool) (err error) {
	switch {
	case failed:
		s.fail()
	case s.tx.block == untilSync || s.tx.block == together:
		err = s.commitImplicit(ctx)
	}
	if s.tx.block != explicit {
		s.closePortals()
	}
	s.executed, s.committed = 0, 0
	s.planning.Release()
	s.growth.Release()
	s.computed.Release()
	s.rests()
	return err
}

// commitImplicit commits a transaction that ends by itself. Most have nothing to
// commit: their one statement was it.
func (s *Session) commitImplicit(ctx context.Context) error {
	if s.tx.work == nil {
		return s.commit(ctx)
	}
	ctx, end := s.begin(ctx)
	defer end()
	return s.clientError(ctx, s.commit(ctx))
}

// commitEarly commits what an implicit transaction has done so far, for a statement that
// is always a transaction of its own, and begins the next.
func (s *Session) commitEarly(ctx context.Context) error {
	if s.tx.work == nil && len(s.tx.undo) == 0 {
		return nil
	}
	kind := s.tx.block
	if err := s.commit(ctx); err != nil {
		return err
	}
	s.committed = s.executed
	s.enter(kind)
	return nil
}

// Status is the transaction's status.
func (s *Session) Status() session.Status {
	switch {
	case s.tx.block != explicit:
		return session.Idle
	case s.tx.failed:
		return session.Failed
	}
	return session.Active
}

// errAborted answers everything in a transaction that has failed, but what ends it.
var errAborted = pgerror.New(pgerror.InFailedSQLTransaction, "current transaction is aborted, commands ignored until end of transaction block")

// exits reports whether a statement is executed in a transaction that has failed.
func exits(tree ast.Statement) bool {
	switch st := tree.(type) {
	case *ast.Commit, *ast.Rollback, *ast.RollbackTo:
		return true
	case *ast.Unsupported:
		return st.What == prepareTransaction
	}
	return false
}

const prepareTransaction = "PREPARE TRANSACTION"

// control executes the statements about transactions.
func (s *Session) control(ctx context.Context, tree ast.Statement) (tag string, err error) {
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
		return "RELEASE", s.release(st.Name.Name)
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

// beginBlock is BEGIN. What was executed before it, since the transaction that it is
// in began, becomes part of the client's.
func (s *Session) beginBlock(st *ast.Begin) (string, error) {
	tag := "BEGIN"
	if st.Start {
		tag = "START TRANSACTION"
	}
	if s.tx.block == explicit {
		s.notice("WARNING", pgerror.ActiveSQLTransaction, "there is already a transaction in progress")
	}
	if err := s.setModes(&st.Modes); err != nil {
		return "", err
	}
	s.tx.block = explicit
	return tag, nil
}

// endBlock is COMMIT or ROLLBACK. A transaction that has failed cannot be committed.
func (s *Session) endBlock(ctx context.Context, commit, chain bool) (tag string, err error) {
	tag = "ROLLBACK"
	if commit && !s.tx.failed {
		tag = "COMMIT"
	}
	was := s.tx
	if was.block != explicit {
		if chain {
			return "", errOnlyInTransaction(tag + " AND CHAIN")
		}
		s.notice("WARNING", pgerror.NoActiveSQLTransaction, "there is no transaction in progress")
	}
	if s.active != nil {
		s.active.over = true
	}
	if tag == "COMMIT" {
		err = s.commit(ctx)
	} else {
		s.rollback()
	}
	if err == nil && chain {
		s.enter(explicit)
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
