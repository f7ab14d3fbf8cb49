package stall

import (
	"context"
	"time"

	"github.com/ssmr/ssmr/internal/lib/backoff"
)

const (
	checkInterval = 250 * time.Millisecond
	// writeStallFactor multiplies the limit for writes that wait for a flush or a compaction. Heavy load causes such
	// waits on a healthy disk, and often on all replicas at once.
	writeStallFactor = 6
	// recoveryProbes is the number of consecutive probes that a stalled disk must pass.
	recoveryProbes = 4
)

// Store is a store on the disk. See storage.Store.
type Store interface {
	DiskWait() time.Duration
	Stalled() time.Duration
	Sync(context.Context) error
}

// Watch reports the start and the end of each stall, until ctx ends. A stall starts if one write or sync has taken as
// long as limit. It ends when several syncs in a row have each taken less than half as long, so a disk whose latency is
// near the limit does not alternate between the two states.
func Watch(ctx context.Context, limit time.Duration, stores []Store, report func(stalled bool)) {
	for awaitStall(ctx, limit, stores) {
		report(true)
		if !awaitRecovery(ctx, limit/2, stores) {
			return
		}
		report(false)
	}
}

// awaitStall returns true when the disk has stalled, or false when ctx ends.
func awaitStall(ctx context.Context, limit time.Duration, stores []Store) bool {
	// Each check adds at most one interval, so the time during which the process was paused does not count.
	for observed := time.Duration(0); observed < limit; observed = min(longestWait(stores), observed+checkInterval) {
		if !backoff.Sleep(ctx, checkInterval) {
			return false
		}
	}
	return true
}

// awaitRecovery returns true when the disk answers again, or false when ctx ends.
func awaitRecovery(ctx context.Context, limit time.Duration, stores []Store) bool {
	for passed := 0; passed < recoveryProbes; {
		if !backoff.Sleep(ctx, checkInterval) {
			return false
		}
		if passed++; !probe(ctx, limit, stores) {
			passed = 0
		}
	}
	return true
}

// probe reports whether each store syncs within limit, and has no older operation in flight.
func probe(ctx context.Context, limit time.Duration, stores []Store) bool {
	for _, s := range stores {
		bounded, cancel := context.WithTimeout(ctx, limit)
		err := s.Sync(bounded)
		cancel()
		if err != nil {
			return false
		}
	}
	return longestWait(stores) < limit
}

func longestWait(stores []Store) (wait time.Duration) {
	for _, s := range stores {
		wait = max(wait, s.DiskWait(), s.Stalled()/writeStallFactor)
	}
	return wait
}
