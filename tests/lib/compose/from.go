package compose

// source is the content of a FROM clause.
type source struct {
	node   *node
	scope  scope // includes the clause's relations
	unique bool  // the id of the first relation identifies a row of the whole clause
}

// anyTable returns a small table or a view. It prefers those that the statement already uses.
func (g *generator) anyTable() table {
	if len(g.used) > 0 && g.chance(20) {
		return pick(g.random, g.used...)
	}
	for {
		if t := pick(g.random, tables...); !t.large {
			g.used = append(g.used, t)
			return t
		}
	}
}

// from returns one relation, or a join. The scope must have no local relation.
func (g *generator) from(s scope) source {
	item, first := g.fromItem(s, false)
	if g.mayBeLarge && s.depth <= 1 && len(s.outer) == 0 && g.chance(60) {
		g.mayBeLarge = false
		first = relation{name: g.alias("t"), unique: true, large: true}
		item = sql("large ?", first.name)
	}
	from := source{node: item, scope: s.and(first), unique: first.unique}
	if s.depth <= 1 && (g.chance(6) || first.large && g.chance(30)) && g.takeSubquery(s) {
		return g.joinThroughSubquery(from)
	}
	percent := 15
	if s.depth == 0 {
		percent = 40
	}
	for ; len(from.scope.local) < 3 && g.chance(percent); percent /= 2 {
		from = g.join(from)
	}
	return from
}

func (g *generator) join(left source) source {
	kind := pick(g.random, "JOIN", "JOIN", "JOIN", "JOIN", "LEFT JOIN", "LEFT JOIN", "LEFT JOIN", "RIGHT JOIN", "FULL JOIN")
	item, right := g.fromItem(left.scope, kind == "JOIN" || kind == "LEFT JOIN")
	both := left.scope.and(right)
	var on *node
	switch {
	case kind == "FULL JOIN": // PostgreSQL needs an equality of the two sides
		on = g.link(right, "=", pick(g.random, left.scope.local...))
	case g.chance(35) && g.takeSubquery(left.scope):
		on = sql("? = ?", g.column(right), g.scalarSubquery(left.scope, g.integer, true)).or("true")
	default:
		on = g.link(right, "=", pick(g.random, left.scope.local...)).or("true")
	}
	if kind != "FULL JOIN" && g.chance(30) {
		on = sql("? AND ?", on, g.condition(both)).orChild(0, 1)
	}
	return source{node: sql("? ? ? ON ?", left.node, kind, item, on).orChild(0, 2), scope: both}
}

// joinThroughSubquery joins a few rows of a table by a value that a correlated subquery finds for each left row, as in
// "orders whose latest event is open". Such a selective join gets plans that other joins rarely reach.
func (g *generator) joinThroughSubquery(left source) source {
	inner, right := relation{name: g.alias("t"), unique: true}, relation{name: g.alias("t"), unique: true}
	key := sql("(SELECT ? FROM ? ? WHERE ? ORDER BY ?.id? LIMIT 1)",
		g.column(inner), g.anyTable().name, inner.name, g.link(inner, "=", left.scope.local[0]), inner.name, g.direction())
	few := optional(" AND ?.? = ?", right.name, pick(g.random, "tenant", "a", "b"), 1+g.IntN(3))
	joined := sql("? JOIN ? ? ON ? = ??", left.node, g.anyTable().name, right.name, g.column(right), key, few)
	return source{node: joined.orChild(0), scope: left.scope.and(right)}
}

