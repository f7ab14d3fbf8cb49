package replication

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/ssmr/ssmr/internal/hlc"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/testhooks/bubble"
	"github.com/ssmr/ssmr/internal/testhooks/poll"
	"github.com/ssmr/ssmr/internal/transport"
)

// Clock returns the node's clock. Unlike a real transport, the test network does not carry it.
func (n *testNode) Clock() *hlc.Clock { return &n.clock }

const someTime = 1000 * hlc.Tick

func TestReadAt(t *testing.T) { bubble.Test(t, testReadAt) }

func testReadAt(t *testing.T) {
	c := newStableLeaderCluster(t, nil)
	leader := c.leader()
	leader.node.clock.Observe(someTime)
	c.add("x 1")
	read := func(at hlc.Timestamp, wait time.Duration) (value int64, err error) {
		err = leader.group.ReadAt(t.Context(), at, wait, func() (err error) {
			value, err = leader.machine.read("x")
			return err
		})
		return value, err
	}
	if _, err := read(someTime-hlc.Tick, 0); !errors.Is(err, ErrTimestampPassed) {
		t.Errorf("a read in the past returned %v", err)
	}
	if value, err := read(2*someTime, 0); value != 1 || err != nil || leader.group.Timestamp() <= 2*someTime {
		t.Errorf("a read of an idle Raft group returned %d, %v, and left the clock at %d", value, err, leader.group.Timestamp())
	}

	done := make(chan int64)
	go func() {
		value, err := read(3*someTime, time.Hour)
		if err != nil {
			t.Error(err)
		}
		done <- value
	}()
	poll.Until(t, "the read to wait", func() bool {
		a := leader.group.applier
		a.mu.Lock()
		defer a.mu.Unlock()
		return len(a.timedReads) == 1
	})
	c.add("x 10")
	leader.node.clock.Observe(3 * someTime)
	c.add("x 100")
	if value := <-done; value != 11 {
		t.Errorf("the read saw %d, want only the two writes before its timestamp", value)
	}
}

// The clock of a Raft group never goes back, even if the nodes' clocks do.
func TestClockIsPartOfTheState(t *testing.T) { bubble.Test(t, testClockIsPartOfTheState) }

func testClockIsPartOfTheState(t *testing.T) {
	c := newTestCluster(t, 3, func(_ object.NodeID, cfg *Config) {
		cfg.Limits.SnapshotBytes, cfg.Limits.TrailingBytes, cfg.Limits.TrailingEntries = 10<<10, 1, 1
	})
	check := func(what string, r *replica, g *RaftGroup) {
		t.Helper()
		if g.Timestamp() < someTime || r.node.clock.Latest() < someTime {
			t.Errorf("%s: the Raft group's clock shows %d and the node's %d; want at least %d", what, g.Timestamp(), r.node.clock.Latest(), someTime)
		}
	}
	c.add("x 1")
	lagging := c.follower()
	c.stop(lagging.id)
	poll.Until(t, "the empty entry", func() bool { return c.leader().group.AdvanceClock(t.Context(), someTime) == nil })
	stamped := c.leader().lastIndex()
	poll.Until(t, "the log to be truncated", func() bool {
		c.add(fmt.Sprint("y ", strings.Repeat("y", 4<<10)))
		for _, r := range c.replicas {
			if r != lagging && r.group.Status().FirstIndex <= stamped {
				return false
			}
		}
		return true
	})
	c.start(lagging.id)
	c.equal()
	check("after a state transfer", lagging, lagging.group.RaftGroup)
	c.stop(lagging.id)
	c.start(lagging.id)
	check("after a restart", lagging, lagging.group.RaftGroup)
	c.mustSplit(t)
	check("in the child of a split", lagging, c.startChild(lagging).RaftGroup)
}

// TestStampAwaitsPhysicalTime gives the leader the clock of a restarted node, which has only the timestamp of its last entry.
func TestStampAwaitsPhysicalTime(t *testing.T) { bubble.Test(t, testStampAwaitsPhysicalTime) }

func testStampAwaitsPhysicalTime(t *testing.T) {
	now := time.Now()
	c := newStableLeaderCluster(t, func(_ object.NodeID, cfg *Config) {
		clock := transport.ClockOf(cfg.Network)
		cfg.AwaitClock = func() { clock.Synchronize(now) }
	})
	leader := c.leader()
	if c.add("x 1"); leader.group.Timestamp() != 0 {
		t.Errorf("a cluster without timestamps got the timestamp %s", leader.group.Timestamp())
	}
	leader.node.clock.Observe(someTime)
	if c.add("x 1"); leader.group.Timestamp() < hlc.At(now) {
		t.Errorf("a write after %s has the timestamp %s", hlc.At(now), leader.group.Timestamp())
	}
}
