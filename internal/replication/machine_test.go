package replication

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/testhooks/bubble"
	"github.com/ssmr/ssmr/internal/testhooks/poll"
	"github.com/ssmr/ssmr/internal/transport"
)

// machineOf returns the node's replica of an additional state machine in the Raft group.
func (r *replica) machineOf(t testing.TB, id object.StateMachineID) (*Machine, *counters) {
	t.Helper()
	m, err := r.group.Machine(id)
	if err != nil {
		t.Fatal(err)
	}
	sm, _ := r.others.Load(id)
	return m, sm.(*counters)
}

// totals returns the sum of all counters as applied, and as of the last call of Committed.
func (c *counters) totals() (total, shown int64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.total, c.shown
}

// addTo is like add, but for the state machine with the given ID.
func (c *testCluster) addTo(id object.StateMachineID, command string) int64 {
	c.t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), 60*time.Second)
	defer cancel()
	for {
		m, _ := c.leader().machineOf(c.t, id)
		result, err := m.Propose(ctx, []byte(command))
		if err == nil {
			return result.(int64)
		}
		var notLeader *transport.NotLeader
		if !errors.As(err, &notLeader) {
			c.t.Fatalf("propose %q: %v", command, err)
		}
	}
}

// equalMachines checks that the given state machines are identical on all replicas and have the expected totals.
func (c *testCluster) equalMachines(want map[object.StateMachineID]int64) {
	c.t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), 60*time.Second)
	defer cancel()
	for id, sum := range want {
		leading, _ := c.leader().machineOf(c.t, id)
		own, err := leading.TakeChecksum(ctx)
		if err != nil {
			c.t.Fatal(err)
		}
		if own.Keys != 1 {
			c.t.Errorf("state machine %d has %d keys, want 1", id, own.Keys)
		}
		for _, r := range c.replicas {
			got, err := leading.Checksum(ctx, r.id, own.Index)
			if err != nil || got != own {
				c.t.Errorf("state machine %d on %s is %+v, %v; on its leader %+v", id, r.id, got, err, own)
			}
			_, sm := r.machineOf(c.t, id)
			if total, shown := sm.totals(); total != sum || shown != sum {
				c.t.Errorf("state machine %d on %s stores %d, reads %d, want %d", id, r.id, total, shown, sum)
			}
		}
	}
}

// State machines share a log, and one entry can have commands for several of them. Each state machine gets its own
// commands and returns its own results in order, even on nodes that have not opened it before.
func TestStateMachinesShareALog(t *testing.T) { bubble.Test(t, testStateMachinesShareALog) }

func testStateMachinesShareALog(t *testing.T) {
	c := newStableLeaderCluster(t, nil)
	leader := c.leader()
	const machines, each = 5, 200
	want := make(map[object.StateMachineID]int64)
	var wg sync.WaitGroup
	for i := range machines {
		id := object.StateMachineID(100 + i)
		want[id] = each * int64(i+1)
		m, _ := leader.machineOf(t, id)
		for range 4 { // concurrent proposers, so that entries are shared
			wg.Go(func() {
				for range each / 4 {
					result, err := m.Propose(t.Context(), fmt.Appendf(nil, "x %d", i+1))
					if err != nil || result.(int64)%int64(i+1) != 0 {
						t.Errorf("machine %d: got %v, %v", id, result, err)
					}
				}
			})
		}
	}
	wg.Wait()
	s := leader.group.Status()
	t.Logf("%d commands in %d entries", s.Applied, s.Entries)
	if s.Entries >= s.Applied {
		t.Error("no entry had several commands; the test has little coverage")
	}
	c.equalMachines(want)
	if leader.host.Machine(102).RaftGroup != leader.group.RaftGroup || leader.host.Machine(99) != nil {
		t.Error("the host reports the wrong state machines")
	}

	for _, id := range c.peers { // recover from the state store and by log replay
		c.crash(id)
	}
	for _, id := range c.peers {
		c.start(id)
	}
	for id := range want {
		c.addTo(id, "x 7")
		want[id] += 7
	}
	c.add("x 1")
	c.equalMachines(want)
	c.equal()
}

// A follower that is too far behind for the log receives all state machines in one snapshot, including those that
// it has never opened.
func TestSnapshotCoversAllStateMachines(t *testing.T) {
	bubble.Test(t, testSnapshotCoversAllStateMachines)
}

