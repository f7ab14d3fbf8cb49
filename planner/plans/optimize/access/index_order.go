package access

import (
	"context"
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/internal/sql/index"
	"github.com/ssmr/ssmr/planner/plans/logical"
	"github.com/ssmr/ssmr/planner/plans/optimize/core"
	"github.com/ssmr/ssmr/planner/plans/optimize/estimate"
	"github.com/ssmr/ssmr/planner/plans/optimize/normalize"
	"github.com/ssmr/ssmr/planner/plans/plan"
	"github.com/ssmr/ssmr/planner/plans/rule"
)

// OrderLookup makes a scan use the index that provides most of the given sort order, so that the partitions can stop after
// the first rows. That index must apply all conditions that the scan's present access path applies, unless the statistics
// show that the first rows are found early anyway. The wanted argument is the estimated number of rows needed.
func OrderLookup(p *core.Planner, s *plan.Scan, order []command.SortKey, wanted float64) {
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
	inKeyOrder := s.Program.KeyOrder || a.All && a.InOneGroup() && StartsWithKey(s, order)
	unselective := ReadsWholeIndex(present) || inKeyOrder && looksUpFrequentValues(p, a.Table, present)
	if best == 0 && len(order) > 0 && unselective && (estimate.Statistics(p, a.Table) == nil || preferOrderedIndex(p, s, wanted)) {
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
	rows, unordered := estimate.TableRows(p, a.Table), best == 0
	for i := range a.Table.Indexes {
		l := orderedLookup(p, a, &a.Table.Indexes[i], keys)
		if l == nil || present != nil && len(l.Preconditions) > 0 { // it may be unusable for some parameter values
			continue
		}
		terms := matchIndexOrder(l, a.Table, keys, order)
		if terms == 0 || terms < best || losesPrefix(l, present) || terms == best && (a.Lookup == present || !isNarrower(l, a.Lookup, rows)) {
			continue
		}
		mayScanInOrder := unordered && ReadsWholeGroups(a) && !inKeyOrder
		if appliesSameConditions(p, l, a, present) ||
			mayScanInOrder && (preferOrderedIndex(p, s, wanted) || present == nil && preferDeclaredKey(p, s, l.Index, wanted)) {
			rule.IndexOrder.Record()
			a.Lookup, best = l, terms
		}
	}
}

// looksUpFrequentValues reports whether a lookup, which may be nil, is known to find a large part of the table by equalities. A
// scan in another order then costs only a few times more than the lookup, even if all matching rows come last.
func looksUpFrequentValues(p *core.Planner, t *catalog.Table, l *plan.IndexLookup) bool {
	e := NewEstimator(p, t)
	if e.Stats == nil || l == nil || l.Keys == nil || len(l.Keys.Alternatives) != 1 || len(l.Keys.Alternatives[0].Prefix) != 1 {
		return false
	}
	alt := &l.Keys.Alternatives[0]
	column, values := e.column(l.Keys.Table.PrimaryKey[0]), alt.Prefix[0]
	if column == nil || values.Null || len(values.Exprs) > normalize.MaxEstimatedValues || len(alt.Range.Lower)+len(alt.Range.Upper) > 0 {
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
func orderedLookup(p *core.Planner, a *plan.Access, x *catalog.Index, keys []expr.Expr) *plan.IndexLookup {
	if x.Inverted || !p.Rules.Enabled(rule.LocalIndex) || !servesLookups(a.Table, x, keys) || p.CheckCancelled() != nil {
		return nil
	}
	if l := LookupIn(p, a.Table, x, a.Conditions); l != nil || x.Where != nil {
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
func appliesSameConditions(p *core.Planner, l *plan.IndexLookup, a *plan.Access, present *plan.IndexLookup) bool {
	needed := KeyRestrictions(a)
	if present != nil {
		if present.Or != nil || present.Terms != nil {
			return false
		}
		needed = slices.Concat(needed, KeyRestrictions(present.Keys), predicateRestrictions(p, a.Table, present.Index))
	}
	own := append(KeyRestrictions(l.Keys), predicateRestrictions(p, a.Table, l.Index)...)
	return !slices.ContainsFunc(needed, func(n ColumnRestriction) bool {
		return !slices.ContainsFunc(own, func(o ColumnRestriction) bool { return o.name == n.name && (o.Listed || !n.Listed) })
	})
}

// ColumnRestriction names a column that is restricted, either to listed values or in a weaker way.
type ColumnRestriction struct {
	name   string
	Listed bool
}

// KeyRestrictions returns the key columns that an access path restricts.
func KeyRestrictions(a *plan.Access) (all []ColumnRestriction) {
	keys, listed := 0, 0
	for _, alt := range a.Alternatives {
		keys, listed = max(keys, len(alt.Prefix)+min(len(alt.Range.Lower)+len(alt.Range.Upper), 1)), max(listed, len(alt.Prefix))
	}
	for i, c := range a.Table.PrimaryKey[:min(keys, len(a.Table.PrimaryKey))] {
		all = append(all, ColumnRestriction{a.Table.Columns[c].Name, i < listed})
	}
	return all
}

// predicateRestrictions returns the columns in the predicate of an index, which may be nil.
func predicateRestrictions(p *core.Planner, t *catalog.Table, x *catalog.Index) (all []ColumnRestriction) {
	if x == nil || x.Where == nil {
		return nil
	}
	where := normalize.PredicateOf(p, x)
	if where == nil {
		return nil
	}
	for _, term := range normalize.Conjuncts(where) {
		used := map[int]bool{}
		expr.Columns(term, used)
		column, _ := estimate.EqualityColumn(term)
		for c := range used {
			all = append(all, ColumnRestriction{t.Columns[c].Name, column == c || normalize.ConstantColumn(term) != nil})
		}
	}
	return all
}

// preferOrderedIndex reports whether it is clearly cheaper to read in index order, and stop once enough rows have
// passed the filter, than to examine all matching rows. The wanted argument is the number of rows needed. Every
// partition has to search for that many.
func preferOrderedIndex(p *core.Planner, s *plan.Scan, wanted float64) bool {
	const margin = 4
	entries, selectivity, known := entriesUntilFound(p, s, wanted)
	if !known {
		return false
	}
	examined := estimate.TableRows(p, s.Table) * selectivity
	if l := s.Access.Lookup; l != nil && !ReadsWholeIndex(l) { // it also finds rows that the filter rejects
		examined = max(examined, NewEstimator(p, s.Table).Access(s.Access))
	}
	return margin*entries < examined
}

// preferDeclaredKey is like preferOrderedIndex for a scan that would otherwise read the whole table. It accepts only the index of
// a declared primary key, because a table without placement groups is stored in that order, and always stops early.
func preferDeclaredKey(p *core.Planner, s *plan.Scan, x *catalog.Index, wanted float64) bool {
	const rowsPerEntry = 8 // a partition abandons an index that costs more than a scan
	if !x.Primary || !s.Access.All {
		return false
	}
	entries, _, known := entriesUntilFound(p, s, wanted)
	return known && rowsPerEntry*entries < estimate.TableRows(p, s.Table)
}

// entriesUntilFound estimates the entries that the partitions read from an index of all rows until each has found the wanted
// number of rows, and the fraction of rows that match.
func entriesUntilFound(p *core.Planner, s *plan.Scan, wanted float64) (entries, selectivity float64, known bool) {
	a, e := s.Access, NewEstimator(p, s.Table)
	if e.Stats == nil || s.Program.Filter == nil && a.All {
		return 0, 0, false
	}
	selectivity = 1
	if s.Program.Filter != nil {
		selectivity = estimate.SampleSelectivity(p, &logical.Table{Table: s.Table}, e.Stats, []normalize.Condition{{Expr: s.Program.Filter}})
	}
	if !a.All { // the index also has the entries of other placement groups
		selectivity *= e.GroupShare(a)
	}
	if !a.InOneGroup() {
		wanted *= estimate.TypicalPartitions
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
		if c := normalize.UnderlyingColumn(x); c != nil {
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

// WithoutConstantKeys returns order without the columns that the scan's conditions restrict to one value.
func WithoutConstantKeys(s *plan.Scan, order []command.SortKey) []command.SortKey {
	constants := normalize.ConstantColumns(s.Access)
	if constants == nil {
		return order
	}
	return slices.DeleteFunc(slices.Clone(order), func(o command.SortKey) bool {
		c := normalize.UnderlyingColumn(s.Program.Project[o.Column])
		return c != nil && slices.Contains(constants, c.Index)
	})
}

// totalOrder extends a sort order of a scan until no two rows tie. It adds the given table columns and then the primary
// key, and makes the scan return them.
func totalOrder(s *plan.Scan, order []command.SortKey, columns []int) []command.SortKey {
	descending := len(order) > 0 && order[len(order)-1].Descending
	order, constants := slices.Clip(order), normalize.ConstantColumns(s.Access)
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

// LeadingColumns returns the keys of an index up to the first one that is an expression.
func LeadingColumns(x *catalog.Index) (columns []int) {
	for _, k := range x.Keys {
		if k.Column < 0 {
			break
		}
		columns = append(columns, k.Column)
	}
	return columns
}

// ReadInBatches makes a scan that returns plain columns fetch its rows lazily in the given order, which may be empty. It
// returns false if the scan addresses its rows by key. The scan may return additional columns afterwards.
func ReadInBatches(p *core.Planner, s *plan.Scan, order []command.SortKey, goal *plan.RowGoal) bool {
	a := s.Access
	if s.Lock != nil && a.Entries != nil && !a.Index.Unique { // as in search.pipelineBuilder.sort
		a.Entries, a.Index = nil, nil
	}
	if a.IsPointLookup() || a.Entries != nil {
		return false
	}
	var indexed []int
	if order = WithoutConstantKeys(s, order); len(order) > 0 {
		OrderFirstRows(p, s, order, estimate.GoalRows(p, goal))
	}
	if l := a.Lookup; l != nil && l.Index != nil && l.Terms == nil && !s.Program.KeyOrder && (len(order) == 0 || l.Presorted > 0) {
		indexed = LeadingColumns(l.Index)
		if l.Keys.SeparateRanges { // the partitions read each listed value separately
			indexed = indexed[min(len(l.Keys.Alternatives[0].Prefix), len(indexed)):]
		}
	}
	total := totalOrder(s, order, indexed)
	if len(total) == 0 {
		return false
	}
	if len(order) == 0 {
		OrderFirstRows(p, s, total, estimate.GoalRows(p, goal))
	} else if reverse, ok := MatchesKeyOrder(s, total); s.Program.KeyOrder && (!ok || reverse != s.Reverse) {
		s.Program.KeyOrder = false // a key column is constant, but is not part of the scanned prefix
	}
	s.Program.OrderBy, s.Order, s.Goal = total, total, goal
	return true
}

// OrderFirstRows makes the partitions return the first rows of a range scan in the given order. The wanted argument is the
// estimated number of rows needed.
func OrderFirstRows(p *core.Planner, s *plan.Scan, order []command.SortKey, wanted float64) {
	s.Program.OrderBy, s.Order = order, order
	if s.Joined != nil {
		return
	}
	if s.Reverse, s.Program.KeyOrder = MatchesKeyOrder(s, order); !s.Program.KeyOrder {
		s.Reverse = startsWithReverseKey(s, order)
	}
	OrderLookup(p, s, order, wanted)
}
