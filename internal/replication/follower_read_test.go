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
)

// follower returns a replica that is not the leader.
func (c *testCluster) follower() *replica {
	c.t.Helper()
	leader := c.leader()
	for _, r := range c.replicas {
		if r != leader {
			return r
		}
	}
	c.t.Fatal("no follower")
	return nil
}

// follow reads a counter with ReadOnFollower.
func (r *replica) follow(t *testing.T, name string) (v int64, err error) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
	defer cancel()
	err = r.group.ReadOnFollower(ctx, func() (err error) { v, err = r.machine.read(name); return err })
	return v, err
}

func index(r *replica) uint64 {
	index, _ := r.group.leaderReadIndex(false)
	return index
}

// follows waits until a follower serves reads, and checks that counter x has the wanted value.
func (c *testCluster) follows(r *replica, want int64) {
	c.t.Helper()
	poll.Until(c.t, "a read on the follower", func() bool {
		v, err := r.follow(c.t.(*testing.T), "x")
		if err == nil && v != want {
			c.t.Errorf("follower %s reads %d, want %d", r.id, v, want)
		}
		return err == nil
	})
}

// A follower read sees every write that was acknowledged before the read started.
func TestFollowerRead(t *testing.T) { bubble.Test(t, testFollowerRead) }

func testFollowerRead(t *testing.T) {
	c := newStableLeaderCluster(t, nil)
	for i := range int64(20) {
		c.add("x 1")
		leader := c.leader()
		for _, r := range c.replicas {
			if r != leader {
				c.follows(r, i+1)
			}
		}
	}
	leader := c.leader()
	if _, err := leader.follow(t, "x"); !errors.Is(err, ErrBehind) {
		t.Errorf("a follower read on the leader: %v", err)
	}
}

// A follower read must see the state at exactly the index that the leader reported. A write that the follower
// applies during the read may not have been applied by the leader yet.
func TestFollowerReadSeesExactReadIndex(t *testing.T) {
	bubble.Test(t, testFollowerReadSeesExactReadIndex)
}

func testFollowerReadSeesExactReadIndex(t *testing.T) {
	c := newStableLeaderCluster(t, nil)
	c.add("x 1")
	f := c.follower()
	c.follows(f, 1)
	err := f.group.ReadOnFollower(t.Context(), func() error {
		before := f.group.AppliedIndex()
		c.add("x 1")
		poll.Until(t, "the write on the follower", func() bool { return f.group.AppliedIndex() > before })
		return nil
	})
	if !errors.Is(err, ErrBehind) {
		t.Errorf("a read during which the state changed: %v", err)
	}
	// The leader has the same problem. While it commits a batch, the batch may or may not be readable, although the
	// applied index does not include it yet.
	leader := c.leader()
	if index(leader) == 0 {
		t.Error("the leader reports no read index")
	}
	shown := leader.group.publishedIndex.Add(1)
	if index(leader) != 0 {
		t.Error("the leader reports a read index while the next one is about to become visible")
	}
	leader.group.publishedIndex.CompareAndSwap(shown, shown-1)
	c.follows(f, 2)
	leader.group.lease.beginTransfer(leader.group.Role().Term)
	if index(leader) != 0 {
		t.Error("a leader without a lease reports a read index")
	}
}

// A failed read diverts the next reads to the leader, even if they come after the backoff period.
func TestInfrequentReadsAvoidLaggingFollower(t *testing.T) {
	bubble.Test(t, testInfrequentReadsAvoidLaggingFollower)
}

func testInfrequentReadsAvoidLaggingFollower(t *testing.T) {
	c := newStableLeaderCluster(t, nil)
	c.add("x 1")
	f := c.follower()
	poll.Until(t, "a read during which the state changes", func() (overtaken bool) {
		_ = f.group.ReadOnFollower(t.Context(), func() error {
			before := f.group.AppliedIndex()
			c.add("y 1")
			poll.Until(t, "the write on the follower", func() bool { return f.group.AppliedIndex() > before })
			overtaken = true
			return nil
		})
		return overtaken
	})
	c.follows(f, 1)
	for i := range minSkippedReads {
		if f.group.AdmitFollowerRead() {
			t.Fatalf("read %d after a failure is sent to the follower; want at least %d at the leader", i+1, minSkippedReads)
		}
	}
	poll.Until(t, "the follower to be used again", f.group.AdmitFollowerRead)
}

// A leader whose lease has expired does not report a read index, even if it does not know yet that another leader
// was elected.
func TestFollowerReadWithExpiredLeaderLease(t *testing.T) {
	bubble.Test(t, testFollowerReadWithExpiredLeaderLease)
}

