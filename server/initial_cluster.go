package server

import (
	"cmp"
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/format"
	"github.com/ssmr/ssmr/internal/object"
)

// initialCluster returns the cluster record of a new cluster that has the given partitions.
func (n *Node) initialCluster(partitions []catalog.Partition) catalog.Cluster {
	c := catalog.Cluster{Revision: 1, Version: format.Version, Settings: catalog.DefaultClusterSettings(len(partitions))}
	c.Nodes = n.members.Record().Nodes
	addRaftGroup := func(id object.RaftGroupID, nodes []object.NodeID) {
		if slices.ContainsFunc(c.RaftGroups, func(g catalog.RaftGroup) bool { return g.ID == id }) {
			return
		}
		g := catalog.RaftGroup{ID: id, Epoch: 1}
		for _, node := range nodes {
			g.Replicas = append(g.Replicas, catalog.Replica{Node: node, State: catalog.ReplicaActive})
		}
		c.RaftGroups = append(c.RaftGroups, g)
	}
	addRaftGroup(object.OracleRaftGroup, chooseReplicaNodes(n.nodes(), 0))
	for _, p := range partitions {
		addRaftGroup(p.RaftGroup, p.Replicas)
	}
	slices.SortFunc(c.RaftGroups, func(a, b catalog.RaftGroup) int { return cmp.Compare(a.ID, b.ID) })
	return c
}
