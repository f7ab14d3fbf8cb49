package optimize

import (
	"slices"

	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/planner/plans/logical"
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
	*joinPlanner
	tree   joinNode
	values map[int]expr.Expr // replacement for each subquery by number; nil if it stays a subquery
	joins  int
}

// decorrelateSubqueries turns correlated subqueries into joins with tree. It handles the subqueries in q's
// expressions and those in late, the conditions that lateConditions has set aside. These conditions are applied
// above the new joins. It returns the extended tree and the rewritten query.
func (j *joinPlanner) decorrelateSubqueries(tree joinNode, q *logical.Select, late []condition) (joinNode, *logical.Select, error) {
	if len(late) == 0 && !hasSubqueryOrCoordinatorExpr(q) {
		return tree, q, nil
	}
	r := &decorrelator{joinPlanner: j, tree: tree, values: map[int]expr.Expr{}}
	var err error
	join := func(x expr.Expr) bool {
		eachUnconditionalSubquery(x, func(s *expr.Subquery) {
			if _, known := r.values[s.Number]; !known && err == nil && r.joins < maxDecorrelatedJoins {
				r.values[s.Number], err = r.joinSubquery(s)
			}
		})
		return err != nil
	}
	above := &innerJoin{}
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
		above.conds = append(above.conds, j.condition(x))
	}
	q, err = q.Rewrite(r.replaceSubqueries)
	if len(late) == 0 {
		return r.tree, q, err
	}
	above.add(r.tree)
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
func (p *Planner) canDecorrelate(x *expr.Subquery) (groups *groupedSubquery, ok bool, err error) {
	if !p.Rules.Enabled(rule.Decorrelate) {
		return nil, false, nil
	}
	e := p.subqueries[x.Number]
	if e.Repeated || !slices.ContainsFunc(x.Args, expr.HasColumns) || len(x.Args) != len(e.Params) || !p.Repeatable(e.Query) {
		return nil, false, nil
	}
	switch {
	case e.Kind == plan.ScalarSubquery && !e.Query.Grouped:
		return nil, uniqueKeyColumn(e.Query) >= 0 && p.conditionsCannotFail(e.Query, e.Params), nil
	case e.Kind == plan.ScalarSubquery, e.Kind == plan.ExistsSubquery && !e.Query.Grouped:
		groups, err = p.decorrelateAggregate(e.Query, e.Params)
	}
	return groups, groups != nil, err
}

