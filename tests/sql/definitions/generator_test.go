//go:build integration

package definitions

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/ssmr/ssmr/tests/lib/harness"
)

// The tables of schema.sql share these names of integer columns, so that renames and new columns collide with the names in the
// definitions.
var (
	columnNames = []string{"a", "b", "c", "d", "n", "x"}
	tableNames  = []string{"one", "two", "three", "seen", "w"}
	columnsOf   = map[string][]string{"one": {"d", "a", "b"}, "two": {"a", "c", "n"}, "three": {"x", "b", "a"}, "seen": {"a", "x"}}
)

// generator builds queries over integer columns. Some are ambiguous, and PostgreSQL rejects those.
type generator struct {
	*rand.Rand
	aliases int
}

func pick[T any](r *rand.Rand, choices ...T) T { return choices[r.IntN(len(choices))] }

// item is a FROM item, with the references that reach its columns.
type item struct {
	text    string
	columns []string // unqualified
	refs    []string // qualified if possible
}

func (g *generator) definition(name string) definition {
	switch g.IntN(4) {
	case 0:
		return asPolicy(name, fmt.Sprintf("%s.n IN (%s)", name, g.query(2, []string{name + ".n"}, 1)))
	case 1:
		return asRoutine(name, "SELECT ROW(q.*)::text FROM ("+g.query(2, []string{name + ".a"}, 0)+") q")
	}
	return asView(name, "SELECT ROW(q.*)::text FROM ("+g.query(2, nil, 0)+") q")
}

// query returns a query that may use the outer references. If width is 0, it has any number of columns.
func (g *generator) query(depth int, outer []string, width int) string {
	from := g.item(depth)
	refs := slices.Concat(from.refs, outer, from.columns[:1])
	ref := func() string { return pick(g.Rand, refs...) }
	list := "*"
	if width > 0 || g.IntN(2) == 0 {
		items := make([]string, max(width, 1))
		for i := range items {
			items[i] = pick(g.Rand, ref(), ref(), ref()+" + "+ref())
		}
		list = strings.Join(items, ", ")
	}
	where := ""
	switch kind := g.IntN(4); {
	case kind == 0:
		where = fmt.Sprintf(" WHERE %s <= %s", ref(), ref())
	case kind == 1 && depth > 0:
		where = fmt.Sprintf(" WHERE %s IN (%s)", ref(), g.query(depth-1, slices.Concat(from.refs, outer), 1))
	}
	return pick(g.Rand, "", "", "WITH w AS (SELECT 1) ") + "SELECT " + list + " FROM " + from.text + where
}

func (g *generator) item(depth int) item {
	if depth > 0 && g.IntN(3) > 0 {
		return g.join(depth)
	}
	name := pick(g.Rand, "one", "two", "three", "seen")
	switch it := (item{text: name, columns: columnsOf[name]}); g.IntN(6) {
	case 0:
		return it.named(name)
	case 1:
		return g.aliased(item{text: "(TABLE " + name + ")", columns: it.columns})
	case 2:
		return g.aliased(item{text: "all_of_one()", columns: columnsOf["one"]})
	default:
		return g.aliased(it)
	}
}

// named returns it with references that the name qualifies.
func (it item) named(name string) item {
	it.refs = nil
	for _, c := range it.columns {
		it.refs = append(it.refs, name+"."+c)
	}
	return it
}

// aliased gives an item an alias, and sometimes column aliases.
func (g *generator) aliased(it item) item {
	g.aliases++
	alias := fmt.Sprint("r", g.aliases)
	it.text += " " + alias
	if g.IntN(3) == 0 {
		names := slices.Clone(columnNames)
		g.Shuffle(len(names), func(i, j int) { names[i], names[j] = names[j], names[i] })
		names = names[:1+g.IntN(min(len(it.columns), 3))]
		it.text += "(" + strings.Join(names, ", ") + ")"
		it.columns = slices.Concat(names, it.columns[len(names):])
	}
	return it.named(alias)
}

func (g *generator) join(depth int) item {
	l, r := g.item(depth-1), g.item(0)
	kind := pick(g.Rand, " JOIN ", " LEFT JOIN ", " RIGHT JOIN ", " FULL JOIN ")
	common := slices.DeleteFunc(slices.Clone(l.columns), func(c string) bool { return !slices.Contains(r.columns, c) })
	it := item{refs: slices.Concat(l.refs, r.refs)}
	switch form := g.IntN(3); {
	case form == 0 && len(common) > 0:
		it.text = l.text + " NATURAL" + kind + r.text
	case form == 1 && len(common) > 0:
		common = common[:1]
		it.text = l.text + kind + r.text + " USING (" + common[0] + ")"
	default:
		common = nil
		it.text = l.text + kind + r.text + " ON " + pick(g.Rand, l.refs...) + " = " + pick(g.Rand, r.refs...)
	}
	rest := slices.DeleteFunc(slices.Concat(l.columns, r.columns), func(c string) bool { return slices.Contains(common, c) })
	it.columns, it.refs = slices.Concat(common, rest), slices.Concat(it.refs, common)
	if g.IntN(4) == 0 {
		it.text = "(" + it.text + ")"
		return g.aliased(it)
	}
	return it
}

// change applies a random change to both databases. They must agree on whether it is allowed.
func change(t *testing.T, r *rand.Rand, ours, theirs *client) {
	table, column := "app."+pick(r, tableNames...), func() string { return pick(r, columnNames...) }
	sql := pick(r,
		fmt.Sprintf("ALTER TABLE %s RENAME %s TO %s", table, column(), column()),
		fmt.Sprintf("ALTER TABLE %s RENAME %s TO %s", table, column(), column()),
		fmt.Sprintf("ALTER TABLE %s RENAME %s TO %s", table, column(), column()),
		fmt.Sprintf("ALTER TABLE %s ADD %s int DEFAULT 9", table, column()),
		fmt.Sprintf("ALTER TABLE %s DROP %s", table, column()),
		fmt.Sprintf("ALTER TABLE %s RENAME TO %s", table, pick(r, tableNames...)))
	if got, want := harness.SQLState(ours.exec(sql)), harness.SQLState(theirs.exec(sql)); (got == "") != (want == "") {
		t.Fatalf("%s: got SQLSTATE %q, want %q", sql, got, want)
	}
}
