//go:build integration

package work

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
)

// statement is one spelling of a generated statement. Its result is deterministic, except for the order of the rows.
type statement struct {
	sql    string
	args   [][]byte
	tenant string // if not empty, row security confines the statement to this tenant
	writes bool
	// oneTenant is true if the statement names its tenant, so that one partition can answer it.
	oneTenant bool
}

// String returns the statement as a script for psql.
func (s statement) String() string {
	text := s.sql + ";"
	if s.args != nil {
		text = fmt.Sprintf("PREPARE q AS %s EXECUTE q ('%s');", text, bytes.Join(s.args, []byte("', '")))
	}
	if s.tenant != "" {
		text = fmt.Sprintf("SET ROLE application; SET app.tenant = %s; %s", s.tenant, text)
	}
	return text
}

// generator builds one statement. The random source meaning decides what the statement does, and spelling decides how it is
// written. No draw from meaning may depend on a draw from spelling.
type generator struct {
	statement
	meaning, spelling *rand.Rand
	style             valueStyle
	examples          []example
	example           example

	aliases              int
	with, joins, filters []string
}

// relation is a table in a FROM clause.
type relation struct {
	*table
	alias string
}

func pick[T any](r *rand.Rand, list []T) T { return list[r.IntN(len(list))] }

// generate returns a statement. All spellings of one seed and number are equivalent.
func generate(examples []example, seed, number, spelling uint64) statement {
	g := &generator{examples: examples, meaning: rand.New(rand.NewPCG(seed, number)), spelling: rand.New(rand.NewPCG(^seed, number<<8|spelling))}
	g.style = valueStyle(g.spelling.IntN(int(valueStyles)))
	g.example = pick(g.meaning, examples)
	name := pick(g.meaning, []string{"task", "task", "task", "task", "comment", "comment", "project", "member"})
	root := g.relation(tables[slices.IndexFunc(tables, func(t *table) bool { return t.name == name })])
	g.restrict(root)
	switch n := g.meaning.IntN(10); {
	case n < 4:
		g.sql = g.page(root, g.output(root), g.source(root))
	case n < 6:
		g.sql = g.summary(root)
	case n == 6 && (name == "task" || name == "comment"):
		g.sql = g.write(root)
	default:
		g.sql = g.query(g.output(root), g.source(root))
	}
	if g.with != nil {
		g.sql = "WITH " + strings.Join(g.with, ", ") + " " + g.sql
	}
	return g.statement
}

func (g *generator) relation(t *table) relation {
	g.aliases++
	return relation{t, fmt.Sprint(t.name[:1], g.aliases)}
}

// source returns a FROM item that reads the relation directly, or through a view, a subquery or a WITH query.
func (g *generator) source(r relation) string {
	switch g.spelling.IntN(10) {
	case 0:
		return r.name + "_view " + r.alias
	case 1:
		return fmt.Sprintf("(SELECT * FROM %s) %s", r.name, r.alias)
	case 2:
		g.with = append(g.with, fmt.Sprintf("%s AS (SELECT * FROM %s)", r.alias, r.name))
		return r.alias
	}
	return r.name + " " + r.alias
}

// parent returns a relation that r references, and the referencing column. r must have a parent.
func (g *generator) parent(r relation) (_ relation, key string) {
	name := pick(g.meaning, r.parents)
	return g.relation(tables[slices.IndexFunc(tables, func(t *table) bool { return t.name == name })]), r.alias + "." + name + "_id"
}

// child returns a relation that references r, and the referencing column. The column is empty if there is none.
func (g *generator) child(r relation) (_ relation, key string) {
	i := slices.IndexFunc(tables, func(t *table) bool { return slices.Contains(t.parents, r.name) })
	if i < 0 {
		return relation{}, ""
	}
	c := g.relation(tables[i])
	return c, c.alias + "." + r.name + "_id"
}

func (g *generator) filter(condition string) { g.filters = append(g.filters, condition) }

