//go:build cluster

package operations

import (
	"fmt"
	"strings"

	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/planner/sysviews/pgcatalog"
)

// subquery reports whether the statement may have another subquery, and if so counts it against the limit.
func (g *generator) subquery() bool {
	if g.queries <= 0 {
		return false
	}
	g.queries--
	return true
}

// types returns random column types for a query.
func (g *generator) types() []datum.Type {
	list := []datum.Type{datum.Int4}
	for g.chance(2) {
		list = append(list, pick(g, g.elements))
	}
	return list
}

// query returns a random query with the given column types.
func (g *generator) query(types []datum.Type, depth int) string {
	if depth > 0 && g.subquery() {
		switch g.IntN(6) {
		case 0:
			return g.combined(types, depth)
		case 1:
			return g.named(types, depth)
		case 2:
			return g.recursive(types, depth)
		case 3:
			return "VALUES " + g.rows(types, 1+g.IntN(5))
		}
	}
	return g.selected(types, depth)
}

// rows returns n rows for a VALUES list with the given column types.
func (g *generator) rows(types []datum.Type, n int) string {
	list := make([]string, n)
	for i := range list {
		list[i] = "(" + g.list(types, func(t datum.Type) string { return g.value(t, 1) }) + ")"
	}
	return strings.Join(list, ", ")
}

func (g *generator) list(types []datum.Type, write func(datum.Type) string) string {
	list := make([]string, len(types))
	for i, t := range types {
		list[i] = write(t)
	}
	return strings.Join(list, ", ")
}

func (g *generator) combined(types []datum.Type, depth int) string {
	sql := "(" + g.query(types, depth-1) + ")"
	for range 1 + g.IntN(3) {
		sql += pick(g, []string{" UNION ", " UNION ALL ", " INTERSECT ", " INTERSECT ALL ", " EXCEPT ", " EXCEPT ALL "}) + "(" + g.query(types, depth-1) + ")"
	}
	return sql + g.ending("1", false)
}

// named returns a query with a WITH clause.
func (g *generator) named(types []datum.Type, depth int) string {
	before := len(g.with)
	defer func() { g.with = g.with[:before] }()
	sql := "WITH "
	for i := range 1 + g.IntN(3) {
		if i > 0 {
			sql += ", "
		}
		columns := g.types()
		r := g.relation("w", columns)
		sql += r.declared() + " AS " + pick(g, []string{"", "MATERIALIZED ", "NOT MATERIALIZED "}) + "(" + g.query(columns, depth-1) + ")"
		g.with = append(g.with, r)
	}
	return sql + " " + g.selected(types, depth-1)
}

// recursive returns a WITH RECURSIVE query. Some of these queries never terminate.
func (g *generator) recursive(types []datum.Type, depth int) string {
	before := len(g.with)
	defer func() { g.with = g.with[:before] }()
	columns := append([]datum.Type{datum.Int4}, g.types()...)
	r := g.relation("r", columns)
	sql := "WITH RECURSIVE " + r.declared() + " AS ((" + g.query(columns, depth-1) + ")" + pick(g, []string{" UNION ", " UNION ALL "})
	g.with = append(g.with, r)
	sql += g.over([]relation{r}, func() string {
		next := "SELECT " + r.name + ".c0 + 1, " + g.list(columns[1:], func(t datum.Type) string { return g.value(t, 1) }) + " FROM " + r.name
		if g.chance(3) {
			next += " JOIN " + g.table().name + " ON id = c0"
		}
		return next + pick(g, []string{"", " WHERE " + r.name + ".c0 < " + fmt.Sprint(g.IntN(100)), " WHERE " + g.condition(1)})
	})
	sql += ")"
	by := pick(g, []string{"c0", "c1", "c0, " + r.columns[len(columns)-1].name})
	if g.chance(3) {
		sql += " SEARCH " + pick(g, []string{"DEPTH", "BREADTH"}) + " FIRST BY " + by + " SET place"
	}
	if g.chance(3) {
		marks, t := "", datum.Bool
		if g.chance(3) {
			marks, t = " TO 'y' DEFAULT 'n'", datum.Text
		}
		sql += " CYCLE " + by + " SET looped" + marks + " USING path"
		g.with[before].columns = append(r.columns, field{"looped", t})
	}
	return sql + " " + g.selected(types, depth-1)
}

// relation returns a relation with a new name and columns named c0, c1 and so on.
func (g *generator) relation(kind string, types []datum.Type) relation {
	g.names++
	r := relation{name: fmt.Sprintf("%s%d", kind, g.names)}
	for i, t := range types {
		r.columns = append(r.columns, field{fmt.Sprintf("c%d", i), t})
	}
	return r
}

// declared returns the relation's name followed by its column list.
func (r relation) declared() string {
	names := make([]string, len(r.columns))
	for i, c := range r.columns {
		names[i] = c.name
	}
	return r.name + " (" + strings.Join(names, ", ") + ")"
}

