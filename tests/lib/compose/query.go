package compose

// resultColumns are the columns of every statement that returns rows, so that one function signature fits all.
const resultColumns = "c1 int, c2 int, c3 text"

// query returns the outermost SELECT.
func (g *generator) query(s scope) *node {
	if g.chance(5) {
		return sql("SELECT ?", g.result(s))
	}
	from := g.from(s)
	rows := from.scope
	body := sql("FROM ??", from.node, g.filter(rows))
	first := rows.local[0]
	switch {
	case first.large || g.chance(10):
		return sql("SELECT count(*)::int, ?, ? ?", g.aggregate(rows).or("1"), g.anyAsText(s), body)
	case g.chance(12):
		groups := s.and(relation{name: first.name, grouped: true})
		return sql("SELECT ?.tenant, ?, ? ? GROUP BY ?.tenant??",
			first.name, g.aggregate(rows).or("1"), g.anyAsText(groups), body, first.name, g.having(rows, groups), g.resultOrder(nothing(), nothing()))
	case g.chance(8):
		other := g.from(s)
		return sql("SELECT ? ? ? SELECT ? FROM ??", g.pureResult(rows), body, g.setOperator(), g.pureResult(other.scope), other.node, g.filter(other.scope))
	case g.chance(6):
		return sql("SELECT DISTINCT ? ??", g.pureResult(rows), body, g.resultOrder(nothing(), nothing()))
	case g.chance(6):
		return sql("SELECT ?, ?, ? ?", g.column(first), g.window(rows), g.anyAsText(rows), body)
	case g.chance(25):
		key := optional("?, ", g.sortKey(rows))
		return sql("SELECT ? ??", g.pureResult(rows), body, g.resultOrder(key, g.limit(rows)))
	case g.chance(6):
		return g.lockingQuery(s)
	}
	return sql("SELECT ? ??", g.result(rows), body, g.sometimes(25, func() *node { return g.resultOrder(nothing(), nothing()) }))
}

func (g *generator) lockingQuery(s scope) *node {
	t := g.anyTable()
	for t.key == "" || t.instead {
		t = g.anyTable()
	}
	r := relation{name: g.alias("t"), unique: true}
	rows := s.and(r)
	order := g.sometimes(50, func() *node { return optional(" ORDER BY ?.id??", r.name, g.direction(), g.limit(rows)) })
	lock := optional(pick(g.random, " FOR UPDATE", " FOR SHARE", " FOR UPDATE SKIP LOCKED"))
	if len(g.written) > 0 {
		lock = nothing() // a row that the statement has already changed would be skipped
	}
	return sql("SELECT ? FROM ? ????", g.pureResult(rows), t.name, r.name, g.filter(rows), order, lock)
}

func (g *generator) filter(s scope) *node {
	switch {
	case g.chance(12):
		return nothing()
	case s.local[0].stored && g.chance(5):
		return where(g.guardedDivision(s.local[0]), g.condition(s))
	case g.chance(20):
		return where(sql("?.? = ?", s.local[0].name, pick(g.random, "id", "tenant", "tenant"), g.integer(scope{with: s.with})), g.condition(s))
	}
	return where(g.condition(s))
}

// resultOrder returns an ORDER BY that ends with all columns of the result, followed by the limit.
func (g *generator) resultOrder(firstKey, limit *node) *node {
	order := optional(" ORDER BY ?1?, 2, 3?", firstKey, g.direction(), limit)
	order.sortsResult = true
	return order
}

// result returns resultColumns for a clause that is evaluated exactly once for each row.
func (g *generator) result(s scope) *node {
	return sql("?, ?, ?", g.integerLeaf(s).or("1"), g.oncePerRow(s), g.anyAsText(s))
}

// pureResult is like result, but neither writes nor fails.
func (g *generator) pureResult(s scope) *node {
	return sql("?, ?, ?", g.integerLeaf(s).or("1"), g.integer(s), g.anyAsText(s))
}
