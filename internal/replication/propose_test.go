package replication

import (
	"context"
	"errors"
	"testing"

	"github.com/ssmr/ssmr/internal/cluster"
)

// TestOutcomesAreTakenOnce: where a proposal fails while its caller's context ends, only
// ErrUndecided says that the outcome is still to come. Whoever asked again after another error
// took the outcome of a later proposal, which had the same place in memory.
func TestOutcomesAreTakenOnce(t *testing.T) {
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
			t.Fatalf("%v, and an outcome is to come: %v", err, waits)
		}
		if waits {
			undecided++
		}
	}
	if undecided == 0 || undecided == 1000 {
		t.Errorf("%d of 1000 were undecided: only one order was tried", undecided)
	}
}
