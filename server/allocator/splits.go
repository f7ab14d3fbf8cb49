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
	// maxAutomaticPartitions limits the partitions that the allocator asks for.
	maxAutomaticPartitions = 1024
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
	nodes int     // the number of nodes in the cluster
	share float64 // the weight that one node should lead
}

// nextGrowth returns the heaviest Raft group that should be split if the nodes for which counts is true are to lead
// equal shares. Fewer nodes never need a split that more nodes do not need.
func (l *layout) nextGrowth(counts func(*node) bool, factor int) (next growth) {
	type class struct { // the Raft groups that have the same requirement
		groups []*raftGroup
		weight int
	}
	classes, total := make(map[string]*class), 0
	for _, g := range l.groups {
		if len(g.partitions) == 0 || len(g.requirements) > 1 {
			continue
		}
		key := labelText(g.requirements[0])
		if classes[key] == nil {
			classes[key] = new(class)
		}
		c := classes[key]
		c.groups, c.weight, total = append(c.groups, g), c.weight+g.weight, total+g.weight
	}
	nodes := l.count(counts)
	for _, key := range slices.Sorted(maps.Keys(classes)) {
		c := classes[key]
		allowed := l.count(func(n *node) bool { return counts(n) && c.groups[0].allows(n) })
		if allowed <= factor {
			continue // every node holds all of the data
		}
		leaders := min(allowed, max(1, (nodes*c.weight+total/2)/total))
		share := float64(c.weight) / float64(leaders)
		for _, g := range c.groups {
			if len(c.groups) >= leaders && float64(g.weight) <= maxLeaderShare*share {
				continue
			}
			if next.group == nil || cmp.Or(compareBool(len(g.partitions) > 1, len(next.group.partitions) > 1), cmp.Compare(g.weight, next.group.weight)) > 0 {
				next = growth{g, nodes, share}
			}
		}
	}
	return next
}

// grow adds partitions and then Raft groups, one split at a time, until every node can lead about the same share.
func (d *decision) grow() {
	if !d.settings.AutoSplit || d.partitions < d.settings.Partitions || slices.ContainsFunc(d.groups, func(g *raftGroup) bool { return g.Split != nil }) {
		return
	}
	factor, delay := d.settings.ReplicationFactor, d.settings.AutoSplitDelay
	next := d.nextGrowth((*node).available, factor)
	if next.group == nil {
		return
	}
	// Only nodes that have been live for the delay justify a split, but its size also allows for the newer nodes.
	var o obstacle
	if d.nextGrowth(func(n *node) bool { return n.available() && d.now.Sub(n.Since) >= delay }, factor).group == nil {
		o = waiting("splits cannot be undone, so they start after the nodes have been live for %s", delay)
	}
	g, reason := next.group, fmt.Sprintf("each of the %d nodes should lead a share of the data", next.nodes)
	if total := d.partitionsNeeded(next.nodes); total > d.partitions {
		if d.start(addPartitionsStep(total, reason), o) {
			d.settings.Partitions = total
		}
	} else if len(g.partitions) > 1 {
		if !d.healthy(g) {
			o = cmp.Or(o, waiting("the Raft group is busy, or one of its nodes is unavailable"))
		}
		d.split(g, splitOff(g, next.share), reason, o)
	}
}

// partitionsNeeded is like partitionsFor, but allows for unequal partitions, which an operator gets by asking for a number
// that is not a multiple of the old one. It treats them as if all were as large as the largest.
func (d *decision) partitionsNeeded(nodes int) int {
	total, largest := 0, 1
	for _, g := range d.groups {
		for _, p := range g.partitions {
			total, largest = total+p.weight, max(largest, p.weight)
		}
	}
	equal, needed := max((total+largest/2)/largest, 1), d.partitions
	for wanted := partitionsFor(equal, nodes); equal < wanted && 2*needed <= maxAutomaticPartitions; equal *= 2 {
		needed *= 2
	}
	return needed
}

// partitionsFor doubles a number of equal partitions until they can be divided among the nodes within maxLeaderShare.
// Doubling keeps them equal.
func partitionsFor(partitions, nodes int) int {
	for 2*partitions <= maxAutomaticPartitions {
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
	weight := float64(g.weight)
	missing := weight - share
	if shares := math.Floor(weight/share + 0.25); shares >= 2 {
		missing = weight * math.Floor(shares/2) / shares
	}
	heaviestFirst := slices.SortedFunc(slices.Values(g.partitions), func(a, b partition) int {
		return cmp.Or(cmp.Compare(b.weight, a.weight), cmp.Compare(b.ID, a.ID))
	})
	for _, p := range heaviestFirst {
		if w := float64(p.weight); w <= 2*missing && len(leaving) < len(g.partitions)-1 {
			leaving, missing = append(leaving, p.ID), missing-w
		}
	}
	if len(leaving) == 0 {
		leaving = append(leaving, heaviestFirst[len(heaviestFirst)-1].ID)
	}
	slices.Sort(leaving)
	return leaving
}
