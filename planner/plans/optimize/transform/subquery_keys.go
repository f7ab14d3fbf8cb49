package transform

import (
	"slices"

	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/internal/sql/index"
	"github.com/ssmr/ssmr/planner/plans/logical"
	"github.com/ssmr/ssmr/planner/plans/optimize/core"
	"github.com/ssmr/ssmr/planner/plans/optimize/normalize"
	"github.com/ssmr/ssmr/planner/plans/plan"
)

// SubqueryKeys restates IN, or an EXISTS that one equality correlates: x is true if and only if outer is among the rows of the
// uncorrelated query keys. That query has no effect, and no row can make it fail. keys is nil for any other subquery.
func SubqueryKeys(p *core.Planner, x *expr.Subquery) (outer expr.Expr, keys *logical.Select) {
	e := p.Subqueries[x.Number]
	q := *e.Query
	isPlain := q.Limit == nil && !q.Grouped && len(q.On) == 0 && normalize.InnerOnly(q.From) && !LocksRows(q.From)
	if len(x.Args) != 1 || normalize.UnderlyingColumn(x.Args[0]) == nil || e.Repeated || e.HasEffect || p.Joined[e] || !isPlain ||
		!normalize.Repeatable(p, e.Query) || !normalize.ConditionsCannotFail(p, e.Query, e.Params) {
		return nil, nil
	}
	var inner *expr.Column
	switch _, isTable := q.From.(*logical.Table); {
	case e.Kind == plan.AnySubquery && len(e.Operands) == 1 && len(q.Output) == 1 && columnEqualTo(e.Test, e.Operands[0]) != nil:
		inner, _ = q.Output[0].Expr.(*expr.Column)
	case e.Kind == plan.ExistsSubquery && isTable && q.Where != nil:
		inner, q.Where = cutCorrelation(q.Where, e.Params)
	}
	if inner == nil || !index.Exact(inner.Typ) || !index.Exact(x.Args[0].Type()) || inner.Typ.Kind() != x.Args[0].Type().Kind() {
		return nil, nil
	}
	q.Output, q.Order, q.Distinct = []logical.Column{{Expr: inner, Name: inner.Name}}, nil, false
	return x.Args[0], &q
}

// cutCorrelation returns the column that a condition equates with the only parameter, and the remaining terms, which may be nil. The
// column is nil if the condition uses the parameter in any other way.
func cutCorrelation(where expr.Expr, params []*expr.Param) (column *expr.Column, rest expr.Expr) {
	terms := normalize.Conjuncts(where)
	correlates := func(x expr.Expr) bool { return normalize.UsesParams(x, params) }
	at := slices.IndexFunc(terms, correlates)
	if at < 0 || slices.ContainsFunc(terms[at+1:], correlates) {
		return nil, nil
	}
	column = columnEqualTo(terms[at], params[0])
	if len(terms) == 1 {
		return column, nil
	}
	rest, err := expr.NewAnd(slices.Delete(slices.Clone(terms), at, at+1)...)
	if err != nil {
		return nil, nil
	}
	return column, rest
}

// columnEqualTo returns c if x has the form c = param, and otherwise nil. It ignores casts that preserve equality.
func columnEqualTo(x expr.Expr, param *expr.Param) *expr.Column {
	call, ok := x.(*expr.Call)
	if !ok || call.Op != "=" || len(call.Args) != 2 {
		return nil
	}
	for i, side := range call.Args {
		if cast, ok := side.(*expr.Cast); ok && cast.Context == expr.Implicit && cast.Typ.Kind() == param.Typ.Kind() && index.Exact(cast.Typ) {
			side = cast.Arg
		}
		if side == expr.Expr(param) {
			return normalize.UnderlyingColumn(call.Args[1-i])
		}
	}
	return nil
}
