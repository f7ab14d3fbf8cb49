package replication

import (
	"context"
	"errors"
	"sync"
	"testing"

	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/testhooks/bubble"
	"github.com/ssmr/ssmr/internal/testhooks/poll"
	"github.com/ssmr/ssmr/internal/transport"
)

// If a proposal fails just as its caller's context ends, only ErrUndecided may mean that the outcome is still
// pending. This guards against a bug in which a caller waited again after a different error, and received the
// outcome of a later proposal that reused the same memory.
func TestProposalOutcomeIsConsumedOnce(t *testing.T) {
	ended, end := context.WithCancel(context.Background())
	end()
	g := &RaftGroup{queue: newProposalQueue(Limits{}), dead: make(chan struct{})}
	undecided := 0
	for range 1000 {
		p := &proposal{done: make(chan proposalResult, 1), taken: true}
		p.done <- proposalResult{err: transport.ErrInterrupted}
		_, err := Proposal{p, g}.Result(ended)
		if !errors.Is(err, transport.ErrInterrupted) {
			t.Fatal(err)
		}
		waits := len(p.done) == 1
		if errors.Is(err, ErrUndecided) != waits {
			t.Fatalf("%v, outcome pending: %v", err, waits)
		}
		if waits {
			undecided++
		}
	}
	if undecided == 0 || undecided == 1000 {
		t.Errorf("%d of 1000 were undecided: only one ordering was exercised", undecided)
	}
}

// If the shutdown of Raft times out, the log is closed while a committed entry waits to be applied. Other replicas
// execute that entry, so its proposer must not get NotLeader.
func TestStopAfterCommitLeavesOutcomeUnknown(t *testing.T) {
	g := &RaftGroup{queue: newProposalQueue(Limits{}), dead: make(chan struct{})}
	p := &proposal{done: make(chan proposalResult, 1), taken: true}
	(&inFlightEntry{g: g, batch: []*proposal{p}}).deliver(&applyResult{err: ErrStopped})
	if _, err := (Proposal{p, g}).Result(t.Context()); !errors.Is(err, transport.ErrInterrupted) || errors.As(err, new(*transport.NotLeader)) {
		t.Errorf("got %v, want ErrInterrupted", err)
	}
}

// A slow state machine keeps commands in the queue while the leadership goes to another node and returns. Their proposers
// have checked row locks in the first term, so the commands must not reach the log in the third.
func TestQueuedCommandsEndWithTheirTerm(t *testing.T) {
	bubble.Test(t, testQueuedCommandsEndWithTheirTerm)
}

func testQueuedCommandsEndWithTheirTerm(t *testing.T) {
	c := newStableLeaderCluster(t, nil)
	leader, other := c.leader(), c.follower()
	stalled := make(chan struct{})
	resume := sync.OnceFunc(func() { close(stalled) })
	defer resume()
	leader.machine.beforeApply.Store(new(func() { <-stalled }))
	enqueue := func(command string) Proposal {
		p, err := leader.group.Enqueue(CurrentTerm, []byte(command), 0)
		if err != nil {
			t.Fatal(err)
		}
		return p
	}
	// The first entry stalls the state machine. The second stays in flight, although it is committed.
	var committed []Proposal
	for range 2 {
		index := leader.group.raft.LastIndex() + 1
		committed = append(committed, enqueue("x 1"))
		poll.Until(t, "the commit", func() bool { return leader.group.raft.CommitIndex() >= index })
	}
	queued := enqueue("x 10")
	c.transfer(leader, other)
	c.beginTransfer(other, leader) // the stalled state machine cannot catch up
	resume()

	for _, p := range committed {
		if _, err := p.Result(t.Context()); err != nil {
			t.Errorf("a committed command returned %v", err)
		}
	}
	if _, err := queued.Result(t.Context()); !errors.As(err, new(*transport.NotLeader)) {
		t.Errorf("the queued command returned %v, want NotLeader", err)
	}
	if got := c.add("x 1"); got != 3 {
		t.Errorf("the next command returned %d, want 3", got)
	}
}

// A restarted leader may wait for its clock before it stamps an entry. The leadership can leave and return during that
// wait too.
func TestCommandsThatAwaitTheClockEndWithTheirTerm(t *testing.T) {
	bubble.Test(t, testCommandsThatAwaitTheClockEndWithTheirTerm)
}

func testCommandsThatAwaitTheClockEndWithTheirTerm(t *testing.T) {
	var whileWaiting func()
	c := newStableLeaderCluster(t, func(_ object.NodeID, cfg *Config) {
		cfg.AwaitClock = func() { whileWaiting() }
	})
	leader, other := c.leader(), c.follower()
	whileWaiting = func() {
		c.transfer(leader, other)
		c.transfer(other, leader)
	}
	leader.node.clock.Observe(someTime)
	if _, err := leader.group.Propose(t.Context(), []byte("x 1")); !errors.As(err, new(*transport.NotLeader)) {
		t.Errorf("the command returned %v, want NotLeader", err)
	}
}

// The leadership can also leave and return after the proposer's checks, and after the queue's.
func TestCommandsAreAppendedOnlyInTheirTerm(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c := newStableLeaderCluster(t, nil)
		leader, other := c.leader(), c.follower()
		g, term := leader.group.RaftGroup, leader.group.Role().Term
		c.transfer(leader, other)
		c.transfer(other, leader)

		queued, err := leader.group.Enqueue(term, []byte("x 10"), 0)
		if err != nil {
			t.Fatal(err)
		}
		submitted := &proposal{term: term, commands: []AddressedCommand{{7, []byte("x 100")}}, taken: true, done: make(chan proposalResult, 1)}
		g.submit([]*proposal{submitted}, 0)
		for _, p := range []Proposal{queued, {submitted, g}} {
			if _, err := p.Result(t.Context()); !errors.As(err, new(*transport.NotLeader)) {
				t.Errorf("a command of an earlier term returned %v, want NotLeader", err)
			}
		}
		if got := c.add("x 1"); got != 1 {
			t.Errorf("the next command returned %d, want 1", got)
		}
	})
}
