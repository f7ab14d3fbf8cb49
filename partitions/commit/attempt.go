package commit

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/hlc"
	"github.com/ssmr/ssmr/internal/lib/backoff"
	"github.com/ssmr/ssmr/internal/lib/fanout"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/internal/testhooks/crashpoint"
	"github.com/ssmr/ssmr/internal/testhooks/planted"
	"github.com/ssmr/ssmr/internal/transport"
	"github.com/ssmr/ssmr/partitions/client"
	"github.com/ssmr/ssmr/partitions/rpc"
	"github.com/ssmr/ssmr/partitions/twophase"
)

// attempt is one attempt to commit a transaction, under its own ID. It performs the I/O for the steps that a twophase.Attempt returns.
type attempt struct {
	c            *Coordinator
	id           object.TransactionID
	owner        object.TransactionID
	revision     object.Revision // see command.Transaction
	participants []object.PartitionID
	states       []participantState // in the order of participants; nil during recovery
	// keepsRecords means that the participants must remember the outcome, because the original coordinator may still ask.
	keepsRecords bool
	ctx          context.Context // the statement's context, used for Prepare commands
	// committedInOneEntry means that the transaction committed in a single log entry. The leader has then already
	// released the session's row locks.
	committedInOneEntry bool
	// abandoned means that staging failed, so no participant may be prepared. bulkLoad is zero if the transaction has
	// none. If another transaction's locks have stopped it, blocked holds the ids of its last batch.
	bulkLoad  command.BulkLoad
	abandoned bool
	blocked   map[object.PartitionID][]object.ID

	mu           sync.Mutex        // guards the fields below, and vote and err in states
	protocol     *twophase.Attempt // nil until begin is called
	decided      chan struct{}     // closed once the transaction has committed, or has aborted and released its locks
	stuck        chan struct{}     // closed if a participant's state stays unknown for too long
	releaseTimer *time.Timer       // limits the wait for an abort to release its locks; nil until needed
	timestamp    hlc.Timestamp     // the latest among the participants' answers; final once the transaction is committed
	isDecided    bool
	isStuck      bool
	registered   bool
}

// newAttempt creates an attempt with a new ID. The parts may be in any order.
func (c *Coordinator) newAttempt(ctx context.Context, participants []object.PartitionID, parts []command.ParticipantPart) *attempt {
	x := &attempt{c: c, id: c.client.Active.NextID(), participants: participants, ctx: ctx, states: make([]participantState, len(parts))}
	for i := range parts {
		at := 0
		for participants[at] != parts[i].Partition {
			at++
		}
		x.states[at] = participantState{partition: parts[i].Partition, part: &parts[i].Part, grant: parts[i].Grant, index: i}
	}
	return x
}

// register marks the transaction as being decided by this node, so that recovery on the partition leaders leaves it
// alone.
func (x *attempt) register() {
	x.registered = true
	x.c.client.Active.BeginDeciding(x.id)
}

// unregister undoes register. The caller holds x.mu, or has not called begin yet.
func (x *attempt) unregister() {
	if x.registered {
		x.registered = false
		x.c.client.Active.EndDeciding(x.id)
	}
}

// begin starts performing the steps of a.
func (x *attempt) begin(a *twophase.Attempt) {
	x.decided, x.stuck = make(chan struct{}), make(chan struct{})
	x.mu.Lock()
	x.protocol = a
	x.mu.Unlock()
	x.report(func(*twophase.Attempt) {})
}

