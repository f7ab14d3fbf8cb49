package colocate

import (
	"fmt"
	"math"
	"slices"
	"strings"

	"github.com/ssmr/ssmr/plugins/placement"
)

const (
	// raftGroupCost is the cost of one more Raft group in a transaction, and partitionCost that of one more partition.
	// Their sum is 1, so a gain of 0.01 is one percentage point of transactions that no longer cross Raft groups.
	raftGroupCost, partitionCost = 0.75, 0.25
	// moveCost is the gain that pays for moving all of the load once.
	moveCost = 0.05
	// sizeSlack is the number of bytes by which a partition may always exceed the mean. Small differences do no harm.
	sizeSlack = 16 << 20
)

// usage is an amount of the resources that are balanced.
type usage struct {
	load float64 // sampled accesses
	// recent is the load of the held-out samples alone. After a shift, load is still mostly that of the old workload.
	recent float64
	bytes  int64
}

func (u usage) plus(v usage) usage {
	return usage{u.load + v.load, u.recent + v.recent, u.bytes + v.bytes}
}
func (u usage) minus(v usage) usage {
	return usage{u.load - v.load, u.recent - v.recent, u.bytes - v.bytes}
}

// max returns the larger amount of each resource.
func (u usage) max(v usage) usage {
	return usage{max(u.load, v.load), max(u.recent, v.recent), max(u.bytes, v.bytes)}
}

// within reports whether u is at most limit. It tolerates rounding errors in the load.
func (u usage) within(limit usage) bool {
	return u.load <= limit.load+1e-3 && u.recent <= limit.recent+1e-3 && u.bytes <= limit.bytes
}

// problem is a Balance in the form that the partitioner needs. Partitions are identified by their index in
// Balance.Partitions, and vertex i is the anchor of partition i.
type problem struct {
	balance           *placement.Balance
	training, heldOut []placement.Sample
	index             map[uint32]int // partitions by ID
	raftGroup         []int          // for each partition, the first partition of its Raft group
	limit             []usage        // for each partition; a closed one has none
	vertex            []int          // for each group; a group that cannot move has its partition's anchor
	current           []int          // for each vertex, its partition
	graph             *graph
}

func newProblem(b *placement.Balance, p Policy) *problem {
	cut := len(b.Samples) * 3 / 4
	pr := &problem{balance: b, training: b.Samples[:cut], heldOut: b.Samples[cut:], index: make(map[uint32]int)}
	for i, part := range b.Partitions {
		pr.index[part.ID] = i
		pr.raftGroup = append(pr.raftGroup, slices.IndexFunc(b.Partitions, func(q placement.Partition) bool { return q.RaftGroup == part.RaftGroup }))
		pr.current = append(pr.current, i)
	}
	groups, partitions := pr.measure()
	pr.setLimits(partitions, p)
	pr.addVertices(groups, partitions)
	pr.addEdges()
	return pr
}

// measure returns the current usage of each group and of each partition.
func (pr *problem) measure() (groups, partitions []usage) {
	b := pr.balance
	groups, partitions = make([]usage, len(b.Groups)), make([]usage, len(b.Partitions))
	for i, s := range b.Samples {
		access := usage{load: s.Weight}
		if i >= len(pr.training) {
			access.recent = s.Weight
		}
		for _, g := range s.Groups {
			groups[g] = groups[g].plus(access)
		}
		for _, id := range s.OtherPartitions {
			partitions[pr.index[id]] = partitions[pr.index[id]].plus(access)
		}
	}
	for i, g := range b.Groups {
		groups[i].bytes = g.Bytes
		at := pr.index[g.Partition]
		partitions[at] = partitions[at].plus(groups[i])
	}
	for i, p := range b.Partitions { // the reported size includes other tables, but may be out of date
		partitions[i].bytes = max(partitions[i].bytes, p.Bytes)
	}
	return groups, partitions
}

