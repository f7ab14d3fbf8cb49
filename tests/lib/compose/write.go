package compose

import "slices"

// freshIDs is added to an id to get one that no table has.
const freshIDs = 100

// target is the table or view that a write changes.
type target struct {
	table
	row relation
}

// target returns a relation of a family that the statement does not write yet.
func (g *generator) target(allowViews bool) target {
	for {
		t := pick(g.random, tables...)
		if t.key == "" || (t.view != "" && !allowViews) || slices.Contains(g.written, t.family()) {
			continue
		}
		g.written = append(g.written, t.family())
		g.used = append(g.used, t)
		g.mayRaise(t.rejects)
		return target{t, relation{name: g.alias("t"), unique: true, stored: t.view == ""}}
	}
}

// outermostWrite returns the statement's main write, and reports whether it returns rows.
func (g *generator) outermostWrite(s scope) (*node, bool) {
	if g.chance(15) {
		return g.merge(s), false
	}
	write, returned := g.write(s)
	if g.chance(50) {
		return write, false
	}
	return sql("? RETURNING ?", write, g.result(returned)), true
}

// writeInWith returns a write that returns the columns of a table. The returned ids are unique.
func (g *generator) writeInWith(s scope) *node {
	write, returned := g.write(s)
	row := returned.local[0]
	columns := sql("?.*", row.name)
	if g.chance(30) {
		columns = g.allColumns(row, g.oncePerRow(returned), row).or(columns.String())
	}
	return sql("? RETURNING ?", write, columns).or("TABLE plain")
}

// write returns an INSERT, UPDATE or DELETE, and the scope of its RETURNING clause.
func (g *generator) write(s scope) (*node, scope) {
	t := g.target(true)
	return pick(g.random, g.insert, g.insert, g.update, g.update, g.delete)(s, t)
}

// uniqueItem returns an item of FROM whose ids are unique.
func (g *generator) uniqueItem(s scope) (*node, relation) {
	for {
		if item, r := g.fromItem(s, false); r.unique {
			return item, r
		}
	}
}

func (g *generator) insert(s scope, t target) (*node, scope) {
	upsert := !t.instead && g.chance(50)
	offset := freshIDs
	if upsert || g.chance(8) {
		offset = g.IntN(8)
		g.mayRaise(uniqueViolation)
	}
	var rows *node
	if g.chance(40) {
		rows = sql("(?)", g.newRow(s, t, sql("?", offset+1)))
		if g.chance(40) {
			rows = sql("?, (?)", rows, g.newRow(s, t, sql("?", offset+2))).orChild(0)
		}
		rows = sql("VALUES ?", rows)
	} else {
		item, r := g.uniqueItem(s)
		rows = sql("SELECT ? FROM ??", g.newRow(s.and(r), t, sql("?.id + ?", r.name, offset)), item, g.filter(s.and(r)))
	}
	conflict := nothing()
	switch {
	case upsert && g.chance(25):
		conflict = sql(" ON CONFLICT DO NOTHING")
	case upsert:
		if t.view != "" {
			g.mayRaise(conflictNotInView)
		}
		both := s.and(t.row, relation{name: "excluded"})
		condition := g.sometimes(40, func() *node { return where(g.condition(both)) })
		conflict = sql(" ON CONFLICT (?) DO UPDATE SET ??", t.key, g.assignments(both, t, false), condition)
	}
	return sql("INSERT INTO ? AS ? ??", t.name, t.row.name, rows, conflict), s.and(t.row)
}

// newRow returns the values of an inserted row.
func (g *generator) newRow(s scope, t target, id *node) *node {
	return sql("?, ?, ?, ?, ?, ?", id, g.tenant(s), g.valueOfA(s, t), g.oncePerRow(s), g.text(s), g.time(s))
}

// tenant returns a valid tenant. It is often the session's, which more policies accept.
func (g *generator) tenant(s scope) *node {
	switch {
	case g.chance(40):
		return sql("current_setting('app.tenant')::int").or("1")
	case g.chance(40):
		return sql("1")
	}
	return sql("coalesce(abs(?) % ?, 0) + 1", g.integer(s), tenants).or("1")
}

