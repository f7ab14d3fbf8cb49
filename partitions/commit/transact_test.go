package commit_test

import (
	"context"
	"errors"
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
	. "github.com/ssmr/ssmr/partitions/partitionstest"
	"github.com/ssmr/ssmr/partitions/rpc"
	"github.com/ssmr/ssmr/partitions/service"
)

func TestTransactAllOrNothing(t *testing.T) {
	EachLayout(t, testTransactAllOrNothing)
}

func testTransactAllOrNothing(t *testing.T, groups Layout) {
	nodes := NewClusterIn(t, service.New, 3, 3, groups, nil)
	Fill(t, nodes[0].Client, 3, 2)
	for i, n := range nodes {
		votes := MustTransact(t, n.Client, TransactionOf(AddTo(1000, -1), AddTo(2000, 1), AddTo(3000, 2)))
		if got := Number(t, votes[1].Results[0].Rows); got != int64(i+1) {
			t.Fatalf("returned %d", got)
		}
		for _, reader := range nodes {
			if a, b := ValueOf(t, reader.Client, 1, 1000), ValueOf(t, reader.Client, 3, 3000); a != -int64(i+1) || b != 2*int64(i+1) {
				t.Fatalf("node %s reads %d and %d after %d transactions", reader.ID, a, b, i+1)
			}
		}
	}
	// A transaction that fails or is rejected leaves nothing behind in any partition.
	zero := AddTo(2000, 1)
	zero.PushdownExpr = command.EncodePushdownExpr(&command.PushdownExpr{Set: []command.Assignment{{Column: 1,
		Value: Must(expr.NewOperator("/", ColumnN, expr.NewConst(datum.NewInt(0), datum.Int4)))}}})
	votes, err := nodes[1].Client.Transact(TestContext(t), TransactionOf(AddTo(1000, 1), zero, AddTo(3000, 1)))
	if err != nil || votes[1].Err == nil || votes[1].Err.Code != "22012" {
		t.Fatalf("%v %+v", err, votes)
	}
	elsewhere := AddTo(2999, 1)
	elsewhere.Targets[0].Version = 0
	votes, err = nodes[2].Client.Transact(TestContext(t), TransactionOf(AddTo(1000, 1), elsewhere))
	if err != nil || votes[1].Rejection == nil || votes[1].Rejection.Reason != command.WrongPartition {
		t.Fatalf("%v %+v", err, votes)
	}
	if a, b := ValueOf(t, nodes[0].Client, 1, 1000), ValueOf(t, nodes[0].Client, 3, 3000); a != -3 || b != 6 {
		t.Fatalf("%d and %d are left", a, b)
	}
	// If a validated object has changed, the conflict names that object.
	x := TransactionOf(AddTo(1000, 1), nil, AddTo(3000, 1))
	x.Parts[1].Part.Tables = []command.TableVersion{{Table: TestTable, Schema: SchemaVersion}}
	x.Parts[1].Part.Effects = []command.Effect{{Target: command.Target{ID: IDOf(3001), Version: 10}, Revision: 1}}
	votes, err = nodes[0].Client.Transact(TestContext(t), x)
	if err != nil || votes[1].Conflict == nil || votes[1].Conflict.ID != IDOf(3001) {
		t.Fatalf("%v %+v", err, votes[1])
	}
	if got := ValueOf(t, nodes[0].Client, 1, 1000); got != -3 {
		t.Fatalf("%d is left", got)
	}
	CheckNoLeftovers(t, nodes, 3)
}

// All nodes transfer money between a few accounts while leaders change. Each transfer takes effect once in both
// partitions, and every snapshot sees the same sum.
func TestTransfersThroughLeaderChanges(t *testing.T) {
	EachLayout(t, testTransfersThroughLeaderChanges)
}

