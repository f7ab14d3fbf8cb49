//go:build integration

package pgcompare

import (
	"fmt"
	"math/rand/v2"
	"strings"
)

// generator generates a random schema and random queries over it.
type generator struct {
	*rand.Rand
	schema []string // statements that create the tables
	tables []genTable
	names  int
	with   []genTable
	large  bool // the tables have largeRows rows, and queries should select few of them
}

// largeRows is the number of rows in each table of a large schema. ANALYZE reads all of them, so plans are repeatable.
const largeRows = 10_000

// genTable is a generated relation. Each column has a kind: 'i' for integer, 't' for text or 'n' for numeric.
type genTable struct {
	name    string
	columns []genColumn
	key     int // number of leading columns that form the primary key
}

type genColumn struct {
	name string
	kind byte
}

var genTypes = map[byte]string{'i': "int", 't': "text", 'n': "numeric"}

func newGenerator(r *rand.Rand, large bool) *generator {
	g := &generator{Rand: r, large: large}
	g.schema = append(g.schema, "DROP TABLE IF EXISTS r0, r1, r2, r3 CASCADE")
	for i := range 4 {
		t := genTable{name: fmt.Sprintf("r%d", i)}
		var defs []string
		columns := 2 + g.IntN(3)
		if large {
			columns = 4
		}
		for c := range columns {
			k := "iitn"[g.IntN(4)]
			if c < 2 {
				k = 'i'
			} else if large { // queries use a constant if no column has the right kind
				k = "tn"[c-2]
			}
			t.columns = append(t.columns, genColumn{string(rune('a' + c)), k})
			defs = append(defs, t.columns[c].name+" "+genTypes[k])
		}
		key := g.IntN(3)
		t.key = key
		if key > 0 {
			defs = append(defs, "PRIMARY KEY ("+strings.Join([]string{"a", "b"}[:key], ", ")+")")
		}
		g.schema = append(g.schema, fmt.Sprintf("CREATE TABLE %s (%s)", t.name, strings.Join(defs, ", ")))
		if large {
			g.insertManyRows(t)
		} else {
			g.insertFewRows(t)
		}
		g.tables = append(g.tables, t)
	}
	g.indexes()
	for i := range 3 {
		depth := 1
		if large { // a view with nested subqueries would be too expensive to use
			depth = 0
		}
		q, kinds := g.derivedQuery(nil, depth, "")
		t := genTable{name: fmt.Sprintf("view%d", i)}
		names := t.named(kinds, "v")
		g.schema = append(g.schema, fmt.Sprintf("CREATE VIEW %s (%s) AS %s", t.name, names, q))
		g.tables = append(g.tables, t)
	}
	return g
}

// insertFewRows adds a statement that fills t with up to eight random rows.
func (g *generator) insertFewRows(t genTable) {
	var rows []string
	for n := range g.IntN(9) {
		values := make([]string, len(t.columns))
		for c, col := range t.columns {
			values[c] = g.constant(col.kind)
			if c < t.key {
				values[c] = fmt.Sprint(n)
			}
		}
		rows = append(rows, "("+strings.Join(values, ", ")+")")
	}
	if rows != nil {
		g.schema = append(g.schema, fmt.Sprintf("INSERT INTO %s VALUES %s", t.name, strings.Join(rows, ", ")))
	}
}

