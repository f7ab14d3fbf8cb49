package service

import (
	"context"
	"runtime"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/internal/testhooks/bubble"
	"github.com/ssmr/ssmr/internal/testhooks/poll"
	. "github.com/ssmr/ssmr/partitions/partitionstest"
)

// sparseLoad returns a transaction that creates one object per batch in the first of two partitions. It calls staged after
// each batch.
func sparseLoad(staged func(id int), ids ...int) *command.Transaction {
	stream := func(stage command.StageFunc) error {
		for _, id := range ids {
			votes, err := stage([]command.ParticipantPart{{Partition: TestPartition, Part: command.TransactionPart{
				Tables:  []command.TableVersion{{Table: TestTable, Schema: SchemaVersion}},
				Effects: []command.Effect{{Target: CreateOf(10, id).Targets[0], Kind: command.EffectPut}},
			}}})
			if err != nil {
				return err
			}
			if !votes[0].Yes() {
				return pgerror.New(pgerror.UniqueViolation, "object %d was not staged", id)
			}
			staged(id)
		}
		return nil
	}
	return &command.Transaction{
		Parts:    []command.ParticipantPart{{Partition: 1}, {Partition: 2}},
		BulkLoad: &command.BulkLoad{Spans: ScanRead().Spans, Sparse: true, Stream: stream},
	}
}

func TestSparseBulkLoad(t *testing.T) { bubble.Test(t, testSparseBulkLoad) }

func testSparseBulkLoad(t *testing.T) {
	nodes := NewClusterOf(t, New, 1, 2, nil)
	c, ctx := nodes[0].Client, TestContext(t)
	MustWrite(t, c, CreateOf(10, 0))
	lock := func(owner object.TransactionID, id int) {
		answer, err := c.Lock(ctx, TestPartition, &command.LockRequest{Owner: owner, Mode: command.ForUpdate, IDs: []object.ID{IDOf(id)}})
		if err != nil || answer.Err != nil {
			t.Errorf("locking object %d: %v, %+v", id, err, answer)
		}
	}
	var background sync.WaitGroup
	startWaiter := func(f func()) {
		waits := Must(nodes[0].Service.replica(TestPartition)).lockWaits
		before := waits.Load()
		background.Go(f)
		poll.Until(t, "a wait for a lock", func() bool { return waits.Load() > before })
	}

	t.Log("other rows are not blocked")
	MustTransact(t, c, sparseLoad(func(id int) {
		session := c.NewTransaction()
		lock(session, 0)
		c.Unlock(session)
		MustWrite(t, c, IncrementOf(0))
		byRange := IncrementOf(0)
		byRange.Targets, byRange.Spans = nil, ScanRead().Spans
		MustTransact(t, c, TransactionOf(byRange, byRange))
		MustTransact(t, c, sparseLoad(func(int) {}, id+1))
	}, 1, 3))
	for id, want := range []int64{4, 0, 1, 0, 0} {
		if got := ValueOf(t, c, TestPartition, id); got != want {
			t.Errorf("object %d is %d, want %d", id, got, want)
		}
	}

	t.Log("a row lock waits for a staged row")
	session := c.NewTransaction()
	MustTransact(t, c, sparseLoad(func(id int) {
		startWaiter(func() {
			lock(session, id)
			if chunk := Must(c.Read(ctx, TestPartition, PointRead(id))); len(chunk.Rows) != 1 {
				t.Errorf("the holder of the lock read %+v, want the new row", chunk)
			}
		})
	}, 10))
	background.Wait()
	c.Unlock(session)

	t.Log("the bulk load waits for a row lock without blocking its holder")
	session = c.NewTransaction()
	lock(session, 21)
	load := sparseLoad(func(int) {}, 20, 21)
	load.LockTimeout = time.Millisecond
	if _, err := c.Transact(ctx, load); pgerror.As(err) == nil || pgerror.As(err).Code != pgerror.LockNotAvailable {
		t.Fatalf("got %v, want a lock timeout", err)
	}
	load.LockTimeout = 0
	startWaiter(func() {
		if _, err := c.Transact(ctx, load); err != nil {
			t.Error(err)
		}
	})
	lock(session, 20)
	c.Unlock(session)
	background.Wait()
	ValueOf(t, c, TestPartition, 21)
	CheckNoLeftovers(t, nodes, 2)
}

