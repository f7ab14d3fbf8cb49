package replication

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/testhooks/bubble"
	"github.com/ssmr/ssmr/internal/testhooks/poll"
	"github.com/ssmr/ssmr/internal/transport"
)

// arrive starts to commit a batch in the background. The returned channel is closed when the gate lets the batch
// become visible.
func arrive(t *testing.T, g *visibilityGate) <-chan struct{} {
	passed := make(chan struct{})
	go func() {
		g.beginCommit()
		close(passed)
	}()
	poll.Until(t, "the batch waits at the gate", func() bool {
		g.mu.Lock()
		defer g.mu.Unlock()
		return g.batchPending
	})
	return passed
}

func open(passed <-chan struct{}) bool {
	select {
	case <-passed:
		return true
	default:
		return false
	}
}

func mustHold(t *testing.T, g *visibilityGate, limit time.Duration) uint64 {
	t.Helper()
	epoch, wait := g.acquireHold(limit)
	if wait != nil {
		t.Fatal("could not acquire a hold")
	}
	return epoch
}

// A batch waits until the last of several overlapping holds is released.
func TestGateWaitsForTheLastHold(t *testing.T) { bubble.Test(t, testGateWaitsForTheLastHold) }

func testGateWaitsForTheLastHold(t *testing.T) {
	g := &visibilityGate{clock: newManualClock()}
	first := mustHold(t, g, time.Second)
	second := mustHold(t, g, time.Millisecond)
	passed := arrive(t, g)
	third := mustHold(t, g, time.Second)
	for i, epoch := range []uint64{first, second, third} {
		if open(passed) {
			t.Fatalf("a batch became visible before hold %d was released", i)
		}
		if !g.releaseHold(epoch) {
			t.Errorf("hold %d was broken", i)
		}
	}
	<-passed
	// No hold can start while a batch is being committed.
	if _, wait := g.acquireHold(time.Second); wait == nil {
		t.Error("a hold began while a batch was becoming visible")
	} else {
		g.endCommit()
		<-wait
	}
	if epoch := mustHold(t, g, time.Second); !g.releaseHold(epoch) {
		t.Error("a later hold was broken")
	}
}

// A hold is broken only after its time limit has passed and a batch has become visible.
func TestGateHoldExpires(t *testing.T) { bubble.Test(t, testGateHoldExpires) }

func testGateHoldExpires(t *testing.T) {
	clock := newManualClock()
	g := &visibilityGate{clock: clock}
	lost := mustHold(t, g, 20*time.Millisecond)
	clock.advance(time.Hour)
	if kept := mustHold(t, g, 20*time.Millisecond); !g.releaseHold(kept) {
		t.Error("a hold was broken although no batch became visible")
	}
	clock.advance(20 * time.Millisecond) // expiry is shared, so the second hold extended it
	<-arrive(t, g)
	if g.releaseHold(lost) {
		t.Error("a hold is reported as valid although a batch became visible")
	}
	g.endCommit()
	// Releasing a broken hold late does not affect holds that started after it.
	kept := mustHold(t, g, 20*time.Millisecond)
	if g.releaseHold(lost) {
		t.Error("a broken hold became valid again")
	}
	passed := arrive(t, g)
	if open(passed) {
		t.Error("releasing one hold ended another")
	}
	g.breakHolds()
	<-passed
	if g.releaseHold(kept) {
		t.Error("a broken hold is reported as valid")
	}
}

// testHoldLimit is short, because some tests wait until a hold expires.
const testHoldLimit = 100 * time.Millisecond

// A continuous series of holds does not block a batch forever.
func TestGateHoldsDoNotStarveWrites(t *testing.T) { bubble.Test(t, testGateHoldsDoNotStarveWrites) }

func testGateHoldsDoNotStarveWrites(t *testing.T) {
	clock := newManualClock()
	g := &visibilityGate{clock: clock}
	last := mustHold(t, g, time.Second)
	passed := arrive(t, g)
	for waited := time.Duration(0); waited < time.Second/2; waited += time.Millisecond {
		next := mustHold(t, g, time.Second)
		if !g.releaseHold(last) {
			t.Fatal("a hold was broken")
		}
		last = next
		clock.advance(time.Millisecond)
	}
	_, wait := g.acquireHold(time.Second)
	if wait == nil {
		t.Fatal("a new hold began although a batch had waited for a long time")
	}
	if open(passed) {
		t.Error("a batch became visible during a hold")
	}
	g.releaseHold(last)
	<-passed
	g.endCommit()
	<-wait
	mustHold(t, g, time.Second)
}

