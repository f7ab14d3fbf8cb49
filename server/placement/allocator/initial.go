package allocator

import (
	"cmp"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
)

// minDefaultPartitions is the default number of partitions of a cluster in which every node holds all data.
const minDefaultPartitions = 4

// InitialLayout returns the partitions of a new cluster, and sets c.RaftGroups and c.Settings.Partitions. The result
// depends only on the arguments.
//
// c must have its nodes and settings. oracle lists the nodes of the oracle's Raft group, which runs before the layout
// exists, and which gets partitions like the others. If partitions or raftGroups is 0, the cluster gets enough of them
// for each node to lead an equal share, unless every node holds all data.
func InitialLayout(c *catalog.Cluster, oracle []object.NodeID, partitions, raftGroups int) []catalog.Partition {
	factor := c.Settings.ReplicationFactor
	leaders := 1
	if len(c.Nodes) > factor {
		leaders = len(c.Nodes)
	}
	partitions = cmp.Or(partitions, max(partitionsFor(minDefaultPartitions, leaders), raftGroups))
	raftGroups = min(cmp.Or(raftGroups, leaders), partitions)

	s := State{Cluster: c, Liveness: make(map[object.NodeID]Liveness)}
	for _, n := range c.Nodes {
		s.Liveness[n.Name] = Liveness{Live: true}
	}
	for i := range partitions {
		s.Partitions = append(s.Partitions, catalog.Partition{ID: object.PartitionID(i + 1), RaftGroup: object.RaftGroupID(i % raftGroups)})
	}
	for i := range object.NumHashSlots {
		s.Slots = append(s.Slots, object.Location{Partition: s.Partitions[i%partitions].ID})
	}
	c.Settings.Partitions, c.RaftGroups = partitions, nil
	for id := range object.RaftGroupID(raftGroups) {
		c.RaftGroups = append(c.RaftGroups, catalog.RaftGroup{ID: id, Epoch: 1})
	}
	for _, name := range oracle {
		c.RaftGroups[0].Replicas = append(c.RaftGroups[0].Replicas, catalog.Replica{Node: name, State: catalog.ReplicaActive})
	}

	l := newLayout(s)
	for _, g := range l.groups[1:] {
		for _, n := range chooseNodes(l.nodes, nil, min(factor, len(l.nodes))) {
			g.Replicas = append(g.Replicas, catalog.Replica{Node: n.Name, State: catalog.ReplicaActive})
		}
		g.leader.Node = g.Replicas[0].Node // only Raft groups with a leader are balanced
		l.addStored(g, g.weight)
	}
	for m, found := l.balancingMove(); found; m, found = l.balancingMove() {
		m.group.Replica(m.from.Name).Node = m.to.Name
		m.from.stored -= m.group.weight
		m.to.stored += m.group.weight
	}
	for i := range s.Partitions {
		s.Partitions[i].Replicas = c.RaftGroup(s.Partitions[i].RaftGroup).Nodes()
	}
	return s.Partitions
}
