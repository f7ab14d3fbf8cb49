package search

import (
	"slices"

	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/planner/plans/logical"
	"github.com/ssmr/ssmr/planner/plans/optimize/core"
	"github.com/ssmr/ssmr/planner/plans/optimize/estimate"
	"github.com/ssmr/ssmr/planner/plans/optimize/normalize"
	"github.com/ssmr/ssmr/planner/plans/optimize/transform"
	"github.com/ssmr/ssmr/planner/plans/plan"
	"github.com/ssmr/ssmr/planner/plans/statistics"
)

// equalityJoinSelectivity estimates the fraction of row pairs that satisfy the equalities of e.
func (j *joinPlanner) equalityJoinSelectivity(e columnEquality) float64 {
	left, right := j.distinctValues(e.left, e.leftColumns), j.distinctValues(e.right, e.rightColumns)
	switch {
	case left > right && includesUniqueKey(e.right, e.rightColumns):
		left = j.referencingValues(e.left, e.leftColumns)
	case right > left && includesUniqueKey(e.left, e.leftColumns):
		right = j.referencingValues(e.right, e.rightColumns)
	}
	return 1 / max(max(left, right)*j.repeatedSelectivity(e), 1)
}

// includesUniqueKey reports whether l is a table, and the columns include one of its unique keys.
func includesUniqueKey(l *transform.Leaf, columns []int) bool {
	t := transform.TableOf(l)
	return t != nil && estimate.CoversUniqueKey(t.Table, columns)
}

// referencingValues is distinctValues for columns that are equated with a unique key of another table, as in
// c.tenant = p.tenant AND c.parent = p.id. Such columns depend on each other, so the product of their counts is far too high.
// The result is a lower bound.
func (j *joinPlanner) referencingValues(l *transform.Leaf, columns []int) (values float64) {
	if includesUniqueKey(l, columns) {
		return j.distinctValues(l, columns)
	}
	for i := range columns {
		values = max(values, j.distinctValues(l, columns[i:i+1]))
	}
	return values
}

// repeatedSelectivity estimates the conditions that both tables of a join have, as in a.tenant = 5 AND b.tenant = 5. Rows that
// match in the join satisfy either both or neither of these, so the estimate must count them only once. Two columns are assumed
// to agree if the join equates them, or if they have the same name and are compared with the same values.
func (j *joinPlanner) repeatedSelectivity(e columnEquality) float64 {
	onLeft := j.restrictedColumns(e.left)
	if len(onLeft) == 0 {
		return 1
	}
	selectivity := 1.0
	for _, r := range j.restrictedColumns(e.right) {
		for _, l := range onLeft {
			if at := slices.Index(e.leftColumns, l.position); at >= 0 && e.rightColumns[at] == r.position {
				selectivity *= min(l.selectivity(j.Planner), r.selectivity(j.Planner))
				break
			}
			if l.name() == r.name() && l.first.Op == "=" && r.first.Op == "=" && l.first.MayHaveSameValues(r.first) {
				selectivity *= max(l.selectivity(j.Planner), r.selectivity(j.Planner)) // a guess, so prefer the smaller correction
				break
			}
		}
	}
	return selectivity
}

// restrictedColumn holds the conditions that compare one column of a table with listed values or with bounds.
type restrictedColumn struct {
	table    *logical.Table
	position int
	conds    []normalize.Condition
	first    normalize.Comparison // that of conds[0]
}

// restrictedColumns returns such columns of l if it is a table with statistics. Its row security policies count too.
func (j *joinPlanner) restrictedColumns(l *transform.Leaf) (all []restrictedColumn) {
	t := transform.TableOf(l)
	if t == nil || estimate.Statistics(j.Planner, t.Table) == nil {
		return nil
	}
	for _, cond := range estimate.WithSecurityConditions(j.Planner, t, l.Conds) {
		c, ok := normalize.AsComparison(cond.Expr)
		if !ok || c.Op != "=" && c.Side() == 0 || c.Column() == nil {
			continue
		}
		position := transform.StoredColumn(t, c.Column())
		switch at := slices.IndexFunc(all, func(r restrictedColumn) bool { return r.position == position }); {
		case at >= 0:
			all[at].conds = append(all[at].conds, cond)
		case position >= 0 && len(all) < normalize.MaxComparedTerms:
			all = append(all, restrictedColumn{t, position, []normalize.Condition{cond}, c})
		}
	}
	return all
}

func (r restrictedColumn) name() string { return r.table.Table.Columns[r.position].Name }

func (r restrictedColumn) selectivity(p *core.Planner) float64 {
	return estimate.SampleSelectivity(p, r.table, estimate.Statistics(p, r.table.Table), r.conds)
}

