package optimize

import (
	"slices"

	"github.com/ssmr/ssmr/internal/expr"
	"github.com/ssmr/ssmr/planner/logical"
	"github.com/ssmr/ssmr/planner/plan"
)

// A query within an expression that knows the row, as (SELECT count(*) FROM t WHERE t.a = b), would run once for each
// row. Where it asks one table by equalities, what it says of some hundred rows is found together, by a left join.

// maxPerRow bounds the joins that are made of queries within the expressions of one query.
const maxPerRow = 16

// perRow makes joins of the queries in some expressions.
type perRow struct {
	*joining
	tree   node
	values map[int]expr.Expr // what stands for a query, by its number; nil: it stays
	joins  int
}

// joinPerRow joins a tree with what queries in the expressions over its rows ask for. late are conditions on the result.
func (j *joining) joinPerRow(tree node, q *logical.Select, late []condition) (node, *logical.Select, error) {
	if len(late) == 0 && !asks(q) {
		return tree, q, nil
	}
	r := &perRow{joining: j, tree: tree, values: map[int]expr.Expr{}}
	var err error
	join := func(x expr.Expr) bool {
		askedAlways(x, func(s *expr.Subquery) {
			if _, known := r.values[s.Number]; !known && err == nil && r.joins < maxPerRow {
				r.values[s.Number], err = r.join(s)
			}
		})
		return err != nil
	}
	above := &group{}
	for _, c := range late {
		join(c.Expr)
	}
	if q.Any(join); err != nil {
		return nil, nil, err
	}
	for _, c := range late {
		x, err := r.expression(c.Expr)
		if err != nil {
			return nil, nil, err
		}
		above.conds = append(above.conds, j.condition(x))
	}
	q, err = q.Rewrite(r.expression)
	if len(late) == 0 {
		return r.tree, q, err
	}
	above.add(r.tree)
	return above, q, err
}

// askedAlways visits the queries in an expression that are asked for whatever else it has.
func askedAlways(x expr.Expr, visit func(*expr.Subquery)) {
	expr.Walk(x, func(x expr.Expr) bool {
		switch x := x.(type) {
		case *expr.Case:
			return false
		case *expr.Coalesce:
			askedAlways(x.Args[0], visit)
			return false
		case *expr.Subquery:
			visit(x)
			return false
		}
		return expr.HasSubquery(x)
	})
}

// expression has the values of joins in the place of queries.
func (r *perRow) expression(x expr.Expr) (expr.Expr, error) {
	return expr.Rewrite(x, func(x expr.Expr) (expr.Expr, error) {
		if s, ok := x.(*expr.Subquery); ok && r.values[s.Number] != nil {
			return r.values[s.Number], nil
		}
		return x, nil
	})
}

// joins reports whether join makes a join of a query: by groups, or with a row by its key where these are nil.
func (p *Planner) joins(x *expr.Subquery) (groups *grouped, ok bool, err error) {
	e := p.expressions[x.Number]
	if e.Repeated || !slices.ContainsFunc(x.Args, expr.HasColumns) || len(x.Args) != len(e.Params) || !p.Repeatable(e.Query) {
		return nil, false, nil
	}
	switch {
	case e.Kind == plan.ScalarSubquery && !e.Query.Grouped:
		return nil, uniqueKey(e.Query) >= 0 && p.selects(e.Query, e.Params), nil
	case e.Kind == plan.ScalarSubquery, e.Kind == plan.ExistsSubquery && !e.Query.Grouped:
		groups, err = p.groupsOf(e.Query, e.Params)
	}
	return groups, groups != nil, err
}

// join joins the tree with what a query asks for. It returns the query's value over the rows of the join; nil where the query
// stays.
func (r *perRow) join(x *expr.Subquery) (expr.Expr, error) {
	groups, ok, err := r.planner.joins(x)
	if !ok || err != nil {
		return nil, err
	}
	e := r.planner.expressions[x.Number]
	for i, p := range e.Params {
		r.params[p] = x.Args[i]
	}
	var value expr.Expr
	switch {
	case groups == nil:
		r.tree, value, err = r.byKey(r.tree, e.Query)
	case e.Kind == plan.ExistsSubquery:
		value, err = expr.NewIsNull(groups.column(0), true)
	default:
		value, err = groups.value(e.Query.Output[0].Expr)
	}
	if groups != nil && err == nil {
		r.tree, err = r.byGroup(r.tree, groups)
	}
	if err != nil {
		return nil, err
	}
	e.Joined = true
	r.joins++
	return r.resolve(value)
}

// leftJoin joins a tree with a relation that has one row at most for each of its rows.
func (j *joining) leftJoin(left, right node, on []expr.Expr) (node, error) {
	out := &outerJoin{kind: plan.LeftJoin, left: left, right: right}
	for _, c := range on {
		conds, err := j.conditions(c)
		if err != nil {
			return nil, err
		}
		out.on = append(out.on, conds...)
	}
	out.all.addAll(left.relations())
	out.all.addAll(right.relations())
	var err error
	out.right, err = j.pushDownSide(out)
	return out, err
}

