package optimize

import (
	"slices"

	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/planner/logical"
	"github.com/ssmr/ssmr/planner/plan"
	"github.com/ssmr/ssmr/planner/statistics"
)

// equalityJoinSelectivity estimates the fraction of row pairs that satisfy the equalities of e.
func (j *joinPlanner) equalityJoinSelectivity(e columnEquality) float64 {
	values := max(j.distinctValues(e.left, e.leftColumns), j.distinctValues(e.right, e.rightColumns))
	return 1 / max(values*j.repeatedSelectivity(e), 1)
}

// repeatedSelectivity estimates the equalities with values that both tables of a join have, as in a.tenant = 5 AND b.tenant = 5.
// Rows that match in the join satisfy either both or neither of these, so the estimate must count them only once. Two columns
// are assumed to agree if the join equates them, or if they have the same name.
func (j *joinPlanner) repeatedSelectivity(e columnEquality) float64 {
	p, left, right := j.planner, tableOf(e.left), tableOf(e.right)
	if left == nil || right == nil {
		return 1
	}
	onLeft := j.valueEqualities(e.left)
	if len(onLeft) == 0 {
		return 1
	}
	selectivity := 1.0
	for _, r := range j.valueEqualities(e.right) {
		for _, l := range onLeft {
			at := slices.Index(e.leftColumns, l.column)
			joined := at >= 0 && e.rightColumns[at] == r.column
			sameName := left.Table.Columns[l.column].Name == right.Table.Columns[r.column].Name
			if !joined && !sameName || !l.mayHaveSameValues(r.comparison) {
				continue
			}
			if joined {
				selectivity *= min(l.selectivity(p), r.selectivity(p))
			} else { // a guess, so prefer the smaller correction
				selectivity *= max(l.selectivity(p), r.selectivity(p))
			}
			break
		}
	}
	return selectivity
}

// valueEquality is a condition that restricts a column of a table with statistics to listed values.
type valueEquality struct {
	comparison
	cond   condition
	table  *logical.Table // its Base is that of the columns in cond
	column int            // position in the table
}

// valueEqualities returns such conditions of the table l, including those of its row security policies.
func (j *joinPlanner) valueEqualities(l *relationLeaf) (all []valueEquality) {
	const maxEqualities = 16 // bounds the pairs to compare
	t := tableOf(l)
	if j.planner.statistics(t.Table) == nil {
		return nil
	}
	add := func(conds []condition, of *logical.Table) {
		for _, cond := range conds {
			c, ok := asComparison(cond.Expr)
			if !ok || c.op != "=" || c.column() == nil || len(all) == maxEqualities {
				continue
			}
			if column := storedColumn(of, c.column()); column >= 0 {
				all = append(all, valueEquality{c, cond, of, column})
			}
		}
	}
	add(j.planner.securityConditions(t), &logical.Table{Table: t.Table})
	add(l.conds, t)
	return all
}

func (v valueEquality) selectivity(p *Planner) float64 {
	return p.sampleSelectivity(v.table, p.statistics(v.table.Table), []condition{v.cond})
}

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
