package normalize

import (
	"context"
	"math"
	"slices"

	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/planner/plans/logical"
	"github.com/ssmr/ssmr/planner/plans/optimize/core"
	"github.com/ssmr/ssmr/planner/plans/plan"
	"github.com/ssmr/ssmr/planner/plans/rule"
	"github.com/ssmr/ssmr/planner/plans/statistics"
)

// Wherever the best plan depends on parameter values, the optimizer states that as a condition and calls decide. See
// plan.Assumption.

const (
	maxAssumptions    = 128 // per statement
	MaxAssumptionSize = 256 // nodes
)

// Decide returns the outcome of a condition for this plan's parameter values, and records that the plan assumes it. The
// outcome is Undecided in a generic plan, and if the condition depends on anything but parameters.
func Decide(p *core.Planner, cond expr.Expr) plan.Outcome {
	if !IsDecidable(cond) {
		return plan.Undecided
	}
	if !expr.HasParams(cond) {
		return plan.OutcomeOf(cond, nil)
	}
	if i := slices.IndexFunc(p.Assumptions, func(a plan.Assumption) bool { return expr.Same(a.Cond, cond) }); i >= 0 {
		return p.Assumptions[i].Outcome
	}
	if len(p.Assumptions) == maxAssumptions || !p.Rules.Enabled(rule.PlanVariant) {
		return plan.Undecided
	}
	a := plan.Assumption{Cond: cond}
	if p.Values != nil {
		rule.PlanVariant.Record()
		a.Outcome = plan.OutcomeOf(cond, p.Values)
	}
	p.Assumptions = append(p.Assumptions, a)
	return a.Outcome
}

// IsDecidable reports whether the client's parameters alone determine the value of x.
func IsDecidable(x expr.Expr) bool {
	return expr.VolatilityOf(x) == expr.Immutable && !expr.NeedsSession(x) && isKnownAtStart(x)
}

// isKnownAtStart is like IsDecidable, but also accepts stable functions.
func isKnownAtStart(x expr.Expr) bool {
	if expr.HasColumns(x) || expr.VolatilityOf(x) == expr.Volatile || expr.HasRoutine(x) || expr.HasSubquery(x) || expr.HasVolatileSessionCall(x) ||
		expr.Size(x) > MaxAssumptionSize {
		return false
	}
	ok := true
	expr.Walk(x, func(x expr.Expr) bool {
		switch x := x.(type) {
		case *expr.Param:
			ok = ok && !x.Outer && x.Index < core.OuterParamBase
		case *expr.CaseTest:
			ok = false
		}
		return ok
	})
	return ok
}

// decideNull decides whether x is NULL. It looks through casts, which keep NULL but may depend on the session.
func decideNull(p *core.Planner, x expr.Expr) plan.Outcome {
	for x.Type().Kind() != datum.KindRecord { // IS NULL looks at the fields of a record
		cast, ok := x.(*expr.Cast)
		if ok && !IsDecidable(x) {
			x = cast.Arg
			continue
		}
		if test, err := expr.NewIsNull(x, false); err == nil {
			return Decide(p, test)
		}
		break
	}
	return plan.Undecided
}

// DecideOperator decides "x op value".
func DecideOperator(p *core.Planner, x expr.Expr, op string, value *expr.Const) plan.Outcome {
	if !expr.HasParams(x) {
		return plan.Undecided
	}
	test, err := expr.NewOperator(op, x, value)
	if err != nil {
		return plan.Undecided
	}
	return Decide(p, test)
}

// SimplifyCondition folds a condition that filters rows, and removes the parts that the parameter values rule out. The
// result may be false where the condition is NULL, and the reverse.
func SimplifyCondition(p *core.Planner, x expr.Expr) (expr.Expr, error) {
	x, err := rewriteBy(p, rule.DecideCondition, x, func(x expr.Expr) (expr.Expr, error) { return decideCondition(p, x) })
	if err == nil {
		x, err = p.Folder.Fold(x)
	}
	if err == nil {
		x, err = rewriteBy(p, rule.NormalizeCondition, x, func(x expr.Expr) (expr.Expr, error) { return normalize(p, x) })
	}
	if err == nil {
		x, err = rewriteBy(p, rule.ExpandRowKey, x, func(x expr.Expr) (expr.Expr, error) { return expandRowKeys(p, x) })
	}
	if err != nil {
		return nil, err
	}
	return p.Folder.Fold(x)
}