// A batch waits for both follower leases and holds, whichever ends later.
func TestGateWaitsForHoldsAndFollowerLeases(t *testing.T) {
	bubble.Test(t, testGateWaitsForHoldsAndFollowerLeases)
}

func testGateWaitsForHoldsAndFollowerLeases(t *testing.T) {
	clock := newManualClock()
	g := &visibilityGate{clock: clock}
	if !g.grantFollowerLease() {
		t.Fatal("no grant")
	}
	held := mustHold(t, g, time.Second)
	clock.advance(followerLeaseOnLeader / 2)
	if !g.grantFollowerLease() {
		t.Error("a hold prevented a follower lease")
	}
	passed := arrive(t, g)
	g.releaseHold(held)
	if open(passed) {
		t.Error("a batch became visible despite a follower lease")
	}
	held = mustHold(t, g, time.Second)
	clock.advance(followerLeaseOnLeader)
	if open(passed) {
		t.Error("a batch became visible despite a hold")
	}
	if g.grantFollowerLease() {
		t.Error("a follower lease was granted while a batch was waiting")
	}
	g.releaseHold(held)
	<-passed
}

// hold starts a visibility hold on r, which must be the leader, and reads counter x under it.
func (c *testCluster) hold(r *replica, limit time.Duration) (h *VisibilityHold, value int64) {
	c.t.Helper()
	h, err := r.group.Hold(context.Background(), limit, func() (err error) {
		value, err = r.machine.read("x")
		return err
	})
	if err != nil {
		c.t.Fatal(err)
	}
	return h, value
}

// switchClock follows real time, but can be stopped or set ahead.
type switchClock struct {
	mu    sync.Mutex
	still time.Time // time at which the clock stopped; zero while it runs
	ahead time.Duration
}

func (c *switchClock) Now() time.Time {
	c.mu.Lock()
	defer c.mu.Unlock()
	if !c.still.IsZero() {
		return c.still
	}
	return time.Now().Add(c.ahead)
}

func (c *switchClock) stop() {
	now := c.Now()
	c.mu.Lock()
	defer c.mu.Unlock()
	c.still = now
}

func (c *switchClock) start(ahead time.Duration) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.still, c.ahead = time.Time{}, ahead
}

// expireFollowerLeases advances a stopped clock to the end of the gate's follower leases, which is too little for a hold
// to expire. A test must call it while it waits for a write under a stopped clock. A lease can begin after the clock has
// stopped, because of a follower read or a vote that arrives after the election was won.
func (c *switchClock) expireFollowerLeases(g *visibilityGate) {
	g.mu.Lock()
	until := g.leaseUntil
	g.mu.Unlock()
	c.mu.Lock()
	defer c.mu.Unlock()
	if until.After(c.still) {
		c.still = until
	}
}

// clocks returns a configuration function that gives each node a switchClock, and the map in which it records them.
func clocks() (of map[object.NodeID]*switchClock, config func(object.NodeID, *Config)) {
	of = make(map[object.NodeID]*switchClock)
	return of, func(id object.NodeID, cfg *Config) {
		of[id] = new(switchClock)
		cfg.Clock = of[id]
	}
}

// stoppableClocks is like clocks, for tests that stop the leader's clock. Holds never expire in such a test, and a long
// heartbeat timeout prevents leader changes.
func stoppableClocks() (map[object.NodeID]*switchClock, func(object.NodeID, *Config)) {
	of, config := clocks()
	return of, func(id object.NodeID, cfg *Config) {
		config(id, cfg)
		cfg.Timing.Heartbeat = 30 * time.Second
	}
}

// lastIndex returns the index of the replica's last log entry.
func (r *replica) lastIndex() uint64 {
	_, last, _ := r.group.logs.extent()
	return last
}

// During a hold, a newer write is neither acknowledged nor visible on the leader or a follower. Log replication
// continues.
func TestHold(t *testing.T) { bubble.Test(t, testHold) }

