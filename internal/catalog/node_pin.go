package catalog

import (
	"encoding/hex"
	"fmt"
	"slices"

	"github.com/ssmr/ssmr/internal/object"
)

// NodePin is the intent that a node leads the Raft group of a database or of a placement group. MOVE ... TO NODE records it.
type NodePin struct {
	// Database is 0 for the initial database, and for a placement group.
	Database object.OID `json:"database"`
	// Node is empty if the pin of a placement group has been withdrawn. The oracle removes such a pin once the placement
	// group is neither in Partition nor moving there.
	Node object.NodeID `json:"node"`
	// Moving is true until the node has first become the leader.
	Moving bool `json:"moving,omitempty"`

	// Group is empty for a database, and so are the remaining fields.
	Group PinnedGroup `json:"group,omitempty"`
	// Key is the placement group's key in hexadecimal. It is set only in a new pin on its way to the oracle, which stores it
	// apart from the cluster record.
	Key string `json:"key,omitempty"`
	// Partition is one of Cluster.Dedicated. It is 0 until the allocator has chosen it, and never changes afterwards.
	Partition object.PartitionID `json:"partition,omitempty"`
	// Arrived means that the directory has pinned the placement group in Partition. Only the oracle changes it.
	Arrived bool `json:"arrived,omitempty"`
	// ByPolicy means that a placement policy has asked for the pin, and may withdraw it.
	ByPolicy bool `json:"by_policy,omitempty"`
}

// NewGroupPin returns the pin that moves a placement group to a node.
func NewGroupPin(group object.ID, node object.NodeID) NodePin {
	return NodePin{Group: PinnedGroupOf(group), Key: hex.EncodeToString([]byte(group.Key())), Node: node, Moving: true}
}

// GroupID returns the ID that was passed to NewGroupPin. ok is false if the pin does not have its Key.
func (p NodePin) GroupID() (_ object.ID, ok bool) {
	key, err := hex.DecodeString(p.Key)
	id := object.NewID(p.Group.Kind(), key)
	return id, err == nil && PinnedGroupOf(id) == p.Group
}

// PinnedGroup identifies a placement group without its key. It is an ID that has a KeyDigest in place of the key, and is
// hexadecimal in JSON.
type PinnedGroup object.ID

// PinnedGroupOf returns the PinnedGroup for a result of Table.DirectoryID.
func PinnedGroupOf(group object.ID) PinnedGroup {
	return PinnedGroup(object.NewID(group.Table(), []byte(DigestOf(group))))
}

// Kind returns the PlacementGroup.ID.
func (g PinnedGroup) Kind() object.TableID { return object.ID(g).Table() }

// MarshalText implements encoding.TextMarshaler.
func (g PinnedGroup) MarshalText() ([]byte, error) { return hex.AppendEncode(nil, []byte(g)), nil }

// UnmarshalText implements encoding.TextUnmarshaler.
func (g *PinnedGroup) UnmarshalText(text []byte) error {
	id, err := hex.AppendDecode(nil, text)
	*g = PinnedGroup(id)
	return err
}

// IsByUser reports whether a statement has set the pin, and it has not been withdrawn.
func (p NodePin) IsByUser() bool { return p.Node != "" && !p.ByPolicy }

// Pending reports whether the move that p requests is incomplete.
func (p NodePin) Pending() bool { return p.Moving || p.AwaitsRows() }

// AwaitsRows reports whether the node leads the partition of a placement group, so that its rows can move there.
func (p NodePin) AwaitsRows() bool { return p.Group != "" && p.Node != "" && !p.Moving && !p.Arrived }

// NodePins returns a copy of the pins of all databases and placement groups.
func (c *Cluster) NodePins() []NodePin { return slices.Concat(c.DatabasePins, c.GroupPins) }

// DatabasePin returns the pin of a database, or nil if it has none. Database 0 is the initial database.
func (c *Cluster) DatabasePin(database object.OID) *NodePin {
	return c.CurrentPin(NodePin{Database: database})
}

