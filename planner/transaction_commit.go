package planner

import (
	"cmp"
	"context"
	"errors"

	"github.com/ssmr/ssmr/planner/execute/routing"
)

// commit commits the transaction, replaying it after a conflict if possible. The transaction is over in any case. After
// 40003 its outcome is unknown, and after any other error it did not take effect.
func (s *Session) commit(ctx context.Context) error {
	s.tx.step(onCommitRequest)
	s.portals.closeUnnamed() // usually the only portal, so the calls below see an empty map
	err := s.portals.prepareCommit(ctx, s.settings.derived.execution)
	if err == nil {
		s.tx.forgetExported()
		err = s.commitOrReplay(ctx)
	}
	if err != nil {
		s.rollback()
		return err
	}
	s.portals.detachHeld()
	s.leaveTransaction(onCommitted)
	return nil
}

func (s *Session) commitOrReplay(ctx context.Context) error {
	notices := s.conn.notices // a replay fires the deferred triggers again
	defer s.conn.notices.finish(notices)
	for { // replayable limits the number of attempts
		err := s.commitWrites(ctx)
		if errors.Is(err, routing.ErrReplan) {
			err = cmp.Or(s.catalog.refresh(ctx), asConflict(err))
		}
		if err == nil || !s.replayable(err) || s.advisory.lost() {
			return err
		}
		err = s.replay(ctx, err)
		if s.conn.notices.rewind(notices); err != nil {
			return err
		}
	}
}

// commitWrites makes one attempt to commit the session's txn.Transaction, and is the only function that commits it.
// After an error the caller must roll it back.
func (s *Session) commitWrites(ctx context.Context) error {
	if err := s.temporary.runOnCommitActions(ctx); err != nil || s.tx.txn == nil {
		return err
	}
	if s.advisory.lost() {
		return s.tx.txn.Locks.FailAsLost()
	}
	s.tx.txn.Locks.SetTimeout(s.settings.derived.execution.LockTimeout)
	if err := s.backend.deps.Executor.Commit(ctx, s.tx.txn, s.settings.derived.execution); err != nil {
		return err
	}
	s.channels.apply(s.tx.txn.Events.Take())
	s.tx.txn = nil
	return nil
}

// commitImplicit commits an implicit transaction. Usually there is nothing to commit, because its only statement
// ran as a single command.
func (s *Session) commitImplicit(ctx context.Context) error {
	if s.tx.txn == nil {
		return s.clientError(ctx, s.commit(ctx))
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
	before := s.tx.txnMachine
	if err := s.commit(ctx); err != nil {
		return err
	}
	s.batch.committed = s.batch.executed
	s.enterBlock()
	if before.state == multiStatementBlock {
		s.tx.step(onMultiStatementQuery)
	}
	s.tx.serial = before.serial // the current statement belongs wholly to the new transaction, so it can be restarted
	return nil
}
