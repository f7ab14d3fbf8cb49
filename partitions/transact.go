package partitions

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/coordination/rowlocks"
	"github.com/ssmr/ssmr/internal/lib/backoff"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/observe/waits"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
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
	// busyRetryTimeout is how long a transaction is retried after it is rejected with command.Busy.
	busyRetryTimeout = time.Second
	// retryTimeout limits the retries of an operation that has no deadline of its own.
	retryTimeout = time.Minute
	// Bounds of the backoff between attempts.
	minRetryBackoff = time.Millisecond
	maxRetryBackoff = 50 * time.Millisecond
)

// Transact executes the parts of t atomically, and waits for the locks of other transactions. It returns one vote
// per part, in the order of the parts. The transaction is committed if all votes are yes. Otherwise it has no
// effect in any partition, now or later. If one partition does not vote yes, partitions that were not asked get a
// command.Aborted rejection. See the package comment for errors.
func (c *Client) Transact(ctx context.Context, t *command.Transaction) ([]*command.Vote, error) {
	for i := range t.Parts {
		if !validPart(&t.Parts[i].Part) || t.Parts[i].Partition == 0 {
			return nil, pgerror.New(pgerror.InternalError, "malformed transaction")
		}
	}
	if err := c.cfg.CheckSpace.admitParts(t.Parts); err != nil && !t.UsesReserve {
		return nil, err
	}
	switch len(t.Parts) {
	case 0:
		return nil, nil
	case 1:
		c.counters.onePartition.Add(1)
	default:
		c.counters.severalPartitions.Add(1)
	}
	participants, err := participantsOf(t)
	if err != nil {
		return nil, err
	}
	r := retryState{c: c, noWaitLimit: noWaitAttempts}
	began := c.cfg.Clock.Now()
	together := t.BulkLoad == nil && c.sameRaftGroup(participants) && fitsOneEntry(t.Parts)
	if together {
		r.noWaitLimit = singleEntryAttempts
	}
	if !t.Owner.IsZero() {
		for _, p := range participants { // the commit may take locks that the session does not hold yet
			if err := c.trackLocks(t.Owner, p); err != nil {
				return nil, err
			}
		}
	}
	large := !together && len(participants) > 1 && slices.ContainsFunc(t.Parts, isLarge)
	held := commitLocks{c: c, owner: t.Owner}
	defer held.end()
	for {
		x := c.newCoordinator(ctx, participants, t.Parts)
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
			if mayStillCommit(err) && slices.ContainsFunc(t.Parts, isLockDependent) {
				c.lockOwners.take(t.Owner) // keep Unlock from releasing them; the leaders do so after the decision
			}
			if !c.isRetryable(ctx, err) || c.cfg.Clock.Now().Sub(began) > retryTimeout || !r.pause(ctx) {
				return nil, err
			}
			c.counters.retries.Add(1)
			continue
		}
		switch {
		case t.Owner.IsZero() || slices.ContainsFunc(votes, notYes):
		case x.committedInOneEntry:
			c.untrackLocks(t.Owner, participants)
		default:
			c.unlock(t.Owner, c.lockOwners.take(t.Owner))
		}
		if slices.ContainsFunc(votes, rowLockedVote) {
			if t.ReportsRowLocks {
				return votes, nil
			}
			held.noteBlocked(x.blocked)
			if err := held.acquire(ctx, t); err != nil {
				return nil, err
			}
			c.counters.retries.Add(1)
			continue
		}
		again, wait := r.shouldRetry(votes)
		if !again {
			return votes, nil
		}
		c.counters.retries.Add(1)
		if wait && !r.pause(ctx) || ctx.Err() != nil {
			return nil, c.notExecuted(ctx, rejectingPartition(t, votes))
		}
	}
}

func isLarge(p command.ParticipantPart) bool { return !fitsOneEntry([]command.ParticipantPart{p}) }

func writesByRange(p command.ParticipantPart) bool {
	return slices.ContainsFunc(p.Part.Writes, func(w *command.Write) bool { return len(w.Spans) > 0 })
}

func notYes(v *command.Vote) bool { return !v.Yes() }

func isLockDependent(s command.ParticipantPart) bool { return s.Grant != (command.LockGrant{}) }