// report passes an event to the twophase.Attempt by calling f with x.mu held. It then starts the steps that result
// from the event.
func (x *attempt) report(f func(*twophase.Attempt)) {
	var buf [8]twophase.Step
	x.mu.Lock()
	f(x.protocol)
	// This node's view contradicts a participant's log, so it sends no decision. Unregistering lets recovery decide from the logs
	// alone.
	if err := x.protocol.Err(); err != nil {
		x.unregister()
		x.mu.Unlock()
		x.c.cfg.Logger.Error("abandoning a two-phase commit", "transaction", x.id, "error", err)
		x.releaseCaller()
		return
	}
	steps := x.protocol.AppendSteps(buf[:0])
	if d := x.protocol.Decision(); d != twophase.Undecided {
		// The decision follows from the participants' logs, so recovery can only reach the same one. From now on it may
		// finish the second phase if the finalizer does not.
		x.unregister()
		switch {
		case x.isDecided:
			// A commit is durable now, so the caller need not wait for the second phase. After an abort it waits for the
			// release of the locks, which would otherwise block its next attempt.
		case d == twophase.Committed || x.protocol.Released() || x.ctx != nil && x.ctx.Err() != nil:
			x.isDecided = true
			close(x.decided)
		case x.releaseTimer == nil:
			x.releaseTimer = time.AfterFunc(x.c.cfg.GracePeriod+6*x.c.client.RoundTrip(), x.releaseCaller)
		}
		if x.isDecided && x.releaseTimer != nil {
			x.releaseTimer.Stop()
		}
	}
	x.mu.Unlock()
	// The steps start after the unlock, because a step may report its result at once.
	var round *fanout.Round
	if len(steps) > 1 && steps[0].Kind == twophase.Prepare {
		round = new(fanout.Round)
		defer round.Seal()
	}
	for _, s := range steps {
		var member *fanout.Member
		if round != nil {
			member = round.Join()
		}
		x.perform(s, member)
	}
}

// perform starts a step without blocking. member is nil unless the step is one of several concurrent prepares.
func (x *attempt) perform(s twophase.Step, member *fanout.Member) {
	p := s.Partition
	switch s.Kind {
	case twophase.Prepare:
		if !x.c.client.Tasks.Go(func() { x.prepare(member.Attach(x.ctx), p, s.Wait) }) {
			x.voted(p, twophase.No, nil, &client.NoResponseError{Partition: p, Cause: transport.ErrClosed})
		}
	case twophase.Resolve:
		if !x.c.client.Tasks.Go(func() { x.resolve(p) }) {
			x.releaseCaller()
		}
	case twophase.Commit:
		// The request is queued only in memory. If this node crashes, the participant stays prepared and keeps its locks
		// until its leader recovers the transaction.
		x.mu.Lock()
		at := x.timestamp
		x.mu.Unlock()
		x.c.finalizer(p).add(finalizeRequest{id: x.id, commit: true, timestamp: at, attempt: x})
	case twophase.Abort:
		x.c.finalizer(p).add(finalizeRequest{id: x.id, attempt: x})
	case twophase.Forget:
		// This step comes only after every participant has committed. A participant that forgot earlier would answer a
		// Resolve with "aborted", and recovery would abort those that are still prepared.
		if !x.keepsRecords {
			x.c.finalizer(p).forget(x.id)
		}
		x.report(func(a *twophase.Attempt) { a.Forgotten(p) })
	}
}

// finalized is called by a finalizer after partition p has executed the commit or abort.
func (x *attempt) finalized(p object.PartitionID) {
	if len(x.bulkLoad.Spans) > 0 {
		x.c.cfg.CrashPoints.AfterStep(crashpoint.BulkLoad, "Finalize")
	}
	x.report(func(a *twophase.Attempt) { a.Finalized(p) })
}

func (x *attempt) stateOf(p object.PartitionID) *participantState {
	for i := range x.states {
		if x.states[i].partition == p {
			return &x.states[i]
		}
	}
	return nil
}

// prepare sends a participant the rest of its part, and reports the vote.
func (x *attempt) prepare(ctx context.Context, p object.PartitionID, wait bool) {
	s := x.stateOf(p)
	var r chunksResult
	switch {
	case s.stagingFailure != nil:
		r = *s.stagingFailure
	case x.abandoned:
		r = chunksResult{verdict: twophase.NoWithLocks, vote: s.vote, err: s.err}
	default:
		if s.chunks == nil && s.sent == 0 {
			s.chunks = splitIntoChunks(s.part)
		}
		r = x.sendChunks(ctx, s, wait, 0)
	}
	if r.lost {
		x.lost(p, r.err)
	} else {
		x.voted(p, r.verdict, r.vote, r.err)
	}
}

