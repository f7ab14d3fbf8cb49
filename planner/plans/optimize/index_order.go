package optimize

import (
	"context"
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/internal/sql/index"
	"github.com/ssmr/ssmr/planner/plans/logical"
	"github.com/ssmr/ssmr/planner/plans/plan"
	"github.com/ssmr/ssmr/planner/plans/rule"
)

// orderLookup makes a scan use the index that provides most of the given sort order, so that the partitions can stop after
// the first rows. That index must apply all conditions that the scan's present access path applies, unless the statistics
// show that the first rows are found early anyway. The wanted argument is the estimated number of rows needed.
func (p *Planner) orderLookup(s *plan.Scan, order []command.SortKey, wanted float64) {
	if !p.Rules.Enabled(rule.IndexOrder) {
		return
	}
	a, present := s.Access, s.Access.Lookup
	keys := make([]expr.Expr, len(order))
	for i, o := range order {
		keys[i] = s.Program.Project[o.Column]
	}
	best := 0
	if present != nil && present.Or == nil && present.Terms == nil {
		best = matchIndexOrder(present, a.Table, keys, order)
	}
	inKeyOrder := s.Program.KeyOrder || a.All && a.InOneGroup() && startsWithKey(s, order)
	unselective := readsWholeIndex(present) || inKeyOrder && p.looksUpFrequentValues(a.Table, present)
	if best == 0 && len(order) > 0 && unselective && (p.statistics(a.Table) == nil || p.preferOrderedIndex(s, wanted)) {
		// The index may be large, so it is only the fallback for an access path that provides the order.
		fallback := present
		a.Lookup, present = nil, nil
		defer func() {
			if a.Lookup == nil && !inKeyOrder {
				a.Lookup = fallback
			}
		}()
	}
	if best == len(order) || present == nil && inKeyOrder {
		return
	}
	rows, unordered := p.tableRows(a.Table), best == 0
	for i := range a.Table.Indexes {
		l := p.orderedLookup(a, &a.Table.Indexes[i], keys)
		if l == nil || present != nil && len(l.Preconditions) > 0 { // it may be unusable for some parameter values
			continue
		}
		terms := matchIndexOrder(l, a.Table, keys, order)
		if terms == 0 || terms < best || losesPrefix(l, present) || terms == best && (a.Lookup == present || !isNarrower(l, a.Lookup, rows)) {
			continue
		}
		mayScanInOrder := unordered && readsWholeGroups(a) && !inKeyOrder
		if p.appliesSameConditions(l, a, present) ||
			mayScanInOrder && (p.preferOrderedIndex(s, wanted) || present == nil && p.preferDeclaredKey(s, l.Index, wanted)) {
			rule.IndexOrder.Record()
			a.Lookup, best = l, terms
		}
	}
}

// looksUpFrequentValues reports whether a lookup, which may be nil, is known to find a large part of the table by equalities. A
// scan in another order then costs only a few times more than the lookup, even if all matching rows come last.
func (p *Planner) looksUpFrequentValues(t *catalog.Table, l *plan.IndexLookup) bool {
	e := p.estimator(t)
	if e.stats == nil || l == nil || l.Keys == nil || len(l.Keys.Alternatives) != 1 || len(l.Keys.Alternatives[0].Prefix) != 1 {
		return false
	}
	alt := &l.Keys.Alternatives[0]
	column, values := e.column(l.Keys.Table.PrimaryKey[0]), alt.Prefix[0]
	if column == nil || values.Null || len(values.Exprs) > maxEstimatedValues || len(alt.Range.Lower)+len(alt.Range.Upper) > 0 {
		return false
	}
	var equal expr.Expr
	var err error
	if values.Array != nil {
		equal, err = expr.NewAnyAll(column, "=", values.Array, false)
	} else {
		equal, err = expr.NewIn(context.Background(), column, values.Exprs, false)
	}
	if err != nil {
		return false
	}
	share, known := e.sample(equal)
	p.UsesStatistics = true
	return known && share > maxWholeIndexShare
}

