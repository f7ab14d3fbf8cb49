package access

import (
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/planner/plans/logical"
	"github.com/ssmr/ssmr/planner/plans/optimize/core"
	"github.com/ssmr/ssmr/planner/plans/optimize/estimate"
	"github.com/ssmr/ssmr/planner/plans/optimize/normalize"
	"github.com/ssmr/ssmr/planner/plans/plan"
	"github.com/ssmr/ssmr/planner/plans/statistics"
)

const (
	// defaultKeySelectivity is the assumed fraction of rows that match any other value, if there are no statistics.
	defaultKeySelectivity = 1.0 / 20
	// defaultBoundSelectivity is the assumed fraction of rows on one side of an unknown bound.
	defaultBoundSelectivity = 1.0 / 3
	// defaultPredicateSelectivity is the assumed fraction of rows in a partial index, if there are no statistics.
	defaultPredicateSelectivity = 1.0 / 2
	// maxWholeIndexShare is the fraction of rows up to which reading a whole partial index is cheaper than scanning the table.
	maxWholeIndexShare = 1.0 / 8
)

// Estimator estimates how many rows of one table an access path or an index lookup examines.
type Estimator struct {
	planner *core.Planner
	table   *catalog.Table
	Rows    float64
	Stats   *statistics.Table // may be nil
	// generic ignores the current values of parameters in ranges and searches. peeked is set once an estimate has used
	// such a value. Equalities need neither, because a plan has variants for frequent and rare values (normalize.AssumeFrequency).
	generic, peeked bool
	candidates      int // number of lookups estimated so far
	// Optimistic assumes, if there are no statistics, that equalities and closed ranges on keys are selective.
	Optimistic bool
	// FirstKeyOnly estimates a list of keys as if it had only one.
	FirstKeyOnly bool
}

// NewEstimator returns an estimator that uses the statistics of t, if there are any.
func NewEstimator(p *core.Planner, t *catalog.Table) *Estimator {
	return &Estimator{planner: p, table: t, Rows: estimate.TableRows(p, t), Stats: estimate.Statistics(p, t)}
}

// Access estimates the rows that a reads.
func (e *Estimator) Access(a *plan.Access) float64 {
	switch {
	case a.Entries != nil:
		found := e.keys(a.Entries, a.Index)
		for _, one := range a.Or {
			found += e.Access(one)
		}
		return min(found, e.Rows)
	case a.Lookup != nil:
		return min(e.Lookup(a.Lookup), e.keys(a, nil))
	case a.ParentKeys != nil:
		return min(e.keys(a.ParentKeys, nil)*normalize.DefaultRowsPerKey, e.Rows)
	}
	return e.keys(a, nil)
}

// Lookup estimates the rows that l finds.
func (e *Estimator) Lookup(l *plan.IndexLookup) (found float64) {
	if l.Or != nil {
		for _, one := range l.Or {
			found += e.Lookup(one)
		}
		return min(found, e.Rows)
	}
	e.candidates++
	if l.Terms != nil {
		return e.terms(l)
	}
	found = e.keys(l.Keys, l.Index)
	if l.Index == nil || l.Index.Where == nil {
		return found
	}
	share := e.predicateSelectivity(l.Index)
	if l.Keys.All && share > maxWholeIndexShare && e.knows(l.Index) {
		return e.Rows
	}
	return found * share
}

// predicateSelectivity estimates the fraction of rows that a partial index contains.
func (e *Estimator) predicateSelectivity(x *catalog.Index) float64 {
	where := normalize.PredicateOf(e.planner, x)
	if e.Stats == nil || where == nil || expr.HasRoutine(where) {
		return defaultPredicateSelectivity
	}
	return estimate.SampleSelectivity(e.planner, &logical.Table{Table: e.table}, e.Stats, []normalize.Condition{{Expr: where}})
}

// knows reports whether the sample shows how many rows a partial index contains.
func (e *Estimator) knows(x *catalog.Index) bool {
	where := normalize.PredicateOf(e.planner, x)
	if e.Stats == nil || where == nil || expr.HasRoutine(where) {
		return false
	}
	_, known, err := estimate.BindToSample(e.planner, e.Stats, 0, where)
	return known && err == nil
}

// terms estimates a lookup in an inverted index.
func (e *Estimator) terms(l *plan.IndexLookup) float64 {
	if found, ok := e.equalTerms(l); ok {
		return found
	}
	var conds []expr.Expr
	for _, c := range l.Terms {
		if normalize.HasOuterParam(c.Operand) {
			return min(l.EstimateRows(e.Rows), normalize.DefaultRowsPerKey)
		}
		conds = append(conds, c.Source)
	}
	if selectivity, known := e.sample(conds...); known {
		return e.Rows * selectivity
	}
	return l.EstimateRows(e.Rows)
}

