//go:build cluster

package operations

import (
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
)

// message is one request of a hostile client.
type message struct {
	kind   messageKind
	sql    string
	args   [][]byte // parameter values for the extended protocol
	binary bool     // request binary results in the extended protocol
	data   []byte   // payload for the kinds copyFrom and raw
	cancel bool     // cancel the request shortly after sending it
}

// messageKind specifies how a message is sent.
type messageKind uint8

const (
	simpleQuery messageKind = iota
	extendedQuery
	copyFrom
	copyTo
	raw // protocol messages in arbitrary order
)

// script returns the next sequence of related messages. The sequence leaves no transaction open.
func (g *generator) script() []message {
	g.scope, g.with, g.params, g.largest = nil, nil, false, largestSize
	name := g.tables[0].name
	switch g.IntN(67) {
	case 0, 1:
		return g.simple(g.declared(g.subject())...)
	case 2, 3:
		return g.cursor()
	case 4, 5, 6:
		return g.schemaTransaction(name)
	case 7, 8:
		return g.roles(name)
	case 9:
		return g.simple(g.prepared()...)
	case 10, 11, 12:
		return []message{g.copied()}
	case 13, 14, 15, 16:
		return append([]message{g.raw()}, g.simple(hostileSettings...)...) // raw may reset the settings
	case 17, 18:
		return g.positioned()
	case 19:
		return g.simple(g.domain(name)...)
	case 20:
		return g.simple(g.chainedViews(name)...)
	case 21, 22:
		return []message{{sql: g.chainedQueries(), cancel: g.chance(10)}}
	case 23:
		from := fmt.Sprintf("(SELECT repeat(id::text, %d) AS v FROM %s %s) s", g.size(), name, pick(g, []string{"", "OFFSET 0"}))
		return g.simple(repeated(pick(g, repeating), from, 1+g.IntN(1<<g.IntN(10))), "ROLLBACK")
	}
	list := []message{g.anyStatement()}
	if g.chance(4) {
		for range g.IntN(6) {
			list = append(list, g.anyStatement())
		}
		list = append(g.simple(pick(g, []string{"BEGIN", "BEGIN ISOLATION LEVEL SERIALIZABLE", "BEGIN ISOLATION LEVEL SERIALIZABLE READ ONLY"})), append(list, g.simple(pick(g, []string{"COMMIT", "ROLLBACK"}))...)...)
	}
	return list
}

func (g *generator) simple(sql ...string) (list []message) {
	for _, s := range sql {
		list = append(list, message{sql: s})
	}
	return list
}

// anyStatement returns a message from either structured or statement.
func (g *generator) anyStatement() message {
	if g.chance(2) {
		return g.structured()
	}
	return g.statement(g.subject())
}

// structured returns a query over several tables, or a write that depends on such a query.
func (g *generator) structured() message {
	m := message{binary: g.chance(2), cancel: g.chance(20)}
	if g.chance(2) {
		m.kind = extendedQuery
	}
	g.scope, g.with, g.queries, g.names = nil, nil, g.IntN(8), 0
	g.params, g.args, g.largest = m.kind == extendedQuery, nil, 1+g.IntN(10)
	defer func() { g.params, g.largest, g.queries = false, largestSize, 0 }()
	if g.chance(3) {
		m.sql = g.write()
	} else {
		m.sql = g.query(g.types(), 3)
	}
	if g.chance(15) {
		m.sql = "EXPLAIN " + pick(g, []string{"", "ANALYZE ", "VERBOSE "}) + m.sql
	}
	m.renumber(g.args)
	return m
}

// statement returns a statement that calls the function or operator s.
func (g *generator) statement(s expr.Signature) message {
	m := message{binary: g.chance(2)}
	if g.chance(2) {
		m.kind = extendedQuery
	}
	t := g.tables[0]
	g.params, g.args, g.scope = m.kind == extendedQuery, nil, nil
	defer func() { g.scope, g.params = nil, false }()
	switch {
	case s.Kind == expr.AggregateSignature:
		m.sql = g.aggregated(s, t)
	case g.chance(20):
		x, _ := g.series()
		m.sql = "SELECT count(*), max(x::text) FROM " + x + " x"
	case g.chance(4):
		m.sql = "SELECT " + g.call(s, 3)
	case g.chance(3):
		m.sql = g.written(s, t)
	default:
		g.scope = []relation{{"", t.columns}}
		m.sql = g.read(s, t.name)
	}
	m.renumber(g.args)
	return m
}

