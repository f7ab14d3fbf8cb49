package search

import (
	"slices"

	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/planner/plans/logical"
	"github.com/ssmr/ssmr/planner/plans/optimize/core"
	"github.com/ssmr/ssmr/planner/plans/optimize/normalize"
	"github.com/ssmr/ssmr/planner/plans/optimize/transform"
	"github.com/ssmr/ssmr/planner/plans/plan"
	"github.com/ssmr/ssmr/planner/plans/rule"
)

// windows plans window functions. The rows are sorted for each window unless they already have the required order.
// Conditions that keep or discard whole window partitions are pushed below the windows, and the remaining
// conditions are returned. The goal of the windows' output may be nil.
func windows(p *core.Planner, r *logical.Windows, conds []normalize.Condition, goal *logical.Goal) (stage plan.Stage, rest []normalize.Condition, err error) {
	q := r.Query
	for _, c := range conds {
		var inner *logical.Select
		if usesOnlyPartitionByColumns(r, c.Expr) {
			if inner, err = transform.PushIntoQuery(p, q, r.Base, c.Expr); err != nil {
				return nil, nil, err
			}
		}
		if inner == nil {
			rest = append(rest, c)
		} else {
			q = inner
		}
	}
	while, bound := runCondition(r, rest)
	if while != nil && !p.Rules.Apply(rule.StopWindowEarly) {
		while, bound = nil, nil
	}
	if stage, err = Query(p, withGoal(p, q, inputGoal(r, goal, bound))); err != nil {
		return nil, nil, err
	}
	for i, w := range r.Windows {
		own := *w
		own.Input, own.Functions = sorted(p, stage, windowOrder(w, goal), nil), slices.Clone(w.Functions)
		if stage = &own; i == len(r.Windows)-1 {
			own.While = while
		}
	}
	return stage, rest, nil
}

// usesOnlyPartitionByColumns reports whether cond refers only to columns in the PARTITION BY clause of every
// window.
func usesOnlyPartitionByColumns(r *logical.Windows, cond expr.Expr) bool {
	ok := expr.HasColumns(cond)
	expr.Walk(cond, func(x expr.Expr) bool {
		if c, column := x.(*expr.Column); column {
			ok = ok && !slices.ContainsFunc(r.Windows, func(w *plan.Window) bool { return !slices.Contains(w.Partition, c.Index-r.Base) })
		}
		return ok
	})
	return ok
}
