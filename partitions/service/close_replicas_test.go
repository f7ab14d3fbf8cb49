package service

import (
	"context"
	"errors"
	"testing"

	"github.com/ssmr/ssmr/internal/replication"
	"github.com/ssmr/ssmr/internal/testhooks/bubble"
	"github.com/ssmr/ssmr/internal/testhooks/poll"
	"github.com/ssmr/ssmr/internal/transport"
	. "github.com/ssmr/ssmr/partitions/partitionstest"
)

// convergeOn makes the given members the voters of the test partition.
func convergeOn(t *testing.T, nodes []*Node[*Service], wanted ...replication.MemberID) {
	t.Helper()
	poll.Until(t, "the new members", func() bool {
		return LeaderOf(t, nodes).Host.RaftGroup(1).Converge(TestContext(t), replication.Target{
			Voters: func(context.Context) ([]replication.MemberID, error) { return wanted, nil },
		}) == nil
	})
}

func deleteReplica(t *testing.T, n *Node[*Service]) {
	t.Helper()
	n.Service.CloseRaftGroup(1)
	if err := n.Host.Delete(n.Host.RaftGroup(1)); err != nil {
		t.Fatal(err)
	}
}

// The leader's node loses its replica and later gets a new one. Its client follows the partition, and its cursor survives.
func TestPartitionLeavesAndReturns(t *testing.T) { bubble.Test(t, testPartitionLeavesAndReturns) }

func testPartitionLeavesAndReturns(t *testing.T) {
	nodes := NewCluster(t, New, 2, nil)
	a := nodes[0]
	MustWrite(t, a.Client, CreateOf(10, RangeOf(200)...))
	convergeOn(t, nodes, "a")
	convergeOn(t, nodes, "a", "b")
	chunk := Must(a.Client.Read(TestContext(t), TestPartition, ScanRead()))

	convergeOn(t, nodes, "b")
	deleteReplica(t, a)
	if got := Number(t, MustWrite(t, a.Client, IncrementOf(1)).Rows); got != 1 {
		t.Errorf("n is %d on the other node", got)
	}
	rows := len(chunk.Rows)
	for !chunk.Cursor.IsZero() {
		chunk = Must(a.Client.Next(TestContext(t), TestPartition, chunk.Cursor))
		rows += len(chunk.Rows)
	}
	if rows != 200 {
		t.Errorf("the cursor returned %d rows", rows)
	}

	g := Must(a.Host.Start(replication.RaftGroupConfig{ID: 1, Member: "a#1", Machine: a.Machine}))
	if err := a.Service.Open(TestPartition, g); err != nil {
		t.Fatal(err)
	}
	convergeOn(t, nodes, "a#1")
	deleteReplica(t, nodes[1])
	if got := Number(t, MustWrite(t, nodes[1].Client, IncrementOf(1)).Rows); got != 2 {
		t.Errorf("n is %d on the new replica", got)
	}
}

// pausedReader calls a function after the Raft group has confirmed a read.
type pausedReader struct {
	raftGroupHandle
	pause func()
}

func (p pausedReader) Read(ctx context.Context, fn func() error) error {
	defer p.pause()
	return p.raftGroupHandle.Read(ctx, fn)
}

// A point read looks up its row after the lease was checked, without a snapshot. If the replica is deleted in between,
// the read must not report that the row does not exist.
func TestReadOfDeletedReplicaFails(t *testing.T) { bubble.Test(t, testReadOfDeletedReplicaFails) }

func testReadOfDeletedReplicaFails(t *testing.T) {
	n := NewCluster(t, New, 1, nil)[0]
	MustWrite(t, n.Client, CreateOf(10, 1))
	r := Must(n.Service.replica(TestPartition))
	paused := &replica{id: r.id, cfg: r.cfg, machine: r.machine}
	paused.group = pausedReader{r.group, func() {
		deleteReplica(t, n)
		paused.closed.Store(r.closed.Load())
	}}
	if chunk, _, err := paused.read(TestContext(t), PointRead(1), false); !errors.As(err, new(*transport.NotLeader)) {
		t.Errorf("got %+v, %v", chunk, err)
	}
}
