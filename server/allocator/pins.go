package allocator

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
)

// pin is a catalog.DatabasePin whose node may lead the database.
type pin struct {
	Database
	oid       object.OID
	moving    bool
	node      *node
	group     *raftGroup
	partition partition
}

func (p *pin) reason() string {
	return fmt.Sprintf("%s is pinned to node %s", p.Description, p.node.Name)
}

// needsPartition reports whether the database must leave its partition before it can move alone. The oracle's Raft group
// always keeps a partition.
func (p *pin) needsPartition() bool {
	return len(p.partition.databases) > 1 || p.group.ID == object.OracleRaftGroup && len(p.group.partitions) == 1 && p.partition.slots > 1
}

// needsSplit reports whether a moving database has yet to get a Raft group of its own.
func (d *decision) needsSplit(p *pin) bool {
	return p.moving && len(d.nodes) > 1 && (p.needsPartition() || len(p.group.partitions) > 1)
}

// resolvePins returns the pins that apply now, and marks their Raft groups. If a node cannot lead a database, a move to
// it is canceled, but a completed one is only suspended.
func (d *decision) resolvePins() (pins []*pin) {
	for _, record := range slices.Clone(d.plan.Next.DatabasePins) {
		db, exists := d.databases[record.Database]
		p := &pin{Database: db, oid: record.Database, moving: record.Moving, node: d.byName[record.Node]}
		p.group, p.partition = d.homeOf(db.Slot)
		switch {
		case !exists || p.node == nil || p.group == nil:
			d.plan.Next.UnpinDatabase(p.oid)
			d.plan.CleanedUp = true
		case p.node.mayLead() && p.node.Satisfies(p.partition.Require):
			if pins = append(pins, p); !d.needsSplit(p) && p.group.allows(p.node) {
				p.group.pinned = cmp.Or(p.group.pinned, p.node)
			}
		case p.moving:
			if d.start(p.group.step(CancelMove, "cancel the move of "+p.Description, fmt.Sprintf("node %s cannot lead it", record.Node))) {
				d.plan.Next.UnpinDatabase(p.oid)
			}
		}
	}
	return pins
}

// followPin starts the next step that brings a database to its node. balanceLeaders sets the preferred leader.
func (d *decision) followPin(p *pin) {
	g, n := p.group, p.node
	if !g.idle() {
		return
	}
	arrival := g.step(MoveDatabase, fmt.Sprintf("let node %s lead %s", n.Name, p.Description), p.reason())
	switch {
	case !n.Live:
		if p.moving {
			d.report(arrival, waiting("node %s is not responding; the step is canceled after %s of silence", n.Name, d.settings.DeadNodeTimeout))
		}
	case d.needsSplit(p) && p.needsPartition():
		d.requestSlots(g, []object.HashSlot{p.Slot}, p.reason(), d.quorumObstacle(g))
	case d.needsSplit(p):
		d.split(g, []object.PartitionID{p.partition.ID}, p.reason(), d.quorumObstacle(g))
	case g.pinned != n:
	case g.Replica(n.Name) == nil:
		d.changeReplicas(g, replicaChange{[]*node{n}, []*node{d.displacedBy(g, n)}, p.reason()})
	case !p.moving:
	case g.leader.Node != n.Name:
		d.report(arrival, d.quorumObstacle(g))
	case d.start(arrival):
		d.plan.Next.DatabasePin(p.oid).Moving = false
	}
}

// followPins advances all pins, and keeps optional steps from delaying the databases that are moving.
func (d *decision) followPins(pins []*pin) {
	for _, p := range pins {
		d.followPin(p)
	}
	for _, p := range pins {
		p.group.queued = p.group.queued || p.moving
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
