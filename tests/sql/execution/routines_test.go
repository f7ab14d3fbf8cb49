package execution

import (
	"fmt"
	"runtime"
	"strings"
	"testing"

	"github.com/ssmr/ssmr/tests/lib/testcluster"
)

func TestInlinedFunctionsUseIndexes(t *testing.T) { testcluster.Run(t, testInlinedFunctionsUseIndexes) }

func testInlinedFunctionsUseIndexes(t *testing.T) {
	s := startPlanTest(t)
	s.exec(`CREATE FUNCTION since(low int) RETURNS SETOF live STABLE LANGUAGE sql AS 'SELECT * FROM live WHERE at >= low';
		CREATE FUNCTION owned(who bigint) RETURNS TABLE (id int, at bigint) STABLE BEGIN ATOMIC SELECT id, at FROM since(0) WHERE owner = who; END;
		CREATE FUNCTION peers(l live) RETURNS SETOF live STABLE LANGUAGE sql AS 'SELECT * FROM live WHERE owner = l.owner';
		CREATE VIEW recent AS SELECT * FROM since(5)`)
	for _, c := range [][2]string{
		{"SELECT at FROM since(5) WHERE id = 7", "7"},
		{"SELECT id FROM since(0) ORDER BY id LIMIT 2", "1,2"},
		{"SELECT id FROM recent WHERE code = 'c9'", "9"},
		{"SELECT count(*) FROM past p, owned(p.owner) WHERE p.id = 1001", "4"},
		{"SELECT count(*) FROM live l, peers(l) WHERE l.id = 1", "4"},
	} {
		s.wantFewRows(c[0], c[1])
		if plan := s.exec("EXPLAIN " + c[0]); strings.Contains(plan, "Function Scan") {
			t.Errorf("%s calls a function, want it inlined: %s", c[0], plan)
		}
	}
	s.exec("CREATE FUNCTION down(n int) RETURNS SETOF int STABLE LANGUAGE sql AS 'SELECT n UNION ALL SELECT d FROM generate_series(1, n - 1) g, down(g) d'")
	s.want("SELECT sum(d) FROM down(3) d", "7")
	for _, body := range []string{"SELECT id FROM live FOR UPDATE", "WITH d AS (DELETE FROM live RETURNING id) TABLE d"} {
		s.exec("CREATE OR REPLACE FUNCTION writes() RETURNS SETOF int STABLE LANGUAGE sql AS '" + body + "'")
		if _, err := s.query("SELECT * FROM writes()"); err == nil || !strings.Contains(err.Error(), "non-volatile function") {
			t.Errorf("a stable function with the body %q returned %v, want it rejected", body, err)
		}
	}
}

func TestLoopsDoNotCopyArrays(t *testing.T) { testcluster.Run(t, testLoopsDoNotCopyArrays) }

func testLoopsDoNotCopyArrays(t *testing.T) {
	s := startNode(t)
	s.exec("CREATE TYPE pair AS (x int, y int); CREATE FUNCTION same(i int) RETURNS int LANGUAGE plpgsql AS 'BEGIN RETURN i; END'")
	// Copying the array in each iteration would allocate more than 4 GB.
	const length, iterations, limit = 50_000, 2000, 1 << 30
	for _, c := range [][3]string{
		{"int", "0", "a := array_append(a, i)"},
		{"int", "0", "a := a || (a[i] + array_length(a, 1))"},
		{"int", "0", "a := a || ARRAY[i, same(a[i])]"},
		{"int", "0", "a := a || (SELECT i)"},
		{"int", "0", "IF a IS NOT NULL THEN a[cardinality(a) + 1] := i; a[i] := a[i + 1]; END IF"},
		{"varchar(9)", "''", "a := a || i::text"},
		{"numeric(9,2)", "0", "a := a || a[i]"},
		{"pair", "(0, 0)", "a[i].x := i; a := a || a[i]"},
	} {
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		s.exec(fmt.Sprintf("DO $$ DECLARE a %[1]s[] := array_fill(%[2]s::%[1]s, ARRAY[%[3]d]); BEGIN FOR i IN 1..%[4]d LOOP %[5]s; END LOOP; END $$",
			c[0], c[1], length, iterations, c[2]))
		runtime.ReadMemStats(&after)
		if n := after.TotalAlloc - before.TotalAlloc; n > limit {
			t.Errorf("%s on %s[] allocated %d bytes, want at most %d", c[2], c[0], n, limit)
		}
	}
}
