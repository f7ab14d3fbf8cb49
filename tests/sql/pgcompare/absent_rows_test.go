//go:build integration

package pgcompare

import "testing"

// A rolled-back INSERT leaves cached locations of rows that do not exist, and a partition rejects a command that has one. The
// number of rounds that a write needs must not grow with the number of its commands.
func TestLargeWritesWithCachedLocationsOfAbsentRows(t *testing.T) {
	t.Parallel()
	s := startServers(t, tiny)
	ours, theirs := dial(t, s.ours()), dial(t, s.theirs())
	for _, sql := range []string{
		"CREATE TABLE t (id int PRIMARY KEY, v int) /*ssmr WITH (placement = 'least_loaded') ssmr*/",
		"BEGIN ISOLATION LEVEL SERIALIZABLE",
		"INSERT INTO t VALUES (0, 0)",
		"SAVEPOINT s",
		"INSERT INTO t SELECT g, 0 FROM generate_series(1, 1000) g ON CONFLICT DO NOTHING",
		"ROLLBACK TO s",
		"SELECT count(*) FROM t WHERE id = ANY (ARRAY(SELECT generate_series(0, 1000)))",
		"INSERT INTO t SELECT g, 0 FROM generate_series(2001, 2200) g",
		"COMMIT",
		"SELECT count(*) FROM t",
	} {
		if got, want := rowsOf(t, ours, own.Replace(sql)), rowsOf(t, theirs, sql); got != want {
			t.Fatalf("%s: got %s, want %s", sql, got, want)
		}
	}
}
