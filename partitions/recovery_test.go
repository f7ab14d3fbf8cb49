package partitions

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/internal/testhooks/bubble"
	"github.com/ssmr/ssmr/internal/testhooks/poll"
)

// pausedClock is a real-time clock that can be paused.
type pausedClock struct {
	mu     sync.Mutex // guards the fields below
	behind time.Duration
	pause  time.Time // the time to report while paused; zero while running
}

func (c *pausedClock) Now() time.Time {
	c.mu.Lock()
	defer c.mu.Unlock()
	if !c.pause.IsZero() {
		return c.pause
	}
	return time.Now().Add(-c.behind)
}

func (c *pausedClock) stop() {
	now := c.Now()
	c.mu.Lock()
	defer c.mu.Unlock()
	c.pause = now
}

func (c *pausedClock) resumeClock() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.behind, c.pause = time.Since(c.pause), time.Time{}
}

// A coordinator dies at each step of a transaction over two partitions. The participants' leaders recover the
// transaction, and it either commits in both partitions or in neither.
func TestRecoveryAtEachStep(t *testing.T) { bubble.Test(t, testRecoveryAtEachStep) }

func testRecoveryAtEachStep(t *testing.T) {
	clock := new(pausedClock) // delays recovery until each case is set up
	nodes := newClusterOf(t, 3, 2, func(c *Config) { c.RecoverAfter, c.Clock = 200*time.Millisecond, clock })
	fill(t, nodes[0].client, 2, 1)
	c := nodes[0].client
	parts := []object.PartitionID{1, 2}
	sequence := uint64(0)
	total := int64(0)
	for _, one := range []struct {
		what              string
		prepared, partial []object.PartitionID
		finalized         []object.PartitionID
		commits           bool
	}{
		{what: "nothing"},
		{what: "one prepared", prepared: parts[:1]},
		{what: "the other prepared", prepared: parts[1:]},
		{what: "one prepared, one partly", prepared: parts[:1], partial: parts[1:]},
		{what: "partly prepared", partial: parts},
		{what: "both prepared", prepared: parts, commits: true},
		{what: "one notified of the commit", prepared: parts, finalized: parts[:1], commits: true},
		{what: "the other notified of the commit", prepared: parts, finalized: parts[1:], commits: true},
		{what: "both notified, before Forget", prepared: parts, finalized: parts, commits: true},
	} {
		for _, gone := range []object.TransactionID{
			{Node: nodes[1].id, Incarnation: 0}, // an earlier incarnation of a live node
			{Node: nodes[1].id, Incarnation: 1}, // a live coordinator that has given up
		} {
			sequence++
			gone.Sequence = 1_000_000 + sequence
			prepare := func(p object.PartitionID, more bool) {
				outcome, err := c.Execute(testContext(t), p, &command.Prepare{
					Transaction: gone, Participants: parts, More: more, Part: command.TransactionPart{Writes: []*command.Write{addTo(1000*int(p), 1)}},
				})
				if vote, ok := outcome.(*command.Vote); err != nil || !ok || !vote.Yes() {
					t.Fatalf("%s: %v %+v", one.what, err, outcome)
				}
			}
			clock.stop()
			for _, p := range one.prepared {
				prepare(p, false)
			}
			for _, p := range one.partial {
				prepare(p, true)
			}
			for _, p := range one.finalized {
				if _, err := c.Execute(testContext(t), p, &command.Finalize{Commit: []object.TransactionID{gone}}); err != nil {
					t.Fatal(err)
				}
			}
			clock.resumeClock()
			if one.commits {
				total++
			}
			// Reads wait until the transaction is decided.
			if a, b := valueOf(t, c, 1, 1000), valueOf(t, c, 2, 2000); a != total || b != total {
				t.Fatalf("%s: %d and %d, want %d", one.what, a, b, total)
			}
			checkNoLeftovers(t, nodes, 2)
		}
	}
}

// Recovery leaves a transaction alone while its coordinator still knows it.
func TestRecoverySkipsLiveCoordinator(t *testing.T) { bubble.Test(t, testRecoverySkipsLiveCoordinator) }

