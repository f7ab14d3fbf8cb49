package transform

import (
	"slices"

	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/planner/plans/logical"
	"github.com/ssmr/ssmr/planner/plans/optimize/core"
	"github.com/ssmr/ssmr/planner/plans/optimize/normalize"
	"github.com/ssmr/ssmr/planner/plans/plan"
	"github.com/ssmr/ssmr/planner/plans/rule"
)

// A correlated subquery in an expression, such as (SELECT count(*) FROM t WHERE t.a = b), would run once per row.
// If it reads one table through equalities, it becomes a left join instead, which handles a few hundred rows at a
// time.

// maxDecorrelatedJoins is the maximum number of subqueries in one query's expressions that are turned into joins.
const maxDecorrelatedJoins = 16

// decorrelator turns correlated subqueries in expressions into joins.
type decorrelator struct {
	*Joins
	prefersProbes probeChoice
	tree          Node
	values        map[int]expr.Expr // replacement for each subquery by number; nil if it stays a subquery
	added         int               // the number of new joins
}

// probeChoice reports whether an EXISTS above a join tree should stay a subquery. That depends on costs.
type probeChoice func(tree Node, e *logical.SubqueryExpr) bool

// DecorrelateSubqueries turns correlated subqueries into joins with tree. It handles the subqueries in q's
// expressions and those in late, the conditions that LateConditions has set aside. These conditions are applied
// above the new joins. It returns the extended tree and the rewritten query.
func (j *Joins) DecorrelateSubqueries(tree Node, q *logical.Select, late []normalize.Condition, prefersProbes probeChoice) (Node, *logical.Select, error) {
	if len(late) == 0 && !normalize.HasSubqueryOrCoordinatorExpr(q) {
		return tree, q, nil
	}
	r := &decorrelator{Joins: j, prefersProbes: prefersProbes, tree: tree, values: map[int]expr.Expr{}}
	var err error
	join := func(x expr.Expr) bool {
		eachUnconditionalSubquery(x, func(s *expr.Subquery) {
			if _, known := r.values[s.Number]; !known && err == nil && r.added < maxDecorrelatedJoins {
				r.values[s.Number], err = r.joinSubquery(s)
			}
		})
		return err != nil
	}
	above := &InnerJoin{}
	for _, c := range late {
		join(c.Expr)
	}
	if q.AnyExpr(join); err != nil {
		return nil, nil, err
	}
	for _, c := range late {
		x, err := r.replaceSubqueries(c.Expr)
		if err != nil {
			return nil, nil, err
		}
		above.Conds = append(above.Conds, j.Condition(x))
	}
	q, err = q.Rewrite(r.replaceSubqueries)
	if len(late) == 0 {
		return r.tree, q, err
	}
	above.Add(r.tree)
	return above, q, err
}

// eachUnconditionalSubquery visits the subqueries in x that are always evaluated, skipping those that CASE or
// COALESCE guards.
func eachUnconditionalSubquery(x expr.Expr, visit func(*expr.Subquery)) {
	expr.Walk(x, func(x expr.Expr) bool {
		switch x := x.(type) {
		case *expr.Case:
			return false
		case *expr.Coalesce:
			eachUnconditionalSubquery(x.Args[0], visit)
			return false
		case *expr.Subquery:
			visit(x)
			return false
		}
		return expr.HasSubquery(x)
	})
}

// replaceSubqueries replaces the decorrelated subqueries in x with expressions over the joined rows.
func (r *decorrelator) replaceSubqueries(x expr.Expr) (expr.Expr, error) {
	return expr.Rewrite(x, func(x expr.Expr) (expr.Expr, error) {
		if s, ok := x.(*expr.Subquery); ok && r.values[s.Number] != nil {
			return r.values[s.Number], nil
		}
		return x, nil
	})
}

// canDecorrelate reports whether joinSubquery can turn x into a join. groups is the aggregated relation to join
// with, or nil for a join on a unique key.
func canDecorrelate(p *core.Planner, x *expr.Subquery) (groups *groupedSubquery, ok bool, err error) {
	if !p.Rules.Enabled(rule.Decorrelate) {
		return nil, false, nil
	}
	e := p.Subqueries[x.Number]
	if e.Repeated || !slices.ContainsFunc(x.Args, expr.HasColumns) || len(x.Args) != len(e.Params) || !normalize.Repeatable(p, e.Query) {
		return nil, false, nil
	}
	switch {
	case e.Kind == plan.ScalarSubquery && !e.Query.Grouped:
		return nil, uniqueKeyColumn(e.Query) >= 0 && normalize.ConditionsCannotFail(p, e.Query, e.Params), nil
	case e.Kind == plan.ScalarSubquery, e.Kind == plan.ExistsSubquery && !e.Query.Grouped:
		groups, err = decorrelateAggregate(p, e.Query, e.Params)
	}
	return groups, groups != nil, err
}

