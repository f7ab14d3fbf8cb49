package transform

import (
	"slices"

	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/planner/plans/optimize/normalize"
	"github.com/ssmr/ssmr/planner/plans/rule"
)

// restrictFullJoin filters both sides of a full join on l = r, if c compares COALESCE(l, r) with constants. That is the
// form of a USING column. Rows that match have equal keys, so they are kept or discarded together, and no row becomes
// NULL-extended by losing its match.
func (j *Joins) restrictFullJoin(n *OuterJoin, c normalize.Condition) {
	var merged *expr.Coalesce
	expr.Walk(c.Expr, func(x expr.Expr) bool {
		if found, ok := x.(*expr.Coalesce); ok && merged == nil && expr.HasColumns(x) {
			merged = found
		}
		return merged == nil
	})
	if merged == nil || len(merged.Args) != 2 || !isMergedColumn(merged) || expr.HasRoutine(c.Expr) || slices.Contains(n.restricted, c.Expr) {
		return
	}
	l, r := merged.Args[0], merged.Args[1]
	if !j.Condition(l).Relations.SubsetOf(n.Left.Relations()) {
		l, r = r, l
	}
	if !j.Condition(l).Relations.SubsetOf(n.Left.Relations()) || !j.Condition(r).Relations.SubsetOf(n.Right.Relations()) ||
		!slices.ContainsFunc(n.On, func(on normalize.Condition) bool { return equates(on.Expr, l, r) || equates(on.Expr, r, l) }) {
		return
	}
	var forms [3]expr.Expr
	for i, key := range []expr.Expr{l, r, expr.NewColumn(0, merged.Typ, "")} {
		var err error
		forms[i], err = expr.RewriteInterruptible(j.Planner.Folder.Interrupt, c.Expr, func(x expr.Expr) (expr.Expr, error) {
			if x == expr.Expr(merged) {
				return key, nil
			}
			return x, nil
		})
		if err != nil { // if cancelled, the next planning step fails
			return
		}
	}
	if comparesWithConstants(forms[2], 0) && j.Planner.Rules.Apply(rule.RestrictFullJoin) {
		n.restricted = append(slices.Clip(n.restricted), c.Expr)
		n.Left, n.Right = j.WithCondition(n.Left, j.Condition(forms[0])), j.WithCondition(n.Right, j.Condition(forms[1]))
	}
}

// isMergedColumn reports whether x is a column or a COALESCE of columns, and so is NULL in a NULL-extended row.
func isMergedColumn(x expr.Expr) bool {
	if merged, ok := normalize.WithoutWidening(x).(*expr.Coalesce); ok {
		return !slices.ContainsFunc(merged.Args, func(x expr.Expr) bool { return !isMergedColumn(x) })
	}
	return normalize.UnderlyingColumn(x) != nil
}

// equates reports whether x is l = r, ignoring casts that preserve order and equality.
func equates(x, l, r expr.Expr) bool {
	call, ok := x.(*expr.Call)
	return ok && call.Op == "=" && len(call.Args) == 2 && !expr.HasRoutine(call) &&
		expr.Same(normalize.WithoutWidening(call.Args[0]), normalize.WithoutWidening(l)) && expr.Same(normalize.WithoutWidening(call.Args[1]), normalize.WithoutWidening(r))
}
