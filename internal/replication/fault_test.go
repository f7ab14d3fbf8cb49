package replication

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/storage"
	"github.com/ssmr/ssmr/internal/storage/storagetest"
	"github.com/ssmr/ssmr/internal/testhooks/bubble"
	"github.com/ssmr/ssmr/internal/testhooks/effort"
	"github.com/ssmr/ssmr/internal/testhooks/poll"
	"github.com/ssmr/ssmr/internal/transport"
)

var errDisk = errors.New("disk is broken")

// A leader that cannot sync its log acknowledges nothing more and stops. The other replicas continue with all
// acknowledged writes.
func TestLeaderDiskFailure(t *testing.T) {
	for name, op := range map[string]storagetest.Op{"sync": storagetest.Sync, "write": storagetest.Write} {
		bubble.Run(t, name, func(t *testing.T) {
			c := newTestCluster(t, 3, nil)
			want := c.add("x 1")
			leader := c.leader()
			leader.disk.FailIn("log/", op, errDisk)
			ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
			defer cancel()
			failed := 0
			for ctx.Err() == nil && storeError(leader.host) == nil {
				_, err := leader.group.Propose(ctx, []byte("x 1"))
				if err == nil {
					want++ // the failure may be noticed late, but no later than the sync
					continue
				}
				failed++
			}
			if storeError(leader.host) == nil || !strings.Contains(storeError(leader.host).Error(), errDisk.Error()) {
				t.Errorf("the host reports %v", storeError(leader.host))
			}
			<-leader.group.Done()
			if leader.group.Err() == nil {
				t.Error("the Raft group has no error")
			}
			c.leader(leader.id)
			got := c.get("x")
			if got < want || got > want+int64(failed) {
				t.Errorf("x is %d; %d was acknowledged, %d are unknown", got, want, failed)
			}
			// Restart the node with a working disk.
			c.crash(leader.id)
			c.start(leader.id)
			c.equal()
		})
	}
}

func TestFollowerDiskFailure(t *testing.T) { bubble.Test(t, testFollowerDiskFailure) }

func testFollowerDiskFailure(t *testing.T) {
	c := newStableLeaderCluster(t, nil)
	c.add("x 1")
	follower := c.follower()
	follower.disk.FailIn("log/", storagetest.Sync, errDisk)
	for range 20 {
		c.add("x 1")
	}
	<-follower.group.Done()
	poll.Until(t, "the store fails", func() bool { return storeError(follower.host) != nil })
	c.crash(follower.id)
	c.start(follower.id)
	if got := c.get("x"); got != 21 {
		t.Errorf("x is %d", got)
	}
	c.equal()
}

// Writes to the state store are not synced, so a sync failure only shows when a snapshot is taken.
func TestStateStoreDiskFailure(t *testing.T) { bubble.Test(t, testStateStoreDiskFailure) }

func testStateStoreDiskFailure(t *testing.T) {
	c := newTestCluster(t, 3, nil)
	c.add("x 1")
	leader := c.leader()
	leader.disk.FailIn("state/", storagetest.Sync, errDisk)
	ctx, cancel := context.WithTimeout(t.Context(), 500*time.Millisecond)
	defer cancel()
	if err := leader.group.Compact(ctx); err == nil {
		t.Error("the log was compacted although the state could not be synced")
	}
	if s := leader.group.Status(); s.SnapshotIndex != 0 {
		t.Errorf("a snapshot at %d is recorded", s.SnapshotIndex)
	}
	disk := leader.disk.Crash()
	c.stop(leader.id)
	leader.disk = disk
	c.start(leader.id)
	if got := c.get("x"); got != 1 {
		t.Errorf("x is %d", got)
	}
	c.equal()
}

// A node must fail to start if its log store and state store do not belong together.
func TestMismatchedLogAndStateStores(t *testing.T) { bubble.Test(t, testMismatchedLogAndStateStores) }

func testMismatchedLogAndStateStores(t *testing.T) {
	c := newTestCluster(t, 1, func(_ object.NodeID, cfg *Config) {
		cfg.Limits.SnapshotBytes, cfg.Limits.TrailingBytes, cfg.Limits.TrailingEntries = 10<<10, 1, 1
	})
	pad := strings.Repeat("p", 1000)
	for i := range 100 {
		c.add(fmt.Sprintf("y%d %s", i, pad))
	}
	r := c.replicas["a"]
	if err := r.group.Compact(t.Context()); err != nil {
		t.Fatal(err)
	}
	c.stop("a")
	fresh := storagetest.NewDisk()
	for name, disks := range map[string][2]*storagetest.Disk{
		"state lost": {fresh, r.disk}, "log lost": {r.disk, fresh},
	} {
		if err := startOn(t, c, disks[0], disks[1]); !errors.Is(err, storage.ErrCorrupt) {
			t.Errorf("%s: got %v, want ErrCorrupt", name, err)
		}
	}
}

// If a snapshot stream breaks at any byte, the follower keeps its old state and receives the snapshot on the next
// attempt.
func TestBrokenSnapshotStream(t *testing.T) { bubble.Test(t, testBrokenSnapshotStream) }