// renumber keeps only the parameters that appear in m.sql and numbers them consecutively. Some generated fragments
// are discarded, which leaves their parameters unused.
func (m *message) renumber(all [][]byte) {
	places := map[string]string{}
	m.sql = parameter.ReplaceAllStringFunc(m.sql, func(old string) string {
		if places[old] == "" {
			n, _ := strconv.Atoi(strings.Trim(old, "$:"))
			m.args = append(m.args, all[n-1])
			places[old] = fmt.Sprintf("$%d::", len(m.args))
		}
		return places[old]
	})
}

var parameter = regexp.MustCompile(`\$[0-9]+::`)

// series returns a call of a set-returning function and the type of its rows.
func (g *generator) series() (string, datum.Type) {
	t := pick(g, []datum.Type{datum.Int4, datum.Int8, datum.Numeric, datum.Timestamp, datum.TimestampTZ})
	step := t
	if t.IsDateTime() {
		step = datum.Interval
	}
	switch g.IntN(6) {
	case 0, 1:
		elem := g.element()
		array, _ := elem.Array()
		return "unnest(" + g.value(array, 2) + ")", elem
	case 2:
		return pick(g, []string{"string_to_table", "regexp_split_to_table"}) + "(" + g.leaf(datum.Text) + ", " + g.leaf(datum.Text) + ")", datum.Text
	}
	return fmt.Sprintf("generate_series(%s, %s, %s)", g.value(t, 1), g.value(t, 1), g.value(step, 1)), t
}

func (g *generator) aggregated(s expr.Signature, t relation) string {
	from := fmt.Sprintf("generate_series(1, %d) g", g.size())
	if g.chance(2) {
		from, g.scope = t.name, []relation{{"", t.columns}}
	}
	x := g.call(s, 2)
	if len(s.Args) > 0 && g.chance(3) {
		x = strings.TrimSuffix(x, ")") + " ORDER BY " + g.leaf(datum.Text) + ")"
	}
	if g.chance(5) {
		x += " FILTER (WHERE " + g.condition(1) + ")"
	}
	if g.chance(5) {
		return "SELECT " + x + " OVER (ORDER BY " + g.value(pick(g, g.elements), 1) + ") FROM " + from
	}
	sql := "SELECT " + x + " FROM " + from
	if g.chance(3) {
		sql += " GROUP BY " + g.value(pick(g, g.elements), 1)
	}
	if g.chance(5) {
		sql += " HAVING " + g.condition(1)
	}
	return sql
}

func (g *generator) read(s expr.Signature, table string) string {
	x := g.call(s, 2)
	switch g.IntN(6) {
	case 0:
		return "SELECT id, " + x + " FROM " + table + " WHERE " + g.condition(2)
	case 1:
		return "SELECT count(*) FROM " + table + " WHERE " + g.about(x, s.Result)
	case 2:
		return "SELECT id FROM " + table + " ORDER BY " + x + " LIMIT 10"
	case 3:
		return "SELECT " + x + ", count(*) FROM " + table + " GROUP BY 1"
	case 4:
		return "SELECT DISTINCT " + x + " FROM " + table
	}
	return fmt.Sprintf("SELECT %s FROM %s WHERE id = %d FOR UPDATE", x, table, g.IntN(200))
}

// about returns a condition on the expression x of type t.
func (g *generator) about(x string, t datum.Type) string {
	if t == datum.Bool {
		return x
	}
	return pick(g, []string{x + " IS NOT NULL", "length(" + x + "::text) > 5", x + " = " + g.leaf(t)})
}

func (g *generator) written(s expr.Signature, t relation) string {
	table := t.name
	if g.chance(5) {
		into := columnFor(s.Result)
		if !g.storable(s.Result) {
			into = "ctext"
		}
		return fmt.Sprintf("INSERT INTO %s (id, %s) VALUES (%d, %s) ON CONFLICT (id) DO UPDATE SET %[2]s = excluded.%[2]s", table, into, g.IntN(300), g.call(s, 2))
	}
	g.scope = []relation{{"", t.columns}}
	x, into := g.call(s, 2), columnFor(s.Result)
	if !g.storable(s.Result) {
		x, into = "length("+x+"::text)", "cint4"
	}
	where := pick(g, []string{"", fmt.Sprintf(" WHERE id = %d", g.IntN(200)), fmt.Sprintf(" WHERE id < %d", g.IntN(200)), " WHERE " + g.condition(2)})
	switch g.IntN(4) {
	case 0:
		return fmt.Sprintf("INSERT INTO %s (id, %s) SELECT id + %d, %s FROM %[1]s%[5]s ON CONFLICT DO NOTHING RETURNING %[2]s", table, into, 1+g.IntN(100), x, where)
	case 1:
		return "DELETE FROM " + table + " WHERE " + g.about(x, s.Result)
	}
	return "UPDATE " + table + " SET " + into + " = " + x + where + pick(g, []string{"", " RETURNING *"})
}

