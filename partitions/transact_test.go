package partitions

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"sync"
	"testing"
	"time"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/internal/testhooks/bubble"
	"github.com/ssmr/ssmr/internal/testhooks/poll"
	"github.com/ssmr/ssmr/internal/transport"
)

// addTo returns an update that adds amount to one object and returns the new value.
func addTo(id int, amount int64) *command.Write {
	w := incrementOf(id)
	w.PushdownExpr = command.EncodePushdownExpr(&command.PushdownExpr{
		Set: []command.Assignment{{Column: 1, Value: must(expr.NewOperator("+", columnN, expr.NewConst(datum.NewInt(amount), datum.Int4)))}},
		// Balances may become negative, so the test's writes never fail.
		Project: []expr.Expr{columnN},
	})
	return w
}

// transactionOf returns a transaction with one Write in each of the partitions 1, 2, and so on. A nil Write skips
// its partition.
func transactionOf(writes ...*command.Write) *command.Transaction {
	x := &command.Transaction{}
	for i, w := range writes {
		if w != nil {
			x.Parts = append(x.Parts, command.ParticipantPart{Partition: object.PartitionID(i + 1), Part: command.TransactionPart{Writes: []*command.Write{w}}})
		}
	}
	return x
}

func mustTransact(t testing.TB, c *Client, x *command.Transaction) []*command.Vote {
	t.Helper()
	votes, err := c.Transact(testContext(t), x)
	if err != nil {
		t.Fatal(err)
	}
	for i, v := range votes {
		if !v.Yes() {
			t.Fatalf("vote %d: %+v %+v %+v", i, v.Rejection, v.Err, v.Conflict)
		}
	}
	return votes
}

func valueOf(t testing.TB, c *Client, p object.PartitionID, id int) int64 {
	t.Helper()
	for {
		chunk, err := c.Read(testContext(t), p, pointRead(id))
		if err != nil {
			t.Fatal(err)
		}
		if chunk.Rejection != nil && chunk.Rejection.Reason == command.NotArrived {
			continue
		}
		return number(t, chunk.Rows)
	}
}

// fill creates n objects in each partition. The ids in partition p start at 1000*p.
func fill(t testing.TB, c *Client, partitions, n int) {
	t.Helper()
	for p := 1; p <= partitions; p++ {
		ids := rangeOf(n)
		for i := range ids {
			ids[i] += 1000 * p
		}
		if r, err := c.Write(testContext(t), object.PartitionID(p), createOf(10, ids...)); err != nil || r.Err != nil || r.Rejection != nil {
			t.Fatalf("%v %+v", err, r)
		}
	}
}

func TestTransactAllOrNothing(t *testing.T) {
	eachLayout(t, testTransactAllOrNothing)
}

func testTransactAllOrNothing(t *testing.T, groups layout) {
	nodes := newClusterIn(t, 3, 3, groups, nil)
	fill(t, nodes[0].client, 3, 2)
	for i, n := range nodes {
		votes := mustTransact(t, n.client, transactionOf(addTo(1000, -1), addTo(2000, 1), addTo(3000, 2)))
		if got := number(t, votes[1].Results[0].Rows); got != int64(i+1) {
			t.Fatalf("returned %d", got)
		}
		for _, reader := range nodes {
			if a, b := valueOf(t, reader.client, 1, 1000), valueOf(t, reader.client, 3, 3000); a != -int64(i+1) || b != 2*int64(i+1) {
				t.Fatalf("node %s reads %d and %d after %d transactions", reader.id, a, b, i+1)
			}
		}
	}
	// A transaction that fails or is rejected leaves nothing behind in any partition.
	zero := addTo(2000, 1)
	zero.PushdownExpr = command.EncodePushdownExpr(&command.PushdownExpr{Set: []command.Assignment{{Column: 1,
		Value: must(expr.NewOperator("/", columnN, expr.NewConst(datum.NewInt(0), datum.Int4)))}}})
	votes, err := nodes[1].client.Transact(testContext(t), transactionOf(addTo(1000, 1), zero, addTo(3000, 1)))
	if err != nil || votes[1].Err == nil || votes[1].Err.Code != "22012" {
		t.Fatalf("%v %+v", err, votes)
	}
	elsewhere := addTo(2999, 1)
	elsewhere.Targets[0].Version = 0
	votes, err = nodes[2].client.Transact(testContext(t), transactionOf(addTo(1000, 1), elsewhere))
	if err != nil || votes[1].Rejection == nil || votes[1].Rejection.Reason != command.WrongPartition {
		t.Fatalf("%v %+v", err, votes)
	}
	if a, b := valueOf(t, nodes[0].client, 1, 1000), valueOf(t, nodes[0].client, 3, 3000); a != -3 || b != 6 {
		t.Fatalf("%d and %d are left", a, b)
	}
	// If a validated object has changed, the conflict names that object.
	x := transactionOf(addTo(1000, 1), nil, addTo(3000, 1))
	x.Parts[1].Part.Tables = []command.TableVersion{{Table: testTable, Schema: schemaVersion}}
	x.Parts[1].Part.Effects = []command.Effect{{Target: command.Target{ID: idOf(3001), Version: 10}, Revision: 1}}
	votes, err = nodes[0].client.Transact(testContext(t), x)
	if err != nil || votes[1].Conflict == nil || votes[1].Conflict.ID != idOf(3001) {
		t.Fatalf("%v %+v", err, votes[1])
	}
	if got := valueOf(t, nodes[0].client, 1, 1000); got != -3 {
		t.Fatalf("%d is left", got)
	}
	checkNoLeftovers(t, nodes, 3)
}

