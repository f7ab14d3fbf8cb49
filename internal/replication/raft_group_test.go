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

func TestWritesAndReads(t *testing.T) {
	for _, nodes := range []int{1, 3, 5} {
		bubble.Run(t, fmt.Sprint(nodes), func(t *testing.T) {
			c := newTestCluster(t, nodes, nil)
			for i := range 20 {
				if got := c.add("x 1"); got != int64(i+1) {
					t.Fatalf("sum is %d, want %d", got, i+1)
				}
				if got := c.get("x"); got != int64(i+1) {
					t.Fatalf("read %d, want %d", got, i+1)
				}
			}
			c.equal()
		})
	}
}

func TestFollowersRejectRequests(t *testing.T) { bubble.Test(t, testFollowersRejectRequests) }

func testFollowersRejectRequests(t *testing.T) {
	c := newStableLeaderCluster(t, nil)
	leader := c.leader()
	c.add("x 1")
	for _, r := range c.replicas {
		if r == leader {
			continue
		}
		var notLeader *transport.NotLeader
		poll.Until(t, "notice of the leader", func() bool { return r.group.Leader() == leader.id })
		if _, err := r.group.Propose(t.Context(), []byte("x 1")); !errors.As(err, &notLeader) || notLeader.Leader != leader.id {
			t.Errorf("%s: propose gave %v", r.id, err)
		}
		if err := r.group.Read(t.Context(), func() error { return nil }); !errors.As(err, &notLeader) {
			t.Errorf("%s: read gave %v", r.id, err)
		}
	}
}

// Acknowledged writes survive the loss of the leader.
func TestLeaderLost(t *testing.T) { bubble.Test(t, testLeaderLost) }

func testLeaderLost(t *testing.T) {
	c := newTestCluster(t, 3, nil)
	for i := range 3 {
		c.add(fmt.Sprintf("x %d", i+1))
		lost := c.leader().id
		c.crash(lost)
		if got := c.get("x"); got != int64((i+1)*(i+2)/2) {
			t.Fatalf("after the loss of %s: x is %d", lost, got)
		}
		c.start(lost)
	}
	c.equal()
}

// Acknowledged writes survive a simultaneous power failure on all nodes.
func TestAllRestart(t *testing.T) { bubble.Test(t, testAllRestart) }

func testAllRestart(t *testing.T) {
	c := newTestCluster(t, 3, nil)
	want := int64(0)
	for range 3 {
		for range 50 {
			want = c.add("x 1")
		}
		for _, id := range c.peers {
			c.replicas[id].node.down()
		}
		for _, id := range c.peers {
			c.crash(id)
		}
		for _, id := range c.peers {
			c.start(id)
		}
		if got := c.get("x"); got != want {
			t.Fatalf("x is %d, want %d", got, want)
		}
	}
	c.equal()
}

func TestConcurrentWritersGetTheirOwnResults(t *testing.T) {
	bubble.Test(t, testConcurrentWritersGetTheirOwnResults)
}

func testConcurrentWritersGetTheirOwnResults(t *testing.T) {
	c := newStableLeaderCluster(t, nil)
	leader := c.leader()
	var wg sync.WaitGroup
	for i := range 50 {
		wg.Go(func() {
			for j := range 40 {
				got, err := leader.group.Propose(t.Context(), fmt.Appendf(nil, "w%d 1", i))
				if err != nil || got != int64(j+1) {
					t.Errorf("writer %d: %v, %v; want %d", i, got, err, j+1)
					return
				}
			}
		})
	}
	wg.Wait()
	s := leader.group.Status()
	if s.Applied < 2000 || s.Entries >= s.Applied {
		t.Errorf("%d commands were applied in %d entries", s.Applied, s.Entries)
	}
	c.equal()
}

func TestLogIsCompacted(t *testing.T) { bubble.Test(t, testLogIsCompacted) }

func testLogIsCompacted(t *testing.T) {
	c := newStableLeaderCluster(t, func(_ object.NodeID, cfg *Config) {
		cfg.Limits.SnapshotBytes, cfg.Limits.TrailingBytes = 64<<10, 16<<10
		cfg.Limits.TrailingEntries = 50
	})
	pad := strings.Repeat("p", 1000)
	for range 300 {
		c.add("x " + pad)
	}
	for _, r := range c.replicas {
		poll.Until(t, "compaction", func() bool { s := r.group.Status(); return s.SnapshotIndex > 0 && s.FirstIndex > 1 })
	}
	for _, id := range c.peers {
		c.crash(id)
		c.start(id)
	}
	if got := c.get("x"); got != 300*1000 {
		t.Errorf("x is %d", got)
	}
	c.equal()
}

// A snapshot can be taken at the index of an entry that state machines do not see, such as a barrier.
func TestSnapshotAtABarrier(t *testing.T) { bubble.Test(t, testSnapshotAtABarrier) }

