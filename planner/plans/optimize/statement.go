package optimize

import (
	"slices"

	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/planner/plans/logical"
	"github.com/ssmr/ssmr/planner/plans/optimize/core"
	"github.com/ssmr/ssmr/planner/plans/optimize/normalize"
	"github.com/ssmr/ssmr/planner/plans/optimize/search"
	"github.com/ssmr/ssmr/planner/plans/optimize/transform"
	"github.com/ssmr/ssmr/planner/plans/plan"
	"github.com/ssmr/ssmr/planner/plans/rule"
)

// AddSubquery registers the query of an expr.Subquery and returns its number.
func AddSubquery(p *core.Planner, e *logical.SubqueryExpr) int {
	if e.Kind == plan.ExistsSubquery {
		e.Query = transform.WithoutSelectList(transform.SimplifyExists(p, e.Query))
	}
	e.HasEffect = normalize.HasEffect(p, e.Query)
	p.Subqueries = append(p.Subqueries, e)
	return len(p.Subqueries) - 1
}

// planSubqueries plans the subqueries in expressions and stores them in out. queries are the results of search.Query. All parameters of the plan
// except the outer ones must already exist.
func planSubqueries(p *core.Planner, out *plan.Plan, queries []plan.Stage) error {
	out.Subqueries = make([]plan.Subquery, len(p.Subqueries))
	for i := len(p.Subqueries) - 1; i >= 0; i-- { // backwards: a query may decorrelate nested ones, which have lower numbers
		e := p.Subqueries[i]
		if p.Joined[e] {
			continue
		}
		q := e.Query
		if e.Kind == plan.ExistsSubquery && p.Rules.Apply(rule.SimplifyExists) {
			q = transform.LimitExists(q)
		}
		stage, err := search.Query(p, q)
		if err != nil {
			return err
		}
		out.Subqueries[i] = plan.Subquery{Kind: e.Kind, Stage: stage, Test: e.Test, KeepsLast: e.KeepsLast, HasEffect: e.HasEffect, Deterministic: len(e.Params) > 0 && normalize.Repeatable(p, e.Query)}
	}
	out.Shared, out.SharedNames = p.Shared, p.SharedNames
	eachStage(out, queries, func(s plan.Stage) {
		_, locks := s.(*plan.LockRows)
		out.LocksRows = out.LocksRows || locks
	})
	return nil
}

// eachStage is plan.EachStage for the queries of a statement, followed by its WITH queries and its subqueries.
func eachStage(p *plan.Plan, queries []plan.Stage, visit func(plan.Stage)) {
	roots := slices.Concat(queries, p.Shared)
	for _, s := range slices.Backward(p.Subqueries) {
		roots = append(roots, s.Stage)
	}
	plan.EachStage(roots, visit)
}

// scanPrograms returns the pushed-down expressions of all scans in a finished plan.
func scanPrograms(p *plan.Plan, queries []plan.Stage) (list []*plan.PushdownExpr) {
	eachStage(p, queries, func(s plan.Stage) {
		if scan, ok := s.(*plan.Scan); ok {
			list = append(list, &scan.Program)
		}
	})
	return list
}

// numberOuterParams assigns final indexes to the outer parameters that are still in use, and returns their
// types. The indexes follow those of the client's parameters.
func numberOuterParams(p *core.Planner, out *plan.Plan, queries []plan.Stage, clientParams int) []datum.Type {
	var types []datum.Type
	number := func(x *expr.Param) int {
		if x.Index >= core.OuterParamBase {
			x.Index = clientParams + len(types)
			types = append(types, x.Typ)
		}
		return x.Index
	}
	for i, e := range p.Subqueries {
		if p.Joined[e] {
			continue
		}
		s := &out.Subqueries[i]
		s.Outer = len(e.Params)
		for _, x := range append(e.Params[:len(e.Params):len(e.Params)], e.Operands...) {
			s.Params = append(s.Params, number(x))
		}
	}
	if p.OuterParamCount == 0 {
		return types
	}
	var bound, arrays, others []*expr.Param
	eachStage(out, queries, func(s plan.Stage) {
		switch s := s.(type) {
		case *plan.Apply:
			for _, b := range s.Bind {
				bound = append(bound, b.Param)
			}
		case *plan.Join:
			arrays = append(arrays, s.LookupParams...)
		case *plan.Scan:
			others = append(others, s.Filters...)
			if s.Batch != nil {
				others = append(others, s.Batch.Keys)
			}
		}
	})
	slices.SortFunc(others, func(a, b *expr.Param) int { return a.Index - b.Index })
	for _, x := range slices.Concat(bound, arrays, others) {
		number(x)
	}
	return types
}
