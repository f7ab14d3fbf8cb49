//go:build integration

package pgcompare

import "fmt"

// genFrom is a generated FROM clause and the relations that it brings into scope.
type genFrom struct {
	node  *sqlNode
	scope []genTable
}

// table returns a FROM clause with a single table or view under a new alias.
func (g *generator) table() genFrom {
	node, scope := g.relation(nil, nil, 0)
	return genFrom{node, scope}
}

// perRow returns a scalar subquery that is correlated with the outer row by equality conditions. It is either a
// primary key lookup or an aggregate.
func (g *generator) perRow(k byte, outer []genTable, depth int) *sqlNode {
	if t, ok := g.keyed(k); ok && g.IntN(3) == 0 {
		own := genTable{name: g.name(), columns: t.columns}
		value := g.value(k, []genTable{own}, 0)
		if g.IntN(3) == 0 {
			value = g.value(k, append(outer[:len(outer):len(outer)], own), 0)
		}
		where := []*sqlNode{word("%s.a = %s", own.name, g.number(outer))}
		if t.key == 2 {
			where = append(where, word("%s.b = %s", own.name, g.number(outer)))
		}
		minimum := len(where)
		if g.IntN(3) == 0 {
			where = append(where, g.condition(append(outer[:len(outer):len(outer)], own), depth-1))
		}
		return row(word("(SELECT "), value, word(" FROM %s AS %s", t.name, own.name), list(" WHERE ", " AND ", minimum, where...), word(")"))
	}
	own := g.table()
	if depth > 1 && g.IntN(3) == 0 {
		own.node, own.scope = g.from(nil, 0)
	}
	value := g.aggregate(k, own.scope, own.scope, depth)
	switch g.IntN(6) {
	case 0:
		value = row(word("coalesce("), value, word(", %s)", g.column(k, outer)))
	case 1:
		value = row(word("CASE WHEN count(*) = %d THEN ", g.IntN(3)), value, word(" ELSE %s END", g.column(k, outer)))
	case 2:
		value = row(word("CASE WHEN "), value, word(" IS NULL THEN CAST(%s AS %s) END", g.constant(k), genTypes[k]))
	}
	return row(word("(SELECT "), value, word(" FROM "), own.node, g.byRow(own.scope, outer, depth), word(")"))
}

// keyed looks for a random table that has a primary key and a column of kind k.
func (g *generator) keyed(k byte) (genTable, bool) {
	for range 4 {
		t := g.tables[g.IntN(len(g.tables))]
		for _, c := range t.columns {
			if t.key > 0 && c.kind == k {
				return t, true
			}
		}
	}
	return genTable{}, false
}

// number returns an expression to compare with an integer column. It sometimes has another numeric type.
func (g *generator) number(scope []genTable) string {
	switch g.IntN(6) {
	case 0:
		return g.column('n', scope)
	case 1:
		return fmt.Sprintf("%s + 1", g.column('i', scope))
	case 2:
		return fmt.Sprintf("CAST(%s AS %s)", g.column('i', scope), []string{"bigint", "float8", "smallint"}[g.IntN(3)])
	}
	return g.column('i', scope)
}

// byRow returns a WHERE clause that correlates a subquery with the outer row by equality conditions, some of which have an
// alternative.
func (g *generator) byRow(own, outer []genTable, depth int) *sqlNode {
	var where []*sqlNode
	for range 1 + g.IntN(2) {
		x, y, kind := g.column('i', own), g.number(outer), byte('i')
		if g.IntN(4) == 0 {
			x, y, kind = g.column('t', own), g.column('t', outer), 't'
			if g.IntN(2) == 0 {
				y = fmt.Sprintf("CAST(%s AS varchar(5))", y)
			}
		} else if g.IntN(6) == 0 {
			x = g.column('n', own)
		}
		equality := fmt.Sprintf("%s = %s", x, y)
		if g.IntN(2) == 0 {
			equality = fmt.Sprintf("%s = %s", y, x)
		}
		// Some rows match every outer row. The queries on large tables omit this form, because their bound is for a fixed list.
		if !g.large && g.IntN(5) == 0 {
			equality = fmt.Sprintf("(%s OR %s %s %s)", equality, x, []string{"=", "=", "<", ">"}[g.IntN(4)], g.constant(kind))
		}
		where = append(where, word("%s", equality))
	}
	if g.IntN(2) == 0 {
		where = append(where, g.condition(own, depth-1))
	}
	return list(" WHERE ", " AND ", 0, where...)
}

// page returns a query that selects a page of the rows of q and evaluates correlated subqueries for each of them.
func (g *generator) page(q *sqlNode, kinds string) *sqlNode {
	t := genTable{name: g.name()}
	names := t.named(kinds, "p")
	scope := []genTable{t}
	var items []*sqlNode
	for range 1 + g.IntN(2) {
		items = append(items, g.perRow("iitn"[g.IntN(4)], scope, 1))
	}
	var order []*sqlNode
	if g.IntN(3) == 0 {
		order = append(order, g.perRow('i', scope, 1))
	}
	return row(word("SELECT %s, ", names), list("", ", ", 1, items...), word(" FROM ("), q, word(") AS %s (%s) ORDER BY ", t.name, names),
		list("", ", ", 0, append(order, word("%s", names))...), word(" LIMIT %d", 1+g.IntN(4)))
}