// checkNoLeftovers waits until no partition has any transaction record or lock.
func checkNoLeftovers(t testing.TB, nodes []*node, partitions int) {
	t.Helper()
	list := make([]object.PartitionID, partitions)
	for i := range list {
		list[i] = object.PartitionID(i + 1)
	}
	poll.Until(t, "all transactions to be forgotten", func() bool {
		ctx, cancel := context.WithTimeout(context.Background(), time.Second)
		defer cancel()
		for _, one := range nodes[0].client.inspect(ctx, list, true) {
			if len(one.Transactions) > 0 || len(one.Locks) > 0 {
				return false
			}
		}
		return ctx.Err() == nil
	})
}

// All nodes transfer money between a few accounts while leaders change. Each transfer takes effect once in both
// partitions, and every snapshot sees the same sum.
func TestTransfersThroughLeaderChanges(t *testing.T) {
	eachLayout(t, testTransfersThroughLeaderChanges)
}

func testTransfersThroughLeaderChanges(t *testing.T, groups layout) {
	nodes := newClusterIn(t, 3, 2, groups, func(c *Config) { c.RecoverAfter = 500 * time.Millisecond })
	const accounts, clients, each = 3, 6, 30
	fill(t, nodes[0].client, 2, accounts)
	stop := make(chan struct{})
	var background sync.WaitGroup
	background.Go(func() { disturb(t, nodes, stop) })
	var snapshots int
	background.Go(func() {
		for {
			select {
			case <-stop:
				return
			default:
			}
			if sumOf(t, nodes[snapshots%3].client, 2) {
				snapshots++
			}
		}
	})
	moved := make([][2 * accounts]int64, clients)
	var wg sync.WaitGroup
	for i := range clients {
		wg.Go(func() {
			random := rand.New(rand.NewPCG(7, uint64(i)))
			for range each {
				a, b, amount := random.IntN(accounts), random.IntN(accounts), random.Int64N(100)
				votes, err := nodes[i%3].client.Transact(testContext(t), transactionOf(addTo(1000+a, -amount), addTo(2000+b, amount)))
				if err != nil || !votes[0].Yes() || !votes[1].Yes() {
					t.Errorf("transfer: %v %+v", err, votes)
					return
				}
				moved[i][a] -= amount
				moved[i][accounts+b] += amount
			}
		})
	}
	wg.Wait()
	close(stop)
	background.Wait()
	for i := range 2 * accounts {
		want := int64(0)
		for c := range moved {
			want += moved[c][i]
		}
		p := i/accounts + 1
		if got := valueOf(t, nodes[0].client, object.PartitionID(p), 1000*p+i%accounts); got != want {
			t.Errorf("account %d of partition %d has %d, want %d", i%accounts, p, got, want)
		}
	}
	t.Logf("%d snapshots, counters %v", snapshots, nodes[0].client.Counters())
	checkNoLeftovers(t, nodes, 2)
}

