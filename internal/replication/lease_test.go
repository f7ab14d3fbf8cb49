package replication

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/ssmr/ssmr/internal/lib/sleeplock"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/testhooks/bubble"
	"github.com/ssmr/ssmr/internal/testhooks/poll"
	"github.com/ssmr/ssmr/internal/transport"
)

// manualClock is a clock that moves only when the test advances it.
type manualClock struct {
	mu  sync.Mutex
	now time.Time
}

func newManualClock() *manualClock { return &manualClock{now: time.Unix(1000, 0)} }

func (c *manualClock) Now() time.Time {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.now
}

func (c *manualClock) advance(d time.Duration) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.now = c.now.Add(d)
}

func TestLeaseStartsAtSendTime(t *testing.T) {
	clock := newManualClock()
	l := newLease(clock, "a", false)
	l.begin(5, []MemberID{"a", "b", "c"})
	if l.isValid(5) {
		t.Error("a lease without promises is valid")
	}
	sent := clock.Now()
	clock.advance(800 * time.Millisecond) // a slow response, or a suspended process
	l.recordAck("b", 5, sent, time.Second, 0)
	if !l.isValid(5) {
		t.Error("a promise of 1 s is invalid 0.8 s after it was sent")
	}
	clock.advance(100 * time.Millisecond)
	if l.isValid(5) {
		t.Error("a promise of 1 s is still valid 0.9 s after it was requested")
	}
	l.recordAck("c", 5, sent, time.Second, 0)
	l.recordAck("b", 4, clock.Now(), time.Second, 0)
	l.recordAck("b", 6, clock.Now(), time.Second, 0)
	if l.isValid(5) || l.isValid(4) || l.isValid(6) {
		t.Error("stale responses, or responses from other terms, granted a lease")
	}
	l.recordAck("c", 5, clock.Now(), 0, 0)
	if l.isValid(5) {
		t.Error("a response without a promise granted a lease")
	}
}

func TestLeaseNeedsAQuorum(t *testing.T) {
	clock := newManualClock()
	l := newLease(clock, "a", false)
	l.begin(1, []MemberID{"a", "b", "c", "d", "e"})
	l.recordAck("b", 1, clock.Now(), time.Second, 0)
	if l.isValid(1) {
		t.Error("two of five voters counted as a quorum")
	}
	clock.advance(500 * time.Millisecond)
	l.recordAck("e", 1, clock.Now(), time.Second, 0)
	if !l.isValid(1) || l.remaining() != 400*time.Millisecond {
		t.Errorf("lease of the quorum's oldest promise is %s, want 400ms", l.remaining())
	}
	l.begin(2, []MemberID{"a", "b", "c", "d", "e"})
	if l.isValid(1) || l.isValid(2) {
		t.Error("promises from an earlier term were counted")
	}
	l.begin(3, []MemberID{"a"})
	clock.advance(time.Hour)
	if !l.isValid(3) {
		t.Error("the only voter has no lease")
	}
}

func TestLeaseExpires(t *testing.T) {
	clock := newManualClock()
	voters := []MemberID{"a", "b", "c"}
	lead := func() *leaderLease {
		l := newLease(clock, "a", false)
		l.begin(5, voters)
		l.recordAck("b", 5, clock.Now(), time.Second, 0)
		return l
	}
	l := lead()
	l.beginTransfer(5)
	l.recordAck("b", 5, clock.Now(), time.Second, 0)
	if l.isValid(5) {
		t.Error("the lease is valid during a leadership transfer")
	}
	if ok, err := l.waitForQuorum(t.Context(), 5, clock.Now().Add(-1), func() {}); !ok || err != nil {
		t.Errorf("a read that was confirmed after it arrived was rejected: %v, %v", ok, err)
	}
	l = lead()
	l.beginVote(6)
	if l.isValid(5) {
		t.Error("the lease is valid while the replica may vote for another candidate")
	}
	l.endVote(6, false)
	if !l.isValid(5) {
		t.Error("the lease is invalid after a vote was denied")
	}
	l.beginVote(6)
	l.endVote(6, true)
	l.recordAck("b", 5, clock.Now(), time.Second, 0)
	if l.isValid(5) {
		t.Error("the lease is valid after a vote for another candidate")
	}
	if ok, _ := l.waitForQuorum(t.Context(), 5, clock.Now().Add(-1), func() {}); ok {
		t.Error("a read was confirmed after a vote for another candidate")
	}
	l = lead()
	l.end(5)
	if l.isValid(5) {
		t.Error("the lease is valid after the term ended")
	}
}

