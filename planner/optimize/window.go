package optimize

import (
	"slices"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/expr"
	"github.com/ssmr/ssmr/planner/logical"
	"github.com/ssmr/ssmr/planner/plan"
)

// windows plans window functions. The rows are sorted for each window unless they already have the required order.
// Conditions that keep or discard whole window partitions are pushed below the windows, and the remaining
// conditions are returned.
func (p *Planner) windows(r *logical.Windows, conds []condition) (stage plan.Stage, rest []condition, err error) {
	q := r.Query
	for _, c := range conds {
		var inner *logical.Select
		if usesOnlyPartitionByColumns(r, c.Expr) {
			if inner, err = p.pushIntoQuery(q, r.Base, c.Expr); err != nil {
				return nil, nil, err
			}
		}
		if inner == nil {
			rest = append(rest, c)
		} else {
			q = inner
		}
	}
	if stage, err = p.Query(q); err != nil {
		return nil, nil, err
	}
	var sorted []command.SortKey
	for _, w := range r.Windows {
		order := make([]command.SortKey, 0, len(w.Partition)+len(w.Order))
		for _, c := range w.Partition {
			order = append(order, command.SortKey{Column: c})
		}
		order = append(order, w.Order...)
		if len(order) > len(sorted) || !slices.Equal(order, sorted[:len(order)]) {
			stage, sorted = &plan.Sort{Input: stage, Order: order}, order
		}
		own := *w
		own.Input, own.Functions = stage, slices.Clone(w.Functions)
		stage = &own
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
