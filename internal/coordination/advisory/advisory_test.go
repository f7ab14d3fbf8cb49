package advisory

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/ssmr/ssmr/internal/coordination/deadlock"
	"github.com/ssmr/ssmr/internal/coordination/rowlocks"
	"github.com/ssmr/ssmr/internal/lib/elapsed/elapsedtest"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/internal/testhooks/bubble"
	"github.com/ssmr/ssmr/internal/testhooks/poll"
)

// eventTimeout is the timeout for events that must happen eventually.
const eventTimeout = 30 * time.Second

func key(n uint32) Key { return Key{Object: n} }

func try(t *testing.T, h *Holder, lock Lock) bool {
	t.Helper()
	granted, err := h.Try(t.Context(), lock)
	if err != nil {
		t.Fatal(err)
	}
	return granted
}

// TestPerRoleLockQuota checks that the sessions of one role can hold at most half of all locks, so that other roles
// can still acquire some.
func TestPerRoleLockQuota(t *testing.T) {
	c := startCluster(t, 0, "n1", "n2")
	greedy := []*Holder{c.locks["n1"].Open(1, 7), c.locks["n2"].Open(2, 7)}
	other := c.locks["n2"].Open(3, 8)
	defer other.Close()
	for i := range uint32(maxTestLocks / 2) {
		if !try(t, greedy[i%2], Lock{key(i), Shared}) {
			t.Fatalf("lock %d was not granted", i)
		}
	}
	for _, h := range greedy {
		defer h.Close()
		if _, err := h.Try(t.Context(), Lock{key(maxTestLocks), Shared}); pgerror.As(err) == nil || pgerror.As(err).Code != pgerror.OutOfMemory {
			t.Errorf("over the role's quota: %v, want 53200", err)
		}
	}
	if !try(t, other, Lock{key(maxTestLocks), Shared}) {
		t.Error("another role could not acquire a lock")
	}
}

// TestModes checks which lock modes are compatible. In each step, a session acquires (+) or releases (-) a shared
// (s) or exclusive (x) lock. A trailing ! means that the lock must not be granted.
func TestModes(t *testing.T) {
	for _, steps := range []string{
		"a+x b+x! b+s! a-x b+x a+s!",
		"a+s b+s c+x! a-s c+x! b-s c+x",
		"a+s a+x b+s! a-x b+s a+x! b-s a+x",
		"a+x a+s a-x b+s b+x! a-s b+x",
	} {
		t.Run(steps, func(t *testing.T) {
			c := startCluster(t, 0, "n1", "n2")
			sessions := map[byte]*Holder{}
			for i, name := range []byte("abc") {
				sessions[name] = c.locks[c.nodes[i%2]].Open(uint32(i), 0)
				defer sessions[name].Close()
			}
			for _, step := range strings.Fields(steps) {
				lock := Lock{key(1), Exclusive}
				if step[2] == 's' {
					lock.Mode = Shared
				}
				if step[1] == '-' {
					sessions[step[0]].Unlock(lock)
				} else if got, want := try(t, sessions[step[0]], lock), !strings.HasSuffix(step, "!"); got != want {
					t.Fatalf("%s: granted is %v", step, got)
				}
			}
		})
	}
}

// TestWaiting checks that a waiter gets the lock after it is released, and that a deadlock is reported.
func TestWaiting(t *testing.T) { bubble.Test(t, testWaiting) }

func testWaiting(t *testing.T) {
	c := startCluster(t, 0, "n1", "n2")
	a, b := c.locks["n1"].Open(1, 0), c.locks["n2"].Open(2, 0)
	defer a.Close()
	defer b.Close()
	one, two := Lock{key(1), Exclusive}, Lock{key(2), Exclusive}
	if !try(t, a, one) || !try(t, b, two) {
		t.Fatal("free locks were not granted")
	}
	ctx, cancel := context.WithTimeout(t.Context(), 100*time.Millisecond)
	defer cancel()
	if err := b.Lock(ctx, one); err == nil || ctx.Err() == nil {
		t.Fatalf("waiting ended with %v", err)
	}
	// The deadlock victim releases its lock so that the other session can proceed.
	wait := func(h *Holder, has, wants Lock) error {
		err := h.Lock(t.Context(), wants)
		if err != nil {
			h.Unlock(has)
		}
		return err
	}
	waited := make(chan error, 1)
	go func() { waited <- wait(b, two, one) }()
	err, other := wait(a, one, two), <-waited
	for _, err := range []error{err, other} {
		if e := pgerror.As(err); err != nil && (e == nil || e.Code != pgerror.DeadlockDetected) {
			t.Error(err)
		}
	}
	if err == nil && other == nil {
		t.Error("both sessions hold both locks")
	}
}

