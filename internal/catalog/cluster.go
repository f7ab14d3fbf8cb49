package catalog

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/ssmr/ssmr/internal/object"
)

// Cluster describes the members of a cluster, the nodes that replicate each Raft group, and the settings that govern
// them. The Cluster in a Snapshot is immutable; use Clone to derive the next one.
type Cluster struct {
	// Revision counts the changes of the record. It is 0 until the cluster is initialized.
	Revision uint64 `json:"revision"`
	// Version is the format version that all nodes write. It is raised only on an operator's request.
	Version  int             `json:"version"`
	Settings ClusterSettings `json:"settings"`
	// Nodes is sorted by name.
	Nodes []Node `json:"nodes"`
	// RaftGroups is sorted by ID. The first one is the oracle's, which may also have partitions.
	RaftGroups []RaftGroup `json:"raft_groups"`
	// LastReplicaID is the highest ID that a replica has ever had.
	LastReplicaID ReplicaID `json:"last_replica_id"`
	// SlotSplit is the addition of a partition that is in progress, or nil. Only the oracle changes it.
	SlotSplit *SlotSplit `json:"slot_split,omitempty"`

	// SlotRequest is set by the allocator, together with a higher Settings.Partitions, until that slot split has ended.
	SlotRequest  *SlotRequest `json:"slot_request,omitempty"`
	Weights      Weights      `json:"weights,omitzero"`
	DatabasePins []NodePin    `json:"database_pins,omitempty"`
	GroupPins    []NodePin    `json:"group_pins,omitempty"`
	// Dedicated lists the partitions that have no hash slots, and receive only the placement group of a pin. Those that no
	// pin has are spare. Only the oracle changes the list.
	Dedicated []object.PartitionID `json:"dedicated,omitempty"`
	// OldEntries means that a replica may still apply log entries from before Version was raised, or convert data of that time.
	// It needs format.UpgradeBarrier.
	OldEntries bool `json:"old_entries,omitempty"`
}

// ClusterSettings holds the parameters of ALTER CLUSTER.
type ClusterSettings struct {
	// ReplicationFactor is the number of replicas that each Raft group has if there are enough nodes.
	ReplicationFactor int `json:"replication_factor"`
	// Partitions is the requested number of partitions. Partitions are split until there are at least this many.
	Partitions int `json:"partitions"`
	// AllocatorPaused means that the allocator starts no new step.
	AllocatorPaused bool `json:"allocator_paused"`
	// MaxReplicaMoves limits the number of Raft groups whose replicas change at the same time.
	MaxReplicaMoves int `json:"max_replica_moves"`
	// DeadNodeTimeout is how long a node must be silent before its replicas are replaced.
	DeadNodeTimeout time.Duration `json:"dead_node_timeout"`
	// AutoSplit means that the cluster adds partitions and Raft groups after a Raft group has exceeded
	// SplitThreshold for AutoSplitDelay.
	AutoSplit      bool          `json:"auto_split"`
	AutoSplitDelay time.Duration `json:"auto_split_delay"`

	// NoAutoSpread keeps auto tables in the partition of their database, even if they exceed SplitThreshold.
	NoAutoSpread bool `json:"no_auto_spread,omitempty"`
	// NoAutoBalance keeps the server from moving placement groups with the policy hash to even out the load.
	NoAutoBalance bool `json:"no_auto_balance,omitempty"`
	// RaftGroups is the requested number of Raft groups. They are split until there are at least this many.
	RaftGroups int `json:"raft_groups,omitempty"`
	// SplitSize and SplitLoad are 0 for their defaults. See SplitThreshold.
	SplitSize int64 `json:"split_size,omitempty"`
	SplitLoad int64 `json:"split_load,omitempty"`
}

// DefaultClusterSettings returns the settings of a new cluster that has the given number of partitions.
func DefaultClusterSettings(partitions int) ClusterSettings {
	return ClusterSettings{
		ReplicationFactor: 3, Partitions: partitions, MaxReplicaMoves: 2,
		DeadNodeTimeout: 5 * time.Minute, AutoSplit: true, AutoSplitDelay: 10 * time.Minute,
	}
}

