package partitions

import (
	"context"
	"errors"
	"slices"
	"sort"
	"time"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/locks"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/pgerror"
	"github.com/ssmr/ssmr/partitions/attempt"
)

const (
	// hastyAttempts is how often all participants are asked at once, none of which
	// waits for locks, before they are asked one after another and wait. (With 64 clients
	// on 10 objects, 2 give half of the throughput that 1 gives.)
	hastyAttempts = 1
	// maxYields is how often a statement that locks several groups gives way to sessions in a circle, whatever their age.
	// Then they do: it would wait for ever where new ones come all the time.
	maxYields = 4
	// hastyTime is for how long one that is refused as Busy tries.
	hastyTime = time.Second
	// retriesMost is for how long what has no deadline of its own is attempted again.
	retriesMost = time.Minute
	// Back-off between attempts.
	retryFirst = time.Millisecond
	retryMost  = 50 * time.Millisecond
)

// Transact has parts executed, all or none, at one instant. It is committed where all
// votes, which are in the order of the parts, are yes; else nothing took effect in any
// partition, and nothing will. A vote that is refused as Aborted where another one is
// not yes is of a partition that was not asked any more. Locks of other transactions
// are waited for. See the package comment for errors.
func (c *Client) Transact(ctx context.Context, t *command.Transaction) ([]*command.Vote, error) {
	for i := range t.Parts {
		if !validPart(&t.Parts[i].Part) || t.Parts[i].Partition == 0 {
			return nil, pgerror.New(pgerror.InternalError, "malformed transaction")
		}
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
	r := retries{c: c, hasty: hastyAttempts}
	began := c.cfg.Clock.Now()
	together := t.Load == nil && c.together(participants) && fit(t.Parts)
	if together {
		r.hasty = jointAttempts
	} else if len(participants) > 1 && c.crowds.expects(t, c.cfg.Clock.Now()) {
		r.n = r.hasty
	}
	if !t.Owner.IsZero() {
		for _, p := range participants { // they may lock what the session has not
			if err := c.noteLock(t.Owner, p); err != nil {
				return nil, err
			}
		}
	}
	held := heldLocks{c: c, owner: t.Owner}
	defer held.end()
	for {
		x := c.newTransaction(ctx, participants, t.Parts)
		x.owner = held.owner
		wait := len(participants) == 1 || r.n >= r.hasty
		var votes []*command.Vote
		switch {
		case t.Load != nil:
			votes, err = x.load(ctx, t.Load)
		case together && !wait:
			if _, votes, err = x.jointly(ctx, nil); slices.ContainsFunc(votes, withdrawnVote) {
				together, r.hasty = false, hastyAttempts
			}
		default:
			votes, err = x.run(ctx, wait)
		}
		if err != nil {
			if undecided(err) && slices.ContainsFunc(t.Parts, reliesOnLocks) {
				c.sessions.take(t.Owner) // Unlock would come too early: the leaders give them up when it is decided
			}
			if !c.withoutEffect(ctx, err) || c.cfg.Clock.Now().Sub(began) > retriesMost || !r.pause(ctx) {
				return nil, err
			}
			c.counters.retries.Add(1)
			continue
		}
		switch {
		case t.Owner.IsZero() || slices.ContainsFunc(votes, notYes):
		case x.atOnce:
			c.unlocked(t.Owner, participants)
		default:
			c.unlock(t.Owner, c.sessions.take(t.Owner))
		}
		if slices.ContainsFunc(votes, rowLockedVote) {
			if err := held.take(ctx, t); err != nil {
				return nil, err
			}
			c.counters.retries.Add(1)
			continue
		}
		again, wait := r.judge(votes)
		if !again {
			return votes, nil
		}
		c.counters.retries.Add(1)
		if wait && !r.pause(ctx) || ctx.Err() != nil {
			return nil, c.notExecuted(ctx, lockedAt(t, votes))
		}
	}
}

func notYes(v *command.Vote) bool { return !v.Yes() }

func reliesOnLocks(s command.Share) bool { return s.Grant != (command.LockGrant{}) }

// undecided reports whether an attempt that has ended with an error may still be committed.
func undecided(err error) bool {
	var u *Unanswered
	return errors.As(err, &u) && u.Unknown
}

func rowLockedVote(v *command.Vote) bool {
	return v.Refusal != nil && v.Refusal.Reason == command.RowLocked
}

// heldLocks are locks, as sessions have them, that a transaction takes on all that it writes
// before it prepares that in several groups: what is prepared never waits for a session,
// which might wait for it.
type heldLocks struct {
	c     *Client
	owner object.TransactionID // the session's transaction; zero: none
	own   bool                 // it was made here
}

// take locks, in ascending order of partitions. Where the transaction would wait for itself, and
// has nothing but what was taken here, it starts over.
func (h *heldLocks) take(ctx context.Context, t *command.Transaction) error {
	for tries := 0; ; tries++ {
		if h.owner.IsZero() {
			h.owner, h.own = h.c.newOwner(tries >= maxYields), true
		}
		failure, err := h.takeAll(ctx, t, h.own && tries < maxYields)
		if err != nil || failure == nil {
			return err
		}
		if !h.own {
			return failure
		}
		h.end()
		h.owner = object.TransactionID{}
	}
}

func (h *heldLocks) takeAll(ctx context.Context, t *command.Transaction, yields bool) (*pgerror.Error, error) {
	order := slices.Clone(t.Parts)
	slices.SortFunc(order, func(a, b command.Share) int { return int(a.Partition) - int(b.Partition) })
	for i := range order {
		var needed locks.Request
		passPart(&needed, &command.Prepare{Part: order[i].Part})
		if t.Load != nil {
			needed.Spans = append(needed.Spans, t.Load.Spans...)
		}
		if len(needed.IDs)+len(needed.Spans) == 0 {
			continue
		}
		answer, err := h.c.lock(ctx, order[i].Partition, &command.LockRequest{
			Owner: h.owner, Mode: command.ForUpdate, IDs: needed.IDs, Spans: needed.Spans,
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

func (h *heldLocks) end() {
	if h.own {
		h.c.Unlock(h.owner)
	}
}

func withdrawnVote(v *command.Vote) bool {
	return v.Refusal != nil && v.Refusal.Reason == command.Withdrawn
}

// withoutEffect reports whether an attempt has got no answer, has taken no effect, and is
// worth another one: a participant was lost on the way, and may have another leader now.
func (c *Client) withoutEffect(ctx context.Context, err error) bool {
	var u *Unanswered
	return errors.As(err, &u) && !u.Unknown && !errors.Is(err, errPatience) && ctx.Err() == nil && c.closingContext.Err() == nil
}

// participantsOf lists the partitions of a transaction, ascending.
func participantsOf(t *command.Transaction) ([]object.PartitionID, error) {
	list := make([]object.PartitionID, len(t.Parts))
	for i := range t.Parts {
		list[i] = t.Parts[i].Partition
	}
	sort.Slice(list, func(i, j int) bool { return list[i] < list[j] })
	for i := 1; i < len(list); i++ {
		if list[i] == list[i-1] {
			return nil, pgerror.New(pgerror.InternalError, "malformed transaction: two parts of partition %d", list[i])
		}
	}
	return list, nil
}

// retries decides whether a transaction is attempted again.
type retries struct {
	c     *Client
	hasty int // attempts that do not wait
	n     int // attempts so far
	since time.Time
	delay time.Duration
}

// judge looks at the votes of an attempt. again says that another one is worth it,
// wait that it should not be made at once.
func (r *retries) judge(votes []*command.Vote) (again, wait bool) {
	locked, busy, committed := false, false, true
	for _, v := range votes {
		committed = committed && v.Yes()
		if v.Conflict != nil && v.Refusal == nil {
			r.c.counters.conflicts.Add(1)
			return false, false
		}
		if v.Err != nil {
			return false, false
		}
		if v.Refusal == nil {
			continue
		}
		switch v.Refusal.Reason {
		case command.Locked:
			locked = true
			if v.Conflict != nil {
				r.c.crowds.note(v.Conflict.ID, r.c.cfg.Clock.Now())
			}
		case command.Aborted, command.Withdrawn, command.Outdated:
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
	if busy && r.c.cfg.Clock.Now().Sub(r.since) > hastyTime {
		return false, false
	}
	// From here on it waits in queues: there it is best placed now.
	return true, busy || r.n != r.hasty
}

// pause backs off, and reports false where ctx has ended.
func (r *retries) pause(ctx context.Context) bool {
	r.delay = min(max(2*r.delay, retryFirst), retryMost)
	timer := time.NewTimer(r.delay/2 + r.c.jitter(r.delay/2))
	defer timer.Stop()
	select {
	case <-timer.C:
		return true
	case <-ctx.Done():
	case <-r.c.closing:
	}
	return false
}

// lockedAt returns the partition that a transaction was refused by.
func lockedAt(t *command.Transaction, votes []*command.Vote) object.PartitionID {
	for i, v := range votes {
		if !v.Yes() {
			return t.Parts[i].Partition
		}
	}
	return t.Parts[0].Partition
}

// run makes one attempt. The votes are in the order of the parts; an error says that
// there is no answer.
func (x *transaction) run(ctx context.Context, wait bool) ([]*command.Vote, error) {
	if len(x.shares) == 1 {
		if vote, err := x.alone(ctx, wait); vote != nil || err != nil {
			return []*command.Vote{vote}, err
		}
	}
	x.register()
	x.begin(attempt.New(x.participants, wait))
	if wait {
		x.c.counters.ordered.Add(1)
	}
	return x.await(ctx)
}

// alone commits a transaction of one participant in one entry of its log. The vote is
// nil where the part is too large for that; what was executed is staged then.
func (x *transaction) alone(ctx context.Context, wait bool) (*command.Vote, error) {
	s := &x.shares[0]
	if !fit([]command.Share{{Part: *s.part}}) {
		return nil, nil
	}
	s.chunks = []chunk{{part: *s.part}}
	outcome, err := x.c.send(ctx, s.partition, &command.Prepare{
		Transaction: x.id, Participants: x.participants, Wait: wait, Owner: x.owner, Grant: s.grant, Part: s.chunks[0].part,
	})
	if err != nil {
		return nil, err
	}
	vote, err := asVote(s.partition, outcome)
	if err != nil {
		return nil, err
	}
	switch {
	case withdrawnVote(vote): // it takes more than one entry
		if s.chunks = split(s.part); len(s.chunks) == 1 { // the second command is empty, and votes
			s.chunks = append(s.chunks, chunk{part: command.Part{Tables: s.part.Tables}})
		}
		return nil, nil
	case vote.Yes() && s.take(vote):
		return nil, nil // s goes on with what is left
	}
	if vote.Refusal != nil && vote.Refusal.Reason == command.Expired {
		return nil, &Unanswered{Partition: s.partition, Unknown: true, Cause: errForgotten}
	}
	x.atOnce = vote.Yes()
	return vote, nil
}

func asVote(p object.PartitionID, outcome any) (*command.Vote, error) {
	switch o := outcome.(type) {
	case *command.Vote:
		return o, nil
	case *command.Result: // of a replica that did not get as far as to the part
		if o.Refusal != nil || o.Err != nil {
			return &command.Vote{Refusal: o.Refusal, Err: o.Err}, nil
		}
	}
	return nil, pgerror.New(pgerror.InternalError, "partition %d answered a transaction with %T", p, outcome)
}