// If many sessions wait for one lock, each is reported as waiting only for the holder. This keeps the list of waits
// linear in the number of waiters.
func TestWaitListIsLinear(t *testing.T) {
	all, session := newSessions()
	const many = 1000
	all.acquire(session(1), Lock{key(1), Exclusive}, true)
	for n := range many {
		lock := Lock{key(1), Exclusive}
		if n%3 == 0 {
			lock.Mode = Shared
		}
		if all.acquire(session(2+n), lock, true) {
			t.Fatalf("session %d does not wait", n)
		}
	}
	if list := all.waits(); len(list) != many {
		t.Errorf("%d waits are listed", len(list))
	}
	all.drop(session(1))
	for n := range many {
		next := session(2 + n)
		if len(next.held) != 1 {
			t.Fatalf("session %d did not get the lock in queue order", n)
		}
		all.drop(next)
	}
	if locks := all.table.List(many); len(locks)+len(all.byID)+all.count > 0 {
		t.Errorf("%d locks and %d sessions are left", len(locks), len(all.byID))
	}
}

// newSessions returns an empty set, and a function that returns its sessions by number.
func newSessions() (*sessionSet, func(int) *session) {
	all := new(sessionSet)
	all.begin(1)
	return all, func(n int) *session { return all.get(object.TransactionID{Node: "n1", Sequence: uint64(n)}) }
}

// A session that is queued behind a waiter for a conflicting mode is reported as waiting for the holder that blocks
// that waiter.
func TestQueuedWaiterReportsHolder(t *testing.T) {
	all, session := newSessions()
	reader, writer, next := session(1), session(2), session(3)
	all.acquire(reader, Lock{key(1), Shared}, true)
	all.acquire(writer, Lock{key(1), Exclusive}, true)
	if all.acquire(next, Lock{key(1), Shared}, true) {
		t.Fatal("a shared request overtook a queued exclusive request")
	}
	got := all.waits()
	slices.SortFunc(got, func(a, b deadlock.Wait) int { return int(a.Waiter.Sequence) - int(b.Waiter.Sequence) })
	if want := []deadlock.Wait{{Waiter: writer.ID, Holder: reader.ID}, {Waiter: next.ID, Holder: reader.ID}}; !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}

// A holder does not queue behind the sessions that wait for it, and releasing one of its two modes wakes those that the other allows.
func TestHolderChangesMode(t *testing.T) {
	all, session := newSessions()
	shared, exclusive := Lock{key(1), Shared}, Lock{key(1), Exclusive}
	all.acquire(session(1), shared, true)
	all.acquire(session(2), exclusive, true)
	all.acquire(session(3), shared, true)
	if !all.acquire(session(1), exclusive, true) {
		t.Fatal("the only holder waits for the exclusive mode")
	}
	all.endWait(session(2))
	if session(3).has(shared) {
		t.Fatal("a shared lock was granted while another session held the exclusive one")
	}
	all.release(session(1), exclusive)
	if !session(3).has(shared) || !session(1).has(shared) {
		t.Errorf("the locks are %v, want two shared ones", all.list())
	}
}

// Each field of a key tells locks apart.
func TestDistinctKeysDoNotConflict(t *testing.T) {
	all, session := newSessions()
	for n, k := range []Key{{}, {Class: 1}, {Object: 1}, {Pair: true}, {Database: 1}} {
		if !all.acquire(session(1+n), Lock{k, Exclusive}, false) {
			t.Errorf("%+v is not free", k)
		}
	}
}

// Locks survive leader changes, and two sessions never hold the same exclusive lock at once.
func TestLeaderChanges(t *testing.T) { bubble.Test(t, testLeaderChanges) }

func testLeaderChanges(t *testing.T) {
	c := startCluster(t, 0, "n1", "n2", "n3")
	kept := c.locks["n2"].Open(1, 0)
	defer kept.Close()
	if !try(t, kept, Lock{key(0), Exclusive}) {
		t.Fatal("a free lock was not granted")
	}
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	var holders [3]atomic.Int32
	var running sync.WaitGroup
	for i := range 6 {
		running.Go(func() {
			random := rand.New(rand.NewPCG(1, uint64(i)))
			h := c.locks[c.nodes[i%3]].Open(uint32(10+i), 0)
			defer h.Close()
			for range 40 {
				n := 1 + random.IntN(2)
				lock := Lock{key(uint32(n)), Exclusive}
				if err := h.Lock(ctx, lock); err != nil {
					t.Error(err)
					return
				}
				if others := holders[n].Add(1); others > 1 {
					t.Errorf("%d sessions have lock %d", others, n)
				}
				holders[n].Add(-1)
				h.Unlock(lock)
			}
		})
	}
	done := make(chan struct{})
	go func() { running.Wait(); close(done) }()
	for i, over := 1, false; !over; i++ {
		select {
		case <-done:
			over = true
		case <-time.After(10 * time.Millisecond):
			c.elect(c.nodes[i%3])
		}
	}
	other := c.locks["n3"].Open(2, 0)
	defer other.Close()
	if try(t, other, Lock{key(0), Exclusive}) {
		t.Error("a lock did not survive the leader change")
	}
	kept.Unlock(Lock{key(0), Exclusive})
	if !try(t, other, Lock{key(0), Exclusive}) {
		t.Error("a released lock was not granted")
	}
}

