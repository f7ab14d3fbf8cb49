package allocator

import (
	"cmp"
	"fmt"
	"maps"
	"math"
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
)

const (
	// maxLeaderShare is how much a Raft group may weigh, as a multiple of one node's even share. A lower value
	// balances leaders better, but needs more partitions and Raft groups.
	maxLeaderShare = 4.0 / 3
	// MaxAutomaticPartitions limits the partitions that the allocator asks for.
	MaxAutomaticPartitions = 1024
)

func (g *raftGroup) splitStep(partitions []object.PartitionID, reason string) Step {
	return g.step(SplitRaftGroup, fmt.Sprintf("give %s a new Raft group", listed("partition", partitions)), reason)
}

func addPartitionsStep(total int, reason string) Step {
	return Step{Action: AddPartitions, Description: fmt.Sprintf("split partitions until there are %d", total), Reason: reason}
}

// split starts to move some partitions of g to a new Raft group, or reports why it cannot.
func (d *decision) split(g *raftGroup, partitions []object.PartitionID, reason string, o obstacle) {
	if d.plan.Next.AddsPartitionTo(g.ID) {
		o = cmp.Or(o, waiting("a partition is being added to the Raft group"))
	}
	if !d.start(g.splitStep(partitions, reason), o) {
		return
	}
	var last object.RaftGroupID
	for _, other := range d.groups {
		if last = max(last, other.ID); other.Split != nil {
			last = max(last, other.Split.Child)
		}
	}
	d.beginOperation(g, reason)
	g.Split = &catalog.RaftGroupSplit{Child: last + 1, Partitions: partitions}
}

// separateRequirements splits off the partitions that have one of several requirements. Partitions without a
// requirement stay, so that the oracle stays with them.
func (d *decision) separateRequirements(g *raftGroup) {
	if len(g.requirements) < 2 {
		return
	}
	require := g.requirements[1]
	if len(require) == 0 {
		require = g.requirements[0]
	}
	var leaving []object.PartitionID
	for _, p := range g.partitions {
		if maps.Equal(p.Require, require) {
			leaving = append(leaving, p.ID)
		}
	}
	d.split(g, leaving, "only some partitions of the Raft group require "+labelText(require), d.quorumObstacle(g))
	g.queued = true
}

// growth describes a Raft group that is too large for the cluster.
type growth struct {
	group *raftGroup
	nodes int     // the number of nodes that should lead
	share float64 // the slots that one node should lead
}

// divisiblePressure returns the pressure of the part of u that splits can divide among a number of nodes. If every node stores all
// rows, that is only the load.
func (d *decision) divisiblePressure(u catalog.Usage, nodes int) float64 {
	if nodes <= d.settings.ReplicationFactor {
		u.Bytes = 0
	}
	return d.plan.Next.Pressure(u)
}

// nextGrowth returns the heaviest Raft group that should be split if the nodes for which counts is true are to lead equal shares
// of the spread tables, as far as their pressure calls for it. Fewer nodes never need a split that more nodes do not need.
func (d *decision) nextGrowth(counts func(*node) bool) (next growth) {
	type class struct { // the Raft groups that have the same requirement
		groups []*raftGroup
		slots  int
	}
	classes, total := make(map[string]*class), 0
	for _, g := range d.groups {
		if !slices.ContainsFunc(g.partitions, func(p partition) bool { return !p.dedicated }) || len(g.requirements) > 1 {
			continue
		}
		key := labelText(g.requirements[0])
		if classes[key] == nil {
			classes[key] = new(class)
		}
		c := classes[key]
		c.groups, c.slots, total = append(c.groups, g), c.slots+g.slots, total+g.slots
	}
	for _, key := range slices.Sorted(maps.Keys(classes)) {
		c := classes[key]
		allowed := d.count(func(n *node) bool { return counts(n) && c.groups[0].allows(n) })
		if allowed <= 1 {
			continue
		}
		nodes := min(d.count(counts), 1+int(d.divisiblePressure(d.plan.Next.Weights.Spread, allowed)))
		leaders := min(allowed, max(1, (nodes*c.slots+total/2)/total))
		share := float64(c.slots) / float64(leaders)
		for _, g := range c.groups {
			if len(c.groups) >= leaders && float64(g.slots) <= maxLeaderShare*share {
				continue
			}
			if next.group == nil || cmp.Or(compareBool(len(g.partitions) > 1, len(next.group.partitions) > 1), cmp.Compare(g.slots, next.group.slots)) > 0 {
				next = growth{g, nodes, share}
			}
		}
	}
	return next
}

// proposal is a split that the cluster needs. Exactly one of its last three fields is set.
type proposal struct {
	group  *raftGroup
	reason string

	total      int                  // the number of partitions to reach
	slots      []object.HashSlot    // get a new partition
	partitions []object.PartitionID // get a new Raft group
}

// grow starts the next split that an operator has requested, or that size or load calls for. Only one runs at a time.
func (d *decision) grow() {
	if d.partitions < d.settings.Partitions || slices.ContainsFunc(d.groups, func(g *raftGroup) bool { return g.Split != nil }) {
		return
	}
	if len(d.groups) < d.settings.RaftGroups {
		d.propose(d.requestedSplit(), obstacle{})
		return
	}
	if !d.settings.AutoSplit {
		return
	}
	delay := d.settings.AutoSplitDelay
	for _, rule := range []func(counts func(*node) bool) *proposal{d.databaseSplit, d.spreadSplit} {
		if p := rule((*node).available); p != nil {
			// Only nodes that have been live for the delay justify a split, but its size also allows for the newer nodes.
			var o obstacle
			if rule(func(n *node) bool { return n.available() && d.now.Sub(n.Since) >= delay }) == nil {
				o = waiting("splits cannot be undone, so they start after the nodes have been live for %s", delay)
			}
			d.propose(p, o)
			return
		}
	}
}

