package metrics

import (
	"time"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/planner/status"
)

// Cluster summarizes a node's copy of the cluster record.
type Cluster struct {
	Active                          bool // whether this node's state is active
	Nodes                           map[catalog.NodeState]int
	TargetReplicas                  int
	Partitions, RequestedPartitions int
	RaftGroups                      int
	AllocatorPaused                 bool
	ReplicaChanges, Splits          int           // Raft groups with such an operation in progress
	OldestOperation                 time.Duration // 0 if there is none
}

// NewCluster summarizes the cluster record in snap, as node self sees it at the given time.
func NewCluster(snap *catalog.Snapshot, self object.NodeID, now time.Time) *Cluster {
	c := &snap.Cluster
	m := &Cluster{
		Nodes:          map[catalog.NodeState]int{catalog.NodeActive: 0, catalog.NodeDraining: 0, catalog.NodeDecommissioning: 0},
		TargetReplicas: status.TargetReplicas(c), RaftGroups: len(c.RaftGroups),
		Partitions: len(snap.Partitions), RequestedPartitions: max(c.Settings.Partitions, len(snap.Partitions)),
		AllocatorPaused: c.Settings.AllocatorPaused,
	}
	for _, n := range c.Nodes {
		if n.State != catalog.NodeRemoved {
			m.Nodes[n.State]++
		}
		if n.Name == self {
			m.Active = n.State == catalog.NodeActive
		}
	}
	for _, g := range c.RaftGroups {
		switch {
		case !g.Busy():
			continue
		case g.Split != nil:
			m.Splits++
		default:
			m.ReplicaChanges++
		}
		if g.Started != 0 {
			m.OldestOperation = max(m.OldestOperation, now.Sub(time.UnixMicro(g.Started)))
		}
	}
	return m
}