func (g *generator) table() relation { return pick(g, g.tables) }

// from returns the contents of a FROM clause and the relations that it brings into scope.
func (g *generator) from(depth int) (string, []relation) {
	sql, first := g.source(depth)
	all := []relation{first}
	for len(all) < 5 && g.chance(2) {
		kind := pick(g, []string{"JOIN", "LEFT JOIN", "RIGHT JOIN", "FULL JOIN", "CROSS JOIN", "CROSS JOIN LATERAL", "JOIN LATERAL", "LEFT JOIN LATERAL"})
		var right string
		var r relation
		if strings.HasSuffix(kind, "LATERAL") {
			r, right = g.lateral(all, depth)
		} else {
			right, r = g.source(depth)
		}
		sql += " " + kind + " " + right
		if !strings.HasPrefix(kind, "CROSS") {
			sql += " ON " + g.joined(all, r)
		}
		all = append(all, r)
	}
	return sql, all
}

func (g *generator) lateral(left []relation, depth int) (relation, string) {
	types := g.types()
	r := g.relation("l", types)
	return r, g.over(left, func() string { return "(" + g.query(types, depth-1) + ") " + r.declared() })
}

// joined returns a join condition, usually an equality of two columns.
func (g *generator) joined(left []relation, right relation) string {
	l := pick(g, left)
	c := pick(g, l.columns)
	if other := g.columnOf(right, c.typ); other != "" && !g.chance(4) {
		return l.name + "." + c.name + pick(g, []string{" = ", " = ", " = ", " < ", " IS NOT DISTINCT FROM "}) + other
	}
	if a, b := g.columnOf(l, datum.Int4), g.columnOf(right, datum.Int4); a != "" && b != "" && !g.chance(4) {
		return a + " = " + b + pick(g, []string{"", " + 1"})
	}
	return g.over(append(left[:len(left):len(left)], right), func() string { return g.condition(1) })
}

// source returns one FROM item.
func (g *generator) source(depth int) (string, relation) {
	g.names++
	name := fmt.Sprintf("t%d", g.names)
	switch {
	case len(g.with) > 0 && g.chance(2):
		w := pick(g, g.with)
		return w.name + " AS " + name, relation{name, w.columns}
	case depth > 0 && g.chance(4) && g.subquery():
		types := g.types()
		r := g.relation("q", types)
		return "(" + g.query(types, depth-1) + ") AS " + r.declared(), r
	case g.chance(8):
		x, t := g.series()
		return x + " WITH ORDINALITY AS " + name + " (x, n)", relation{name, []field{{"x", t}, {"n", datum.Int8}}}
	case g.chance(12):
		return g.rowsFrom()
	case g.chance(8):
		return g.catalogTable(name)
	}
	t := g.table()
	return t.name + " AS " + name, relation{name, t.columns}
}

// rowsFrom returns a ROWS FROM item that combines set-returning functions.
func (g *generator) rowsFrom() (string, relation) {
	var calls []string
	var types []datum.Type
	for len(calls) == 0 || g.chance(2) {
		x, t := g.series()
		if g.chance(4) {
			t = g.element()
			x = "jsonb_to_recordset(" + g.leaf(datum.JSONB) + ") AS (a " + t.String() + ")"
		}
		calls, types = append(calls, x), append(types, t)
	}
	sql := "ROWS FROM (" + strings.Join(calls, ", ") + ")"
	if g.chance(2) {
		sql, types = sql+" WITH ORDINALITY", append(types, datum.Int8)
	}
	r := g.relation("f", types)
	return sql + " AS " + r.declared(), r
}

// catalogTables are system catalogs and views, including some that are large or expensive to compute.
var catalogTables = []string{"pg_class", "pg_attribute", "pg_type", "pg_proc", "pg_constraint", "pg_index", "pg_namespace", "pg_roles", "pg_policies",
	"pg_depend", "pg_settings", "pg_tables", "pg_locks", "pg_stat_activity", "pg_operator", "pg_cast", "pg_description", "pg_aggregate"}

func (g *generator) catalogTable(name string) (string, relation) {
	r := relation{name: name}
	t := pgcatalog.Lookup("pg_catalog", pick(g, catalogTables))
	if t == nil {
		t = pgcatalog.Lookup("pg_catalog", "pg_class")
	}
	for _, c := range t.Columns {
		if !c.Hidden {
			r.columns = append(r.columns, field{c.Name, c.Type})
		}
	}
	return "pg_catalog." + t.Name + " AS " + name, r
}

// selected returns a random SELECT with the given column types.
func (g *generator) selected(types []datum.Type, depth int) string {
	from, relations := g.from(depth)
	return g.over(relations, func() string {
		if g.chance(4) {
			return g.grouped(types, from)
		}
		distinct := g.chance(8)
		sql := "SELECT "
		if distinct {
			sql += "DISTINCT "
		}
		sql += g.list(types, g.item) + " FROM " + from
		if g.chance(2) {
			sql += " WHERE " + g.condition(2)
		}
		return sql + g.ending(g.value(pick(g, g.elements), 1), !distinct)
	})
}

