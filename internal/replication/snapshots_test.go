package replication

import (
	"errors"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/storage/storagetest"
	"github.com/ssmr/ssmr/internal/testhooks/bubble"
	"github.com/ssmr/ssmr/internal/testhooks/crashpoint"
	"github.com/ssmr/ssmr/internal/testhooks/poll"
)

// awaitApplied waits until all running replicas have applied the entries that the leader has applied.
func (c *testCluster) awaitApplied() {
	c.t.Helper()
	index := c.leader().group.AppliedIndex()
	for _, r := range c.replicas {
		poll.Until(c.t, "the followers", func() bool { return r.host == nil || r.group.AppliedIndex() >= index })
	}
}

// A deposed leader receives a newer state and crashes before it has deleted its log. The uncommitted entries in that log
// are below the applied index. It must not send them to a follower when it leads again.
func TestCrashAfterStateTransferDiscardsUncommittedEntries(t *testing.T) {
	bubble.Test(t, testCrashAfterStateTransferDiscardsUncommittedEntries)
}

func testCrashAfterStateTransferDiscardsUncommittedEntries(t *testing.T) {
	var deposed *replica
	crashed := make(chan *storagetest.Disk, 1)
	crash := sync.OnceFunc(func() { crashed <- deposed.disk.Crash() })
	c := newTestCluster(t, 5, func(_ object.NodeID, cfg *Config) {
		cfg.CrashPoints = func(p crashpoint.Point) {
			if p.Step == "RecordSnapshot" {
				crash()
			}
		}
	})
	c.add("x 1")
	c.awaitApplied()
	deposed = c.leader()
	lagging := c.follower()
	c.stop(lagging.id)
	c.net.split(deposed.id, true)
	if _, err := deposed.group.Enqueue(CurrentTerm, []byte("x 100"), 0); err != nil {
		t.Fatal(err)
	}
	for range 3 {
		deposed.group.raft.Barrier(0)
	}
	leader := c.leader(deposed.id)
	if _, err := leader.group.Propose(t.Context(), []byte("x 1")); err != nil {
		t.Fatal(err)
	}
	// A third leader has no message in flight that would replace the uncommitted entries before its snapshot arrives.
	var third *replica
	for _, r := range c.replicas {
		if r != leader && r != deposed && r != lagging {
			third = r
		}
	}
	index := leader.group.AppliedIndex()
	if err := errors.Join(third.group.WaitApplied(t.Context(), index), third.group.DiscardLog(t.Context(), index)); err != nil {
		t.Fatal(err)
	}
	c.transfer(leader, third)
	time.Sleep(testHeartbeat)
	c.net.split(deposed.id, false)
	poll.Until(t, "the state transfer", func() bool { return len(crashed) > 0 })
	c.stop(deposed.id)
	deposed.disk = <-crashed
	c.net.split(deposed.id, true)
	restarted := c.start(deposed.id).group
	if err := restarted.DiscardLog(t.Context(), restarted.AppliedIndex()); err == nil {
		s := restarted.Status()
		t.Errorf("the log was reported as discarded through %d, but has entries %d to %d", s.AppliedIndex, s.FirstIndex, s.LastIndex)
	}
	c.net.split(deposed.id, false)
	c.add("x 1")
	c.awaitApplied()

	c.transfer(third, deposed)
	c.start(lagging.id)
	c.awaitApplied()
	if got, err := lagging.machine.read("x"); got != 3 {
		t.Errorf("the lagging follower has x = %d, %v; want 3", got, err)
	}
}

// A follower that lacks only barriers installs a snapshot without a state transfer, and deletes its log. Its own state
// must be durable by then.
func TestSnapshotWithoutTransferSurvivesPowerFailure(t *testing.T) {
	bubble.Test(t, testSnapshotWithoutTransferSurvivesPowerFailure)
}

func testSnapshotWithoutTransferSurvivesPowerFailure(t *testing.T) {
	c := newStableLeaderCluster(t, nil)
	c.add("x 1")
	c.awaitApplied()
	leader, follower := c.leader().group, c.follower()
	c.net.split(follower.id, true)
	for range 2 * entriesPerMessage {
		if err := leader.raft.Barrier(0).Error(); err != nil {
			t.Fatal(err)
		}
	}
	last := leader.raft.LastIndex()
	if err := leader.DiscardLog(t.Context(), last); err != nil {
		t.Fatal(err)
	}
	c.net.split(follower.id, false)
	poll.Until(t, "the snapshot", func() bool { return follower.group.snapshots.index() == last })
	c.crash(follower.id)
	c.start(follower.id)
	if got, err := follower.machine.read("x"); got != 1 {
		t.Errorf("after the power failure, x = %d, %v; want 1", got, err)
	}
}

// A snapshot replaces a longer log, whose indexes are then used again. If this replica becomes the leader, its entries at
// those indexes must not count as durable before their sync.
func TestDurableIndexAfterSnapshotReplacesLongerLog(t *testing.T) {
	f := newLogFixture(t, Limits{})
	f.append(1, 10, 10)
	var received snapshotRecord
	received.Index = 4
	if err := (&snapshotStore{log: f.log}).record(received, true); err != nil {
		t.Fatal(err)
	}
	f.append(5, 6, 10)
	f.log.canSyncAsync = func() bool { return true }
	f.log.ready.Store(true)
	resume := f.disk.Stall(storagetest.Sync)
	defer resume()
	f.append(7, 7, 10)
	if got := f.log.durableIndex(); got != 6 {
		t.Errorf("the durable index is %d, want 6", got)
	}
	resume()
	f.log.close()
}

// A replica begins a snapshot of its own, and installs a newer one from its leader before it has recorded the first. The
// older record must not replace the newer one, because the log no longer has the entries between them.
func TestLocalSnapshotDoesNotReplaceNewerOne(t *testing.T) {
	bubble.Test(t, testLocalSnapshotDoesNotReplaceNewerOne)
}

func testLocalSnapshotDoesNotReplaceNewerOne(t *testing.T) {
	l := newScriptedLeader(t)
	g := l.to
	g.applier.mu.Lock() // stalls the apply goroutine
	time.AfterFunc(time.Millisecond, g.applier.mu.Unlock)
	compacted := make(chan error, 1)
	go func() { compacted <- g.Compact(t.Context()) }()
	synctest.Wait()
	l.install(200)
	t.Logf("Compact returned %v", <-compacted)
	if got := g.snapshots.index(); got != 200 {
		t.Errorf("the snapshot is at index %d, want 200", got)
	}
	l.append(200, 205, 0)
}
