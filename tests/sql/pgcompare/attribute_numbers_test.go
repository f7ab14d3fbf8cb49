//go:build integration

package pgcompare

import (
	"slices"
	"testing"

	"github.com/jackc/pgx/v5/pgconn"
)

// TestAttributeNumbersOfResults checks that RowDescription does not count the hidden key of a table. The script
// attribute_numbers.sql covers the system catalogs.
func TestAttributeNumbersOfResults(t *testing.T) {
	t.Parallel()
	s := startServers(t, single)
	ours, theirs := dial(t, s.ours()), dial(t, s.theirs())
	same(t, ours, theirs, "CREATE TABLE t (a int, gone int); ALTER TABLE t DROP gone, ADD b int; CREATE VIEW v AS SELECT b, a FROM t")
	numbers := func(conn *pgconn.PgConn, sql string) (list []uint16) {
		described, err := conn.Prepare(t.Context(), "", sql, nil)
		if err != nil {
			t.Fatalf("%s: %v", sql, err)
		}
		for _, f := range described.Fields {
			list = append(list, f.TableAttributeNumber)
		}
		return list
	}
	for _, sql := range []string{
		"SELECT b, a, b + 1 FROM t", "SELECT * FROM (SELECT * FROM t) s", "WITH w AS (TABLE t) TABLE w", "TABLE v",
		"INSERT INTO t VALUES (1, 2) RETURNING *", "UPDATE t SET a = 1 RETURNING b", "DELETE FROM t RETURNING b, a",
	} {
		if got, want := numbers(ours, sql), numbers(theirs, sql); !slices.Equal(got, want) {
			t.Errorf("%s has the attribute numbers %v, want %v", sql, got, want)
		}
	}
}
