package commit

import (
	"context"
	"errors"
	"slices"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/lib/backoff"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/resource/retry"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/partitions/client"
	"github.com/ssmr/ssmr/partitions/rpc"
	"github.com/ssmr/ssmr/partitions/twophase"
)

const (
	// noWaitAttempts is the number of initial commit attempts that prepare all participants concurrently, without
	// waiting for locks. Later attempts prepare the participants one at a time and wait for locks. With 64 clients
	// on 10 objects, raising the value from 1 to 2 halves the throughput.
	noWaitAttempts = 1
	// maxYields is how many times a statement that takes locks in several Raft groups volunteers to be the deadlock
	// victim, even if it is not the youngest transaction in the cycle. After that it counts as older than the other
	// transactions and wins, because a steady stream of new transactions would otherwise starve it.
	maxYields = 4
)

// Transact executes the parts of t atomically, and waits for the locks of other transactions. It returns one vote
// per part, in the order of the parts. The transaction is committed if all votes are yes. Otherwise it has no
// effect in any partition, now or later. If one partition does not vote yes, partitions that were not asked get a
// command.Aborted rejection. See the package comment for errors.
func (c *Coordinator) Transact(ctx context.Context, t *command.Transaction) ([]*command.Vote, error) {
	for i := range t.Parts {
		if !rpc.IsValidPart(&t.Parts[i].Part) || t.Parts[i].Partition == 0 {
			return nil, pgerror.New(pgerror.InternalError, "malformed transaction")
		}
	}
	if err := c.cfg.CheckSpace.AdmitParts(t.Parts); err != nil && !t.UsesReserve {
		return nil, err
	}
	switch len(t.Parts) {
	case 0:
		return nil, nil
	case 1:
		c.Counters.OnePartition.Add(1)
	default:
		c.Counters.SeveralPartitions.Add(1)
	}
	participants, err := participantsOf(t)
	if err != nil {
		return nil, err
	}
	r := retryState{c: c, noWaitLimit: noWaitAttempts}
	together := t.BulkLoad == nil && c.client.SameRaftGroup(participants) && rpc.FitsOneEntry(t.Parts)
	if together {
		r.noWaitLimit = singleEntryAttempts
	}
	// The partitions are recorded before the first send. A lock whose reply is lost is then still released with the session's
	// others.
	if !t.Owner.IsZero() {
		for _, p := range participants { // the commit may take locks that the session does not hold yet
			if err := c.client.TrackLocks(t.Owner, p); err != nil {
				return nil, err
			}
		}
	}
	large := !together && len(participants) > 1 && slices.ContainsFunc(t.Parts, isLarge)
	held := commitLocks{c: c, owner: t.Owner}
	defer held.end()
	for {
		// Each attempt has a new ID. A participant that has aborted the previous one rejects that ID, and a delayed abort
		// must not hit this attempt.
		ctx := r.Attempt(ctx)
		x := c.newAttempt(ctx, participants, t.Parts)
		x.owner = held.owner
		x.revision = t.Revision
		wait := len(participants) == 1 || r.n >= r.noWaitLimit
		var votes []*command.Vote
		switch {
		case t.BulkLoad != nil:
			votes, err = x.runBulkLoad(ctx, t.BulkLoad)
		case together && !wait:
			if _, votes, err = x.commitSingleEntry(ctx, nil); slices.ContainsFunc(votes, canceledVote) {
				together, r.noWaitLimit = false, noWaitAttempts
			}
		default:
			votes, err = x.run(ctx, wait, large)
			if !large && len(participants) > 1 && slices.ContainsFunc(votes, canceledVote) && slices.ContainsFunc(t.Parts, writesByRange) {
				large = true // see leaderEvaluation.rejectsLarge
				r.noWaitLimit++
			}
		}
		if err != nil {
			// A Prepare may still be on its way to a log. If the row locks were released now, another transaction could take
			// them, and both could commit.
			if client.MayStillCommit(err) && slices.ContainsFunc(t.Parts, rpc.IsLockDependent) {
				c.client.Active.TakeLocks(t.Owner) // keep Unlock from releasing them; the leaders do so after the decision
			}
			// Only an attempt that can never commit is repeated. Otherwise the writes could be applied twice.
			if !c.isRetryable(ctx, err) || !r.Retry(ctx, retry.Transient) || !r.pause(ctx) {
				return nil, err
			}
			c.Counters.Retries.Add(1)
			continue
		}
		switch {
		case t.Owner.IsZero() || slices.ContainsFunc(votes, notYes):
		case x.committedInOneEntry:
			c.client.UntrackLocks(t.Owner, participants)
		default:
			// The second phase may not have run yet. The row locks can still go, because every participant is prepared, and
			// the next holder waits for the staged writes when it reads them.
			c.client.ReleaseLocks(t.Owner)
		}
		// The attempt has been aborted, so the transaction can now wait for the row locks without blocking their holder.
		if slices.ContainsFunc(votes, rowLockedVote) {
			if t.ReportsRowLocks {
				return votes, nil
			}
			held.noteBlocked(x.blocked)
			if err := held.acquire(ctx, t); err != nil {
				return nil, err
			}
			c.Counters.Retries.Add(1)
			continue
		}
		again, wait := r.shouldRetry(ctx, votes)
		if !again {
			return votes, nil
		}
		c.Counters.Retries.Add(1)
		if wait && !r.pause(ctx) || ctx.Err() != nil {
			return nil, client.NotExecuted(ctx, rejectingPartition(t, votes))
		}
	}
}