// rewriteBy applies a rewrite to x if its rule is enabled.
func rewriteBy(p *core.Planner, r rule.Rule, x expr.Expr, rewrite func(expr.Expr) (expr.Expr, error)) (expr.Expr, error) {
	if !p.Rules.Enabled(r) {
		return x, nil
	}
	out, err := rewrite(x)
	r.RecordIf(out != x)
	return out, err
}

func decideCondition(p *core.Planner, x expr.Expr) (expr.Expr, error) {
	x, err := chooseBranches(p, x)
	if err != nil {
		return nil, err
	}
	return decideTerms(p, x, false)
}

// decideTerms replaces the decidable terms of a condition with constants. negated is true below an odd number of NOTs,
// where NULL has the effect of true.
func decideTerms(p *core.Planner, x expr.Expr, negated bool) (expr.Expr, error) {
	if !expr.HasParams(x) {
		if _, ok := x.(*expr.IsDistinct); !ok {
			return x, nil
		}
	}
	decideArg := func(x expr.Expr) (expr.Expr, error) { return decideTerms(p, x, negated) }
	switch x := x.(type) {
	case *expr.And:
		return mapTerms(p, x, x.Args, decideArg, expr.NewAndInterruptible)
	case *expr.Or:
		return mapTerms(p, x, x.Args, decideArg, expr.NewOrInterruptible)
	case *expr.Not:
		arg, err := decideTerms(p, x.Arg, !negated)
		if err != nil || arg == x.Arg {
			return x, err
		}
		return expr.NewNot(arg)
	case *expr.IsDistinct:
		if x.Not && !negated && expr.HasColumns(x) {
			return decideNotDistinct(p, x)
		}
	}
	if or := caseAsOr(p, x); or != nil && !negated {
		return decideTerms(p, or, negated)
	}
	switch decideTerm(p, x) {
	case plan.IsTrue:
		return expr.NewBool(true), nil
	case plan.IsFalse:
		return expr.NewBool(false), nil
	case plan.IsNull:
		return expr.NewBool(negated), nil
	}
	return x, nil
}

func decideTerm(p *core.Planner, x expr.Expr) plan.Outcome {
	test, ok := x.(*expr.IsNull)
	if !ok || IsDecidable(x) {
		return Decide(p, x)
	}
	switch outcome := decideNull(p, test.Arg); {
	case outcome == plan.Undecided || !test.Not:
		return outcome
	case outcome == plan.IsTrue:
		return plan.IsFalse
	}
	return plan.IsTrue
}

// mapTerms applies change to the arguments of x, an AND or OR. It returns x itself if none of them changes.
func mapTerms(p *core.Planner, x expr.Expr, args []expr.Expr, change func(expr.Expr) (expr.Expr, error),
	build func(expr.Interrupter, []expr.Expr) (expr.Expr, error)) (expr.Expr, error) {
	var changed []expr.Expr
	for i, arg := range args {
		if err := p.CheckCancelled(); err != nil {
			return nil, err
		}
		term, err := change(arg)
		if err != nil {
			return nil, err
		}
		if term != arg {
			if changed == nil {
				changed = slices.Clone(args)
			}
			changed[i] = term
		}
	}
	if changed == nil {
		return x, nil
	}
	return build(p.Folder.Interrupt, changed)
}

// decideNotDistinct turns "column IS NOT DISTINCT FROM value" into IS NULL or an equality.
func decideNotDistinct(p *core.Planner, x *expr.IsDistinct) (expr.Expr, error) {
	column, value := x.Left, x.Right
	if !expr.HasColumns(column) {
		column, value = value, column
	}
	switch decideNull(p, value) {
	case plan.IsTrue:
		return expr.NewIsNull(column, false)
	case plan.IsFalse:
		return expr.NewOperator("=", x.Left, x.Right)
	}
	return x, nil
}

