package rebalance

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
)

const (
	// A plan needs a node that exceeds the mean load by the factor startImbalance. It relieves all nodes above stopImbalance.
	startImbalance, stopImbalance = 1.2, 1.1
	// maxDestinationShare limits the load of a destination after a move, relative to that of the source before it.
	maxDestinationShare = 0.9
	// minMovedShare is the part of its node's load that makes a placement group worth moving.
	minMovedShare = 0.01
	// maxLevelMoves limits the tenants that one plan moves.
	maxLevelMoves = 32
)

// minBusyLoad returns the commands per second below which a node needs no relief.
func minBusyLoad(c *catalog.Cluster) float64 { return float64(c.SplitThreshold().Load) / 10 }

// series holds the commands per second in consecutive samples, which span about a minute.
type series [10]float64

func (s *series) add(other *series, factor float64) {
	for i := range s {
		s[i] += factor * other[i]
	}
}

func (s *series) mean() (mean float64) {
	for _, rate := range s {
		mean += rate / float64(len(s))
	}
	return mean
}

// lasting reports whether a condition holds in all samples but one.
func lasting(holds func(sample int) bool) bool {
	exceptions := 0
	for i := range len(series{}) {
		if !holds(i) {
			exceptions++
		}
	}
	return exceptions <= 1
}

// levelPlan chooses the moves that even out the load of the preferred leaders.
type levelPlan struct {
	snap        *catalog.Snapshot
	leaders     []*leader
	byPartition map[object.PartitionID]*leader
	tenants     map[tenantKey]*tenant
	// partitionLoad holds the mean load of the placement groups in each partition.
	partitionLoad map[object.PartitionID]float64
}

// leader is a node with the partitions that it is preferred to lead.
type leader struct {
	name    object.NodeID
	load    series
	open    []*catalog.Partition // the partitions that may receive tenants
	tenants []*tenant            // those that may move
}

// tenant is a set of placement groups that move together. They have different names, but their equal keys have brought them
// to one partition, and transactions may profit from that.
type tenant struct {
	groups    []object.ID
	partition object.PartitionID
	load      series
}

type tenantKey struct {
	partition object.PartitionID
	key       string
	schema    object.TableID // only for a schema group, whose key is empty
}

// newLevelPlan returns a plan that knows the load of the databases. It ignores the nodes that placement groups are pinned to.
func newLevelPlan(snap *catalog.Snapshot) *levelPlan {
	p := &levelPlan{
		snap: snap, byPartition: make(map[object.PartitionID]*leader), tenants: make(map[tenantKey]*tenant),
		partitionLoad: make(map[object.PartitionID]float64),
	}
	c, byName := &snap.Cluster, make(map[object.NodeID]*leader)
	for i := range snap.Partitions {
		partition := &snap.Partitions[i]
		g := c.RaftGroup(partition.RaftGroup)
		if g == nil || g.PreferredLeader == "" || c.Reserves(g.PreferredLeader) || c.IsDedicated(partition.ID) {
			continue
		}
		l := cmp.Or(byName[g.PreferredLeader], &leader{name: g.PreferredLeader})
		byName[l.name], p.byPartition[partition.ID] = l, l
		if !g.LeaderPinned && partition.Capacity == 0 {
			l.open = append(l.open, partition)
		}
	}
	for _, name := range slices.Sorted(maps.Keys(byName)) {
		p.leaders = append(p.leaders, byName[name])
	}
	for slot, usage := range c.Weights.Databases {
		if l := p.byPartition[snap.SlotPartition(slot)]; l != nil {
			for i := range l.load {
				l.load[i] += float64(usage.Load)
			}
		}
	}
	return p
}

// add counts the load of a placement group.
func (p *levelPlan) add(group object.ID, partition object.PartitionID, load *series, movable bool) {
	l := p.byPartition[partition]
	if l == nil {
		return
	}
	l.load.add(load, 1)
	p.partitionLoad[partition] += load.mean()
	if !movable {
		return
	}
	key := tenantKey{partition: partition, key: group.Key()}
	if key.key == "" {
		key.schema = group.Table()
	}
	t := p.tenants[key]
	if t == nil {
		t = &tenant{partition: partition}
		p.tenants[key] = t
		l.tenants = append(l.tenants, t)
	}
	t.groups = append(t.groups, group)
	t.load.add(load, 1)
}

