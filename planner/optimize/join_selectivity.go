package optimize

import (
	"slices"

	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/planner/logical"
	"github.com/ssmr/ssmr/planner/plan"
	"github.com/ssmr/ssmr/planner/statistics"
)

// otherJoinSelectivity estimates the fraction of row pairs that satisfy join conditions other than plain equalities.
func (j *joinPlanner) otherJoinSelectivity(conds []expr.Expr) float64 {
	selectivity := 1.0
	for _, x := range conds {
		s, known := j.matchSelectivity(x)
		if !known {
			s = plan.Selectivity(x)
		}
		selectivity *= s
	}
	if boundBothSides(conds) {
		selectivity = min(selectivity, defaultRangeSelectivity)
	}
	return selectivity
}

// matchSelectivity estimates a join condition that matches a row with a few values or a range. known is false if x is
// not such a condition.
func (j *joinPlanner) matchSelectivity(x expr.Expr) (selectivity float64, known bool) {
	switch x := x.(type) {
	case *expr.Call:
		if e, ok := j.asColumnEquality(condition{Expr: x}); ok {
			return 1 / max(j.distinctValues(e.left, e.leftColumns), j.distinctValues(e.right, e.rightColumns), 1), true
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