// orderedLookup returns a lookup in x that finds all rows of an access path, even if it must scan the whole index. It
// returns nil if x has no ordered local entries for the sort keys, or lacks some rows.
func (p *Planner) orderedLookup(a *plan.Access, x *catalog.Index, keys []expr.Expr) *plan.IndexLookup {
	if x.Inverted || !p.Rules.Enabled(rule.LocalIndex) || !servesLookups(a.Table, x, keys) || p.checkCancelled() != nil {
		return nil
	}
	if l := p.lookupIn(a.Table, x, a.Conditions); l != nil || x.Where != nil {
		return l
	}
	by, _ := indexAsTable(nil, a.Table, x, nil)
	return &plan.IndexLookup{Index: x, Keys: &plan.Access{Table: by, All: true}}
}

// isNarrower reports whether lookup l is likely to scan fewer entries than another lookup in a table of the given size.
func isNarrower(l, other *plan.IndexLookup, rows float64) bool {
	if own, others := l.EstimateRows(rows), other.EstimateRows(rows); own != others {
		return own < others
	}
	return len(l.Preconditions) == 0 && (len(other.Preconditions) > 0 || l.Index.Where != nil && other.Index.Where == nil)
}

// appliesSameConditions reports whether lookup l restricts every column that an access path and its lookup restrict, and as
// narrowly. The present lookup may be nil.
func (p *Planner) appliesSameConditions(l *plan.IndexLookup, a *plan.Access, present *plan.IndexLookup) bool {
	needed := keyRestrictions(a)
	if present != nil {
		if present.Or != nil || present.Terms != nil {
			return false
		}
		needed = slices.Concat(needed, keyRestrictions(present.Keys), p.predicateRestrictions(a.Table, present.Index))
	}
	own := append(keyRestrictions(l.Keys), p.predicateRestrictions(a.Table, l.Index)...)
	return !slices.ContainsFunc(needed, func(n columnRestriction) bool {
		return !slices.ContainsFunc(own, func(o columnRestriction) bool { return o.name == n.name && (o.listed || !n.listed) })
	})
}

// columnRestriction names a column that is restricted, either to listed values or in a weaker way.
type columnRestriction struct {
	name   string
	listed bool
}

// keyRestrictions returns the key columns that an access path restricts.
func keyRestrictions(a *plan.Access) (all []columnRestriction) {
	keys, listed := 0, 0
	for _, alt := range a.Alternatives {
		keys, listed = max(keys, len(alt.Prefix)+min(len(alt.Range.Lower)+len(alt.Range.Upper), 1)), max(listed, len(alt.Prefix))
	}
	for i, c := range a.Table.PrimaryKey[:min(keys, len(a.Table.PrimaryKey))] {
		all = append(all, columnRestriction{a.Table.Columns[c].Name, i < listed})
	}
	return all
}

// predicateRestrictions returns the columns in the predicate of an index, which may be nil.
func (p *Planner) predicateRestrictions(t *catalog.Table, x *catalog.Index) (all []columnRestriction) {
	if x == nil || x.Where == nil {
		return nil
	}
	where := p.predicateOf(x)
	if where == nil {
		return nil
	}
	for _, term := range conjuncts(where) {
		used := map[int]bool{}
		expr.Columns(term, used)
		column, _ := equalityColumn(term)
		for c := range used {
			all = append(all, columnRestriction{t.Columns[c].Name, column == c || constantColumn(term) != nil})
		}
	}
	return all
}

// preferOrderedIndex reports whether it is clearly cheaper to read in index order, and stop once enough rows have
// passed the filter, than to examine all matching rows. The wanted argument is the number of rows needed. Every
// partition has to search for that many.
func (p *Planner) preferOrderedIndex(s *plan.Scan, wanted float64) bool {
	const margin = 4
	entries, selectivity, known := p.entriesUntilFound(s, wanted)
	if !known {
		return false
	}
	examined := p.tableRows(s.Table) * selectivity
	if l := s.Access.Lookup; l != nil && !readsWholeIndex(l) { // it also finds rows that the filter rejects
		examined = max(examined, p.estimator(s.Table).access(s.Access))
	}
	return margin*entries < examined
}

