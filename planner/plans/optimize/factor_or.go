package optimize

import (
	"slices"

	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/planner/plans/rule"
)

// maxFactoredArgs is the maximum number of OR branches, and of terms per branch, that are compared with each other.
const maxFactoredArgs = 32

// factorOr extracts the terms that all branches of an OR share, and returns the resulting conjuncts. For example, a
// AND b OR a AND c becomes a AND (b OR c).
func (p *Planner) factorOr(x expr.Expr) ([]expr.Expr, error) {
	or, ok := x.(*expr.Or)
	if !ok || len(or.Args) > maxFactoredArgs {
		return []expr.Expr{x}, nil
	}
	rest := make([][]expr.Expr, len(or.Args))
	keys := make([]map[string]bool, len(or.Args)) // encoded terms of each branch
	for i, a := range or.Args {
		if rest[i] = conjuncts(a); len(rest[i]) > maxFactoredArgs {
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

// maxOrRelations is the maximum number of relations in an OR for which deriveOrRestrictions derives conditions.
const maxOrRelations = 16

// deriveOrRestrictions returns the single-relation conditions implied by an OR over several relations. For example,
// a.x = 1 AND b.y = 2 OR a.x = 3 AND b.y = 4 implies a.x = 1 OR a.x = 3. The result omits the terms with subqueries,
// and the terms that could fail without their guard.
func (j *joinPlanner) deriveOrRestrictions(c condition) ([]condition, error) {
	or, ok := c.Expr.(*expr.Or)
	if !ok || len(or.Args) > maxFactoredArgs || expr.VolatilityOf(or) == expr.Volatile || !j.planner.noVolatileSubquery(or) {
		return nil, nil
	}
	count := 0
	for range c.relations.each {
		count++
	}
	if count < 2 || count > maxOrRelations || !j.planner.Rules.Enabled(rule.DeriveFromOr) {
		return nil, nil
	}
	var out []condition
	for l := range c.relations.each {
		if err := j.planner.checkCancelled(); err != nil {
			return nil, err
		}
		var only relationSet
		only.add(l)
		alternatives := make([]expr.Expr, 0, len(or.Args))
		for _, a := range or.Args {
			var own []expr.Expr
			for _, x := range conjuncts(a) {
				if expr.HasSubquery(x) || expr.HasSubquery(a) && !j.planner.cannotFail(x, nil) {
					continue
				}
				if of := j.condition(x).relations; !of.empty() && of.subsetOf(only) {
					own = append(own, x)
				}
			}
			if len(own) == 0 {
				break
			}
			x, err := expr.NewAnd(own...)
			if err != nil {
				return nil, err
			}
			alternatives = append(alternatives, x)
		}
		if len(alternatives) < len(or.Args) {
			continue
		}
		x, err := expr.NewOr(alternatives...)
		if err != nil {
			return nil, err
		}
		rule.DeriveFromOr.Record()
		out = append(out, j.condition(x))
	}
	return out, nil
}