// valueOfA returns a value for the column a. In the table child, it usually satisfies the foreign key.
func (g *generator) valueOfA(s scope, t target) *node {
	if t.name == "child" {
		return sql("coalesce(abs(?) % ?, 0) + 1", g.integer(s), pick(g.random, parentRows, parentRows, parentRows+1)).or("1")
	}
	return g.integer(s)
}

func (g *generator) time(s scope) *node {
	if r, found := g.anyRelation(s); found && g.chance(40) {
		return sql("?.at", r.name).or("now()")
	}
	return sql(pick(g.random, "now()", "now()", "(SELECT now())", "NULL::timestamptz")).or("now()")
}

// assignments returns the list of a SET clause.
func (g *generator) assignments(s scope, t target, mayChangeKey bool) *node {
	if t.name != "child" && g.chance(8) && g.takeSubquery(s) {
		body, from := g.subqueryBody(s)
		return sql("(a, b) = (SELECT ?, ? ?)", g.aggregate(from.scope), g.aggregate(from.scope), body).or("b = 1")
	}
	set := sql("b = ?", g.oncePerRow(s))
	add := func(column string, value *node) { set = sql("?, ?", set, sql("? = ?", column, value)).orChild(0, 1) }
	if g.chance(25) {
		add("a", g.valueOfA(s, t))
	}
	if g.chance(20) {
		add("s", g.text(s))
	}
	if g.chance(25) {
		add("at", g.time(s))
	}
	if mayChangeKey && g.chance(12) {
		add("tenant", g.tenant(s))
	}
	if mayChangeKey && g.chance(10) {
		add("id", sql("?.id + ?", t.row.name, freshIDs/2))
	}
	return set
}

// joinedItem returns a second relation for UPDATE or DELETE, and a WHERE clause that joins at most one of its rows to
// each row of the target.
func (g *generator) joinedItem(s scope, t target) (item, condition *node, both scope) {
	item, r := g.uniqueItem(s)
	both = s.and(t.row, r)
	key := g.column(t.row)
	if g.chance(30) {
		key = g.integer(s.and(t.row))
	}
	rest := g.sometimes(60, func() *node { return optional(" AND ?", g.condition(both)) })
	return item, sql(" WHERE ?.id = ??", r.name, key, rest), both
}

func (g *generator) update(s scope, t target) (*node, scope) {
	if g.chance(25) {
		item, condition, both := g.joinedItem(s, t)
		return sql("UPDATE ? ? SET ? FROM ??", t.name, t.row.name, g.assignments(both, t, true), item, condition), both
	}
	s = s.and(t.row)
	return sql("UPDATE ? ? SET ??", t.name, t.row.name, g.assignments(s, t, true), g.filter(s)), s
}

func (g *generator) delete(s scope, t target) (*node, scope) {
	if g.chance(25) {
		item, condition, both := g.joinedItem(s, t)
		return sql("DELETE FROM ? ? USING ??", t.name, t.row.name, item, condition), both
	}
	s = s.and(t.row)
	return sql("DELETE FROM ? ??", t.name, t.row.name, g.filter(s)), s
}

func (g *generator) merge(s scope) *node {
	t := g.target(false)
	item, r := g.uniqueItem(s)
	both, unmatched := s.and(t.row, r), s.and(r)
	on := sql("?.id = ?.id + ??", t.row.name, r.name, g.IntN(5), g.sometimes(30, func() *node { return optional(" AND ?", g.condition(both)) }))
	also := func(s scope) *node {
		return g.sometimes(40, func() *node { return optional(" AND ?", g.condition(s)) })
	}
	clauses := []*node{
		g.sometimes(40, func() *node {
			return optional(" WHEN MATCHED AND ? THEN ?", g.condition(both), pick(g.random, "DELETE", "DELETE", "DO NOTHING"))
		}),
		optional(" WHEN MATCHED? THEN UPDATE SET ?", also(both), g.assignments(both, t, true)),
		g.sometimes(65, func() *node {
			id := sql("?.id + ?", r.name, 10*freshIDs)
			return optional(" WHEN NOT MATCHED? THEN INSERT VALUES (?)", also(unmatched), g.newRow(unmatched, t, id))
		}),
	}
	return sql("MERGE INTO ? ? USING ? ON ??", t.name, t.row.name, item, on, list("", clauses))
}