// The readers of one participant do not wait while another participant stages a large part. The test runs in real time,
// because its watcher never sleeps.
func TestLargeTransactionIsPreparedLast(t *testing.T) {
	nodes := NewClusterOf(t, New, 1, 2, nil)
	c := nodes[0].Client
	first, second := Must(nodes[0].Service.replica(1)).machine, Must(nodes[0].Service.replica(2)).machine
	const rows = maxEntryChanges + 1
	byRange := IncrementOf(0)
	byRange.Targets, byRange.Spans = nil, ScanRead().Spans
	for _, x := range []*command.Transaction{TransactionOf(CreateOf(10, -1), CreateOf(10, RangeOf(rows)...)), TransactionOf(byRange, byRange)} {
		var done atomic.Bool
		var watching sync.WaitGroup
		watching.Go(func() {
			for ; !done.Load() && !t.Failed(); runtime.Gosched() {
				for _, prepared := range first.Transactions(command.TransactionPrepared) {
					for _, other := range second.Transactions(command.TransactionPreparing) {
						if other.ID == prepared.ID && other.Staged < rows {
							t.Errorf("partition 1 is prepared, but partition 2 has staged only %d of %d rows", other.Staged, rows)
						}
					}
				}
			}
		})
		votes := MustTransact(t, c, x)
		done.Store(true)
		watching.Wait()
		if a, b := votes[0].Results[0].Affected, votes[1].Results[0].Affected; a != 1 || b != rows {
			t.Errorf("wrote %d and %d rows, want 1 and %d", a, b, rows)
		}
		CheckNoLeftovers(t, nodes, 2)
	}
}

// A write by key range that waits for a large transaction must not block the rows that only its own ranges cover.
func TestRangeWriteAwaitsLargeTransactionWithoutLocks(t *testing.T) {
	bubble.Test(t, testRangeWriteAwaitsLargeTransactionWithoutLocks)
}

func testRangeWriteAwaitsLargeTransactionWithoutLocks(t *testing.T) {
	node, ctx := NewCluster(t, New, 1, nil)[0], TestContext(t)
	c, waits := node.Client, Must(node.Service.replica(TestPartition)).lockWaits
	MustWrite(t, c, CreateOf(10, 0, 1))
	large, byRange := IncrementOf(0), IncrementOf(0)
	large.Targets, large.Spans = nil, []command.Span{{Start: IDOf(0), End: IDOf(1)}}
	byRange.Targets, byRange.Spans = nil, ScanRead().Spans
	id, participants := c.Active.NextID(), []object.PartitionID{TestPartition}
	Must(c.Send(ctx, TestPartition, &command.Prepare{
		Transaction: id, Participants: participants, More: true, Part: command.TransactionPart{Writes: []*command.Write{large}},
	}))
	before := waits.Load()
	var writing sync.WaitGroup
	writing.Go(func() { MustTransact(t, c, TransactionOf(byRange)) })
	poll.Until(t, "a wait for the large transaction", func() bool { return waits.Load() > before })

	session := c.NewTransaction()
	answer := Must(c.Lock(ctx, TestPartition, &command.LockRequest{Owner: session, Mode: command.ForUpdate, Wait: command.LockFails, IDs: []object.ID{IDOf(1)}}))
	if answer.Err != nil {
		t.Errorf("locking a row outside the large transaction: %v", answer.Err)
	}
	c.UnlockObjects(TestPartition, session, []object.ID{IDOf(1)})
	defer c.Unlock(session)
	Must(c.Send(ctx, TestPartition, &command.Finalize{Abort: []object.TransactionID{id}}))
	writing.Wait()
	if got := ValueOf(t, c, TestPartition, 1); got != 1 {
		t.Errorf("the row was incremented %d times, want once", got)
	}
}

// The oracle sends a transaction's descriptors again after its commit, and snapshots wait for that.
func TestKnownDescriptorIgnoresLargeTransaction(t *testing.T) {
	bubble.Test(t, testKnownDescriptorIgnoresLargeTransaction)
}

func testKnownDescriptorIgnoresLargeTransaction(t *testing.T) {
	node, ctx := NewCluster(t, New, 1, nil)[0], TestContext(t)
	c, waits := node.Client, Must(node.Service.replica(TestPartition)).lockWaits
	MustWrite(t, c, CreateOf(10, 0))
	Must(c.Send(ctx, TestPartition, &command.Prepare{
		Transaction: c.Active.NextID(), Participants: []object.PartitionID{TestPartition}, More: true,
		Part: command.TransactionPart{Writes: []*command.Write{IncrementOf(0)}},
	}))
	before := waits.Load()
	if _, err := c.Execute(ctx, TestPartition, &command.InstallTable{Table: Table()}); err != nil || waits.Load() != before {
		t.Errorf("installing the descriptor again returned %v after %d waits; want no error and no wait", err, waits.Load()-before)
	}
}

func TestEvaluatedChunksUnderTableLock(t *testing.T) {
	bubble.Test(t, testEvaluatedChunksUnderTableLock)
}

