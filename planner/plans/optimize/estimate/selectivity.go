package estimate

import (
	"cmp"
	"slices"

	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/internal/sql/expr/sqlfn"
	"github.com/ssmr/ssmr/planner/plans/logical"
	"github.com/ssmr/ssmr/planner/plans/optimize/core"
	"github.com/ssmr/ssmr/planner/plans/optimize/normalize"
	"github.com/ssmr/ssmr/planner/plans/plan"
	"github.com/ssmr/ssmr/planner/plans/statistics"
)

// maxSampleWork limits the work of evaluating conditions on a sample, in the units of expr.Env.LimitWork.
const maxSampleWork = 1 << 20

// SampleSelectivity estimates the fraction of a table's rows that satisfy conds. Equalities are estimated from
// value frequencies. The other conditions are evaluated together on the sample rows, which accounts for correlation
// between columns.
func SampleSelectivity(p *core.Planner, t *logical.Table, s *statistics.Table, conds []normalize.Condition) float64 {
	var terms []expr.Expr
	for _, c := range conds {
		terms = append(terms, normalize.Conjuncts(c.Expr)...)
	}
	encoded, ok := MemoKey(terms)
	if !ok {
		return estimateSelectivity(p, t, s, terms)
	}
	key := core.SelectivityKey{Stats: s, Base: t.Base, Terms: encoded}
	selectivity, known := p.Memo.Selectivities[key]
	if !known {
		selectivity = DistortShare(p, estimateSelectivity(p, t, s, terms))
		core.Remember(&p.Memo.Selectivities, key, selectivity)
	}
	return selectivity
}

// SampleEnv returns an environment for evaluating expressions on a sample, with a budget of maxSampleWork.
func SampleEnv(p *core.Planner) *expr.Env {
	env := &expr.Env{Env: sqlfn.Env{Interrupt: p.Folder.Interrupt}}
	env.LimitWork(maxSampleWork)
	return env
}

// estimateSelectivity implements SampleSelectivity. It modifies list.
func estimateSelectivity(p *core.Planner, t *logical.Table, s *statistics.Table, list []expr.Expr) float64 {
	env := SampleEnv(p)
	selectivity := 1.0
	var tried []expr.Expr
	var bounds []normalize.RangeSides // indexed by column
	for _, c := range withoutRedundantTerms(list) {
		x, known, err := BindToSample(p, s, t.Base, c)
		if err != nil {
			continue
		}
		if column, side := BoundedColumn(x); side != 0 && column >= 0 && column < len(s.Columns) {
			normalize.AssumeRange(p, &s.Columns[column], c, side)
		}
		if column, values := EqualityColumn(x); column >= 0 && column < len(s.Columns) {
			normalize.AssumeFrequency(p, &s.Columns[column], c)
			selectivity *= equalitySelectivity(env, s, column, values, x, known)
		} else if known && len(s.Rows) > 0 {
			tried = append(tried, x)
		} else if or, ok := c.(*expr.Or); ok && len(or.Args) <= normalize.MaxOrBranches {
			sum := 0.0
			for _, branch := range or.Args {
				sum += SampleSelectivity(p, t, s, []normalize.Condition{{Expr: branch}})
			}
			selectivity *= min(sum, 1)
		} else if test, ok := normalize.AsComparison(x); ok && test.Op == normalize.IsNull && test.Column() != nil && uint(test.Column().Index) < uint(len(s.Columns)) {
			selectivity *= max(s.Columns[test.Column().Index].Nulls, 1/max(s.Count, 1))
		} else if ok && test.Op == "=" && test.Column() == nil { // as in lower(email) = $1
			distinct := cmp.Or(DistinctInSample(p, env, s, test.Operand, s.Count), statistics.DefaultDistinct)
			selectivity *= min(ValueEstimate(test.Values, test.Array)/distinct, 1)
		} else if column, side := BoundedColumn(x); side != 0 && column >= 0 && column < len(s.Columns) {
			if bounds == nil {
				bounds = make([]normalize.RangeSides, len(s.Columns))
			}
			switch before := bounds[column]; {
			case before == 0:
				selectivity *= plan.Selectivity(x)
			case before == normalize.BothSides&^side:
				selectivity *= DefaultRangeSelectivity / plan.Selectivity(x)
			}
			bounds[column] |= side
		} else {
			selectivity *= plan.Selectivity(x)
		}
	}
	if len(tried) == 0 {
		return selectivity
	}
	terms := make([]*core.SampledTerm, len(tried))
	for i, x := range tried {
		terms[i] = sampledTerm(p, s, x)
	}
	if p.CheckCancelled() != nil { // maxSampleWork bounds the loop
		return selectivity
	}
	matches := 0.0
	for row := range s.Rows {
		if !slices.ContainsFunc(terms, func(term *core.SampledTerm) bool { return !holds(term, env, row) }) {
			matches++
		}
	}
	share := min((matches+0.5)/float64(len(s.Rows)), 1) // no match in the sample does not mean no match in the table
	if matches == 0 {
		share = min(share, max(rareSelectivity(env, s, tried), 1/max(s.Count, 1)))
	}
	return selectivity * share
}

