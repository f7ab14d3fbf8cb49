package replication

import (
	"testing"
	"time"
)

func TestGrants(t *testing.T) {
	clock := newManualClock()
	g := &visibilityGate{clock: clock}
	if !g.grantFollowerLease() {
		t.Error("no grant where nothing was written")
	}
	clock.advance(followerLeaseDuration)
	shown := make(chan struct{})
	go func() {
		g.beginCommit()
		close(shown)
	}()
	for begun := false; !begun; time.Sleep(time.Millisecond) {
		g.mu.Lock()
		begun = g.batchPending
		g.mu.Unlock()
	}
	if g.grantFollowerLease() {
		t.Error("a grant is made while something waits to be shown")
	}
	select {
	case <-shown:
		t.Error("something is shown while a grant stands, as clocks of different speed see it")
	default:
	}
	clock.advance(followerLeaseOnLeader - followerLeaseDuration)
	<-shown
	if g.grantFollowerLease() {
		t.Error("a grant is made while something is shown")
	}
	g.endCommit()
	clock.advance(followerLeaseIdleTime - 1)
	if g.grantFollowerLease() {
		t.Error("a grant is made right after something was written")
	}
	clock.advance(1)
	if !g.grantFollowerLease() {
		t.Error("no grant after a quiet time")
	}
}

// A new leader waits until any follower leases that the previous leader granted have expired.
func TestGrantsOfTheLeaderBefore(t *testing.T) {
	t.Parallel()
	c := newTrio(t, 3, nil)
	c.add("x 1")
	before := c.leader()
	f := c.follower()
	started := time.Now()
	c.wait("another leader", func() bool {
		_ = before.group.TransferLeadership(t.Context(), f.id)
		return f.group.IsLeader()
	})
	f.group.gate.mu.Lock()
	defer f.group.gate.mu.Unlock()
	if f.group.gate.leaseUntil.Before(started.Add(followerLeaseOnLeader)) {
		t.Error("the new leader has not waited")
	}
}

// A follower that holds a lease serves reads without asking the leader. A write waits until the lease expires.
func TestReadFollowingUnderAGrant(t *testing.T) {
	t.Parallel()
	c := newTrio(t, 3, nil)
	c.add("x 1")
	f := c.follower()
	c.follows(f, 1)
	c.wait("a grant", func() bool {
		if _, err := f.follow(t, "x"); err != nil {
			return false
		}
		g := f.group.readLease.Load()
		return g != nil && time.Now().Before(g.until)
	})
	// Each write must be visible to all later reads.
	for i := range int64(20) {
		c.wait("a grant", func() bool {
			v, err := f.follow(t, "x")
			if err == nil && v != i+1 {
				t.Errorf("reads %d, want %d", v, i+1)
			}
			g := f.group.readLease.Load()
			return err == nil && g != nil && time.Now().Before(g.until)
		})
		c.add("x 1")
		if v, err := f.follow(t, "x"); err == nil && v != i+2 {
			t.Errorf("after a write reads %d, want %d", v, i+2)
		}
	}
}
