package snapshot_test

import (
	"context"
	"sync"
	"testing"
	"time"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/internal/testhooks/bubble"
	"github.com/ssmr/ssmr/internal/testhooks/effort"
	"github.com/ssmr/ssmr/internal/testhooks/poll"
	. "github.com/ssmr/ssmr/partitions/partitionstest"
	"github.com/ssmr/ssmr/partitions/service"
)

// A snapshot contains every write that was acknowledged before it was taken, and no later write.
func TestSnapshotsAreConsistent(t *testing.T) {
	EachLayout(t, func(t *testing.T, groups Layout) {
		nodes := NewClusterIn(t, service.New, 3, 3, groups, nil)
		Fill(t, nodes[0].Client, 3, 2)
		for i, n := range nodes {
			if r, err := nodes[(i+1)%3].Client.Write(TestContext(t), 2, AddTo(2000, 1)); err != nil || r.Affected != 1 {
				t.Fatal(err)
			}
			s := MustSnapshot(t, n.Client, 3, 1, 2, 1)
			MustTransact(t, nodes[0].Client, TransactionOf(AddTo(1000, 1), AddTo(2001, 1), AddTo(3000, 1)))
			if a, b, c := ValuesIn(t, s, 1), ValuesIn(t, s, 2), ValuesIn(t, s, 3); a[1000] != int64(i) || b[2000] != int64(i+1) || b[2001] != int64(i) || c[3000] != int64(i) {
				t.Fatalf("node %s: %v %v %v", n.ID, a, b, c)
			}
			if e, err := s.Evaluate(TestContext(t), 2, &command.EvaluateRequest{Write: AddTo(2001, 10)}); err != nil || e.Result == nil || Number(t, e.Result.Rows) != int64(i+10) {
				t.Fatalf("%v %+v", err, e)
			}
			s.Close()
			s.Close()
			poll.Until(t, "the snapshot to be released", func() bool {
				return nodes[0].Pins()+nodes[1].Pins()+nodes[2].Pins() == 0
			})
			_, err := s.Read(TestContext(t), 1, ScanRead())
			if e := pgerror.As(err); e == nil || e.Code != "40001" {
				t.Fatalf("read of a closed snapshot: %v", err)
			}
		}
		if s, err := nodes[0].Client.Snapshot(TestContext(t), nil); err != nil {
			t.Fatal(err)
		} else if _, err := s.Read(TestContext(t), 1, ScanRead()); err == nil {
			t.Fatal("a partition that is not in the snapshot was read")
		}
	})
}

// A prepared transaction is visible in a snapshot if and only if all its participants have prepared or committed
// it. Participants that the caller did not request are consulted too.
func TestSnapshotsResolvePreparedTransactions(t *testing.T) {
	bubble.Test(t, testSnapshotsResolvePreparedTransactions)
}

func testSnapshotsResolvePreparedTransactions(t *testing.T) {
	nodes := NewClusterOf(t, service.New, 3, 3, func(c *service.Config) { c.RecoverAfter = time.Hour })
	Fill(t, nodes[0].Client, 3, 4)
	c := nodes[0].Client
	prepare := func(id object.TransactionID, participants []object.PartitionID, object int, at ...object.PartitionID) {
		for _, p := range at {
			outcome, err := c.Execute(TestContext(t), p, &command.Prepare{
				Transaction: id, Participants: participants, Part: command.TransactionPart{Writes: []*command.Write{AddTo(1000*int(p)+object, 1)}},
			})
			if vote, ok := outcome.(*command.Vote); err != nil || !ok || !vote.Yes() {
				t.Fatalf("%v %+v", err, outcome)
			}
		}
	}
	two := []object.PartitionID{1, 2}
	half := object.TransactionID{Node: "x", Incarnation: 1, Sequence: 1}
	whole := object.TransactionID{Node: "x", Incarnation: 1, Sequence: 2}
	reported := object.TransactionID{Node: "x", Incarnation: 1, Sequence: 3}
	prepare(half, two, 0, 1)
	prepare(whole, two, 1, two...)
	prepare(reported, two, 2, two...)
	if _, err := c.Execute(TestContext(t), 2, &command.Finalize{Commit: []object.TransactionID{reported}}); err != nil {
		t.Fatal(err)
	}
	for _, parts := range [][]object.PartitionID{{1, 2}, {1, 2, 3}, {1}, {1, 3}} {
		s := MustSnapshot(t, nodes[1].Client, parts...)
		a := ValuesIn(t, s, 1)
		if a[1000] != 0 || a[1001] != 1 || a[1002] != 1 {
			t.Errorf("%v: %v", parts, a)
		}
		if !s.Includes(2) {
			t.Errorf("%v: the other participant was not queried", parts)
		}
		if b := ValuesIn(t, s, 2); b[2000] != 0 || b[2001] != 1 || b[2002] != 1 {
			t.Errorf("%v: %v", parts, b)
		}
	}
	if s := MustSnapshot(t, nodes[2].Client, 3); s.Includes(1) || s.Includes(2) {
		t.Error("partitions were queried unnecessarily")
	}
	before := MustSnapshot(t, c, 1, 2)
	prepare(half, two, 0, 2)
	after := MustSnapshot(t, c, 1, 2)
	if got := ValuesIn(t, before, 1)[1000]; got != 0 {
		t.Errorf("%d before all participants had prepared", got)
	}
	if a, b := ValuesIn(t, after, 1)[1000], ValuesIn(t, after, 2)[2000]; a != 1 || b != 1 {
		t.Errorf("%d and %d after all participants had prepared", a, b)
	}
	finalize := &command.Finalize{Commit: []object.TransactionID{half, whole, reported}}
	for _, p := range two {
		if _, err := c.Execute(TestContext(t), p, finalize); err != nil {
			t.Fatal(err)
		}
	}
	if a, b := ValuesIn(t, after, 1), ValuesIn(t, before, 1); a[1000] != 1 || a[1001] != 1 || b[1000] != 0 || b[1001] != 1 {
		t.Errorf("after the second phase: %v, %v", a, b)
	}
}

