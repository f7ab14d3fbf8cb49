package membership

import (
	"fmt"
	"maps"
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
)

// Settings holds the parts of a node's configuration that describe the whole cluster. A zero field was not set.
type Settings struct {
	Nodes      map[object.NodeID]string `json:"nodes,omitempty"` // cluster.nodes
	Partitions int                      `json:"partitions,omitempty"`
	RaftGroups int                      `json:"raft_groups,omitempty"`
}

// CheckEqual returns an error unless a founder has the same settings as its peer.
func (s Settings) CheckEqual(peer object.NodeID, other Settings) error {
	switch {
	case !maps.Equal(other.Nodes, s.Nodes):
		return Rejectf("node configurations differ: on %q, cluster.nodes are %v, but here they are %v", peer, other.Nodes, s.Nodes)
	case other.Partitions != s.Partitions:
		return Rejectf("node configurations differ: on %q, partitions is %d, but here it is %d", peer, other.Partitions, s.Partitions)
	case other.RaftGroups != s.RaftGroups:
		return Rejectf("node configurations differ: on %q, raft-groups is %d, but here it is %d", peer, other.RaftGroups, s.RaftGroups)
	}
	return nil
}

// Check returns an error if the settings contradict the cluster. A value is acceptable if it describes the cluster now,
// if the cluster was founded with it, or if the node's previous start has accepted it. A configuration therefore keeps
// working when the cluster changes.
func (s Settings) Check(c *catalog.Cluster, founding, previous Settings) error {
	if !slices.Contains([]int{0, founding.Partitions, previous.Partitions, c.Settings.Partitions}, s.Partitions) {
		return Rejectf(`setting "partitions" is %d, but the cluster has %d; remove the setting, and add partitions with ALTER CLUSTER SET (partitions = N)`,
			s.Partitions, max(c.Settings.Partitions, founding.Partitions))
	}
	if !slices.Contains([]int{0, founding.RaftGroups, previous.RaftGroups, len(c.RaftGroups)}, s.RaftGroups) {
		return Rejectf(`setting "raft-groups" is %d, but the cluster was created with %s; remove the setting, because the cluster splits its Raft groups as it grows`,
			s.RaftGroups, describeRaftGroups(founding.RaftGroups))
	}
	for _, name := range slices.Sorted(maps.Keys(s.Nodes)) {
		if c.Node(name) == nil {
			return Rejectf(`setting "cluster.nodes" lists node %q, but the cluster's nodes are %v; to add a node, start it with --join and without cluster.nodes`, name, c.Members())
		}
	}
	for _, name := range slices.Sorted(maps.Keys(founding.Nodes)) {
		if _, listed := s.Nodes[name]; !listed && len(s.Nodes) > 0 && Member(c, name) != nil && !maps.Equal(s.Nodes, previous.Nodes) {
			return Rejectf(`setting "cluster.nodes" omits node %q, which is a member of the cluster; to remove a node, run "ssmr-server node decommission %[1]s"`, name)
		}
	}
	return nil
}

func describeRaftGroups(setting int) string {
	if setting == 0 {
		return "the default"
	}
	return fmt.Sprint(setting)
}

// CheckAddress returns an error if cluster.nodes has an address for a peer that is neither the one at which the peer
// runs nor one that was accepted before.
func (s Settings) CheckAddress(peer object.NodeID, running string, founding, previous Settings) error {
	if listed := s.Nodes[peer]; !slices.Contains([]string{"", running, founding.Nodes[peer], previous.Nodes[peer]}, listed) {
		return Rejectf(`setting "cluster.nodes" has address %s for node %q, but that node runs at %s; to change its address, restart that node first`, listed, peer, running)
	}
	return nil
}