func testSnapshotCoversAllStateMachines(t *testing.T) {
	c := newStableLeaderCluster(t, func(_ object.NodeID, cfg *Config) {
		cfg.Limits.SnapshotBytes, cfg.Limits.TrailingBytes, cfg.Limits.TrailingEntries = 64<<10, 16<<10, 10
	})
	leader := c.leader()
	behind := c.follower()
	c.addTo(20, "x 1")
	poll.Until(t, "the first write", func() bool { return behind.group.AppliedIndex() >= leader.group.AppliedIndex() })
	c.stop(behind.id)
	pad := strings.Repeat("p", 1000)
	for range 150 {
		c.addTo(20, "x "+pad)
		c.addTo(21, "x "+pad)
	}
	leader = c.leader()
	if err := leader.group.Compact(t.Context()); err != nil {
		t.Fatal(err)
	}
	if s := leader.group.Status(); s.FirstIndex <= behind.group.AppliedIndex()+1 {
		t.Fatalf("log still begins at %d", s.FirstIndex)
	}
	behind = c.start(behind.id)
	behind.machineOf(t, 20) // 20 is open when the snapshot is restored, and 21 is not
	poll.Until(t, "catching up", func() bool { return behind.group.AppliedIndex() >= leader.group.AppliedIndex() })
	c.equalMachines(map[object.StateMachineID]int64{20: 1 + 150*1000, 21: 150 * 1000})
}

// Holds on state machines that share a log see a consistent snapshot. A write to one is never visible without an
// earlier acknowledged write to the other.
func TestHoldsOnSharedLogAreConsistent(t *testing.T) {
	bubble.Test(t, testHoldsOnSharedLogAreConsistent)
}

func testHoldsOnSharedLogAreConsistent(t *testing.T) {
	c := newStableLeaderCluster(t, nil)
	leader := c.leader()
	first, a := leader.machineOf(t, 30)
	second, b := leader.machineOf(t, 31)
	ctx, cancel := context.WithCancel(t.Context())
	var wg sync.WaitGroup
	wg.Go(func() {
		for ctx.Err() == nil {
			for _, m := range []*Machine{first, second} {
				if _, err := m.Propose(ctx, []byte("x 1")); err != nil && ctx.Err() == nil {
					t.Error(err)
				}
			}
		}
	})
	valid := 0
	for range 200 {
		var x, y int64
		hold, err := second.Hold(ctx, testHoldLimit, func() (err error) { y, err = b.read("x"); return err })
		if err != nil {
			t.Fatal(err)
		}
		other, err := first.Hold(ctx, testHoldLimit, func() (err error) { x, err = a.read("x"); return err })
		if err != nil {
			t.Fatal(err)
		}
		if one, two := hold.Release(ctx), other.Release(ctx); !one || !two {
			continue
		}
		valid++
		if x != y && x != y+1 {
			t.Errorf("the first state machine has %d, the second %d", x, y)
		}
	}
	cancel()
	wg.Wait()
	if valid == 0 {
		t.Error("no hold was valid; the test is vacuous")
	}
}

// A command for a state machine that the node cannot create stops the replica. It must not be skipped.
func TestUnknownStateMachineStopsTheReplica(t *testing.T) {
	bubble.Test(t, testUnknownStateMachineStopsTheReplica)
}

func testUnknownStateMachineStopsTheReplica(t *testing.T) {
	c := newTestCluster(t, 1, nil)
	g := c.leader().group
	g.applier.mu.Lock()
	g.applier.newMachine = func(object.StateMachineID) (StateMachine, error) { return nil, errors.New("there is none") }
	g.applier.mu.Unlock()
	if _, err := g.Machine(40); err == nil {
		t.Error("a state machine that cannot be created was opened")
	}
	if _, err := g.propose(t.Context(), AddressedCommand{40, []byte("x 1")}, 0); !errors.Is(err, transport.ErrInterrupted) {
		t.Errorf("the command gave %v", err)
	}
	<-g.Done()
	if err := g.Err(); err == nil || !strings.Contains(err.Error(), "there is none") {
		t.Errorf("the replica stopped because of %v", err)
	}
}
