//go:build integration

package pgcompare

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/ssmr/ssmr/internal/testhooks/testrand"
)

var writes = flag.Int("writes", 1000, "the number of random writes of tables with constraints")

// TestRandomWrites runs random writes against tables with random unique constraints and foreign keys. ssmr and
// PostgreSQL must reject the same statements and end with the same rows. If a statement violates several
// constraints, they may report different ones.
func TestRandomWrites(t *testing.T) {
	t.Parallel()
	onConfigurations(t, nightly, func(t *testing.T, s *servers) { compareRandomWrites(t, s, *writes, writer.schema) })
}

// TestRandomWritesOnPartitions is like TestRandomWrites, with partitioned tables.
func TestRandomWritesOnPartitions(t *testing.T) {
	t.Parallel()
	onConfigurations(t, nightly, func(t *testing.T, s *servers) { compareRandomWrites(t, s, *writes/2, writer.partitionedSchema) })
}

func compareRandomWrites(t *testing.T, s *servers, count int, schema func(writer) []string) {
	ours := dial(t, s.ours())
	theirs := dial(t, s.theirs())
	from := testrand.Seed(t)
	g, rejected := writer{rand.New(rand.NewPCG(from, 0))}, 0
	const perSchema = 50
	for range count / perSchema {
		history := schema(g)
		for _, sql := range history {
			same(t, ours, theirs, sql)
		}
		for range perSchema {
			sql := g.statement()
			if g.IntN(4) == 0 { // two statements in one implicit transaction
				sql += "; " + g.statement()
			}
			got, want := rowsOf(t, ours, own.Replace(sql)), rowsOf(t, theirs, sql)
			if first, second, two := strings.Cut(sql, "; "); two && !strings.HasPrefix(got, "ERROR") && strings.HasPrefix(want, "ERROR 23503") {
				// If a cascade updates a row that the transaction has written, PostgreSQL checks the row's unchanged keys again. That
				// fails if another cascade has yet to delete the row. Separate transactions must accept the statements.
				want = rowsOf(t, theirs, "BEGIN; "+first+"; COMMIT; "+second)
			}
			if strings.HasPrefix(got, "ERROR 23") && strings.HasPrefix(want, "ERROR 23") {
				rejected++
				got = want
			} else {
				history = append(history, sql)
			}
			got, want = got+rowsOf(t, ours, allWritten), want+rowsOf(t, theirs, allWritten)
			if got != want {
				t.Fatalf("%s;\n  ssmr:       %s\n  PostgreSQL: %s", strings.Join(history, ";\n"), got, want)
			}
		}
		if o, err := run(ours, checkWritten); err != nil || o.Code != "" || o.Rows != nil {
			t.Fatalf("%s;\n%v %v", strings.Join(history, ";\n"), o, err)
		}
	}
	if rejected < count/20 || rejected > count*2/3 {
		t.Errorf("%d of %d writes were rejected: the test has little coverage", rejected, count)
	}
}

const allWritten = `SELECT tableoid::regclass::text, * FROM w0 UNION ALL SELECT tableoid::regclass::text, * FROM w1
	UNION ALL SELECT 'w2', * FROM w2 UNION ALL SELECT 'w3', * FROM w3`

// checkWritten checks all tables, except those that reference a partitioned table, which ssmr.check_table rejects.
const checkWritten = `WITH t AS MATERIALIZED (SELECT relname::text FROM pg_class c WHERE relname ~ '^w[0-3]' AND relkind = 'r' AND NOT EXISTS (
	SELECT FROM pg_constraint k JOIN pg_class p ON p.oid = confrelid WHERE conrelid = c.oid AND p.relkind = 'p'))
	SELECT p.* FROM t, ssmr.check_table(relname) p`

// writer generates write statements. PostgreSQL checks constraints row by row, so writer generates only statements
// whose outcome does not depend on the order of rows.
type writer struct{ *rand.Rand }

func (g writer) pick(list ...string) string { return list[g.IntN(len(list))] }

