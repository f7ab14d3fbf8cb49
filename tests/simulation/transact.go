package main

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/testhooks/planted"
	"github.com/ssmr/ssmr/partitions/twophase"
)

// noWaitAttempts is the number of attempts that prepare all participants concurrently without waiting for locks.
// Later attempts prepare them one after another.
const noWaitAttempts = 2

// transact executes parts atomically across their partitions, like partitions.Client.Transact. The error is a
// *noResponseError, errResultLost or errGivenUp.
func (n *node) transact(t *task, parts []command.ParticipantPart) ([]*command.Vote, error) {
	slices.SortFunc(parts, func(a, b command.ParticipantPart) int { return cmp.Compare(a.Partition, b.Partition) })
	for attempts := 0; ; attempts++ {
		wait := len(parts) == 1 || attempts >= noWaitAttempts
		votes, err := n.attempt(t, parts, wait)
		if err != nil {
			return nil, err
		}
		if !shouldRetry(votes) {
			return votes, nil
		}
		if attempts > 40 {
			return nil, errGivenUp
		}
		t.sleep(between(t.rng, 200, 1000+micros(attempts)*500))
	}
}

// shouldRetry reports whether the votes show a failure that another attempt could overcome.
func shouldRetry(votes []*command.Vote) bool {
	again := false
	for _, v := range votes {
		switch {
		case v.Yes():
		case v.Rejection == nil:
			return false
		case v.Rejection.Reason == command.Locked, v.Rejection.Reason == command.Busy, v.Rejection.Reason == command.NotArrived:
			again = true
		case v.Rejection.Reason == command.Aborted, v.Rejection.Reason == command.Cancelled:
		default:
			return false
		}
	}
	return again || slices.ContainsFunc(votes, func(v *command.Vote) bool { return !v.Yes() })
}

// coordinator runs one attempt at two-phase commit by performing the steps of a twophase.Attempt.
type coordinator struct {
	n        *node
	id       object.TransactionID
	name     string
	parts    []command.ParticipantPart // nil when recovering another node's transaction
	a        *twophase.Attempt
	votes    []*command.Vote
	decided  *future[twophase.Decision]
	released *future[bool]
	// forget reports whether a participant may forget the transaction. If it is nil, every participant may.
	forget func(t *task) bool
	// split sends each participant's part in two commands. crashProbability is the probability that the node
	// crashes at each step.
	split            bool
	crashProbability float64
}

func (n *node) attempt(t *task, parts []command.ParticipantPart, wait bool) ([]*command.Vote, error) {
	x := &coordinator{
		n: n, id: n.transaction(), parts: parts, votes: make([]*command.Vote, len(parts)),
		split: t.rng.IntN(6) == 0, crashProbability: t.w.plan.CoordinatorCrash,
	}
	if len(parts) == 1 && (!x.split || len(parts[0].Part.Effects) < 2) { // commits in a single log entry
		outcome, err := n.send(t, parts[0].Partition, x.prepare(0, wait))
		if err != nil {
			return nil, err
		}
		vote := outcome.(*command.Vote)
		if vote.Rejection != nil && vote.Rejection.Reason == command.Expired {
			return nil, &noResponseError{unknown: true}
		}
		return []*command.Vote{vote}, nil
	}
	var ids []object.PartitionID
	for i := range parts {
		ids = append(ids, parts[i].Partition)
	}
	n.undecided[x.id] = true
	x.begin(t, twophase.New(ids, wait))
	if t.rng.IntN(6) == 0 { // statement_timeout
		give := between(t.rng, 0, []micros{4 * millisecond, 80 * millisecond}[t.rng.IntN(2)])
		n.spawn(fmt.Sprintf("gives up %s", x.id), func(s *task) {
			s.sleep(give)
			x.report(s, func(a *twophase.Attempt) { a.GiveUp() })
		})
	}
	decision, err := x.decided.wait(t, 2*commandTimeout)
	if err != nil {
		return nil, &noResponseError{unknown: true}
	}
	if decision == twophase.NotCommitted {
		if _, err := x.released.wait(t, 2*commandTimeout); err != nil {
			return nil, errGivenUp
		}
	}
	for i, v := range x.votes {
		switch {
		case v != nil:
		case decision == twophase.Committed:
			return nil, errResultLost
		default:
			x.votes[i] = &command.Vote{Rejection: &command.Rejection{Reason: command.Aborted}}
		}
	}
	return x.votes, nil
}

// prepare builds the Prepare command for participant i.
func (x *coordinator) prepare(i int, wait bool) *command.Prepare {
	b := &command.Prepare{Transaction: x.id, Wait: wait, Part: x.parts[i].Part}
	for j := range x.parts {
		b.Participants = append(b.Participants, x.parts[j].Partition)
	}
	return b
}

func (x *coordinator) begin(t *task, a *twophase.Attempt) {
	x.a, x.name = a, fmt.Sprintf("%s of %s", x.id, t.name)
	x.decided, x.released = newFuture[twophase.Decision](t.w), newFuture[bool](t.w)
	x.report(t, func(*twophase.Attempt) {})
}

