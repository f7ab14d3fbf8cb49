package compose

// withClause returns the statement's WITH clause, which may be absent, and the scope of the rest of the statement.
func (g *generator) withClause() (*node, scope) {
	var s scope
	var all *node
	for percent := 40; len(s.with) < 3 && g.chance(percent); percent = 30 {
		var query *node
		if g.chance(40) {
			r := relation{name: g.alias("w"), unique: true}
			query = sql("? AS (?)", r.name, g.writeInWith(s))
			s = s.andWith(r)
		} else {
			query, s = g.withQuery(s)
		}
		if all != nil {
			query = sql("?, ?", all, query).orChild(0, 1)
		}
		all = query
		g.subqueries++ // for a reader of the query
	}
	if all == nil {
		return nothing(), s
	}
	return optional("WITH ? ", all), s
}

// nestedWith returns a WITH clause for a subquery, and the scope of the rest of that subquery. The query may be
// correlated.
func (g *generator) nestedWith(s scope) (*node, scope) {
	query, s := g.withQuery(s)
	return optional("WITH ? ", query), s
}

// withQuery returns a read-only element of a WITH clause, and the scope that includes it.
func (g *generator) withQuery(s scope) (*node, scope) {
	r := relation{name: g.alias("w")}
	var query *node
	switch {
	case g.chance(8):
		query = g.recursiveQuery(s)
	case g.chance(25):
		filter := pick(g.random, "at < now()", "s <> current_user", "tenant = current_setting('app.tenant')::int")
		query = sql("SELECT * FROM ? WHERE ?", g.anyTable().name, filter)
		r.unique = true
	default:
		query, r.unique = g.derivedTable(s)
	}
	materialized := optional(pick(g.random, "", "", "", "MATERIALIZED ", "NOT MATERIALIZED "))
	return sql("? AS ?(?)", r.name, materialized, query.or("TABLE plain")), s.andWith(r)
}

// recursiveQuery returns a query with the columns of a table. It ends, because each step leads to a lower id.
func (g *generator) recursiveQuery(s scope) *node {
	name := g.alias("w")
	start, _ := g.derivedTable(s)
	previous, next := relation{name: g.alias("t")}, relation{name: g.alias("t")}
	both := s.nested(true).and(previous, next)
	step := sql("SELECT ? FROM ? ? JOIN ? ? ON ?.id = ?.a AND ?.id < ?.id?", g.allColumns(next, g.integer(both), previous),
		name, previous.name, g.anyTable().name, next.name, next.name, previous.name, next.name, previous.name, where(g.condition(both)))
	// COLLATE gives both terms the same collation.
	first := sql(`SELECT id, tenant, a, b, s COLLATE "default" AS s, at FROM (?) v`, start.or("TABLE plain"))
	return sql("WITH RECURSIVE ? AS (? ? ?) TABLE ?", name, first, pick(g.random, "UNION", "UNION ALL"), step, name)
}