// disturb alternates between transferring leadership and cutting a node off, until stop is closed. It waits for all
// partitions to respond before each fault.
func disturb(t *testing.T, nodes []*node, stop chan struct{}) {
	for i := 0; ; i++ {
		select {
		case <-stop:
			return
		case <-time.After(150 * time.Millisecond):
		}
		for p := range object.PartitionID(2) {
			_, _ = nodes[0].client.Read(testContext(t), p+1, pointRead(1))
		}
		n := nodes[i%3]
		if i%2 == 0 {
			r, _ := n.service.replica(object.PartitionID(1 + i/2%2))
			ctx, cancel := context.WithTimeout(context.Background(), time.Second)
			_ = r.group.(interface {
				TransferLeadership(context.Context, object.NodeID) error
			}).TransferLeadership(ctx, "")
			cancel()
			continue
		}
		n.transport.SetStalled(true)
		time.Sleep(300 * time.Millisecond)
		n.transport.SetStalled(false)
	}
}

// sumOf checks that all values in one snapshot add up to 0. It returns false if it could not read a snapshot.
func sumOf(t testing.TB, c *Client, partitions int) bool {
	list := make([]object.PartitionID, partitions)
	for i := range list {
		list[i] = object.PartitionID(i + 1)
	}
	ctx, cancel := context.WithTimeout(context.Background(), 5*time.Second)
	defer cancel()
	s, err := c.Snapshot(ctx, list)
	if err != nil {
		if e := pgerror.As(err); e == nil || e.Code != "40001" {
			t.Errorf("snapshot: %v", err)
		}
		return false
	}
	defer s.Close()
	sum, err := readSum(ctx, s, list)
	if err != nil {
		if e := pgerror.As(err); e == nil || e.Code != "40001" {
			t.Errorf("read of a snapshot: %v", err)
		}
		return false
	}
	if sum != 0 {
		t.Errorf("a snapshot has the sum %d", sum)
	}
	return true
}

func readSum(ctx context.Context, s *Snapshot, list []object.PartitionID) (sum int64, err error) {
	for _, p := range list {
		q := scanRead()
		q.ChunkBytes = 0
		q.PushdownExpr = command.EncodePushdownExpr(&command.PushdownExpr{Project: []expr.Expr{columnN}})
		chunk, err := s.Read(ctx, p, q)
		if err != nil {
			return 0, err
		}
		if chunk.Rejection != nil || chunk.Err != nil || !chunk.Cursor.IsZero() {
			return 0, fmt.Errorf("partition %d: %+v", p, chunk)
		}
		for _, row := range chunk.Rows {
			v, err := datum.DecodeTuple(row, nil)
			if err != nil {
				return 0, err
			}
			sum += v[0].Int()
		}
	}
	return sum, nil
}

// A Write with more targets than fit in one log entry is still atomic.
func TestLargeWrites(t *testing.T) { bubble.Test(t, testLargeWrites) }

func testLargeWrites(t *testing.T) {
	nodes := newClusterOf(t, 3, 1, nil)
	c, n := nodes[1].client, 2*oneEntryTargets
	ids := rangeOf(2*n - 1)
	first, err := c.Write(testContext(t), 1, createOf(10, ids[n-1:]...))
	if err != nil || first.Err != nil || first.Rejection != nil || first.Affected != int64(n) {
		t.Fatalf("%v %+v", err, first)
	}
	second, err := c.Write(testContext(t), 1, createOf(10, ids[:n]...)) // the last object already exists
	if err != nil || second.Err == nil || second.Err.Code != "23505" {
		t.Fatalf("%v %+v", err, second)
	}
	alone, err := c.Write(testContext(t), 1, createOf(10, 0))
	if err != nil || alone.Affected != 1 {
		t.Fatalf("the first object of a failed Write exists: %v %+v", err, alone)
	}
	checkNoLeftovers(t, nodes, 1)
}

// A command that waits for a lock is canceled when its caller's context ends, and the error reports that it had no
// effect.
func TestCancelWhileWaitingForLock(t *testing.T) { bubble.Test(t, testCancelWhileWaitingForLock) }

