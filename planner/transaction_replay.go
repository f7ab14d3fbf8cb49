package planner

import (
	"context"
	"time"

	"github.com/ssmr/ssmr/internal/resource/retry"
	"github.com/ssmr/ssmr/planner/session/txnblock"
)

// A transaction that hits a conflict is replayed, because applications written for PostgreSQL do not expect error
// 40001. The client may already have received results, and its later statements may depend on them. The transaction
// therefore continues only if the replay produces the same results, row for row, as it does for plain writes and for
// reads of unchanged data. The effect is as if the transaction had started later.

// maxReplayDelay is the longest pause before a replay.
const maxReplayDelay = 16 * time.Millisecond

// replayTimeout interrupts a replay, which the retry budget cannot do. A replay may wait for a lock whose holder continues
// only after this session's client has received the error.
const replayTimeout = 5 * time.Second

// record adds the statement to the transaction's replay log, with the tag or error that the client receives.
func (r *statementRun) record(tag string, err error) {
	r.s.tx.RecordStatement(r.st, txnblock.Outcome{Params: r.params, Joined: r.joined, HadInput: r.input != nil, Rows: r.rowCount, Checksum: r.checksum.Sum, Tag: tag}, err)
}

// replayable reports whether err is a conflict and the transaction can be replayed. A replay releases the
// transaction's locks, so it is ruled out if the client has requested locks, as with FOR UPDATE. A REPEATABLE READ
// transaction that has met a concurrent update fails, as in PostgreSQL.
func (s *Session) replayable(err error) bool {
	if s.identity.Security.Active() { // earlier statements would run as the wrong role; the top-level statement replays them
		return false
	}
	return s.tx.Txn != nil && !s.tx.InRoutine && !s.tx.Replay.Disabled && !s.tx.Txn.Locks.ClientRelies() && !s.tx.Txn.Reads.MetConcurrentUpdate() &&
		txnblock.IsConflict(err) && !s.tx.ReplayWouldShow()
}

// replay re-executes the recorded steps in a new transaction. conflict is the error that caused the replay. If the
// steps produce different results, replay restores the original transaction and returns conflict.
func (s *Session) replay(ctx context.Context, retries *retry.Loop, conflict error) error {
	if !retries.Retry(ctx, retry.Doubtful) {
		return conflict
	}
	was := s.tx.Txn
	was.Unlock()
	s.tx.Replay.Running = true
	defer func() { s.tx.Replay.Running = false }()
	ctx, cancel := context.WithTimeoutCause(ctx, replayTimeout, conflict)
	defer cancel()
	for {
		s.tx.Replay.Attempts++
		s.backend.workload.CountReplay()
		err := s.replayOnce(retries.Attempt(ctx))
		if err == nil {
			was.Rollback()
			return nil
		}
		again := s.replayable(err)
		s.tx.Txn.Rollback()
		switch {
		case ctx.Err() != nil:
			conflict = context.Cause(ctx)
		case again && retries.Retry(ctx, retry.Doubtful):
			continue
		}
		s.tx.Txn = was
		s.tx.Replay.Disable()
		return conflict
	}
}

// replayOnce makes one attempt to replay the steps. An error means that there was another conflict or that a result
// differed from the original.
func (s *Session) replayOnce(ctx context.Context) error {
	earlier := s.tx.Txn
	s.tx.Txn = nil
	work := s.tx.Ensure() // even without steps, because later statements need a transaction
	work.InheritRevision(earlier)
	if err := txnblock.PauseBeforeRetry(ctx, s.tx.Replay.Delay.Next(time.Millisecond, maxReplayDelay)); err != nil {
		return err
	}
	for i := range s.tx.Replay.Steps {
		was := &s.tx.Replay.Steps[i]
		if was.Action != nil {
			if err := was.Action(work); err != nil {
				return err
			}
			continue
		}
		s.tx.Replay.StepInSavepoint = was.InSavepoint
		r := statementRun{s: s, st: &was.Statement, params: was.Params, replayed: true}
		tag, err := r.runToCompletion(ctx)
		if err != nil && (txnblock.IsConflict(err) || was.ErrorText == "") {
			return err
		}
		if s.tx.Replay.Disabled || r.checksum.Sum != was.RowChecksum || tag != was.Tag || txnblock.ClientErrorText(err) != was.ErrorText {
			return txnblock.ErrReplayDiverged
		}
	}
	return nil
}

// runToCompletion executes a replayed statement, discards its rows and returns its command tag.
func (r *statementRun) runToCompletion(ctx context.Context) (tag string, err error) {
	defer r.close()
	if err := r.start(ctx); err != nil {
		return "", err
	}
	for n := int64(0); ; n++ {
		_, ok, err := r.next(ctx)
		if err != nil {
			return "", err
		}
		if !ok {
			return r.result.Tag(n), nil
		}
	}
}
