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

// This file optimizes queries with a LIMIT. Per-row subqueries in the select list are evaluated only for the rows
// that pass the limit. If the joins preserve the rows of the driver (see row_goal.go), the limit applies to that table.

// postponeProjections arranges for the output columns that cannot be pushed down, such as correlated subqueries, to
// be computed after the LIMIT of q. The first result is a copy of q that outputs the inputs of those columns instead
// of computing them. The second result holds the expressions that compute all of q's original output from the rows
// of the copy. It returns nil if there is nothing to postpone.
//
// As in PostgreSQL, calls of volatile user-defined functions are postponed until after ORDER BY even without a limit, so
// that their side effects happen in that order. So are the later columns that may see those effects.
func postponeProjections(p *core.Planner, q *logical.Select) (*logical.Select, []expr.Expr, error) {
	limited := q.Limit != nil && q.Limit.Count != nil
	if !limited && len(q.Order) == 0 || q.Grouped || q.Distinct || len(q.On) > 0 {
		return nil, nil, nil
	}
	late := make([]bool, len(q.Output))
	hasEffects := false
	for i, c := range q.Output {
		hasEffects = hasEffects || expr.HasRoutine(c.Expr) && expr.VolatilityOf(c.Expr) == expr.Volatile
		keepsOrder := hasEffects && normalize.ExprMayChange(p, c.Expr)
		savesWork := limited && !normalize.CanPushDown(c.Expr) && (p.Rules.Apply(rule.PostponeProjection) || normalize.ExprMayChange(p, c.Expr))
		late[i] = (keepsOrder || savesWork) && !slices.ContainsFunc(q.Order, func(k logical.SortKey) bool { return k.Column == i })
	}
	if !slices.Contains(late, true) {
		return nil, nil, nil
	}
	early := *q
	early.Output = nil
	var output expr.IndexedList
	place := func(c logical.Column) int {
		at := output.FindOrAppend(c.Expr)
		if at == len(early.Output) {
			early.Output = append(early.Output, c)
		}
		return at
	}
	places := make([]int, len(q.Output))
	for i, c := range q.Output {
		if !late[i] {
			places[i] = len(early.Output)
			early.Output, output.Exprs = append(early.Output, c), append(output.Exprs, c.Expr)
		}
	}
	early.Order = slices.Clone(q.Order)
	for i, k := range early.Order {
		if k.Column >= 0 {
			early.Order[i].Column = places[k.Column]
		}
	}
	all := make([]expr.Expr, len(q.Output))
	for i, c := range q.Output {
		if !late[i] {
			all[i] = expr.NewColumn(places[i], c.Expr.Type(), c.Name)
			continue
		}
		var err error
		all[i], err = expr.Rewrite(c.Expr, func(e expr.Expr) (expr.Expr, error) {
			if column, ok := e.(*expr.Column); ok {
				return column.At(place(logical.Column{Expr: column, Name: column.Name})), nil
			}
			return e, nil
		})
		if err != nil {
			return nil, nil, err
		}
	}
	return &early, all, nil
}

// skipsEffects reports whether the OFFSET of a limit, which may be nil, would skip rows whose columns have effects.
func skipsEffects(l *plan.Limit, columns []expr.Expr) bool {
	return l != nil && l.Offset != nil && !l.WithTies && slices.ContainsFunc(columns, func(x expr.Expr) bool {
		return expr.HasVolatileSessionCall(x) && expr.VolatilityOf(x) == expr.Volatile
	})
}

// planBelowOffset plans the results of postponeProjections so that the columns are also computed for the rows that OFFSET skips,
// as in PostgreSQL.
func planBelowOffset(p *core.Planner, early *logical.Select, columns []expr.Expr) (plan.Stage, error) {
	limit := early.Limit
	early.Limit = nil
	if limit.Count != nil {
		count, err := transform.RowsToRead(p, limit)
		if err != nil {
			return nil, err
		}
		if count != nil {
			early.Limit = &plan.Limit{Count: count}
		}
	}
	stage, err := Query(p, early)
	limit.Input = &plan.Project{Input: stage, Exprs: columns}
	return limit, err
}

// filteredOnCoordinator reports whether a relation has conditions that the partitions cannot evaluate.
func filteredOnCoordinator(l *transform.Leaf) bool {
	return slices.ContainsFunc(l.Conds, func(c normalize.Condition) bool { return !normalize.CanPushDown(c.Expr) })
}
