package transform

import (
	"slices"

	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/planner/plans/logical"
	"github.com/ssmr/ssmr/planner/plans/optimize/core"
	"github.com/ssmr/ssmr/planner/plans/optimize/estimate"
	"github.com/ssmr/ssmr/planner/plans/optimize/normalize"
	"github.com/ssmr/ssmr/planner/plans/plan"
	"github.com/ssmr/ssmr/planner/plans/rule"
)

// unnest turns a condition on a correlated scalar subquery into a join. For example, x > (SELECT avg(t.y) FROM t
// WHERE t.a = b) becomes a join with the averages grouped by t.a. The subquery may refer to the outer row only
// through such equalities. Its aggregates must be NULL for empty input, and the condition must reject that NULL.
//
// unnest adds the grouped relation to g and returns the conditions that replace c. It returns nil if c must stay as
// it is.
func (j *Joins) unnest(g *InnerJoin, c normalize.Condition) ([]normalize.Condition, error) {
	if c.Relations.Empty() || !c.Relations.SubsetOf(g.All) {
		return nil, nil
	}
	test, groups, err := j.conditionOnGroups(c.Expr)
	if test == nil || err != nil {
		return nil, err
	}
	value := j.onlySubquery(c.Expr)
	e := j.Planner.Subqueries[value.Number]
	conds, err := groups.joinConditions()
	if err != nil {
		return nil, err
	}
	conds = slices.Insert(conds, 0, test)
	for i, p := range e.Params {
		j.params[p] = value.Args[i]
	}
	n, err := j.addLeaf(&groups.Subquery, groups.Base)
	if err != nil {
		return nil, err
	}
	rule.UnnestAggregate.Record()
	j.Planner.MarkJoined(e)
	g.Items = append(g.Items, n)
	g.All.AddAll(n.Relations())
	out := make([]normalize.Condition, len(conds))
	for i, x := range conds {
		if x, err = j.Resolve(x); err != nil {
			return nil, err
		}
		out[i] = j.Condition(x)
	}
	return out, nil
}

// conditionOnGroups rewrites the only subquery of cond as a grouped relation, and returns cond as a condition on that relation.
// test is nil unless an inner join with the relation loses no row that satisfies cond.
func (j *Joins) conditionOnGroups(cond expr.Expr) (test expr.Expr, groups *groupedSubquery, err error) {
	value := j.onlySubquery(cond)
	if value == nil {
		return nil, nil, nil
	}
	e := j.Planner.Subqueries[value.Number]
	if e.Repeated || e.Kind != plan.ScalarSubquery || !e.Query.Grouped || !j.Planner.Rules.Enabled(rule.UnnestAggregate) {
		return nil, nil, nil
	}
	groups, err = decorrelateAggregate(j.Planner, e.Query, e.Params)
	if groups == nil || err != nil || slices.ContainsFunc(groups.Query.Aggregates, isCountAggregate) {
		return nil, nil, err
	}
	result, err := groups.rewriteOutput(e.Query.Output[0].Expr)
	if err != nil {
		return nil, nil, err
	}
	test, err = expr.RewriteInterruptible(j.Planner.Folder.Interrupt, cond, func(x expr.Expr) (expr.Expr, error) {
		if _, ok := x.(*expr.Subquery); ok {
			return result, nil
		}
		return x, nil
	})
	if err != nil || !normalize.RejectsNulls(test, func(column int) bool { return column >= groups.Base }) {
		return nil, nil, err
	}
	return test, groups, nil
}

// groupedSubquery is a decorrelated aggregate subquery, used as a relation in FROM. Its rows are grouped by the
// expressions that were equated with the outer row.
type groupedSubquery struct {
	logical.Subquery
	outerKeys []expr.Expr // the outer value that each grouping key must equal
}

// decorrelateAggregate rewrites q, which refers to the outer row through params, as a grouped query. It returns nil
// if q uses params other than in equalities, or if q could fail on rows that match no outer row.
func decorrelateAggregate(p *core.Planner, q *logical.Select, params []*expr.Param) (*groupedSubquery, error) {
	if len(params) == 0 || len(q.Groups) > 0 || q.Sets != nil || q.Having != nil || q.Limit != nil || len(q.On) > 0 || !normalize.InnerOnly(q.From) || joinUsesParams(q.From, params) {
		return nil, nil
	}
	if !normalize.ConditionsCannotFail(p, q, params) {
		return nil, nil
	}
	for _, a := range q.Aggregates {
		switch a.Fn.Name {
		case "rank", "dense_rank", "percent_rank", "cume_dist": // not NULL for empty input
			return nil, nil
		}
		if a.IsUserDefined() || slices.ContainsFunc(a.Exprs(), func(x expr.Expr) bool { return normalize.UsesParams(x, params) || !normalize.CannotFail(p, x, params) }) {
			return nil, nil
		}
	}
	inner := *q
	inner.Grouped, inner.Order, inner.Distinct = true, nil, false
	outer, ok, err := extractCorrelation(&inner, params)
	if !ok || err != nil {
		return nil, err
	}
	inner.Output = nil
	for i, x := range inner.Groups {
		inner.Output = append(inner.Output, logical.Column{Expr: expr.NewColumn(i, x.Type(), ""), Name: expr.ColumnLabel(x)})
	}
	for i, a := range inner.Aggregates {
		inner.Output = append(inner.Output, logical.Column{Expr: expr.NewColumn(len(inner.Groups)+i, a.Typ, ""), Name: a.Fn.Name})
	}
	if p.Decorrelated == nil {
		p.Decorrelated = map[*logical.Select]bool{}
	}
	p.Decorrelated[&inner] = true
	return &groupedSubquery{logical.Subquery{Base: p.NewColumnIDs(len(inner.Output)), Query: &inner}, outer}, nil
}