// insertManyRows adds statements that fill t with largeRows rows and index most of its columns. A value occurs at most
// five times in a column, and the constants of queries are among the values.
func (g *generator) insertManyRows(t genTable) {
	values := make([]string, len(t.columns))
	for c, col := range t.columns {
		v := fmt.Sprintf("nullif(n * %d %% %d, 7)", []int{1, 7919, 104729}[g.IntN(3)], largeRows/[]int{1, 2, 5}[g.IntN(3)])
		switch {
		case c < t.key:
			v = []string{"n", "n / 4", "n % 4"}[t.key-1+c]
		case col.kind == 't':
			v = fmt.Sprintf("coalesce((ARRAY['x', 'y', '', 'xy'])[%s], 'xa' || %[1]s)", v)
		case col.kind == 'n':
			v = fmt.Sprintf("trim_scale(%s * 0.25)", v)
		}
		values[c] = v
	}
	g.schema = append(g.schema, fmt.Sprintf("INSERT INTO %s SELECT %s FROM generate_series(0, %d) n", t.name, strings.Join(values, ", "), largeRows-1))
	for c, col := range t.columns {
		if (c > 0 || t.key == 0) && g.IntN(5) > 0 {
			g.schema = append(g.schema, fmt.Sprintf("CREATE INDEX ON %s (%s)", t.name, col.name))
		}
	}
}

// named adds a column to t for each letter in kinds, and returns the comma-separated column names.
func (t *genTable) named(kinds, prefix string) string {
	names := make([]string, len(kinds))
	for i := range kinds {
		names[i] = fmt.Sprintf("%s%d", prefix, i)
		t.columns = append(t.columns, genColumn{names[i], kinds[i]})
	}
	return strings.Join(names, ", ")
}

// indexes adds random indexes, which must not change any query result. It uses a separate random source, so that a
// seed produces the same queries with or without the indexes.
func (g *generator) indexes() {
	r := rand.New(rand.NewPCG(uint64(len(strings.Join(g.schema, ""))), 1))
	pick := func(list ...string) string { return list[r.IntN(len(list))] }
	for _, t := range g.tables {
		for range r.IntN(4) {
			var keys []string
			for range 1 + r.IntN(2) {
				c := t.columns[r.IntN(len(t.columns))]
				key := c.name
				switch {
				case r.IntN(4) > 0:
				case c.kind == 't':
					key = pick("lower", "upper") + "(" + key + ")"
				case c.kind == 'i':
					key = "(" + key + pick(" + 1", " % 2") + ")"
				}
				keys = append(keys, key+pick("", "", " DESC", " NULLS FIRST", " DESC NULLS LAST"))
			}
			where := pick("", "", "", " WHERE a = 2", " WHERE b IS NOT NULL", " WHERE a > 1 AND b IS NOT NULL")
			scope := pick("", "", " /*ssmr WITH (scope = 'global') ssmr*/")
			if g.large && len(keys) > 1 { // a global index needs all of its keys, so PostgreSQL would have a better schema
				scope = ""
			}
			g.schema = append(g.schema, fmt.Sprintf("CREATE INDEX ON %s (%s)%s%s", t.name, strings.Join(keys, ", "), scope, where))
		}
	}
}

func (g *generator) constant(kind byte) string {
	if g.IntN(5) == 0 && (!g.large || g.IntN(10) == 0) { // most conditions with NULL select nothing
		return "NULL"
	}
	switch kind {
	case 't':
		return []string{"'x'", "'y'", "''", "'xy'"}[g.IntN(4)]
	case 'n': // no pair like 1 and 1.0, because GROUP BY could return either one
		return []string{"0.5", "1", "3.75", "2.25"}[g.IntN(4)]
	}
	return fmt.Sprint(g.IntN(5))
}

func (g *generator) name() string {
	g.names++
	return fmt.Sprintf("q%d", g.names)
}

// statement returns a complete query, possibly with a WITH clause. The order of its rows is unspecified.
func (g *generator) statement() *sqlNode {
	g.names, g.with = 0, nil
	if g.IntN(5) > 0 {
		q, kinds := g.query(nil, 2, "")
		switch n := g.IntN(4); {
		case n == 0:
			return g.page(q, kinds)
		case n == 1:
			return g.firstRows(q, kinds)
		}
		return q
	}
	q, kinds := g.query(nil, 1, "")
	t := genTable{name: g.name()}
	names := t.named(kinds, "w")
	g.with = []genTable{t}
	hint := []string{"", "", "MATERIALIZED ", "NOT MATERIALIZED "}[g.IntN(4)]
	main, _ := g.query(nil, 1, "")
	return row(word("WITH %s (%s) AS %s(", t.name, names, hint), q, word(") "), main)
}