// otherJoinSelectivity estimates the fraction of row pairs that satisfy join conditions other than plain equalities.
func (j *joinPlanner) otherJoinSelectivity(conds []expr.Expr) float64 {
	selectivity := 1.0
	for _, x := range conds {
		s, known := j.matchSelectivity(x)
		if !known {
			s = max(plan.Selectivity(x), j.singleTableBranchSelectivity(x))
		}
		selectivity *= s
	}
	if boundBothSides(conds) {
		selectivity = min(selectivity, estimate.DefaultRangeSelectivity)
	}
	return selectivity
}

// singleTableBranchSelectivity estimates a lower bound for the selectivity of a join condition that is an OR, and returns 0 for other
// conditions. A branch that tests only one table accepts a share of that table's filtered rows, regardless of their join partners.
// If the table's own conditions fix the tested column, as in p.id = 7 AND (p.id IN (7, 9) OR NOT t.private), the branch is assumed
// to hold; see estimate.withoutRedundantTerms.
func (j *joinPlanner) singleTableBranchSelectivity(x expr.Expr) (selectivity float64) {
	or, ok := x.(*expr.Or)
	if !ok || len(or.Args) > normalize.MaxOrBranches {
		return 0
	}
	p := j.Planner
	for _, arg := range or.Args {
		branch := j.Condition(arg)
		if branch.Relations.Empty() {
			continue
		}
		l := j.Leaves[branch.Relations.First()]
		t := transform.TableOf(l)
		if t == nil || !branch.Relations.SubsetOf(l.Self) {
			continue
		}
		stats := estimate.Statistics(p, t.Table)
		if stats == nil {
			continue
		}
		if rows := estimate.MatchingRows(p, t, stats, l.Conds); rows > 0 {
			selectivity = max(selectivity, estimate.MatchingRows(p, t, stats, append(slices.Clip(l.Conds), branch))/rows)
		}
	}
	return min(selectivity, 1)
}

// matchSelectivity estimates a join condition that matches a row with a few values or a range. known is false if x is
// not such a condition.
func (j *joinPlanner) matchSelectivity(x expr.Expr) (selectivity float64, known bool) {
	switch x := x.(type) {
	case *expr.Call:
		if e, ok := j.asColumnEquality(normalize.Condition{Expr: x}); ok {
			return j.equalityJoinSelectivity(e), true
		}
		if slices.Contains([]string{"@>", "<@", "&&", "@@", "?"}, x.Op) && len(x.Args) == 2 && expr.HasColumns(x.Args[0]) && expr.HasColumns(x.Args[1]) {
			return 1.0 / statistics.DefaultDistinct, true
		}
	case *expr.In:
		if !x.Not && slices.ContainsFunc(x.List, expr.HasColumns) {
			return min(float64(len(x.List))/j.distinctValuesOf(x.Left), 1), true
		}
	case *expr.AnyAll:
		if !x.All && x.Op == "=" && expr.HasColumns(x.Array) {
			return min(normalize.DefaultArrayKeys/j.distinctValuesOf(x.Left), 1), true
		}
	case *expr.Or:
		for _, branch := range x.Args {
			s, ok := j.matchSelectivity(branch)
			if !ok {
				return 0, false
			}
			selectivity += s
		}
		return min(selectivity, 1), true
	case *expr.And:
		selectivity = 1
		if known = boundBothSides(x.Args); known {
			selectivity = estimate.DefaultRangeSelectivity
		}
		for _, term := range x.Args {
			if s, ok := j.matchSelectivity(term); ok {
				selectivity, known = min(selectivity, s), true
			}
		}
	}
	return selectivity, known
}

// distinctValuesOf estimates the number of distinct values of an expression.
func (j *joinPlanner) distinctValuesOf(x expr.Expr) float64 {
	c := normalize.UnderlyingColumn(x)
	if c == nil || j.LeafOf(c.Index) == nil {
		return statistics.DefaultDistinct
	}
	l, column := j.LeafOf(c.Index), -1
	if t, ok := l.Rel.(*logical.Table); ok && c.Index-t.Base < len(t.Table.Columns) {
		column = c.Index - t.Base
	}
	return max(j.distinctValues(l, []int{column}), 1)
}

// boundBothSides reports whether conds bound some column from below and from above by values of other columns.
func boundBothSides(conds []expr.Expr) bool {
	bounds := map[logical.ColumnID]normalize.RangeSides{}
	for _, x := range conds {
		call, ok := x.(*expr.Call)
		if !ok || len(call.Args) != 2 || !expr.HasColumns(call.Args[0]) || !expr.HasColumns(call.Args[1]) {
			continue
		}
		for i, op := range []string{call.Op, normalize.CommuteOperator(call.Op)} {
			c := normalize.UnderlyingColumn(call.Args[i])
			switch {
			case c == nil:
				continue
			case op == ">" || op == ">=":
				bounds[c.Index] |= normalize.LowerSide
			case op == "<" || op == "<=":
				bounds[c.Index] |= normalize.UpperSide
			}
			if bounds[c.Index] == normalize.BothSides {
				return true
			}
		}
	}
	return false
}