// DistinctInSample estimates the number of distinct values of x in a table of the given size, by evaluating it on the sample.
// x uses table column positions. The result is 0 if x cannot be evaluated.
func DistinctInSample(p *core.Planner, env *expr.Env, s *statistics.Table, x expr.Expr, rows float64) float64 {
	const maxRows = 200
	x, known, err := BindToSample(p, s, 0, x)
	if err != nil || !known || expr.HasRoutine(x) {
		return 0
	}
	seen, tried := map[uint64]bool{}, 0.0
	for i := 0; i < len(s.Rows); i += len(s.Rows)/maxRows + 1 {
		env.Row = s.Rows[i]
		if v, err := x.Eval(env); err == nil && !v.IsNull() {
			seen[datum.Hash(0, v)] = true
			tried++
		}
	}
	distinct := float64(len(seen))
	if distinct > 0.9*tried { // few repeats: the table has many more values
		return max(distinct, rows/normalize.DefaultRowsPerKey)
	}
	return distinct
}

// withoutRedundantTerms removes the terms that test only a column that another term fixes to one value. They hold for all of that
// term's rows or for none, so they must not lower its estimate. If several terms fix a column, the first one remains.
func withoutRedundantTerms(terms []expr.Expr) []expr.Expr {
	if len(terms) < 2 || len(terms) > normalize.MaxComparedTerms {
		return terms
	}
	for i, fixing := range terms {
		column := normalize.ConstantColumn(fixing)
		for k, other := range terms {
			if column != nil && k != i && expr.HasColumns(other) && normalize.ReadsOnly(other, column) {
				terms[k] = nil
			}
		}
	}
	return slices.DeleteFunc(terms, func(x expr.Expr) bool { return x == nil })
}

// maxSampledTerms limits the terms that a planner remembers.
const maxSampledTerms = 64

// sampledTerm returns the results of a condition from BindToSample.
func sampledTerm(p *core.Planner, s *statistics.Table, cond expr.Expr) *core.SampledTerm {
	if at := slices.IndexFunc(p.Memo.Sampled, func(t *core.SampledTerm) bool { return t.Stats == s && expr.Same(t.Cond, cond) }); at >= 0 {
		return p.Memo.Sampled[at]
	}
	t := &core.SampledTerm{Stats: s, Cond: cond, Results: make([]plan.Outcome, len(s.Rows))}
	if or, ok := cond.(*expr.Or); ok && len(or.Args) <= normalize.MaxOrBranches {
		for _, x := range or.Args {
			t.Branches = append(t.Branches, sampledTerm(p, s, x))
		}
	}
	if len(p.Memo.Sampled) < maxSampledTerms {
		p.Memo.Sampled = append(p.Memo.Sampled, t)
	}
	return t
}

// holds reports whether the condition is true for a row of the sample. An error counts as false.
func holds(t *core.SampledTerm, env *expr.Env, row int) bool {
	if t.Branches != nil {
		return slices.ContainsFunc(t.Branches, func(branch *core.SampledTerm) bool { return holds(branch, env, row) })
	}
	if t.Results[row] == plan.Undecided {
		env.Row, t.Results[row] = t.Stats.Rows[row], plan.IsFalse
		if ok, _, err := expr.EvalBool(t.Cond, env); ok && err == nil {
			t.Results[row] = plan.IsTrue
		}
	}
	return t.Results[row] == plan.IsTrue
}

