package planner

import (
	"cmp"
	"context"
	"errors"

	"github.com/ssmr/ssmr/internal/resource/retry"
	"github.com/ssmr/ssmr/planner/execute/routing"
	"github.com/ssmr/ssmr/planner/session/txnblock"
)

// commit commits the transaction, replaying it after a conflict if possible. The transaction is over in any case. After
// 40003 its outcome is unknown, and after any other error it did not take effect.
func (s *Session) commit(ctx context.Context) error {
	s.tx.Step(txnblock.OnCommitRequest)
	s.portals.CloseUnnamed() // usually the only portal, so the calls below see an empty map
	err := s.portals.PrepareCommit(ctx, s.settings.Derived.Execution)
	if err == nil {
		s.tx.ForgetExported()
		err = s.commitOrReplay(ctx)
	}
	if err != nil {
		s.rollback()
		return err
	}
	s.portals.DetachHeld()
	s.leaveTransaction(txnblock.OnCommitted)
	return nil
}

func (s *Session) commitOrReplay(ctx context.Context) error {
	notices := s.conn.Notices // a replay fires the deferred triggers again
	defer s.conn.Notices.Finish(notices)
	var retries retry.Loop
	for {
		err := s.commitWrites(retries.Attempt(ctx))
		if errors.Is(err, routing.ErrReplan) {
			err = cmp.Or(s.catalog.Refresh(ctx), txnblock.AsConflict(err))
		}
		if err == nil || !s.replayable(err) || s.advisory.Lost() {
			return err
		}
		err = s.replay(ctx, &retries, err)
		if s.conn.Notices.Rewind(notices); err != nil {
			return err
		}
	}
}

// commitWrites makes one attempt to commit the session's txn.Transaction, and is the only function that commits it.
// After an error the caller must roll it back.
func (s *Session) commitWrites(ctx context.Context) error {
	if err := s.temporary.RunOnCommitActions(ctx); err != nil || s.tx.Txn == nil {
		return err
	}
	if err := s.advisory.GuardCommit(); err != nil {
		return err
	}
	s.tx.Txn.Locks.SetTimeout(s.settings.Derived.Execution.LockTimeout)
	commit := func() error { return s.backend.deps.Executor.Commit(ctx, s.tx.Txn, s.settings.Derived.Execution) }
	if err := s.channels.Commit(&s.tx.Txn.Events, commit); err != nil {
		return err
	}
	s.tx.Txn = nil
	return nil
}

// commitImplicit commits an implicit transaction. Usually there is nothing to commit, because its only statement
// ran as a single command.
func (s *Session) commitImplicit(ctx context.Context) error {
	if s.tx.Txn == nil {
		return s.clientError(ctx, s.commit(ctx))
	}
	ctx, timer, end := s.beginStatement(ctx)
	defer end()
	err := s.clientError(ctx, s.commit(ctx))
	if err != nil {
		timer.Failed("COMMIT", err)
	} else {
		timer.LogStep("sync", "COMMIT")
	}
	return err
}

// commitEarly commits the current implicit transaction and starts a new one. It is called before a statement that
// always runs as its own transaction.
func (s *Session) commitEarly(ctx context.Context) error {
	if s.tx.Txn == nil && len(s.tx.Undo) == 0 {
		return nil
	}
	before := s.tx.Machine
	if err := s.commit(ctx); err != nil {
		return err
	}
	s.batch.committed = s.batch.executed
	s.enterBlock()
	if before.State == txnblock.MultiStatementBlock {
		s.tx.Step(txnblock.OnMultiStatementQuery)
	}
	s.tx.Serial = before.Serial // the current statement belongs wholly to the new transaction, so it can be restarted
	return nil
}