// choose returns the moves, and a sentence for the operator. It must be called only once.
func (p *levelPlan) choose() (moves []groupMove, explanation string) {
	c := &p.snap.Cluster
	if len(p.leaders) < 2 {
		return nil, "No moves: fewer than two nodes can lead the placement groups."
	}
	changing := c.SlotSplit != nil || slices.ContainsFunc(c.NodePins(), catalog.NodePin.Pending) ||
		slices.ContainsFunc(c.RaftGroups, func(g catalog.RaftGroup) bool { return g.Busy() })
	if changing {
		return nil, "No moves: the allocator is changing the cluster."
	}
	var even series
	for _, l := range p.leaders {
		even.add(&l.load, 1/float64(len(p.leaders)))
	}
	before := p.sortLeaders().load.mean()
	overloaded := func(l *leader) bool {
		return lasting(func(i int) bool { return l.load[i] >= minBusyLoad(c) && l.load[i] > startImbalance*even[i] })
	}
	if !slices.ContainsFunc(p.leaders, overloaded) {
		return nil, fmt.Sprintf("No moves: no node stays clearly above the mean load. The busiest has %.0f commands per second, and the mean is %.0f.", before, even.mean())
	}
	for range maxLevelMoves {
		next := p.relieve(stopImbalance * even.mean())
		if next == nil {
			break
		}
		moves = append(moves, next...)
	}
	if moves == nil {
		return nil, fmt.Sprintf("No moves: the busiest node has %.0f commands per second and the mean is %.0f, but no allowed move evens that out.", before, even.mean())
	}
	return moves, fmt.Sprintf("Moving %d groups takes the busiest node from %.0f to %.0f commands per second. The mean is %.0f.",
		len(moves), before, p.sortLeaders().load.mean(), even.mean())
}

// sortLeaders sorts the leaders by ascending load, and returns the busiest.
func (p *levelPlan) sortLeaders() *leader {
	slices.SortStableFunc(p.leaders, func(a, b *leader) int { return cmp.Compare(a.load.mean(), b.load.mean()) })
	return p.leaders[len(p.leaders)-1]
}

// relieve moves one tenant away from the busiest node that exceeds a load and has a useful move. It chooses the move that
// lowers the sum of the squares of the loads most. It returns nil if there is none.
func (p *levelPlan) relieve(limit float64) (moves []groupMove) {
	p.sortLeaders()
	for _, from := range slices.Backward(p.leaders) {
		if from.load.mean() <= limit {
			break
		}
		var best *tenant
		var bestGain float64
		var target object.PartitionID
		for _, t := range from.tenants {
			if partition := p.destination(t, from); partition != 0 {
				gain := t.load.mean() * (from.load.mean() - p.byPartition[partition].load.mean() - t.load.mean())
				if gain > bestGain {
					best, bestGain, target = t, gain, partition
				}
			}
		}
		if best == nil {
			continue
		}
		to := p.byPartition[target]
		origin := catalog.PlacementOrigin{Policy: "hash", Reason: fmt.Sprintf("node %s had more load than node %s", from.name, to.name)}
		for _, group := range best.groups {
			moves = append(moves, groupMove{group: group, from: best.partition, to: target, origin: origin})
		}
		from.tenants = slices.DeleteFunc(from.tenants, func(t *tenant) bool { return t == best })
		from.load.add(&best.load, -1)
		to.load.add(&best.load, 1)
		p.partitionLoad[best.partition] -= best.load.mean()
		p.partitionLoad[target] += best.load.mean()
		return moves
	}
	return nil
}

// destination returns the least busy partition of the least busy node that may receive t, or 0 if no move is worthwhile. The
// leaders must be sorted.
func (p *levelPlan) destination(t *tenant, from *leader) (chosen object.PartitionID) {
	if t.load.mean() < minMovedShare*from.load.mean() {
		return 0
	}
	for _, to := range p.leaders {
		if chosen != 0 || to.load.mean()+t.load.mean() > maxDestinationShare*from.load.mean() {
			break
		}
		if !lasting(func(i int) bool { return t.load[i] > 0 && to.load[i]+t.load[i] < from.load[i] }) {
			continue
		}
		for _, partition := range to.open {
			if (chosen == 0 || p.partitionLoad[partition.ID] < p.partitionLoad[chosen]) && p.allows(t, partition) {
				chosen = partition.ID
			}
		}
	}
	return chosen
}

func (p *levelPlan) allows(t *tenant, partition *catalog.Partition) bool {
	return !slices.ContainsFunc(t.groups, func(group object.ID) bool {
		table := p.snap.Groups.Get(group.Table())
		if table == nil {
			return true
		}
		_, ok := p.snap.Cluster.Allows(table, group, partition)
		return !ok
	})
}