// ending returns random ORDER BY, LIMIT and locking clauses.
func (g *generator) ending(by string, locks bool) string {
	sql := ""
	if g.chance(3) {
		sql += " ORDER BY " + pick(g, []string{"1", by}) + pick(g, []string{"", " DESC", " NULLS FIRST", " DESC NULLS LAST"})
		if g.chance(6) {
			return sql + fmt.Sprintf(" FETCH FIRST %d ROWS WITH TIES", g.IntN(20))
		}
	}
	switch {
	case g.chance(4):
		sql += fmt.Sprintf(" OFFSET %d", g.size())
	case locks && g.chance(12):
		sql += pick(g, []string{" FOR UPDATE", " FOR SHARE", " FOR KEY SHARE NOWAIT", " FOR NO KEY UPDATE SKIP LOCKED"})
	}
	return sql
}

// item returns a select list item of type t.
func (g *generator) item(t datum.Type) string {
	switch g.IntN(12) {
	case 0, 1:
		return g.window(t)
	case 2:
		if array, ok := t.Array(); ok {
			return "unnest(" + g.value(array, 1) + ")"
		}
	}
	return g.value(t, 1)
}

// window returns a window function call of type t.
func (g *generator) window(t datum.Type) string {
	x := g.value(t, 1)
	call := pick(g, []string{"lag(%s)", "lead(%s, 3)", "lag(%s, -2147483648)", "first_value(%s)", "last_value(%s)", "nth_value(%s, 2)", "max(%s)", "min(%s)"})
	call = strings.Replace(call, "%s", x, 1)
	if t == datum.Int8 || t == datum.Int4 {
		call = pick(g, []string{"row_number()", "rank()", "dense_rank()", "count(*)", "count(" + x + ")", "sum(" + x + ")", fmt.Sprintf("ntile(%d)", g.size())})
	}
	over := " OVER ("
	if g.chance(2) {
		over += "PARTITION BY " + g.value(pick(g, g.elements), 1)
	}
	if g.chance(2) {
		over += " ORDER BY " + g.value(pick(g, g.elements), 1)
	}
	if g.chance(2) {
		over += " " + pick(g, []string{"ROWS", "RANGE", "GROUPS"}) + " BETWEEN " + g.bound("PRECEDING") + " AND " + g.bound("FOLLOWING") +
			pick(g, []string{"", " EXCLUDE CURRENT ROW", " EXCLUDE GROUP", " EXCLUDE TIES"})
	}
	return call + over + ")"
}

func (g *generator) bound(direction string) string {
	return pick(g, []string{"UNBOUNDED " + direction, "CURRENT ROW", fmt.Sprint(g.size()) + " " + direction, g.leaf(datum.Interval) + " " + direction})
}

// grouped returns a SELECT with GROUP BY and aggregates.
func (g *generator) grouped(types []datum.Type, from string) string {
	keys := make([]string, 1+g.IntN(4))
	for i := range keys {
		keys[i] = g.value(pick(g, g.elements), 1)
	}
	items := g.list(types, func(t datum.Type) string { return g.aggregate(t) })
	sql := "SELECT " + items + " FROM " + from
	if g.chance(3) {
		sql += " WHERE " + g.condition(1)
	}
	all := strings.Join(keys, ", ")
	sql += " GROUP BY " + pick(g, []string{all, all, "ROLLUP (" + all + ")", "CUBE (" + all + ")", "GROUPING SETS ((), (" + all + "), (" + keys[0] + "))", "DISTINCT ROLLUP (" + all + "), CUBE (" + all + ")"})
	if g.chance(4) {
		sql += " HAVING " + pick(g, []string{"count(*) > 1", "GROUPING(" + keys[0] + ") = 0", g.alone(nil, func() string { return g.condition(1) })})
	}
	return sql + g.ending("count(*)", false)
}

// aggregate returns an aggregate call of type t.
func (g *generator) aggregate(t datum.Type) string {
	var found []expr.Signature
	for _, s := range g.calls {
		if s.Kind == expr.AggregateSignature && s.Result.OID == t.OID {
			found = append(found, s)
		}
	}
	x := "(array_agg(" + pick(g, []string{"", "DISTINCT "}) + g.value(t, 1) + "))[1]"
	switch {
	case len(found) > 0 && g.chance(2):
		x = g.call(pick(g, found).With(g.element()), 1)
	case g.chance(3):
		x = "percentile_disc(0.5) WITHIN GROUP (ORDER BY " + g.value(t, 1) + ")"
	case g.chance(3):
		x = "mode() WITHIN GROUP (ORDER BY " + g.value(t, 1) + ")"
	}
	return x
}
