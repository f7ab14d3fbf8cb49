//go:build cluster

package operations

import (
	"fmt"
	"slices"
	"strings"

	"github.com/ssmr/ssmr/internal/sql/datum"
)

// begin returns the statements that create the client's three tables. The first has a column of each type and a few
// rows. The second has foreign keys to the first and to itself. The third uses placement groups.
func (g *generator) begin(name string) []string {
	wide, child, room := relation{name: name}, relation{name: name + "_child"}, relation{name: name + "_room"}
	wide.columns = append(wide.columns, field{"id", datum.Int4})
	for _, t := range g.elements {
		if t.IsPseudo() {
			continue
		}
		wide.columns = append(wide.columns, field{columnFor(t), t})
		if array, ok := t.Array(); ok {
			wide.columns = append(wide.columns, field{columnFor(array), array})
		}
	}
	child.columns = []field{{"id", datum.Int4}, {"parent", datum.Int4}, {"boss", datum.Int4}, {"code", datum.Text}, {"grp", datum.Int4}, {"n", datum.Int4}}
	room.columns = []field{{"id", datum.Int4}, {"place", datum.Text}, {"v", datum.Text}, {"n", datum.Int8}}
	g.tables = []relation{wide, child, room}

	action := func() string {
		return pick(g, []string{"", " ON DELETE CASCADE", " ON DELETE SET NULL", " ON UPDATE CASCADE ON DELETE SET DEFAULT", " ON UPDATE SET NULL", " ON DELETE RESTRICT"}) +
			pick(g, []string{"", " DEFERRABLE", " DEFERRABLE INITIALLY DEFERRED"})
	}
	return append([]string{"DROP TABLE IF EXISTS " + child.name + ", " + room.name + ", " + name + " CASCADE"}, append(wideTable(wide),
		fmt.Sprintf("CREATE TABLE %s (id int PRIMARY KEY, parent int REFERENCES %s%s, boss int REFERENCES %[1]s%[3]s, code text%[4]s, grp int DEFAULT 1, n int CHECK (n > -10)%[5]s)",
			child.name, name, action(), pick(g, []string{"", " UNIQUE"}), pick(g, []string{"", ", UNIQUE (grp, n)"})),
		fmt.Sprintf("INSERT INTO %s SELECT g, g, (g + 1) / 2, repeat('c', g), g %% 7, g FROM generate_series(1, 100) g", child.name),
		"CREATE TABLE "+room.name+" (place text, id int, v text, n bigint, PRIMARY KEY (place, id)) WITH (placement = 'least_loaded', 'placement.group' = 'place')",
		fmt.Sprintf("INSERT INTO %s SELECT 'p' || g %% 5, g, g, g FROM generate_series(1, 100) g", room.name))...)
}

// wideTable returns the statements that create and populate a table with many columns.
func wideTable(t relation) []string {
	columns := []string{"id int PRIMARY KEY"}
	for _, c := range t.columns[1:] {
		columns = append(columns, c.name+" "+c.typ.String())
	}
	return []string{"CREATE TABLE " + t.name + " (" + strings.Join(columns, ", ") + ")",
		"INSERT INTO " + t.name + " (id, ctext, cint4) SELECT g, repeat('x', g), g FROM generate_series(1, 200) g"}
}