func testRecoverySkipsLiveCoordinator(t *testing.T) {
	nodes := newClusterOf(t, 3, 2, func(c *Config) { c.RecoverAfter = 50 * time.Millisecond })
	fill(t, nodes[0].client, 2, 1)
	c := nodes[1].client
	x := c.newCoordinator(context.Background(), []object.PartitionID{1, 2}, nil)
	x.states = nil
	x.register()
	if _, err := c.Execute(testContext(t), 1, &command.Prepare{
		Transaction: x.id, Participants: x.participants, Part: command.TransactionPart{Writes: []*command.Write{addTo(1000, 1)}},
	}); err != nil {
		t.Fatal(err)
	}
	state := func() command.TransactionState {
		ctx, cancel := context.WithTimeout(context.Background(), time.Second)
		defer cancel()
		for _, one := range c.Transactions(ctx, []object.PartitionID{1}) {
			if one.ID == x.id && one.Age > 500*time.Millisecond {
				return one.State
			}
		}
		return command.TransactionUnknown
	}
	poll.Until(t, "the leader to have it for ten times RecoverAfter", func() bool { return state() == command.TransactionPrepared })
	x.unregister()
	checkNoLeftovers(t, nodes, 2)
	if got := valueOf(t, c, 1, 1000); got != 0 {
		t.Errorf("%d after an abort", got)
	}
	poll.Until(t, "the recovery to be counted", func() bool {
		return slices.ContainsFunc(nodes, func(n *node) bool { return n.client.counters.recovered.Load() > 0 })
	})
}

// Row locks are released when their session ends or its node fails.
func TestLocksAreReleasedWithSession(t *testing.T) { bubble.Test(t, testLocksAreReleasedWithSession) }

func testLocksAreReleasedWithSession(t *testing.T) {
	nodes := newClusterOf(t, 3, 1, func(c *Config) { c.RecoverAfter = 200 * time.Millisecond })
	fill(t, nodes[0].client, 1, 3)
	leader := leaderOf(t, nodes)
	var others []*node
	for _, n := range nodes {
		if n != leader {
			others = append(others, n)
		}
	}
	c := others[0].client
	// A session ends without notifying the leader.
	owner := c.NewTransaction()
	mustLock(t, c, owner, 1, 1000)
	c.lockOwners.mu.Lock()
	delete(c.lockOwners.locked, owner.Sequence)
	c.lockOwners.mu.Unlock()
	if r, err := leader.client.Write(testContext(t), 1, addTo(1000, 1)); err != nil || r.Affected != 1 {
		t.Fatalf("%v %+v", err, r)
	}
	if _, err := c.Lock(testContext(t), 1, lockOf(owner, 1001)); err == nil {
		t.Fatal("a closed session acquired a lock")
	}
	// A live session keeps its locks.
	kept, other := c.NewTransaction(), others[1].client.NewTransaction()
	mustLock(t, c, kept, 1, 1001)
	fails := lockOf(other, 1001)
	fails.Wait = command.LockFails
	skips := lockOf(other, 1001)
	skips.Wait, skips.IDs = command.LockSkips, append(skips.IDs, idOf(1002))
	poll.Until(t, "the leader to have queried the coordinator several times", func() bool {
		ctx, cancel := context.WithTimeout(context.Background(), time.Second)
		defer cancel()
		list := c.Transactions(ctx, []object.PartitionID{1})
		return len(list) == 1 && list[0].Age > 5*200*time.Millisecond
	})
	if g, err := others[1].client.Lock(testContext(t), 1, fails); err != nil || g.Err == nil || g.Err.Code != pgerror.LockNotAvailable {
		t.Fatalf("%v %+v", err, g)
	}
	if g, err := others[1].client.Lock(testContext(t), 1, skips); err != nil || g.Err != nil || len(g.Skipped) != 1 || g.Skipped[0] != 0 {
		t.Fatalf("%v %+v", err, g)
	}
	others[1].client.Unlock(other)
	// The session's node is cut off from the network.
	others[0].transport.SetStalled(true)
	if r, err := leader.client.Write(testContext(t), 1, addTo(1001, 1)); err != nil || r.Affected != 1 {
		t.Fatalf("%v %+v", err, r)
	}
	others[0].transport.SetStalled(false)
	checkNoLeftovers(t, []*node{leader}, 1)
}