// A moving object appears in a snapshot exactly once, at every stage of the move.
func TestSnapshotsIncludeObjectsInTransit(t *testing.T) {
	bubble.Test(t, testSnapshotsIncludeObjectsInTransit)
}

func testSnapshotsIncludeObjectsInTransit(t *testing.T) {
	nodes := NewClusterOf(t, service.New, 3, 3, nil)
	Fill(t, nodes[0].Client, 3, 2)
	c := nodes[0].Client
	const moved = 1001
	count := func(what string, parts ...object.PartitionID) {
		t.Helper()
		s := MustSnapshot(t, nodes[1].Client, parts...)
		defer s.Close()
		found := 0
		for _, p := range []object.PartitionID{1, 2, 3} {
			if !s.Includes(p) {
				continue
			}
			if v, ok := ValuesIn(t, s, p)[moved]; ok {
				if found++; v != 7 {
					t.Errorf("%s: partition %d has the value %d", what, p, v)
				}
			}
		}
		if found != 1 {
			t.Errorf("%s, from %v: the object appears %d times", what, parts, found)
		}
	}
	if _, err := c.Write(TestContext(t), 1, AddTo(moved, 7)); err != nil {
		t.Fatal(err)
	}
	count("before", 1, 2, 3)
	outcome, err := c.Execute(TestContext(t), 1, &command.Depart{Move: 20, To: 2, Objects: []object.ID{IDOf(moved)}})
	departed, ok := outcome.(*command.DepartResult)
	if err != nil || !ok || !departed.Objects[0].Gone {
		t.Fatalf("%v %+v", err, outcome)
	}
	old := MustSnapshot(t, c, 1, 2)
	count("departed", 1, 2)
	count("departed", 1, 3)
	arrival := command.ArrivingObject{ID: IDOf(moved), Row: departed.Objects[0].Row, Revision: departed.Objects[0].Revision}
	if _, err := c.Execute(TestContext(t), 2, &command.Arrive{Move: 20, Objects: []command.ArrivingObject{arrival}}); err != nil {
		t.Fatal(err)
	}
	count("arrived", 1, 2)
	count("arrived", 1, 2, 3)
	if _, err := c.Execute(TestContext(t), 1, &command.CleanUpMove{Moves: []object.LocationVersion{20}}); err != nil {
		t.Fatal(err)
	}
	count("settled", 1, 2)
	if v, found := ValuesIn(t, old, 1)[moved]; !found || v != 7 {
		t.Error("the earlier snapshot lost the object")
	}
}

// A writer updates the partitions in turn while all nodes take snapshots. A snapshot that contains a write must
// also contain all earlier writes.
func TestSnapshotsKeepRealTimeOrder(t *testing.T) {
	EachLayout(t, func(t *testing.T, groups Layout) {
		nodes := NewClusterIn(t, service.New, 3, 3, groups, nil)
		Fill(t, nodes[0].Client, 3, 1)
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		var wg sync.WaitGroup
		written := 0
		wg.Go(func() {
			defer cancel()
			for i := range effort.Pick(150, 1500) {
				p := i%3 + 1
				if r, err := nodes[i%2].Client.Write(TestContext(t), object.PartitionID(p), AddTo(1000*p, 1)); err != nil || r.Affected != 1 {
					t.Errorf("%v %+v", err, r)
					return
				}
				written++
			}
		})
		taken := make([]int, 3)
		for i, n := range nodes {
			wg.Go(func() {
				for ctx.Err() == nil {
					s, err := n.Client.Snapshot(TestContext(t), []object.PartitionID{1, 2, 3})
					if err != nil {
						t.Error(err)
						return
					}
					a, b, c := ValuesIn(t, s, 1)[1000], ValuesIn(t, s, 2)[2000], ValuesIn(t, s, 3)[3000]
					if a < b || b < c || c < a-1 {
						t.Errorf("a snapshot has %d, %d, %d", a, b, c)
					}
					s.Close()
					taken[i]++
					time.Sleep(100 * time.Microsecond) // a snapshot of local replicas takes no virtual time
				}
			})
		}
		wg.Wait()
		t.Logf("%d writes, snapshots %v, %v", written, taken, nodes[0].Client.Counters())
	})
}

func TestPinnedStatesAreBoundedAndExpire(t *testing.T) {
	bubble.Test(t, testPinnedStatesAreBoundedAndExpire)
}

func testPinnedStatesAreBoundedAndExpire(t *testing.T) {
	n := NewClusterOf(t, service.New, 1, 2, func(c *service.Config) { c.MaxPins, c.PinIdle = 1, 10*time.Millisecond })[0]
	Fill(t, n.Client, 2, 1)
	s := MustSnapshot(t, n.Client, 1, 2)
	_, err := n.Client.Snapshot(TestContext(t), []object.PartitionID{1, 2})
	if e := pgerror.As(err); e == nil || e.Code != "53400" {
		t.Fatalf("one more: %v", err)
	}
	poll.Until(t, "idle snapshots to be released", func() bool { return n.Pins() == 0 })
	_, err = s.Read(TestContext(t), 1, ScanRead())
	if e := pgerror.As(err); e == nil || e.Code != "40001" {
		t.Fatalf("read of an expired snapshot: %v", err)
	}
}
