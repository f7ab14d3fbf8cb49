package replication

import (
	"context"
	"errors"
	"testing"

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
