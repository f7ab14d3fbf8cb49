package optimize

import (
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/internal/sql/expr/sqlfn"
	"github.com/ssmr/ssmr/planner/logical"
	"github.com/ssmr/ssmr/planner/plan"
	"github.com/ssmr/ssmr/planner/statistics"
)

// maxSampleWork limits the work of evaluating conditions on a sample, in the units of expr.Env.LimitWork.
const maxSampleWork = 1 << 20

// sampleSelectivity estimates the fraction of a table's rows that satisfy conds. Equalities are estimated from
// value frequencies. The other conditions are evaluated together on the sample rows, which accounts for correlation
// between columns.
func (p *Planner) sampleSelectivity(t *logical.Table, s *statistics.Table, conds []condition) float64 {
	env := &expr.Env{Env: sqlfn.Env{Interrupt: p.Folder.Interrupt}}
	env.LimitWork(maxSampleWork)
	selectivity := 1.0
	var tried []expr.Expr
	var list []expr.Expr
	var bounds []rangeSides // indexed by column
	for _, c := range conds {
		list = append(list, conjuncts(c.Expr)...)
	}
	for _, c := range list {
		x, known, err := p.bindToSample(s, t.Base, c)
		if err != nil {
			continue
		}
		if column, side := boundedColumn(x); side != 0 && column >= 0 && column < len(s.Columns) {
			p.assumeRange(&s.Columns[column], c, side)
		}
		if column, values := equalityColumn(x); column >= 0 && column < len(s.Columns) {
			p.assumeFrequency(&s.Columns[column], c)
			selectivity *= equalitySelectivity(env, s, column, values, x, known)
		} else if known {
			tried = append(tried, x)
		} else if test, ok := asComparison(x); ok && test.op == isNull && test.column() != nil && uint(test.column().Index) < uint(len(s.Columns)) {
			selectivity *= max(s.Columns[test.column().Index].Nulls, 1/max(s.Count, 1))
		} else if column, side := boundedColumn(x); side != 0 && column >= 0 && column < len(s.Columns) && s.Columns[column].Unknown {
			if bounds == nil {
				bounds = make([]rangeSides, len(s.Columns))
			}
			switch before := bounds[column]; {
			case before == 0:
				selectivity *= plan.Selectivity(x)
			case before == bothSides&^side:
				selectivity *= defaultRangeSelectivity / plan.Selectivity(x)
			}
			bounds[column] |= side
		} else {
			selectivity *= plan.Selectivity(x)
		}
	}
	if len(tried) == 0 || len(s.Rows) == 0 {
		return selectivity
	}
	pass, rows := 0.5, 0.0 // no match in the sample does not mean no match in the table
	for _, row := range s.Rows {
		env.Row = row
		all := true
		for _, x := range tried {
			ok, _, err := expr.EvalBool(x, env)
			if err != nil && p.checkCancelled() != nil {
				return selectivity
			}
			if all = ok && err == nil; !all {
				break
			}
		}
		if rows++; all {
			pass++
		}
	}
	return selectivity * min(pass/rows, 1)
}

// defaultRangeSelectivity is the assumed fraction of rows between a lower and an upper bound on a column whose
// values are not available, as under row security. Such ranges tend to be narrow. PostgreSQL assumes the same.
const defaultRangeSelectivity = 0.005

// rangeSides is a bit set of the ends of a range.
type rangeSides uint8

const (
	lowerSide rangeSides = 1 << iota
	upperSide
	bothSides = lowerSide | upperSide
)

// boundedColumn returns the column that x compares with a value, and the side on which the value bounds it. side is
// 0 if x is not such an inequality.
func boundedColumn(x expr.Expr) (column int, side rangeSides) {
	if c, ok := asComparison(x); ok && c.column() != nil {
		return c.column().Index, c.side()
	}
	return 0, 0
}

// bindToSample rewrites x to use table column positions and the current parameter values. known is true if the
// result can be evaluated on a sample row.
func (p *Planner) bindToSample(s *statistics.Table, base logical.ColumnID, x expr.Expr) (out expr.Expr, known bool, err error) {
	known = expr.VolatilityOf(x) == expr.Immutable && !expr.HasSubquery(x)
	out, err = expr.RewriteInterruptible(p.Folder.Interrupt, x, func(e expr.Expr) (expr.Expr, error) {
		switch e := e.(type) {
		case *expr.Column:
			known = known && e.Index >= base && e.Index-base < len(s.Columns) && !s.Columns[e.Index-base].Unknown
			return e.At(e.Index - base), nil
		case *expr.Param:
			if p.Peek != nil && !e.Outer {
				if v, ok := p.Peek(e); ok {
					return expr.NewConst(v, e.Typ), nil
				}
			}
			known = false
		}
		return e, nil
	})
	return out, known, err
}

// equalityColumn returns the column that x restricts to a list of values, and the number of values. column is -1 if
// x is not such a condition.
func equalityColumn(x expr.Expr) (column int, values float64) {
	c, ok := asComparison(x)
	if !ok || c.op != "=" || c.column() == nil {
		return -1, 0
	}
	return c.column().Index, valueEstimate(c.values, c.array)
}

// equalitySelectivity estimates the fraction of rows that satisfy x, which restricts a column to a list of values.
// The values argument is the length of that list. If the known argument is true, x can be evaluated at planning
// time, and is tested against the column's most common values.
func equalitySelectivity(env *expr.Env, s *statistics.Table, column int, values float64, x expr.Expr, known bool) float64 {
	c := &s.Columns[column]
	if !known {
		return min(1, values*(1-c.Nulls)/max(c.Distinct, 1))
	}
	selectivity := 0.0
	row := make([]datum.Datum, len(s.Columns))
	env.Row = row
	for _, v := range c.Common {
		row[column] = v.Value
		if ok, _, err := expr.EvalBool(x, env); ok && err == nil {
			selectivity += v.Share
			values--
		}
	}
	return min(1, selectivity+max(values, 0)*c.NonCommonFrequency())
}