// schemaChange returns a random DDL statement on a table or on an object that belongs to a table.
func (g *generator) schemaChange() string {
	t := g.table()
	c := pick(g, t.columns)
	x := g.alone(nil, func() string { return g.value(c.typ, 1) })
	condition := g.alone(t.columns, func() string { return g.condition(1) })
	key := g.alone(t.columns, func() string { return g.value(c.typ, 1) })
	other := g.table().name
	g.queries = g.IntN(4)
	query := g.query(g.types(), 2)
	g.queries = 0
	return pick(g, []string{
		fmt.Sprintf("ALTER TABLE %s ADD COLUMN more%d %s DEFAULT %s", t.name, g.IntN(9), c.typ, x),
		fmt.Sprintf("ALTER TABLE %s DROP COLUMN %s CASCADE", t.name, c.name),
		fmt.Sprintf("ALTER TABLE %s RENAME COLUMN %s TO renamed", t.name, c.name),
		fmt.Sprintf("ALTER TABLE %s RENAME TO %s_renamed", t.name, t.name),
		fmt.Sprintf("ALTER TABLE %s ALTER COLUMN %s SET DEFAULT %s", t.name, c.name, x),
		fmt.Sprintf("ALTER TABLE %s ALTER COLUMN %s SET NOT NULL", t.name, c.name),
		fmt.Sprintf("ALTER TABLE %s ALTER COLUMN %s TYPE %s", t.name, c.name, pick(g, []string{"text", "bigint", "numeric", "varchar(3)"})),
		fmt.Sprintf("ALTER TABLE %s ADD CONSTRAINT added CHECK (%s)%s", t.name, condition, pick(g, []string{"", " NOT VALID"})),
		fmt.Sprintf("ALTER TABLE %s ADD UNIQUE (%s, %s)", t.name, c.name, pick(g, t.columns).name),
		fmt.Sprintf("ALTER TABLE %s ADD FOREIGN KEY (%s) REFERENCES %s ON DELETE CASCADE DEFERRABLE", t.name, c.name, other),
		fmt.Sprintf("ALTER TABLE %s DROP CONSTRAINT %[1]s_pkey CASCADE, ADD PRIMARY KEY (%s)", t.name, c.name),
		fmt.Sprintf("CREATE UNIQUE INDEX ON %s ((%s)) WHERE %s", t.name, key, condition),
		fmt.Sprintf("CREATE TABLE %s_new (id serial PRIMARY KEY, up int REFERENCES %[1]s, v %s DEFAULT %s CHECK (v IS NOT NULL))", t.name, c.typ, x),
		fmt.Sprintf("INSERT INTO %s_new (up) SELECT id FROM %[1]s", t.name),
		fmt.Sprintf("TRUNCATE %s%s", t.name, pick(g, []string{"", " CASCADE", " RESTART IDENTITY"})),
		fmt.Sprintf("DROP TABLE %s%s", t.name, pick(g, []string{"", " CASCADE"})),
		fmt.Sprintf("DROP TABLE IF EXISTS %s_new, %[1]s_renamed CASCADE", t.name),
		fmt.Sprintf("ALTER TABLE %s SET (placement = '%s')", t.name, pick(g, []string{"hash", "least_loaded", "column"})),
		fmt.Sprintf("CREATE SCHEMA IF NOT EXISTS mine; ALTER TABLE %s SET SCHEMA mine", t.name),
		fmt.Sprintf("CREATE OR REPLACE VIEW %s_view AS %s", t.name, query),
		fmt.Sprintf("CREATE MATERIALIZED VIEW %s_kept AS %s", t.name, query),
		fmt.Sprintf("CREATE TABLE %s_new AS %s", t.name, query),
		fmt.Sprintf("REFRESH MATERIALIZED VIEW %s_kept", t.name),
		fmt.Sprintf("SELECT * FROM %s_view, %[1]s_kept", t.name),
		fmt.Sprintf("CREATE VIEW %s_view2 AS SELECT * FROM %[1]s_view a JOIN %[1]s_view b USING (c0)", t.name),
		fmt.Sprintf("DROP VIEW %s_view%s", t.name, pick(g, []string{"", " CASCADE"})),
		"SET CONSTRAINTS ALL " + pick(g, []string{"DEFERRED", "IMMEDIATE"}),
		"SAVEPOINT a", "ROLLBACK TO a", "RELEASE a", "DROP SCHEMA IF EXISTS mine CASCADE",
	})
}

// schemaTransaction returns a transaction that mixes schema changes with other statements.
func (g *generator) schemaTransaction(name string) []message {
	list := g.simple("BEGIN")
	for range 1 + g.IntN(6) {
		list = append(list, g.simple(g.schemaChange())...)
		if g.chance(2) {
			list = append(list, g.structured())
		}
	}
	if g.chance(4) {
		return append(append(list, g.simple("COMMIT", "DROP SCHEMA IF EXISTS mine CASCADE", "DROP MATERIALIZED VIEW IF EXISTS "+name+"_kept CASCADE", "DROP VIEW IF EXISTS "+name+"_view CASCADE",
			"DROP TABLE IF EXISTS "+name+"_renamed, "+name+"_new CASCADE")...), g.simple(g.begin(name)...)...)
	}
	return append(list, g.simple("ROLLBACK")...)
}