// mayStillCommit reports whether an attempt that failed with err may nevertheless commit.
func mayStillCommit(err error) bool {
	var u *NoResponseError
	return errors.As(err, &u) && u.Unknown
}

func rowLockedVote(v *command.Vote) bool {
	return v.Rejection != nil && v.Rejection.Reason == command.RowLocked
}

// commitLocks holds row locks on everything that a transaction writes. They are taken before the transaction
// prepares in several Raft groups, because once it is prepared anywhere it must never wait for a session's row lock.
// That session might itself be waiting for the prepared transaction, which would be a deadlock.
type commitLocks struct {
	c       *Client
	owner   object.TransactionID // transaction that owns the locks; zero if there is none yet
	ownsTxn bool                 // owner was created here, not by a session
	// batch holds the ids of the last batch of a sparse bulk load that was blocked, and batches counts those batches.
	batch   map[object.PartitionID][]object.ID
	batches int
}

// maxBlockedBatches is the number of times that a sparse bulk load locks only the batch that was blocked. It then locks
// its spans, because each conflict makes it stage all rows again.
const maxBlockedBatches = 2

func (h *commitLocks) noteBlocked(batch map[object.PartitionID][]object.ID) {
	if batch != nil {
		h.batch = batch
		h.batches++
	}
}

// acquire takes the locks in ascending partition order. After a deadlock it releases them and retries. If the locks
// belong to a session's transaction, acquire returns the deadlock error instead of retrying, because that
// transaction may hold other locks too.
func (h *commitLocks) acquire(ctx context.Context, t *command.Transaction) error {
	if t.BulkLoad != nil && t.BulkLoad.LockTimeout > 0 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeoutCause(ctx, t.BulkLoad.LockTimeout, pgerror.New(pgerror.LockNotAvailable, "canceling statement due to lock timeout"))
		defer cancel()
	}
	for tries := 0; ; tries++ {
		if h.owner.IsZero() {
			bits := uint64(rowlocks.RestartableBit)
			if tries >= maxYields {
				bits = seniorBit
			}
			h.owner, h.ownsTxn = h.c.newOwner(bits), true
		}
		failure, err := h.acquireAll(ctx, t, h.ownsTxn && tries < maxYields)
		if err != nil || failure == nil {
			return err
		}
		if !h.ownsTxn {
			return failure
		}
		h.end()
		h.owner = object.TransactionID{}
	}
}

func (h *commitLocks) acquireAll(ctx context.Context, t *command.Transaction, yields bool) (*pgerror.Error, error) {
	order := slices.Clone(t.Parts)
	slices.SortFunc(order, func(a, b command.ParticipantPart) int { return int(a.Partition) - int(b.Partition) })
	for i := range order {
		needed := rowlocks.Request{Mode: command.ForNoKeyUpdate}
		addPrepareLocks(&needed, &command.Prepare{Part: order[i].Part})
		switch l := t.BulkLoad; {
		case l == nil:
		case !l.Sparse:
			needed.Spans, needed.Mode = append(needed.Spans, l.Spans...), command.ForUpdate
		case h.batches > maxBlockedBatches:
			needed.Spans = append(needed.Spans, l.Spans...)
		default:
			needed.IDs = append(needed.IDs, h.batch[order[i].Partition]...)
		}
		if len(needed.IDs)+len(needed.Spans) == 0 {
			continue
		}
		answer, err := h.c.lock(ctx, order[i].Partition, &command.LockRequest{
			Owner: h.owner, Mode: needed.Mode, IDs: needed.IDs, Spans: needed.Spans,
		}, yields)
		if err != nil {
			if ctx.Err() != nil {
				return nil, h.c.notExecuted(ctx, order[i].Partition)
			}
			return nil, err
		}
		if answer.Err != nil {
			return answer.Err, nil
		}
	}
	return nil, nil
}

func (h *commitLocks) end() {
	if h.ownsTxn {
		h.c.Unlock(h.owner)
	}
}

func canceledVote(v *command.Vote) bool {
	return v.Rejection != nil && v.Rejection.Reason == command.Cancelled
}

