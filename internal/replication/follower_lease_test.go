package replication

import (
	"testing"
	"time"

	"github.com/ssmr/ssmr/internal/testhooks/bubble"
	"github.com/ssmr/ssmr/internal/testhooks/poll"
)

func TestFollowerLeases(t *testing.T) { bubble.Test(t, testFollowerLeases) }

func testFollowerLeases(t *testing.T) {
	clock := newManualClock()
	g := &visibilityGate{clock: clock}
	if !g.grantFollowerLease() {
		t.Error("no follower lease was granted although nothing was written")
	}
	clock.advance(followerLeaseDuration)
	shown := arrive(t, g)
	if g.grantFollowerLease() {
		t.Error("a follower lease was granted while a batch was waiting to become visible")
	}
	select {
	case <-shown:
		t.Error("a batch became visible during a follower lease, allowing for clock drift")
	default:
	}
	clock.advance(followerLeaseOnLeader - followerLeaseDuration)
	<-shown
	if g.grantFollowerLease() {
		t.Error("a follower lease was granted while a batch was becoming visible")
	}
	g.endCommit()
	clock.advance(followerLeaseIdleTime - 1)
	if g.grantFollowerLease() {
		t.Error("a follower lease was granted right after a write")
	}
	clock.advance(1)
	if !g.grantFollowerLease() {
		t.Error("no follower lease was granted after an idle period")
	}
}

// A new leader waits until any follower leases that the previous leader granted have expired.
func TestNewLeaderWaitsForOldFollowerLeases(t *testing.T) {
	bubble.Test(t, testNewLeaderWaitsForOldFollowerLeases)
}

func testNewLeaderWaitsForOldFollowerLeases(t *testing.T) {
	c := newTestCluster(t, 3, nil)
	c.add("x 1")
	before := c.leader()
	f := c.follower()
	started := time.Now()
	poll.Until(t, "another leader", func() bool {
		_ = before.group.TransferLeadership(t.Context(), f.id)
		return f.group.IsLeader()
	})
	f.group.gate.mu.Lock()
	defer f.group.gate.mu.Unlock()
	if f.group.gate.leaseUntil.Before(started.Add(followerLeaseOnLeader)) {
		t.Error("the new leader did not wait")
	}
}

// A follower that holds a lease serves reads without asking the leader. A write waits until the lease expires.
func TestFollowerReadUnderLease(t *testing.T) { bubble.Test(t, testFollowerReadUnderLease) }

func testFollowerReadUnderLease(t *testing.T) {
	c := newTestCluster(t, 3, nil)
	c.add("x 1")
	f := c.follower()
	c.follows(f, 1)
	awaitLease := func(want int64) {
		poll.Until(t, "a follower lease", func() bool {
			for range 10 { // a follower asks for a lease only if its reads follow each other closely
				v, err := f.follow(t, "x")
				if err == nil && v != want {
					t.Errorf("reads %d, want %d", v, want)
				}
				if g := f.group.readLease.Load(); err == nil && g != nil && time.Now().Before(g.until) {
					return true
				}
			}
			return false
		})
	}
	awaitLease(1)
	// Each write must be visible to all later reads.
	for i := range int64(20) {
		awaitLease(i + 1)
		c.add("x 1")
		if v, err := f.follow(t, "x"); err == nil && v != i+2 {
			t.Errorf("read %d after a write, want %d", v, i+2)
		}
	}
}
