package colocate

import (
	"cmp"
	"slices"
)

// unassigned is the partition of a vertex that has none yet.
const unassigned = -1

// partition assigns each vertex to a partition. It starts from the current placement if keepCurrent is set, and
// otherwise only from the anchors. In the latter case, a group that fits nowhere stays in place, which may exceed a
// limit.
func (pr *problem) partition(keepCurrent bool) []int {
	start := slices.Clone(pr.current)
	if !keepCurrent {
		for v := pr.graph.anchors; v < len(start); v++ {
			start[v] = unassigned
		}
	}
	var largest usage
	for _, limit := range pr.limit {
		largest = largest.max(limit)
	}
	assigned := pr.multilevel(pr.graph, start, largest)
	for v, p := range assigned {
		if p == unassigned {
			assigned[v] = pr.current[v]
		}
	}
	return assigned
}

// multilevel improves an assignment in place, and returns it. It first solves the smaller problem whose vertices are
// clusters of g, so that whole clusters can move. A cluster that fits nowhere is then assigned in parts.
func (pr *problem) multilevel(g *graph, assigned []int, maxCluster usage) []int {
	// Each level must be a tenth smaller, which bounds the total work.
	if clusterOf, count := g.cluster(maxCluster, assigned); 10*(count-g.anchors) < 9*(len(g.vertices)-g.anchors) {
		coarse := make([]int, count)
		for v, c := range clusterOf {
			coarse[c] = assigned[v]
		}
		coarse = pr.multilevel(g.contract(clusterOf, count), coarse, maxCluster)
		for v, c := range clusterOf {
			assigned[v] = coarse[c]
		}
	}
	pr.refine(g, assigned)
	return assigned
}

// refine repeatedly puts each vertex, heaviest first, in the partition to which it has the strongest ties among those
// with enough capacity.
func (pr *problem) refine(g *graph, assigned []int) {
	var order []int
	for v := g.anchors; v < len(g.vertices); v++ {
		order = append(order, v)
	}
	slices.SortStableFunc(order, func(a, b int) int { return cmp.Compare(g.vertices[b].load, g.vertices[a].load) })
	used := g.usageBy(assigned)
	toPartition, toRaftGroup := newSparseSums(g.anchors), newSparseSums(g.anchors)
	ties := func(p int) float64 {
		return partitionCost*toPartition.sum[p] + raftGroupCost*toRaftGroup.sum[pr.raftGroup[p]]
	}
	for pass, changed := 0, true; pass < maxPasses && changed; pass++ {
		changed = false
		for _, v := range order {
			x, own := &g.vertices[v], assigned[v]
			for _, e := range x.edges {
				if p := assigned[e.to]; p != unassigned {
					toPartition.add(p, e.weight)
					toRaftGroup.add(pr.raftGroup[p], e.weight)
				}
			}
			best := own
			for p := range used {
				better := best == unassigned || ties(p) > ties(best) || best != own && ties(p) == ties(best) && used[p].load < used[best].load
				if better && used[p].plus(x.usage).within(pr.limit[p]) {
					best = p
				}
			}
			if best != own {
				if own != unassigned {
					used[own] = used[own].minus(x.usage)
				}
				assigned[v], used[best], changed = best, used[best].plus(x.usage), true
			}
			toPartition.reset()
			toRaftGroup.reset()
		}
	}
}