func TestPromisesNotToVote(t *testing.T) {
	clock := newManualClock()
	fresh := func() *votePromises { return newVotePromises(clock, time.Second, true, newLease(clock, "x", false)) }
	p := fresh()
	if p.acknowledge("a", 3) != time.Second {
		t.Error("no promise is made")
	}
	if p.beginVote("b", 4, false) || p.mayPreVote("b", 4) {
		t.Error("a promise is broken by a vote")
	}
	if ok, _ := p.tryCampaign("x", 4); ok {
		t.Error("a promise is broken by a campaign")
	}
	if !p.beginVote("a", 4, false) {
		t.Error("the leader itself was denied a vote")
	}
	p.endVote(4, false)
	clock.advance(time.Second)
	if !p.beginVote("b", 4, false) {
		t.Error("a vote was denied after the promise expired")
	}
	// Simulate a heartbeat that the Raft library acknowledges just before it grants a vote.
	if p.acknowledge("a", 3) != 0 {
		t.Error("a promise was made to a leader while a vote for another candidate was pending")
	}
	p.endVote(4, true)
	if p.acknowledge("a", 3) != 0 {
		t.Error("a promise was made to a leader after a vote for another candidate")
	}
	if p.acknowledge("b", 4) == 0 {
		t.Error("no promise is made to the new leader")
	}

	p = fresh()
	p.acknowledge("a", 3)
	if ok, transfer := p.tryCampaign("x", 4); ok || transfer {
		t.Error("a replica took over without a leadership transfer")
	}
	p.recordTransfer(3)
	if ok, transfer := p.tryCampaign("x", 5); ok || transfer {
		t.Error("a leadership transfer from term 3 was used in term 5")
	}
	if ok, transfer := p.tryCampaign("x", 4); !ok || !transfer {
		t.Error("a leadership transfer was rejected")
	}
	if p.acknowledge("a", 3) != 0 {
		t.Error("a promise is made to a leader after a campaign against it")
	}

	p = fresh()
	p.acknowledge("a", 5)
	if !p.beginVote("b", 6, true) {
		t.Error("a leadership transfer from the leader that holds the promise was rejected")
	}
}

// A restarted replica has forgotten its earlier promises not to vote, so it neither votes nor campaigns until they
// must have expired.
func TestNoVoteRightAfterRestart(t *testing.T) {
	clock := newManualClock()
	p := newVotePromises(clock, time.Second, false, newLease(clock, "x", false))
	if p.beginVote("b", 4, false) || p.mayPreVote("b", 4) {
		t.Error("a vote was granted right after startup")
	}
	if ok, _ := p.tryCampaign("x", 4); ok {
		t.Error("the replica campaigned right after startup")
	}
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if err := p.waitStartupGrace(ctx); !errors.Is(err, context.Canceled) {
		t.Errorf("waiting gave %v", err)
	}
	clock.advance(time.Second)
	if err := p.waitStartupGrace(t.Context()); err != nil {
		t.Error(err)
	}
	if !p.beginVote("b", 4, false) {
		t.Error("no vote was granted after the waiting period")
	}
}

// A leader is suspended until a new leader has acknowledged a write, and then resumes. The acknowledgements of its
// last heartbeats are still in its sockets. It must not take them as proof that it is still the leader (see "Leader
// reads" in DESIGN.md).
func TestSuspendedLeaderServesNoStaleRead(t *testing.T) {
	bubble.Test(t, testSuspendedLeaderServesNoStaleRead)
}

