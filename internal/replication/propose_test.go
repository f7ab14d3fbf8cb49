package replication

import (
	"context"
	"errors"
	"testing"

	"github.com/ssmr/ssmr/internal/cluster"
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
		p.done <- proposalResult{err: cluster.ErrInterrupted}
		_, err := Proposal{p, g}.Result(ended)
		if !errors.Is(err, cluster.ErrInterrupted) {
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
