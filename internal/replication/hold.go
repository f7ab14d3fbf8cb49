package replication

import (
	"context"
	"time"

	"github.com/ssmr/ssmr/internal/lib/sleeplock"
)

// MaxHoldDuration is the longest time for which one call of RaftGroup.Hold may delay writes.
const MaxHoldDuration = 3 * time.Second

// VisibilityHold keeps new writes on a leader invisible until it is released. See RaftGroup.Hold.
type VisibilityHold struct {
	group *RaftGroup
	term  uint64
	epoch uint64

	once  sleeplock.Once
	valid bool
}

// Hold freezes the leader's visible state and then runs fn, which typically takes a snapshot. During the hold, no
// write that fn cannot see is acknowledged or becomes visible, either on this replica or through a follower. The
// hold ends with Release. It also ends if a write is pending after limit has elapsed. The limit counts from before
// fn runs, and is capped at MaxHoldDuration.
//
// If Release returns true, the state that fn read was the state that Read would have returned at any time from
// before fn until Release. Snapshots from several leaders are therefore consistent if all holds lasted until the
// last snapshot was taken.
//
// Holds may overlap, and writes wait for the last one. A batch that has waited for half of limit takes priority over the
// new hold, so Hold may block until other holds are released. A caller that already has holds should therefore wait
// only briefly for more, and then release them all and retry.
//
// Hold returns *transport.NotLeader, the context's error or fn's error. After an error there is no hold to release.
func (g *RaftGroup) Hold(ctx context.Context, limit time.Duration, fn func() error) (*VisibilityHold, error) {
	for {
		role := g.role.Load()
		if !role.Leading {
			var err error
			if role, err = g.waitUntilLeading(ctx); err != nil {
				return nil, err
			}
		}
		// The hold starts before fn reads, so no batch can pass between the two unnoticed. The lease is checked only in Release,
		// which covers a pause at any point before it.
		epoch, wait := g.gate.acquireHold(min(limit, MaxHoldDuration))
		if wait == nil {
			h := &VisibilityHold{group: g, term: role.Term, epoch: epoch}
			if err := fn(); err != nil {
				h.once.Do(h.end)
				return nil, err
			}
			return h, nil
		}
		select {
		case <-wait:
		case <-ctx.Done():
			return nil, ctx.Err()
		case <-g.ctx.Done():
			return nil, g.stoppedError()
		}
	}
}

// Release ends the hold. It returns true if two conditions were met from before RaftGroup.Hold ran its callback
// until this call: the hold was in effect, and this replica was the only leader.
//
// Without a valid leader lease, as with Timing.NoLease, Release confirms leadership with a round of heartbeats. The
// hold ends before that round, so the round does not delay writes. Release returns false if ctx ends during the
// round. Repeated calls return the same result.
func (h *VisibilityHold) Release(ctx context.Context) bool {
	h.once.Do(func() {
		g := h.group
		called := g.host.cfg.Clock.Now()
		// The epoch shows that this replica has exposed nothing newer, and the lease that no other leader has. The lease is
		// checked second, so that it covers the whole hold.
		h.end()
		if !h.valid || g.lease.isValid(h.term) {
			return
		}
		led, err := g.lease.waitForQuorum(ctx, h.term, called, g.heartbeats.trigger)
		h.valid = led && err == nil
	})
	return h.valid
}

// end ends the hold and records whether it was still in effect.
func (h *VisibilityHold) end() { h.valid = h.group.gate.releaseHold(h.epoch) }

// acquireHold starts a hold and returns its epoch. If a hold cannot start now, it returns a channel to wait on
// before retrying.
func (g *visibilityGate) acquireHold(limit time.Duration) (epoch uint64, wait <-chan struct{}) {
	g.mu.Lock()
	defer g.mu.Unlock()
	now := g.clock.Now()
	if g.committing || g.batchPending && now.Sub(g.batchArrived) >= limit/2 {
		return 0, g.changed.Wait()
	}
	if expires := now.Add(limit); g.holds == 0 || expires.After(g.holdsExpire) {
		g.holdsExpire = expires
	}
	g.holds++
	return g.epoch, nil
}

// releaseHold ends a hold that started in epoch, and reports whether the hold was still in effect.
func (g *visibilityGate) releaseHold(epoch uint64) bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.epoch != epoch {
		return false
	}
	if g.holds--; g.holds == 0 {
		g.changed.Wake()
	}
	return true
}

// breakHolds invalidates all active holds, so that their Release returns false.
func (g *visibilityGate) breakHolds() {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.holds = 0
	g.epoch++
	g.changed.Wake()
}