// A NOWAIT or SKIP LOCKED request still waits for a planned leadership transfer to finish, because the transfer
// would lose its lock.
func TestNoWaitWaitsForLeadershipTransfer(t *testing.T) {
	bubble.Test(t, testNoWaitWaitsForLeadershipTransfer)
}

func testNoWaitWaitsForLeadershipTransfer(t *testing.T) {
	nodes := newClusterOf(t, 3, 1, nil)
	fill(t, nodes[0].client, 1, 1)
	table := must(leaderOf(t, nodes).service.replica(1)).locks
	for _, wait := range []command.LockWaitPolicy{command.LockFails, command.LockSkips} {
		c, asked := nodes[0].client, make(chan *command.LockResponse, 1)
		request := lockOf(c.NewTransaction(), 1000)
		request.Wait = wait
		<-table.Drain()
		go func() { asked <- must(c.Lock(testContext(t), 1, request)) }()
		select {
		case <-asked:
			t.Fatal("a lock was granted just before it would be lost")
		case <-time.After(20 * time.Millisecond):
		}
		table.Resume()
		if answer := <-asked; answer.Err != nil || len(answer.Skipped) > 0 {
			t.Fatalf("%+v", answer)
		}
		c.Unlock(request.Owner)
	}
}

// A node that dies while it coordinates transactions leaves no locks and no partly committed transactions behind.
func TestCoordinatorNodeFailure(t *testing.T) { bubble.Test(t, testCoordinatorNodeFailure) }

func testCoordinatorNodeFailure(t *testing.T) {
	nodes := newClusterOf(t, 4, 2, func(c *Config) { c.RecoverAfter = 200 * time.Millisecond })
	fill(t, nodes[0].client, 2, 8)
	dying := nodes[3]
	stop := make(chan struct{})
	var clients sync.WaitGroup
	for i := range 8 {
		clients.Go(func() {
			for {
				select {
				case <-stop:
					return
				default:
				}
				ctx, cancel := context.WithTimeout(context.Background(), 500*time.Millisecond)
				_, _ = dying.client.Transact(ctx, transactionOf(addTo(1000+i%4, -1), addTo(2000+i%3, 1)))
				cancel()
			}
		})
	}
	poll.Until(t, "some transactions", func() bool { return dying.client.counters.severalPartitions.Load() > 200 })
	dying.transport.SetStalled(true)
	close(stop)
	clients.Wait()
	poll.Until(t, "all to be decided", func() bool {
		ctx, cancel := context.WithTimeout(context.Background(), time.Second)
		defer cancel()
		for _, one := range nodes[0].client.Transactions(ctx, []object.PartitionID{1, 2}) {
			if one.State != command.TransactionCommitted { // kept while the coordinator may still ask
				return false
			}
		}
		return ctx.Err() == nil
	})
	if !sumOf(t, nodes[0].client, 2) {
		t.Error("no snapshot")
	}
	dying.transport.SetStalled(false)
	checkNoLeftovers(t, nodes[:3], 2)
}

func TestMalformedCallsAreRejected(t *testing.T) { bubble.Test(t, testMalformedCallsAreRejected) }

func testMalformedCallsAreRejected(t *testing.T) {
	n := newCluster(t, 1, nil)[0]
	for _, method := range []uint16{methodEvaluate, methodValidate, methodPin, methodRelease, methodArrived, methodTransactions, methodCoordinatorStatus} {
		for _, req := range [][]byte{nil, {0}, {1, 200}, {1, 1}, {2, 1, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff}, []byte(fmt.Sprint(method))} {
			answer, err := n.transport.Call(testContext(t), n.id, method, req)
			if err == nil && !(method == methodCoordinatorStatus && req != nil && req[0] == 0) && !(method == methodTransactions && len(req) == 2) && len(req) > 0 && req[0] != 0 {
				t.Errorf("method %x accepted %x: %x", method, req, answer)
			}
		}
	}
	for _, x := range []*command.Transaction{
		{Parts: []command.ParticipantPart{{}}},
		{Parts: []command.ParticipantPart{{Partition: 1}, {Partition: 1}}},
		{Parts: []command.ParticipantPart{{Partition: 1, Part: command.TransactionPart{Effects: []command.Effect{{Kind: 9}}}}}},
	} {
		if _, err := n.client.Transact(testContext(t), x); err == nil {
			t.Errorf("%+v was executed", x)
		}
	}
}