func testBrokenSnapshotStream(t *testing.T) {
	c := newStableLeaderCluster(t, func(_ object.NodeID, cfg *Config) {
		cfg.Limits.SnapshotBytes, cfg.Limits.TrailingBytes, cfg.Limits.TrailingEntries = 10<<10, 1, 1
	})
	leader := c.leader()
	behind := c.follower()
	c.add("x 1")
	c.stop(behind.id)
	for i := range 300 {
		c.add(fmt.Sprintf("y%d %s", i, strings.Repeat("p", 1000)))
	}
	if err := c.leader().group.Compact(t.Context()); err != nil {
		t.Fatal(err)
	}
	c.net.breakStreams(40, 200, 5000)
	behind = c.start(behind.id)
	leader = c.leader()
	poll.Until(t, "catching up", func() bool { return behind.group.AppliedIndex() >= leader.group.AppliedIndex() })
	if left := c.net.breaksLeft(); left != 0 {
		t.Errorf("%d of 3 streams were not broken", left)
	}
	c.equal()
}

// The transport itself retries entries for an unreachable follower for as long as this replica is the leader. It
// does not leave that to the Raft library, whose backoff grows to seconds.
func TestUnreachableFollowerIsRetried(t *testing.T) { bubble.Test(t, testUnreachableFollowerIsRetried) }

func testUnreachableFollowerIsRetried(t *testing.T) {
	c := newStableLeaderCluster(t, nil)
	c.add("x 1")
	leader, f := c.leader(), c.follower()
	var tries atomic.Int64
	block := func(to object.NodeID) {
		c.net.block(func(_, node object.NodeID, method uint16) bool {
			if node != to || method != methodAppend {
				return false
			}
			tries.Add(1)
			return true
		})
	}
	last := leader.lastIndex()
	poll.Until(t, "the follower to catch up", func() bool { return f.lastIndex() >= last })
	var entry raft.Log
	if err := leader.group.logs.GetLog(last, &entry); err != nil {
		t.Fatal(err)
	}
	send := func() <-chan error {
		term := leader.group.Role().Term
		request := &raft.AppendEntriesRequest{
			RPCHeader: rpcHeader(MemberID(leader.id)), Term: term, PrevLogEntry: last - 1, PrevLogTerm: term, Entries: []*raft.Log{&entry},
		}
		done := make(chan error, 1)
		go func() {
			var answer raft.AppendEntriesResponse
			err := leader.group.transport.AppendEntries(raft.ServerID(f.id), "", request, &answer)
			if err == nil && !answer.Success {
				err = fmt.Errorf("the follower refuses entry %d of term %d: %+v", last, term, answer)
			}
			done <- err
		}()
		return done
	}
	for _, lead := range []bool{true, false} {
		tries.Store(0)
		block(f.id)
		done := send()
		poll.Until(t, "several attempts", func() bool { return tries.Load() > 5 })
		select {
		case err := <-done:
			t.Fatalf("the transport gave up: %v", err)
		default:
		}
		if !lead {
			poll.Until(t, "another leader", func() bool {
				_ = leader.group.TransferLeadership(t.Context(), "")
				return !leader.group.IsLeader()
			})
		} else {
			c.net.block(nil)
		}
		if err := <-done; (err == nil) != lead {
			t.Errorf("leading is %v, and the entry is sent: %v", lead, err)
		}
	}
	c.net.block(nil)
}

func TestHostRejectsInvalidConfig(t *testing.T) { bubble.Test(t, testHostRejectsInvalidConfig) }

func testHostRejectsInvalidConfig(t *testing.T) {
	disk := storagetest.NewDisk()
	state, err := storage.Open("state", storage.Options{FS: disk.FS()})
	if err != nil {
		t.Fatal(err)
	}
	defer state.Close()
	log, err := storage.Open("log", storage.Options{FS: disk.FS()})
	if err != nil {
		t.Fatal(err)
	}
	defer log.Close()
	good := Config{Network: newTestNetwork().node("a"), State: state, Log: log}
	for name, change := range map[string]func(*Config){
		"network": func(c *Config) { c.Network = nil }, "stores": func(c *Config) { c.Log = c.State },
		"heartbeat": func(c *Config) { c.Timing.Heartbeat = 1 }, "election": func(c *Config) { c.Timing.Election = 1 },
		"command": func(c *Config) { c.Limits.CommandBytes = 1 << 30 },
	} {
		cfg := good
		change(&cfg)
		if _, err := NewHost(cfg); err == nil {
			t.Errorf("%s: an invalid configuration was accepted", name)
		}
	}
	h, err := NewHost(good)
	if err != nil {
		t.Fatal(err)
	}
	found := func(cfg RaftGroupConfig) error { _, err := start(h, cfg, new(counters), nil); return err }
	if err := found(RaftGroupConfig{ID: 1, Peers: []object.NodeID{"b"}}); err == nil {
		t.Error("a Raft group was bootstrapped without this node")
	}
	if _, err := h.Start(RaftGroupConfig{ID: 1, Peers: []object.NodeID{"a"}}); err == nil {
		t.Error("a Raft group was started without state machines")
	}
	if err := found(RaftGroupConfig{ID: 1, Peers: []object.NodeID{"a"}}); err != nil {
		t.Fatal(err)
	}
	if err := found(RaftGroupConfig{ID: 1, Peers: []object.NodeID{"a"}}); err == nil {
		t.Error("a Raft group was started twice")
	}
	g := h.Machine(1)
	if err := h.Close(); err != nil {
		t.Error(err)
	}
	if err := found(RaftGroupConfig{ID: 2, Peers: []object.NodeID{"a"}}); !errors.Is(err, ErrStopped) {
		t.Errorf("after Close: %v", err)
	}
	var notLeader *transport.NotLeader
	if _, err := g.Propose(t.Context(), nil); !errors.As(err, &notLeader) {
		t.Errorf("after Close: %v", err)
	}
	if err := g.Read(t.Context(), func() error { return nil }); !errors.As(err, &notLeader) {
		t.Errorf("after Close: %v", err)
	}
	if g.Err() != nil {
		t.Errorf("error after Close: %v", g.Err())
	}
}

