package advisor

import (
	"cmp"
	"context"
	"slices"

	"github.com/ssmr/ssmr/internal/object"
)

const (
	// maxTables limits the accessed tables whose placement the search considers.
	maxTables = 128
	// maxTrees limits the rounds of the search. Each round adds one tree.
	maxTrees = 8
	// maxWork limits the accesses, transactions and tables that the search examines, which takes a second or two. It then
	// returns the best layout so far.
	maxWork = 30_000_000

	// The costs of changes, as shares of the transactions. A change must gain more than it costs. A reference table
	// costs more than a placement group, because it makes writes slow and cannot grow.
	rewriteCost   = 0.002
	replicateCost = 0.01
	// fewGroupsCost applies to a tree that has too few placement groups to use all partitions.
	fewGroupsCost = 0.08
	// A tree is coarse if its load is as uneven as with fewer than coarseGroups placement groups for each partition.
	coarseGroups = 4
	// siteCost is the cost of each additional site of a transaction. It guides the search while a transaction still
	// crosses partitions for several reasons.
	siteCost = 0.0002
	// roundTripCost is the cost of one round trip of the mean transaction.
	roundTripCost = 0.005
	// overloadCost applies to the share of all load that the busiest partition has beyond notableSkew. A lower skew is
	// mostly an accident of the samples.
	overloadCost = 0.2
)

// search looks for the layout under which most transactions use one site.
type search struct {
	schema       *schema
	transactions []*transaction
	tables       []*table         // the most used tables and their ancestors, in order of creation
	usage        []usage          // by table.position
	byTable      [][]*transaction // the transactions that access a table, by table.position
	// reassigned holds, by foreign key, the weight of the transactions that give a row a new parent.
	reassigned map[object.OID]float64
	work       int
}

func newSearch(sc *schema, transactions []*transaction) *search {
	s := &search{schema: sc, transactions: transactions, usage: make([]usage, len(sc.tables)), byTable: make([][]*transaction, len(sc.tables))}
	s.reassigned = make(map[object.OID]float64)
	for _, tx := range transactions {
		for _, k := range tx.reassignedKeys() {
			s.reassigned[k] += tx.Weight
		}
		written := make(map[*table]bool)
		for _, a := range tx.accesses {
			written[a.row.table] = written[a.row.table] || a.writes()
		}
		for t, writes := range written {
			s.byTable[t.position] = append(s.byTable[t.position], tx)
			s.usage[t.position].accessed += tx.Weight
			if writes {
				s.usage[t.position].written += tx.Weight
			}
		}
	}
	s.tables = slices.DeleteFunc(slices.Clone(sc.tables), func(t *table) bool { return s.usage[t.position].accessed == 0 })
	slices.SortStableFunc(s.tables, func(a, b *table) int { return cmp.Compare(s.usage[b.position].accessed, s.usage[a.position].accessed) })
	s.tables = s.tables[:min(len(s.tables), maxTables)]
	for i := 0; i < len(s.tables) && len(s.tables) < 2*maxTables; i++ {
		for _, parent := range s.tables[i].parents() {
			if !slices.Contains(s.tables, parent) {
				s.tables = append(s.tables, parent)
			}
		}
	}
	slices.SortFunc(s.tables, func(a, b *table) int { return a.position - b.position })
	return s
}

// scored is a layout with its score.
type scored struct {
	*model
	spreads []spread // by transaction.position
	score   float64
}

// run returns the best layout that it finds, which may be the current one. Each round adds the best remaining tree.
func (s *search) run(ctx context.Context) (layout, error) {
	best := s.evaluate(s.schema.currentLayout())
	before := baseline(s.schema, s.transactions)
	bestScore := best.score - s.overload(before)
	for range maxTrees {
		base, baseScore := best, bestScore
		for _, c := range append(s.candidates(ctx, base.layout), &candidate{}) { // the last one has only reference tables
			tried, err := s.optimize(ctx, base.layout, c)
			if err != nil {
				return nil, err
			}
			if tried.score <= base.score || tried.score <= bestScore {
				continue
			}
			after := predict(s.schema, tried.layout, s.transactions)
			if score := tried.score - s.overload(after); score > bestScore && !s.schema.concentrated(after, before) {
				best, bestScore = tried, score
			}
		}
		if bestScore == baseScore || s.work >= maxWork {
			break
		}
	}
	return best.layout, context.Cause(ctx)
}

// overload returns the cost of the busiest partition's load. It depends on the root rather than on the choices for single
// tables, so only whole trees are compared by it.
func (s *search) overload(o outcome) float64 {
	return overloadCost * max(0, o.Skew-notableSkew) / float64(len(s.schema.catalog.Partitions))
}

