package optimize

import (
	"slices"

	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/planner/plans/rule"
)

// restrictFullJoin filters both sides of a full join on l = r, if c compares COALESCE(l, r) with constants. That is the
// form of a USING column. Rows that match have equal keys, so they are kept or discarded together, and no row becomes
// NULL-extended by losing its match.
func (j *joinPlanner) restrictFullJoin(n *outerJoin, c condition) {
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
	if !j.condition(l).relations.subsetOf(n.left.relations()) {
		l, r = r, l
	}
	if !j.condition(l).relations.subsetOf(n.left.relations()) || !j.condition(r).relations.subsetOf(n.right.relations()) ||
		!slices.ContainsFunc(n.on, func(on condition) bool { return equates(on.Expr, l, r) || equates(on.Expr, r, l) }) {
		return
	}
	var forms [3]expr.Expr
	for i, key := range []expr.Expr{l, r, expr.NewColumn(0, merged.Typ, "")} {
		var err error
		forms[i], err = expr.RewriteInterruptible(j.planner.Folder.Interrupt, c.Expr, func(x expr.Expr) (expr.Expr, error) {
			if x == expr.Expr(merged) {
				return key, nil
			}
			return x, nil
		})
		if err != nil { // if cancelled, the next planning step fails
			return
		}
	}
	if comparesWithConstants(forms[2], 0) && j.planner.Rules.Apply(rule.RestrictFullJoin) {
		n.restricted = append(slices.Clip(n.restricted), c.Expr)
		n.left, n.right = j.withCondition(n.left, j.condition(forms[0])), j.withCondition(n.right, j.condition(forms[1]))
	}
}

// isMergedColumn reports whether x is a column or a COALESCE of columns, and so is NULL in a NULL-extended row.
func isMergedColumn(x expr.Expr) bool {
	if merged, ok := withoutWidening(x).(*expr.Coalesce); ok {
		return !slices.ContainsFunc(merged.Args, func(x expr.Expr) bool { return !isMergedColumn(x) })
	}
	return underlyingColumn(x) != nil
}

// equates reports whether x is l = r, ignoring casts that preserve order and equality.
func equates(x, l, r expr.Expr) bool {
	call, ok := x.(*expr.Call)
	return ok && call.Op == "=" && len(call.Args) == 2 && !expr.HasRoutine(call) &&
		expr.Same(withoutWidening(call.Args[0]), withoutWidening(l)) && expr.Same(withoutWidening(call.Args[1]), withoutWidening(r))
}