// firstRows adds ORDER BY and LIMIT to q. It orders by all columns, so that the result is deterministic.
func (g *generator) firstRows(q *sqlNode, kinds string) *sqlNode {
	return row(q, g.orderByAll(kinds), word(" LIMIT %d%s", 1+g.IntN(4), g.pick("", "", " OFFSET 1")))
}

// orderByAll returns an ORDER BY clause that lists all output columns by position.
func (g *generator) orderByAll(kinds string) *sqlNode {
	direction := g.pick("", "", " DESC")
	var keys []string
	for i := range kinds {
		keys = append(keys, fmt.Sprint(i+1, g.pick(direction, direction, direction, " DESC", " NULLS FIRST")))
	}
	return word(" ORDER BY %s", strings.Join(keys, ", "))
}

// derivedQuery is like query, but often returns a form that restricts pushdown, for a view or a subquery in FROM.
func (g *generator) derivedQuery(outer []genTable, depth int, kinds string) (*sqlNode, string) {
	q, kinds := g.query(outer, depth, kinds)
	switch g.IntN(8) {
	case 0:
		return g.firstRows(q, kinds), kinds
	case 1:
		t := genTable{name: g.name()}
		names := t.named(kinds, "d")
		return row(word("SELECT DISTINCT ON (1) * FROM ("), q, word(") AS %s (%s)", t.name, names), g.orderByAll(kinds)), kinds
	case 2, 3:
		right, _ := g.query(outer, 0, kinds)
		return row(word("("), q, word(") %s (", g.pick("UNION ALL", "UNION ALL", "UNION", "INTERSECT", "EXCEPT ALL")), right, word(")")), kinds
	}
	return q, kinds
}

// query returns a query that may refer to the outer relations, and the kinds of its columns. If kinds is empty, the
// column types are chosen at random.
func (g *generator) query(outer []genTable, depth int, kinds string) (*sqlNode, string) {
	if depth > 1 && g.IntN(8) == 0 {
		left, kinds := g.query(outer, depth-1, kinds)
		right, _ := g.query(outer, depth-1, kinds)
		op := []string{"UNION", "UNION ALL", "INTERSECT", "EXCEPT", "INTERSECT ALL", "EXCEPT ALL"}[g.IntN(6)]
		return row(word("("), left, word(") %s (", op), right, word(")")), kinds
	}
	from, scope := g.from(outer, depth)
	all := append(append([]genTable(nil), outer...), scope...)
	if kinds == "" {
		for range 1 + g.IntN(3) {
			kinds += string("iiitn"[g.IntN(5)])
		}
	}
	var items, groups []*sqlNode
	grouped := g.IntN(4) == 0
	for i := range kinds {
		k := kinds[i]
		switch {
		case grouped && g.IntN(2) == 0:
			items = append(items, g.aggregate(k, all, scope, depth))
		case grouped:
			x := g.column(k, scope)
			items = append(items, word("%s", x))
			if !strings.HasPrefix(x, "CAST") {
				groups = append(groups, word("%s", x))
			}
		default:
			items = append(items, g.value(k, all, depth))
		}
	}
	minimum := len(kinds)
	if outer == nil && g.with == nil && depth == 2 {
		minimum = 1
	}
	distinct := ""
	if !grouped && g.IntN(6) == 0 {
		distinct = "DISTINCT "
	}
	q := []*sqlNode{word("SELECT %s", distinct), list("", ", ", minimum, items...), word(" FROM "), from}
	var where []*sqlNode
	for range g.IntN(3) {
		where = append(where, g.condition(all, depth))
	}
	if g.large && outer == nil && depth == 2 && g.IntN(3) > 0 {
		where = append(where, word("%s = %d", g.column('i', scope), g.IntN(5)))
	}
	if where != nil {
		q = append(q, list(" WHERE ", " AND ", 0, where...))
	}
	if groups != nil && g.IntN(4) == 0 {
		sets := []string{"ROLLUP (", "CUBE (", "GROUPING SETS (", "GROUPING SETS ((), "}[g.IntN(4)]
		q = append(q, list(" GROUP BY "+sets, ", ", 1, groups...), word(")"))
		// PostgreSQL 15 drops a sort key that an equality fixes, although a grouping set can make it NULL. An outer query sorts correctly.
		names := ""
		if depth < 2 { // it may be in a view, where * cannot stand for columns of the same name
			names = " (" + new(genTable).named(kinds, "g") + ")"
		}
		return row(word("SELECT * FROM ("), row(q...), word(") AS sets%s", names)), kinds
	}
	if groups != nil {
		q = append(q, list(" GROUP BY ", ", ", 0, groups...))
	}
	return row(q...), kinds
}

