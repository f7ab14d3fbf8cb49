package allocator

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
)

// minRelief is the part of a Raft group's pressure that a split must take away, unless that part exceeds the split
// threshold by itself.
const minRelief = 0.2

// databaseSplit proposes to divide the databases of the heaviest Raft group that exceeds the split threshold, if one of
// the nodes for which counts is true could lead some of them.
func (d *decision) databaseSplit(counts func(*node) bool) *proposal {
	total, busy := 0.0, countFunc(d.groups, (*raftGroup).hasHeavyDatabases)
	for _, g := range d.groups {
		total += g.pressure
	}
	for _, g := range slices.SortedStableFunc(slices.Values(d.groups), func(a, b *raftGroup) int { return cmp.Compare(b.pressure, a.pressure) }) {
		if g.pressure < 1 {
			break
		}
		nodes := d.count(func(n *node) bool { return counts(n) && g.allows(n) })
		if nodes <= 1 || d.divisiblePressure(g.usage, nodes) < 1 || busy >= nodes && g.pressure*float64(nodes) <= maxLeaderShare*total {
			continue
		}
		if p := d.divideDatabases(g); p != nil {
			return p
		}
	}
	return nil
}

// divideDatabases prefers to split g between its partitions, which copies no row. It returns nil if one database
// accounts for nearly all of the pressure.
func (d *decision) divideDatabases(g *raftGroup) *proposal {
	p := &proposal{group: g, reason: "the databases of the Raft group exceed split_size or split_load"}
	ofPartition := func(p partition) float64 { return d.plan.Next.Pressure(p.usage) }
	for _, leaving := range lighterHalf(g.partitions, ofPartition) {
		p.partitions = append(p.partitions, leaving.ID)
	}
	if slices.Sort(p.partitions); p.partitions != nil {
		return p
	}
	heaviest := slices.MaxFunc(g.partitions, func(a, b partition) int { return cmp.Compare(ofPartition(a), ofPartition(b)) })
	p.slots = lighterHalf(heaviest.databases, func(slot object.HashSlot) float64 { return d.plan.Next.Pressure(d.plan.Next.Weights.Databases[slot]) })
	if slices.Sort(p.slots); p.slots == nil || d.partitions >= MaxAutomaticPartitions {
		return nil
	}
	return p
}

// lighterHalf divides the items that have any pressure about evenly, and returns the lighter part. It returns nil if
// that part is not worth a split; see minRelief.
func lighterHalf[T any](items []T, pressure func(T) float64) []T {
	var light, heavy struct {
		items    []T
		pressure float64
	}
	for _, item := range slices.SortedStableFunc(slices.Values(items), func(a, b T) int { return cmp.Compare(pressure(b), pressure(a)) }) {
		if pressure(item) > 0 {
			light.items, light.pressure = append(light.items, item), light.pressure+pressure(item)
		}
		if light.pressure > heavy.pressure {
			light, heavy = heavy, light
		}
	}
	if light.pressure < min(minRelief*(light.pressure+heavy.pressure), 1) {
		return nil
	}
	return light.items
}

// addingPartitions reports whether the oracle has a slot split to execute.
func (d *decision) addingPartitions() bool {
	return d.partitions < d.settings.Partitions || d.plan.Next.SlotSplit != nil
}

// requestSlots asks the oracle for a new partition with the slots of some databases, or reports why it cannot.
func (d *decision) requestSlots(g *raftGroup, slots []object.HashSlot, reason string, o obstacle) {
	step := g.step(AddPartitions, fmt.Sprintf("give %s a new partition", counted(len(slots), "database")), reason)
	d.requestPartition(step, catalog.SlotRequest{Slots: slots}, o)
}

// requestPartition starts a step that adds one partition, or reports why it cannot. It sets request.New.
func (d *decision) requestPartition(step Step, request catalog.SlotRequest, o obstacle) {
	switch {
	case d.addingPartitions():
		o = cmp.Or(o, waiting("a partition is being added"))
	case d.partitions >= MaxAutomaticPartitions:
		o = blocked("the cluster already has %d partitions", d.partitions)
	}
	if d.start(step, o) {
		request.New = d.lastPartition + 1
		d.plan.Next.SlotRequest = &request
		d.settings.Partitions = d.partitions + 1
	}
}

// endSlotRequest removes a request that the oracle has fulfilled, or that ALTER CLUSTER has withdrawn.
func (d *decision) endSlotRequest() {
	if d.plan.Next.SlotRequest != nil && !d.addingPartitions() {
		d.plan.Next.SlotRequest, d.plan.CleanedUp = nil, true
	}
}
