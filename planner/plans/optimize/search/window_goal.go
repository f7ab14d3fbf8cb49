package search

import (
	"slices"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/planner/plans/logical"
	"github.com/ssmr/ssmr/planner/plans/optimize/normalize"
	"github.com/ssmr/ssmr/planner/plans/plan"
)

// windowOrder returns the order that a window needs. The PARTITION BY columns may be sorted in any way, so they follow the
// order that the goal asks for. The goal may be nil.
func windowOrder(w *plan.Window, goal *logical.Goal) (order []command.SortKey) {
	add := func(k command.SortKey) {
		if !slices.ContainsFunc(order, func(o command.SortKey) bool { return o.Column == k.Column }) {
			order = append(order, k)
		}
	}
	for i := 0; goal != nil && i < len(goal.Order) && slices.Contains(w.Partition, goal.Order[i].Column); i++ {
		k := goal.Order[i]
		add(command.SortKey{Column: k.Column, Descending: k.Descending, NullsFirst: k.NullsFirst})
	}
	for _, c := range w.Partition {
		add(command.SortKey{Column: c})
	}
	return append(order, w.Order...)
}

// isAscendingFunction reports whether a column of r holds a function of the last window whose value never decreases.
func isAscendingFunction(r *logical.Windows, column int) bool {
	column -= len(r.Query.Output)
	last := len(r.Windows) - 1
	for _, w := range r.Windows[:last] {
		column -= len(w.Functions)
	}
	return column >= 0 && r.Windows[last].Ascends(column)
}

// runCondition finds a condition such as row_number() <= 10, which stays false once it is false. It returns the condition
// over the columns of r by position, and its bound. Both are nil if there is none.
func runCondition(r *logical.Windows, conds []normalize.Condition) (while, bound expr.Expr) {
	for _, c := range conds {
		for _, term := range normalize.Conjuncts(c.Expr) {
			var op string
			var value expr.Expr
			switch x := term.(type) {
			case *expr.Between:
				if !x.Not && !x.Symmetric {
					op, value, bound = "<=", x.Arg, x.High
				}
			case *expr.Call:
				if len(x.Args) == 2 {
					if op, value, bound = x.Op, x.Args[0], x.Args[1]; !expr.HasColumns(value) {
						op, value, bound = normalize.CommuteOperator(op), bound, value
					}
				}
			}
			column := normalize.UnderlyingColumn(value)
			if op != "<" && op != "<=" && op != "=" || column == nil || !isAscendingFunction(r, column.Index-r.Base) ||
				!normalize.IsRuntimeConstant(bound) || !bound.Type().IsInteger() || expr.HasSubquery(bound) {
				continue
			}
			if while, err := expr.NewOperator("<=", column.At(column.Index-r.Base), bound); err == nil {
				return while, bound
			}
		}
	}
	return nil, nil
}

// inputGoal returns the goal for the input of windows, or nil if all of it must be read before their first row. The goal
// argument is that of their output, and bound is the result of runCondition. Either may be nil.
func inputGoal(r *logical.Windows, goal *logical.Goal, bound expr.Expr) *logical.Goal {
	if goal == nil && bound == nil {
		return nil
	}
	order := windowOrder(r.Windows[0], goal)
	for _, w := range r.Windows {
		own := windowOrder(w, goal)
		if len(w.Partition) == 0 && w.NeedsWholePartitions() || len(own) > 0 && (len(order) == 0 || own[0] != order[0]) {
			return nil
		}
	}
	input := &logical.Goal{Rows: plan.RowGoal{Limit: &plan.Limit{Count: bound}, Factor: 1}}
	if bound == nil {
		if input.Rows = goal.Rows; len(goal.Order) > 0 {
			k := goal.Order[0]
			same := len(order) > 0 && order[0] == command.SortKey{Column: k.Column, Descending: k.Descending, NullsFirst: k.NullsFirst}
			if !same && (k.Descending || !isAscendingFunction(r, k.Column)) {
				return nil
			}
		}
	}
	for _, k := range order {
		input.Order = append(input.Order, logical.SortKey{Column: k.Column, Descending: k.Descending, NullsFirst: k.NullsFirst})
	}
	return input
}
