package optimize

import (
	"slices"

	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/planner/plans/logical"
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
func includesUniqueKey(l *relationLeaf, columns []int) bool {
	t := tableOf(l)
	return t != nil && coversUniqueKey(t.Table, columns)
}

// referencingValues is distinctValues for columns that are equated with a unique key of another table, as in
// c.tenant = p.tenant AND c.parent = p.id. Such columns depend on each other, so the product of their counts is far too high.
// The result is a lower bound.
func (j *joinPlanner) referencingValues(l *relationLeaf, columns []int) (values float64) {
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
				selectivity *= min(l.selectivity(j.planner), r.selectivity(j.planner))
				break
			}
			if l.name() == r.name() && l.first.op == "=" && r.first.op == "=" && l.first.mayHaveSameValues(r.first) {
				selectivity *= max(l.selectivity(j.planner), r.selectivity(j.planner)) // a guess, so prefer the smaller correction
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
	conds    []condition
	first    comparison // that of conds[0]
}

// restrictedColumns returns such columns of l if it is a table with statistics. Its row security policies count too.
func (j *joinPlanner) restrictedColumns(l *relationLeaf) (all []restrictedColumn) {
	t := tableOf(l)
	if t == nil || j.planner.statistics(t.Table) == nil {
		return nil
	}
	for _, cond := range j.planner.withSecurityConditions(t, l.conds) {
		c, ok := asComparison(cond.Expr)
		if !ok || c.op != "=" && c.side() == 0 || c.column() == nil {
			continue
		}
		position := storedColumn(t, c.column())
		switch at := slices.IndexFunc(all, func(r restrictedColumn) bool { return r.position == position }); {
		case at >= 0:
			all[at].conds = append(all[at].conds, cond)
		case position >= 0 && len(all) < maxComparedTerms:
			all = append(all, restrictedColumn{t, position, []condition{cond}, c})
		}
	}
	return all
}

func (r restrictedColumn) name() string { return r.table.Table.Columns[r.position].Name }

func (r restrictedColumn) selectivity(p *Planner) float64 {
	return p.sampleSelectivity(r.table, p.statistics(r.table.Table), r.conds)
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
		selectivity = min(selectivity, defaultRangeSelectivity)
	}
	return selectivity
}

// singleTableBranchSelectivity estimates a lower bound for the selectivity of a join condition that is an OR, and returns 0 for other
// conditions. A branch that tests only one table accepts a share of that table's filtered rows, regardless of their join partners.
// If the table's own conditions fix the tested column, as in p.id = 7 AND (p.id IN (7, 9) OR NOT t.private), the branch is assumed
// to hold; see withoutRedundantTerms.
func (j *joinPlanner) singleTableBranchSelectivity(x expr.Expr) (selectivity float64) {
	or, ok := x.(*expr.Or)
	if !ok || len(or.Args) > maxOrBranches {
		return 0
	}
	p := j.planner
	for _, arg := range or.Args {
		branch := j.condition(arg)
		if branch.relations.empty() {
			continue
		}
		l := j.leaves[branch.relations.first()]
		t := tableOf(l)
		if t == nil || !branch.relations.subsetOf(l.self) {
			continue
		}
		stats := p.statistics(t.Table)
		if stats == nil {
			continue
		}
		if rows := p.matchingRows(t, stats, l.conds); rows > 0 {
			selectivity = max(selectivity, p.matchingRows(t, stats, append(slices.Clip(l.conds), branch))/rows)
		}
	}
	return min(selectivity, 1)
}

// matchSelectivity estimates a join condition that matches a row with a few values or a range. known is false if x is
// not such a condition.
func (j *joinPlanner) matchSelectivity(x expr.Expr) (selectivity float64, known bool) {
	switch x := x.(type) {
	case *expr.Call:
		if e, ok := j.asColumnEquality(condition{Expr: x}); ok {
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
			return min(defaultArrayKeys/j.distinctValuesOf(x.Left), 1), true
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
			selectivity = defaultRangeSelectivity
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
	c := underlyingColumn(x)
	if c == nil || j.leafOf(c.Index) == nil {
		return statistics.DefaultDistinct
	}
	l, column := j.leafOf(c.Index), -1
	if t, ok := l.rel.(*logical.Table); ok && c.Index-t.Base < len(t.Table.Columns) {
		column = c.Index - t.Base
	}
	return max(j.distinctValues(l, []int{column}), 1)
}

// boundBothSides reports whether conds bound some column from below and from above by values of other columns.
func boundBothSides(conds []expr.Expr) bool {
	bounds := map[logical.ColumnID]rangeSides{}
	for _, x := range conds {
		call, ok := x.(*expr.Call)
		if !ok || len(call.Args) != 2 || !expr.HasColumns(call.Args[0]) || !expr.HasColumns(call.Args[1]) {
			continue
		}
		for i, op := range []string{call.Op, commuteOperator(call.Op)} {
			c := underlyingColumn(call.Args[i])
			switch {
			case c == nil:
				continue
			case op == ">" || op == ">=":
				bounds[c.Index] |= lowerSide
			case op == "<" || op == "<=":
				bounds[c.Index] |= upperSide
			}
			if bounds[c.Index] == bothSides {
				return true
			}
		}
	}
	return false
}