// optimize adds a tree to a layout. A transaction usually needs several changes before it uses one site, so optimize
// starts with all possible changes. It then revises one table at a time until that gains nothing.
func (s *search) optimize(ctx context.Context, base layout, c *candidate) (scored, error) {
	l := slices.Clone(base)
	c.placeAll(l)
	for _, t := range s.tables {
		if s.free(l, t) && s.worthReplicating(t) {
			l[t.position] = choice{method: replicate}
		}
	}
	best := s.evaluate(l)
	for improved := true; improved && s.work < maxWork; {
		improved = false
		for _, t := range slices.Backward(s.tables) {
			if err := context.Cause(ctx); err != nil {
				return best, err
			}
			for _, option := range s.alternatives(base, c, t, best.layout[t.position]) {
				l := slices.Clone(best.layout)
				l[t.position] = option
				if !s.valid(l) {
					continue
				}
				if tried := s.reevaluate(l, t, best); tried.score > best.score {
					best, improved = tried, true
				}
			}
		}
	}
	return best, nil
}

// valid reports whether every following table leads to a table with group columns, and every tree includes its root. Without
// the root, a new child's foreign key check would cross, and no later advice would add it.
func (s *search) valid(l layout) bool {
	return !slices.ContainsFunc(s.tables, func(t *table) bool {
		tree := l[t.position].tree
		return l.depth(t) < 0 || tree != nil && l[tree.root.position].tree != tree
	})
}

// alternatives returns the choices to try for t instead of the present one.
func (s *search) alternatives(base layout, c *candidate, t *table, present choice) (list []choice) {
	if s.work >= maxWork {
		return nil
	}
	if present.localIDs && !t.current.localIDs {
		without := present
		without.localIDs = false
		list = append(list, without)
	}
	if !s.free(base, t) {
		return list
	}
	if present.method != individual {
		list = append(list, t.current)
	}
	if present.method != replicate && s.worthReplicating(t) {
		list = append(list, choice{method: replicate})
	}
	for _, option := range c.options[t] {
		if option.method != present.method || option.via != present.via || !slices.Equal(option.columns, present.columns) {
			list = append(list, option)
		}
	}
	return list
}

// evaluate scores a layout.
func (s *search) evaluate(l layout) scored {
	e := scored{model: newModel(s.schema, l), spreads: make([]spread, len(s.transactions))}
	s.complete(&e)
	return e
}

// reevaluate scores a layout that differs from an earlier one in the choice for one table. It traces only the
// transactions that this can affect.
func (s *search) reevaluate(l layout, changed *table, earlier scored) scored {
	e := scored{model: newModel(s.schema, l), spreads: slices.Clone(earlier.spreads)}
	differs := func(t *table) bool { return t == changed || e.unhinted[t.position] != earlier.unhinted[t.position] }
	for _, t := range s.schema.tables {
		if l.leadsTo(t, differs) || slices.ContainsFunc(t.references, func(r *reference) bool { return l.leadsTo(r.parent, differs) }) {
			for _, tx := range s.byTable[t.position] {
				e.spreads[tx.position] = spread{}
			}
		}
	}
	s.complete(&e)
	return e
}

// complete computes the missing spreads of e, and then its score. That is the cohesion, less the costs.
func (s *search) complete(e *scored) {
	var together cohesion
	for i, tx := range s.transactions {
		if e.spreads[i].sites == 0 {
			s.work += len(tx.accesses)
			e.spreads[i] = spreadOf(tx, e.trace(tx))
		}
		together.add(tx, e.spreads[i])
	}
	s.work += len(s.transactions) + len(e.layout)
	e.score = together.share() - siteCost*together.meanExtraSites() - roundTripCost*together.meanRoundTrips()
	for _, t := range s.tables {
		e.score -= s.cost(e.layout, t)
	}
	// A small, read-only table near the top, such as one of plans or countries, would hold all rows together too. It
	// should rather be replicated, so it costs as much if it is the root of a coarse tree.
	for _, p := range together.merged {
		if p.chance()*coarseGroups*float64(len(s.schema.catalog.Partitions)) > 1 && s.worthReplicating(p.tree.root) {
			e.score -= replicateCost
		}
	}
}

// cost returns the cost of the choice for t.
func (s *search) cost(l layout, t *table) (cost float64) {
	c := &l[t.position]
	switch {
	case !l.rewrites(t):
	case c.method != replicate:
		cost = rewriteCost
	case slices.ContainsFunc(t.references, func(r *reference) bool { return !r.nullable }):
		cost = 2 * replicateCost // rows that belong to other rows will probably multiply with them
	default:
		cost = replicateCost
	}
	if c.tree != nil && c.tree.root == t && t.size.Objects > 0 && t.size.Objects < int64(len(s.schema.catalog.Partitions)) {
		cost += fewGroupsCost
	}
	if l.addsLocalIDs(t) {
		cost += rewriteCost
	}
	return cost
}