func testEvaluatedChunksUnderTableLock(t *testing.T) {
	c := NewCluster(t, New, 1, nil)[0].Client
	MustWrite(t, c, CreateOf(10, 0, 1))
	id := c.Active.NextID()
	for i := range 2 {
		w := IncrementOf(i)
		w.Targets, w.Spans = nil, []command.Span{{Start: IDOf(i), End: IDOf(i + 1)}}
		vote := Must(c.Send(TestContext(t), TestPartition, &command.Prepare{
			Transaction: id, Participants: []object.PartitionID{TestPartition}, More: true, Continues: i > 0, LocksTables: true,
			Part: command.TransactionPart{Writes: []*command.Write{w}},
		})).(*command.Vote)
		if !vote.Yes() {
			t.Fatalf("chunk %d: got %+v, want a yes vote", i, vote.Rejection)
		}
	}
}

func TestReservedRange(t *testing.T) { bubble.Test(t, testReservedRange) }

func testReservedRange(t *testing.T) {
	const rows = 4000
	nodes := NewClusterOf(t, New, 1, 2, nil)
	c, r := nodes[0].Client, Must(nodes[0].Service.replica(TestPartition))
	MustWrite(t, c, CreateOf(10, 0))
	// load creates every second object from first on, and calls sent before the commit.
	load := func(first int, sent func() error) (staged int, err error) {
		part := command.TransactionPart{Tables: []command.TableVersion{{Table: TestTable, Schema: SchemaVersion}}}
		for i := range rows {
			part.Effects = append(part.Effects, command.Effect{Target: CreateOf(10, first+2*i).Targets[0], Kind: command.EffectPut})
		}
		x := sparseLoad(nil)
		x.BulkLoad.ReservesRanges = true
		x.BulkLoad.Spans = []command.Span{{Start: IDOf(first), End: IDOf(first + 2*rows)}}
		x.BulkLoad.Stream = func(stage command.StageFunc) error {
			if votes, err := stage([]command.ParticipantPart{{Partition: TestPartition, Part: part}}); err != nil || !votes[0].Yes() {
				t.Fatalf("the batch from %d got %+v, %v", first, votes, err)
			}
			staged = r.machine.Transactions(command.TransactionPreparing)[0].Staged
			return sent()
		}
		_, err = c.Transact(TestContext(t), x)
		return staged, err
	}

	var writer sync.WaitGroup
	staged, err := load(100, func() error {
		MustWrite(t, c, IncrementOf(0))
		writer.Go(func() { MustWrite(t, c, CreateOf(10, 101)) })
		poll.Until(t, "an insert into the range waits", func() bool { return r.lockWaits.Load() > 0 })
		return pgerror.New(pgerror.QueryCanceled, "canceled")
	})
	if staged != 0 || err == nil {
		t.Errorf("a canceled load of an empty range staged %d rows and returned %v", staged, err)
	}
	writer.Wait()
	for first, want := range map[int]int{100: rows, 10_000: 0} { // the first range now has a row
		if staged, err := load(first, func() error { return nil }); staged != want || err != nil {
			t.Errorf("the load from %d staged %d rows (%v), want %d", first, staged, err, want)
		}
	}
	CheckNoLeftovers(t, nodes, 2)
	if n := r.machine.ObjectCount(TestTable); n != 2*rows+2 {
		t.Errorf("the table has %d objects, want %d", n, 2*rows+2)
	}

	Must(load(20_000, func() error {
		_, err := c.Send(TestContext(t), TestPartition, &command.SplitSlots{Step: command.SplitBegin, To: 3})
		return err
	}))
	if staged := Must(load(30_000, func() error { return nil })); staged != rows || r.machine.SplitsInto() != 0 {
		t.Errorf("after a split has failed to begin, a load staged %d rows, want %d", staged, rows)
	}
}

// A load that is canceled while it reads its rows cannot commit, so its outcome must not be reported as unknown.
func TestCanceledBulkLoadHasNoEffect(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c := NewClusterOf(t, New, 1, 2, nil)[0].Client
		ctx, cancel := context.WithCancel(TestContext(t))
		defer cancel()
		load := sparseLoad(func(int) { cancel() }, 1)
		firstBatch := load.BulkLoad.Stream
		load.BulkLoad.Stream = func(stage command.StageFunc) error {
			if err := firstBatch(stage); err != nil {
				t.Error(err)
			}
			return ctx.Err()
		}
		if _, err := c.Transact(ctx, load); !pgerror.HasCode(err, pgerror.SerializationFailure) {
			t.Errorf("got %v, want an error that reports no effect", err)
		}
		MustWrite(t, c, CreateOf(10, 1))
	})
}