func testHold(t *testing.T) {
	clock, config := stoppableClocks()
	c := newStableLeaderCluster(t, config)
	leader, f := c.leader(), c.follower()
	c.add("x 1")
	before := leader.lastIndex()
	clock[leader.id].stop() // keep the holds from expiring on a slow machine
	h, value := c.hold(leader, testHoldLimit)
	other, again := c.hold(leader, testHoldLimit)
	if value != 1 || again != 1 {
		t.Errorf("holds see %d and %d, want 1", value, again)
	}
	done := make(chan struct{})
	go func() {
		defer close(done)
		c.add("x 1")
	}()
	for _, r := range c.replicas {
		poll.Until(t, "the entry on all replicas", func() bool { return r.lastIndex() > before })
	}
	poll.Until(t, "the commit", func() bool { return leader.group.raft.CommitIndex() > before })
	for range 2 {
		if open(done) {
			t.Error("a write is acknowledged during a hold")
		}
		if v := c.get("x"); v != 1 {
			t.Errorf("the leader reads %d during a hold", v)
		}
		if v, err := f.follow(t, "x"); err == nil && v != 1 {
			t.Errorf("a follower reads %d during a hold", v)
		}
		if !other.Release(t.Context()) { // in the second iteration, only h is still held
			t.Error("the first hold was broken")
		}
	}
	for range 2 { // Release is idempotent
		if !h.Release(t.Context()) {
			t.Error("the hold was broken")
		}
	}
	poll.Until(t, "the write after the last release", func() bool {
		clock[leader.id].expireFollowerLeases(&leader.group.gate)
		return open(done)
	})
	clock[leader.id].start(0)
	if h, value := c.hold(leader, testHoldLimit); value != 2 || !h.Release(t.Context()) {
		t.Errorf("after a write a hold sees %d", value)
	}
}

// The hold of a leader whose process was suspended is not valid, because a new leader may have committed writes
// meanwhile.
func TestHoldOfSuspendedLeaderIsInvalid(t *testing.T) {
	bubble.Test(t, testHoldOfSuspendedLeaderIsInvalid)
}

func testHoldOfSuspendedLeaderIsInvalid(t *testing.T) {
	clock, config := clocks()
	c := newTestCluster(t, 3, config)
	c.add("x 1")
	old := c.leader()
	clock[old.id].stop()
	h, _ := c.hold(old, testHoldLimit)
	c.net.block(func(from, to object.NodeID, _ uint16) bool { return from == old.id || to == old.id })
	other := c.leader(old.id)
	if _, err := other.group.Propose(t.Context(), []byte("x 1")); err != nil {
		t.Fatal(err)
	}
	clock[old.id].start(0)
	ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
	defer cancel()
	if h.Release(ctx) {
		t.Error("a hold is reported as valid although another leader wrote")
	}
	c.net.block(nil)
}

// A leader change breaks a hold immediately.
func TestHoldEndsWithLeadership(t *testing.T) { bubble.Test(t, testHoldEndsWithLeadership) }

func testHoldEndsWithLeadership(t *testing.T) {
	clock, config := clocks()
	c := newStableLeaderCluster(t, config)
	c.add("x 1")
	old, f := c.leader(), c.follower()
	clock[old.id].stop()
	h, _ := c.hold(old, testHoldLimit)
	poll.Until(t, "another leader", func() bool {
		_ = old.group.TransferLeadership(t.Context(), f.id)
		return f.group.IsLeader()
	})
	c.add("x 1")
	poll.Until(t, "the write on the old leader", func() bool {
		clock[old.id].expireFollowerLeases(&old.group.gate)
		v, err := old.machine.read("x")
		return err == nil && v == 2
	})
	if h.Release(t.Context()) {
		t.Error("a hold survived a leader change")
	}
	_, err := old.group.Hold(t.Context(), testHoldLimit, func() error { t.Error("the pin function was called"); return nil })
	if notLeader := new(transport.NotLeader); !errors.As(err, &notLeader) {
		t.Errorf("a hold on a follower: %v", err)
	}
}

// If leases are disabled, Release confirms the leadership with the followers. It returns false if they do not
// respond.
func TestHoldWithoutLease(t *testing.T) { bubble.Test(t, testHoldWithoutLease) }

func testHoldWithoutLease(t *testing.T) {
	c := newStableLeaderCluster(t, func(_ object.NodeID, cfg *Config) { cfg.Timing.NoLease = true })
	c.add("x 1")
	poll.Until(t, "a hold", func() bool {
		h, err := c.leader().group.Hold(t.Context(), testHoldLimit, func() error { return nil })
		return err == nil && h.Release(t.Context())
	})
	leader := c.leader()
	h, _ := c.hold(leader, testHoldLimit)
	c.net.split(leader.id, true)
	ctx, cancel := context.WithTimeout(t.Context(), 20*time.Millisecond)
	defer cancel()
	if h.Release(ctx) {
		t.Error("a disconnected leader confirmed its leadership")
	}
	c.net.split(leader.id, false)
}