// caseAsOr returns the OR of the conditions of a CASE that is true if any of them holds and false otherwise, as in
// "CASE WHEN $1 IS NULL THEN 1 WHEN code = $1 THEN 1 ELSE 0 END = 1". It returns nil for any other expression.
func caseAsOr(p *core.Planner, x expr.Expr) expr.Expr {
	e, _ := x.(*expr.Case)
	if call, ok := x.(*expr.Call); ok && call.Op == "=" && len(call.Args) == 2 {
		if e, ok = call.Args[0].(*expr.Case); !ok {
			e, _ = call.Args[1].(*expr.Case)
		}
	}
	if e == nil || e.Operand != nil || !expr.HasColumns(e) {
		return nil
	}
	outcome := func(result expr.Expr) plan.Outcome {
		test, err := expr.Rewrite(x, func(x expr.Expr) (expr.Expr, error) {
			if x == expr.Expr(e) {
				return result, nil
			}
			return x, nil
		})
		if err != nil || expr.HasParams(test) {
			return plan.Undecided
		}
		return Decide(p, test)
	}
	if otherwise := outcome(e.Else); len(e.Whens) > MaxOrBranches || otherwise == plan.IsTrue || otherwise == plan.Undecided {
		return nil
	}
	conds := make([]expr.Expr, len(e.Whens))
	for i, w := range e.Whens {
		if conds[i] = w.Cond; outcome(w.Then) != plan.IsTrue || expr.HasSubquery(w.Cond) || !CannotFail(p, w.Cond, nil) { // an OR guards nothing
			return nil
		}
	}
	or, _ := expr.NewOr(conds...)
	return or
}

// chooseBranches replaces each CASE and COALESCE in x that reads columns with the branch that the parameter values select.
func chooseBranches(p *core.Planner, x expr.Expr) (expr.Expr, error) {
	if !expr.HasColumns(x) {
		return x, nil
	}
	return expr.RewriteInterruptible(p.Folder.Interrupt, x, func(e expr.Expr) (expr.Expr, error) {
		var chosen expr.Expr
		switch e := e.(type) {
		case *expr.Case:
			if expr.HasColumns(e) {
				chosen = chooseWhen(p, e)
			}
		case *expr.Coalesce:
			if expr.HasColumns(e) {
				chosen = chooseNotNull(p, e.Args)
			}
		}
		if chosen == nil || chosen.Type().OID != e.Type().OID || chosen.Type() != e.Type() && e.Type().Is(datum.Char) {
			return e, nil
		}
		return chosen, nil
	})
}

// chooseWhen returns the result expression that a CASE selects, or nil if that is not known.
func chooseWhen(p *core.Planner, e *expr.Case) expr.Expr {
	known := true
	for _, w := range e.Whens { // a generic plan must record all conditions, although the first is undecided
		cond := w.Cond
		if e.Operand != nil {
			cond = withOperand(cond, e.Operand)
		}
		if cond == nil || expr.HasColumns(cond) {
			return nil
		}
		switch decideTerm(p, cond) {
		case plan.Undecided:
			known = false
		case plan.IsTrue:
			if !known {
				return nil
			}
			return w.Then
		}
	}
	if !known {
		return nil
	}
	return e.Else
}

// withOperand returns the condition of a WHEN with the operand of its CASE filled in. It returns nil if the condition
// contains another CASE, which may have an operand of its own.
func withOperand(cond, operand expr.Expr) expr.Expr {
	nested := false
	cond, err := expr.Rewrite(cond, func(x expr.Expr) (expr.Expr, error) {
		switch x.(type) {
		case *expr.CaseTest:
			return operand, nil
		case *expr.Case, *expr.Domain:
			nested = true
		}
		return x, nil
	})
	if err != nil || nested {
		return nil
	}
	return cond
}

// chooseNotNull returns the argument that a COALESCE selects, or nil if that is not known.
func chooseNotNull(p *core.Planner, args []expr.Expr) expr.Expr {
	known := true
	for i, x := range args {
		outcome := plan.IsFalse
		if i < len(args)-1 {
			outcome = decideNull(p, x)
		}
		switch {
		case outcome == plan.IsFalse && known:
			return x
		case outcome == plan.IsFalse || expr.HasColumns(x):
			return nil
		}
		known = known && outcome == plan.IsTrue
	}
	return nil
}

// ChooseSortKeys returns q with the sort keys that the parameter values select, as in ORDER BY CASE WHEN $1 THEN a END.
func ChooseSortKeys(p *core.Planner, q *logical.Select) (*logical.Select, error) {
	computed := func(k logical.SortKey) bool { _, plain := k.Expr.(*expr.Column); return k.Expr != nil && !plain }
	if len(q.On) > 0 || q.Limit != nil && q.Limit.WithTies || !slices.ContainsFunc(q.Order, computed) || !p.Rules.Enabled(rule.DecideCondition) {
		return q, nil
	}
	out := *q
	out.Order = nil
	for _, k := range q.Order {
		if computed(k) {
			chosen, err := chooseBranches(p, k.Expr)
			if err != nil {
				return nil, err
			}
			if chosen != k.Expr && IsDecidable(chosen) { // the same for all rows
				continue
			}
			k.Expr = chosen
		}
		out.Order = append(out.Order, k)
	}
	return &out, nil
}

