//go:build cluster

package placement

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/ssmr/ssmr/tests/lib/harness"
	"github.com/ssmr/ssmr/tests/lib/testcluster"
)

// wantSeries checks that a query's last column counts from first to last.
func (s keySession) wantSeries(first, last int, format string, args ...any) {
	s.Helper()
	if got := s.lastColumn(fmt.Sprintf(format, args...)); !slices.Equal(got, series(first, last)) {
		s.Errorf("%s: got %d rows, want %d to %d: %v", fmt.Sprintf(format, args...), len(got), first, last, got[:min(len(got), 20)])
	}
}

func (s keySession) lastColumn(sql string) (list []int) {
	s.Helper()
	results, err := s.conn.PgConn().Exec(harness.StepContext(s), sql).ReadAll()
	if err != nil {
		s.Fatalf("%s: %v", sql, err)
	}
	for _, row := range results[0].Rows {
		var n int
		if _, err := fmt.Sscan(string(row[len(row)-1]), &n); err != nil {
			s.Fatalf("%s: %v", sql, err)
		}
		list = append(list, n)
	}
	return list
}

func series(first, last int) (list []int) {
	for n := first; n <= last; n++ {
		list = append(list, n)
	}
	return list
}

// TestTableOrder checks the order of rows without ORDER BY, for each way of storing a table.
func TestTableOrder(t *testing.T) {
	const columns = "n int, tenant int NOT NULL, pad text"
	for name, definition := range map[string]string{
		"keyed":           "TABLE %s (id int PRIMARY KEY, " + columns + ")",
		"keyless":         "TABLE %s (id int, " + columns + ")",
		"temp":            "TEMP TABLE %s (id int, " + columns + ")",
		"deferred":        "TABLE %s (id int PRIMARY KEY DEFERRABLE, " + columns + ")",
		"grouped":         "TABLE %s (id int PRIMARY KEY, " + columns + ") WITH ('placement.group' = 'tenant')",
		"grouped_keyless": "TABLE %s (id int, " + columns + ") WITH ('placement.group' = 'tenant')",
		"reference":       "TABLE %s (id int PRIMARY KEY, " + columns + ") WITH (placement = 'replicated')",
		"following":       "TABLE %s (id int PRIMARY KEY, " + columns + ", CONSTRAINT up FOREIGN KEY (tenant) REFERENCES tenant) WITH ('placement.follow' = 'up')",
	} {
		t.Run(name, func(t *testing.T) {
			testcluster.Run(t, func(t *testing.T) {
				node := testcluster.Start(t, 1, harness.Hash, "--raft-groups", "2").Nodes[0]
				conn := harness.Connect(t, node)
				harness.MustExec(t, conn, "CREATE TABLE tenant (id int PRIMARY KEY) WITH ('placement.group' = 'id'); INSERT INTO tenant SELECT generate_series(0, 6)")
				s, table := keySession{t, conn}, "t_"+name
				s.exec("CREATE "+definition, table)
				fill := func(first, last int) {
					direction := "ASC"
					if strings.Contains(definition, "PRIMARY KEY") {
						direction = "DESC"
					}
					s.exec("INSERT INTO %s SELECT g, g, g %% 7 FROM generate_series(%d, %d) g ORDER BY g %s", table, first, last, direction)
				}
				fill(1, 990)
				s.exec("BEGIN")
				fill(991, 1000)
				s.exec("UPDATE %s SET pad = 'own' WHERE n %% 100 = 0", table)
				testSmallTable(s, table)
				s.exec("COMMIT")
				testSmallTable(s, table)
				fill(1001, 10_000)
				testLargeTable(s, table)
			})
		})
	}
}

func testSmallTable(s keySession, table string) {
	s.wantSeries(1, 1000, "SELECT n FROM %s", table)
	s.wantSeries(1, 1000, "SELECT id, n + 0 FROM (SELECT * FROM %s) v", table)
	s.wantSeries(1, 1000, "SELECT repeat('x', 5000 + n), n FROM %s", table) // several chunks per partition
	s.wantSeries(1, 1000, "SELECT n FROM %s FOR SHARE", table)
	s.wantSeries(501, 520, "SELECT n FROM %s LIMIT 20 OFFSET 500", table)
	s.wantSeries(1, 3, "SELECT n FROM %s LIMIT 3", table)
	s.wantSeries(4, 9, "SELECT n FROM %s WHERE id IN (9, 4, 8, 5, 7, 6)", table)
	s.wantSeries(1, 1000, "SELECT unnest(array_agg(n)) FROM %s", table)
	s.wantSeries(1, 1000, "SELECT unnest(ARRAY(SELECT n FROM %s))", table)
	s.wantSeries(1, 1000, "WITH w AS MATERIALIZED (SELECT n FROM %s) TABLE w", table)
	s.want(fmt.Sprintf("SELECT bool_and(n = r) FROM (SELECT n, row_number() OVER () r FROM %s) w", table), "true")
	s.want(fmt.Sprintf("SELECT bool_and(a = b) FROM (SELECT jsonb_agg(n) a, jsonb_agg(n ORDER BY n) b FROM %s GROUP BY n %% 3) g", table), "true")
	var copied strings.Builder
	if _, err := s.conn.PgConn().CopyTo(harness.StepContext(s), &copied, "COPY "+table+" (n) TO STDOUT"); err != nil || fmt.Sprint(strings.Fields(copied.String())) != fmt.Sprint(series(1, 1000)) {
		s.Errorf("COPY TO: %.50q, %v", copied.String(), err)
	}
}