// equalTerms estimates a lookup in an inverted index that only compares columns for equality, as btree_gin allows. An ordinary
// index that finds the same rows must win, because it provides an order and can stop early.
func (e *Estimator) equalTerms(l *plan.IndexLookup) (found float64, ok bool) {
	const penalty = 1.5
	found = e.Rows
	for i, term := range l.Terms {
		c, ok := normalize.AsComparison(term.Source)
		column := l.Index.Keys[term.Key].Column
		if !ok || c.Op != "=" || column < 0 {
			return 0, false
		}
		if slices.ContainsFunc(l.Terms[:i], func(earlier plan.TermCondition) bool { return earlier.Key == term.Key }) {
			continue
		}
		values := &plan.KeyValues{Exprs: c.Values, Array: c.Array, Type: e.table.Columns[column].Type}
		found *= estimate.ValueEstimate(c.Values, c.Array) * e.valueSelectivity(column, 0, values)
	}
	return min(penalty*max(found, 1), e.Rows), true
}

// keys estimates the key conditions of a, which apply to the index x, or to the primary key if x is nil.
func (e *Estimator) keys(a *plan.Access, x *catalog.Index) (total float64) {
	if a.All {
		return e.Rows
	}
	unique := len(a.Table.PrimaryKey)
	if x != nil && x.Unique {
		unique = len(x.Keys)
	}
	e, distinct := e.forAlternatives(len(a.Alternatives)), e.expressionKeyValues(x)
	for i := range a.Alternatives {
		alt := &a.Alternatives[i]
		count := KeyCount(alt)
		if e.FirstKeyOnly {
			if count = 1; i > 0 {
				break
			}
		}
		found := e.Rows * count
		if len(alt.Prefix) >= unique && !slices.ContainsFunc(alt.Prefix, func(v plan.KeyValues) bool { return v.Null }) {
			total += count
			continue
		}
		for n := range alt.Prefix {
			found *= e.valueSelectivity(a.Table.PrimaryKey[n], distinct[n], &alt.Prefix[n])
		}
		if n := len(alt.Prefix); n < len(a.Table.PrimaryKey) {
			found *= e.rangeSelectivity(a.Table.PrimaryKey[n], distinct[n], &alt.Range)
		}
		total += max(found, 1)
	}
	return min(total, e.Rows)
}

// RowsOfCommonestKey estimates the most rows that one element of an array of keys finds. It returns 0 if the statistics know no
// common value.
func (e *Estimator) RowsOfCommonestKey(a *plan.Access) float64 {
	if a.Lookup != nil && a.Lookup.Keys != nil {
		a = a.Lookup.Keys
	}
	if len(a.Alternatives) != 1 || a.IsPointLookup() {
		return 0
	}
	found, listed := e.Rows, false
	for n, v := range a.Alternatives[0].Prefix {
		column := a.Table.PrimaryKey[n]
		switch {
		case v.Array == nil:
			found *= e.valueSelectivity(column, 0, &v)
		case e.column(column) == nil || len(e.Stats.Columns[column].Common) == 0:
			return 0
		default:
			found, listed = found*e.Stats.Columns[column].Common[0].Share, true
		}
	}
	if !listed {
		return 0
	}
	return found
}

// forAlternatives returns e, or an estimator without statistics if there are too many alternatives to test each one on
// the sample.
func (e *Estimator) forAlternatives(count int) *Estimator {
	if count <= normalize.MaxEstimatedValues {
		return e
	}
	return &Estimator{planner: e.planner, table: e.table, Rows: e.Rows, Optimistic: e.Optimistic, FirstKeyOnly: e.FirstKeyOnly}
}

// KeyCount returns the number of keys or key prefixes that a condition lists.
func KeyCount(alt *plan.KeyCondition) float64 {
	if alt.Paired {
		return normalize.DefaultArrayKeys
	}
	keys := 1.0
	for _, v := range alt.Prefix {
		keys *= estimate.ValueEstimate(v.Exprs, v.Array)
	}
	return keys
}

// expressionKeyValues estimates the number of distinct values of each key of x that is an expression; see estimate.DistinctInSample.
// The result is indexed by key position. x may be nil.
func (e *Estimator) expressionKeyValues(x *catalog.Index) (distinct map[int]float64) {
	if x == nil || e.Stats == nil {
		return nil
	}
	for n, k := range x.Keys {
		if k.Column >= 0 {
			continue
		}
		key, err := normalize.DecodeIndexExpr(k.Value)
		if err != nil {
			continue
		}
		if distinct == nil {
			distinct = map[int]float64{}
		}
		distinct[n] = estimate.DistinctInSample(e.planner, estimate.SampleEnv(e.planner), e.Stats, key, e.Rows)
	}
	return distinct
}

// column returns a reference to a column of the table, or nil if there are no statistics for it.
func (e *Estimator) column(column int) *expr.Column {
	if e.Stats == nil || column >= min(len(e.Stats.Columns), len(e.table.Columns)) {
		return nil
	}
	return expr.NewColumn(column, e.table.Columns[column].Type, "")
}

