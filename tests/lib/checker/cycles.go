package checker

// Limits on the search for a short cycle in one strongly connected component. In a larger component, the reported
// cycle may not be the shortest.
const (
	maxOrigins = 512
	maxVisits  = 4_000_000
)

// cycles reports one cycle for each strongly connected component, choosing the most severe kind of anomaly in the
// component.
func (c *analysis) cycles() {
	if c.options.Level == SnapshotIsolation {
		c.graph.splitTransactions()
	}
	c.graph.index()
	const all = ww | wr | rw | byTime | wwTime | rwTime | auxiliaryEdge
	if components, _ := c.graph.cyclicComponents(all); len(components) == 0 {
		return
	}
	reported := make([]bool, c.graph.transactions)
	forbidden := []edgeKinds{
		ww | auxiliaryEdge, ww | wr | auxiliaryEdge, ww | wr | rw | auxiliaryEdge,
		ww | wwTime | byTime | auxiliaryEdge, ww | wr | wwTime | byTime | auxiliaryEdge, all,
	}
	if c.options.Level == ReadCommitted {
		forbidden = forbidden[:2]
	}
	for _, mask := range forbidden {
		components, of := c.graph.cyclicComponents(mask)
		for _, component := range components {
			c.reportComponent(component, of, mask, reported)
		}
	}
}

func (c *analysis) reportComponent(component []int32, of []int32, mask edgeKinds, reported []bool) {
	for _, t := range component {
		if reported[t] {
			return
		}
	}
	s := &cycleSearch{graph: &c.graph, of: of, component: of[component[0]], budget: maxVisits}
	var cycle []dependency
	if mask&rw != 0 {
		cycle = s.shortestSingleRW(component, mask)
	}
	if cycle == nil {
		cycle = s.shortest(component, mask)
	}
	if cycle == nil { // the search budget is exhausted
		c.reportAnomaly("G2", []int{c.graph.transactionOf(component[0]), c.graph.transactionOf(component[len(component)-1])}, "  these transactions are in a cycle that is too long to report\n")
		return
	}
	for _, st := range cycle {
		reported[st.from] = true
	}
	cycle = c.graph.betweenTransactions(cycle)
	transactions := make([]int, len(cycle))
	for i, st := range cycle {
		transactions[i] = int(st.from)
	}
	name, byTime := classify(cycle)
	text := ""
	for _, st := range cycle {
		text += c.explain(st)
	}
	c.anomaly(Anomaly{Name: name, ByTime: byTime, Transactions: transactions, Text: text})
}

// dependency is an edge between two transactions, with any auxiliary nodes in between collapsed.
type dependency struct{ edge }

// classify returns the name of a cycle's anomaly, and whether the cycle depends on real-time order.
func classify(cycle []dependency) (name string, timed bool) {
	reads, anti := 0, 0
	for _, s := range cycle {
		switch s.kind {
		case wr:
			reads++
		case rw, rwTime:
			anti++
		}
		timed = timed || s.kind&(byTime|wwTime|rwTime) != 0
	}
	switch {
	case anti > 1:
		name = "G2"
	case anti == 1:
		name = "G-single"
	case reads > 0:
		name = "G1c"
	default:
		name = "G0"
	}
	return name, timed
}

// cycleSearch searches for cycles within one strongly connected component. A search state is a node plus a flag
// that records whether the path has visited a transaction other than the origin. The flag is needed because a path
// that returns to its origin through auxiliary nodes alone is not an anomaly.
type cycleSearch struct {
	graph        *graph
	of           []int32
	component    int32
	budget       int
	predecessors map[searchState]predecessor
}

type searchState struct {
	node       int32
	leftOrigin bool
}

type predecessor struct {
	edge int32
	from searchState
}

// shortest returns the shortest cycle that it finds within the search limits.
func (s *cycleSearch) shortest(component []int32, mask edgeKinds) []dependency {
	var best []dependency
	for _, origin := range component[:min(len(component), maxOrigins)] {
		if s.budget <= 0 {
			break
		}
		start := searchState{node: origin}
		if cycle := s.shortestPathTo(start, origin, mask, nil, len(best)); cycle != nil {
			best = cycle
		}
	}
	return best
}

// shortestSingleRW returns the shortest cycle with exactly one rw edge, or nil if it finds none.
func (s *cycleSearch) shortestSingleRW(component []int32, mask edgeKinds) []dependency {
	const anti = rw | rwTime
	var best []dependency
	tried := 0
	for _, origin := range component {
		for i := s.graph.first[origin]; i < s.graph.first[origin+1]; i++ {
			e := &s.graph.edges[i]
			if e.kind&mask&anti == 0 || s.of[e.to] != s.component {
				continue
			}
			if tried++; tried > maxOrigins || s.budget <= 0 {
				return best
			}
			start := searchState{node: e.to, leftOrigin: e.to < s.graph.transactions}
			if cycle := s.shortestPathTo(start, origin, mask&^anti, e, len(best)); cycle != nil {
				best = cycle
			}
		}
	}
	return best
}

// shortestPathTo finds the shortest path to the target transaction by breadth-first search. Edges to auxiliary
// nodes do not count toward the length. If bound is not 0, the path must be shorter than bound.
func (s *cycleSearch) shortestPathTo(start searchState, target int32, mask edgeKinds, first *edge, bound int) []dependency {
	s.predecessors = map[searchState]predecessor{start: {edge: -1}}
	level := []searchState{start}
	length := 1
	if first != nil && start.leftOrigin {
		length = 2
	}
	for ; len(level) > 0 && (bound == 0 || length < bound); length++ {
		var next []searchState
		for n := 0; n < len(level); n++ {
			at := level[n]
			for i := s.graph.first[at.node]; i < s.graph.first[at.node+1]; i++ {
				e := &s.graph.edges[i]
				if s.budget--; s.budget <= 0 {
					return nil
				}
				if e.kind&mask == 0 || s.of[e.to] != s.component {
					continue
				}
				if e.to == target {
					if at.leftOrigin {
						return s.path(at, i, first)
					}
					continue
				}
				to := searchState{node: e.to, leftOrigin: at.leftOrigin || e.to < s.graph.transactions}
				if _, seen := s.predecessors[to]; seen {
					continue
				}
				s.predecessors[to] = predecessor{edge: i, from: at}
				if e.to < s.graph.transactions {
					next = append(next, to)
				} else {
					level = append(level, to)
				}
			}
		}
		level = next
	}
	return nil
}

// path reconstructs the path that the search found.
func (s *cycleSearch) path(at searchState, last int32, first *edge) []dependency {
	reversed := []*edge{&s.graph.edges[last]}
	for a := s.predecessors[at]; a.edge >= 0; a = s.predecessors[a.from] {
		reversed = append(reversed, &s.graph.edges[a.edge])
	}
	if first != nil {
		reversed = append(reversed, first)
	}
	var steps []dependency
	for i := len(reversed) - 1; i >= 0; i-- {
		st := dependency{*reversed[i]}
		for st.to >= s.graph.transactions {
			i--
			st.to, st.b = reversed[i].to, reversed[i].b
		}
		steps = append(steps, st)
	}
	return steps
}
