package replication

import (
	"sync"
	"time"

	"github.com/ssmr/ssmr/internal/lib/broadcast"
)

// visibilityGate delays the commit of an applied batch while the leader has guaranteed that its visible state will
// not change. Until the commit, readers do not see the writes and proposers are not answered. The leader makes this
// guarantee for follower leases (follower_lease.go) and for holds (hold.go).
type visibilityGate struct {
	clock Clock

	mu         sync.Mutex // guards the fields below
	leaseUntil time.Time  // follower leases block commits until this time

	batchPending bool      // a batch is waiting or being committed
	committing   bool      // the batch is being committed
	batchArrived time.Time // when the pending batch reached the gate
	lastCommit   time.Time // when the last batch became visible

	holds       int       // number of active holds
	holdsExpire time.Time // when the last active hold expires
	epoch       uint64    // incremented by each commit and by breakHolds
	changed     broadcast.Signal
}

// beginCommit waits until a batch may become visible. No follower lease is granted from the start of the call until
// endCommit. Holds may still start while beginCommit waits, but none starts between its return and endCommit.
func (g *visibilityGate) beginCommit() {
	g.mu.Lock()
	defer g.mu.Unlock()
	// The batch is announced before the wait. Otherwise a stream of new follower leases could delay it forever.
	g.batchPending, g.batchArrived = true, g.clock.Now()
	for left := g.remainingDelay(); left > 0; left = g.remainingDelay() {
		g.await(left)
	}
	// The mutex has been held since the last check, so no hold can start unnoticed. The holds that have expired learn of the
	// batch from the epoch, before any reader can see it.
	g.committing = true
	g.holds = 0
	g.epoch++
}

// remainingDelay returns how much longer commits are blocked. The caller holds mu.
func (g *visibilityGate) remainingDelay() time.Duration {
	now := g.clock.Now()
	left := g.leaseUntil.Sub(now)
	if g.holds > 0 {
		left = max(left, g.holdsExpire.Sub(now))
	}
	return left
}

// await waits for a state change or a timeout. The caller holds mu, which is released during the wait.
func (g *visibilityGate) await(left time.Duration) {
	changed := g.changed.Wait()
	g.mu.Unlock()
	timer := time.NewTimer(left)
	select {
	case <-timer.C:
	case <-changed:
		timer.Stop()
	}
	g.mu.Lock()
}

// endCommit records that the batch is visible.
func (g *visibilityGate) endCommit() {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.batchPending, g.committing, g.lastCommit = false, false, g.clock.Now()
	g.changed.Wake()
}

// currentEpoch returns the epoch. If a batch is being committed, it also returns a channel to wait on.
func (g *visibilityGate) currentEpoch() (epoch uint64, committed <-chan struct{}) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.committing {
		committed = g.changed.Wait()
	}
	return g.epoch, committed
}
