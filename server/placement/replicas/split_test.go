package replicas

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/testhooks/bubble"
	"github.com/ssmr/ssmr/internal/testhooks/poll"
)

// failingOracle rejects updates while it is down.
type failingOracle struct {
	*fakeOracle
	down atomic.Bool
}

func (o *failingOracle) UpdateCluster(ctx context.Context, edit func(*catalog.Snapshot, *catalog.Cluster) error) error {
	if o.down.Load() {
		return errors.New("no majority")
	}
	return o.fakeOracle.UpdateCluster(ctx, edit)
}

// The child serves before the record lists it. Another leader lists it, and a node that was down gets its replica from
// its own copy of the parent.
func TestSplitIsResumedByAnotherLeader(t *testing.T) {
	bubble.Test(t, testSplitIsResumedByAnotherLeader)
}

func testSplitIsResumedByAnotherLeader(t *testing.T) {
	const child = group + 1
	nodes, record := newNodes(t, "a", "b", "c")
	o := &failingOracle{fakeOracle: record}
	for _, n := range nodes {
		n.restart(o)
	}
	record.change(states{"b": catalog.ReplicaAdding, "c": catalog.ReplicaAdding})
	awaitReplicas(t, record, "a", "b", "c")
	nodes["c"].stop()

	o.down.Store(true)
	_ = record.UpdateCluster(t.Context(), func(_ *catalog.Snapshot, c *catalog.Cluster) error {
		c.RaftGroup(group).Split = &catalog.RaftGroupSplit{Child: child, Partitions: []object.PartitionID{1}}
		return nil
	})
	hasLeader := func(n *testNode) bool { g := n.host.RaftGroup(child); return g != nil && g.Leader() != "" }
	poll.Until(t, "the child has a leader", func() bool { return hasLeader(nodes["b"]) })
	nodes["a"].stop()
	o.down.Store(false)
	nodes["a"].restart(fixedCatalog(&catalog.Snapshot{}))
	poll.Until(t, "the child is listed", func() bool {
		_ = nodes["a"].host.RaftGroup(group).TransferLeadership(t.Context(), "b")
		return record.Catalog().Cluster.RaftGroup(child) != nil
	})
	if c := &record.Catalog().Cluster; c.RaftGroup(group).Busy() || *c.RaftGroup(child).Parent != group || len(c.RaftGroup(child).Replicas) != 3 {
		t.Errorf("the Raft groups are %+v", c.RaftGroups)
	}

	nodes["c"].restart(o)
	poll.Until(t, "c has the child", func() bool { return hasLeader(nodes["c"]) })
	if s := nodes["c"].host.RaftGroup(child).Status(); s.FirstIndex != s.SnapshotIndex || s.FirstIndex == 0 {
		t.Errorf("the replica does not begin with the split: %+v", s)
	}
}