// preferDeclaredKey is like preferOrderedIndex for a scan that would otherwise read the whole table. It accepts only the index of
// a declared primary key, because a table without placement groups is stored in that order, and always stops early.
func (p *Planner) preferDeclaredKey(s *plan.Scan, x *catalog.Index, wanted float64) bool {
	const rowsPerEntry = 8 // a partition abandons an index that costs more than a scan
	if !x.Primary || !s.Access.All {
		return false
	}
	entries, _, known := p.entriesUntilFound(s, wanted)
	return known && rowsPerEntry*entries < p.tableRows(s.Table)
}

// entriesUntilFound estimates the entries that the partitions read from an index of all rows until each has found the wanted
// number of rows, and the fraction of rows that match.
func (p *Planner) entriesUntilFound(s *plan.Scan, wanted float64) (entries, selectivity float64, known bool) {
	a, e := s.Access, p.estimator(s.Table)
	if e.stats == nil || s.Program.Filter == nil && a.All {
		return 0, 0, false
	}
	selectivity = 1
	if s.Program.Filter != nil {
		selectivity = p.sampleSelectivity(&logical.Table{Table: s.Table}, e.stats, []condition{{Expr: s.Program.Filter}})
	}
	if !a.All { // the index also has the entries of other placement groups
		selectivity *= e.groupShare(a)
	}
	if !a.InOneGroup() {
		wanted *= typicalPartitions
	}
	return wanted / selectivity, selectivity, true
}

// matchIndexOrder returns the number of leading sort keys that the entries of l's index provide, and records the match in
// l. The primary key counts as a suffix of the index keys, and each key may have either direction.
//
// If the lookup has a list of values for leading keys that the order does not begin with, the partitions read the first
// rows for each value.
func matchIndexOrder(l *plan.IndexLookup, t *catalog.Table, keys []expr.Expr, order []command.SortKey) int {
	by, keys := indexAsTable(nil, t, l.Index, keys)
	terms := make([]int, len(keys))
	for i, x := range keys {
		terms[i] = -1
		if c := underlyingColumn(x); c != nil {
			terms[i] = c.Index
		}
	}
	fixed, listed := l.Keys.FixedColumns(), len(l.Index.Keys)
	for _, alt := range l.Keys.Alternatives {
		listed = min(listed, len(alt.Prefix))
	}
	directions, sorted := index.MatchOrder(by.PrimaryKey, fixed, terms)
	declareOrder(l, by, fixed, directions, order)
	if listed > fixed && len(l.Keys.Alternatives) > 0 {
		if each, more := index.MatchOrder(by.PrimaryKey, listed, terms); more > sorted {
			fixed, directions, sorted, l.Keys.SeparateRanges = listed, each, more, true
		}
	}
	if len(directions) == 0 && sorted < len(order) {
		return 0
	}
	if l.Presorted = fixed + len(directions); l.Order == 0 && len(directions) > 0 {
		l.Reverse = order[directions[0]].Descending
	}
	return sorted
}

// declareOrder sets the fields of l that tell the partitions which index keys a scan in one direction orders. They need
// these fields only for keys that are expressions. Only the first such key may sort NULLs at the opposite end.
func declareOrder(l *plan.IndexLookup, by *catalog.Table, fixed int, directions []int, order []command.SortKey) {
	for i, term := range directions {
		o := order[term]
		reversed := o.NullsFirst != o.Descending && !by.Columns[by.PrimaryKey[fixed+i]].NotNull
		if fixed+i >= len(l.Index.Keys) || i > 0 && (reversed || o.Descending != l.Reverse) {
			return
		}
		if l.Order = fixed + i + 1; i == 0 {
			l.Reverse, l.NullsReversed, l.Fixed = o.Descending, reversed, fixed
		}
	}
}