func testSuspendedLeaderServesNoStaleRead(t *testing.T) {
	// Long timeouts keep node a from noticing that it has lost contact with the others, as if its process had been
	// suspended.
	c := newTestCluster(t, 3, func(id object.NodeID, cfg *Config) {
		if id == "a" {
			cfg.Timing.Heartbeat, cfg.Timing.Election = 30*time.Second, 30*time.Second
		}
	})
	a := c.replicas["a"]
	c.add("x 1")
	old := func() (int64, error) {
		ctx, cancel := context.WithTimeout(t.Context(), 200*time.Millisecond)
		defer cancel()
		var v int64
		err := a.group.Read(ctx, func() (err error) { v, err = a.machine.read("x"); return err })
		return v, err
	}
	// Node a's long timeout also makes its heartbeats rare, so the others soon elect a new leader. Retry until a is
	// the leader and serves a read.
	poll.Until(t, "a to lead", func() bool {
		if !a.group.IsLeader() {
			_ = c.leader().group.TransferLeadership(t.Context(), "a")
			return false
		}
		v, err := old()
		return v == 1 && err == nil
	})
	thaw := c.net.freeze("a")
	b := c.leader("a")
	if _, err := b.group.Propose(t.Context(), []byte("x 1")); err != nil {
		t.Fatal(err)
	}
	if !a.group.IsLeader() {
		t.Error("the suspended leader already knows of its successor; the test is vacuous")
	}
	if v, err := old(); err == nil {
		t.Errorf("the old leader reads %d while it is suspended", v)
	}
	var wg sync.WaitGroup
	for range 50 {
		wg.Go(func() {
			if v, err := old(); err == nil && v != 2 {
				t.Errorf("the old leader reads %d after it resumed", v)
			}
		})
	}
	thaw()
	for range 50 {
		if v, err := old(); err == nil && v != 2 {
			t.Errorf("the old leader reads %d after it resumed", v)
		}
	}
	wg.Wait()
}

// A leader on the minority side of a network partition never serves a stale read. It stops serving reads instead.
func TestNetsplitLeader(t *testing.T) { bubble.Test(t, testNetsplitLeader) }

func testNetsplitLeader(t *testing.T) {
	c := newTestCluster(t, 3, nil)
	old := c.leader()
	c.add("x 1")
	c.net.split(old.id, true)
	other := c.leader(old.id)
	if _, err := other.group.Propose(t.Context(), []byte("x 1")); err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(t.Context(), time.Second)
	defer cancel()
	var v int64
	if err := old.group.Read(ctx, func() (err error) { v, err = old.machine.read("x"); return err }); err == nil {
		t.Errorf("the disconnected leader reads %d", v)
	}
	c.net.split(old.id, false)
	poll.Until(t, "the old leader to follow", func() bool { return old.group.AppliedIndex() >= other.group.AppliedIndex() })
	c.equal()
}

// A proposal on a disconnected leader reports an unknown outcome, never a wrong one.
func TestNetsplitProposal(t *testing.T) { bubble.Test(t, testNetsplitProposal) }

func testNetsplitProposal(t *testing.T) {
	c := newTestCluster(t, 3, nil)
	old := c.leader()
	c.add("x 1")
	c.net.split(old.id, true)
	_, err := old.group.Propose(t.Context(), []byte("x 10"))
	if !errors.Is(err, transport.ErrInterrupted) {
		t.Errorf("got %v, want ErrInterrupted", err)
	}
	c.net.split(old.id, false)
	if v := c.add("x 1"); v != 2 && v != 12 {
		t.Errorf("x is %d", v)
	}
	c.equal()
}

func TestReadsWithoutLease(t *testing.T) { bubble.Test(t, testReadsWithoutLease) }

func testReadsWithoutLease(t *testing.T) {
	c := newTestCluster(t, 3, func(_ object.NodeID, cfg *Config) { cfg.Timing.NoLease = true })
	for i := range 20 {
		c.add("x 1")
		var wg sync.WaitGroup
		for range 8 {
			wg.Go(func() {
				if v := c.get("x"); v != int64(i+1) {
					t.Errorf("read %d, want %d", v, i+1)
				}
			})
		}
		wg.Wait()
	}
}

func TestReadStale(t *testing.T) { bubble.Test(t, testReadStale) }