// stageParts stages the parts of a large transaction without preparing any participant. Otherwise the readers of the
// participant that finishes first would wait until all others have staged their parts. If wait is set, the participants
// take their locks in ascending order.
func (x *attempt) stageParts(wait bool) {
	var sending sync.WaitGroup
	var failed atomic.Bool
	for i := range x.states {
		s := &x.states[i]
		s.chunks = append(splitIntoChunks(s.part), prepareChunk{})
		stage := func() {
			if r := x.sendChunks(x.ctx, s, wait, 1); r.lost || r.verdict != twophase.Yes {
				s.stagingFailure = &r
				failed.Store(true)
			}
		}
		if !wait {
			sending.Go(stage)
		} else if !failed.Load() {
			stage()
		}
	}
	sending.Wait()
	x.abandoned = failed.Load()
}

// chunksResult is the result of sending chunks to a participant.
type chunksResult struct {
	verdict twophase.Vote
	vote    *command.Vote
	err     error
	lost    bool // the outcome of a command is unknown, and only err is set
}

// sendChunks sends a participant its chunks until only keep of them are left, or one is not accepted.
func (x *attempt) sendChunks(ctx context.Context, s *participantState, wait bool, keep int) chunksResult {
	p := s.partition
	for len(s.chunks) > keep {
		no := twophase.No
		if s.sent > 0 {
			no = twophase.NoWithLocks
		}
		if x.ctx.Err() != nil {
			return chunksResult{verdict: no, err: client.NotExecuted(x.ctx, p)}
		}
		// Only the last chunk, which lacks More, prepares the participant. After a crash before it, recovery finds the
		// participant unprepared and discards the staged chunks.
		b := &command.Prepare{Wait: wait, More: len(s.chunks) > 1, Part: s.chunks[0].part, Bulk: command.BulkPart{Spans: x.bulkLoad.Spans}}
		x.completePrepare(s, b)
		lockTimeout := time.Duration(0)
		if b.Bulk.Sparse {
			b.Wait, lockTimeout = true, bulkLoadLockTimeout
		} else if wait && (p != x.participants[0] || b.LocksTables && b.Continues) {
			lockTimeout = rpc.LockHolderTimeout // avoid a deadlock with a session that waits for this attempt's locks
		}
		// The time is taken before the send, because no recovery can commit the transaction earlier. A pause during the call then
		// counts toward mayBeForgotten.
		if !b.More {
			s.askedToVote = x.c.cfg.Clock.Now()
		}
		outcome, err := x.c.client.SendWithLockTimeout(ctx, p, lockTimeout, b)
		var vote *command.Vote
		if err == nil {
			vote, err = rpc.AsVote(p, outcome)
		}
		switch {
		case err != nil && !knownNotExecuted(err):
			// A lost reply is not a no. The vote may be in the log, and recovery would then commit a transaction that this
			// node had aborted. The attempt must ask the participant with Resolve.
			return chunksResult{lost: true, err: err}
		case err != nil:
			return chunksResult{verdict: no, err: err}
		// The participant no longer has the command's outcome, which may have been a yes vote. This counts as a lost reply.
		case vote.Rejection != nil && vote.Rejection.Reason == command.Expired:
			return chunksResult{lost: true, err: &client.NoResponseError{Partition: p, Unknown: true, Cause: client.ErrOutcomeExpired}}
		case !vote.Yes() && planted.Is(planted.MissingPrepare) && p != x.participants[0]:
			return chunksResult{verdict: twophase.Yes, vote: &command.Vote{Results: fakeResults(s.part)}}
		case !vote.Yes():
			if vote.Rejection != nil && vote.Rejection.Reason == command.EvaluationStale {
				no = twophase.NoWithLocks // the leader may have staged part of it
			}
			return chunksResult{verdict: no, vote: vote}
		case s.recordYes(vote) && s.returningBytes > rpc.MaxReturningBytes:
			return chunksResult{verdict: twophase.NoWithLocks, vote: rpc.ReturningTooLargeVote()}
		}
	}
	return chunksResult{verdict: twophase.Yes, vote: s.mergedVote}
}