// domain returns statements that alter a domain while a table has columns of that domain.
func (g *generator) domain(name string) []string {
	g.largest = 1 + g.IntN(largestSize)
	t, domain, table := g.element(), name+"_domain", name+"_typed"
	check := func() string {
		return "CHECK (" + g.alone([]field{{"VALUE", t}}, func() string { return g.condition(2) }) + " OR VALUE IS NULL)"
	}
	value := func() string { return g.alone(nil, func() string { return g.value(t, 1) }) }
	drop := []string{"DROP TABLE IF EXISTS " + table, "DROP DOMAIN IF EXISTS " + domain + " CASCADE"}
	columns := "id int PRIMARY KEY, v " + domain
	for i := range g.IntN(1 << g.IntN(11)) {
		columns += fmt.Sprintf(", c%d %s", i, domain)
	}
	list := slices.Concat(drop, []string{fmt.Sprintf("CREATE DOMAIN %s AS %s", domain, t), "CREATE TABLE " + table + " (" + columns + ")"})
	for range 1 + g.IntN(8) {
		constraint := fmt.Sprintf("CONSTRAINT k%d", g.IntN(3))
		list = append(list, pick(g, []string{
			fmt.Sprintf("INSERT INTO %s (id, v) SELECT g, %s FROM generate_series(1, %d) g ON CONFLICT DO NOTHING", table, value(), 1+g.IntN(200)),
			"UPDATE " + table + " SET v = DEFAULT", "SELECT (" + value() + ")::" + domain,
			fmt.Sprintf("ALTER TABLE %s ADD COLUMN more%d %s", table, g.IntN(9), domain),
		}), "ALTER DOMAIN "+domain+" "+pick(g, []string{"ADD " + check(), "ADD " + constraint + " " + check(), "ADD " + constraint + " " + check() + " NOT VALID",
			"DROP " + constraint, "VALIDATE " + constraint, "SET DEFAULT " + value(), "DROP DEFAULT", "SET NOT NULL", "DROP NOT NULL"}))
	}
	return append(list, drop...)
}

// roles returns statements that create a role and row security policies, and then run as that role.
func (g *generator) roles(name string) []message {
	role, t := name+"_role", g.table()
	policy := func() string {
		g.queries = g.IntN(3)
		return g.over([]relation{{t.name, t.columns}}, func() string { return g.condition(2) })
	}
	list := g.simple("CREATE ROLE "+role,
		fmt.Sprintf("GRANT %s ON %s TO %s%s", pick(g, []string{"ALL", "SELECT", "SELECT, INSERT, UPDATE (id)", "DELETE, SELECT (id)"}), t.name, role, pick(g, []string{"", " WITH GRANT OPTION"})),
		fmt.Sprintf("GRANT SELECT ON ALL TABLES IN SCHEMA public TO %s", role),
		fmt.Sprintf("ALTER TABLE %s ENABLE ROW LEVEL SECURITY", t.name),
		fmt.Sprintf("CREATE POLICY a ON %s USING (%s)", t.name, policy()),
		fmt.Sprintf("CREATE POLICY b ON %s AS RESTRICTIVE FOR %s TO %s USING (%s)", t.name, pick(g, []string{"SELECT", "UPDATE", "DELETE", "ALL"}), role, policy()),
		fmt.Sprintf("CREATE POLICY c ON %s FOR INSERT WITH CHECK (%s)", t.name, policy()),
		"SET ROLE "+role)
	for range 1 + g.IntN(8) {
		list = append(list, g.structured())
	}
	return append(list, g.simple("RESET ROLE", "DROP POLICY a ON "+t.name, "DROP POLICY b ON "+t.name, "DROP POLICY c ON "+t.name,
		"ALTER TABLE "+t.name+" DISABLE ROW LEVEL SECURITY", "DROP OWNED BY "+role, "DROP ROLE "+role)...)
}
