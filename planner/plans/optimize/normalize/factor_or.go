package normalize

import (
	"slices"

	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/planner/plans/optimize/core"
	"github.com/ssmr/ssmr/planner/plans/rule"
)

// MaxFactoredArgs is the maximum number of OR branches, and of terms per branch, that are compared with each other.
const MaxFactoredArgs = 32

// FactorOr extracts the terms that all branches of an OR share, and returns the resulting conjuncts. For example, a
// AND b OR a AND c becomes a AND (b OR c).
func FactorOr(p *core.Planner, x expr.Expr) ([]expr.Expr, error) {
	or, ok := x.(*expr.Or)
	if !ok || len(or.Args) > MaxFactoredArgs {
		return []expr.Expr{x}, nil
	}
	rest := make([][]expr.Expr, len(or.Args))
	keys := make([]map[string]bool, len(or.Args)) // encoded terms of each branch
	for i, a := range or.Args {
		if rest[i] = Conjuncts(a); len(rest[i]) > MaxFactoredArgs {
			return []expr.Expr{x}, nil
		}
		keys[i] = make(map[string]bool, len(rest[i]))
		for _, c := range rest[i] {
			keys[i][string(expr.Append(nil, c))] = true
		}
	}
	var common []expr.Expr
	shared := map[string]bool{}
	for _, c := range rest[0] {
		key := string(expr.Append(nil, c))
		if shared[key] || expr.VolatilityOf(c) == expr.Volatile || slices.ContainsFunc(keys, func(k map[string]bool) bool { return !k[key] }) {
			continue
		}
		common, shared[key] = append(common, c), true
	}
	if len(common) == 0 || !p.Rules.Apply(rule.FactorOr) {
		return []expr.Expr{x}, nil
	}
	for i := range rest {
		rest[i] = slices.DeleteFunc(slices.Clone(rest[i]), func(c expr.Expr) bool { return shared[string(expr.Append(nil, c))] })
	}
	alternatives := make([]expr.Expr, len(rest))
	for i, r := range rest {
		if len(r) == 0 { // the common terms imply this branch, and thus the OR
			return common, nil
		}
		var err error
		if alternatives[i], err = expr.NewAnd(r...); err != nil {
			return nil, err
		}
	}
	left, err := expr.NewOr(alternatives...)
	return append(common, left), err
}

// MaxOrRelations is the maximum number of relations in an OR for which deriveOrRestrictions derives conditions.
const MaxOrRelations = 16