// propose starts a split, or reports why it cannot.
func (d *decision) propose(p *proposal, o obstacle) {
	if p.total > 0 {
		if d.start(addPartitionsStep(p.total, p.reason), o) {
			d.settings.Partitions = p.total
		}
		return
	}
	if !d.healthy(p.group) {
		o = cmp.Or(o, waiting("the Raft group is busy, or one of its nodes is unavailable"))
	}
	if p.slots != nil {
		d.requestSlots(p.group, p.slots, p.reason, o)
	} else {
		d.split(p.group, p.partitions, p.reason, o)
	}
}

// requestedSplit returns the next step towards ClusterSettings.RaftGroups.
func (d *decision) requestedSplit() *proposal {
	wanted := d.settings.RaftGroups
	p := &proposal{reason: fmt.Sprintf("raft_groups is %d", wanted)}
	if d.partitions < wanted {
		p.total = max(d.partitionsNeeded(wanted), wanted)
		return p
	}
	total := 0
	for _, g := range d.groups {
		if total += g.slots; len(g.partitions) > 1 && (p.group == nil || g.slots > p.group.slots) {
			p.group = g
		}
	}
	p.partitions = splitOff(p.group, float64(total)/float64(wanted))
	return p
}

// spreadSplit proposes to add partitions and then Raft groups, until each leader's share of the spread tables is below the
// split threshold, or all nodes for which counts is true can lead an equal share.
func (d *decision) spreadSplit(counts func(*node) bool) *proposal {
	next := d.nextGrowth(counts)
	if next.group == nil {
		return nil
	}
	p := &proposal{group: next.group, reason: fmt.Sprintf("the size or load of the spread tables needs %d leaders", next.nodes)}
	switch total := d.partitionsNeeded(next.nodes); {
	case total > d.partitions:
		p.total = total
	case len(p.group.partitions) > 1:
		p.partitions = splitOff(p.group, next.share)
	default:
		return nil
	}
	return p
}

// partitionsNeeded is like partitionsFor, but allows for unequal partitions, which an operator gets by asking for a number
// that is not a multiple of the old one. It treats them as if all were as large as the largest.
func (d *decision) partitionsNeeded(nodes int) int {
	total, largest := 0, 1
	for _, g := range d.groups {
		for _, p := range g.partitions {
			total, largest = total+p.slots, max(largest, p.slots)
		}
	}
	equal, needed := max((total+largest/2)/largest, 1), d.partitions
	for wanted := partitionsFor(equal, nodes); equal < wanted && needed+equal <= MaxAutomaticPartitions; equal *= 2 {
		needed += equal
	}
	return needed
}

// partitionsFor doubles a number of equal partitions until they can be divided among the nodes within maxLeaderShare.
// Doubling keeps them equal.
func partitionsFor(partitions, nodes int) int {
	for 2*partitions <= MaxAutomaticPartitions {
		largest := (partitions + nodes - 1) / nodes
		if partitions >= nodes && float64(largest*nodes) <= maxLeaderShare*float64(partitions) {
			break
		}
		partitions *= 2
	}
	return partitions
}

// splitOff chooses some but not all partitions of g, so that both parts come close to a whole number of shares. If g is
// too small for two shares, it keeps one.
func splitOff(g *raftGroup, share float64) (leaving []object.PartitionID) {
	weight := float64(g.slots)
	missing := weight - share
	if shares := math.Floor(weight/share + 0.25); shares >= 2 {
		missing = weight * math.Floor(shares/2) / shares
	}
	heaviestFirst := slices.SortedFunc(slices.Values(g.partitions), func(a, b partition) int {
		return cmp.Or(cmp.Compare(b.slots, a.slots), cmp.Compare(b.ID, a.ID))
	})
	for _, p := range heaviestFirst {
		if w := float64(p.slots); w <= 2*missing && len(leaving) < len(g.partitions)-1 {
			leaving, missing = append(leaving, p.ID), missing-w
		}
	}
	if len(leaving) == 0 {
		leaving = append(leaving, heaviestFirst[len(heaviestFirst)-1].ID)
	}
	shareDatabases(g, leaving)
	slices.Sort(leaving)
	return leaving
}

// shareDatabases exchanges partitions in leaving for others of about the same size, so that the new Raft group gets its
// share of the databases of g. Slot splits leave the databases in the oldest partitions.
func shareDatabases(g *raftGroup, leaving []object.PartitionID) {
	missing := 0.0
	for _, p := range g.partitions {
		missing += float64(len(p.databases)*len(leaving)) / float64(len(g.partitions))
		if slices.Contains(leaving, p.ID) {
			missing -= float64(len(p.databases))
		}
	}
	for _, out := range g.partitions {
		for _, in := range slices.Backward(g.partitions) {
			gain := float64(len(in.databases) - len(out.databases))
			if gain <= 0 || gain >= 2*missing || clearlyLess(min(in.slots, out.slots), max(in.slots, out.slots)) {
				continue
			}
			if i := slices.Index(leaving, out.ID); i >= 0 && !slices.Contains(leaving, in.ID) {
				leaving[i], missing = in.ID, missing-gain
			}
		}
	}
}