// completePrepare sets the fields of a participant's next command that follow from the attempt.
func (x *attempt) completePrepare(s *participantState, b *command.Prepare) {
	// Every participant logs the whole list, so that any one of them is enough to start a recovery.
	b.Participants = x.participants
	b.Transaction = x.id
	b.Owner, b.Grant = x.owner, s.grant
	b.Continues = s.sent > 0
	b.Revision = x.revision
	if len(b.Bulk.Spans) > 0 {
		b.Bulk.Sparse = x.bulkLoad.Sparse
	} else {
		b.Unlimited, b.LocksTables = true, needsTableLocks(s.part)
	}
}

// fakeResults invents successful results for a part's Writes. Only the injected bug planted.MissingPrepare uses it.
func fakeResults(part *command.TransactionPart) []*command.Result {
	list := make([]*command.Result, len(part.Writes))
	for i, w := range part.Writes {
		list[i] = &command.Result{Affected: int64(len(w.Targets))}
	}
	return list
}

// knownNotExecuted reports whether err guarantees that the command was not executed and never will be.
func knownNotExecuted(err error) bool {
	if u, ok := errors.AsType[*client.NoResponseError](err); ok {
		return !u.Unknown
	}
	e := pgerror.As(err)
	return e != nil && (e.Code == pgerror.SerializationFailure || e.Code == pgerror.LockNotAvailable)
}

func (x *attempt) voted(p object.PartitionID, v twophase.Vote, vote *command.Vote, err error) {
	x.report(func(a *twophase.Attempt) {
		s := x.stateOf(p)
		s.vote, s.err = vote, err
		// The timestamp is raised before the vote is counted, because the last yes vote starts the Commit steps, which carry it.
		if vote != nil {
			x.timestamp = max(x.timestamp, vote.Timestamp)
		}
		a.Voted(p, v)
	})
}

func (x *attempt) lost(p object.PartitionID, err error) {
	x.report(func(a *twophase.Attempt) {
		x.stateOf(p).err = err
		a.Lost(p)
	})
}

// resolveTimeout is how long the coordinator keeps asking participants about an undecided attempt, even after the
// caller has returned. After that, recovery on the participants' leaders takes over.
const resolveTimeout = time.Minute

const resolveRetryDelay = 200 * time.Millisecond

// resolve asks a participant for the transaction's state, and retries until it is known or resolveTimeout passes.
func (x *attempt) resolve(p object.PartitionID) {
	ctx, cancel := context.WithTimeout(x.c.client.Tasks.Context(), resolveTimeout)
	defer cancel()
	// Only the caller stops waiting, with an unknown outcome. The loop continues, because the prepared participants keep their
	// locks until some node decides.
	late := time.AfterFunc(x.c.cfg.GracePeriod, x.releaseCaller)
	defer late.Stop()
	for ctx.Err() == nil {
		// Resolve goes through the log, so it is ordered with a Prepare that is still in flight. Either it sees that vote,
		// or it makes the participant reject the Prepare. A plain read could be overtaken.
		outcome, err := x.c.client.Execute(ctx, p, &command.Resolve{Transaction: x.id})
		resolution, ok := outcome.(*command.ResolveResult)
		if err != nil || !ok || resolution.State == command.TransactionUnknown {
			backoff.Sleep(ctx, resolveRetryDelay)
			continue
		}
		if resolution.State == command.TransactionAborted {
			x.c.finalizer(p).add(finalizeRequest{id: x.id}) // it may hold more locks than one log entry can release
			if x.mayBeForgotten(p) {
				break
			}
		}
		x.report(func(a *twophase.Attempt) {
			// A prepared participant reports the timestamp of its vote, and a committed one that of the commit. Every recovering
			// node therefore arrives at the timestamp that the coordinator would have chosen.
			x.timestamp = max(x.timestamp, resolution.Timestamp)
			a.Resolved(p, resolution.State)
		})
		return
	}
	x.releaseCaller()
	x.mu.Lock()
	defer x.mu.Unlock()
	x.unregister() // recovery may decide the transaction from now on
}

