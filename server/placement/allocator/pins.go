package allocator

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
)

// pin is a catalog.NodePin in a layout.
type pin struct {
	catalog.NodePin
	description string
	slot        object.HashSlot // only for a database
	node        *node
	// If a placement group has no partition yet, group and partition are the result of choosePartition.
	group     *raftGroup
	partition partition
}

func (p *pin) reason() string {
	return fmt.Sprintf("%s is pinned to node %s", p.description, p.Node)
}

func (p *pin) action() string {
	if p.Group != "" {
		return MoveGroup
	}
	return MoveDatabase
}

// needsPartition reports whether the subject of p must get another partition before it can move alone. The oracle's Raft
// group always keeps a partition.
func (p *pin) needsPartition() bool {
	if p.Group != "" {
		return p.Partition == 0
	}
	return len(p.partition.databases) > 1 || p.group.ID == object.OracleRaftGroup && len(p.group.partitions) == 1 && p.partition.slots > 1
}

// needsSplit reports whether the subject of p has yet to get a Raft group of its own. A database gets one only while it moves.
func (d *decision) needsSplit(p *pin) bool {
	shares := len(d.nodes) > 1 && len(p.group.partitions) > 1
	if p.Group != "" {
		return p.needsPartition() || shares
	}
	return p.Moving && (len(d.nodes) > 1 && p.needsPartition() || shares)
}

// locatePin returns nil if the subject or the node of a pin no longer exists.
func (d *decision) locatePin(record catalog.NodePin) *pin {
	p := &pin{NodePin: record, node: d.byName[record.Node]}
	if p.node == nil {
		return nil
	}
	if record.Group == "" {
		db, exists := d.databases[record.Database]
		p.description, p.slot = db.Description, db.Slot
		p.group, p.partition = d.findPartition(func(c partition) bool { return slices.Contains(c.databases, db.Slot) })
		if !exists || p.group == nil {
			return nil
		}
		return p
	}
	subject, exists := d.pinnedGroups[record.Group]
	if !exists {
		return nil
	}
	p.description = subject.Description
	if record.Partition == 0 {
		p.group, p.partition = d.choosePartition(subject, p.node)
	} else {
		p.group, p.partition = d.findPartition(func(c partition) bool { return c.ID == record.Partition })
	}
	return p
}

// choosePartition returns a spare partition that suits a placement group, or else the best source of a new one. It returns
// nil if no partition suits the placement group.
func (d *decision) choosePartition(subject PlacementGroup, n *node) (group *raftGroup, chosen partition) {
	for _, g := range d.groups {
		for _, p := range g.partitions {
			if d.plan.Next.PartitionPin(p.ID) != nil || !subject.Suits(p.Partition) {
				continue
			}
			isBetter := group == nil || cmp.Or(
				compareBool(!p.dedicated, !chosen.dedicated), cmp.Compare(len(p.Require), len(chosen.Require)),
				compareBool(g.leader.Node == "", group.leader.Node == ""), compareBool(g.Replica(n.Name) == nil, group.Replica(n.Name) == nil),
				compareBool(g.ID == object.OracleRaftGroup, group.ID == object.OracleRaftGroup)) < 0
			if isBetter {
				group, chosen = g, p
			}
		}
	}
	return group, chosen
}

// resolvePins returns the pins that apply now, and marks their Raft groups. If a node cannot lead the subject of a pin, a
// move to it is canceled, but a completed one is only suspended.
func (d *decision) resolvePins() (pins []*pin) {
	for _, record := range d.plan.Next.NodePins() {
		switch p := d.locatePin(record); {
		case record.Node == "": // the oracle removes it
		case p == nil:
			d.plan.Next.Unpin(record)
			d.plan.CleanedUp = true
		case p.group != nil && p.node.mayLead() && p.node.Satisfies(p.partition.Require):
			if pins = append(pins, p); !d.needsSplit(p) && p.group.allows(p.node) {
				p.group.pinned = cmp.Or(p.group.pinned, p.node)
			}
		case p.Moving:
			step := Step{Action: CancelMove, Description: "cancel the move of " + p.description, Reason: fmt.Sprintf("node %s cannot lead it", p.Node)}
			if p.group != nil {
				step.RaftGroup = new(p.group.ID)
			}
			if d.start(step) {
				d.plan.Next.Unpin(record)
			}
		}
	}
	for _, n := range d.nodes {
		n.reserved = d.plan.Next.Reserves(n.Name)
	}
	return pins
}

// followPin starts the next step that brings the subject of p to its node. balanceLeaders sets the preferred leader.
func (d *decision) followPin(p *pin) {
	g, n := p.group, p.node
	if !g.idle() {
		return
	}
	arrival := g.step(p.action(), fmt.Sprintf("let node %s lead %s", n.Name, p.description), p.reason())
	switch {
	case !n.Live:
		if p.Moving {
			d.report(arrival, waiting("node %s is not responding; the step is canceled after %s of silence", n.Name, d.settings.DeadNodeTimeout))
		}
	case n.diskFull && g.Replica(n.Name) == nil:
		d.report(arrival, blocked("the disk of node %s is full", n.Name))
	case p.Group != "" && p.needsPartition():
		d.dedicatePartition(p)
	case d.needsSplit(p) && p.needsPartition():
		d.requestSlots(g, []object.HashSlot{p.slot}, p.reason(), d.quorumObstacle(g))
	case d.needsSplit(p):
		d.split(g, []object.PartitionID{p.partition.ID}, p.reason(), d.quorumObstacle(g))
	case g.pinned != n:
	case g.Replica(n.Name) == nil:
		d.changeReplicas(g, replicaChange{[]*node{n}, []*node{d.displacedBy(g, n)}, p.reason()})
	case !p.Moving:
	case g.leader.Node != n.Name:
		d.report(arrival, d.quorumObstacle(g))
	case d.start(arrival):
		d.plan.Next.CurrentPin(p.NodePin).Moving = false
	}
}

// dedicatePartition gives a placement group the spare partition that was chosen for it, or asks the oracle for a new one.
func (d *decision) dedicatePartition(p *pin) {
	g, id := p.group, p.partition.ID
	switch {
	case !p.partition.dedicated:
		d.requestPartition(g.step(AddPartitions, "add a partition without hash slots", p.reason()), catalog.SlotRequest{Source: id}, d.quorumObstacle(g))
	case d.plan.Next.PartitionPin(id) != nil: // an earlier pin of this decision has taken it
	case d.start(g.step(MoveGroup, fmt.Sprintf("dedicate partition %d to %s", id, p.description), p.reason())):
		d.plan.Next.CurrentPin(p.NodePin).Partition = id
	}
}

// followPins advances all pins, and keeps optional steps from delaying the moves.
func (d *decision) followPins(pins []*pin) {
	for _, p := range pins {
		d.followPin(p)
	}
	for _, p := range pins {
		p.group.queued = p.group.queued || p.Moving
	}
}

// displacedBy chooses the member of g that n replaces: a silent one, or else the one whose loss leaves most diversity.
func (l *layout) displacedBy(g *raftGroup, n *node) *node {
	members := l.members(g)
	diversity := func(m *node) int { return overlap(m, members, nil) - overlap(n, members, m) }
	return slices.MaxFunc(members, func(a, b *node) int {
		return cmp.Or(compareBool(!g.runsOn(a), !g.runsOn(b)), compareBool(a.State != catalog.NodeActive, b.State != catalog.NodeActive),
			cmp.Compare(diversity(a), diversity(b)), cmp.Compare(a.stored, b.stored))
	})
}