// withoutConstantKeys returns order without the columns that the scan's conditions restrict to one value.
func withoutConstantKeys(s *plan.Scan, order []command.SortKey) []command.SortKey {
	constants := constantColumns(s.Access)
	if constants == nil {
		return order
	}
	return slices.DeleteFunc(slices.Clone(order), func(o command.SortKey) bool {
		c := underlyingColumn(s.Program.Project[o.Column])
		return c != nil && slices.Contains(constants, c.Index)
	})
}

// totalOrder extends a sort order of a scan until no two rows tie. It adds the given table columns and then the primary
// key, and makes the scan return them.
func totalOrder(s *plan.Scan, order []command.SortKey, columns []int) []command.SortKey {
	descending := len(order) > 0 && order[len(order)-1].Descending
	order, constants := slices.Clip(order), constantColumns(s.Access)
	for _, c := range slices.Concat(columns, s.Table.PrimaryKey) {
		if slices.Contains(constants, c) {
			continue
		}
		at := slices.IndexFunc(s.Program.Project, func(x expr.Expr) bool { column, ok := x.(*expr.Column); return ok && column.Index == c })
		if at < 0 {
			at, s.Columns = s.Columns, s.Columns+1
			s.Program.Project = append(s.Program.Project, expr.NewColumn(c, s.Table.Columns[c].Type, s.Table.Columns[c].Name))
		}
		if !slices.ContainsFunc(order, func(o command.SortKey) bool { return o.Column == at }) {
			order = append(order, command.SortKey{Column: at, Descending: descending, NullsFirst: descending})
		}
	}
	return order
}

// leadingColumns returns the keys of an index up to the first one that is an expression.
func leadingColumns(x *catalog.Index) (columns []int) {
	for _, k := range x.Keys {
		if k.Column < 0 {
			break
		}
		columns = append(columns, k.Column)
	}
	return columns
}

// readInBatches makes a scan that returns plain columns fetch its rows lazily in the given order, which may be empty. It
// returns false if the scan addresses its rows by key. The scan may return additional columns afterwards.
func (p *Planner) readInBatches(s *plan.Scan, order []command.SortKey, goal *plan.RowGoal) bool {
	a := s.Access
	if s.Lock != nil && a.Entries != nil && !a.Index.Unique { // as in pipelineBuilder.sort
		a.Entries, a.Index = nil, nil
	}
	if a.IsPointLookup() || a.Entries != nil {
		return false
	}
	var indexed []int
	if order = withoutConstantKeys(s, order); len(order) > 0 {
		p.orderFirstRows(s, order, p.goalRows(goal))
	}
	if l := a.Lookup; l != nil && l.Index != nil && l.Terms == nil && !s.Program.KeyOrder && (len(order) == 0 || l.Presorted > 0) {
		indexed = leadingColumns(l.Index)
		if l.Keys.SeparateRanges { // the partitions read each listed value separately
			indexed = indexed[min(len(l.Keys.Alternatives[0].Prefix), len(indexed)):]
		}
	}
	total := totalOrder(s, order, indexed)
	if len(total) == 0 {
		return false
	}
	if len(order) == 0 {
		p.orderFirstRows(s, total, p.goalRows(goal))
	} else if reverse, ok := matchesKeyOrder(s, total); s.Program.KeyOrder && (!ok || reverse != s.Reverse) {
		s.Program.KeyOrder = false // a key column is constant, but is not part of the scanned prefix
	}
	s.Program.OrderBy, s.Order, s.Goal = total, total, goal
	return true
}

// orderFirstRows makes the partitions return the first rows of a range scan in the given order. The wanted argument is the
// estimated number of rows needed.
func (p *Planner) orderFirstRows(s *plan.Scan, order []command.SortKey, wanted float64) {
	s.Program.OrderBy, s.Order = order, order
	if s.Joined != nil {
		return
	}
	if s.Reverse, s.Program.KeyOrder = matchesKeyOrder(s, order); !s.Program.KeyOrder {
		s.Reverse = startsWithReverseKey(s, order)
	}
	p.orderLookup(s, order, wanted)
}