// mayBeForgotten reports whether recovery has had the time to commit the transaction and to make participant p forget it, while
// this node was paused or cut off. The answer "aborted" then proves nothing. A recovering node need not check this, because it
// answers no client, and an abort has no effect after all participants have committed.
func (x *attempt) mayBeForgotten(p object.PartitionID) bool {
	s := x.stateOf(p)
	return s != nil && !s.askedToVote.IsZero() && x.c.cfg.Clock.Now().Sub(s.askedToVote) > rpc.ForgetCommittedAfter*2/3
}

// releaseCaller makes x.await return, even though the transaction is undecided or still holds locks.
func (x *attempt) releaseCaller() {
	x.mu.Lock()
	defer x.mu.Unlock()
	if !x.isStuck {
		x.isStuck = true
		close(x.stuck)
	}
}

// await waits for the decision and returns the votes in the order of the parts. After an abort it also waits a
// limited time for the locks to be released, unless the statement was canceled. An error means that the votes are
// not available.
func (x *attempt) await(ctx context.Context) ([]*command.Vote, error) {
	select {
	case <-x.decided:
	case <-x.stuck:
	}
	// The result comes from the protocol's state and not from the channel, because a decision may have followed releaseCaller.
	x.mu.Lock()
	defer x.mu.Unlock()
	if err := x.protocol.Err(); err != nil {
		x.c.Counters.Unknown.Add(1)
		return nil, &client.NoResponseError{Partition: x.participants[0], Unknown: true, Cause: err}
	}
	switch x.protocol.Decision() {
	case twophase.Committed:
		votes, failure := x.votes(func(s *participantState) error { return errResultLost(s.partition, s.err) })
		if failure != nil {
			return nil, failure
		}
		return votes, nil
	case twophase.NotCommitted:
		votes, failure := x.votes(func(s *participantState) error {
			if s.err == nil {
				return nil
			}
			return x.notCommittedError(ctx, s.partition, s.err)
		})
		if failure != nil && !hasFinalFailure(votes) {
			return nil, failure
		}
		return votes, nil
	}
	// A participant's vote is still unknown. The transaction may commit later, so the error must be 40003.
	err := error(&client.NoResponseError{Partition: x.participants[0], Unknown: true, Cause: client.ErrOutcomeExpired})
	for i := range x.states {
		if x.states[i].err != nil {
			err = x.states[i].err
		}
	}
	x.c.Counters.Unknown.Add(1)
	return nil, err
}

// votes returns the votes in the order of the parts. For a participant that has not voted, it substitutes a
// command.Aborted rejection and calls the missing callback. It also returns the first error from that callback. The
// caller holds x.mu.
func (x *attempt) votes(missing func(*participantState) error) (votes []*command.Vote, failure error) {
	votes = make([]*command.Vote, len(x.states))
	for i := range x.states {
		s := &x.states[i]
		if s.vote != nil {
			votes[s.index] = s.vote
			continue
		}
		votes[s.index] = &command.Vote{Rejection: &command.Rejection{Reason: command.Aborted}}
		if failure == nil {
			failure = missing(s)
		}
	}
	return votes, failure
}

// hasFinalFailure reports whether any vote is an error or conflict that a retry would not fix.
func hasFinalFailure(votes []*command.Vote) bool {
	for _, v := range votes {
		if v.Err != nil || v.Conflict != nil && v.Rejection == nil {
			return true
		}
	}
	return false
}

// notCommittedError converts a participant's error into one that reports no effect. It is used once the transaction
// is known to have aborted.
func (x *attempt) notCommittedError(ctx context.Context, p object.PartitionID, err error) error {
	if ctx.Err() != nil {
		return client.NotExecuted(ctx, p)
	}
	return markNoEffect(err)
}

// errResultLost returns the error for a committed transaction whose result from one partition was lost together
// with that partition's leader.
func errResultLost(p object.PartitionID, cause error) error {
	return errors.Join(pgerror.New(pgerror.StatementCompletionUnknown,
		"transaction was committed, but its result from partition %d was lost", p), cause)
}

// markNoEffect marks a NoResponseError in err as having had no effect, and returns err.
func markNoEffect(err error) error {
	if u, ok := errors.AsType[*client.NoResponseError](err); ok {
		u.Unknown = false
	}
	return err
}
