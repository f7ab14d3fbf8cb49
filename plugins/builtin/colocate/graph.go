package colocate

import "math/rand/v2"

// maxPasses limits the passes over the vertices, both for clustering and for refinement.
const maxPasses = 8

// graph is an undirected co-access graph. Its first vertices are anchors, which stand for the partitions. They never
// move, so their own edge lists are empty.
type graph struct {
	anchors  int
	vertices []vertex
}

// vertex is a placement group, a cluster of them, or an anchor.
type vertex struct {
	usage
	degree float64 // weight of the edges to other groups, including those within a cluster
	edges  []edge  // may have several edges to one vertex
}

type edge struct {
	to     int
	weight float64
}

func (g *graph) connect(a, b int, weight float64) {
	for _, ends := range [][2]int{{a, b}, {b, a}} {
		if ends[0] < g.anchors {
			continue
		}
		v := &g.vertices[ends[0]]
		v.edges = append(v.edges, edge{ends[1], weight})
		if ends[1] >= g.anchors {
			v.degree += weight
		}
	}
}

// usageBy sums the usage of the vertices by partition. It skips unassigned vertices.
func (g *graph) usageBy(assigned []int) []usage {
	used := make([]usage, g.anchors)
	for v, p := range assigned {
		if p != unassigned {
			used[p] = used[p].plus(g.vertices[v].usage)
		}
	}
	return used
}

// cluster repeatedly moves each vertex to the neighbouring cluster that raises modularity most. No cluster grows beyond
// limit. The vertices of a cluster all have the same value in assigned. The result numbers the clusters
// from 0 to count-1, and each anchor keeps its number.
func (g *graph) cluster(limit usage, assigned []int) (clusterOf []int, count int) {
	n := len(g.vertices)
	clusterOf = make([]int, n)
	used, degree, totalDegree := make([]usage, n), make([]float64, n), 0.0
	for v := range g.vertices {
		clusterOf[v], used[v], degree[v] = v, g.vertices[v].usage, g.vertices[v].degree
		totalDegree += degree[v]
	}
	order, links := rand.New(rand.NewPCG(1, 1)).Perm(n), newSparseSums(n)
	for pass, changed := 0, totalDegree > 0; pass < maxPasses && changed; pass++ {
		changed = false
		for _, v := range order {
			x, own := &g.vertices[v], clusterOf[v]
			for _, e := range x.edges {
				if e.to >= g.anchors && assigned[e.to] == assigned[v] {
					links.add(clusterOf[e.to], e.weight)
				}
			}
			used[own], degree[own] = used[own].minus(x.usage), degree[own]-x.degree
			gain := func(c int) float64 { return links.sum[c] - x.degree*degree[c]/totalDegree }
			best := own
			for _, c := range links.keys {
				if gain(c) > gain(best) && used[c].plus(x.usage).within(limit) {
					best = c
				}
			}
			clusterOf[v], used[best], degree[best] = best, used[best].plus(x.usage), degree[best]+x.degree
			changed = changed || best != own
			links.reset()
		}
	}
	numbers := make(map[int]int)
	for v, c := range clusterOf {
		if _, ok := numbers[c]; !ok {
			numbers[c] = len(numbers)
		}
		clusterOf[v] = numbers[c]
	}
	return clusterOf, len(numbers)
}

// contract returns the graph whose vertices are the clusters.
func (g *graph) contract(clusterOf []int, count int) *graph {
	members := make([][]int, count)
	for v, c := range clusterOf {
		members[c] = append(members[c], v)
	}
	coarse, links := &graph{anchors: g.anchors, vertices: make([]vertex, count)}, newSparseSums(count)
	for c := range coarse.vertices {
		merged := &coarse.vertices[c]
		for _, v := range members[c] {
			x := &g.vertices[v]
			merged.usage, merged.degree = merged.plus(x.usage), merged.degree+x.degree
			for _, e := range x.edges {
				if to := clusterOf[e.to]; to != c {
					links.add(to, e.weight)
				}
			}
		}
		for _, to := range links.keys {
			merged.edges = append(merged.edges, edge{to, links.sum[to]})
		}
		links.reset()
	}
	return coarse
}

// sparseSums adds positive weights by key. Its cost depends only on the number of keys in use.
type sparseSums struct {
	sum  []float64
	keys []int // those with a sum, in the order of their first use
}

func newSparseSums(keys int) *sparseSums { return &sparseSums{sum: make([]float64, keys)} }

func (s *sparseSums) add(key int, weight float64) {
	if s.sum[key] == 0 {
		s.keys = append(s.keys, key)
	}
	s.sum[key] += weight
}

func (s *sparseSums) reset() {
	for _, key := range s.keys {
		s.sum[key] = 0
	}
	s.keys = s.keys[:0]
}