func isLarge(p command.ParticipantPart) bool { return !rpc.FitsOneEntry([]command.ParticipantPart{p}) }

func writesByRange(p command.ParticipantPart) bool {
	return slices.ContainsFunc(p.Part.Writes, func(w *command.Write) bool { return len(w.Spans) > 0 })
}

func notYes(v *command.Vote) bool { return !v.Yes() }

func rowLockedVote(v *command.Vote) bool {
	return v.Rejection != nil && v.Rejection.Reason == command.RowLocked
}

func canceledVote(v *command.Vote) bool {
	return v.Rejection != nil && v.Rejection.Reason == command.Cancelled
}

// isRetryable reports whether a commit attempt that failed with err should be retried. That is the case if a
// participant became unreachable and the attempt is known to have had no effect. The participant may have a new
// leader by now.
func (c *Coordinator) isRetryable(ctx context.Context, err error) bool {
	var u *client.NoResponseError
	return errors.As(err, &u) && !u.Unknown && !errors.Is(err, client.ErrLeaderTimeout) && ctx.Err() == nil && c.client.Tasks.Context().Err() == nil
}

// participantsOf returns the partitions of a transaction in ascending order.
func participantsOf(t *command.Transaction) ([]object.PartitionID, error) {
	list := make([]object.PartitionID, len(t.Parts))
	for i := range t.Parts {
		list[i] = t.Parts[i].Partition
	}
	slices.Sort(list)
	for i := 1; i < len(list); i++ {
		if list[i] == list[i-1] {
			return nil, pgerror.New(pgerror.InternalError, "malformed transaction: two parts of partition %d", list[i])
		}
	}
	return list, nil
}

// retryState decides whether and when a transaction is retried.
type retryState struct {
	retry.Loop
	c           *Coordinator
	noWaitLimit int // number of initial attempts that do not wait for locks
	n           int // number of attempts so far
	delay       backoff.Exponential
}

// shouldRetry examines the votes of an attempt. again reports whether to retry, and wait whether to back off first.
func (r *retryState) shouldRetry(ctx context.Context, votes []*command.Vote) (again, wait bool) {
	locked, busy, committed := false, false, true
	for _, v := range votes {
		committed = committed && v.Yes()
		if v.Conflict != nil && v.Rejection == nil {
			r.c.Counters.Conflicts.Add(1)
			return false, false
		}
		if v.Err != nil {
			return false, false
		}
		if v.Rejection == nil {
			continue
		}
		switch v.Rejection.Reason {
		case command.Locked:
			locked = true
		case command.Aborted, command.Cancelled, command.EvaluationStale:
		case command.Busy:
			busy = true
		default:
			return false, false
		}
	}
	if committed {
		return false, false
	}
	r.n++
	if locked {
		r.c.Counters.Locked.Add(1)
	}
	if busy && !r.Retry(ctx, retry.Transient) { // the other rejections are part of a wait for locks
		return false, false
	}
	// Do not back off before the first attempt that waits in the lock queues. The sooner it joins them, the better.
	return true, busy || r.n != r.noWaitLimit
}

// pause backs off. It returns false if ctx ends or the client is closed.
func (r *retryState) pause(ctx context.Context) bool {
	return r.c.client.Tasks.Pause(ctx, &r.delay)
}

// rejectingPartition returns the first partition that did not vote yes.
func rejectingPartition(t *command.Transaction, votes []*command.Vote) object.PartitionID {
	for i, v := range votes {
		if !v.Yes() {
			return t.Parts[i].Partition
		}
	}
	return t.Parts[0].Partition
}

// run makes one commit attempt and returns the votes in the order of the parts. An error means that a participant
// did not respond. If large is set, all parts are staged before any participant is prepared.
func (x *attempt) run(ctx context.Context, wait, large bool) ([]*command.Vote, error) {
	if len(x.states) == 1 {
		if vote, err := x.commitSinglePartition(ctx, wait); vote != nil || err != nil {
			return []*command.Vote{vote}, err
		}
	}
	// Register before the first Prepare. Otherwise a leader could ask about a slow attempt, learn that this node does
	// not know it, and abort it. Nothing is written to disk here: after a crash, the participants decide (see
	// Recover).
	x.register()
	if large {
		x.stageParts(wait)
	}
	x.begin(twophase.New(x.participants, wait && !large))
	if wait {
		x.c.Counters.Ordered.Add(1)
	}
	return x.await(ctx)
}