func testSnapshotAtABarrier(t *testing.T) {
	c := newStableLeaderCluster(t, func(_ object.NodeID, cfg *Config) {
		cfg.Limits.TrailingEntries, cfg.Limits.TrailingBytes = 1, 1
	})
	leader := c.leader()
	behind := c.follower()
	c.stop(behind.id)
	for range 30 {
		c.add("x 1")
	}
	if err := leader.group.raft.Barrier(0).Error(); err != nil {
		t.Fatal(err)
	}
	if err := leader.group.Compact(t.Context()); err != nil {
		t.Fatal(err)
	}
	if s := leader.group.Status(); s.SnapshotIndex <= s.AppliedIndex {
		t.Fatalf("the snapshot is at index %d, the state at %d; the test is vacuous", s.SnapshotIndex, s.AppliedIndex)
	}
	behind = c.start(behind.id)
	poll.Until(t, "catching up", func() bool { return behind.group.AppliedIndex() >= leader.group.AppliedIndex() })
	for _, id := range c.peers {
		c.crash(id)
		c.start(id)
	}
	if got := c.get("x"); got != 30 {
		t.Errorf("x is %d", got)
	}
	c.equal()
}

// A follower that is too far behind for the log receives a snapshot over a stream.
func TestLaggingFollowerCatchesUp(t *testing.T) { bubble.Test(t, testLaggingFollowerCatchesUp) }

func testLaggingFollowerCatchesUp(t *testing.T) {
	c := newStableLeaderCluster(t, func(_ object.NodeID, cfg *Config) {
		cfg.Limits.SnapshotBytes, cfg.Limits.TrailingBytes = 64<<10, 16<<10
		cfg.Limits.TrailingEntries = 10
	})
	behind := c.follower()
	c.add("x 1")
	c.stop(behind.id)
	pad := strings.Repeat("p", 1000)
	for i := range 300 {
		c.add(fmt.Sprintf("y%d %s", i, pad))
	}
	leader := c.leader()
	if err := leader.group.Compact(t.Context()); err != nil {
		t.Fatal(err)
	}
	if s := leader.group.Status(); s.FirstIndex <= behind.group.AppliedIndex()+1 {
		t.Fatalf("log still begins at %d", s.FirstIndex)
	}
	behind = c.start(behind.id)
	poll.Until(t, "catching up", func() bool { return behind.group.AppliedIndex() >= leader.group.AppliedIndex() })
	c.equal()
	if behind.machine.opened != 2 {
		t.Errorf("state machine was opened %d times, want 2", behind.machine.opened)
	}
	if behind.machine.total != 1+300*1000 {
		t.Errorf("the state machine's in-memory value is %d", behind.machine.total)
	}
	// The follower is a full member again. It survives a crash and can become the leader.
	c.add("x 1")
	poll.Until(t, "the write", func() bool { return behind.group.AppliedIndex() >= leader.group.AppliedIndex() })
	c.crash(behind.id)
	behind = c.start(behind.id)
	poll.Until(t, "catching up", func() bool { return behind.group.AppliedIndex() >= leader.group.AppliedIndex() })
	poll.Until(t, "takeover", func() bool {
		_ = c.leader().group.TransferLeadership(t.Context(), behind.id)
		return behind.group.IsLeader()
	})
	if got := c.get("x"); got != 2 {
		t.Errorf("x is %d", got)
	}
	c.equal()
}

func TestWritesAndReadsDuringLeadershipTransfer(t *testing.T) {
	bubble.Test(t, testWritesAndReadsDuringLeadershipTransfer)
}

func testWritesAndReadsDuringLeadershipTransfer(t *testing.T) {
	c := newStableLeaderCluster(t, nil) // a transfer that times out may still interrupt the next write
	for i := range 5 {
		old := c.leader()
		if err := old.group.TransferLeadership(t.Context(), ""); err != nil {
			t.Logf("transfer: %v", err)
		}
		if got := c.add("x 1"); got != int64(i+1) {
			t.Fatalf("x is %d", got)
		}
		if got := c.get("x"); got != int64(i+1) {
			t.Fatalf("read %d", got)
		}
	}
	c.equal()
}

func TestUnknownCommandStopsTheReplica(t *testing.T) {
	bubble.Test(t, testUnknownCommandStopsTheReplica)
}

func testUnknownCommandStopsTheReplica(t *testing.T) {
	for _, command := range []string{"nonsense", "panic now"} {
		c := newStableLeaderCluster(t, nil)
		c.add("x 1")
		leader := c.leader()
		_, err := leader.group.Propose(t.Context(), []byte(command))
		if !errors.Is(err, transport.ErrInterrupted) {
			t.Errorf("%s: got %v, want ErrInterrupted", command, err)
		}
		<-leader.group.Done()
		if leader.group.Err() == nil {
			t.Errorf("%s: replica stopped without an error", command)
		}
		var notLeader *transport.NotLeader
		if _, err := leader.group.Propose(t.Context(), []byte("x 1")); !errors.Is(err, ErrStopped) || !errors.As(err, &notLeader) {
			t.Errorf("%s: a stopped replica gave %v", command, err)
		}
	}
}

func TestLimits(t *testing.T) { bubble.Test(t, testLimits) }