// NodeState is the stage of a node's membership.
type NodeState string

const (
	// NodeActive may hold replicas and lead Raft groups.
	NodeActive NodeState = "active"
	// NodeDraining is about to be stopped for maintenance. It keeps its replicas, but gives up leadership and gets no
	// new replicas.
	NodeDraining NodeState = "draining"
	// NodeDecommissioning is moving its replicas to other nodes, and then becomes NodeRemoved.
	NodeDecommissioning NodeState = "decommissioning"
	// NodeRemoved has left the cluster. Its record remains so that its data directory is rejected.
	NodeRemoved NodeState = "removed"
)

// Node describes a member of the cluster.
type Node struct {
	Name object.NodeID `json:"name"`
	// Number is embedded in the process IDs of the node's sessions. It is unique among the nodes that are not removed.
	Number uint32 `json:"number"`
	// Address is the address of the node's cluster port. It is empty for a single node that has none.
	Address string            `json:"address"`
	Labels  map[string]string `json:"labels,omitempty"`
	State   NodeState         `json:"state"`
	// DataDirID identifies the node's data directory. Generation is 1 for its first data directory, and one more for
	// each replacement.
	DataDirID  string `json:"data_dir_id"`
	Generation uint64 `json:"generation"`
	// MinVersion and MaxVersion are the format versions that the node's binary supported when it last started.
	MinVersion int `json:"min_version"`
	MaxVersion int `json:"max_version"`
	// Joined is the time when the node became a member, in Unix microseconds.
	Joined int64 `json:"joined"`
}

// Satisfies reports whether the node has all of the required labels.
func (n *Node) Satisfies(require map[string]string) bool {
	for name, value := range require {
		if n.Labels[name] != value {
			return false
		}
	}
	return true
}

// ReplicaID distinguishes a replica from the earlier replicas of the same Raft group on the same node, whose votes and
// acknowledgements it does not remember. The replicas that a cluster is created with have ID 0, and the replicas that a
// split creates inherit the IDs of the parent's replicas. Every other replica gets an ID that was never used before.
type ReplicaID uint64

// ReplicaState is the stage of a replica's membership in its Raft group.
type ReplicaState string

const (
	// ReplicaActive is a voter.
	ReplicaActive ReplicaState = "active"
	// ReplicaAdding is to be added by the Raft group's leader. It may not exist yet, or may already be a voter.
	ReplicaAdding ReplicaState = "adding"
	// ReplicaRemoving is to be removed by the Raft group's leader. It keeps its data until it is no longer listed.
	ReplicaRemoving ReplicaState = "removing"
)

// Replica describes one node's copy of a Raft group.
type Replica struct {
	Node  object.NodeID `json:"node"`
	ID    ReplicaID     `json:"id"`
	State ReplicaState  `json:"state"`
}

// RaftGroup describes where a Raft group is replicated, and the operation that is in progress on it. A Raft group has
// at most one operation at a time: either some replicas are not active, or Split is set. The allocator starts an
// operation, and the Raft group's leader executes it and records its completion.
type RaftGroup struct {
	ID object.RaftGroupID `json:"id"`
	// Epoch increases whenever Replicas or Split changes.
	Epoch uint64 `json:"epoch"`
	// Replicas has at most one element for each node.
	Replicas []Replica `json:"replicas"`
	// PreferredLeader is the node that leads the Raft group unless most of its commands come from another node. It
	// may be empty.
	PreferredLeader object.NodeID `json:"preferred_leader,omitempty"`
	// LeaderPinned means that PreferredLeader follows from a NodePin, and leads wherever the commands come from.
	LeaderPinned bool `json:"leader_pinned,omitempty"`
	// Parent is the Raft group from which this one was split, or nil if the cluster was created with it.
	Parent *object.RaftGroupID `json:"parent,omitempty"`
	Split  *RaftGroupSplit     `json:"split,omitempty"`
	// Reason says why the operation in progress was started, and Started is its start in Unix microseconds.
	Reason  string `json:"reason,omitempty"`
	Started int64  `json:"started,omitempty"`
}