// joinSubquery joins the tree with the relation that subquery x reads. It returns x's value as an expression over
// the joined rows, or nil if x stays a subquery.
func (r *decorrelator) joinSubquery(x *expr.Subquery) (expr.Expr, error) {
	groups, ok, err := canDecorrelate(r.Planner, x)
	if !ok || err != nil {
		return nil, err
	}
	e := r.Planner.Subqueries[x.Number]
	if e.Kind == plan.ExistsSubquery && r.prefersProbes(r.tree, e) {
		return nil, nil
	}
	for i, p := range e.Params {
		r.params[p] = x.Args[i]
	}
	var value expr.Expr
	switch {
	case groups == nil:
		r.tree, value, err = r.joinByUniqueKey(r.tree, e.Query)
	case e.Kind == plan.ExistsSubquery:
		value, err = expr.NewIsNull(groups.column(0), true)
	default:
		value, err = groups.rewriteOutput(e.Query.Output[0].Expr)
	}
	if groups != nil && err == nil {
		r.tree, err = r.joinByGroup(r.tree, groups)
	}
	if err != nil {
		return nil, err
	}
	rule.Decorrelate.Record()
	r.Planner.MarkJoined(e)
	r.added++
	return r.Resolve(value)
}

// leftJoin returns the left join of two join trees. The right tree must have at most one match for each left row.
func (j *Joins) leftJoin(left, right Node, on []expr.Expr) (Node, error) {
	out := &OuterJoin{Kind: plan.LeftJoin, Left: left, Right: right}
	for _, c := range on {
		conds, err := j.SplitConditions(c)
		if err != nil {
			return nil, err
		}
		out.On = append(out.On, conds...)
	}
	out.All.AddAll(left.Relations())
	out.All.AddAll(right.Relations())
	var err error
	out.Right, err = j.pushDownRight(out)
	return out, err
}

// uniqueKeyColumn checks whether q's WHERE clause fixes a unique key of its table, so that q finds at most one row.
// If so, it returns one column of that key. It returns -1 if q may find more rows, or is too complex to be turned
// into a join.
func uniqueKeyColumn(q *logical.Select) int {
	t, ok := q.From.(*logical.Table)
	value := q.Output[0].Expr
	if !ok || t.Lock != nil || q.Where == nil || q.Limit != nil || len(q.On) > 0 || expr.HasSubquery(value) || expr.HasSubquery(q.Where) || !normalize.IsSmallExpr(value) {
		return -1
	}
	var key []int
	for _, c := range normalize.Conjuncts(q.Where) {
		call, ok := c.(*expr.Call)
		if !ok || call.Op != "=" || len(call.Args) != 2 {
			continue
		}
		for i, side := range call.Args {
			column, ok := side.(*expr.Column)
			if ok && !expr.HasColumns(call.Args[1-i]) && !slices.Contains(key, column.Index-t.Base) {
				key = append(key, column.Index-t.Base)
			}
		}
	}
	if _, unique := t.Table.UniqueKey(key); !unique {
		return -1
	}
	return key[0]
}

// joinByUniqueKey joins a tree with the table of a subquery that finds at most one row. It also returns the
// subquery's value.
func (j *Joins) joinByUniqueKey(tree Node, q *logical.Select) (Node, expr.Expr, error) {
	t := q.From.(*logical.Table)
	right, err := j.BuildTree(t, true)
	if err != nil {
		return nil, nil, err
	}
	value := q.Output[0].Expr
	if !normalize.PropagatesNull(value, func(int) bool { return true }) {
		key := t.Table.Columns[uniqueKeyColumn(q)]
		found, err := expr.NewIsNull(expr.NewColumn(t.Base+uniqueKeyColumn(q), key.Type, key.Name), true)
		if err != nil {
			return nil, nil, err
		}
		if value, err = expr.NewCase(nil, []expr.When{{Cond: found, Then: value}}, nil); err != nil {
			return nil, nil, err
		}
	}
	tree, err = j.leftJoin(tree, right, normalize.Conjuncts(q.Where))
	return tree, value, err
}

// joinByGroup left-joins a tree with the aggregated groups that its rows refer to.
func (j *Joins) joinByGroup(tree Node, groups *groupedSubquery) (Node, error) {
	on, err := groups.joinConditions()
	if err != nil {
		return nil, err
	}
	right, err := j.addLeaf(&groups.Subquery, groups.Base)
	if err != nil {
		return nil, err
	}
	return j.leftJoin(tree, right, on)
}

// decorrelateLateral turns a LATERAL subquery that returns one row of aggregates per left row into a join with
// grouped rows. It returns nil if the subquery must run once per row.
func (j *Joins) decorrelateLateral(r *logical.Join, left Node) (Node, error) {
	if !j.Planner.Rules.Enabled(rule.DecorrelateLateral) {
		return nil, nil
	}
	s, ok := r.Right.(*logical.Subquery)
	if !ok || r.Kind != plan.InnerJoin && r.Kind != plan.LeftJoin || len(s.Params) == 0 || !s.Query.Grouped || r.On != nil && !normalize.AlwaysTrue(r.On) || !normalize.Repeatable(j.Planner, s.Query) {
		return nil, nil
	}
	q, err := flattenSubqueries(s.Query)
	if err != nil {
		return nil, err
	}
	groups, err := decorrelateAggregate(j.Planner, q, s.Params)
	if groups == nil || err != nil {
		return nil, err
	}
	rule.DecorrelateLateral.Record()
	for i, p := range s.Params {
		if j.params[p], err = j.Resolve(s.Args[i]); err != nil {
			return nil, err
		}
	}
	tree, err := j.joinByGroup(left, groups)
	if err != nil {
		return nil, err
	}
	for i, c := range q.Output {
		value, err := groups.rewriteOutput(c.Expr)
		if err != nil {
			return nil, err
		}
		if j.columns[s.Base+i], err = j.Resolve(value); err != nil {
			return nil, err
		}
	}
	return tree, nil
}

