package allocator

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/server/cluster/membership"
)

// layout indexes a State. Its nodes and Raft groups point into the cluster record.
type layout struct {
	nodes  []*node // the nodes that are not removed, by name
	byName map[object.NodeID]*node
	groups []*raftGroup // by ID
	// lastPartition is the ID of the newest partition.
	lastPartition object.PartitionID
}

type node struct {
	*catalog.Node
	Liveness
	region, zone string
	// dead means that the node has been silent for DeadNodeTimeout and is not draining.
	dead bool
	// diskFull means that the node must not get a new replica. See State.DiskFull.
	diskFull bool
	// reserved means that a placement group is pinned to the node. See resolvePins.
	reserved bool
	// stored is the total weight of the Raft groups that the node will hold after the operations in progress.
	stored int
	// led is the total weight of the Raft groups that prefer the node as their leader.
	led int
}

// stays reports whether the node is expected to remain a member.
func (n *node) stays() bool { return n.State != catalog.NodeDecommissioning }

// lost reports whether a recovery has left the node behind. Its replicas are listed, but do not vote.
func (n *node) lost() bool { return n.DataDirID == membership.LostDataDirID }

// available reports whether the node responds and is not in maintenance.
func (n *node) available() bool { return n.Live && n.State == catalog.NodeActive }

type raftGroup struct {
	*catalog.RaftGroup
	partitions []partition // by ID
	slots      int         // the sum over the partitions
	// usage is that of the Raft group's databases, and pressure is the same as a multiple of the split threshold.
	usage    catalog.Usage
	pressure float64
	// weight is the Raft group's cost to a node, used to balance replicas and leaders. See weigh.
	weight int
	// pinned is the node that must lead the Raft group, or nil.
	pinned *node
	// requirements lists the distinct label requirements of the partitions. It has at least one element, which may be
	// empty.
	requirements []map[string]string
	leader       Leader
	// failed says since when the replicas that have stopped with an error have been in that state.
	failed map[*node]time.Time
	// queued means that the Raft group's next step has been chosen, but cannot start yet.
	queued bool
}

type partition struct {
	*catalog.Partition
	// slots estimates the partition's share of the spread tables. It is the number of its hash slots, but at least 1.
	slots int
	// databases lists the slots that databases use, in ascending order, and usage is the sum of their weights.
	databases []object.HashSlot
	usage     catalog.Usage
	dedicated bool // see catalog.Cluster.Dedicated
}

func newLayout(s State) *layout {
	l := &layout{byName: make(map[object.NodeID]*node)}
	for i := range s.Cluster.Nodes {
		record := &s.Cluster.Nodes[i]
		if record.State == catalog.NodeRemoved {
			continue
		}
		n := &node{Node: record, region: record.Labels["region"], zone: record.Labels["zone"], diskFull: s.DiskFull[record.Name]}
		var known bool
		if n.Liveness, known = s.Liveness[n.Name]; !known {
			n.Since = s.Now
		}
		n.dead = known && !n.Live && n.State != catalog.NodeDraining && s.Now.Sub(n.Since) >= max(s.Cluster.Settings.DeadNodeTimeout, silenceThreshold)
		l.nodes, l.byName[n.Name] = append(l.nodes, n), n
	}
	partitions := partitionsByRaftGroup(s)
	for i := range s.Cluster.RaftGroups {
		record := &s.Cluster.RaftGroups[i]
		g := &raftGroup{RaftGroup: record, partitions: partitions[record.ID], leader: s.Leaders[record.ID]}
		for _, p := range g.partitions {
			g.slots, l.lastPartition = g.slots+p.slots, max(l.lastPartition, p.ID)
			if !slices.ContainsFunc(g.requirements, func(r map[string]string) bool { return maps.Equal(r, p.Require) }) {
				g.requirements = append(g.requirements, p.Require)
			}
		}
		if len(g.partitions) == 0 {
			g.slots, g.requirements = 1, []map[string]string{nil}
		}
		for _, r := range g.Replicas {
			if since, failed := s.Failed[Replica{g.ID, r.Node}]; failed {
				if g.failed == nil {
					g.failed = make(map[*node]time.Time)
				}
				g.failed[l.byName[r.Node]] = since
			}
		}
		l.groups = append(l.groups, g)
	}
	l.weigh(s.Cluster)
	return l
}

func partitionsByRaftGroup(s State) map[object.RaftGroupID][]partition {
	var used catalog.SlotSet
	for _, db := range s.Databases {
		used.Add(db.Slot)
	}
	slots, databases := make(map[object.PartitionID]int), make(map[object.PartitionID][]object.HashSlot)
	for slot, l := range s.Slots {
		if slots[l.Partition]++; used.Has(object.HashSlot(slot)) {
			databases[l.Partition] = append(databases[l.Partition], object.HashSlot(slot))
		}
	}
	partitions := make(map[object.RaftGroupID][]partition)
	for i := range s.Partitions {
		p := partition{Partition: &s.Partitions[i], dedicated: s.Cluster.IsDedicated(s.Partitions[i].ID)}
		p.slots, p.databases = max(slots[p.ID], 1), databases[p.ID]
		for _, slot := range p.databases {
			p.usage = p.usage.Plus(s.Cluster.Weights.Databases[slot])
		}
		partitions[p.RaftGroup] = append(partitions[p.RaftGroup], p)
	}
	return partitions
}