func (g *generator) storable(t datum.Type) bool {
	return slices.ContainsFunc(g.tables[0].columns, func(c field) bool { return c.typ == t })
}

// declared returns statements that use a call of s in a table definition and then write to that table.
func (g *generator) declared(s expr.Signature) []string {
	t := s.Result
	if !g.storable(t) || s.Kind == expr.AggregateSignature {
		t = datum.Text
	}
	wide := g.tables[0]
	constant := g.alone(nil, func() string { return g.value(t, 3) })
	x := g.alone(wide.columns, func() string { return g.about(g.call(s, 2), s.Result) })
	wide.name += "_declared"
	create := wideTable(wide)
	return []string{"DROP TABLE IF EXISTS " + wide.name, create[0],
		fmt.Sprintf("ALTER TABLE %s ALTER COLUMN %s SET DEFAULT %s", wide.name, columnFor(t), constant),
		fmt.Sprintf("ALTER TABLE %s ADD CHECK (%s)", wide.name, x),
		fmt.Sprintf("CREATE INDEX ON %s ((%s))", wide.name, x),
		create[1],
		fmt.Sprintf("UPDATE %s SET cint4 = cint4 + 1, ctext = ctext || ctext", wide.name),
		fmt.Sprintf("INSERT INTO %s (id, ctext) VALUES (-1, %s)", wide.name, g.leaf(datum.Text)),
		fmt.Sprintf("ALTER TABLE %s ADD COLUMN later %s DEFAULT %s", wide.name, t, constant),
		"DROP TABLE " + wide.name}
}

// cursor returns a transaction that reads through a cursor.
func (g *generator) cursor() []message {
	g.queries, g.largest = g.IntN(4), 10
	query := g.query(g.types(), 2)
	list := g.simple("BEGIN", "DECLARE c "+pick(g, []string{"", "SCROLL ", "BINARY ", "NO SCROLL "})+"CURSOR "+pick(g, []string{"", "WITH HOLD "})+"FOR "+query)
	for range 1 + g.IntN(6) {
		list = append(list, message{sql: pick(g, []string{"FETCH", "MOVE"}) + " " + pick(g, []string{"10 ", "ALL ", "NEXT ", "PRIOR ", "LAST ", "ABSOLUTE -3 ", "RELATIVE 9223372036854775807 ", "BACKWARD ALL ", "0 "}) + "FROM c"})
		if g.chance(4) {
			list = append(list, g.structured())
		}
	}
	return append(list, g.simple(pick(g, []string{"ROLLBACK", "COMMIT"}), "CLOSE ALL")...)
}

// prepared returns statements that prepare and execute a statement with many parameters.
func (g *generator) prepared() []string {
	n := 1 + g.IntN(1<<(1+g.IntN(17)))
	params, values := make([]string, n), make([]string, n)
	for i := range n {
		params[i], values[i] = fmt.Sprintf("$%d", i+1), fmt.Sprint(g.IntN(200))
	}
	table := g.tables[0].name
	sql := pick(g, []string{"SELECT id FROM " + table + " WHERE id IN (%s)", "DELETE FROM " + table + " WHERE cint4 IN (%s)",
		"SELECT id FROM " + table + " WHERE id = ANY (ARRAY[%s]::int[])", "INSERT INTO " + table + " (id) VALUES ((SELECT max(x) FROM unnest(ARRAY[%s]::int[]) x)) ON CONFLICT DO NOTHING"})
	return []string{"PREPARE p AS " + strings.Replace(sql, "%s", strings.Join(params, ", "), 1),
		"EXECUTE p (" + strings.Join(values, ", ") + ")", "EXECUTE p (" + strings.Join(values, ", ") + ")", "DEALLOCATE ALL"}
}
