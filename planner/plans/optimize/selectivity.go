package optimize

import (
	"cmp"
	"slices"

	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/internal/sql/expr/sqlfn"
	"github.com/ssmr/ssmr/planner/plans/logical"
	"github.com/ssmr/ssmr/planner/plans/plan"
	"github.com/ssmr/ssmr/planner/plans/statistics"
)

// maxSampleWork limits the work of evaluating conditions on a sample, in the units of expr.Env.LimitWork.
const maxSampleWork = 1 << 20

// sampleSelectivity estimates the fraction of a table's rows that satisfy conds. Equalities are estimated from
// value frequencies. The other conditions are evaluated together on the sample rows, which accounts for correlation
// between columns.
func (p *Planner) sampleSelectivity(t *logical.Table, s *statistics.Table, conds []condition) float64 {
	var terms []expr.Expr
	for _, c := range conds {
		terms = append(terms, conjuncts(c.Expr)...)
	}
	encoded, ok := memoKey(terms)
	if !ok {
		return p.estimateSelectivity(t, s, terms)
	}
	key := selectivityKey{s, t.Base, encoded}
	selectivity, known := p.memo.selectivities[key]
	if !known {
		selectivity = p.distortShare(p.estimateSelectivity(t, s, terms))
		remember(&p.memo.selectivities, key, selectivity)
	}
	return selectivity
}

// sampleEnv returns an environment for evaluating expressions on a sample, with a budget of maxSampleWork.
func (p *Planner) sampleEnv() *expr.Env {
	env := &expr.Env{Env: sqlfn.Env{Interrupt: p.Folder.Interrupt}}
	env.LimitWork(maxSampleWork)
	return env
}

// estimateSelectivity implements sampleSelectivity. It modifies list.
func (p *Planner) estimateSelectivity(t *logical.Table, s *statistics.Table, list []expr.Expr) float64 {
	env := p.sampleEnv()
	selectivity := 1.0
	var tried []expr.Expr
	var bounds []rangeSides // indexed by column
	for _, c := range withoutRedundantTerms(list) {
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
		} else if known && len(s.Rows) > 0 {
			tried = append(tried, x)
		} else if or, ok := c.(*expr.Or); ok && len(or.Args) <= maxOrBranches {
			sum := 0.0
			for _, branch := range or.Args {
				sum += p.sampleSelectivity(t, s, []condition{{Expr: branch}})
			}
			selectivity *= min(sum, 1)
		} else if test, ok := asComparison(x); ok && test.op == isNull && test.column() != nil && uint(test.column().Index) < uint(len(s.Columns)) {
			selectivity *= max(s.Columns[test.column().Index].Nulls, 1/max(s.Count, 1))
		} else if ok && test.op == "=" && test.column() == nil { // as in lower(email) = $1
			distinct := cmp.Or(p.distinctInSample(env, s, test.operand, s.Count), statistics.DefaultDistinct)
			selectivity *= min(valueEstimate(test.values, test.array)/distinct, 1)
		} else if column, side := boundedColumn(x); side != 0 && column >= 0 && column < len(s.Columns) {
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
	if len(tried) == 0 {
		return selectivity
	}
	terms := make([]*sampledTerm, len(tried))
	for i, x := range tried {
		terms[i] = p.sampledTerm(s, x)
	}
	if p.checkCancelled() != nil { // maxSampleWork bounds the loop
		return selectivity
	}
	matches := 0.0
	for row := range s.Rows {
		if !slices.ContainsFunc(terms, func(term *sampledTerm) bool { return !term.holds(env, row) }) {
			matches++
		}
	}
	share := min((matches+0.5)/float64(len(s.Rows)), 1) // no match in the sample does not mean no match in the table
	if matches == 0 {
		share = min(share, max(rareSelectivity(env, s, tried), 1/max(s.Count, 1)))
	}
	return selectivity * share
}

// distinctInSample estimates the number of distinct values of x in a table of the given size, by evaluating it on the sample.
// x uses table column positions. The result is 0 if x cannot be evaluated.
func (p *Planner) distinctInSample(env *expr.Env, s *statistics.Table, x expr.Expr, rows float64) float64 {
	const maxRows = 200
	x, known, err := p.bindToSample(s, 0, x)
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
		return max(distinct, rows/defaultRowsPerKey)
	}
	return distinct
}

// withoutRedundantTerms removes the terms that test only a column that another term fixes to one value. They hold for all of that
// term's rows or for none, so they must not lower its estimate. If several terms fix a column, the first one remains.
func withoutRedundantTerms(terms []expr.Expr) []expr.Expr {
	if len(terms) < 2 || len(terms) > maxComparedTerms {
		return terms
	}
	for i, fixing := range terms {
		column := constantColumn(fixing)
		for k, other := range terms {
			if column != nil && k != i && expr.HasColumns(other) && readsOnly(other, column) {
				terms[k] = nil
			}
		}
	}
	return slices.DeleteFunc(terms, func(x expr.Expr) bool { return x == nil })
}