// uniqueKey is a column of a key by which a query finds one row of a table at most; -1 where it may find more.
func uniqueKey(q *logical.Select) int {
	t, ok := q.From.(*logical.Table)
	value := q.Output[0].Expr
	if !ok || t.Lock != nil || q.Where == nil || q.Limit != nil || len(q.On) > 0 || expr.HasSubquery(value) || expr.HasSubquery(q.Where) || !small(value) {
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

// byKey joins a tree with the table of a query that finds one row at most. It returns the query's value.
func (j *joining) byKey(tree node, q *logical.Select) (node, expr.Expr, error) {
	t := q.From.(*logical.Table)
	right, err := j.leaf(t, t.Base)
	if err != nil {
		return nil, nil, err
	}
	value := q.Output[0].Expr
	if !isNull(value, func(int) bool { return true }) {
		key := t.Table.Columns[uniqueKey(q)]
		found, err := expr.NewIsNull(expr.NewColumn(t.Base+uniqueKey(q), key.Type, key.Name), true)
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

// byGroup joins a tree with the groups that its rows ask for.
func (j *joining) byGroup(tree node, groups *grouped) (node, error) {
	on, err := groups.on()
	if err != nil {
		return nil, err
	}
	right, err := j.leaf(&groups.Subquery, groups.Base)
	if err != nil {
		return nil, err
	}
	return j.leftJoin(tree, right, on)
}

// lateral makes a join by groups of a LATERAL query in FROM that has one row of aggregates for each row on its left; nil where
// it has to run for each.
func (j *joining) lateral(r *logical.Join, left node) (node, error) {
	s, ok := r.Right.(*logical.Subquery)
	if !ok || r.Kind != plan.InnerJoin && r.Kind != plan.LeftJoin || len(s.Params) == 0 || !s.Query.Grouped || r.On != nil && !alwaysTrue(r.On) || !j.planner.Repeatable(s.Query) {
		return nil, nil
	}
	q, err := flat(s.Query)
	if err != nil {
		return nil, err
	}
	groups, err := j.planner.groupsOf(q, s.Params)
	if groups == nil || err != nil {
		return nil, err
	}
	for i, p := range s.Params {
		if j.params[p], err = j.resolve(s.Args[i]); err != nil {
			return nil, err
		}
	}
	tree, err := j.byGroup(left, groups)
	if err != nil {
		return nil, err
	}
	for i, c := range q.Output {
		value, err := groups.value(c.Expr)
		if err != nil {
			return nil, err
		}
		if j.columns[s.Base+i], err = j.resolve(value); err != nil {
			return nil, err
		}
	}
	return tree, nil
}

// maxFlat bounds the size of an expression that flat makes.
const maxFlat = 1024

// flat is a query whose queries in FROM are a part of it, as far as they do nothing that has to be done before.
func flat(q *logical.Select) (*logical.Select, error) {
	for {
		s, ok := q.From.(*logical.Subquery)
		if !ok || !rowByRow(s.Query) {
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
		if err != nil || out.Any(func(x expr.Expr) bool { return !ofSize(x, maxFlat) }) {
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

// asksTogether reports whether an expression has a query that joinPerRow makes a join of.
func (p *Planner) asksTogether(x expr.Expr) bool {
	found := false
	askedAlways(x, func(s *expr.Subquery) {
		if !found {
			_, found, _ = p.joins(s) // an error comes again where it is joined
		}
	})
	return found
}

// lateConditions takes those out of some conditions that are judged behind the joins with what they ask for. EXISTS by itself, and
// aggregates that are NULL without rows, have joins of their own.
func (j *joining) lateConditions(conds []condition) (rest, late []condition) {
	if !slices.ContainsFunc(conds, func(c condition) bool { return expr.HasSubquery(c.Expr) }) {
		return conds, nil
	}
	for _, c := range conds {
		x := c.Expr
		if not, ok := x.(*expr.Not); ok {
			x = not.Arg
		}
		_, alone := x.(*expr.Subquery)
		if s := j.onlySubquery(x); s != nil && !alone {
			q := j.planner.expressions[s.Number].Query
			alone = q.Grouped && !slices.ContainsFunc(q.Aggregates, counts)
		}
		if !alone && j.planner.asksTogether(x) {
			late = append(late, c)
		} else {
			rest = append(rest, c)
		}
	}
	return rest, late
}

// anyRow is a query of which it matters alone whether it has a row: LIMIT 1 does not, as frameworks write it in EXISTS.
func (p *Planner) anyRow(q *logical.Select) *logical.Select {
	if q.Limit == nil || q.Limit.Offset != nil || len(q.On) > 0 {
		return q
	}
	x, err := p.Folder.Fold(q.Limit.Count)
	if count, ok := x.(*expr.Const); err != nil || !ok || count.Value.IsNull() || count.Value.Int() < 1 {
		return q
	}
	any := *q
	any.Limit, any.Order = nil, nil
	return &any
}

// overPage plans columns over the rows of a query with LIMIT, which are few.
func (p *Planner) overPage(page *logical.Select, columns []expr.Expr) (plan.Stage, error) {
	order := slices.Clone(page.Order)
	for i, k := range order {
		if k.Column < 0 {
			page.Output = append(page.Output, logical.Column{Expr: k.Expr})
			k.Column = len(page.Output) - 1
			page.Order[i] = logical.SortKey{Column: k.Column, Descending: k.Descending, NullsFirst: k.NullsFirst}
		}
		order[i].Column = k.Column
	}
	base := p.Columns(len(page.Output))
	for i, k := range order {
		x := page.Output[k.Column].Expr
		order[i].Column, order[i].Expr = -1, expr.NewColumn(base+k.Column, x.Type(), expr.ColumnLabel(x))
	}
	q := &logical.Select{From: &logical.Subquery{Base: base, Query: page}, Order: order}
	for _, x := range columns {
		x, err := expr.MapColumnsWithin(p.Folder.Interrupt, x, func(i int) int { return base + i })
		if err != nil {
			return nil, err
		}
		q.Output = append(q.Output, logical.Column{Expr: x})
	}
	return p.Query(q)
}