// restrict adds conditions on the root and on related rows. They never multiply the root's rows.
func (g *generator) restrict(root relation) {
	if slices.Contains(root.parents, "tenant") && g.meaning.IntN(2) == 0 {
		g.oneTenant = true
		if g.spelling.IntN(3) == 0 {
			g.tenant = g.example["tenant.id"]
		} else {
			g.filter(g.equality(root, tenantID, g.example["tenant.id"]))
		}
	}
	for range pick(g.meaning, []int{0, 1, 1, 1, 2}) {
		g.filter(g.condition(root))
	}
	if g.meaning.IntN(3) == 0 {
		g.restrictParent(root)
	}
	if c, key := g.child(root); key != "" && g.meaning.IntN(4) == 0 {
		const exists = "EXISTS (SELECT 1 FROM %s WHERE %s = %s AND %s)|%[3]s IN (SELECT %[2]s FROM %[1]s WHERE %[4]s)|" +
			"EXISTS (SELECT 1 FROM %s WHERE %s = %s AND %s LIMIT 1)"
		args := []any{g.source(c), key, id.of(root.alias), g.optionalCondition(c)}
		switch {
		case g.meaning.IntN(3) > 0:
			g.filter(g.spell(exists, args...))
		case g.spelling.IntN(2) == 0:
			g.filter(fmt.Sprintf("NOT EXISTS (SELECT FROM %s WHERE %s = %s AND %s)", args...))
		default:
			g.joins = append(g.joins, fmt.Sprintf("LEFT JOIN %s ON %s = %s AND %s", args...))
			g.filter(key + " IS NULL")
		}
	}
}

func (g *generator) optionalCondition(r relation) string {
	if g.meaning.IntN(2) == 0 {
		return "true"
	}
	return g.condition(r)
}

// restrictParent adds a condition on a row that r references directly or indirectly.
func (g *generator) restrictParent(r relation) {
	p, key := g.parent(r)
	from, tested := g.source(p), p
	if p.parents != nil && g.meaning.IntN(3) == 0 {
		var next string
		tested, next = g.parent(p)
		from = fmt.Sprintf("(%s JOIN %s ON %s = %s)", from, g.source(tested), id.of(tested.alias), next)
	}
	condition := g.condition(tested)
	args := []any{from, id.of(p.alias), key, condition}
	switch g.spelling.IntN(5) {
	case 0, 1:
		g.filter(g.spell("EXISTS (SELECT FROM %s WHERE %s = %s AND %s)|%[3]s IN (SELECT %[2]s FROM %[1]s WHERE %[4]s)", args...))
	case 2:
		g.joins = append(g.joins, g.spell("JOIN %s ON %s = %s AND %s|JOIN LATERAL (SELECT 1 FROM %s WHERE %s = %s AND %s) found ON true", args...))
	default:
		g.joins = append(g.joins, g.spell("JOIN %s ON %s = %s|LEFT JOIN %s ON %s = %s", args[:3]...))
		g.filter(condition + " AND " + id.of(p.alias) + " IS NOT NULL")
	}
}

// output returns a select list with the root's key, and often with values from related rows.
func (g *generator) output(root relation) string {
	list := []string{id.of(root.alias), pick(g.meaning, root.keys[1:]).of(root.alias)}
	if g.meaning.IntN(3) == 0 {
		p, key := g.parent(root)
		value, from, on := p.keys[1].of(p.alias), g.source(p), id.of(p.alias)+" = "+key
		if g.spelling.IntN(2) == 0 {
			g.joins = append(g.joins, "LEFT JOIN "+from+" ON "+on)
		} else {
			value = g.scalar("SELECT " + value + " FROM " + from + " WHERE " + on)
		}
		list = append(list, value)
	}
	if c, key := g.child(root); key != "" && g.meaning.IntN(3) == 0 {
		query := pick(g.meaning, []string{
			"SELECT count(*) %[1]s", "SELECT max(%[2]s.created) %[1]s", "SELECT EXISTS (SELECT %[1]s)",
			"SELECT %[2]s.id %[1]s ORDER BY %[2]s.created DESC LIMIT 1",
			"SELECT jsonb_agg(latest ORDER BY id) FROM (SELECT %[2]s.id, %[2]s.title %[1]s ORDER BY %[2]s.created DESC LIMIT 3) latest",
		})
		from := fmt.Sprintf("FROM %s WHERE %s = %s.id AND %s", g.source(c), key, root.alias, g.optionalCondition(c))
		list = append(list, g.scalar(fmt.Sprintf(query, from, c.alias)))
	}
	return strings.Join(list, ", ")
}

