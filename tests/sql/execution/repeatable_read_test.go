package execution

import (
	"testing"

	"github.com/ssmr/ssmr/tests/lib/harness"
	"github.com/ssmr/ssmr/tests/lib/testcluster"
)

// TestSnapshotSurvivesOwnValidation checks a REPEATABLE READ transaction whose own schema change admits other writers.
func TestSnapshotSurvivesOwnValidation(t *testing.T) {
	testcluster.Run(t, testSnapshotSurvivesOwnValidation)
}

func testSnapshotSurvivesOwnValidation(t *testing.T) {
	a := startNode(t, harness.Hash)
	b := a.another()
	a.exec("CREATE TABLE t (id int PRIMARY KEY, n int); INSERT INTO t VALUES (1, 0); ALTER TABLE t ADD CONSTRAINT c CHECK (n >= 0) NOT VALID")
	const begin = "BEGIN ISOLATION LEVEL REPEATABLE READ; ALTER TABLE t VALIDATE CONSTRAINT c; SELECT 1"
	a.exec(begin)
	b.exec("UPDATE t SET n = 1 WHERE id = 1")
	a.want("UPDATE t SET n = 2 WHERE id = 1", "40001")
	a.exec("ROLLBACK")

	a.exec(begin)
	a.want("SELECT n FROM t", "1")
	b.exec("SET lock_timeout = '100ms'")
	b.want("UPDATE t SET n = 3 WHERE id = 1", "55P03")
	a.want("SELECT n FROM t", "1")
}
