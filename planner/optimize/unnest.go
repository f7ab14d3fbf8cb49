package optimize

import (
	"slices"

	"github.com/ssmr/ssmr/internal/datum"
	"github.com/ssmr/ssmr/internal/expr"
	"github.com/ssmr/ssmr/planner/logical"
	"github.com/ssmr/ssmr/planner/plan"
)

// unnest turns a condition on a correlated scalar subquery into a join. For example, x > (SELECT avg(t.y) FROM t
// WHERE t.a = b) becomes a join with the averages grouped by t.a. The subquery may refer to the outer row only
// through such equalities. Its aggregates must be NULL for empty input, and the condition must reject that NULL.
//
// unnest adds the grouped relation to g and returns the conditions that replace c. It returns nil if c must stay as
// it is.
func (j *joining) unnest(g *group, c condition) ([]condition, error) {
	value := j.onlySubquery(c.Expr)
	if value == nil || c.of.empty() || !c.of.within(g.all) {
		return nil, nil
	}
	e := j.planner.expressions[value.Number]
	if e.Repeated || e.Kind != plan.ScalarSubquery || !e.Query.Grouped {
		return nil, nil
	}
	groups, err := j.planner.groupsOf(e.Query, e.Params)
	if groups == nil || err != nil || slices.ContainsFunc(groups.Query.Aggregates, counts) {
		return nil, err
	}
	result, err := groups.value(e.Query.Output[0].Expr)
	if err != nil {
		return nil, err
	}
	test, err := expr.RewriteWithin(j.planner.Folder.Interrupt, c.Expr, func(x expr.Expr) (expr.Expr, error) {
		if _, ok := x.(*expr.Subquery); ok {
			return result, nil
		}
		return x, nil
	})
	if err != nil || !rejects(test, func(column int) bool { return column >= groups.Base }) {
		return nil, err
	}
	conds, err := groups.on()
	if err != nil {
		return nil, err
	}
	conds = slices.Insert(conds, 0, test)
	for i, p := range e.Params {
		j.params[p] = value.Args[i]
	}
	n, err := j.leaf(&groups.Subquery, groups.Base)
	if err != nil {
		return nil, err
	}
	e.Joined = true
	g.items = append(g.items, n)
	g.all.addAll(n.relations())
	out := make([]condition, len(conds))
	for i, x := range conds {
		if x, err = j.resolve(x); err != nil {
			return nil, err
		}
		out[i] = j.condition(x)
	}
	return out, nil
}

// groupedSubquery is a decorrelated aggregate subquery, used as a relation in FROM. Its rows are grouped by the
// expressions that were equated with the outer row.
type grouped struct {
	logical.Subquery
	asked []expr.Expr // the outer value that each grouping key must equal
}

// decorrelateAggregate rewrites q, which refers to the outer row through params, as a grouped query. It returns nil
// if q uses params other than in equalities, or if q could fail on rows that match no outer row.
func (p *Planner) groupsOf(q *logical.Select, params []*expr.Param) (*grouped, error) {
	if len(params) == 0 || len(q.Groups) > 0 || q.Sets != nil || q.Having != nil || q.Limit != nil || len(q.On) > 0 || !innerOnly(q.From) || knows(q.From, params) {
		return nil, nil
	}
	if !p.selects(q, params) {
		return nil, nil
	}
	for _, a := range q.Aggregates {
		switch a.Fn.Name {
		case "rank", "dense_rank", "percent_rank", "cume_dist": // not NULL for empty input
			return nil, nil
		}
		if slices.ContainsFunc(a.Exprs(), func(x expr.Expr) bool { return mentions(x, params) || !p.cannotFail(x, params) }) {
			return nil, nil
		}
	}
	inner := *q
	inner.Grouped, inner.Order, inner.Distinct = true, nil, false
	outer, ok, err := correlation(&inner, params)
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
	if p.correlated == nil {
		p.correlated = map[*logical.Select]bool{}
	}
	p.correlated[&inner] = true
	return &grouped{logical.Subquery{Base: p.Columns(len(inner.Output)), Query: &inner}, outer}, nil
}

// column returns output column i. The grouping keys come first, followed by the aggregates.
func (g *grouped) column(i int) *expr.Column {
	c := g.Query.Output[i]
	return expr.NewColumn(g.Base+i, c.Expr.Type(), c.Name)
}

// joinConditions returns the equalities that match an outer row with its group.
func (g *grouped) on() ([]expr.Expr, error) {
	conds := make([]expr.Expr, len(g.asked))
	for i, x := range g.asked {
		var err error
		if conds[i], err = expr.NewOperator("=", x, g.column(i)); err != nil {
			return nil, err
		}
	}
	return conds, nil
}

// rewriteOutput converts an expression over the original query's aggregates into one over the joined row. A count
// becomes 0 if no group matches.
func (g *grouped) value(x expr.Expr) (expr.Expr, error) {
	return expr.Rewrite(x, func(x expr.Expr) (expr.Expr, error) {
		c, ok := x.(*expr.Column)
		if !ok {
			return x, nil
		}
		column := g.column(len(g.Query.Groups) + c.Index)
		if a := g.Query.Aggregates[c.Index]; counts(a) {
			return expr.NewCoalesce(nil, column, expr.NewConst(datum.NewInt(0), a.Typ))
		}
		return column, nil
	})
}

// onlySubquery returns the subquery in x if there is exactly one and it is correlated. Otherwise it returns nil.
func (j *joining) onlySubquery(x expr.Expr) *expr.Subquery {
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
func correlation(q *logical.Select, params []*expr.Param) (outer []expr.Expr, ok bool, err error) {
	if q.Where == nil {
		return nil, false, nil
	}
	var rest []expr.Expr
	for _, c := range conjuncts(q.Where) {
		if !mentions(c, params) {
			rest = append(rest, c)
			continue
		}
		call, isCall := c.(*expr.Call)
		if !isCall || call.Op != "=" || len(call.Args) != 2 || expr.HasSubquery(c) || expr.VolatilityOf(c) == expr.Volatile {
			return nil, false, nil
		}
		in, out := call.Args[0], call.Args[1]
		if mentions(in, params) {
			in, out = out, in
		}
		if mentions(in, params) || expr.HasColumns(out) || !expr.HasColumns(in) || !hashable(in, out) {
			return nil, false, nil
		}
		q.Groups, outer = append(q.Groups, in), append(outer, out)
	}
	if q.Where = nil; len(rest) > 0 {
		q.Where, err = expr.NewAnd(rest...)
	}
	return outer, len(outer) > 0, err
}

func mentions(x expr.Expr, params []*expr.Param) bool {
	found := false
	expr.Walk(x, func(x expr.Expr) bool {
		p, ok := x.(*expr.Param)
		found = found || ok && slices.Contains(params, p)
		return !found
	})
	return found
}

// joinUsesParams reports whether a join condition in r uses one of params.
func knows(r logical.Relation, params []*expr.Param) bool {
	join, ok := r.(*logical.Join)
	return ok && (join.On != nil && mentions(join.On, params) || knows(join.Left, params) || knows(join.Right, params))
}

// isCountAggregate reports whether an aggregate is 0, rather than NULL, for empty input.
func counts(a *expr.Aggregate) bool { return a.Fn.Name == "count" || a.Fn.Name == "regr_count" }