// isRetryable reports whether a commit attempt that failed with err should be retried. That is the case if a
// participant became unreachable and the attempt is known to have had no effect. The participant may have a new
// leader by now.
func (c *Client) isRetryable(ctx context.Context, err error) bool {
	var u *NoResponseError
	return errors.As(err, &u) && !u.Unknown && !errors.Is(err, errLeaderTimeout) && ctx.Err() == nil && c.closingContext.Err() == nil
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
	c           *Client
	noWaitLimit int // number of initial attempts that do not wait for locks
	n           int // number of attempts so far
	since       time.Time
	delay       backoff.Exponential
}

// shouldRetry examines the votes of an attempt. again reports whether to retry, and wait whether to back off first.
func (r *retryState) shouldRetry(votes []*command.Vote) (again, wait bool) {
	locked, busy, committed := false, false, true
	for _, v := range votes {
		committed = committed && v.Yes()
		if v.Conflict != nil && v.Rejection == nil {
			r.c.counters.conflicts.Add(1)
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
		r.c.counters.locked.Add(1)
	}
	if r.since.IsZero() {
		r.since = r.c.cfg.Clock.Now()
	}
	if busy && r.c.cfg.Clock.Now().Sub(r.since) > busyRetryTimeout {
		return false, false
	}
	// Do not back off before the first attempt that waits in the lock queues. The sooner it joins them, the better.
	return true, busy || r.n != r.noWaitLimit
}

// pause backs off. It returns false if ctx ends or the client is closed.
func (r *retryState) pause(ctx context.Context) bool {
	defer waits.Begin(ctx, waits.Retry).End()
	return r.c.sleepWithJitter(ctx, r.delay.Next(minRetryBackoff, maxRetryBackoff)) == nil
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
func (x *txnCoordinator) run(ctx context.Context, wait, large bool) ([]*command.Vote, error) {
	if len(x.states) == 1 {
		if vote, err := x.commitSinglePartition(ctx, wait); vote != nil || err != nil {
			return []*command.Vote{vote}, err
		}
	}
	x.register()
	if large {
		x.stageParts(wait)
	}
	x.begin(twophase.New(x.participants, wait && !large))
	if wait {
		x.c.counters.ordered.Add(1)
	}
	return x.await(ctx)
}

// commitSinglePartition commits a transaction with one participant in one log entry. It returns a nil vote if the
// part is too large for that. Any work that was already executed then stays staged.
func (x *txnCoordinator) commitSinglePartition(ctx context.Context, wait bool) (*command.Vote, error) {
	s := &x.states[0]
	if !fitsOneEntry([]command.ParticipantPart{{Part: *s.part}}) {
		return nil, nil
	}
	s.chunks = []prepareChunk{{part: *s.part}}
	outcome, err := x.c.send(ctx, s.partition, &command.Prepare{
		Transaction: x.id, Participants: x.participants, Wait: wait, Owner: x.owner, Revision: x.revision, Grant: s.grant, Part: s.chunks[0].part,
	})
	if err != nil {
		return nil, err
	}
	vote, err := asVote(s.partition, outcome)
	if err != nil {
		return nil, err
	}
	switch {
	case canceledVote(vote): // too large for one log entry
		if s.chunks = splitIntoChunks(s.part); len(s.chunks) == 1 { // add an empty final chunk, which casts the vote
			s.chunks = append(s.chunks, prepareChunk{part: command.TransactionPart{Tables: s.part.Tables}})
		}
		return nil, nil
	case vote.Yes() && s.recordYes(vote):
		return nil, nil // s now holds the remaining work
	}
	if vote.Rejection != nil && vote.Rejection.Reason == command.Expired {
		return nil, &NoResponseError{Partition: s.partition, Unknown: true, Cause: errOutcomeExpired}
	}
	x.committedInOneEntry = vote.Yes()
	return vote, nil
}

func asVote(p object.PartitionID, outcome any) (*command.Vote, error) {
	switch o := outcome.(type) {
	case *command.Vote:
		return o, nil
	case *command.Result: // the replica failed before it looked at the part
		if o.Rejection != nil || o.Err != nil {
			return &command.Vote{Rejection: o.Rejection, Err: o.Err}, nil
		}
	}
	return nil, pgerror.New(pgerror.InternalError, "partition %d answered a transaction with %T", p, outcome)
}
