package optimize

import (
	"context"
	"math"
	"slices"

	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/planner/plans/logical"
	"github.com/ssmr/ssmr/planner/plans/plan"
	"github.com/ssmr/ssmr/planner/plans/rule"
	"github.com/ssmr/ssmr/planner/plans/statistics"
)

// Wherever the best plan depends on parameter values, the optimizer states that as a condition and calls decide. See
// plan.Assumption.

const (
	maxAssumptions    = 128 // per statement
	maxAssumptionSize = 256 // nodes
)

// decide returns the outcome of a condition for this plan's parameter values, and records that the plan assumes it. The
// outcome is Undecided in a generic plan, and if the condition depends on anything but parameters.
func (p *Planner) decide(cond expr.Expr) plan.Outcome {
	if !isDecidable(cond) {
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

// isDecidable reports whether the client's parameters alone determine the value of x.
func isDecidable(x expr.Expr) bool {
	return expr.VolatilityOf(x) == expr.Immutable && !expr.NeedsSession(x) && isKnownAtStart(x)
}

// isKnownAtStart is like isDecidable, but also accepts stable functions.
func isKnownAtStart(x expr.Expr) bool {
	if expr.HasColumns(x) || expr.VolatilityOf(x) == expr.Volatile || expr.HasRoutine(x) || expr.HasSubquery(x) || expr.HasVolatileSessionCall(x) ||
		expr.Size(x) > maxAssumptionSize {
		return false
	}
	ok := true
	expr.Walk(x, func(x expr.Expr) bool {
		switch x := x.(type) {
		case *expr.Param:
			ok = ok && !x.Outer && x.Index < outerParamBase
		case *expr.CaseTest:
			ok = false
		}
		return ok
	})
	return ok
}

// decideNull decides whether x is NULL. It looks through casts, which keep NULL but may depend on the session.
func (p *Planner) decideNull(x expr.Expr) plan.Outcome {
	for x.Type().Kind() != datum.KindRecord { // IS NULL looks at the fields of a record
		cast, ok := x.(*expr.Cast)
		if ok && !isDecidable(x) {
			x = cast.Arg
			continue
		}
		if test, err := expr.NewIsNull(x, false); err == nil {
			return p.decide(test)
		}
		break
	}
	return plan.Undecided
}

// decideOperator decides "x op value".
func (p *Planner) decideOperator(x expr.Expr, op string, value *expr.Const) plan.Outcome {
	if !expr.HasParams(x) {
		return plan.Undecided
	}
	test, err := expr.NewOperator(op, x, value)
	if err != nil {
		return plan.Undecided
	}
	return p.decide(test)
}

// simplifyCondition folds a condition that filters rows, and removes the parts that the parameter values rule out. The
// result may be false where the condition is NULL, and the reverse.
func (p *Planner) simplifyCondition(x expr.Expr) (expr.Expr, error) {
	x, err := p.rewriteBy(rule.DecideCondition, x, p.decideCondition)
	if err == nil {
		x, err = p.Folder.Fold(x)
	}
	if err == nil {
		x, err = p.rewriteBy(rule.NormalizeCondition, x, p.normalize)
	}
	if err == nil {
		x, err = p.rewriteBy(rule.ExpandRowKey, x, p.expandRowKeys)
	}
	if err != nil {
		return nil, err
	}
	return p.Folder.Fold(x)
}

// rewriteBy applies a rewrite to x if its rule is enabled.
func (p *Planner) rewriteBy(r rule.Rule, x expr.Expr, rewrite func(expr.Expr) (expr.Expr, error)) (expr.Expr, error) {
	if !p.Rules.Enabled(r) {
		return x, nil
	}
	out, err := rewrite(x)
	r.RecordIf(out != x)
	return out, err
}

func (p *Planner) decideCondition(x expr.Expr) (expr.Expr, error) {
	x, err := p.chooseBranches(x)
	if err != nil {
		return nil, err
	}
	return p.decideTerms(x, false)
}

// decideTerms replaces the decidable terms of a condition with constants. negated is true below an odd number of NOTs,
// where NULL has the effect of true.
func (p *Planner) decideTerms(x expr.Expr, negated bool) (expr.Expr, error) {
	if !expr.HasParams(x) {
		if _, ok := x.(*expr.IsDistinct); !ok {
			return x, nil
		}
	}
	decideArg := func(x expr.Expr) (expr.Expr, error) { return p.decideTerms(x, negated) }
	switch x := x.(type) {
	case *expr.And:
		return p.mapTerms(x, x.Args, decideArg, expr.NewAndInterruptible)
	case *expr.Or:
		return p.mapTerms(x, x.Args, decideArg, expr.NewOrInterruptible)
	case *expr.Not:
		arg, err := p.decideTerms(x.Arg, !negated)
		if err != nil || arg == x.Arg {
			return x, err
		}
		return expr.NewNot(arg)
	case *expr.IsDistinct:
		if x.Not && !negated && expr.HasColumns(x) {
			return p.decideNotDistinct(x)
		}
	}
	if or := p.caseAsOr(x); or != nil && !negated {
		return p.decideTerms(or, negated)
	}
	switch p.decideTerm(x) {
	case plan.IsTrue:
		return expr.NewBool(true), nil
	case plan.IsFalse:
		return expr.NewBool(false), nil
	case plan.IsNull:
		return expr.NewBool(negated), nil
	}
	return x, nil
}

func (p *Planner) decideTerm(x expr.Expr) plan.Outcome {
	test, ok := x.(*expr.IsNull)
	if !ok || isDecidable(x) {
		return p.decide(x)
	}
	switch outcome := p.decideNull(test.Arg); {
	case outcome == plan.Undecided || !test.Not:
		return outcome
	case outcome == plan.IsTrue:
		return plan.IsFalse
	}
	return plan.IsTrue
}

// mapTerms applies change to the arguments of x, an AND or OR. It returns x itself if none of them changes.
func (p *Planner) mapTerms(x expr.Expr, args []expr.Expr, change func(expr.Expr) (expr.Expr, error),
	build func(expr.Interrupter, []expr.Expr) (expr.Expr, error)) (expr.Expr, error) {
	var changed []expr.Expr
	for i, arg := range args {
		if err := p.checkCancelled(); err != nil {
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
func (p *Planner) decideNotDistinct(x *expr.IsDistinct) (expr.Expr, error) {
	column, value := x.Left, x.Right
	if !expr.HasColumns(column) {
		column, value = value, column
	}
	switch p.decideNull(value) {
	case plan.IsTrue:
		return expr.NewIsNull(column, false)
	case plan.IsFalse:
		return expr.NewOperator("=", x.Left, x.Right)
	}
	return x, nil
}

// caseAsOr returns the OR of the conditions of a CASE that is true if any of them holds and false otherwise, as in
// "CASE WHEN $1 IS NULL THEN 1 WHEN code = $1 THEN 1 ELSE 0 END = 1". It returns nil for any other expression.
func (p *Planner) caseAsOr(x expr.Expr) expr.Expr {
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
		return p.decide(test)
	}
	if otherwise := outcome(e.Else); len(e.Whens) > maxOrBranches || otherwise == plan.IsTrue || otherwise == plan.Undecided {
		return nil
	}
	conds := make([]expr.Expr, len(e.Whens))
	for i, w := range e.Whens {
		if conds[i] = w.Cond; outcome(w.Then) != plan.IsTrue || expr.HasSubquery(w.Cond) || !p.cannotFail(w.Cond, nil) { // an OR guards nothing
			return nil
		}
	}
	or, _ := expr.NewOr(conds...)
	return or
}

// chooseBranches replaces each CASE and COALESCE in x that reads columns with the branch that the parameter values select.
func (p *Planner) chooseBranches(x expr.Expr) (expr.Expr, error) {
	if !expr.HasColumns(x) {
		return x, nil
	}
	return expr.RewriteInterruptible(p.Folder.Interrupt, x, func(e expr.Expr) (expr.Expr, error) {
		var chosen expr.Expr
		switch e := e.(type) {
		case *expr.Case:
			if expr.HasColumns(e) {
				chosen = p.chooseWhen(e)
			}
		case *expr.Coalesce:
			if expr.HasColumns(e) {
				chosen = p.chooseNotNull(e.Args)
			}
		}
		if chosen == nil || chosen.Type().OID != e.Type().OID || chosen.Type() != e.Type() && e.Type().Is(datum.Char) {
			return e, nil
		}
		return chosen, nil
	})
}

// chooseWhen returns the result expression that a CASE selects, or nil if that is not known.
func (p *Planner) chooseWhen(e *expr.Case) expr.Expr {
	known := true
	for _, w := range e.Whens { // a generic plan must record all conditions, although the first is undecided
		cond := w.Cond
		if e.Operand != nil {
			cond = withOperand(cond, e.Operand)
		}
		if cond == nil || expr.HasColumns(cond) {
			return nil
		}
		switch p.decideTerm(cond) {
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
func (p *Planner) chooseNotNull(args []expr.Expr) expr.Expr {
	known := true
	for i, x := range args {
		outcome := plan.IsFalse
		if i < len(args)-1 {
			outcome = p.decideNull(x)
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

// chooseSortKeys returns q with the sort keys that the parameter values select, as in ORDER BY CASE WHEN $1 THEN a END.
func (p *Planner) chooseSortKeys(q *logical.Select) (*logical.Select, error) {
	computed := func(k logical.SortKey) bool { _, plain := k.Expr.(*expr.Column); return k.Expr != nil && !plain }
	if len(q.On) > 0 || q.Limit != nil && q.Limit.WithTies || !slices.ContainsFunc(q.Order, computed) || !p.Rules.Enabled(rule.DecideCondition) {
		return q, nil
	}
	out := *q
	out.Order = nil
	for _, k := range q.Order {
		if computed(k) {
			chosen, err := p.chooseBranches(k.Expr)
			if err != nil {
				return nil, err
			}
			if chosen != k.Expr && isDecidable(chosen) { // the same for all rows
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
func (p *Planner) IsShortArray(x expr.Expr) bool {
	const maxElements = 1000
	test, err := expr.NewFunction("cardinality", x)
	if err == nil {
		test, err = expr.NewOperator("<=", test, expr.NewConst(datum.NewInt(maxElements), datum.Int4))
	}
	return err == nil && p.decide(test) == plan.IsTrue
}

// assumeMagnitude makes the plan depend on whether x, the count or offset of a LIMIT, is small, moderate or large.
func (p *Planner) assumeMagnitude(x expr.Expr) {
	for _, bound := range []int64{100, 5000} {
		p.decideOperator(x, "<=", expr.NewConst(datum.NewInt(bound), datum.Int8))
	}
}

// assumeRange makes the plan depend on whether cond, which bounds a column on one side, leaves only its extreme values.
func (p *Planner) assumeRange(c *statistics.Column, cond expr.Expr, side rangeSides) {
	const tail = 25 // the extreme values are one in this many
	column, value := comparedColumn(cond)
	if column == nil || column.Typ.OID != c.Type || len(c.Bounds) <= tail {
		return
	}
	op, at := "<=", len(c.Bounds)/tail
	if side == lowerSide {
		op, at = ">=", len(c.Bounds)-1-at
	}
	p.decideOperator(value, op, expr.NewConst(c.Bounds[at], column.Typ.WithMod(-1)))
}

// comparedColumn returns the operands of x if it compares a column with one value that has parameters.
func comparedColumn(x expr.Expr) (column *expr.Column, value expr.Expr) {
	if c, ok := asComparison(x); ok && expr.HasParams(c.value()) {
		return underlyingColumn(c.operand), c.value()
	}
	return nil, nil
}

// assumeFrequency makes the plan depend on whether the values of cond include a dominant one of its column, if the
// frequencies of the column's values differ so much that no single estimate fits them all.
func (p *Planner) assumeFrequency(c *statistics.Column, cond expr.Expr) {
	const minShare, minSkew = 0.01, 10
	equality, _ := asComparison(cond)
	column := underlyingColumn(equality.operand)
	if column == nil || !expr.HasParams(cond) || column.Typ.OID != c.Type || len(c.Common) == 0 || len(equality.values) > maxEstimatedValues {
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
		p.decide(test)
	}
}

// includesAny returns the condition that the values of an equality include one of the given constants.
func includesAny(equality comparison, constants []expr.Expr) (_ expr.Expr, err error) {
	list := equality.values
	test := func(x expr.Expr) (expr.Expr, error) { return expr.NewIn(context.Background(), x, constants, false) }
	if equality.array != nil {
		list = constants
		test = func(x expr.Expr) (expr.Expr, error) { return expr.NewAnyAll(x, "=", equality.array, false) }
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
