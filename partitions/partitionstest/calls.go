package partitionstest

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/internal/testhooks/poll"
	"github.com/ssmr/ssmr/partitions"
	"github.com/ssmr/ssmr/partitions/snapshot"
)

// Must returns v, and panics after an error.
func Must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

// TestContext returns a context that ends with the test, or after two minutes.
func TestContext(t testing.TB) context.Context {
	ctx, cancel := context.WithTimeout(context.Background(), 2*time.Minute)
	t.Cleanup(cancel)
	return ctx
}

// Number returns the first value of the only row.
func Number(t testing.TB, rows [][]byte) int64 {
	t.Helper()
	if len(rows) != 1 {
		t.Fatalf("%d rows, want one", len(rows))
	}
	list, err := datum.DecodeTuple(rows[0], nil)
	if err != nil || len(list) == 0 {
		t.Fatalf("row %x: %v", rows[0], err)
	}
	return list[0].Int()
}

// MustWrite executes w in TestPartition.
func MustWrite(t testing.TB, c *partitions.Client, w *command.Write) *command.Result {
	t.Helper()
	r, err := c.Write(TestContext(t), TestPartition, w)
	if err != nil {
		t.Fatal(err)
	}
	if r.Err != nil || r.Rejection != nil {
		t.Fatalf("write: %+v %+v", r.Err, r.Rejection)
	}
	return r
}

// Fill creates n objects in each partition. The ids in partition p start at 1000*p.
func Fill(t testing.TB, c *partitions.Client, partitions, n int) {
	t.Helper()
	for p := 1; p <= partitions; p++ {
		ids := RangeOf(n)
		for i := range ids {
			ids[i] += 1000 * p
		}
		if r, err := c.Write(TestContext(t), object.PartitionID(p), CreateOf(10, ids...)); err != nil || r.Err != nil || r.Rejection != nil {
			t.Fatalf("%v %+v", err, r)
		}
	}
}

// MustTransact commits x.
func MustTransact(t testing.TB, c *partitions.Client, x *command.Transaction) []*command.Vote {
	t.Helper()
	votes, err := c.Transact(TestContext(t), x)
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

// MustLock locks a row FOR UPDATE.
func MustLock(t testing.TB, c *partitions.Client, owner object.TransactionID, p object.PartitionID, id int) {
	t.Helper()
	g, err := c.Lock(TestContext(t), p, LockOf(owner, id))
	if err != nil || g.Err != nil || g.Grant == (command.LockGrant{}) {
		t.Fatalf("lock: %v %+v", err, g)
	}
}

// MustSnapshot takes a snapshot that is closed at the end of the test.
func MustSnapshot(t testing.TB, c *partitions.Client, parts ...object.PartitionID) *snapshot.Snapshot {
	t.Helper()
	s, err := c.Snapshot(TestContext(t), parts)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(s.Close)
	return s
}

// ValueOf reads column n of a row, once no prepared transaction changes it.
func ValueOf(t testing.TB, c *partitions.Client, p object.PartitionID, id int) int64 {
	t.Helper()
	for {
		chunk, err := c.Read(TestContext(t), p, PointRead(id))
		if err != nil {
			t.Fatal(err)
		}
		if chunk.Rejection != nil && chunk.Rejection.Reason == command.NotArrived {
			continue
		}
		return Number(t, chunk.Rows)
	}
}

// ValuesIn returns the values of all objects of a partition in a snapshot, by id.
func ValuesIn(t testing.TB, s *snapshot.Snapshot, p object.PartitionID) map[int64]int64 {
	t.Helper()
	q := ScanRead()
	q.ChunkBytes = 0
	q.PushdownExpr = command.EncodePushdownExpr(&command.PushdownExpr{Project: []expr.Expr{ColumnID, ColumnN}})
	chunk, err := s.Read(TestContext(t), p, q)
	if err != nil || chunk.Rejection != nil || chunk.Err != nil {
		t.Fatalf("%v %+v", err, chunk)
	}
	values := make(map[int64]int64)
	for _, row := range chunk.Rows {
		v, err := datum.DecodeTuple(row, nil)
		if err != nil {
			t.Fatal(err)
		}
		values[v[0].Int()] = v[1].Int()
	}
	return values
}

// ScanAll reads all chunks of q in TestPartition, and returns their first column.
func ScanAll(t testing.TB, c *partitions.Client, q *command.Read) (ids []int64, chunks int) {
	t.Helper()
	ctx := TestContext(t)
	chunk, err := c.Read(ctx, TestPartition, q)
	for {
		if err != nil || chunk.Err != nil || chunk.Rejection != nil {
			t.Fatalf("scan: %v %+v", err, chunk)
		}
		chunks++
		for _, row := range chunk.Rows {
			list, err := datum.DecodeTuple(row, nil)
			if err != nil {
				t.Fatal(err)
			}
			ids = append(ids, list[0].Int())
		}
		if chunk.Cursor.IsZero() {
			return ids, chunks
		}
		chunk, err = c.Next(ctx, TestPartition, chunk.Cursor)
	}
}

// SumOf checks that all values in one snapshot add up to 0. It returns false if it could not read a snapshot.
func SumOf(t testing.TB, c *partitions.Client, partitions int) bool {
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

func readSum(ctx context.Context, s *snapshot.Snapshot, list []object.PartitionID) (sum int64, err error) {
	for _, p := range list {
		q := ScanRead()
		q.ChunkBytes = 0
		q.PushdownExpr = command.EncodePushdownExpr(&command.PushdownExpr{Project: []expr.Expr{ColumnN}})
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

// CheckNoLeftovers waits until no partition has any transaction record or lock.
func CheckNoLeftovers[S Replicas](t testing.TB, nodes []*Node[S], partitions int) {
	t.Helper()
	list := make([]object.PartitionID, partitions)
	for i := range list {
		list[i] = object.PartitionID(i + 1)
	}
	poll.Until(t, "all transactions to be forgotten", func() bool {
		ctx, cancel := context.WithTimeout(context.Background(), time.Second)
		defer cancel()
		c := nodes[0].Client
		return len(c.Transactions(ctx, list))+len(c.Locks(ctx, list)) == 0 && ctx.Err() == nil
	})
}
