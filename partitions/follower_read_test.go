package partitions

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
)

// followerOf returns a follower, after waiting until it serves reads from its own replica.
func followerOf(t *testing.T, nodes []*node) *node {
	t.Helper()
	leader := leaderOf(t, nodes)
	for _, n := range nodes {
		if n == leader {
			continue
		}
		serves(t, n, scanRead())
		return n
	}
	t.Fatal("no follower")
	return nil
}

// serves waits until a node answers a read from its own replica.
func serves(t *testing.T, n *node, q *command.Read) *command.ReadChunk {
	t.Helper()
	var chunk *command.ReadChunk
	poll.Until(t, "a response from the node's own replica", func() (ok bool) {
		var err error
		chunk, err = n.service.read(testContext(t), n.id, testPartition, q, true)
		return err == nil
	})
	return chunk
}

// A cursor lives on the node that served the read, and a client on any node can continue it.
func TestCursorsOnFollowers(t *testing.T) { bubble.Test(t, testCursorsOnFollowers) }

func testCursorsOnFollowers(t *testing.T) {
	nodes := newCluster(t, 3, nil)
	mustWrite(t, nodes[0].client, createOf(10, rangeOf(200)...))
	f := followerOf(t, nodes)
	chunk := serves(t, f, scanRead())
	if chunk.Cursor.Node != f.id {
		t.Fatalf("the cursor is on node %s, but the read was served by %s", chunk.Cursor.Node, f.id)
	}
	mustWrite(t, nodes[0].client, &command.Write{Kind: command.Delete, Table: testTable, Schema: schemaVersion, Spans: scanRead().Spans})
	rows := len(chunk.Rows)
	for i := 0; !chunk.Cursor.IsZero(); i++ {
		var err error
		if chunk, err = nodes[i%3].client.Next(testContext(t), testPartition, chunk.Cursor); err != nil {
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
	nodes := newCluster(t, 3, func(c *Config) { c.ParkedTime = 20 * time.Second })
	mustWrite(t, nodes[0].client, createOf(10, 1))
	f := followerOf(t, nodes)
	elsewhere := pointRead(7)
	elsewhere.Targets[0].Version = 0
	chunk := serves(t, f, elsewhere)
	if chunk.Rejection == nil || chunk.Rejection.Reason != command.WrongPartition {
		t.Errorf("an object that is elsewhere: %+v", chunk)
	}
	early := pointRead(2)
	early.Targets[0].Version, early.Targets[0].Arriving = 20, true
	var wg sync.WaitGroup
	wg.Go(func() {
		if chunk, err := f.client.Read(testContext(t), testPartition, early); err != nil || len(chunk.Rows) != 1 {
			t.Errorf("waiting read: %v %+v", err, chunk)
		}
	})
	poll.Until(t, "the read to wait", func() bool { // on the leader, if the follower was lagging
		parked := 0
		for _, n := range nodes {
			parked += n.service.Status()[0].Parked
		}
		return parked == 1
	})
	row := createOf(10, 2).Targets[0].Row
	if _, err := nodes[0].client.Execute(testContext(t), testPartition,
		&command.Arrive{Move: 20, Objects: []command.ArrivingObject{{ID: idOf(2), Row: row}}}); err != nil {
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
	nodes := newCluster(t, 3, nil)
	mustWrite(t, nodes[0].client, createOf(10, 1))
	for _, n := range []*node{followerOf(t, nodes), leaderOf(t, nodes)} {
		r := must(n.service.replica(testPartition))
		following, looked := !r.group.IsLeader(), false
		write := func() {
			mustWrite(t, nodes[0].client, incrementOf(1))
			serves := func() bool {
				_, err := n.service.read(testContext(t), n.id, testPartition, pointRead(1), following)
				return err == nil
			}
			poll.Until(t, "the write to be applied", serves)
			looked = true
		}
		var err error
		poll.Until(t, "the state to be pinned", func() bool {
			_, err = computeOnLatestState(testContext(t), r, following, true, func() pinnedComputation[command.EvaluateResult] {
				return lateEvaluation{r.machine.Evaluate(&command.EvaluateRequest{Write: incrementOf(1)}, nil), write}
			}, func(out *command.EvaluateResult) *command.Rejection { return out.Rejection })
			return looked
		})
		if following != errors.Is(err, replication.ErrBehind) || !following && err != nil {
			t.Errorf("following: %t, error: %v", following, err)
		}
		if looked = false; following {
			late := &replica{machine: r.machine, group: lateGroup{r.group, write}}
			poll.Until(t, "a read to be pinned", func() bool {
				_, _, err = late.begin(testContext(t), pointRead(1), true)
				return looked
			})
			if !errors.Is(err, replication.ErrBehind) {
				t.Errorf("a read on a follower: %v", err)
			}
		}
	}
}
