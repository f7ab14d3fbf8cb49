package metrics

import (
	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/planner/sysviews/status"
)

// Cluster summarizes a node's copy of the cluster record.
type Cluster struct {
	Active                           bool // whether this node's state is active
	Nodes                            map[catalog.NodeState]int
	TargetReplicas                   int
	Partitions, RequestedPartitions  int
	RaftGroups                       int
	PinnedDatabases, MovingDatabases int
	PinnedGroups, MovingGroups       int
	AllocatorPaused                  bool
}

// NewCluster summarizes the cluster record in snap, as node self sees it.
func NewCluster(snap *catalog.Snapshot, self object.NodeID) *Cluster {
	c := &snap.Cluster
	m := &Cluster{
		Nodes:          map[catalog.NodeState]int{catalog.NodeActive: 0, catalog.NodeDraining: 0, catalog.NodeDecommissioning: 0},
		TargetReplicas: status.TargetReplicas(c), RaftGroups: len(c.RaftGroups),
		Partitions: len(snap.Partitions), RequestedPartitions: max(c.Settings.Partitions, len(snap.Partitions)),
		AllocatorPaused: c.Settings.AllocatorPaused, PinnedDatabases: len(c.DatabasePins),
	}
	for _, pin := range c.DatabasePins {
		m.MovingDatabases += int(oneIf(pin.Moving))
	}
	for _, pin := range c.GroupPins {
		m.PinnedGroups += int(oneIf(pin.Node != ""))
		m.MovingGroups += int(oneIf(pin.Pending()))
	}
	for _, n := range c.Nodes {
		if n.State != catalog.NodeRemoved {
			m.Nodes[n.State]++
		}
		if n.Name == self {
			m.Active = n.State == catalog.NodeActive
		}
	}
	return m
}