func (g *generator) aggregate(k byte, all, scope []genTable, depth int) *sqlNode {
	switch {
	case g.IntN(8) == 0:
		return row(word("max(%s) FILTER (WHERE ", g.column(k, scope)), g.condition(scope, 0), word(")"))
	case k == 'i' && g.IntN(2) == 0:
		return word("CAST(count(%s) AS int)", []string{"*", g.column('i', scope), "DISTINCT " + g.column('t', scope)}[g.IntN(3)])
	case k == 'n' && g.IntN(2) == 0: // 0.5 + 0.5 must not give 1.0; see constant
		return word("trim_scale(sum(%s))", g.column('n', scope))
	}
	return word("%s(%s)", []string{"min", "max"}[g.IntN(2)], g.column(k, scope))
}

// from returns a FROM clause and the relations that it brings into scope.
func (g *generator) from(outer []genTable, depth int) (*sqlNode, []genTable) {
	n, scope := g.relation(nil, outer, depth)
	for range g.IntN(2 + min(depth, 1)) {
		lateral := g.IntN(5) == 0
		var left []genTable
		if lateral {
			left = scope
		}
		right, more := g.relation(left, outer, depth)
		kind := []string{"JOIN", "LEFT JOIN", "RIGHT JOIN", "FULL JOIN", "CROSS JOIN", "JOIN", "LEFT JOIN"}[g.IntN(7)]
		if lateral && (kind == "RIGHT JOIN" || kind == "FULL JOIN") {
			kind = "LEFT JOIN"
		}
		both := append(append([]genTable(nil), scope...), more...)
		parts := []*sqlNode{n, word(" %s ", kind), right}
		if kind != "CROSS JOIN" {
			on := word("%s = %s", g.column('i', scope), g.column('i', more))
			if kind == "FULL JOIN" { // PostgreSQL supports FULL JOIN only on equality conditions
				if left, right := g.plain('i', scope), g.plain('i', more); left != "" && right != "" {
					on = word("%s = %s", left, right)
				} else {
					parts[1] = word(" LEFT JOIN ")
				}
			} else if g.IntN(4) == 0 {
				on = g.condition(append(both, outer...), 0)
			} else if g.IntN(4) == 0 {
				on = g.indexableCondition(more, scope)
			} else if g.IntN(3) == 0 {
				on = list("", " AND ", 1, on, g.condition(append(both, outer...), 0))
			}
			parts = append(parts, word(" ON "), on)
		}
		n, scope = row(parts...), both
	}
	return n, scope
}