func testCancelWhileWaitingForLock(t *testing.T) {
	nodes := newClusterOf(t, 3, 2, nil)
	fill(t, nodes[0].client, 2, 2)
	holder, c := nodes[0].client, nodes[1].client
	owner := holder.NewTransaction()
	mustLock(t, holder, owner, 2, 2000)
	timeout := pgerror.New(pgerror.LockNotAvailable, "canceling statement due to lock timeout")
	soon := func() (context.Context, context.CancelFunc) {
		return context.WithTimeoutCause(context.Background(), 100*time.Millisecond, timeout)
	}
	for what, f := range map[string]func(context.Context) error{
		"write": func(ctx context.Context) error { _, err := c.Write(ctx, 2, addTo(2000, 1)); return err },
		"transaction of one partition": func(ctx context.Context) error {
			_, err := c.Transact(ctx, transactionOf(nil, addTo(2000, 1)))
			return err
		},
		"transaction of two": func(ctx context.Context) error {
			_, err := c.Transact(ctx, transactionOf(addTo(1000, 1), addTo(2000, 1)))
			return err
		},
		"lock": func(ctx context.Context) error {
			other := c.NewTransaction()
			defer c.Unlock(other)
			_, err := c.Lock(ctx, 2, lockOf(other, 2000))
			return err
		},
	} {
		ctx, cancel := soon()
		err := f(ctx)
		cancel()
		if !errors.Is(err, timeout) {
			t.Errorf("%s: %v", what, err)
		}
	}
	// The owner's commit is not blocked by its own locks, and releases them.
	x := transactionOf(addTo(1000, 5), addTo(2000, 5))
	x.Owner = owner
	var waiting sync.WaitGroup
	waiting.Go(func() { mustTransact(t, c, transactionOf(addTo(1000, 1), addTo(2000, 1))) })
	waiting.Go(func() {
		if r, err := c.Write(testContext(t), 2, addTo(2000, 1)); err != nil || r.Affected != 1 {
			t.Errorf("%v %+v", err, r)
		}
	})
	mustTransact(t, holder, x)
	waiting.Wait()
	holder.Unlock(owner)
	if a, b := valueOf(t, c, 1, 1000), valueOf(t, c, 2, 2000); a != 6 || b != 7 {
		t.Errorf("%d and %d", a, b)
	}
	checkNoLeftovers(t, nodes, 2)
}

func lockOf(owner object.TransactionID, id int) *command.LockRequest {
	return &command.LockRequest{Owner: owner, Mode: command.ForUpdate, IDs: []object.ID{idOf(id)}}
}

func mustLock(t testing.TB, c *Client, owner object.TransactionID, p object.PartitionID, id int) {
	t.Helper()
	g, err := c.Lock(testContext(t), p, lockOf(owner, id))
	if err != nil || g.Err != nil || g.Grant == (command.LockGrant{}) {
		t.Fatalf("lock: %v %+v", err, g)
	}
}

// If two sessions wait for each other, one fails with a deadlock error and the other continues.
func TestDeadlock(t *testing.T) { bubble.Test(t, testDeadlock) }

func testDeadlock(t *testing.T) {
	nodes := newClusterOf(t, 3, 2, nil)
	fill(t, nodes[0].client, 2, 1)
	a, b := nodes[0].client, nodes[1].client
	ownerA, ownerB := a.NewTransaction(), b.NewTransaction()
	mustLock(t, a, ownerA, 1, 1000)
	mustLock(t, b, ownerB, 2, 2000)
	errs := make(chan error, 2)
	var wg sync.WaitGroup
	for _, one := range []struct {
		c     *Client
		owner object.TransactionID
		p     object.PartitionID
		id    int
	}{{a, ownerA, 2, 2000}, {b, ownerB, 1, 1000}} {
		wg.Go(func() {
			a, err := one.c.Lock(testContext(t), one.p, lockOf(one.owner, one.id))
			if err == nil && a.Err != nil {
				err = a.Err
			}
			one.c.Unlock(one.owner)
			errs <- err
		})
	}
	wg.Wait()
	lost := 0
	for range 2 {
		err := <-errs
		if e := pgerror.As(err); e != nil && e.Code == pgerror.DeadlockDetected {
			lost++
		} else if err != nil {
			t.Error(err)
		}
	}
	if lost != 1 {
		t.Errorf("%d sessions got a deadlock error", lost)
	}
	checkNoLeftovers(t, nodes, 2)
}

// A statement that has yielded too often wins a deadlock across Raft groups, even if it is the younger one. Until
// then it yields, even if it is the older one.
func TestDeadlockVictimSelection(t *testing.T) { bubble.Test(t, testDeadlockVictimSelection) }

func testDeadlockVictimSelection(t *testing.T) {
	nodes := newClusterOf(t, 1, 2, nil)
	c := nodes[0].client
	fill(t, c, 2, 1)
	for _, yields := range []bool{false, true} {
		loser, winner := c.newOwner(map[bool]uint64{true: seniorBit}[yields]), c.newOwner(seniorBit)
		mustLock(t, c, loser, 1, 1000)
		mustLock(t, c, winner, 2, 2000)
		var wg sync.WaitGroup
		wg.Go(func() {
			if a, err := c.lock(testContext(t), 2, lockOf(loser, 2000), yields); err != nil || a.Err == nil || a.Err.Code != pgerror.DeadlockDetected {
				t.Errorf("yields %v: the expected victim got %v %+v", yields, err, a)
			}
			c.Unlock(loser)
		})
		if a, err := c.Lock(testContext(t), 1, lockOf(winner, 1000)); err != nil || a.Err != nil {
			t.Errorf("yields %v: the expected survivor got %v %+v", yields, err, a)
		}
		c.Unlock(winner)
		wg.Wait()
	}
	checkNoLeftovers(t, nodes, 2)
}

