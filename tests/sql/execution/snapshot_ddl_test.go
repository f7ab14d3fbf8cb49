package execution

import (
	"testing"

	"github.com/ssmr/ssmr/tests/lib/harness"
	"github.com/ssmr/ssmr/tests/lib/testcluster"
)

// The partitions have the descriptors of an uncommitted schema change, but not yet its rows.
func TestSnapshotDuringUncommittedSchemaChange(t *testing.T) {
	testcluster.Run(t, testSnapshotDuringUncommittedSchemaChange)
}

func testSnapshotDuringUncommittedSchemaChange(t *testing.T) {
	s := startNode(t, harness.Hash, "--partitions", "2")
	reader := s.another()
	for _, change := range []string{
		"ALTER TABLE t RESET ('placement.follow')",
		"ALTER TABLE t ALTER n TYPE numeric",
		"ALTER TABLE t ADD r float8 NOT NULL DEFAULT random()",
		"TRUNCATE t; INSERT INTO t SELECT id, id, id FROM o",
		"CREATE UNIQUE INDEX ON t (n)",
	} {
		for _, access := range []string{"READ ONLY", "READ WRITE"} {
			s.exec(`DROP TABLE IF EXISTS t, o; CREATE TABLE o (id int PRIMARY KEY) WITH ('placement.group' = 'id');
				CREATE TABLE t (id int PRIMARY KEY, o int CONSTRAINT k REFERENCES o, n int) WITH ('placement.follow' = 'k');
				INSERT INTO o SELECT generate_series(1, 20); INSERT INTO t SELECT id, id, id FROM o`)
			s.exec("BEGIN; " + change + "; TABLE t")
			reader.exec("BEGIN ISOLATION LEVEL REPEATABLE READ " + access + "; SELECT 1; SAVEPOINT s")
			s.exec("COMMIT")
			queries := []string{
				"SELECT n FROM t WHERE id = 3",
				"SELECT n FROM t WHERE n = 3 AND t IS NOT NULL",
				"SELECT sum(n)::int / 70 FROM o LEFT JOIN t ON t.o = o.id",
				"SELECT n FROM o JOIN t ON t.o = o.id WHERE o.id = 3",
			}
			if access == "READ WRITE" {
				queries = append(queries, "UPDATE t SET n = n WHERE id = 3 RETURNING n", "DELETE FROM t WHERE n = 3 RETURNING n")
			}
			for _, sql := range queries {
				if got, err := reader.query(sql); got != "3" && got != "40001" {
					t.Errorf("%s, %s: %s returned %q (%v), want 3 or 40001", change, access, sql, got, err)
				}
				reader.exec("ROLLBACK TO s")
			}
			reader.exec("ROLLBACK")
		}
	}
}

// The partitions build an uncommitted index from rows that lack the values of its function.
func TestSnapshotDuringUncommittedFunctionIndex(t *testing.T) {
	testcluster.Run(t, testSnapshotDuringUncommittedFunctionIndex)
}

func testSnapshotDuringUncommittedFunctionIndex(t *testing.T) {
	s := startNode(t, "--partitions", "1")
	reader := s.another()
	s.exec(`CREATE FUNCTION twice(n int) RETURNS int IMMUTABLE LANGUAGE plpgsql AS 'BEGIN RETURN 2 * n; END';
		CREATE TABLE t (id int PRIMARY KEY); INSERT INTO t SELECT generate_series(1, 200)`)
	s.exec("BEGIN; CREATE INDEX ON t (twice(id)); SELECT FROM t WHERE twice(id) = 6")
	s.exec("SELECT pg_sleep(1.5)") // no view shows this build
	reader.exec("BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT 1")
	s.exec("COMMIT")
	reader.want("SELECT id FROM t WHERE twice(id) = 6", "3")
	reader.want("SELECT id FROM t ORDER BY twice(id) DESC LIMIT 2", "200,199")
}