func testFollowerReadWithExpiredLeaderLease(t *testing.T) {
	c := newTestCluster(t, 3, nil)
	old := c.leader()
	f := c.follower()
	c.add("x 1")
	c.follows(f, 1)
	c.net.block(func(from, _ object.NodeID, method uint16) bool {
		return from == old.id && method == methodAppend
	})
	other := c.leader(old.id)
	if _, err := other.group.Propose(t.Context(), []byte("x 1")); err != nil {
		t.Fatal(err)
	}
	for range 100 {
		reported, err := f.host.readIndexClientFor(old.id).readIndex(t.Context(), 7)
		if err == nil && reported.index != 0 {
			t.Fatalf("the old leader reports read index %d", reported.index)
		}
		if v, err := f.follow(t, "x"); err == nil && v != 2 {
			t.Fatalf("the follower reads %d", v)
		}
	}
	c.net.block(nil)
}

// A disconnected follower serves no reads. After it reconnects, it serves the current state.
func TestFollowerReadDuringNetsplit(t *testing.T) { bubble.Test(t, testFollowerReadDuringNetsplit) }

func testFollowerReadDuringNetsplit(t *testing.T) {
	c := newStableLeaderCluster(t, nil)
	c.add("x 1")
	f := c.follower()
	c.follows(f, 1)
	c.net.split(f.id, true)
	c.add("x 1")
	for range 50 {
		if v, err := f.follow(t, "x"); !errors.Is(err, ErrBehind) {
			t.Fatalf("the disconnected follower reads %d, %v", v, err)
		}
	}
	c.net.split(f.id, false)
	c.follows(f, 2)
}

// A follower that restores a snapshot either serves the new state or rejects the read.
func TestFollowerReadDuringSnapshotRestore(t *testing.T) {
	bubble.Test(t, testFollowerReadDuringSnapshotRestore)
}

func testFollowerReadDuringSnapshotRestore(t *testing.T) {
	c := newStableLeaderCluster(t, func(_ object.NodeID, cfg *Config) {
		cfg.Limits.SnapshotEntries, cfg.Limits.TrailingEntries, cfg.Limits.TrailingBytes = 100, 10, 1000
	})
	c.add("x 1")
	f := c.follower()
	c.follows(f, 1)
	opened := f.machine.opened
	c.net.split(f.id, true)
	for range 400 {
		c.add("x 1")
	}
	if err := c.leader().group.Compact(t.Context()); err != nil {
		t.Fatal(err)
	}
	c.net.split(f.id, false)
	c.follows(f, 401)
	f.machine.mu.Lock()
	defer f.machine.mu.Unlock()
	if f.machine.opened == opened {
		t.Error("the follower was not sent a snapshot; the test is vacuous")
	}
}

// Reads that arrive while a read index request is in flight share the next request.
func TestFollowerReadsShareReadIndexRequests(t *testing.T) {
	bubble.Test(t, testFollowerReadsShareReadIndexRequests)
}

func testFollowerReadsShareReadIndexRequests(t *testing.T) {
	c := newTestCluster(t, 3, func(_ object.NodeID, cfg *Config) { cfg.Timing.Heartbeat = 2 * time.Second })
	c.add("x 1")
	f := c.follower()
	c.follows(f, 1)
	var questions atomic.Int64
	c.net.block(func(from, to object.NodeID, method uint16) bool {
		if from == f.id && method == methodReadIndex {
			questions.Add(1)
		}
		return false
	})
	f.group.readLease.Store(nil) // a lease would serve the first read without a request
	thaw := c.net.freeze(c.leader().id)
	var wg sync.WaitGroup
	read := func() {
		if v, err := f.follow(t, "x"); err != nil || v != 1 {
			t.Errorf("read %d, %v", v, err)
		}
	}
	wg.Go(read)
	poll.Until(t, "the first read index request", func() bool { return questions.Load() > 0 })
	a := f.host.readIndexClientFor(c.leader().id)
	const n = 100
	var joined atomic.Int64
	for range n {
		wg.Go(func() { joined.Add(1); read() })
	}
	poll.Until(t, "the reads to queue up", func() bool {
		a.mu.Lock()
		defer a.mu.Unlock()
		return joined.Load() == n && a.next != nil
	})
	thaw()
	wg.Wait()
	// The counter includes both requests and responses. A slow reader may have missed the shared request and sent
	// its own.
	if got := questions.Load(); got > 10 {
		t.Errorf("%d reads took %d requests and responses", n+1, got)
	}
}

// stoppedClock is a Clock that only the test advances.
type stoppedClock struct {
	Clock
	now time.Time
}

func (c *stoppedClock) Now() time.Time { return c.now }

func TestReadIndexClientBacksOff(t *testing.T) {
	clock := &stoppedClock{now: time.Now()}
	h := new(Host)
	h.cfg.Clock = clock
	b := &h.readIndexClientFor("n2").backoff
	for _, period := range []time.Duration{minFollowerBackoff, 2 * minFollowerBackoff} {
		b.recordFailure(clock, 0)
		if clock.now = clock.now.Add(period - 1); b.shouldTry(clock) {
			t.Errorf("a request is sent before %s have passed", period)
		}
		if clock.now = clock.now.Add(1); !b.shouldTry(clock) {
			t.Errorf("no request is sent after %s", period)
		}
	}
}
