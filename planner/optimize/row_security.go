package optimize

import (
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/planner/logical"
)

// CallsRoutineByRow reports whether x, which may be nil, has a call of a user-defined function that keeps it from being
// pushed down.
func CallsRoutineByRow(x expr.Expr) bool { return expr.HasRoutine(x) && expr.NeedsSessionByRow(x) }

// securedOnCoordinator returns a security barrier subquery that has the same columns as t. It applies the terms of t's row
// security condition that call user-defined functions, and leaves the other terms with the scan.
func securedOnCoordinator(t *logical.Table) (*logical.Subquery, error) {
	var pushed, kept []expr.Expr
	for _, x := range conjuncts(t.RowSecurityFilter) {
		if CallsRoutineByRow(x) {
			kept = append(kept, x)
		} else {
			pushed = append(pushed, x)
		}
	}
	inner := *t
	inner.RowSecurityFilter = nil
	q := &logical.Select{From: &inner, SecurityBarrier: true}
	where, err := expr.NewAnd(kept...)
	if err == nil {
		q.Where, err = expr.MapColumns(where, func(i int) int { return t.Base + i })
	}
	if err == nil && pushed != nil {
		inner.RowSecurityFilter, err = expr.NewAnd(pushed...)
	}
	for i, c := range slices.Concat(t.Table.Columns, catalog.SystemColumns[:]) {
		var x expr.Expr = expr.NewColumn(t.Base+i, c.Type, c.Name)
		if c.Dropped {
			x = expr.NewConst(datum.Null, c.Type)
		}
		q.Output = append(q.Output, logical.Column{Expr: x, Name: c.Name})
	}
	return &logical.Subquery{Base: t.Base, Query: q}, err
}