// GroupPin returns the pin of a placement group, or nil if it has none.
func (c *Cluster) GroupPin(group object.ID) *NodePin {
	return c.CurrentPin(NodePin{Group: PinnedGroupOf(group)})
}

// PartitionPin returns the pin that has a dedicated partition, or nil if the partition is spare or not dedicated.
func (c *Cluster) PartitionPin(id object.PartitionID) *NodePin {
	return findPin(c.GroupPins, func(p NodePin) bool { return p.Partition == id })
}

// CurrentPin returns the pin that has the same database or placement group as pin, or nil if there is none.
func (c *Cluster) CurrentPin(pin NodePin) *NodePin {
	if pin.Group != "" {
		return findPin(c.GroupPins, func(p NodePin) bool { return p.Group == pin.Group })
	}
	return findPin(c.DatabasePins, func(p NodePin) bool { return p.Database == pin.Database })
}

func findPin(pins []NodePin, matches func(NodePin) bool) *NodePin {
	if i := slices.IndexFunc(pins, matches); i >= 0 {
		return &pins[i]
	}
	return nil
}

// SetPin gives the database or placement group of pin its fields Node, Moving and ByPolicy. An empty node
// withdraws the pin.
func (c *Cluster) SetPin(pin NodePin) {
	switch current := c.CurrentPin(pin); {
	case pin.Node == "" && pin.Group == "":
		c.DatabasePins = slices.DeleteFunc(c.DatabasePins, func(p NodePin) bool { return p.Database == pin.Database })
	case current != nil:
		current.Node = pin.Node
		current.Moving = pin.Moving && pin.Node != ""
		current.ByPolicy = pin.ByPolicy
	case pin.Node == "":
	case pin.Group == "":
		c.DatabasePins = append(c.DatabasePins, pin)
	default:
		c.GroupPins = append(c.GroupPins, NodePin{Group: pin.Group, Key: pin.Key, Node: pin.Node, Moving: true, ByPolicy: pin.ByPolicy})
	}
}

// Unpin withdraws the pin that has the same database or placement group as pin, if there is one.
func (c *Cluster) Unpin(pin NodePin) { c.SetPin(NodePin{Database: pin.Database, Group: pin.Group}) }

// IsDedicated reports whether a partition is one of c.Dedicated.
func (c *Cluster) IsDedicated(id object.PartitionID) bool { return slices.Contains(c.Dedicated, id) }

// Reserves reports whether a placement group is pinned to a node. Such a node should lead nothing else.
func (c *Cluster) Reserves(node object.NodeID) bool {
	return node != "" && slices.ContainsFunc(c.GroupPins, func(p NodePin) bool { return p.Node == node })
}

// allowsDedicated is the part of Allows that concerns dedicated partitions.
func (c *Cluster) allowsDedicated(t *Table, id object.ID, p object.PartitionID) (why string, ok bool) {
	if !c.IsDedicated(p) {
		return "", true
	}
	if pin := c.PartitionPin(p); pin != nil && id != "" && PinnedGroupOf(t.DirectoryID(id)) == pin.Group {
		return "", true
	}
	return fmt.Sprintf("partition %d is reserved for MOVE GROUP ... TO NODE", p), false
}

// CanDedicate reports whether a partition with the limits of p could be dedicated to a placement group on a node: the
// rules of its tables allow the partition, and the node has the labels that the partition requires.
func (s *Snapshot) CanDedicate(group object.ID, name object.NodeID, p *Partition) bool {
	t, node := s.Groups.Get(group.Table()), s.Cluster.Node(name)
	if t == nil || node == nil || !node.Satisfies(p.Require) {
		return false
	}
	_, open := t.Rules.Allows(p.ID, &p.PartitionLimits)
	_, inRegion := s.Cluster.AllowsRegion(t, group, p)
	return open && inRegion
}