func testReadStale(t *testing.T) {
	c := newTestCluster(t, 3, nil)
	c.add("x 1")
	for _, r := range c.replicas {
		poll.Until(t, "a fresh replica", func() bool {
			var v int64
			err := r.group.ReadStale(time.Second, func() (err error) { v, err = r.machine.read("x"); return err })
			return err == nil && v == 1
		})
	}
	old := c.leader()
	var follower *replica
	for _, r := range c.replicas {
		if r != old {
			follower = r
		}
	}
	c.net.split(follower.id, true)
	poll.Until(t, "staleness", func() bool {
		return errors.Is(follower.group.ReadStale(50*time.Millisecond, func() error { return nil }), ErrStale)
	})
	if err := follower.group.ReadStale(time.Hour, func() error { return nil }); err != nil {
		t.Errorf("a read that allows an hour of staleness was rejected: %v", err)
	}
	c.net.split(follower.id, false)
}

// If a leadership transfer fails because the target never catches up, the leader keeps its lease, because no
// follower was told to start an election.
func TestLeaseSurvivesFailedLeadershipTransfer(t *testing.T) {
	bubble.Test(t, testLeaseSurvivesFailedLeadershipTransfer)
}

func testLeaseSurvivesFailedLeadershipTransfer(t *testing.T) {
	c := newStableLeaderCluster(t, nil)
	c.add("x 1")
	g := c.leader().group
	absent := c.follower()
	c.net.split(absent.id, true)
	c.add("x 1")
	term := g.raft.CurrentTerm()
	if err := g.TransferLeadership(t.Context(), absent.id); err == nil {
		t.Fatal("leadership was transferred to a disconnected follower")
	}
	poll.Until(t, "the lease", func() bool { return g.lease.isValid(term) })
}

// Followers count as up to date under a new leader even before that leader has written any command.
func TestReadStaleAfterAnElection(t *testing.T) { bubble.Test(t, testReadStaleAfterAnElection) }

func testReadStaleAfterAnElection(t *testing.T) {
	c := newStableLeaderCluster(t, nil)
	c.add("x 1")
	poll.Until(t, "another leader", func() bool {
		_ = c.replicas["a"].group.TransferLeadership(t.Context(), "b")
		return c.replicas["b"].group.IsLeader()
	})
	c.get("x") // wait for the new leader's barrier entry
	for _, id := range []object.NodeID{"a", "c"} {
		g := c.replicas[id].group.RaftGroup
		poll.Until(t, "its barrier", func() bool { return g.raft.CommitIndex() == c.replicas["b"].group.raft.CommitIndex() })
		now := time.Now()
		poll.Until(t, "a fresh replica", func() bool { return g.currentAsOf().After(now) })
	}
}

// A message without a commit index must not make a follower consider its state up to date.
func TestReadStaleNeedsTheCommitIndex(t *testing.T) { bubble.Test(t, testReadStaleNeedsTheCommitIndex) }

func testReadStaleNeedsTheCommitIndex(t *testing.T) {
	c := newStableLeaderCluster(t, nil)
	c.add("x 1")
	c.get("x") // wait for the leader's barrier entry
	c.add("x 1")
	leader, follower := c.leader(), c.follower()
	g := follower.group.RaftGroup
	poll.Until(t, "a fresh replica", func() bool { return g.ReadStale(time.Second, func() error { return nil }) == nil })
	c.net.split(follower.id, true)
	poll.Until(t, "staleness", func() bool {
		return errors.Is(g.ReadStale(50*time.Millisecond, func() error { return nil }), ErrStale)
	})
	last, err := g.logs.LastIndex()
	if err != nil {
		t.Fatal(err)
	}
	term := g.raft.CurrentTerm()
	b, err := encodeAppend(g.id, &raft.AppendEntriesRequest{Term: term, PrevLogEntry: last, PrevLogTerm: term}, maxAppendBytes)
	if err != nil {
		t.Fatal(err)
	}
	if _, b, err = groupOf(b); err != nil {
		t.Fatal(err)
	}
	before := time.Now()
	if _, err := g.transport.handleAppend(t.Context(), leader.group.member, b); err != nil {
		t.Fatal(err)
	}
	if g.currentAsOf().After(before) {
		t.Error("the state counts as up to date")
	}
	c.net.split(follower.id, false)
}