// If the function passed to Hold fails, no hold remains.
func TestFailedHoldIsReleased(t *testing.T) { bubble.Test(t, testFailedHoldIsReleased) }

func testFailedHoldIsReleased(t *testing.T) {
	c := newTestCluster(t, 1, nil)
	c.add("x 1")
	failure := errors.New("failure")
	if _, err := c.leader().group.Hold(t.Context(), testHoldLimit, func() error { return failure }); !errors.Is(err, failure) {
		t.Errorf("Hold returns %v", err)
	}
	g := &c.leader().group.gate
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.holds != 0 {
		t.Errorf("%d holds are left", g.holds)
	}
}

// pair reads counter x from two Raft groups, with holds on both leaders until both reads are done. It returns false
// if the holds cannot be confirmed.
func (c *testCluster) pair(ctx context.Context, groups [2]map[object.NodeID]*replica) (values [2]int64, ok bool) {
	var holds [2]*VisibilityHold
	var wg sync.WaitGroup
	for i, replicas := range groups {
		wg.Go(func() {
			for _, r := range replicas {
				h, err := r.group.Hold(ctx, testHoldLimit/4, func() (err error) {
					values[i], err = r.machine.read("x")
					return err
				})
				if err == nil {
					holds[i] = h
					return
				}
			}
		})
	}
	wg.Wait()
	ok = true
	for _, h := range holds {
		ok = h != nil && h.Release(ctx) && ok
	}
	return values, ok
}

// The states of two Raft groups that are pinned under overlapping holds form a consistent snapshot, even if leaders
// fail. Each write to the second Raft group starts after the matching write to the first was acknowledged, so the
// second must never be ahead.
func TestHoldsAcrossRaftGroupsAreConsistent(t *testing.T) {
	bubble.Test(t, testHoldsAcrossRaftGroupsAreConsistent)
}

func testHoldsAcrossRaftGroupsAreConsistent(t *testing.T) {
	c := newTestCluster(t, 3, nil)
	groups := [2]map[object.NodeID]*replica{c.replicas, make(map[object.NodeID]*replica)}
	second := &testCluster{t: t, net: c.net, peers: c.peers, replicas: groups[1]}
	for id, r := range c.replicas {
		other := &replica{id: id, host: r.host, machine: new(counters)}
		var err error
		if other.group, err = start(r.host, RaftGroupConfig{ID: 8, Peers: c.peers}, other.machine, nil); err != nil {
			t.Fatal(err)
		}
		groups[1][id] = other
	}
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	var written, sure atomic.Int64
	var wg sync.WaitGroup
	write := func(c *testCluster, want int64) {
		for ; ctx.Err() == nil; time.Sleep(testLatency) {
			for _, r := range c.replicas {
				result, err := r.group.Propose(ctx, []byte("x 1"))
				switch {
				case err == nil && result.(int64) != want:
					t.Errorf("write %d returned %d", want, result)
					cancel()
				case err == nil:
					return
				case errors.Is(err, transport.ErrInterrupted) && ctx.Err() == nil && c.get("x") == want:
					return // the new leader has the write; otherwise it was lost
				}
			}
		}
	}
	wg.Go(func() {
		for n := int64(1); ctx.Err() == nil; n++ {
			write(c, n)
			write(second, n)
			if ctx.Err() == nil {
				written.Store(n)
			}
		}
	})
	for range 3 {
		wg.Go(func() {
			for ; ctx.Err() == nil; time.Sleep(testLatency) {
				before := written.Load()
				values, ok := c.pair(ctx, groups)
				if !ok {
					continue
				}
				sure.Add(1)
				if values[0]-values[1] > 1 || values[1] > values[0] || values[1] < before {
					t.Errorf("inconsistent snapshot after write %d: %d", before, values)
					cancel()
				}
			}
		})
	}
	poll.Until(t, "a consistent snapshot", func() bool { return sure.Load() > 200 && written.Load() > 50 || ctx.Err() != nil })
	for round := range 6 {
		from := []*testCluster{c, second}[round%2].leader()
		_ = from.group.TransferLeadership(ctx, "")
		reached, goal := sure.Load()+50, written.Load()+10
		poll.Until(t, "a consistent snapshot after a leader change", func() bool {
			return sure.Load() > reached && written.Load() > goal || ctx.Err() != nil
		})
	}
	cancel()
	wg.Wait()
	t.Logf("%d writes, %d consistent pairs", written.Load(), sure.Load())
}