// The locks of an unreachable node are granted to other sessions, but only after that node has terminated the
// sessions that held them.
func TestLostNode(t *testing.T) { bubble.Test(t, testLostNode) }

func testLostNode(t *testing.T) {
	c := startCluster(t, time.Second, "n1", "n2", "n3")
	lost, other := c.locks["n3"].Open(3, 0), c.locks["n2"].Open(2, 0)
	defer lost.Close()
	defer other.Close()
	lock := Lock{key(1), Exclusive}
	if !try(t, lost, lock) {
		t.Fatal("a free lock was not granted")
	}
	c.setDown("n3", true)
	ctx, cancel := context.WithTimeout(t.Context(), eventTimeout)
	defer cancel()
	if err := other.Lock(ctx, lock); err != nil {
		t.Fatal(err)
	}
	poll.Until(t, "the session on the unreachable node is terminated", func() bool { return c.wasEnded(3) })
	c.setDown("n3", false)
}

// The number of locks is limited, and closing a session releases its locks.
func TestLockLimit(t *testing.T) { bubble.Test(t, testLockLimit) }

func testLockLimit(t *testing.T) {
	c := startCluster(t, 0, "n1")
	h := c.locks["n1"].Open(1, 0)
	for i := range uint32(maxTestLocks) {
		if !try(t, h, Lock{key(i), Shared}) {
			t.Fatalf("lock %d was not granted", i)
		}
	}
	if _, err := h.Try(t.Context(), Lock{key(maxTestLocks), Shared}); pgerror.As(err) == nil || pgerror.As(err).Code != pgerror.OutOfMemory {
		t.Errorf("too many locks: %v", err)
	}
	h.Close()
	next := c.locks["n1"].Open(2, 0)
	defer next.Close()
	ctx, cancel := context.WithTimeout(t.Context(), eventTimeout)
	defer cancel()
	if err := next.Lock(ctx, Lock{key(7), Exclusive}); err != nil {
		t.Fatal(fmt.Errorf("after the session has ended: %w", err))
	}
}

// TestSuspendedNode simulates a node whose process is suspended for longer than the lease. Another session could have
// acquired and released the lock meanwhile, so the node must treat the lock as lost and terminate its session.
func TestSuspendedNode(t *testing.T) {
	t.Run("process", func(t *testing.T) { testSuspendedNode(t, time.Time.Add) })
	t.Run("machine", func(t *testing.T) {
		testSuspendedNode(t, func(at time.Time, d time.Duration) time.Time { return elapsedtest.AfterSuspension(t, at, d) })
	})
}

func testSuspendedNode(t *testing.T, shift func(time.Time, time.Duration) time.Time) {
	for _, first := range []string{"commit", "report", "lock"} {
		t.Run(first, func(t *testing.T) {
			c := startCluster(t, time.Hour, "a", "b")
			l := c.locks["b"]
			h := l.Open(1, 0)
			if err := h.Lock(t.Context(), Lock{Key{Object: 1}, Exclusive}); err != nil || !h.LocksIntact() {
				t.Fatal(err)
			}
			l.mu.Lock()
			l.lastContact = shift(l.lastContact, -l.cfg.Lease)
			l.mu.Unlock()
			if h.HasLease() {
				t.Error("a leader would accept a commit under the lock")
			}
			switch first {
			case "report":
				l.sendReport()
			case "lock":
				if err := h.Lock(t.Context(), Lock{Key{Object: 2}, Exclusive}); err != nil {
					t.Fatal(err)
				}
			}
			if h.LocksIntact() {
				t.Error("the lock is still reported as held")
			}
			l.Close()
			if !c.wasEnded(1) {
				t.Error("the session was not terminated")
			}
		})
	}
}

func TestDefaultLeaseLeavesMargin(t *testing.T) {
	cfg := startCluster(t, 0, "n1").locks["n1"].cfg
	if margin := cfg.Lease - cfg.nodeLease(); margin < rowlocks.LeaseMargin {
		t.Errorf("the margin is %s, want at least %s", margin, rowlocks.LeaseMargin)
	}
}

// TestLeaveEndsTheLease checks that a new leader does not wait for a node that has stopped cleanly.
func TestLeaveEndsTheLease(t *testing.T) { bubble.Test(t, testLeaveEndsTheLease) }

func testLeaveEndsTheLease(t *testing.T) {
	c := startCluster(t, time.Hour, "n1", "n2")
	lock, leaving, staying := Lock{key(1), Exclusive}, c.locks["n1"].Open(1, 0), c.locks["n2"].Open(2, 0)
	defer staying.Close()
	try(t, leaving, lock)
	leaving.Close()
	c.elect("n2")
	if err := c.locks["n1"].Leave(t.Context()); err != nil {
		t.Fatal(err)
	}
	c.setDown("n1", true)
	ctx, cancel := context.WithTimeout(t.Context(), eventTimeout)
	defer cancel()
	if err := staying.Lock(ctx, lock); err != nil {
		t.Errorf("could not acquire the lock of a node that has left: %v", err)
	}
}