// rareSelectivity estimates terms that are too selective for the sample rows, from the statistics of each column. It knows
// equalities, ranges with two ends, and disjunctions of these. The terms must be results of BindToSample that are known.
func rareSelectivity(env *expr.Env, s *statistics.Table, terms []expr.Expr) float64 {
	selectivity := 1.0
	ranges := map[int][normalize.BothSides]datum.Datum{} // the bounds of each column, indexed by side
	for _, x := range terms {
		if or, ok := x.(*expr.Or); ok {
			sum := 0.0
			for _, branch := range or.Args {
				sum += rareSelectivity(env, s, normalize.Conjuncts(branch))
			}
			selectivity *= min(sum, 1)
			continue
		}
		if column, values := EqualityColumn(x); column >= 0 {
			selectivity *= equalitySelectivity(env, s, column, values, x, true)
			continue
		}
		c, ok := normalize.AsComparison(x)
		if !ok || c.Column() == nil || c.Side() == 0 {
			continue
		}
		bound, err := c.Value().Eval(env)
		if err != nil {
			continue
		}
		column := c.Column().Index
		bounds := ranges[column]
		bounds[c.Side()] = bound
		ranges[column] = bounds
	}
	narrowest := 1.0
	for column, bounds := range ranges {
		narrowest = min(narrowest, s.Columns[column].NarrowRangeFraction(bounds[normalize.LowerSide], bounds[normalize.UpperSide]))
	}
	return selectivity * narrowest
}

// DefaultRangeSelectivity is the assumed fraction of rows between a lower and an upper bound, if these or the column's
// values are not available, as under row security. Such ranges tend to be narrow. PostgreSQL assumes the same.
const DefaultRangeSelectivity = 0.005

// BoundedColumn returns the column that x compares with a value, and the side on which the value bounds it. side is
// 0 if x is not such an inequality.
func BoundedColumn(x expr.Expr) (column int, side normalize.RangeSides) {
	if c, ok := normalize.AsComparison(x); ok && c.Column() != nil {
		return c.Column().Index, c.Side()
	}
	return 0, 0
}

// BindToSample rewrites x to use table column positions, the current parameter values and the current time. known is true if
// the result can be evaluated on a sample row.
//
// Other values of the session remain unknown, because sessions share plans. Stable functions use the default settings, which
// is exact enough for an estimate.
func BindToSample(p *core.Planner, s *statistics.Table, base logical.ColumnID, x expr.Expr) (out expr.Expr, known bool, err error) {
	known = !expr.HasSubquery(x)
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
		case *expr.Call:
			return withCurrentTime(p, e), nil
		}
		return e, nil
	})
	if err != nil {
		return nil, false, err
	}
	switch expr.VolatilityOf(out) {
	case expr.Immutable:
		return out, known, nil
	case expr.Stable:
		return out, known && !expr.NeedsSession(out) && !expr.HasRoutine(out), nil
	}
	return out, false, nil
}

// withCurrentTime returns the result of a call such as now() or current_date, and any other call as it is.
func withCurrentTime(p *core.Planner, call *expr.Call) expr.Expr {
	if p.Now == nil || !call.Fn.Session || len(call.Args) > 0 || !call.Type().IsDateTime() {
		return call
	}
	if p.Memo.Now == 0 {
		p.Memo.Now = p.Now()
	}
	v, err := call.Eval(&expr.Env{Env: sqlfn.Env{Session: &sqlfn.Session{TransactionTime: p.Memo.Now, StatementTime: p.Memo.Now}}})
	if err != nil {
		return call
	}
	return expr.NewConst(v, call.Type())
}

// EqualityColumn returns the column that x restricts to a list of values, and the number of values. column is -1 if
// x is not such a condition.
func EqualityColumn(x expr.Expr) (column int, values float64) {
	c, ok := normalize.AsComparison(x)
	if !ok || c.Op != "=" || c.Column() == nil {
		return -1, 0
	}
	return c.Column().Index, ValueEstimate(c.Values, c.Array)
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

// ValueEstimate returns the number of values in a list or, if it is not nil, in an array.
func ValueEstimate(list []expr.Expr, array expr.Expr) float64 {
	if array == nil {
		return float64(len(list))
	}
	if c, ok := array.(*expr.Const); ok && c.Value.Kind() == datum.KindArray {
		return float64(len(c.Value.Array().Elems))
	}
	return normalize.DefaultArrayKeys
}