// schema returns statements that create four tables with random foreign keys among them. The referential actions of
// one table either all change its rows (CASCADE, SET NULL) or all reject the write (NO ACTION, RESTRICT).
func (g writer) schema() []string {
	list := []string{"DROP TABLE IF EXISTS w0, w1, w2, w3 CASCADE"}
	for i := range 4 {
		list = append(list,
			fmt.Sprintf("CREATE TABLE w%d (id int PRIMARY KEY, u int UNIQUE, a int, b int, v int)", i),
			g.fill(i),
			fmt.Sprintf("CREATE %s", fmt.Sprintf(g.pick("INDEX ON w%d (a)", "INDEX ON w%d (b, a)", "UNIQUE INDEX ON w%d (v) NULLS NOT DISTINCT",
				"UNIQUE INDEX ON w%d ((v %% 6)) WHERE v > 2", "INDEX ON w%d (b) /*ssmr WITH (scope = 'global') ssmr*/"), i)))
	}
	for i := range 4 {
		actions := []string{"CASCADE", "CASCADE", "SET NULL"}
		if g.IntN(4) == 0 {
			actions = []string{"NO ACTION", "RESTRICT"}
		}
		for _, column := range []string{"a", "b"} {
			what := fmt.Sprintf("ON DELETE %s ON UPDATE %s", g.pick(actions...), g.pick(actions...))
			if g.IntN(6) == 0 {
				what = "DEFERRABLE INITIALLY DEFERRED"
			}
			list = append(list, fmt.Sprintf("ALTER TABLE w%d ADD FOREIGN KEY (%s) REFERENCES w%d (%s) %s", i, column, g.IntN(4), g.pick("id", "u"), what))
		}
	}
	return list
}

// fill returns the statement that inserts the first rows of a table. Their values in a and b are keys of all tables.
func (g writer) fill(table int) string {
	return fmt.Sprintf("INSERT INTO w%d SELECT n, n, 1 + (n + %d) %% 6, 1 + n * %d %% 6, n FROM generate_series(1, 6) n", table, g.IntN(6), g.IntN(6))
}

func (g writer) value() string {
	if g.IntN(4) == 0 {
		return "NULL"
	}
	return fmt.Sprint(1 + g.IntN(8))
}

func (g writer) row() string {
	return fmt.Sprintf("(%d, %s, %s, %s, %s)", 1+g.IntN(8), g.value(), g.value(), g.value(), g.value())
}

func (g writer) statement() string {
	table, key := fmt.Sprintf("w%d", g.IntN(4)), g.pick("id", "u")
	one := fmt.Sprintf("%s = %d", g.pick("id", "u"), 1+g.IntN(8))
	some := fmt.Sprintf("%s %s %d", g.pick("id", "u", "a", "b", "v"), g.pick("=", "=", ">"), 1+g.IntN(8))
	switch g.IntN(10) {
	case 0:
		return fmt.Sprintf("INSERT INTO %s VALUES %s, %s", table, g.row(), g.row())
	case 1, 2, 3:
		return fmt.Sprintf("INSERT INTO %s VALUES %s ON CONFLICT DO NOTHING", table, g.row())
	case 4:
		column := g.pick("id", "u", "a", "v")
		return fmt.Sprintf("INSERT INTO %s VALUES %s ON CONFLICT (%s) DO UPDATE SET %s = excluded.%[4]s", table, g.row(), key, column)
	case 5:
		return fmt.Sprintf("UPDATE %s SET %s = %s WHERE %s", table, g.pick("a", "b", "v"), g.value(), some)
	case 6, 7:
		return fmt.Sprintf("UPDATE %s SET %s = %s, %s = %s WHERE %s", table, key, g.value(), g.pick("a", "b", "v"), g.value(), one)
	case 8: // the new keys do not overlap the old keys of the updated rows
		return fmt.Sprintf("UPDATE %s SET %s = (%[2]s + 4) %% 8 WHERE %[2]s BETWEEN %d AND %[3]d + 2", table, key, 1+g.IntN(5))
	}
	return fmt.Sprintf("DELETE FROM %s WHERE %s", table, some)
}
