package compose

// subqueryBody returns the clauses FROM and WHERE of a subquery. About two thirds of the subqueries are correlated,
// usually by an equality.
func (g *generator) subqueryBody(s scope) (*node, source) {
	from := g.from(s.nested(g.chance(65)))
	inner := from.scope
	var conditions []*node
	if len(inner.outer) > 0 {
		outer := pick(g.random, inner.outer...)
		operator := "="
		if !outer.large && g.chance(15) {
			operator = g.comparison()
		}
		conditions = append(conditions, g.link(inner.local[0], operator, outer).or("true"))
	}
	if g.chance(65) {
		conditions = append(conditions, g.condition(inner))
	}
	return sql("FROM ??", from.node, where(conditions...)), from
}

// link compares a column of each of two relations.
func (g *generator) link(left relation, operator string, right relation) *node {
	if g.chance(30) {
		return sql("?.tenant ? ?.tenant", left.name, operator, right.name)
	}
	return sql("? ? ?", g.column(left), operator, g.column(right))
}

func where(conditions ...*node) *node {
	switch len(conditions) {
	case 0:
		return nothing()
	case 1:
		return optional(" WHERE ?", conditions[0])
	}
	return optional(" WHERE ?", list(" AND ", conditions).orChild(0, 1))
}

// scalarSubquery returns a subquery with at most one row, whose value has the type of the results of value.
func (g *generator) scalarSubquery(s scope, value func(scope) *node, isInteger bool) *node {
	if g.chance(6) && s.depth+1 < maxDepth {
		with, inner := g.nestedWith(s)
		g.subqueries++ // for a second reader of the query
		return sql("(?SELECT ?)", with, g.scalarSubquery(inner, value, isInteger))
	}
	switch g.IntN(10) {
	case 0:
		return sql("(SELECT ?)", value(s.nested(true))).orChild(0)
	case 1, 2:
		inner := s.nested(g.chance(70))
		t := g.anyTable()
		r := relation{name: g.alias("t"), unique: true}
		return sql("(SELECT ? FROM ? ? WHERE ?.id = ?)", value(inner.and(r)), t.name, r.name, r.name, g.integer(inner))
	case 3, 4, 5:
		body, from := g.subqueryBody(s)
		return sql("(SELECT ? ?? LIMIT 1?)", value(from.scope), body, g.orderOfOneColumn(from), g.offset())
	}
	body, from := g.subqueryBody(s)
	if isInteger {
		return sql("(SELECT ? ?)", g.aggregate(from.scope), body)
	}
	return sql("(SELECT ?(?.s) ?)", pick(g.random, "min", "max"), from.scope.local[0].name, body)
}

// aggregate returns an integer aggregate. Its argument has a local column, because it would otherwise belong to an
// outer query.
func (g *generator) aggregate(s scope) *node {
	argument := g.column(pick(g.random, s.local...))
	if g.chance(25) {
		argument = sql("? + ?", argument, g.integer(s.operand())).orChild(0)
	}
	filter := g.sometimes(12, func() *node { return optional(" FILTER (WHERE ?)", g.condition(s.operand())) })
	switch g.IntN(6) {
	case 0:
		return sql("count(*)::int")
	case 1:
		return sql("(count(??)?)::int", pick(g.random, "", "DISTINCT "), argument, filter)
	case 2:
		return sql("(sum(?)? % 10)::int", argument, filter)
	}
	return sql("?(?)?", pick(g.random, "min", "max"), argument, filter)
}

func (g *generator) direction() string {
	return pick(g.random, "", "", " DESC", " DESC", " NULLS FIRST")
}

func (g *generator) offset() *node {
	return g.sometimes(15, func() *node { return optional(" OFFSET ?", g.IntN(3)) })
}

// sortKey returns a key for ORDER BY. The cast keeps a constant from being read as a position.
func (g *generator) sortKey(s scope) *node {
	if g.chance(60) {
		return sql("??", g.column(pick(g.random, s.local...)), g.direction())
	}
	return sql("(?)::int?", g.integer(s), g.direction())
}

// orderOfOneColumn returns an ORDER BY under which only equal values of a query's single column tie.
func (g *generator) orderOfOneColumn(from source) *node {
	last := sql("1?", g.direction())
	if from.unique && g.chance(70) {
		last = sql("?.id?", from.scope.local[0].name, g.direction())
	}
	return sql(" ORDER BY ??", g.sometimes(40, func() *node { return optional("?, ", g.sortKey(from.scope)) }), last)
}

// limit returns a LIMIT clause whose count may be a parameter or an uncorrelated subquery.
func (g *generator) limit(s scope) *node {
	count := sql("?", 1+g.IntN(5))
	if g.chance(20) {
		count = sql("abs(?)", g.integer(scope{with: s.with, depth: s.depth})).or("2")
	}
	return optional(" LIMIT ??", count, g.offset())
}

// integerSet returns a query with one integer column.
func (g *generator) integerSet(s scope) *node {
	body, from := g.subqueryBody(s)
	query := sql("SELECT ? ?", g.integer(from.scope), body)
	switch {
	case g.chance(20):
		return sql("???", query, g.orderOfOneColumn(from), g.limit(from.scope))
	case g.chance(10) && g.takeSubquery(s):
		return sql("? ? (?)", query, g.setOperator(), g.integerSet(s)).orChild(0, 2)
	}
	return query
}

func (g *generator) setOperator() string {
	return pick(g.random, "UNION ALL", "UNION ALL", "UNION", "EXCEPT", "INTERSECT")
}

func (g *generator) array(s scope) *node {
	body, from := g.subqueryBody(s)
	limit := g.sometimes(25, func() *node { return g.limit(from.scope) })
	return sql("ARRAY(SELECT ? ???)", g.integer(from.scope), body, g.orderOfOneColumn(from), limit)
}

func (g *generator) subqueryCondition(s scope) *node {
	o := s.operand()
	negation := pick(g.random, "", "", "NOT ")
	switch g.IntN(11) {
	case 0, 1, 2, 3:
		body, _ := g.subqueryBody(s)
		return sql("(?EXISTS (SELECT ?))", negation, body)
	case 4, 5, 6, 7:
		return sql("(? ?IN (?))", g.integer(o), negation, g.integerSet(s))
	case 8:
		return sql("(? ? ? (?))", g.integer(o), g.comparison(), pick(g.random, "ANY", "ALL"), g.integerSet(s))
	case 9:
		body, from := g.subqueryBody(s)
		inner := from.scope
		return sql("((?, ?) ?IN (SELECT ?, ? ?))", g.integer(o), g.integer(o), negation, g.column(inner.local[0]), g.integer(inner), body)
	}
	return sql("(? = ANY (?))", g.integer(o), g.array(s))
}