// valueSelectivity estimates the fraction of rows that have one of the values of v, on average. If the key is an
// expression, distinct is the number of its values, or 0 if that is unknown.
func (e *Estimator) valueSelectivity(column int, distinct float64, v *plan.KeyValues) float64 {
	c := e.column(column)
	switch {
	case distinct > 0:
		return 1 / distinct
	case c == nil && (normalize.HasOuterParam(v.Array) || slices.ContainsFunc(v.Exprs, normalize.HasOuterParam)),
		e.Optimistic && !v.Null && !v.Type.Is(datum.Bool):
		return min(normalize.DefaultRowsPerKey/e.Rows, defaultKeySelectivity)
	case c == nil:
		return defaultKeySelectivity
	}
	stats := &e.Stats.Columns[column]
	if v.Null {
		return stats.Nulls
	}
	average := (1 - stats.Nulls) / max(stats.Distinct, 1)
	if v.Array != nil || len(v.Exprs) > normalize.MaxEstimatedValues {
		return average
	}
	sum := 0.0
	for _, x := range v.Exprs {
		equal, err := expr.NewOperator("=", c, x)
		if err != nil {
			return average
		}
		sum += estimate.SampleSelectivity(e.planner, &logical.Table{Table: e.table}, e.Stats, []normalize.Condition{{Expr: equal}})
	}
	return sum / float64(len(v.Exprs))
}

// rangeSelectivity estimates the fraction of rows in a range of a key column. distinct is as for valueSelectivity.
func (e *Estimator) rangeSelectivity(column int, distinct float64, r *plan.Range) float64 {
	var conds []expr.Expr
	var sides normalize.RangeSides
	c, outer := e.column(column), false
	for i, b := range slices.Concat(r.Lower, r.Upper) {
		if b.NotNull {
			continue
		}
		op, side := ">=", normalize.LowerSide
		if i >= len(r.Lower) {
			op, side = "<=", normalize.UpperSide
			if len(r.Lower) > 0 && r.Lower[0].Expr == b.Expr && b.Pattern == plan.NoPattern { // see compareOrNear
				return e.valueSelectivity(column, distinct, &plan.KeyValues{Exprs: []expr.Expr{b.Expr}})
			}
		}
		sides, outer = sides|side, outer || normalize.HasOuterParam(b.Expr)
		if c != nil && b.Pattern == plan.NoPattern {
			if x, err := expr.NewOperator(op, c, b.Expr); err == nil {
				conds = append(conds, x)
			}
		}
	}
	if selectivity, known := e.sample(conds...); known {
		return selectivity
	}
	switch {
	case sides == normalize.BothSides && (outer || e.Optimistic || e.Stats != nil):
		return estimate.DefaultRangeSelectivity
	case sides == 0 && len(r.Upper) == 0:
		return 1
	case sides == 0 && c != nil:
		return 1 - e.Stats.Columns[column].Nulls
	}
	return defaultBoundSelectivity
}

// sample estimates the fraction of rows that satisfy conds. It returns 1 and false if there are no statistics, or if the
// conditions use values that are unknown.
func (e *Estimator) sample(conds ...expr.Expr) (selectivity float64, known bool) {
	params := slices.ContainsFunc(conds, expr.HasParams)
	if e.Stats == nil || len(conds) == 0 || params && e.generic {
		return 1, false
	}
	for _, c := range conds {
		if column, side := estimate.BoundedColumn(c); side != 0 && e.column(column) != nil {
			normalize.AssumeRange(e.planner, &e.Stats.Columns[column], c, side)
		}
	}
	list := make([]normalize.Condition, len(conds))
	for i, c := range conds {
		x, known, err := estimate.BindToSample(e.planner, e.Stats, 0, c)
		if err != nil || !known || expr.HasRoutine(x) {
			return 1, false
		}
		list[i].Expr = x
	}
	e.peeked = e.peeked || params
	return estimate.SampleSelectivity(e.planner, &logical.Table{Table: e.table}, e.Stats, list), true
}

// reviseLookup compares the lookup that was chosen without statistics, which may be nil, with the choice that the
// statistics suggest. It returns the latter only if that examines far fewer rows, because statistics are inexact.
func (e *Estimator) reviseLookup(guess *plan.IndexLookup, a *plan.Access, terms []expr.Expr) *plan.IndexLookup {
	const margin = 2
	rows := func(l *plan.IndexLookup) float64 {
		if l == nil {
			return e.keys(a, nil)
		}
		return e.Lookup(l)
	}
	if ReadsWholeIndex(guess) && rows(guess) >= rows(nil) {
		guess = nil
	}
	if best := bestLookup(e.planner, e, a, terms); margin*rows(best) < rows(guess) {
		return best
	}
	return guess
}

// sameIndexes reports whether two lookups, which may be nil, use the same indexes.
func sameIndexes(a, b *plan.IndexLookup) bool {
	if a == nil || b == nil {
		return a == b
	}
	return a.Index == b.Index && slices.EqualFunc(a.Or, b.Or, sameIndexes)
}
