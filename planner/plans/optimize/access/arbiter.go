package access

import (
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/planner/plans/optimize/core"
	"github.com/ssmr/ssmr/planner/plans/optimize/normalize"
	"github.com/ssmr/ssmr/planner/plans/plan"
)

// Arbiters returns the unique indexes of t that match an ON CONFLICT target with the given columns, expressions and WHERE clause,
// or nil if there are none. where may be nil.
//
// Query builders send the constants of the target as parameters, as in ON CONFLICT (email) WHERE state = $4. If their values are
// needed, only a variant can choose the indexes. For the generic plan, Arbiters then returns those that might match, and sets
// NeedsValues.
func Arbiters(p *core.Planner, t *catalog.Table, columns []int, values []expr.Expr, where expr.Expr) (_ []*catalog.Index, err error) {
	matches := func(x *catalog.Index) bool { return isArbiterIndex(x, columns, values, where) }
	found := uniqueIndexes(t, matches)
	hasParams := where != nil && expr.HasParams(where) || slices.ContainsFunc(values, expr.HasParams)
	if found != nil || !hasParams {
		return found, nil
	}
	if p.Values == nil {
		p.NeedsValues = true
		return uniqueIndexes(t, func(x *catalog.Index) bool { return x.Where != nil || len(values) > 0 }), nil
	}
	values = slices.Clone(values)
	for i := range values {
		if values[i], err = withValues(p, values[i]); err != nil {
			return nil, err
		}
	}
	if where != nil {
		if where, err = withValues(p, where); err != nil {
			return nil, err
		}
	}
	return uniqueIndexes(t, matches), nil
}

// uniqueIndexes returns the finished unique indexes of t that match.
func uniqueIndexes(t *catalog.Table, matches func(*catalog.Index) bool) (list []*catalog.Index) {
	for i := range t.Indexes {
		if x := &t.Indexes[i]; x.Unique && !x.Building && matches(x) {
			list = append(list, x)
		}
	}
	return list
}

// withValues replaces the parameters in x with their values, and records that the plan assumes these values.
func withValues(p *core.Planner, x expr.Expr) (expr.Expr, error) {
	x, err := expr.Rewrite(x, func(x expr.Expr) (expr.Expr, error) {
		param, ok := x.(*expr.Param)
		if !ok || param.Index >= len(p.Values) {
			return x, nil
		}
		value := expr.NewConst(p.Values[param.Index], param.Type())
		if same, err := expr.NewIsDistinct(param, value, true); err != nil || normalize.Decide(p, same) != plan.IsTrue {
			p.SuitsOnlyPeekedValues = true // no assumption protects other values, so the plan must not be cached
		}
		return value, nil
	})
	if err != nil {
		return nil, err
	}
	return p.Folder.Fold(x)
}
