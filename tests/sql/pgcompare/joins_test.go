//go:build integration

package pgcompare

import (
	"cmp"
	"strings"
	"testing"

	"github.com/ssmr/ssmr/tests/lib/harness"
)

// TestJoinMethods checks that joins of sufficiently large tables use merge joins, push filters down to the
// partitions, and switch from key lookups to a hash table. Each must return the same rows as a plain hash join.
func TestJoinMethods(t *testing.T) {
	t.Parallel()
	conn := dial(t, harness.Start(t, 1, harness.Hash).Nodes[0].DSN())
	for _, sql := range []string{
		"CREATE TABLE head (id int PRIMARY KEY, kind int, note text)",
		"CREATE TABLE line (head bigint, no int, part int, amount numeric, PRIMARY KEY (head, no))",
		"CREATE TABLE part (id int PRIMARY KEY, name text)",
		"INSERT INTO head SELECT g, g % 100, 'n' || g FROM generate_series(1, 56000) g WHERE g % 17 <> 0",
		"INSERT INTO line SELECT g, no, nullif(g * no % 3000, 7), g / 7.0 FROM generate_series(5, 60000, 2) g, generate_series(1, 2) no",
		"INSERT INTO part SELECT g, 'p' || g % 10 FROM generate_series(1, 3000) g",
		"ANALYZE",
	} {
		if got := rowsOf(t, conn, sql); strings.HasPrefix(got, "ERROR") {
			t.Fatalf("%s: %s", sql, got)
		}
	}
	const surprise = "generate_series(1, (SELECT 9000)) g" // returns more rows than the planner estimates
	const uses = "(SELECT part, count(*) AS n FROM line GROUP BY part) u"
	// The line rows of one head are spread over several partitions, and ANALYZE samples the same keys in each
	// partition.
	if got := rowsOf(t, conn, "SELECT 'about right' FROM pg_stats WHERE tablename = 'line' AND attname = 'head' AND n_distinct BETWEEN -0.7 AND -0.3"); !strings.Contains(got, "about right") {
		t.Errorf("ANALYZE did not find two lines per head: %s", got)
	}
	for _, c := range []struct{ plan, query, plain string }{
		{"Merge Join", "SELECT count(*), sum(amount), max(note) FROM head h JOIN line l ON l.head = h.id AND l.no <= h.kind", ""},
		{"Merge Left Join", "SELECT count(*), count(amount), sum(amount) FROM head h LEFT JOIN line l ON l.head = h.id", ""},
		{"Merge Anti Join", "SELECT count(*), sum(id) FROM head h WHERE NOT EXISTS (SELECT FROM line WHERE head = h.id AND part > h.kind)", ""},
		{"Merge Semi Join", "SELECT count(*), sum(no) FROM line l WHERE EXISTS (SELECT FROM head WHERE id = l.head)", ""},
		{"in_bloom(l.part", "SELECT count(*), sum(amount) FROM line l JOIN part p ON p.id = l.part WHERE p.name = 'p3'",
			"SELECT count(*), sum(amount) FROM line l JOIN part p ON p.id = l.part + 0 WHERE p.name = 'p3'"},
		{"in_bloom(line.part", "SELECT count(*), sum(id) FROM part p WHERE name = 'p7' AND NOT EXISTS (SELECT FROM line WHERE part = p.id AND no = 1 AND amount < p.id)",
			"SELECT count(*), sum(id) FROM part p WHERE name = 'p7' AND NOT EXISTS (SELECT FROM line WHERE part + 0 = p.id AND no = 1 AND amount < p.id)"},
		{"in_bloom(u.part", "SELECT count(*), count(n), sum(n) FROM part p LEFT JOIN " + uses + " ON u.part = p.id WHERE name = 'p7'",
			"SELECT count(*), count(n), sum(n) FROM part p LEFT JOIN " + uses + " ON u.part + 0 = p.id WHERE name = 'p7'"},
		{"in_bloom(u.part", "SELECT count(*), sum(n) FROM part p JOIN " + uses + " ON u.part = p.id WHERE name = 'p7'",
			"SELECT count(*), sum(n) FROM part p JOIN " + uses + " ON u.part + 0 = p.id WHERE name = 'p7'"},
		{"Hash Cond: (h.kind = p.id)", "SELECT count(*), sum(amount) FROM head h, line l, part p WHERE h.kind = l.part AND l.part = p.id AND p.name = 'p7' AND h.id < 300",
			"SELECT count(*), sum(amount) FROM head h, line l, part p WHERE h.kind = l.part + 0 AND l.part = p.id + 0 AND p.name = 'p7' AND h.id < 300"},
		{"Rows Before Switch To Hash Join", "SELECT count(*), count(note), max(note) FROM " + surprise + " LEFT JOIN head h ON h.id = g * 7", ""},
		{"Rows Before Switch To Hash Join", "SELECT count(*) FROM " + surprise + " WHERE NOT EXISTS (SELECT FROM head WHERE id = g AND kind < 50)", ""},
	} {
		for _, memory := range []string{"64MB", "64kB"} {
			rowsOf(t, conn, "RESET ALL; SET work_mem = '"+memory+"'")
			got := rowsOf(t, conn, c.query)
			if plan := rowsOf(t, conn, "EXPLAIN ANALYZE "+c.query); !strings.Contains(plan, c.plan) {
				t.Errorf("%s has no %s:\n%s", c.query, c.plan, plan)
			}
			rowsOf(t, conn, "SET enable_mergejoin = off; SET enable_nestloop = off")
			if want := rowsOf(t, conn, cmp.Or(c.plain, c.query)); got != want || strings.HasPrefix(got, "ERROR") {
				t.Errorf("%s in %s:\n%s, and by a hash join\n%s", c.query, memory, got, want)
			}
		}
	}
}

// TestJoinsWithoutStatistics checks that tables without statistics are joined on their join conditions, not by a
// Cartesian product.
func TestJoinsWithoutStatistics(t *testing.T) {
	conn := dial(t, harness.Start(t, 1, harness.Hash).Nodes[0].DSN())
	rowsOf(t, conn, "CREATE TABLE a (id int PRIMARY KEY, k int); CREATE TABLE b (id int PRIMARY KEY, k int, m int); CREATE TABLE c (id int PRIMARY KEY, m int)")
	for _, from := range []string{"a JOIN b USING (k) JOIN c USING (m)", "a, c, b WHERE a.k = b.k AND b.m + 1 = c.m + 2"} {
		if plan := rowsOf(t, conn, "EXPLAIN SELECT count(*) FROM "+from); strings.Count(plan, "Hash Join") != 2 {
			t.Errorf("%s:\n%s", from, plan)
		}
	}
}