// report passes an event to the attempt by calling f, and starts the steps that result.
func (x *coordinator) report(t *task, f func(*twophase.Attempt)) {
	before := x.a.Decision()
	f(x.a)
	steps := x.a.Steps()
	if d := x.a.Decision(); d != twophase.Undecided {
		if before == twophase.Undecided {
			t.w.tracef("%s: transaction %s is %s", x.n, x.id, d)
			t.w.eventCounts["transactions over several partitions "+d.String()]++
		}
		delete(x.n.undecided, x.id)
		x.decided.resolve(d, nil)
		if x.a.Released() {
			x.released.resolve(true, nil)
		}
	}
	for _, s := range steps {
		if x.crashProbability > 0 && t.rng.Float64() < x.crashProbability {
			t.w.crashAndRestart(x.n)
		}
		x.n.spawn(fmt.Sprintf("%s p%d, %s", s.Kind, s.Partition, x.name), func(c *task) { x.perform(c, s) })
	}
}

// crashAndRestart crashes a node immediately and restarts it after a random delay.
func (w *world) crashAndRestart(n *node) {
	rng, incarnation := n.rng, n.incarnation
	w.after(0, func() {
		if w.faultsDisabled || n.incarnation != incarnation || n.down {
			return
		}
		n.crash()
		w.after(between(rng, millisecond, 30*millisecond), n.restart)
	})
}

func (x *coordinator) perform(t *task, s twophase.Step) {
	p := s.Partition
	switch s.Kind {
	case twophase.Prepare:
		x.sendPrepare(t, p, s.Wait)
	case twophase.Resolve:
		for {
			if outcome, err := x.n.send(t, p, &command.Resolve{Transaction: x.id}); err == nil {
				if r, ok := outcome.(*command.ResolveResult); ok {
					x.report(t, func(a *twophase.Attempt) { a.Resolved(p, r.State) })
					return
				}
			}
			t.sleep(between(t.rng, 500, 5000))
		}
	case twophase.Commit, twophase.Abort:
		t.sleep(t.w.plan.delay(t.rng, 0, 1500)) // simulates batching with other transactions
		x.n.finalize(t, p, x.id, s.Kind == twophase.Commit)
		x.report(t, func(a *twophase.Attempt) { a.Finalized(p) })
	case twophase.Forget:
		if x.forget == nil || x.forget(t) {
			t.sleep(between(t.rng, 0, 3000))
			_, _ = x.n.send(t, p, &command.Finalize{Forget: []object.TransactionID{x.id}})
		}
		x.report(t, func(a *twophase.Attempt) { a.Forgotten(p) })
	}
}

// finalize sends the commit or abort decision to a partition, retrying until the partition has applied it.
func (n *node) finalize(t *task, p object.PartitionID, id object.TransactionID, commit bool) {
	for {
		b := &command.Finalize{Abort: []object.TransactionID{id}}
		if commit {
			b = &command.Finalize{Commit: []object.TransactionID{id}}
		}
		outcome, err := n.send(t, p, b)
		if c, ok := outcome.(*command.FinalizeResult); ok && err == nil && len(c.Rest) == 0 {
			return
		}
		t.sleep(between(t.rng, 200, 3000))
	}
}

// sendPrepare sends a participant its part, in one or two commands.
func (x *coordinator) sendPrepare(t *task, p object.PartitionID, wait bool) {
	i := slices.IndexFunc(x.parts, func(s command.ParticipantPart) bool { return s.Partition == p })
	whole := x.prepare(i, wait)
	list := []*command.Prepare{whole}
	no := twophase.No
	if n := len(whole.Part.Effects); x.split && n > 1 {
		first, second := *whole, *whole
		first.More, second.Continues = true, true
		first.Part.Effects, second.Part.Effects = whole.Part.Effects[:n/2], whole.Part.Effects[n/2:]
		first.Part.Writes, second.Part.Ranges = nil, nil
		list = []*command.Prepare{&first, &second}
	}
	for n, b := range list {
		outcome, err := x.n.send(t, p, b)
		if u, is := err.(*noResponseError); is && u.unknown {
			x.report(t, func(a *twophase.Attempt) { a.Lost(p) })
			return
		}
		vote, is := outcome.(*command.Vote)
		switch {
		case err != nil || !is:
			x.report(t, func(a *twophase.Attempt) { a.Voted(p, no) })
			return
		case vote.Rejection != nil && vote.Rejection.Reason == command.Expired:
			x.report(t, func(a *twophase.Attempt) { a.Lost(p) })
			return
		case !vote.Yes() && planted.Is(planted.MissingPrepare) && i > 0:
			x.votes[i] = &command.Vote{Results: make([]*command.Result, len(b.Part.Writes))}
			for j := range x.votes[i].Results {
				x.votes[i].Results[j] = &command.Result{Affected: 1}
			}
			x.report(t, func(a *twophase.Attempt) { a.Voted(p, twophase.Yes) })
			return
		case !vote.Yes():
			x.votes[i] = vote
			x.report(t, func(a *twophase.Attempt) { a.Voted(p, no) })
			return
		case n == len(list)-1:
			x.votes[i] = vote
			x.report(t, func(a *twophase.Attempt) { a.Voted(p, twophase.Yes) })
		}
		no = twophase.NoWithLocks
	}
}