// delayedResponses is a Network that delays every response.
type delayedResponses struct {
	Network
	after time.Duration
}

func (n delayedResponses) Call(ctx context.Context, to object.NodeID, method uint16, req []byte) ([]byte, error) {
	answer, err := n.Network.Call(ctx, to, method, req)
	select {
	case <-time.After(n.after):
		return answer, err
	case <-ctx.Done():
		return nil, fmt.Errorf("%w: %w", transport.ErrInterrupted, ctx.Err())
	}
}

// The lock timeout does not cancel a command that is slow but is not waiting for a lock. A part may take long, and
// canceling it would lose its result.
func TestLockTimeoutIgnoresSlowCommands(t *testing.T) {
	bubble.Test(t, testLockTimeoutIgnoresSlowCommands)
}

func testLockTimeoutIgnoresSlowCommands(t *testing.T) {
	nodes := newClusterOf(t, 1, 1, nil)
	fill(t, nodes[0].client, 1, 1)
	c, err := NewClient(ClientConfig{
		Incarnation: 2, GracePeriod: time.Millisecond, Replicas: func(object.PartitionID) []object.NodeID { return []object.NodeID{"a"} },
	}, delayedResponses{nodes[0].transport, 150 * time.Millisecond}, nil)
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	body := &command.Prepare{
		Transaction: c.NewTransaction(), Participants: []object.PartitionID{1}, Wait: true, Part: transactionOf(addTo(1000, 1)).Parts[0].Part,
	}
	outcome, err := c.sendWithLockTimeout(testContext(t), 1, 20*time.Millisecond, body)
	if vote, ok := outcome.(*command.Vote); err != nil || !ok || !vote.Yes() {
		t.Fatalf("%v %+v", err, outcome)
	}
	if got := valueOf(t, nodes[0].client, 1, 1000); got != 1 {
		t.Fatalf("the object has %d", got)
	}
}

// The lock timeout does not cancel a part that the leader evaluates and stages in several steps.
func TestLockTimeoutIgnoresStaging(t *testing.T) { bubble.Test(t, testLockTimeoutIgnoresStaging) }

func testLockTimeoutIgnoresStaging(t *testing.T) {
	c := newClusterOf(t, 1, 1, nil)[0].client
	mustWrite(t, c, createOf(10, rangeOf(3*maxStagedChanges)...))
	all := addTo(0, 1)
	all.Targets, all.Spans = nil, scanRead().Spans
	outcome, err := c.sendWithLockTimeout(testContext(t), 1, time.Microsecond, &command.Prepare{
		Transaction: c.NewTransaction(), Participants: []object.PartitionID{1, 2}, Wait: true, Part: transactionOf(all).Parts[0].Part,
	})
	if vote, ok := outcome.(*command.Vote); err != nil || !ok || !vote.Yes() {
		t.Fatalf("%v %+v", err, outcome)
	}
}

// A canceled statement returns immediately, without waiting for its locks to be released.
func TestCanceledStatementsReturnImmediately(t *testing.T) {
	bubble.Test(t, testCanceledStatementsReturnImmediately)
}

func testCanceledStatementsReturnImmediately(t *testing.T) {
	c := newClusterOf(t, 1, 1, nil)[0].client
	ctx, cancel := context.WithCancel(context.Background())
	cancel()
	parts := transactionOf(createOf(10, 1), createOf(10, 2)).Parts
	parts[1].Partition = 99 // does not exist, so the abort never completes
	x := c.newCoordinator(ctx, []object.PartitionID{1, 99}, parts)
	x.states[1].sent = 1
	if votes, err := x.run(ctx, false, false); err == nil {
		t.Errorf("the votes are %v", votes)
	}
	x.mu.Lock()
	defer x.mu.Unlock()
	if x.isStuck || x.attempt.Released() {
		t.Errorf("the statement waited for the release: stuck %v, released %v", x.isStuck, x.attempt.Released())
	}
}
