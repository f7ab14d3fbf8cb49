package replication

import "time"

const (
	// followerLeaseDuration is the length of a follower lease, measured from when the follower sent its request.
	grantTime = 2 * time.Millisecond
	// followerLeaseIdleTime is how long a Raft group must have had no writes before its leader grants follower
	// leases. Leases would otherwise delay the writes.
	grantQuiet = 20 * time.Millisecond
	// followerLeaseOnLeader is how long the leader honors a follower lease. It includes a margin for clock drift.
	grantHold = grantTime * 5 / 4
)

// A follower lease is the leader's guarantee that its visible state will briefly stay at the index that it has
// reported. During the lease, the follower serves reads without contacting the leader.

// grantFollowerLease grants a lease that starts now. It returns false if a write is pending or was committed
// recently.
func (g *gate) grant() bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	now := g.clock.Now()
	if g.showing || now.Sub(g.shown) < grantQuiet {
		return false
	}
	g.until = now.Add(grantHold)
	return true
}

// assumeFollowerLease blocks commits as if a lease had just been granted. A previous leader or a previous process
// may have granted one.
func (g *gate) respect() {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.until = g.clock.Now().Add(grantHold)
}

// waitForFollowerLeases waits until all follower leases have expired.
func (g *gate) outlast() {
	for {
		g.mu.Lock()
		left := g.until.Sub(g.clock.Now())
		g.mu.Unlock()
		if left <= 0 {
			return
		}
		time.Sleep(left)
	}
}

// followerLease is the follower's record of a lease.
type granted struct {
	index uint64
	until time.Time
}