// setLimits derives the limits from the mean usage of the open partitions.
func (pr *problem) setLimits(partitions []usage, p Policy) {
	var total usage
	open := 0.0
	for i, part := range pr.balance.Partitions {
		if !part.Closed {
			total, open = total.plus(partitions[i]), open+1
		}
	}
	variance := 0.0 // of a partition's recent load, which has few samples
	for _, s := range pr.heldOut {
		load := s.Weight * float64(len(s.Groups)+len(s.OtherPartitions))
		variance += load * load / open
	}
	scale := (1 + p.loadImbalance) / open
	meanBytes := float64(total.bytes) / open
	pr.limit = make([]usage, len(partitions))
	for i, part := range pr.balance.Partitions {
		if part.Closed {
			continue
		}
		bytes := int64(meanBytes + max(meanBytes*p.sizeImbalance, sizeSlack))
		if part.Capacity > 0 {
			bytes = min(bytes, part.Capacity)
		}
		pr.limit[i] = usage{scale * total.load, scale*total.recent + 2*math.Sqrt(variance), max(bytes, partitions[i].bytes)}
	}
}

// addVertices creates the anchors, and a vertex for each group that may move and has a reason to.
func (pr *problem) addVertices(groups, partitions []usage) {
	b := pr.balance
	shared := make([]bool, len(b.Groups))
	for _, s := range pr.training {
		for _, g := range s.Groups {
			shared[g] = shared[g] || len(s.Groups)+len(s.OtherPartitions) > 1
		}
	}
	pr.graph = &graph{anchors: len(partitions), vertices: make([]vertex, len(partitions))}
	for i := range partitions {
		pr.graph.vertices[i].usage = partitions[i]
	}
	pr.vertex = make([]int, len(b.Groups))
	for i := range b.Groups {
		at := pr.index[b.Groups[i].Partition]
		if pr.vertex[i] = at; !shared[i] || pr.whyFixed(i) != "" || !groups[i].within(pr.limit[at]) {
			continue
		}
		anchor := &pr.graph.vertices[at]
		anchor.usage = anchor.minus(groups[i])
		pr.vertex[i], pr.current = len(pr.graph.vertices), append(pr.current, at)
		pr.graph.vertices = append(pr.graph.vertices, vertex{usage: groups[i]})
	}
}

// whyFixed returns the reason why a group must not move, or "" if it may.
func (pr *problem) whyFixed(group int) string {
	switch g := &pr.balance.Groups[group]; {
	case g.Pinned:
		return "pinned"
	case g.InCooldown:
		return "in cooldown"
	case g.Objects == 0:
		return "empty or not yet measured"
	case pr.balance.Partitions[pr.index[g.Partition]].Closed:
		return "in a closed partition"
	}
	return ""
}

// describeFixed returns a sentence, with a leading space, about the groups that must not move. It is empty if there
// are none.
func (pr *problem) describeFixed() string {
	counts := make(map[string]int)
	var reasons []string
	for i := range pr.balance.Groups {
		if why := pr.whyFixed(i); why != "" {
			if counts[why]++; counts[why] == 1 {
				reasons = append(reasons, why)
			}
		}
	}
	if reasons == nil {
		return ""
	}
	slices.Sort(reasons)
	for i, why := range reasons {
		reasons[i] = fmt.Sprint(counts[why], " ", why)
	}
	return " Groups that cannot move: " + strings.Join(reasons, ", ") + "."
}

// addEdges connects each vertex of a transaction to the first one and to its predecessor. Unlike a clique, this needs
// only a linear number of edges.
func (pr *problem) addEdges() {
	g := pr.graph
	var members []int
	for i := range pr.training {
		s := &pr.training[i]
		members = pr.verticesOf(members[:0], s)
		for n := 1; n < len(members); n++ {
			if n == 1 {
				g.connect(members[0], members[1], s.Weight)
				continue
			}
			g.connect(members[0], members[n], s.Weight/2)
			g.connect(members[n-1], members[n], s.Weight/2)
		}
	}
	for v := g.anchors; v < len(g.vertices); v++ {
		x := &g.vertices[v]
		x.edges = append(x.edges, edge{pr.current[v], moveCost * x.load})
	}
}

// verticesOf appends the vertices that a transaction accessed to list. An anchor may occur more than once.
func (pr *problem) verticesOf(list []int, s *placement.Sample) []int {
	for _, g := range s.Groups {
		list = append(list, pr.vertex[g])
	}
	for _, id := range s.OtherPartitions {
		list = append(list, pr.index[id])
	}
	return list
}

// withinLimits reports whether an assignment leaves each partition within its limit, or at least no further beyond it.
func (pr *problem) withinLimits(assigned []int) bool {
	before, after := pr.graph.usageBy(pr.current), pr.graph.usageBy(assigned)
	for i, limit := range pr.limit {
		if !after[i].within(limit.max(before[i])) {
			return false
		}
	}
	return true
}