// scalar returns an expression for the value of a correlated query with one column and at most one row.
func (g *generator) scalar(query string) string {
	if g.spelling.IntN(2) == 0 {
		return "(" + query + ")"
	}
	alias := fmt.Sprint("s", len(g.joins))
	g.joins = append(g.joins, fmt.Sprintf("LEFT JOIN LATERAL (%s) %s (v) ON true", query, alias))
	return alias + ".v"
}

func (g *generator) query(output, from string) string {
	return strings.Join(append([]string{"SELECT", output, "FROM", from}, g.joins...), " ") + g.where()
}

func (g *generator) where() string {
	if g.filters == nil {
		return ""
	}
	return " WHERE " + strings.Join(g.filters, " AND ")
}

// page returns a query for the first page, or for a later one by offset or by key.
func (g *generator) page(root relation, output, from string) string {
	c, direction, op := pick(g.meaning, root.ranges), "", ">"
	if g.meaning.IntN(2) == 0 {
		direction, op = " DESC", "<"
	}
	tail := " ORDER BY " + c.of(root.alias) + direction
	if c != id {
		tail += ", " + id.of(root.alias) + direction
	}
	tail += " LIMIT " + g.value(pick(g.meaning, []string{"1", "10", "50"}), "bigint")
	switch g.meaning.IntN(5) {
	case 0:
		tail += " OFFSET " + g.value("100", "bigint")
	case 1:
		g.filter(g.after(root, c, op))
	}
	return g.query(output, from) + tail
}

// summary returns a query that aggregates the root's rows.
func (g *generator) summary(root relation) string {
	from := g.source(root)
	switch g.meaning.IntN(5) {
	case 0:
		return g.spell("SELECT EXISTS (%s)|SELECT count(*) > 0 FROM (%s LIMIT 1) first", g.query("1", from))
	case 1:
		return g.query(pick(g.meaning, []string{"min(", "max("})+pick(g.meaning, root.ranges).of(root.alias)+")", from)
	case 2:
		if c, key := g.child(root); key != "" {
			g.joins = append(g.joins, fmt.Sprintf("LEFT JOIN %s ON %s = %s.id", g.source(c), key, root.alias))
			return g.query(fmt.Sprintf("%s.id, count(%s.id)", root.alias, c.alias), from) + " GROUP BY 1"
		}
	}
	if g.spelling.IntN(2) == 0 {
		return g.spell("SELECT count(*) FROM (%s) counted", g.query(g.spell("%s.id|DISTINCT %s.id", root.alias), from))
	}
	return g.query("count(*)", from)
}

// write returns an UPDATE or DELETE of the root's rows, or of the first few, as a job queue claims them.
func (g *generator) write(root relation) string {
	g.writes = true
	verb, from := pick(g.meaning, []string{"UPDATE %s SET title = 'changed'", "DELETE FROM %s"}), root.name+" "+root.alias
	var keys string
	switch {
	case g.meaning.IntN(3) == 0:
		keys = g.page(root, id.of(root.alias), from) + " FOR UPDATE OF " + root.alias + " SKIP LOCKED"
	case g.joins == nil && g.spelling.IntN(3) > 0:
		return fmt.Sprintf(verb, from) + g.where() + " RETURNING id"
	default:
		keys = g.query(id.of(root.alias), from)
	}
	return fmt.Sprintf(verb, root.name) + g.spell(" WHERE id IN (%s)| WHERE id = ANY (ARRAY(%s))", keys) + " RETURNING id"
}
