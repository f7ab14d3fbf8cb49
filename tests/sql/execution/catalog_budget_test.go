package execution

import (
	"fmt"
	"strings"
	"testing"

	"github.com/ssmr/ssmr/tests/lib/harness"
	"github.com/ssmr/ssmr/tests/lib/testcluster"
)

func TestFullCatalog(t *testing.T) { testcluster.Run(t, testFullCatalog) }

// Comments, grants and enums count towards the catalog's budget, as tables do. A full catalog still lets its users take away
// privileges and free some space.
func testFullCatalog(t *testing.T) {
	s := startNode(t, "--limits-catalog", "1MiB")
	s.exec(`CREATE TABLE t (id bigint PRIMARY KEY, n int); CREATE TABLE filler (); CREATE ROLE ada LOGIN;
		CREATE FUNCTION f() RETURNS int RETURN 1; COMMENT ON COLUMN t.n IS 'n'`)
	fits := func(sql string) bool {
		_, err := s.conn.Exec(t.Context(), sql).ReadAll()
		if err != nil && harness.SQLState(err) != "54000" {
			t.Fatal(err)
		}
		return err == nil
	}
	for i := 0; fits(fmt.Sprintf("CREATE TABLE t%d ()", i)); i++ {
	}
	fillUp := func() {
		for size, step := 0, 1<<15; step > 0; step /= 2 {
			if fits("COMMENT ON TABLE filler IS '" + strings.Repeat("x", size+step) + "'") {
				size += step
			}
		}
	}
	fillUp()
	for _, sql := range []string{
		"CREATE TABLE u (id bigint PRIMARY KEY)", "CREATE TYPE e AS ENUM ('a')", "COMMENT ON TABLE t IS 'x'", "GRANT SELECT ON t TO PUBLIC",
	} {
		if fits(sql) {
			t.Errorf("%s succeeds although the catalog is full", sql)
		}
	}
	for _, sql := range []string{
		"REVOKE SELECT ON t FROM PUBLIC", "REVOKE EXECUTE ON FUNCTION f FROM PUBLIC", "REVOKE USAGE ON SCHEMA public FROM PUBLIC",
		"ALTER ROLE ada NOLOGIN", "ALTER ROLE ada PASSWORD 'secret'",
		"COMMENT ON TABLE t IS NULL", "COMMENT ON COLUMN t.n IS NULL", "SELECT 1 FROM t", "TRUNCATE t", "CREATE TEMP TABLE temporary (id serial PRIMARY KEY)",
		"ALTER TABLE t DROP COLUMN n", "DROP TABLE t",
	} {
		if fillUp(); !fits(sql) {
			t.Errorf("%s fails because the catalog is full", sql)
		}
	}
}