// joinSubquery joins the tree with the relation that subquery x reads. It returns x's value as an expression over
// the joined rows, or nil if x stays a subquery.
func (r *decorrelator) joinSubquery(x *expr.Subquery) (expr.Expr, error) {
	groups, ok, err := r.planner.canDecorrelate(x)
	if !ok || err != nil {
		return nil, err
	}
	e := r.planner.subqueries[x.Number]
	if e.Kind == plan.ExistsSubquery && r.prefersProbes(e) {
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
	r.planner.markJoined(e)
	r.joins++
	return r.resolve(value)
}

// prefersProbes reports whether an EXISTS should stay a subquery, which stops at the first match for each row. As a join it
// would read all matches.
func (r *decorrelator) prefersProbes(e *logical.SubqueryExpr) bool {
	t, ok := e.Query.From.(*logical.Table)
	if !ok || !CanPushDown(e.Query.Where) || FiltersOnCoordinator(t.RowSecurityFilter) {
		return false
	}
	scan, err := r.scanOf(t, e.Query.Where)
	if err != nil || (costModel{planner: r.planner}).scan(scan).keyed == 0 { // an error recurs when the join is built
		return false
	}
	r.planner.UsesStatistics = true
	return r.planner.preferLookUps(r.estimateRows(r.tree)*indexLookUpCost, r.planner.fullScanCost(t))
}

// leftJoin returns the left join of two join trees. The right tree must have at most one match for each left row.
func (j *joinPlanner) leftJoin(left, right joinNode, on []expr.Expr) (joinNode, error) {
	out := &outerJoin{kind: plan.LeftJoin, left: left, right: right}
	for _, c := range on {
		conds, err := j.splitConditions(c)
		if err != nil {
			return nil, err
		}
		out.on = append(out.on, conds...)
	}
	out.all.addAll(left.relations())
	out.all.addAll(right.relations())
	var err error
	out.right, err = j.pushDownRight(out)
	return out, err
}

// uniqueKeyColumn checks whether q's WHERE clause fixes a unique key of its table, so that q finds at most one row.
// If so, it returns one column of that key. It returns -1 if q may find more rows, or is too complex to be turned
// into a join.
func uniqueKeyColumn(q *logical.Select) int {
	t, ok := q.From.(*logical.Table)
	value := q.Output[0].Expr
	if !ok || t.Lock != nil || q.Where == nil || q.Limit != nil || len(q.On) > 0 || expr.HasSubquery(value) || expr.HasSubquery(q.Where) || !isSmallExpr(value) {
		return -1
	}
	var key []int
	for _, c := range conjuncts(q.Where) {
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
func (j *joinPlanner) joinByUniqueKey(tree joinNode, q *logical.Select) (joinNode, expr.Expr, error) {
	t := q.From.(*logical.Table)
	right, err := j.buildTree(t, true)
	if err != nil {
		return nil, nil, err
	}
	value := q.Output[0].Expr
	if !propagatesNull(value, func(int) bool { return true }) {
		key := t.Table.Columns[uniqueKeyColumn(q)]
		found, err := expr.NewIsNull(expr.NewColumn(t.Base+uniqueKeyColumn(q), key.Type, key.Name), true)
		if err != nil {
			return nil, nil, err
		}
		if value, err = expr.NewCase(nil, []expr.When{{Cond: found, Then: value}}, nil); err != nil {
			return nil, nil, err
		}
	}
	tree, err = j.leftJoin(tree, right, conjuncts(q.Where))
	return tree, value, err
}

// joinByGroup left-joins a tree with the aggregated groups that its rows refer to.
func (j *joinPlanner) joinByGroup(tree joinNode, groups *groupedSubquery) (joinNode, error) {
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
func (j *joinPlanner) decorrelateLateral(r *logical.Join, left joinNode) (joinNode, error) {
	if !j.planner.Rules.Enabled(rule.DecorrelateLateral) {
		return nil, nil
	}
	s, ok := r.Right.(*logical.Subquery)
	if !ok || r.Kind != plan.InnerJoin && r.Kind != plan.LeftJoin || len(s.Params) == 0 || !s.Query.Grouped || r.On != nil && !alwaysTrue(r.On) || !j.planner.Repeatable(s.Query) {
		return nil, nil
	}
	q, err := flattenSubqueries(s.Query)
	if err != nil {
		return nil, err
	}
	groups, err := j.planner.decorrelateAggregate(q, s.Params)
	if groups == nil || err != nil {
		return nil, err
	}
	rule.DecorrelateLateral.Record()
	for i, p := range s.Params {
		if j.params[p], err = j.resolve(s.Args[i]); err != nil {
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
		if j.columns[s.Base+i], err = j.resolve(value); err != nil {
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
		if err != nil || out.AnyExpr(func(x expr.Expr) bool { return !fitsNodeLimit(x, maxFlattenedSize) }) {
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

// hasDecorrelatableSubquery reports whether x contains a subquery that decorrelateSubqueries would turn into a
// join.
func (p *Planner) hasDecorrelatableSubquery(x expr.Expr) bool {
	found := false
	eachUnconditionalSubquery(x, func(s *expr.Subquery) {
		if !found {
			_, found, _ = p.canDecorrelate(s) // an error recurs when the join is built
		}
	})
	return found
}

// lateConditions splits conds in two. The late result holds the conditions whose subqueries decorrelateSubqueries
// will turn into joins, and which must be evaluated above those joins. Two kinds of condition stay in rest even
// though they have a subquery: a bare EXISTS, which semiJoin handles, and a condition that unnest can turn into an
// inner join.
func (j *joinPlanner) lateConditions(conds []condition) (rest, late []condition) {
	if !slices.ContainsFunc(conds, func(c condition) bool { return expr.HasSubquery(c.Expr) }) {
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
		if !alone && j.planner.hasDecorrelatableSubquery(x) {
			late = append(late, c)
		} else {
			rest = append(rest, c)
		}
	}
	return rest, late
}

// simplifyExists removes a LIMIT that cannot affect whether q returns a row. Frameworks often write LIMIT 1 inside
// EXISTS.
func (p *Planner) simplifyExists(q *logical.Select) *logical.Select {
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

// withoutSelectList removes the select list and the order from the query of an EXISTS, unless they may affect whether it returns
// a row or which row it locks. This is not optional: as in PostgreSQL, they must have no effect and raise no error.
func withoutSelectList(q *logical.Select) *logical.Select {
	if q.Distinct || len(q.On) > 0 || q.Grouped || q.Limit != nil && q.Limit.WithTies || locksRows(q.From) {
		return q
	}
	bare := *q
	bare.Output, bare.Order = nil, nil
	return &bare
}

// planAboveLimit plans a query that evaluates the given column expressions over the result of page. The page query
// has a LIMIT, so the expressions are evaluated for only a few rows.
func (p *Planner) planAboveLimit(page *logical.Select, columns []expr.Expr) (plan.Stage, error) {
	order := slices.Clone(page.Order)
	for i, k := range order {
		if k.Column < 0 {
			page.Output = append(page.Output, logical.Column{Expr: k.Expr})
			k.Column = len(page.Output) - 1
			page.Order[i] = logical.SortKey{Column: k.Column, Descending: k.Descending, NullsFirst: k.NullsFirst}
		}
		order[i].Column = k.Column
	}
	base := p.NewColumnIDs(len(page.Output))
	for i, k := range order {
		x := page.Output[k.Column].Expr
		order[i].Column, order[i].Expr = -1, expr.NewColumn(base+k.Column, x.Type(), expr.ColumnLabel(x))
	}
	q := &logical.Select{From: &logical.Subquery{Base: base, Query: page}, Order: order}
	for _, x := range columns {
		x, err := expr.MapColumnsInterruptible(p.Folder.Interrupt, x, func(i int) int { return base + i })
		if err != nil {
			return nil, err
		}
		q.Output = append(q.Output, logical.Column{Expr: x})
	}
	return p.Query(q)
}
