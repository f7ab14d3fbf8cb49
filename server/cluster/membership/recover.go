package membership

import (
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
)

// LostDataDirID is the data directory ID of a member that a recovery has left behind. No random ID equals it.
const LostDataDirID = "lost"

// IsLost reports whether a recovery has left a member behind, and it has not been replaced since.
func IsLost(c *catalog.Cluster, name object.NodeID) bool {
	n := Member(c, name)
	return n != nil && n.DataDirID == LostDataDirID
}

// Survivors holds the surviving nodes' membership data, which supplements the oracle's cluster record.
type Survivors struct {
	// Node and DataDirID identify the data directory on which the cluster is recovered.
	Node      object.NodeID
	DataDirID string
	// Records holds the survivors' copies of the record, which may be newer than the oracle's.
	Records []*catalog.Cluster
	// Generations holds each node's highest generation in the Raft logs.
	Generations map[object.NodeID]uint64
	// Sources names the node from whose replica each Raft group is restored.
	Sources map[object.RaftGroupID]object.NodeID
}

// Recover returns the record of a recovered cluster. The recovering node has a replica of every Raft group, and all
// other members await their replacement. Replica moves in progress are abandoned.
func Recover(old *catalog.Cluster, s Survivors) *catalog.Cluster {
	c := old.Clone()
	for _, known := range s.Records {
		if known.Revision > c.Revision {
			c.Revision, c.Nodes = known.Revision, known.Clone().Nodes
		}
		c.LastReplicaID = max(c.LastReplicaID, known.LastReplicaID)
	}
	c.Revision++
	for i := range c.Nodes {
		n := &c.Nodes[i]
		newest := max(n.Generation, s.Generations[n.Name])
		switch {
		case n.Name == s.Node:
			if n.State == catalog.NodeRemoved {
				n.Number = freeNumber(c)
			}
			if n.DataDirID != s.DataDirID || n.Generation != newest {
				n.Generation, n.DataDirID = newest+1, s.DataDirID
			}
			n.State = catalog.NodeActive
		case n.State != catalog.NodeRemoved:
			n.Generation, n.DataDirID = newest+1, LostDataDirID
		}
	}
	for i := range c.RaftGroups {
		recoverReplicas(c, &c.RaftGroups[i], s)
	}
	return c
}

// recoverReplicas gives the recovering node a replica of a Raft group, and makes all replicas active.
func recoverReplicas(c *catalog.Cluster, g *catalog.RaftGroup, s Survivors) {
	g.Replicas = slices.DeleteFunc(g.Replicas, func(r catalog.Replica) bool {
		return r.Node != s.Node && (r.State == catalog.ReplicaAdding || Member(c, r.Node) == nil)
	})
	if own := g.Replica(s.Node); own == nil || own.State == catalog.ReplicaAdding {
		g.Replicas = slices.DeleteFunc(g.Replicas, func(r catalog.Replica) bool { return r.Node == s.Node })
		if len(g.Replicas) >= c.Settings.ReplicationFactor && len(g.Replicas) > 0 {
			i := max(slices.Index(g.Nodes(), s.Sources[g.ID]), 0)
			g.Replicas = slices.Delete(g.Replicas, i, i+1)
		}
		c.LastReplicaID++
		g.Replicas = append(g.Replicas, catalog.Replica{Node: s.Node, ID: c.LastReplicaID})
	}
	for i := range g.Replicas {
		g.Replicas[i].State = catalog.ReplicaActive
	}
	g.Epoch, g.PreferredLeader, g.LeaderPinned = g.Epoch+1, "", false
	if g.Split == nil {
		g.Reason, g.Started = "", 0
	}
}