// fromItem returns a table, a view, a WITH query, a function or a subquery, with its alias. If mayBeLateral is set, it
// may refer to the scope's local relations.
func (g *generator) fromItem(s scope, mayBeLateral bool) (*node, relation) {
	r := relation{name: g.alias("t"), unique: true}
	if len(s.with) > 0 && g.chance(50) {
		with := pick(g.random, s.with...)
		r.unique = with.unique
		return sql("? ?", with.name, r.name), r
	}
	lateral := mayBeLateral && g.chance(50)
	if !lateral {
		s.local = nil
	}
	switch {
	case g.chance(3):
		return sql("of_tenant(?) ?", g.integer(s.operand()), r.name), r
	case g.chance(3):
		return g.generatedRows(s.operand(), r, lateral), r
	case g.chance(15) && g.takeSubquery(s):
		var query *node
		query, r.unique = g.derivedTable(s)
		if lateral {
			return sql("? ?", sql("LATERAL (?)", query).or("plain"), r.name), r
		}
		return sql("? ?", sql("(?)", query).or("plain"), r.name), r
	}
	t := g.anyTable()
	r.stored = t.view == ""
	return sql("? ?", sql(t.name).or("plain"), r.name), r
}

// generatedRows returns an item of FROM that is based on generate_series or VALUES.
func (g *generator) generatedRows(s scope, r relation, lateral bool) *node {
	rows := sql("generate_series(1, least(?, 6)) v (id), LATERAL (SELECT id % 3) w (a)", g.integer(s))
	if g.chance(50) {
		rows = sql("(VALUES (1, ?), (2, ?), (3, NULL)) v (id, a)", g.integer(s), g.integer(s))
	}
	item := sql("(SELECT id, 1 + id % 2 AS tenant, a, a AS b, current_user::text AS s, now() AS at FROM ?)", rows)
	if lateral {
		item = sql("LATERAL ?", item)
	}
	return sql("? ?", item.or("plain"), r.name)
}

// derivedTable returns a query with the columns of a table, and reports whether its ids are unique.
func (g *generator) derivedTable(s scope) (query *node, unique bool) {
	body, from := g.subqueryBody(s)
	inner := from.scope
	first := inner.local[0]
	if first.large || g.chance(15) {
		groups := inner
		groups.local = []relation{{name: first.name, grouped: true}}
		return sql("SELECT min(?.id) AS id, ?.tenant, ? AS a, ? AS b, max(?.s) AS s, min(?.at) AS at ? GROUP BY ?.tenant?",
			first.name, first.name, g.aggregate(inner), g.integer(groups), first.name, first.name, body, first.name, g.having(inner, groups)), from.unique
	}
	a := g.integer(inner)
	if g.chance(12) {
		a = g.window(inner)
	}
	columns := g.allColumns(first, a, pick(g.random, inner.local...))
	query = sql("SELECT ? ?", columns, body)
	switch {
	case from.unique && g.chance(10):
		return sql("SELECT DISTINCT ON (?.tenant) ? ? ORDER BY ?.tenant, ?.id?", first.name, columns, body, first.name, first.name, g.direction()), true
	case from.unique && g.chance(25):
		key := g.sometimes(50, func() *node { return optional("?, ", g.sortKey(inner)) })
		return sql("? ORDER BY ??.id??", query, key, first.name, g.direction(), g.limit(inner)).orChild(0), true
	case g.chance(12) && g.takeSubquery(s):
		other, _ := g.derivedTable(s)
		return sql("? ? (?)", query, g.setOperator(), other).orChild(0, 2), false
	}
	return query, from.unique
}

// allColumns returns a select list with the columns of a table. The column b comes from the second relation.
func (g *generator) allColumns(r relation, a *node, second relation) *node {
	return sql("?.id, ?.tenant, ? AS a, ?.b, ?.s, ?.at", r.name, r.name, a, sql(second.name).or(r.name), r.name, r.name)
}

// window returns a call of a window function whose result is the same for rows that tie.
func (g *generator) window(s scope) *node {
	r := pick(g.random, s.local...)
	function := pick(g.random, sql("rank()"), sql("count(*)"), sql("max(?)", g.column(r)))
	return sql("(? OVER (PARTITION BY ? ORDER BY ?))::int", function, g.column(r), g.sortKey(s)).or("1")
}

func (g *generator) having(rows, groups scope) *node {
	return g.sometimes(50, func() *node {
		if g.chance(40) {
			return optional(" HAVING ?", g.condition(groups))
		}
		return optional(" HAVING ? ? ?", g.aggregate(rows), g.comparison(), g.integer(groups))
	})
}