// sampledTerm remembers the results of a condition for the rows of a sample. Planning estimates the same condition for every
// index and every join order, and a pattern or a function may be costly to evaluate.
type sampledTerm struct {
	stats    *statistics.Table
	cond     expr.Expr
	branches []*sampledTerm // if cond is a short OR
	results  []plan.Outcome // by row; Undecided until it has been evaluated
}

// maxSampledTerms limits the terms that a planner remembers.
const maxSampledTerms = 64

// sampledTerm returns the results of a condition from bindToSample.
func (p *Planner) sampledTerm(s *statistics.Table, cond expr.Expr) *sampledTerm {
	if at := slices.IndexFunc(p.memo.sampled, func(t *sampledTerm) bool { return t.stats == s && expr.Same(t.cond, cond) }); at >= 0 {
		return p.memo.sampled[at]
	}
	t := &sampledTerm{stats: s, cond: cond, results: make([]plan.Outcome, len(s.Rows))}
	if or, ok := cond.(*expr.Or); ok && len(or.Args) <= maxOrBranches {
		for _, x := range or.Args {
			t.branches = append(t.branches, p.sampledTerm(s, x))
		}
	}
	if len(p.memo.sampled) < maxSampledTerms {
		p.memo.sampled = append(p.memo.sampled, t)
	}
	return t
}

// holds reports whether the condition is true for a row of the sample. An error counts as false.
func (t *sampledTerm) holds(env *expr.Env, row int) bool {
	if t.branches != nil {
		return slices.ContainsFunc(t.branches, func(branch *sampledTerm) bool { return branch.holds(env, row) })
	}
	if t.results[row] == plan.Undecided {
		env.Row, t.results[row] = t.stats.Rows[row], plan.IsFalse
		if ok, _, err := expr.EvalBool(t.cond, env); ok && err == nil {
			t.results[row] = plan.IsTrue
		}
	}
	return t.results[row] == plan.IsTrue
}

// rareSelectivity estimates terms that are too selective for the sample rows, from the statistics of each column. It knows
// equalities, ranges with two ends, and disjunctions of these. The terms must be results of bindToSample that are known.
func rareSelectivity(env *expr.Env, s *statistics.Table, terms []expr.Expr) float64 {
	selectivity := 1.0
	ranges := map[int][bothSides]datum.Datum{} // the bounds of each column, indexed by side
	for _, x := range terms {
		if or, ok := x.(*expr.Or); ok {
			sum := 0.0
			for _, branch := range or.Args {
				sum += rareSelectivity(env, s, conjuncts(branch))
			}
			selectivity *= min(sum, 1)
			continue
		}
		if column, values := equalityColumn(x); column >= 0 {
			selectivity *= equalitySelectivity(env, s, column, values, x, true)
			continue
		}
		c, ok := asComparison(x)
		if !ok || c.column() == nil || c.side() == 0 {
			continue
		}
		bound, err := c.value().Eval(env)
		if err != nil {
			continue
		}
		column := c.column().Index
		bounds := ranges[column]
		bounds[c.side()] = bound
		ranges[column] = bounds
	}
	narrowest := 1.0
	for column, bounds := range ranges {
		narrowest = min(narrowest, s.Columns[column].NarrowRangeFraction(bounds[lowerSide], bounds[upperSide]))
	}
	return selectivity * narrowest
}

// defaultRangeSelectivity is the assumed fraction of rows between a lower and an upper bound, if these or the column's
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

// bindToSample rewrites x to use table column positions, the current parameter values and the current time. known is true if
// the result can be evaluated on a sample row.
//
// Other values of the session remain unknown, because sessions share plans. Stable functions use the default settings, which
// is exact enough for an estimate.
func (p *Planner) bindToSample(s *statistics.Table, base logical.ColumnID, x expr.Expr) (out expr.Expr, known bool, err error) {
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
			return p.withCurrentTime(e), nil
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
func (p *Planner) withCurrentTime(call *expr.Call) expr.Expr {
	if p.Now == nil || !call.Fn.Session || len(call.Args) > 0 || !call.Type().IsDateTime() {
		return call
	}
	if p.memo.now == 0 {
		p.memo.now = p.Now()
	}
	v, err := call.Eval(&expr.Env{Env: sqlfn.Env{Session: &sqlfn.Session{TransactionTime: p.memo.now, StatementTime: p.memo.now}}})
	if err != nil {
		return call
	}
	return expr.NewConst(v, call.Type())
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
