package allocator

import (
	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
)

// CheckDecommission returns an error if some Raft group would have fewer replicas without the given node. Other nodes
// that are being decommissioned count as gone, so call it in the same UpdateCluster that changes the node's state. It
// ignores whether nodes are running. The error is a *pgerror.Error.
func CheckDecommission(c *catalog.Cluster, partitions []catalog.Partition, name object.NodeID) error {
	l := newLayout(State{Cluster: c, Partitions: partitions})
	leaving := l.byName[name]
	if leaving == nil {
		return pgerror.New(pgerror.UndefinedObject, "node \"%s\" does not exist", name)
	}
	for _, g := range l.groups {
		for _, require := range g.requirements {
			remaining := l.count(func(n *node) bool { return n != leaving && n.stays() && n.Satisfies(require) })
			needed := min(len(l.members(g)), c.Settings.ReplicationFactor)
			if leaving.Satisfies(require) {
				needed = max(needed, usefulReplicas(remaining+1, c.Settings.ReplicationFactor))
			} else if g.Replica(name) == nil {
				continue
			}
			if remaining < needed {
				return pgerror.New(pgerror.ObjectNotInPrerequisiteState, "cannot decommission node \"%s\"", name).
					WithDetail("Raft group %d needs %s%s, but %d would remain. The replication factor is %d.",
						g.ID, counted(needed, "node"), withLabels(require), remaining, c.Settings.ReplicationFactor).
					WithHint("Add a node%s first%s.", withLabels(require), decommissionAlternative(remaining, require))
			}
		}
	}
	return nil
}

// decommissionAlternative continues the hint for a decommission that would leave too few nodes.
func decommissionAlternative(remaining int, require map[string]string) string {
	switch {
	case remaining >= 3:
		return ", or run ALTER CLUSTER SET (replication_factor = 3)"
	case len(require) == 0 && remaining > 0:
		return ". A cluster cannot shrink below three nodes; to return to a single node, restore a backup into a new cluster"
	}
	return ""
}

// CheckReplicationFactor returns an error unless factor is 3 or 5. It also rejects an increase that some Raft group has
// too few nodes for. The error is a *pgerror.Error.
func CheckReplicationFactor(c *catalog.Cluster, partitions []catalog.Partition, factor int) error {
	if factor != 3 && factor != 5 {
		return pgerror.New(pgerror.InvalidParameterValue, "replication factor must be 3 or 5")
	}
	if factor <= c.Settings.ReplicationFactor {
		return nil
	}
	l := newLayout(State{Cluster: c, Partitions: partitions})
	for _, g := range l.groups {
		for _, require := range g.requirements {
			if nodes := l.count(func(n *node) bool { return n.stays() && n.Satisfies(require) }); nodes < factor {
				return pgerror.New(pgerror.ObjectNotInPrerequisiteState, "cannot raise the replication factor to %d", factor).
					WithDetail("Raft group %d would need %d nodes%s, but the cluster has %d.", g.ID, factor, withLabels(require), nodes).
					WithHint("Add %s%s first.", counted(factor-nodes, "node"), withLabels(require))
			}
		}
	}
	return nil
}
