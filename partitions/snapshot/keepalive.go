package snapshot

import (
	"context"
	"sync"
	"time"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/partitions/client"
)

// snapshotKeepAlive holds the timer and deadline that keep an idle snapshot from expiring.
type snapshotKeepAlive struct {
	mu      sync.Mutex // guards the fields below
	timer   *time.Timer
	until   time.Time
	expired bool // the deadline in until has passed
}

func errSnapshotTooOld() *pgerror.Error {
	return pgerror.New(pgerror.SnapshotTooOld, "snapshot too old").
		WithDetail("Data that is visible to a snapshot cannot be removed from disk while the snapshot is open.").
		WithHint("The setting limits.snapshot-age controls the maximum age of a snapshot.")
}

// KeepAlive keeps the snapshot from expiring while it is idle, until Close or for at most the given duration. After
// that duration, its methods fail with 72000. The snapshot is still lost if a node that holds one of its pinned
// states stops, because no other node has that state.
func (s *Snapshot) KeepAlive(timeout time.Duration) {
	k := &s.keepAlive
	k.mu.Lock()
	defer k.mu.Unlock()
	k.until = s.src.cfg.Clock.Now().Add(timeout)
	k.timer = time.AfterFunc(min(client.KeepAliveInterval, timeout), s.renew)
}

// renew refreshes the snapshot's pins and schedules the next renewal. It closes the snapshot once the deadline has
// passed.
func (s *Snapshot) renew() {
	k := &s.keepAlive
	k.mu.Lock()
	left := k.until.Sub(s.src.cfg.Clock.Now())
	k.expired = left <= 0
	k.mu.Unlock()
	if left <= 0 {
		s.Close()
		return
	}
	s.src.client.Tasks.Go(func() {
		ctx, cancel := context.WithTimeout(s.src.client.Tasks.Context(), client.CleanupAttemptTimeout)
		defer cancel()
		s.refreshPins(ctx)
		k.mu.Lock()
		defer k.mu.Unlock()
		if k.timer != nil {
			k.timer.Reset(min(client.KeepAliveInterval, left))
		}
	})
}

// refreshPins marks the snapshot's pins as used, with one RPC per node. Any request refreshes a pin, and a repeated
// release has no other effect. Errors are ignored, because the next read reports a lost pin.
func (s *Snapshot) refreshPins(ctx context.Context) {
	parts, pins := make(map[object.NodeID][]object.PartitionID), make(map[object.NodeID][]command.SnapshotPin)
	for p, part := range s.parts {
		if part.local != nil {
			part.local.ReleaseCaches()
			continue
		}
		pin := part.pinned.Pin
		parts[pin.Node], pins[pin.Node] = append(parts[pin.Node], p), append(pins[pin.Node], pin)
	}
	var all sync.WaitGroup
	for node := range parts {
		all.Go(func() { _, _ = s.src.client.At(node).Release(ctx, parts[node], pins[node]) })
	}
	all.Wait()
}

// end stops the renewals.
func (k *snapshotKeepAlive) end() {
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.timer != nil {
		k.timer.Stop()
		k.timer = nil
	}
}

func (k *snapshotKeepAlive) tooOld() bool {
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.expired
}