func testLargeTable(s keySession, table string) {
	for range 2 { // the second scan finds the columns in the cache
		s.wantSeries(4001, 5000, "SELECT n FROM %s WHERE n BETWEEN 4001 AND 5000", table)
		for _, list := range []string{"n", "n + 0", "repeat('x', 1000), n"} { // no row is lost where the order ends
			got := s.lastColumn("SELECT " + list + " FROM " + table)
			if slices.Sort(got); !slices.Equal(got, series(1, 10_000)) {
				s.Errorf("SELECT %s returned %d rows, or wrong ones", list, len(got))
			}
		}
	}
	if plan := s.value("EXPLAIN (VERBOSE, FORMAT JSON) SELECT n FROM " + table); !strings.Contains(plan, "Table Order") {
		s.Errorf("EXPLAIN does not show the order: %s", plan)
	}
	s.exec("CREATE INDEX ON %s ((n / 100))", table)
	s.wantSeries(300, 399, "SELECT n FROM %s WHERE n / 100 = 3", table)
	s.exec("ALTER TABLE %s ADD COLUMN position serial", table)
	s.want(fmt.Sprintf("SELECT count(*) FROM %s WHERE position = n", table), "10000")
	s.exec("UPDATE %s SET position = nextval('%[1]s_position_seq') WHERE n <= 1500", table)
	s.want(fmt.Sprintf("SELECT count(*) FROM %s WHERE position = n + 10000", table), "1500")
	if table == "t_keyless" {
		s.exec("ALTER TABLE %s ADD COLUMN key int GENERATED ALWAYS AS IDENTITY PRIMARY KEY", table)
		s.want(fmt.Sprintf("SELECT count(*) FROM %s WHERE key = n", table), "10000")
	}
}

// TestOrderedSequences checks the ways of setting the parameter ordered, and its effect across nodes.
func TestOrderedSequences(t *testing.T) { testcluster.Run(t, testOrderedSequences) }

func testOrderedSequences(t *testing.T) {
	c := testcluster.Start(t, 3, harness.Hash)
	sessions := []keySession{{t, harness.Connect(t, c.Nodes[0])}, {t, harness.Connect(t, c.Nodes[1])}}
	s := sessions[0]
	s.exec("CREATE SEQUENCE plain START 1 WITH (ordered); CREATE SEQUENCE labeled; SECURITY LABEL FOR ssmr ON SEQUENCE labeled IS 'ordered'")
	s.exec("CREATE TABLE t (a serial, b int GENERATED ALWAYS AS IDENTITY (WITH (ordered = true))); ALTER SEQUENCE t_a_seq SET (ordered)")
	s.want("SELECT count(*) FROM pg_class WHERE reloptions = '{ordered=true}'", "4")
	s.want("SELECT count(*) FROM pg_seclabels WHERE label = 'ordered'", "4")
	for n := 1; n <= 30; n++ {
		s := sessions[n/3%2]
		s.want("INSERT INTO t DEFAULT VALUES RETURNING concat_ws(' ', a, b, nextval('plain'))", fmt.Sprintf("%d %[1]d %[1]d", n))
	}
	s.wantError("ALTER SEQUENCE plain SET (local_to_group)", "22023")
	s.exec("ALTER SEQUENCE plain RESET (ordered); SECURITY LABEL FOR ssmr ON SEQUENCE labeled IS NULL")
	s.want("SELECT count(*) FROM pg_class WHERE reloptions = '{ordered=true}'", "2")
}

// TestNumberingLargeTable adds a serial column to a table that does not fit into a transaction.
func TestNumberingLargeTable(t *testing.T) { testcluster.Run(t, testNumberingLargeTable) }

func testNumberingLargeTable(t *testing.T) {
	s := keySession{t, harness.Connect(t, testcluster.Start(t, 1, harness.Hash, "--limits-transaction", "4MiB").Nodes[0])}
	s.exec("CREATE TABLE keyless AS SELECT n, md5(n::text) FROM generate_series(1, 60000) n; CREATE INDEX ON keyless (n)")
	s.exec("CREATE TABLE keyed (n int PRIMARY KEY, md5 text); CREATE TABLE child (n int REFERENCES keyed); CREATE SEQUENCE numbers")
	s.exec("INSERT INTO keyed TABLE keyless")
	s.exec("INSERT INTO child VALUES (7)")
	s.exec("ANALYZE")
	s.exec("ALTER TABLE keyless ADD COLUMN position serial")
	s.exec("ALTER TABLE keyed ADD COLUMN position bigint DEFAULT nextval('numbers') + 0")
	for _, table := range []string{"keyless", "keyed"} {
		s.want("SELECT count(*) FROM "+table+" WHERE position = n", "60000")
		s.checkTable(table)
	}
	s.wantSeries(101, 200, "SELECT n FROM keyless WHERE position BETWEEN 101 AND 200")
	s.wantError("DELETE FROM keyed WHERE n = 7", "23503")
}
