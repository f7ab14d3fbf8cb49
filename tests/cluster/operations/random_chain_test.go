//go:build cluster

package operations

import (
	"fmt"
	"strings"
)

// links are query templates that return the columns id and n, and read them from another such query, written @.
// Most of them double the size of the expanded query or nest it more deeply.
var links = []string{
	"SELECT id, n FROM @",
	"SELECT id, n + n AS n FROM @",
	"SELECT id, CASE WHEN n > 0 THEN n ELSE -n END AS n FROM @ WHERE n IS NOT NULL",
	"SELECT a.id, b.n FROM @ a JOIN @ b USING (id)",
	"SELECT a.id, b.n FROM @ a, @ b",
	"SELECT id, coalesce(a.n, b.n) AS n FROM @ a FULL JOIN @ b USING (id)",
	"SELECT a.id, b.n FROM @ a, LATERAL (SELECT n FROM @ WHERE id = a.n LIMIT 1) b",
	"SELECT id, n FROM @ UNION ALL SELECT id, n FROM @",
	"SELECT id, n FROM @ INTERSECT SELECT id, n FROM @",
	"SELECT id, (SELECT max(n) FROM @ b WHERE b.id = a.id) AS n FROM @ a",
	"SELECT id, n FROM @ a WHERE EXISTS (SELECT FROM @ b WHERE b.n = a.id) OR n IN (SELECT id FROM @)",
	"SELECT id, max(n) AS n FROM @ GROUP BY CUBE (id, n)",
	"SELECT id, lag(n) OVER (ORDER BY n) AS n FROM @",
	"SELECT DISTINCT ON (n) id, n FROM @ ORDER BY n LIMIT 50",
	"SELECT id, length(ROW(a, a)::text) AS n FROM @ a",
	"SELECT id, generate_series(n, n + 1) AS n FROM @",
	"WITH x AS NOT MATERIALIZED (SELECT * FROM @) SELECT a.id, b.n FROM x a JOIN x b USING (id)",
	"WITH RECURSIVE x AS (SELECT id, n FROM @ UNION SELECT x.id, b.n FROM x JOIN @ b ON b.id = x.n) SELECT * FROM x",
	"SELECT id, " + strings.Repeat("abs(", 1000) + "n" + strings.Repeat(")", 1000) + " AS n FROM @",
	"SELECT id, " + strings.Repeat("(SELECT ", 100) + "(SELECT max(n) FROM @)" + strings.Repeat(")", 100) + " AS n FROM (VALUES (1)) v (id)",
	strings.Repeat("SELECT * FROM (", 100) + "SELECT * FROM @" + strings.Repeat(") s", 100),
}

// chain returns up to 2^longest queries, each of which reads the previous one. Query i is referred to as name
// followed by i.
func (g *generator) chain(name string, longest int) []string {
	kinds := []string{pick(g, links)}
	for g.chance(2) {
		kinds = append(kinds, pick(g, links))
	}
	list := []string{"SELECT id, n FROM " + g.tables[1].name}
	for i := range g.IntN(1 << (1 + g.IntN(longest))) {
		list = append(list, strings.ReplaceAll(pick(g, kinds), "@", fmt.Sprint(name, i)))
	}
	return list
}

// reader returns a statement that reads last, the final query of a chain.
func (g *generator) reader(last string) string {
	table := g.tables[1].name
	return strings.ReplaceAll(pick(g, []string{
		"SELECT count(*) FROM @", "SELECT * FROM @ WHERE n = 1", "SELECT * FROM @ WHERE id = 1 OR n BETWEEN 1 AND 5 ORDER BY n LIMIT 1",
		"SELECT * FROM @ FOR UPDATE", "UPDATE " + table + " t SET grp = s.n FROM @ s WHERE s.id = t.id",
		"MERGE INTO " + table + " t USING @ s ON s.id = t.id WHEN MATCHED THEN UPDATE SET grp = s.n",
	}), "@", last)
}

// chainedQueries returns a statement whose WITH clause is a chain of queries.
func (g *generator) chainedQueries() string {
	list, kind := g.chain("w", 11), pick(g, []string{"", "MATERIALIZED ", "NOT MATERIALIZED "})
	for i, query := range list {
		list[i] = fmt.Sprintf("w%d AS %s(%s)", i, kind, query)
	}
	return pick(g, []string{"", "", "EXPLAIN VERBOSE ", "EXPLAIN ANALYZE "}) + "WITH " + strings.Join(list, ", ") + " " + g.reader(fmt.Sprint("w", len(list)-1))
}

// chainedViews returns statements that create a chain of views, and then read and write the last view. Sometimes
// the first view is replaced by a larger one after the chain is complete.
func (g *generator) chainedViews(name string) []string {
	name += "_link"
	list, option := g.chain(name, 7), pick(g, []string{"", "", "", " WITH CHECK OPTION"})
	last := fmt.Sprint(name, len(list)-1)
	for i, query := range list {
		list[i] = fmt.Sprintf("CREATE OR REPLACE VIEW %s%d AS %s%s", name, i, query, option)
	}
	if g.chance(3) {
		list = append(list, "CREATE OR REPLACE VIEW "+name+"0 AS "+strings.ReplaceAll(pick(g, links[1:]), "@", g.tables[1].name))
	}
	for range 1 + g.IntN(3) {
		list = append(list, pick(g, []string{"", "", "EXPLAIN VERBOSE "})+pick(g, []string{g.reader(last), g.reader(last), "UPDATE " + last + " SET id = id WHERE n = 1 RETURNING *",
			"DELETE FROM " + last + " WHERE n = 1", "INSERT INTO " + last + " (id) VALUES (-1) RETURNING *", "SELECT pg_get_viewdef('" + last + "')"}))
	}
	return append(list, "DROP VIEW "+name+"0 CASCADE")
}