func testLimits(t *testing.T) {
	c := newTestCluster(t, 1, func(_ object.NodeID, cfg *Config) { cfg.Limits.CommandBytes = 100 })
	leader := c.leader()
	if _, err := leader.group.Propose(t.Context(), make([]byte, 101)); !errors.Is(err, ErrTooLarge) {
		t.Errorf("got %v, want ErrTooLarge", err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if _, err := leader.group.Propose(ctx, []byte("x 1")); err != nil && !errors.Is(err, context.Canceled) {
		t.Errorf("got %v", err)
	}
}

// The next entry is proposed as soon as the previous one is committed, even if that one cannot become visible yet.
// Later commands accumulate in the queue.
func TestNextEntryIsProposedAfterCommit(t *testing.T) {
	bubble.Test(t, testNextEntryIsProposedAfterCommit)
}

func testNextEntryIsProposedAfterCommit(t *testing.T) {
	clock, config := stoppableClocks()
	c := newStableLeaderCluster(t, config)
	leader := c.leader()
	c.add("x 1")
	before := leader.lastIndex()
	clock[leader.id].stop()
	h, _ := c.hold(leader, testHoldLimit) // blocks the apply goroutine
	errs := make(chan error, 4)
	propose := func() {
		_, err := leader.group.Propose(context.Background(), []byte("x 1"))
		errs <- err
	}
	for n := range uint64(2) {
		go propose()
		poll.Until(t, "an entry is in the log", func() bool { return leader.lastIndex() == before+n+1 })
	}
	for n := range 2 {
		go propose()
		poll.Until(t, "a command is queued", func() bool { return leader.group.queue.length() == n+1 })
	}
	if last := leader.lastIndex(); last != before+2 {
		t.Errorf("%d entries are in the log, not 2", last-before)
	}
	h.Release(context.Background())
	clock[leader.id].start(0)
	for range 4 {
		if err := <-errs; err != nil {
			t.Error(err)
		}
	}
	if last := leader.lastIndex(); last != before+3 {
		t.Errorf("%d entries are in the log, not 3", last-before)
	}
	if x := c.get("x"); x != 5 {
		t.Errorf("x is %d, want 5", x)
	}
}

// Commands that are expensive to apply are not batched into one log entry.
func TestEntriesAreBoundedByCost(t *testing.T) {
	q := newProposalQueue(Limits{BatchBytes: 100, BatchCommands: 100, BatchCost: 10, QueueBytes: 100, QueueCommands: 100})
	q.inFlight = true
	for _, cost := range []time.Duration{4, 4, 4, 30, 1, 0, 9, 1} {
		if _, err := q.add(&proposal{bytes: 1, cost: cost}); err != nil {
			t.Fatal(err)
		}
	}
	var costs [][]time.Duration
	for q.length() > 0 {
		q.entryResolved()
		var entry []time.Duration
		for _, p := range q.take() {
			entry = append(entry, p.cost)
		}
		costs = append(costs, entry)
	}
	if got := fmt.Sprint(costs); got != "[[4ns 4ns] [4ns] [30ns] [1ns 0s 9ns] [1ns]]" {
		t.Errorf("entries cost %s", got)
	}
}

func TestQueue(t *testing.T) {
	q := newProposalQueue(Limits{BatchBytes: 10, BatchCommands: 3, BatchCost: 10, QueueBytes: 100, QueueCommands: 5})
	add := func(size int, checksum bool) *proposal {
		p := &proposal{bytes: size, kind: bitIf(checksum, entryChecksum), done: make(chan proposalResult, 1)}
		next, err := q.add(p)
		if err != nil {
			t.Fatal(err)
		}
		if next != nil {
			t.Fatal("a command bypassed the queue while an entry was in flight")
		}
		return p
	}
	for range 2 { // with no entry in flight, the caller proposes its own command
		lone := &proposal{bytes: 3}
		if next, err := q.add(lone); err != nil || len(next) != 1 || next[0] != lone {
			t.Fatalf("the first command gave %v, %v", next, err)
		}
		q.entryResolved()
	}
	q.inFlight = true
	add(4, false)
	gone := add(4, false)
	add(20, false)
	sum := add(0, true)
	add(1, false)
	if _, err := q.add(&proposal{}); !errors.Is(err, transport.ErrOverloaded) {
		t.Errorf("a full queue gave %v", err)
	}
	if !q.abandon(gone) {
		t.Error("a queued command cannot be abandoned")
	}
	var sizes []int
	for range 4 {
		q.entryResolved()
		batch := q.take()
		n := 0
		for _, p := range batch {
			n += p.bytes
		}
		sizes = append(sizes, n)
	}
	if fmt.Sprint(sizes) != "[4 20 0 1]" {
		t.Errorf("entry sizes are %v bytes", sizes)
	}
	if q.abandon(sum) {
		t.Error("a dequeued command was abandoned")
	}
	if q.bytes != 0 || q.length() != 0 {
		t.Errorf("%d bytes and %d commands are left", q.bytes, q.length())
	}
	if q.entryResolved(); q.inFlight {
		t.Error("an entry is in flight without a proposer")
	}
	q.close()
	if _, err := q.add(&proposal{}); !errors.Is(err, ErrStopped) {
		t.Errorf("a closed queue gave %v", err)
	}
}