// Power fails after a received snapshot has been installed in the state store, but before the log store has
// recorded it.
func TestCrashBetweenStateAndLog(t *testing.T) { bubble.Test(t, testCrashBetweenStateAndLog) }

func testCrashBetweenStateAndLog(t *testing.T) {
	c := newStableLeaderCluster(t, func(_ object.NodeID, cfg *Config) {
		cfg.Limits.SnapshotBytes, cfg.Limits.TrailingEntries = 10<<10, 1
	})
	behind := c.follower()
	c.add("x 1")
	c.stop(behind.id)
	old := behind.disk.Crash()
	for i := range 300 {
		c.add(fmt.Sprintf("y%d %s", i, strings.Repeat("p", 1000)))
	}
	leader := c.leader()
	if err := leader.group.Compact(t.Context()); err != nil {
		t.Fatal(err)
	}
	behind = c.start(behind.id)
	poll.Until(t, "catching up", func() bool { return behind.group.AppliedIndex() >= leader.group.AppliedIndex() })
	poll.Until(t, "the snapshot to be recorded", func() bool { return behind.group.Status().SnapshotIndex > 0 })
	c.stop(behind.id)
	behind.logDisk = old
	for i := range 300 {
		c.add(fmt.Sprintf("y%d %s", i, strings.Repeat("p", 1000)))
	}
	behind = c.start(behind.id)
	leader = c.leader()
	poll.Until(t, "catching up", func() bool { return behind.group.AppliedIndex() >= leader.group.AppliedIndex() })
	c.equal()
}

// A follower that needs a snapshot catches up even while the leader keeps writing and repeatedly compacts its log.
func TestCatchUpUnderLoad(t *testing.T) { bubble.Test(t, testCatchUpUnderLoad) }

func testCatchUpUnderLoad(t *testing.T) {
	c := newStableLeaderCluster(t, func(_ object.NodeID, cfg *Config) {
		cfg.Limits.SnapshotBytes, cfg.Limits.TrailingBytes, cfg.Limits.TrailingEntries = 50<<10, 10<<10, 20
	})
	leader := c.leader()
	behind := c.follower()
	c.stop(behind.id)
	ctx, cancel := context.WithCancel(t.Context())
	var wg sync.WaitGroup
	for i := range 4 {
		wg.Go(func() {
			for n := 0; ctx.Err() == nil; n++ {
				_, _ = leader.group.Propose(ctx, fmt.Appendf(nil, "w%d.%d %s", i, n%500, strings.Repeat("p", 1000)))
				time.Sleep(20 * time.Millisecond)
			}
		})
	}
	poll.Until(t, "the log to advance", func() bool { return leader.group.Status().FirstIndex > 200 })
	for range effort.Pick(1, 3) {
		behind = c.start(behind.id)
		at := leader.group.AppliedIndex()
		poll.Until(t, "catching up", func() bool { return behind.group.AppliedIndex() >= at })
		c.stop(behind.id)
		first := leader.group.Status().LastIndex
		poll.Until(t, "the log to advance", func() bool { return leader.group.Status().FirstIndex > first })
	}
	c.start(behind.id)
	cancel()
	wg.Wait()
	c.equal()
}

// storeError returns the store failure that h has noticed, or nil.
func storeError(h *Host) error {
	h.mu.RLock()
	defer h.mu.RUnlock()
	return h.err
}

// Raft's main goroutine is so slow that the stop of a failed replica gives up on it. It then finds the log closed.
func TestRaftMayOutlastItsLog(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		var victim atomic.Pointer[replica]
		c := newStableLeaderCluster(t, func(id object.NodeID, cfg *Config) {
			cfg.Pause = func(point string) {
				if r := victim.Load(); r != nil && r.id == id && point == "before GetLog" {
					r.group.fail(errDisk)
					time.Sleep(2 * failedStopTimeout)
				}
			}
		})
		c.add("x 1")
		victim.Store(c.follower())
		c.add("x 1")
		<-victim.Load().group.Done()
		time.Sleep(3 * failedStopTimeout)
	})
}