const (
	// minBalancedPressure is the pressure below which the databases of a Raft group are not worth moving anything.
	minBalancedPressure = 0.25
	// maxTotalPressure is the pressure above which all weights are scaled down, so that their squares do not overflow.
	maxTotalPressure = 1 << 12
)

func (g *raftGroup) hasHeavyDatabases() bool { return g.pressure >= minBalancedPressure }

// weigh sets the pressures and weights. A pressure of 1 weighs as much as all hash slots of an idle cluster.
func (l *layout) weigh(c *catalog.Cluster) {
	perSlot := 1 + c.Pressure(c.Weights.Spread)
	total := perSlot
	for _, g := range l.groups {
		for _, p := range g.partitions {
			g.usage = g.usage.Plus(p.usage)
		}
		g.pressure = c.Pressure(g.usage)
		total += g.pressure
		for _, p := range g.partitions {
			total += c.Pressure(c.Weights.Partitions[p.ID])
		}
	}
	for _, g := range l.groups {
		weight := perSlot * float64(g.slots)
		for _, p := range g.partitions {
			if usage, measured := c.Weights.Partitions[p.ID]; measured { // it replaces the partition's share by slots
				weight += c.Pressure(usage)*object.NumHashSlots - (perSlot-1)*float64(p.slots)
			}
		}
		if g.hasHeavyDatabases() {
			weight += g.pressure * object.NumHashSlots
		}
		g.weight = max(int(weight*min(maxTotalPressure/total, 1)), 1)
		l.addStored(g, g.weight)
	}
}

// findPartition returns the first partition that matches, and its Raft group. The Raft group is nil if there is none.
func (l *layout) findPartition(matches func(partition) bool) (*raftGroup, partition) {
	for _, g := range l.groups {
		for _, p := range g.partitions {
			if matches(p) {
				return g, p
			}
		}
	}
	return nil, partition{}
}

// addStored adds weight to the members of g.
func (l *layout) addStored(g *raftGroup, weight int) {
	for _, n := range l.members(g) {
		n.stored += weight
	}
}

// members returns the nodes that will hold g after its operation.
func (l *layout) members(g *raftGroup) []*node {
	members := make([]*node, 0, len(g.Replicas))
	for _, r := range g.Replicas {
		if r.State != catalog.ReplicaRemoving {
			members = append(members, l.byName[r.Node])
		}
	}
	return members
}

// replicasIn returns the nodes whose replicas of g are in the given state.
func (l *layout) replicasIn(g *raftGroup, state catalog.ReplicaState) (nodes []*node) {
	for _, r := range g.Replicas {
		if r.State == state {
			nodes = append(nodes, l.byName[r.Node])
		}
	}
	return nodes
}

func (l *layout) count(matches func(*node) bool) int { return countFunc(l.nodes, matches) }

func countFunc[T any](list []T, matches func(T) bool) (n int) {
	for _, v := range list {
		if matches(v) {
			n++
		}
	}
	return n
}

// runsOn reports whether the replica of g on n is running.
func (g *raftGroup) runsOn(n *node) bool { return n.Live && g.failed[n].IsZero() }

// allows reports whether n meets the requirements of all partitions of g.
func (g *raftGroup) allows(n *node) bool { return g.unmetRequirement(n) == nil }

// unmetRequirement returns a requirement of g that n does not meet, or nil if there is none.
func (g *raftGroup) unmetRequirement(n *node) map[string]string {
	for _, require := range g.requirements {
		if !n.Satisfies(require) {
			return require
		}
	}
	return nil
}

// candidates returns the nodes that can take a new replica of g.
func (l *layout) candidates(g *raftGroup) (nodes []*node) {
	for _, n := range l.nodes {
		if n.available() && !n.diskFull && g.Replica(n.Name) == nil && g.allows(n) {
			nodes = append(nodes, n)
		}
	}
	return nodes
}

// sameRegionCost exceeds the number of other replicas, so that sharing a region counts more than sharing zones.
const sameRegionCost = 100

// overlap measures how many failure domains n shares with the other members, ignoring the member except. Nodes that
// lack a label are taken to share that domain. Zone names are local to their region.
func overlap(n *node, members []*node, except *node) (cost int) {
	for _, m := range members {
		if m != n && m != except && m.region == n.region {
			cost += sameRegionCost
			if m.zone == n.zone {
				cost++
			}
		}
	}
	return cost
}

// chooseNodes returns the count best candidates to add to members. It prefers new failure domains, and then nodes that
// store little. There must be enough candidates.
func chooseNodes(candidates, members []*node, count int) []*node {
	all := slices.Clone(members)
	for range count {
		best := slices.MinFunc(candidates, func(a, b *node) int {
			return cmp.Or(cmp.Compare(overlap(a, all, nil), overlap(b, all, nil)), cmp.Compare(a.stored, b.stored))
		})
		all, candidates = append(all, best), without(candidates, best)
	}
	return all[len(members):]
}

func without(nodes []*node, n *node) []*node {
	return slices.DeleteFunc(slices.Clone(nodes), func(m *node) bool { return m == n })
}

// usefulReplicas returns the number of replicas that a Raft group should grow to on the given number of nodes. The
// number is odd, because one more replica would tolerate no more failures and would be one more that can fail.
func usefulReplicas(nodes, factor int) int {
	n := min(nodes, factor)
	return n - (n+1)%2
}

// clearlyLess reports whether a load of after is more than 5% below a load of before. Smaller gains are not worth a step.
func clearlyLess(after, before int) bool { return 20*after < 19*before }