// indexableCondition returns a join condition that is not a plain equality, but that an index on inner could serve.
func (g *generator) indexableCondition(inner, outer []genTable) *sqlNode {
	x, y, z := g.column('i', inner), g.column('i', outer), g.column('i', outer)
	switch g.IntN(6) {
	case 0:
		return word("%s = ANY (ARRAY[%s, %s])", x, y, z)
	case 1:
		return word("(%s = %s OR %s = %s)", x, y, g.column('i', inner), z)
	case 2:
		return word("%s BETWEEN %s AND %[2]s + 2", x, y)
	case 3:
		return word("%s IN (%s, %s + 1)", x, y, z)
	}
	return word("%s = %s", x, g.number(outer))
}

// relation returns one FROM item. If the item is a subquery, it may refer to the relations in lateral.
func (g *generator) relation(lateral, outer []genTable, depth int) (*sqlNode, []genTable) {
	name := g.name()
	if depth > 0 && (lateral != nil || g.IntN(4) == 0) {
		word1, around := "(", outer
		if lateral != nil {
			word1, around = "LATERAL (", append(append([]genTable(nil), outer...), lateral...)
		}
		q, kinds := g.derivedQuery(around, depth-1, "i"+string("iitn"[g.IntN(4)]))
		if g.IntN(3) == 0 {
			q, kinds = row(word("SELECT x, y, CAST(%s AS int) FROM (", g.window()), q, word(") AS %s (x, y)", g.name())), kinds+"i"
		}
		t := genTable{name: name}
		names := t.named(kinds, "s")
		return row(word("%s", word1), q, word(") AS %s (%s)", name, names)), []genTable{t}
	}
	tables := append(g.tables[:len(g.tables):len(g.tables)], g.with...)
	t := tables[g.IntN(len(tables))]
	return word("%s AS %s", t.name, name), []genTable{{name: name, columns: t.columns}}
}

// window returns a window function call over an integer column x and a column y of any type. If the result depends
// on the order of peer rows, the window is ordered by both columns, so that peers are identical.
func (g *generator) window() string {
	pick := g.pick
	call := pick("count(*)", "count(y)", "sum(x)", "min(x)", "max(x)", "10 * avg(x)", "sum(x) FILTER (WHERE y IS NULL)", "rank()", "dense_rank()", "7 * cume_dist()")
	order, unit := "x"+pick("", "", " DESC", " NULLS FIRST", " DESC NULLS LAST"), pick("RANGE", "GROUPS")
	if g.IntN(2) == 0 {
		call = pick(call, call, "row_number()", "ntile(3)", "lag(x)", "lead(x, 2, 9)", "first_value(x)", "last_value(x)", "nth_value(x, 2)")
		order, unit = order+", y", pick("ROWS", "GROUPS")
	}
	bounds := []string{"UNBOUNDED PRECEDING", "2 PRECEDING", "1 PRECEDING", "CURRENT ROW", "1 FOLLOWING", "2 FOLLOWING", "UNBOUNDED FOLLOWING"}
	from := g.IntN(len(bounds) - 1)
	to := max(1, from+g.IntN(len(bounds)-from))
	frame := fmt.Sprintf(" %s BETWEEN %s AND %s%s", unit, bounds[from], bounds[to], pick("", "", " EXCLUDE CURRENT ROW", " EXCLUDE GROUP", " EXCLUDE TIES"))
	return fmt.Sprintf("%s OVER (%sORDER BY %s%s)", call, pick("", "PARTITION BY y ", "PARTITION BY x % 2 "), order, pick("", frame, frame))
}

// plain returns a bare reference to a column of kind k, or "" if no such column is in scope.
func (g *generator) plain(k byte, scope []genTable) string {
	for range 6 {
		t := scope[g.IntN(len(scope))]
		if c := t.columns[g.IntN(len(t.columns))]; c.kind == k {
			return t.name + "." + c.name
		}
	}
	for _, t := range scope {
		for _, c := range t.columns {
			if c.kind == k {
				return t.name + "." + c.name
			}
		}
	}
	return ""
}

