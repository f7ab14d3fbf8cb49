package console

import (
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
)

func TestDescribeChanges(t *testing.T) {
	snap := &catalog.Snapshot{Partitions: []catalog.Partition{{ID: 1}}, Cluster: catalog.Cluster{
		Revision: 1, Nodes: []catalog.Node{{Name: "n1", State: catalog.NodeActive}},
		RaftGroups: []catalog.RaftGroup{{Replicas: []catalog.Replica{{Node: "n1", State: catalog.ReplicaActive}}}},
	}}
	step := func(edit func(*catalog.Snapshot, *catalog.Cluster), want ...string) {
		t.Helper()
		next := &catalog.Snapshot{Partitions: slices.Clone(snap.Partitions), Cluster: *snap.Cluster.Clone()}
		edit(next, &next.Cluster)
		var got []string
		for _, c := range describeChanges(snap, next) {
			got = append(got, c.Text)
		}
		if snap = next; !slices.Equal(got, want) {
			t.Errorf("got %q, want %q", got, want)
		}
	}
	step(func(_ *catalog.Snapshot, c *catalog.Cluster) {
		c.Nodes[0].State = catalog.NodeDecommissioning
		c.Nodes = append(c.Nodes, catalog.Node{Name: "n2", State: catalog.NodeActive, Labels: map[string]string{"region": "eu"}})
	}, "Node n1 is decommissioning", "Node n2 joined (region=eu)")
	step(func(_ *catalog.Snapshot, c *catalog.Cluster) {
		c.RaftGroups[0].Replicas = []catalog.Replica{{Node: "n1", State: catalog.ReplicaRemoving}, {Node: "n2", State: catalog.ReplicaAdding}}
		c.RaftGroups[0].Reason = "n1 leaves"
	})
	step(func(_ *catalog.Snapshot, c *catalog.Cluster) {
		c.RaftGroups[0] = catalog.RaftGroup{Replicas: []catalog.Replica{{Node: "n2", State: catalog.ReplicaActive}}}
	}, "Raft group 0 moved a replica from n1 to n2 (n1 leaves)")
	step(func(s *catalog.Snapshot, c *catalog.Cluster) {
		c.Nodes[0].State = catalog.NodeRemoved
		c.RaftGroups = append(c.RaftGroups, catalog.RaftGroup{ID: 1, Parent: new(object.RaftGroupID)})
		s.Partitions = append(s.Partitions, catalog.Partition{ID: 2, RaftGroup: 1})
	}, "Node n1 left the cluster", "Raft group 1 was split from Raft group 0", "Partition 2 was added to Raft group 1")
}

func TestChangeHistoryKeepsTheLatest(t *testing.T) {
	var h changeHistory
	for i := range maxChanges + 5 {
		h.add(time.Now(), []change{{Text: strconv.Itoa(i)}})
	}
	if got := h.latest(); len(got) != maxChanges || got[maxChanges-1].Text != "5" {
		t.Errorf("got %v", got)
	}
}
