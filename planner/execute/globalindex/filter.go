package globalindex

import (
	"context"

	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/planner/execute/interrupt"
)

// CandidateFilter returns a condition that matches the rows of the wanted index entries, and few other rows.
func (n *Index) CandidateFilter(ctx context.Context, wanted map[object.ID][]datum.Datum) (expr.Expr, error) {
	terms := make([]expr.Expr, len(n.keys))
	for i, key := range n.keys {
		var err error
		if terms[i], err = oneOf(ctx, key, wanted, i); err != nil {
			return nil, err
		}
	}
	all, err := expr.NewAnd(terms...)
	if err != nil || n.where == nil {
		return all, err
	}
	if n.Def.Columns() != nil {
		return expr.NewAnd(all, n.where)
	}
	return expr.NewCase(nil, []expr.When{{Cond: n.where, Then: all}}, expr.NewBool(false)) // key expressions may fail on rows outside the partial index
}

// oneOf returns a condition that is true if key equals values[i] for any slice of values in the map wanted. NULL
// matches NULL.
func oneOf(ctx context.Context, key expr.Expr, wanted map[object.ID][]datum.Datum, i int) (expr.Expr, error) {
	list, null := make([]expr.Expr, 0, len(wanted)), false
	for _, values := range wanted {
		if err := interrupt.Poll(ctx, len(list)); err != nil {
			return nil, err
		}
		list, null = append(list, expr.NewConst(values[i], key.Type().WithMod(-1))), null || values[i].IsNull()
	}
	in, err := expr.NewIn(ctx, key, list, false)
	if err != nil || !null {
		return in, err
	}
	isNull, err := expr.NewIsNull(key, false)
	if err != nil {
		return nil, err
	}
	return expr.NewOr(in, isNull)
}