// maxFlattenedSize is the maximum number of nodes in an expression that flattenSubqueries produces.
const maxFlattenedSize = 1024

// flattenSubqueries merges nested subqueries in FROM into q, as long as they only filter and project.
func flattenSubqueries(q *logical.Select) (*logical.Select, error) {
	for {
		s, ok := q.From.(*logical.Subquery)
		if !ok || !onlyFiltersAndProjects(s.Query) {
			return q, nil
		}
		put := func(x expr.Expr) (expr.Expr, error) {
			return expr.Rewrite(x, func(x expr.Expr) (expr.Expr, error) {
				if c, ok := x.(*expr.Column); ok {
					return s.Query.Output[c.Index-s.Base].Expr, nil
				}
				return x, nil
			})
		}
		out, err := q.Rewrite(put)
		if err != nil || out.AnyExpr(func(x expr.Expr) bool { return !normalize.FitsNodeLimit(x, maxFlattenedSize) }) {
			return q, err
		}
		out.From = s.Query.From
		switch {
		case out.Where == nil:
			out.Where = s.Query.Where
		case s.Query.Where != nil:
			if out.Where, err = expr.NewAnd(s.Query.Where, out.Where); err != nil {
				return nil, err
			}
		}
		q, err = out.Rewrite(func(x expr.Expr) (expr.Expr, error) {
			return expr.Rewrite(x, func(x expr.Expr) (expr.Expr, error) {
				if p, ok := x.(*expr.Param); ok {
					if i := slices.Index(s.Params, p); i >= 0 {
						return s.Args[i], nil
					}
				}
				return x, nil
			})
		})
		if err != nil {
			return nil, err
		}
	}
}

// HasDecorrelatableSubquery reports whether x contains a subquery that DecorrelateSubqueries would turn into a
// join.
func HasDecorrelatableSubquery(p *core.Planner, x expr.Expr) bool {
	found := false
	eachUnconditionalSubquery(x, func(s *expr.Subquery) {
		if !found {
			_, found, _ = canDecorrelate(p, s) // an error recurs when the join is built
		}
	})
	return found
}

// LateConditions splits conds in two. The late result holds the conditions whose subqueries DecorrelateSubqueries
// will turn into joins, and which must be evaluated above those joins. Two kinds of condition stay in rest even
// though they have a subquery: a bare EXISTS, which semiJoin handles, and a condition that unnest can turn into an
// inner join.
func (j *Joins) LateConditions(conds []normalize.Condition) (rest, late []normalize.Condition) {
	if !slices.ContainsFunc(conds, func(c normalize.Condition) bool { return expr.HasSubquery(c.Expr) }) {
		return conds, nil
	}
	for _, c := range conds {
		x := c.Expr
		if not, ok := x.(*expr.Not); ok {
			x = not.Arg
		}
		_, alone := x.(*expr.Subquery)
		if !alone {
			test, _, _ := j.conditionOnGroups(c.Expr) // an error recurs when the join is built
			alone = test != nil
		}
		if !alone && HasDecorrelatableSubquery(j.Planner, x) {
			late = append(late, c)
		} else {
			rest = append(rest, c)
		}
	}
	return rest, late
}

// SimplifyExists removes a LIMIT that cannot affect whether q returns a row. Frameworks often write LIMIT 1 inside
// EXISTS.
func SimplifyExists(p *core.Planner, q *logical.Select) *logical.Select {
	if q.Limit == nil || q.Limit.Offset != nil || len(q.On) > 0 || !p.Rules.Enabled(rule.SimplifyExists) {
		return q
	}
	x, err := p.Folder.Fold(q.Limit.Count)
	if count, ok := x.(*expr.Const); err != nil || !ok || count.Value.IsNull() || count.Value.Int() < 1 {
		return q
	}
	rule.SimplifyExists.Record()
	any := *q
	any.Limit, any.Order = nil, nil
	return &any
}

// WithoutSelectList removes the select list and the order from the query of an EXISTS, unless they may affect whether it returns
// a row or which row it locks. This is not optional: as in PostgreSQL, they must have no effect and raise no error.
func WithoutSelectList(q *logical.Select) *logical.Select {
	if q.Distinct || len(q.On) > 0 || q.Grouped || q.Limit != nil && q.Limit.WithTies || LocksRows(q.From) {
		return q
	}
	bare := *q
	bare.Output, bare.Order = nil, nil
	return &bare
}
