package transform

import (
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/planner/plans/optimize/normalize"
	"github.com/ssmr/ssmr/planner/plans/rule"
)

// deriveOrRestrictions returns the single-relation conditions implied by an OR over several relations. For example,
// a.x = 1 AND b.y = 2 OR a.x = 3 AND b.y = 4 implies a.x = 1 OR a.x = 3. The result omits the terms with subqueries,
// and the terms that could fail without their guard.
func (j *Joins) deriveOrRestrictions(c normalize.Condition) ([]normalize.Condition, error) {
	or, ok := c.Expr.(*expr.Or)
	if !ok || len(or.Args) > normalize.MaxFactoredArgs || expr.VolatilityOf(or) == expr.Volatile || !normalize.NoVolatileSubquery(j.Planner, or) {
		return nil, nil
	}
	count := 0
	for range c.Relations.Each {
		count++
	}
	if count < 2 || count > normalize.MaxOrRelations || !j.Planner.Rules.Enabled(rule.DeriveFromOr) {
		return nil, nil
	}
	var out []normalize.Condition
	for l := range c.Relations.Each {
		if err := j.Planner.CheckCancelled(); err != nil {
			return nil, err
		}
		var only normalize.RelationSet
		only.Add(l)
		alternatives := make([]expr.Expr, 0, len(or.Args))
		for _, a := range or.Args {
			var own []expr.Expr
			for _, x := range normalize.Conjuncts(a) {
				if expr.HasSubquery(x) || expr.HasSubquery(a) && !normalize.CannotFail(j.Planner, x, nil) {
					continue
				}
				if of := j.Condition(x).Relations; !of.Empty() && of.SubsetOf(only) {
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
		out = append(out, j.Condition(x))
	}
	return out, nil
}