func (g *generator) column(k byte, scope []genTable) string {
	if x := g.plain(k, scope); x != "" {
		return x
	}
	return fmt.Sprintf("CAST(%s AS %s)", g.constant(k), genTypes[k])
}

// value returns a random expression of kind k.
func (g *generator) value(k byte, scope []genTable, depth int) *sqlNode {
	switch n := g.IntN(12); {
	case n == 0:
		return word("CAST(%s AS %s)", g.constant(k), genTypes[k])
	case n == 1 && k == 'i':
		return word("(%s + %s)", g.column(k, scope), g.column(k, scope))
	case n == 2:
		return word("coalesce(%s, %s)", g.column(k, scope), g.column(k, scope))
	case n == 3:
		return row(word("CASE WHEN "), g.condition(scope, depth-1), word(" THEN %s ELSE %s END", g.column(k, scope), g.column(k, scope)))
	case n <= 5 && depth > 0 && g.IntN(2) == 0:
		return g.perRow(k, scope, depth)
	case n <= 5 && depth > 0:
		from, own := g.from(scope, depth-1)
		all := append(append([]genTable(nil), scope...), own...)
		return row(word("(SELECT "), g.aggregate(k, all, own, depth), word(" FROM "), from, list(" WHERE ", " AND ", 0, g.condition(all, depth-1)), word(")"))
	}
	return word("%s", g.column(k, scope))
}

// condition returns a random boolean expression over the relations in scope.
func (g *generator) condition(scope []genTable, depth int) *sqlNode {
	k := "iitn"[g.IntN(4)]
	op := []string{"=", "=", "=", "<", "<=", ">", "<>"}[g.IntN(7)]
	if depth > 0 {
		switch n := g.IntN(12); {
		case n == 0:
			q, _ := g.query(scope, depth-1, "i")
			return row(word("%sEXISTS (", g.not()), q, word(")"))
		case n <= 2:
			q, _ := g.query(scope, depth-1, string(k))
			return row(word("%s %sIN (", g.column(k, scope), g.not()), q, word(")"))
		case n == 3:
			q, _ := g.query(scope, depth-1, string(k))
			return row(word("%s %s %s (", g.column(k, scope), op, []string{"ANY", "ALL"}[g.IntN(2)]), q, word(")"))
		case n == 4:
			return row(word("("), list("", " OR ", 1, g.condition(scope, depth-1), g.condition(scope, depth-1)), word(")"))
		case n == 5:
			return row(word("NOT ("), g.condition(scope, depth-1), word(")"))
		case n == 6:
			own := g.table()
			limit := []string{"", " LIMIT 1", " LIMIT 0", " LIMIT 1 OFFSET 1"}[g.IntN(4)]
			return row(word("%sEXISTS (SELECT FROM ", g.not()), own.node, g.byRow(own.scope, scope, depth), word("%s)", limit))
		case n == 7:
			return row(word("%s %s ", g.column(k, scope), op), g.perRow(k, scope, depth))
		}
	}
	switch g.IntN(7) {
	case 0:
		return word("%s IS %sNULL", g.column(k, scope), g.not())
	case 6: // an optional filter; the plan cache turns the constants into parameters
		return word(g.pick("(%[2]s IS NULL OR %[1]s = %[2]s)", "%[1]s = coalesce(%[2]s, %[1]s)", "%[1]s IS NOT DISTINCT FROM %[2]s"),
			g.column(k, scope), fmt.Sprintf("CAST(%s AS %s)", g.constant(k), genTypes[k]))
	case 1, 2:
		return word("%s %s %s", g.column(k, scope), op, g.constant(k))
	case 3:
		return word("%s IN (%s, %s)", g.column(k, scope), g.constant(k), g.constant(k))
	}
	return word("%s %s %s", g.column(k, scope), op, g.column(k, scope))
}

func (g *generator) not() string { return g.pick("", "NOT ") }

func (g *generator) pick(list ...string) string { return list[g.IntN(len(list))] }
