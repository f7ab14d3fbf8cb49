package server

import (
	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/format"
	"github.com/ssmr/ssmr/server/allocator"
)

// initialCluster returns the cluster record and the partitions of a new cluster.
func (n *Node) initialCluster() (*catalog.Cluster, []catalog.Partition) {
	c := &catalog.Cluster{Revision: 1, Version: format.Supported().Max, Settings: catalog.DefaultClusterSettings(0), Nodes: n.members.Record().Nodes}
	for _, founder := range c.Nodes {
		c.Version = min(c.Version, founder.MaxVersion)
	}
	// The founders start the oracle before they share a record, so its nodes depend on nothing but their names.
	names := c.Members()
	oracle := names[:min(len(names), c.Settings.ReplicationFactor)]
	return c, allocator.InitialLayout(c, oracle, chosenSettings(&n.cfg.Config).Partitions, n.cfg.RaftGroups)
}