// IsShortArray reports whether x is an array, not NULL, whose elements may all be looked up at once. If that depends on
// parameters, so does the plan.
func IsShortArray(p *core.Planner, x expr.Expr) bool {
	const maxElements = 1000
	test, err := expr.NewFunction("cardinality", x)
	if err == nil {
		test, err = expr.NewOperator("<=", test, expr.NewConst(datum.NewInt(maxElements), datum.Int4))
	}
	return err == nil && Decide(p, test) == plan.IsTrue
}

// AssumeMagnitude makes the plan depend on whether x, the count or offset of a LIMIT, is small, moderate or large.
func AssumeMagnitude(p *core.Planner, x expr.Expr) {
	for _, bound := range []int64{100, 5000} {
		DecideOperator(p, x, "<=", expr.NewConst(datum.NewInt(bound), datum.Int8))
	}
}

// AssumeRange makes the plan depend on whether cond, which bounds a column on one side, leaves only its extreme values.
func AssumeRange(p *core.Planner, c *statistics.Column, cond expr.Expr, side RangeSides) {
	const tail = 25 // the extreme values are one in this many
	column, value := comparedColumn(cond)
	if column == nil || column.Typ.OID != c.Type || len(c.Bounds) <= tail {
		return
	}
	op, at := "<=", len(c.Bounds)/tail
	if side == LowerSide {
		op, at = ">=", len(c.Bounds)-1-at
	}
	DecideOperator(p, value, op, expr.NewConst(c.Bounds[at], column.Typ.WithMod(-1)))
}

// comparedColumn returns the operands of x if it compares a column with one value that has parameters.
func comparedColumn(x expr.Expr) (column *expr.Column, value expr.Expr) {
	if c, ok := AsComparison(x); ok && expr.HasParams(c.Value()) {
		return UnderlyingColumn(c.Operand), c.Value()
	}
	return nil, nil
}

// AssumeFrequency makes the plan depend on whether the values of cond include a dominant one of its column, if the
// frequencies of the column's values differ so much that no single estimate fits them all.
func AssumeFrequency(p *core.Planner, c *statistics.Column, cond expr.Expr) {
	const minShare, minSkew = 0.01, 10
	equality, _ := AsComparison(cond)
	column := UnderlyingColumn(equality.Operand)
	if column == nil || !expr.HasParams(cond) || column.Typ.OID != c.Type || len(c.Common) == 0 || len(equality.Values) > MaxEstimatedValues {
		return
	}
	highest, lowest := c.Common[0].Share, c.NonCommonFrequency()
	if lowest == 0 { // the sample has no other values, but the table may have a few
		lowest = min(c.Common[len(c.Common)-1].Share, 1.0/minSkew/minSkew/minSkew)
	}
	if highest < minShare || highest < minSkew*lowest {
		return
	}
	var dominant []expr.Expr
	for _, v := range c.Common {
		if v.Share >= math.Sqrt(highest*lowest) {
			dominant = append(dominant, expr.NewConst(v.Value, column.Typ.WithMod(-1)))
		}
	}
	if test, err := includesAny(equality, dominant); err == nil {
		Decide(p, test)
	}
}

// includesAny returns the condition that the values of an equality include one of the given constants.
func includesAny(equality Comparison, constants []expr.Expr) (_ expr.Expr, err error) {
	list := equality.Values
	test := func(x expr.Expr) (expr.Expr, error) { return expr.NewIn(context.Background(), x, constants, false) }
	if equality.Array != nil {
		list = constants
		test = func(x expr.Expr) (expr.Expr, error) { return expr.NewAnyAll(x, "=", equality.Array, false) }
	}
	terms := make([]expr.Expr, len(list))
	for i, x := range list {
		if terms[i], err = test(x); err != nil {
			return nil, err
		}
	}
	if len(terms) == 1 {
		return terms[0], nil
	}
	return expr.NewOr(terms...)
}

const (
	// DefaultArrayKeys is the assumed number of keys in an array whose value is unknown.
	DefaultArrayKeys = 10
	// DefaultRowsPerKey is the assumed number of rows that match one value from an outer row, if there are no
	// statistics. Tables are joined on selective columns.
	DefaultRowsPerKey = 10
	// MaxEstimatedValues is the length of the longest list whose values are estimated one by one.
	MaxEstimatedValues = 16
)