func testTransfersThroughLeaderChanges(t *testing.T, groups Layout) {
	nodes := NewClusterIn(t, service.New, 3, 2, groups, func(c *service.Config) { c.RecoverAfter = 500 * time.Millisecond })
	const accounts, clients, each = 3, 6, 30
	Fill(t, nodes[0].Client, 2, accounts)
	stop := make(chan struct{})
	var background sync.WaitGroup
	background.Go(func() { Disturb(t, nodes, stop) })
	var snapshots int
	background.Go(func() {
		for {
			select {
			case <-stop:
				return
			default:
			}
			if SumOf(t, nodes[snapshots%3].Client, 2) {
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
				votes, err := nodes[i%3].Client.Transact(TestContext(t), TransactionOf(AddTo(1000+a, -amount), AddTo(2000+b, amount)))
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
		if got := ValueOf(t, nodes[0].Client, object.PartitionID(p), 1000*p+i%accounts); got != want {
			t.Errorf("account %d of partition %d has %d, want %d", i%accounts, p, got, want)
		}
	}
	t.Logf("%d snapshots, counters %v", snapshots, nodes[0].Client.Counters())
	CheckNoLeftovers(t, nodes, 2)
}

// A Write with more targets than fit in one log entry is still atomic.
func TestLargeWrites(t *testing.T) { bubble.Test(t, testLargeWrites) }

func testLargeWrites(t *testing.T) {
	nodes := NewClusterOf(t, service.New, 3, 1, nil)
	c, n := nodes[1].Client, 2*rpc.OneEntryTargets
	ids := RangeOf(2*n - 1)
	first, err := c.Write(TestContext(t), 1, CreateOf(10, ids[n-1:]...))
	if err != nil || first.Err != nil || first.Rejection != nil || first.Affected != int64(n) {
		t.Fatalf("%v %+v", err, first)
	}
	second, err := c.Write(TestContext(t), 1, CreateOf(10, ids[:n]...)) // the last object already exists
	if err != nil || second.Err == nil || second.Err.Code != "23505" {
		t.Fatalf("%v %+v", err, second)
	}
	alone, err := c.Write(TestContext(t), 1, CreateOf(10, 0))
	if err != nil || alone.Affected != 1 {
		t.Fatalf("the first object of a failed Write exists: %v %+v", err, alone)
	}
	CheckNoLeftovers(t, nodes, 1)
}

// A command that waits for a lock is canceled when its caller's context ends, and the error reports that it had no
// effect.
func TestCancelWhileWaitingForLock(t *testing.T) { bubble.Test(t, testCancelWhileWaitingForLock) }

func testCancelWhileWaitingForLock(t *testing.T) {
	nodes := NewClusterOf(t, service.New, 3, 2, nil)
	Fill(t, nodes[0].Client, 2, 2)
	holder, c := nodes[0].Client, nodes[1].Client
	owner := holder.NewTransaction()
	MustLock(t, holder, owner, 2, 2000)
	timeout := pgerror.New(pgerror.LockNotAvailable, "canceling statement due to lock timeout")
	soon := func() (context.Context, context.CancelFunc) {
		return context.WithTimeoutCause(context.Background(), 100*time.Millisecond, timeout)
	}
	for what, f := range map[string]func(context.Context) error{
		"write": func(ctx context.Context) error { _, err := c.Write(ctx, 2, AddTo(2000, 1)); return err },
		"transaction of one partition": func(ctx context.Context) error {
			_, err := c.Transact(ctx, TransactionOf(nil, AddTo(2000, 1)))
			return err
		},
		"transaction of two": func(ctx context.Context) error {
			_, err := c.Transact(ctx, TransactionOf(AddTo(1000, 1), AddTo(2000, 1)))
			return err
		},
		"lock": func(ctx context.Context) error {
			other := c.NewTransaction()
			defer c.Unlock(other)
			_, err := c.Lock(ctx, 2, LockOf(other, 2000))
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
	x := TransactionOf(AddTo(1000, 5), AddTo(2000, 5))
	x.Owner = owner
	var waiting sync.WaitGroup
	waiting.Go(func() { MustTransact(t, c, TransactionOf(AddTo(1000, 1), AddTo(2000, 1))) })
	waiting.Go(func() {
		if r, err := c.Write(TestContext(t), 2, AddTo(2000, 1)); err != nil || r.Affected != 1 {
			t.Errorf("%v %+v", err, r)
		}
	})
	MustTransact(t, holder, x)
	waiting.Wait()
	holder.Unlock(owner)
	if a, b := ValueOf(t, c, 1, 1000), ValueOf(t, c, 2, 2000); a != 6 || b != 7 {
		t.Errorf("%d and %d", a, b)
	}
	CheckNoLeftovers(t, nodes, 2)
}

// A canceled statement returns immediately, without waiting for its locks to be released.
func TestCanceledStatementsReturnImmediately(t *testing.T) {
	bubble.Test(t, testCanceledStatementsReturnImmediately)
}

func testCanceledStatementsReturnImmediately(t *testing.T) {
	c := NewClusterOf(t, service.New, 1, 1, nil)[0].Client
	ctx, cancel := context.WithCancel(context.Background())
	cancel()
	parts := TransactionOf(CreateOf(10, 1), CreateOf(10, 2)).Parts
	parts[1].Partition = 99 // does not exist, so the abort never completes
	votes, waited, err := c.AttemptWithStagedPart(ctx, []object.PartitionID{1, 99}, parts)
	if err == nil {
		t.Errorf("the votes are %v", votes)
	}
	if waited {
		t.Error("the canceled attempt waited for the release of its locks")
	}
}
