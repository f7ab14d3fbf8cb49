package service

import (
	"context"
	"errors"
	"sync"
	"testing"
	"time"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/replication"
	"github.com/ssmr/ssmr/internal/testhooks/bubble"
	"github.com/ssmr/ssmr/internal/testhooks/poll"
	. "github.com/ssmr/ssmr/partitions/partitionstest"
)

// A cursor lives on the node that served the read, and a client on any node can continue it.
func TestCursorsOnFollowers(t *testing.T) { bubble.Test(t, testCursorsOnFollowers) }

func testCursorsOnFollowers(t *testing.T) {
	nodes := NewCluster(t, New, 3, nil)
	MustWrite(t, nodes[0].Client, CreateOf(10, RangeOf(200)...))
	f := FollowerOf(t, nodes)
	chunk := Serves(t, f, ScanRead())
	if chunk.Cursor.Node != f.ID {
		t.Fatalf("the cursor is on node %s, but the read was served by %s", chunk.Cursor.Node, f.ID)
	}
	MustWrite(t, nodes[0].Client, &command.Write{Kind: command.Delete, Table: TestTable, Schema: SchemaVersion, Spans: ScanRead().Spans})
	rows := len(chunk.Rows)
	for i := 0; !chunk.Cursor.IsZero(); i++ {
		var err error
		if chunk, err = nodes[i%3].Client.Next(TestContext(t), TestPartition, chunk.Cursor); err != nil {
			t.Fatal(err)
		}
		rows += len(chunk.Rows)
	}
	if rows != 200 {
		t.Errorf("%d rows, want the 200 of the snapshot", rows)
	}
}

// A read on a follower waits there for an object that is in transit. If the object lives elsewhere, the follower
// rejects the read as the leader would.
func TestFollowerReadsWaitOrRedirect(t *testing.T) { bubble.Test(t, testFollowerReadsWaitOrRedirect) }

func testFollowerReadsWaitOrRedirect(t *testing.T) {
	nodes := NewCluster(t, New, 3, func(c *Config) { c.ParkedTime = 20 * time.Second })
	MustWrite(t, nodes[0].Client, CreateOf(10, 1))
	f := FollowerOf(t, nodes)
	elsewhere := PointRead(7)
	elsewhere.Targets[0].Version = 0
	chunk := Serves(t, f, elsewhere)
	if chunk.Rejection == nil || chunk.Rejection.Reason != command.WrongPartition {
		t.Errorf("an object that is elsewhere: %+v", chunk)
	}
	early := PointRead(2)
	early.Targets[0].Version, early.Targets[0].Arriving = 20, true
	var wg sync.WaitGroup
	wg.Go(func() {
		if chunk, err := f.Client.Read(TestContext(t), TestPartition, early); err != nil || len(chunk.Rows) != 1 {
			t.Errorf("waiting read: %v %+v", err, chunk)
		}
	})
	poll.Until(t, "the read to wait", func() bool { // on the leader, if the follower was lagging
		parked := 0
		for _, n := range nodes {
			parked += n.Service.Status()[0].Parked
		}
		return parked == 1
	})
	row := CreateOf(10, 2).Targets[0].Row
	if _, err := nodes[0].Client.Execute(TestContext(t), TestPartition,
		&command.Arrive{Move: 20, Objects: []command.ArrivingObject{{ID: IDOf(2), Row: row}}}); err != nil {
		t.Fatal(err)
	}
	wg.Wait()
}

// lateEvaluation is an evaluation that calls a hook just before it runs.
type lateEvaluation struct {
	pinnedComputation[command.EvaluateResult]
	before func()
}

func (l lateEvaluation) Run(ctx context.Context) (*command.EvaluateResult, error) {
	l.before()
	return l.pinnedComputation.Run(ctx)
}

// lateGroup is a Raft group that calls a hook right after a follower has pinned its state.
type lateGroup struct {
	raftGroupHandle
	after func()
}

func (l lateGroup) ReadOnFollower(ctx context.Context, pin func() error) error {
	err := l.raftGroupHandle.ReadOnFollower(ctx, pin)
	if err == nil {
		l.after()
	}
	return err
}

// A follower must not return writes that it applied after the leader confirmed the read, because the leader may not
// have published them yet. A leader may return such later writes.
func TestFollowerHidesWritesAfterReadIndex(t *testing.T) {
	bubble.Test(t, testFollowerHidesWritesAfterReadIndex)
}

func testFollowerHidesWritesAfterReadIndex(t *testing.T) {
	nodes := NewCluster(t, New, 3, nil)
	MustWrite(t, nodes[0].Client, CreateOf(10, 1))
	for _, n := range []*Node[*Service]{FollowerOf(t, nodes), LeaderOf(t, nodes)} {
		r := Must(n.Service.replica(TestPartition))
		following, looked := !r.group.IsLeader(), false
		write := func() {
			MustWrite(t, nodes[0].Client, IncrementOf(1))
			serves := func() bool {
				_, err := n.Service.Read(TestContext(t), n.ID, TestPartition, PointRead(1), following)
				return err == nil
			}
			poll.Until(t, "the write to be applied", serves)
			looked = true
		}
		var err error
		poll.Until(t, "the state to be pinned", func() bool {
			_, err = computeOnLatestState(TestContext(t), r, following, true, func() pinnedComputation[command.EvaluateResult] {
				return lateEvaluation{r.machine.Evaluate(&command.EvaluateRequest{Write: IncrementOf(1)}, nil), write}
			}, func(out *command.EvaluateResult) *command.Rejection { return out.Rejection })
			return looked
		})
		if following != errors.Is(err, replication.ErrBehind) || !following && err != nil {
			t.Errorf("following: %t, error: %v", following, err)
		}
		if looked = false; following {
			late := &replica{machine: r.machine, group: lateGroup{r.group, write}}
			poll.Until(t, "a read to be pinned", func() bool {
				_, _, err = late.begin(TestContext(t), PointRead(1), true)
				return looked
			})
			if !errors.Is(err, replication.ErrBehind) {
				t.Errorf("a read on a follower: %v", err)
			}
		}
	}
}