// column returns output column i. The grouping keys come first, followed by the aggregates.
func (g *groupedSubquery) column(i int) *expr.Column {
	c := g.Query.Output[i]
	return expr.NewColumn(g.Base+i, c.Expr.Type(), c.Name)
}

// joinConditions returns the equalities that match an outer row with its group.
func (g *groupedSubquery) joinConditions() ([]expr.Expr, error) {
	conds := make([]expr.Expr, len(g.outerKeys))
	for i, x := range g.outerKeys {
		var err error
		if conds[i], err = expr.NewOperator("=", x, g.column(i)); err != nil {
			return nil, err
		}
	}
	return conds, nil
}

// rewriteOutput converts an expression over the original query's aggregates into one over the joined row. A count
// becomes 0 if no group matches.
func (g *groupedSubquery) rewriteOutput(x expr.Expr) (expr.Expr, error) {
	return expr.Rewrite(x, func(x expr.Expr) (expr.Expr, error) {
		c, ok := x.(*expr.Column)
		if !ok {
			return x, nil
		}
		column := g.column(len(g.Query.Groups) + c.Index)
		if a := g.Query.Aggregates[c.Index]; isCountAggregate(a) {
			return expr.NewCoalesce(nil, column, expr.NewConst(datum.NewInt(0), a.Typ))
		}
		return column, nil
	})
}

// onlySubquery returns the subquery in x if there is exactly one and it is correlated. Otherwise it returns nil.
func (j *Joins) onlySubquery(x expr.Expr) *expr.Subquery {
	var found *expr.Subquery
	count := 0
	expr.Walk(x, func(x expr.Expr) bool {
		if s, ok := x.(*expr.Subquery); ok {
			found = s
			count++
		}
		return count < 2 && expr.HasSubquery(x)
	})
	if count != 1 || len(found.Args) == 0 {
		return nil
	}
	return found
}

// extractCorrelation removes from q's WHERE clause the equalities that refer to the outer row, and groups q by
// their inner operands. It returns the outer operands. ok is false if the clause refers to the outer row in any
// other way.
func extractCorrelation(q *logical.Select, params []*expr.Param) (outer []expr.Expr, ok bool, err error) {
	if q.Where == nil {
		return nil, false, nil
	}
	var rest []expr.Expr
	for _, c := range normalize.Conjuncts(q.Where) {
		if !normalize.UsesParams(c, params) {
			rest = append(rest, c)
			continue
		}
		call, isCall := c.(*expr.Call)
		if !isCall || call.Op != "=" || len(call.Args) != 2 || expr.HasSubquery(c) || expr.VolatilityOf(c) == expr.Volatile {
			return nil, false, nil
		}
		in, out := call.Args[0], call.Args[1]
		if normalize.UsesParams(in, params) {
			in, out = out, in
		}
		if normalize.UsesParams(in, params) || expr.HasColumns(out) || !expr.HasColumns(in) || !estimate.Hashable(in, out) {
			return nil, false, nil
		}
		q.Groups, outer = append(q.Groups, in), append(outer, out)
	}
	if q.Where = nil; len(rest) > 0 {
		q.Where, err = expr.NewAnd(rest...)
	}
	return outer, len(outer) > 0, err
}

// joinUsesParams reports whether a join condition in r uses one of params.
func joinUsesParams(r logical.Relation, params []*expr.Param) bool {
	join, ok := r.(*logical.Join)
	return ok && (join.On != nil && normalize.UsesParams(join.On, params) || joinUsesParams(join.Left, params) || joinUsesParams(join.Right, params))
}

// isCountAggregate reports whether an aggregate is 0, rather than NULL, for empty input.
func isCountAggregate(a *expr.Aggregate) bool {
	return a.Fn.Name == "count" || a.Fn.Name == "regr_count"
}