// RaftGroupSplit is the intent to assign some partitions of a Raft group to a new Raft group on the same nodes. It
// cannot be cancelled. The new Raft group is listed in Cluster.RaftGroups once the split is complete.
type RaftGroupSplit struct {
	Child      object.RaftGroupID   `json:"child"`
	Partitions []object.PartitionID `json:"partitions"`
}

// Busy reports whether an operation is in progress on the Raft group.
func (g *RaftGroup) Busy() bool {
	return g.Split != nil || slices.ContainsFunc(g.Replicas, func(r Replica) bool { return r.State != ReplicaActive })
}

// Replica returns the Raft group's replica on a node, or nil if there is none.
func (g *RaftGroup) Replica(node object.NodeID) *Replica {
	if i := slices.IndexFunc(g.Replicas, func(r Replica) bool { return r.Node == node }); i >= 0 {
		return &g.Replicas[i]
	}
	return nil
}

// Nodes returns the nodes of all replicas, whatever their states. Any of them may be the leader.
func (g *RaftGroup) Nodes() []object.NodeID {
	nodes := make([]object.NodeID, len(g.Replicas))
	for i, r := range g.Replicas {
		nodes[i] = r.Node
	}
	return nodes
}

// Node returns the node with the given name, which may have been removed. It returns nil if there is none.
func (c *Cluster) Node(name object.NodeID) *Node {
	if i, found := slices.BinarySearchFunc(c.Nodes, name, func(n Node, name object.NodeID) int { return cmp.Compare(n.Name, name) }); found {
		return &c.Nodes[i]
	}
	return nil
}

// Members returns the names of the nodes that are not removed, in ascending order.
func (c *Cluster) Members() []object.NodeID {
	var names []object.NodeID
	for i := range c.Nodes {
		if c.Nodes[i].State != NodeRemoved {
			names = append(names, c.Nodes[i].Name)
		}
	}
	return names
}

// RaftGroup returns the Raft group with the given ID, or nil if there is none.
func (c *Cluster) RaftGroup(id object.RaftGroupID) *RaftGroup {
	if i, found := slices.BinarySearchFunc(c.RaftGroups, id, func(g RaftGroup, id object.RaftGroupID) int { return cmp.Compare(g.ID, id) }); found {
		return &c.RaftGroups[i]
	}
	return nil
}

// Clone returns a deep copy.
func (c *Cluster) Clone() *Cluster {
	next := *c
	next.Nodes, next.RaftGroups = slices.Clone(c.Nodes), slices.Clone(c.RaftGroups)
	next.Weights.Databases, next.DatabasePins = maps.Clone(c.Weights.Databases), slices.Clone(c.DatabasePins)
	next.Weights.Partitions = maps.Clone(c.Weights.Partitions)
	next.GroupPins, next.Dedicated = slices.Clone(c.GroupPins), slices.Clone(c.Dedicated)
	if r := c.SlotRequest; r != nil {
		next.SlotRequest = &SlotRequest{New: r.New, Slots: slices.Clone(r.Slots), Source: r.Source}
	}
	if c.SlotSplit != nil {
		split := *c.SlotSplit
		split.Slots, next.SlotSplit = slices.Clone(split.Slots), &split
	}
	for i := range next.Nodes {
		next.Nodes[i].Labels = maps.Clone(next.Nodes[i].Labels)
	}
	for i := range next.RaftGroups {
		g := &next.RaftGroups[i]
		g.Replicas = slices.Clone(g.Replicas)
		if g.Parent != nil {
			parent := *g.Parent
			g.Parent = &parent
		}
		if g.Split != nil {
			g.Split = &RaftGroupSplit{Child: g.Split.Child, Partitions: slices.Clone(g.Split.Partitions)}
		}
	}
	return &next
}
