package replication

import (
	"time"

	"github.com/ssmr/ssmr/internal/object"
)

const (
	// followerLeaseDuration is the length of a follower lease, measured from when the follower sent its request.
	followerLeaseDuration = 2 * time.Millisecond
	// followerLeaseIdleTime is how long a Raft group must have had no writes before its leader grants follower
	// leases. Leases would otherwise delay the writes.
	followerLeaseIdleTime = 20 * time.Millisecond
	// followerLeaseOnLeader is how long the leader honors a follower lease. It includes a margin for clock drift.
	followerLeaseOnLeader = followerLeaseDuration * 5 / 4
)

// A follower lease is the leader's guarantee that its visible state will briefly stay at the index that it has
// reported. During the lease, the follower serves reads without contacting the leader.

// LeaseCandidates returns the nodes of this leader's responsive voters that are near enough to use follower leases.
func (g *RaftGroup) LeaseCandidates() (nodes []object.NodeID) {
	if g.host.cfg.Timing.NoLease {
		return nil
	}
	for _, voter := range g.lease.currentVoters() {
		if voter != g.member && g.isResponsive(voter) && g.host.roundTrips().RoundTrip(voter.Node()) < followerLeaseDuration/2 {
			nodes = append(nodes, voter.Node())
		}
	}
	return nodes
}

// grantFollowerLease grants a lease that starts now. It returns false if a write is pending or was committed
// recently.
func (g *visibilityGate) grantFollowerLease() bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	now := g.clock.Now()
	// A pending batch may already have passed its wait in beginCommit, and would then become visible during the lease.
	if g.batchPending || now.Sub(g.lastCommit) < followerLeaseIdleTime {
		return false
	}
	// The follower counts from before its request, so its lease ends first. The lease is not logged. If this node crashes,
	// the next leader waits one out (see assumeFollowerLease).
	g.leaseUntil = now.Add(followerLeaseOnLeader)
	return true
}

// assumeFollowerLease blocks commits as if a follower lease had just been granted. This honors any lease that a
// previous leader, or this node before a restart, may have granted.
func (g *visibilityGate) assumeFollowerLease() {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.leaseUntil = g.clock.Now().Add(followerLeaseOnLeader)
}

// waitForFollowerLeases waits until all follower leases have expired.
func (g *visibilityGate) waitForFollowerLeases() {
	// The deadline is read again after each sleep, because a grant or a late vote may have extended it.
	for {
		g.mu.Lock()
		left := g.leaseUntil.Sub(g.clock.Now())
		g.mu.Unlock()
		if left <= 0 {
			return
		}
		time.Sleep(left)
	}
}

// followerLease is the follower's record of a lease.
type followerLease struct {
	index uint64
	until time.Time
}
