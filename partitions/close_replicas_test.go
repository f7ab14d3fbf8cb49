package partitions

import (
	"context"
	"errors"
	"testing"

	"github.com/ssmr/ssmr/internal/replication"
	"github.com/ssmr/ssmr/internal/testhooks/bubble"
	"github.com/ssmr/ssmr/internal/testhooks/poll"
	"github.com/ssmr/ssmr/internal/transport"
)

// convergeOn makes the given members the voters of the test partition.
func convergeOn(t *testing.T, nodes []*node, wanted ...replication.MemberID) {
	t.Helper()
	poll.Until(t, "the new members", func() bool {
		return leaderOf(t, nodes).host.RaftGroup(1).Converge(testContext(t), replication.Target{
			Voters: func(context.Context) ([]replication.MemberID, error) { return wanted, nil },
		}) == nil
	})
}

func (n *node) deleteReplica(t *testing.T) {
	t.Helper()
	n.service.CloseRaftGroup(1)
	if err := n.host.Delete(n.host.RaftGroup(1)); err != nil {
		t.Fatal(err)
	}
}

// The leader's node loses its replica and later gets a new one. Its client follows the partition, and its cursor survives.
func TestPartitionLeavesAndReturns(t *testing.T) { bubble.Test(t, testPartitionLeavesAndReturns) }

func testPartitionLeavesAndReturns(t *testing.T) {
	nodes := newCluster(t, 2, nil)
	a := nodes[0]
	mustWrite(t, a.client, createOf(10, rangeOf(200)...))
	convergeOn(t, nodes, "a")
	convergeOn(t, nodes, "a", "b")
	chunk := must(a.client.Read(testContext(t), testPartition, scanRead()))

	convergeOn(t, nodes, "b")
	a.deleteReplica(t)
	if got := number(t, mustWrite(t, a.client, incrementOf(1)).Rows); got != 1 {
		t.Errorf("n is %d on the other node", got)
	}
	rows := len(chunk.Rows)
	for !chunk.Cursor.IsZero() {
		chunk = must(a.client.Next(testContext(t), testPartition, chunk.Cursor))
		rows += len(chunk.Rows)
	}
	if rows != 200 {
		t.Errorf("the cursor returned %d rows", rows)
	}

	g := must(a.host.Start(replication.RaftGroupConfig{ID: 1, Member: "a#1", Machine: a.machine}))
	if err := a.service.Open(testPartition, g); err != nil {
		t.Fatal(err)
	}
	convergeOn(t, nodes, "a#1")
	nodes[1].deleteReplica(t)
	if got := number(t, mustWrite(t, nodes[1].client, incrementOf(1)).Rows); got != 2 {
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
	n := newCluster(t, 1, nil)[0]
	mustWrite(t, n.client, createOf(10, 1))
	r := must(n.service.replica(testPartition))
	paused := &replica{id: r.id, cfg: r.cfg, machine: r.machine}
	paused.group = pausedReader{r.group, func() {
		n.deleteReplica(t)
		paused.closed.Store(r.closed.Load())
	}}
	if chunk, _, err := paused.read(testContext(t), pointRead(1), false); !errors.As(err, new(*transport.NotLeader)) {
		t.Errorf("got %+v, %v", chunk, err)
	}
}