// TestReadsSeeWritesThroughFailures checks linearizability for one counter during node and network failures. A read
// on a leader or follower must see every write that was acknowledged or read before the read started.
func TestReadsSeeWritesThroughFailures(t *testing.T) {
	bubble.Test(t, testReadsSeeWritesThroughFailures)
}

func testReadsSeeWritesThroughFailures(t *testing.T) {
	const seed = 1 // fixed, so that failures come from code changes, not from chance
	rng := rand.New(rand.NewPCG(seed, 1))
	c := newTestCluster(t, 3, func(_ object.NodeID, cfg *Config) {
		cfg.Limits.SnapshotEntries, cfg.Limits.TrailingEntries, cfg.Limits.TrailingBytes = 200, 20, 1000
	})
	var acknowledged, attempted, seen, reads, followed, granted atomic.Int64
	var nodes sleeplock.RWMutex // write-locked while nodes are stopped or started
	ctx, cancel := context.WithCancel(t.Context())
	var wg sync.WaitGroup
	pick := func(n int) *replica { return c.replicas[c.peers[n%len(c.peers)]] }
	wg.Go(func() { // a single writer, so the counter only increases
		for n := 0; ctx.Err() == nil; n++ {
			nodes.RLock()
			attempted.Add(1)
			limited, stop := context.WithTimeout(ctx, time.Second)
			v, err := pick(n).group.Propose(limited, []byte("x 1"))
			stop()
			nodes.RUnlock()
			if err == nil {
				acknowledged.Store(v.(int64))
				n--
			} else {
				time.Sleep(time.Millisecond)
			}
			if v, ok := v.(int64); ok && v%8 == 0 {
				time.Sleep(2 * followerLeaseIdleTime) // pause so that followers can get leases
			}
		}
	})
	for i := range 3 {
		wg.Go(func() {
			for ctx.Err() == nil {
				nodes.RLock()
				r := pick(i)
				atLeast := max(acknowledged.Load(), seen.Load())
				var v int64
				limited, stop := context.WithTimeout(ctx, 500*time.Millisecond)
				read := func() (err error) { v, err = r.machine.read("x"); return err }
				err := r.group.ReadOnFollower(limited, read)
				if err == nil {
					followed.Add(1)
					if g := r.group.readLease.Load(); g != nil && time.Now().Before(g.until) {
						granted.Add(1)
					}
				} else {
					err = r.group.Read(limited, read)
				}
				stop()
				if err == nil {
					reads.Add(1)
					if v < atLeast || v > attempted.Load() {
						t.Errorf("node %s reads %d, %d was acknowledged or read before", r.id, v, atLeast)
					}
					for old := seen.Load(); v > old && !seen.CompareAndSwap(old, v); old = seen.Load() {
					}
				}
				nodes.RUnlock()
				time.Sleep(testLatency)
			}
		})
	}
	for range 12 {
		id := c.peers[rng.IntN(3)]
		pause := time.Duration(rng.IntN(600)) * time.Millisecond
		switch rng.IntN(4) {
		case 0:
			c.net.split(id, true)
			time.Sleep(pause)
			c.net.split(id, false)
		case 1:
			thaw := c.net.freeze(id)
			time.Sleep(pause)
			thaw()
		case 2:
			nodes.Lock()
			c.crash(id)
			c.start(id)
			nodes.Unlock()
		case 3:
			nodes.RLock()
			short, stop := context.WithTimeout(ctx, time.Second)
			_ = c.replicas[id].group.TransferLeadership(short, "")
			stop()
			nodes.RUnlock()
		}
		time.Sleep(time.Duration(rng.IntN(200)) * time.Millisecond)
	}
	cancel()
	wg.Wait()
	if v := c.get("x"); v < acknowledged.Load() || v > attempted.Load() {
		t.Errorf("at the end x is %d; %d was acknowledged", v, acknowledged.Load())
	}
	c.equal()
	t.Logf("%d writes, %d reads, %d of them on followers, about %d of these under a follower lease",
		acknowledged.Load(), reads.Load(), followed.Load(), granted.Load())
	if acknowledged.Load() == 0 || reads.Load() == 0 || granted.Load() == 0 {
		t.Error(fmt.Errorf("nothing was done"))
	}
}
