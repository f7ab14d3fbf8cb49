//go:build cluster

package consistency

import (
	"testing"
	"time"

	"github.com/ssmr/ssmr/tests/lib/harness"
	"github.com/ssmr/ssmr/tests/lib/testcluster"
)

func TestSilentNodeDelaysNothing(t *testing.T) { testcluster.Run(t, testSilentNodeDelaysNothing) }

func testSilentNodeDelaysNothing(t *testing.T) {
	c := testcluster.Start(t, 6)
	c.Settle()
	silent := c.Leader(1)
	for _, n := range c.Nodes {
		harness.MustExec(t, harness.Connect(t, n), "CREATE TABLE IF NOT EXISTS t (id serial PRIMARY KEY); INSERT INTO t DEFAULT VALUES; LISTEN news")
	}
	conn := harness.Connect(t, c.Others(silent)[4])
	harness.MustExec(t, conn, "CREATE MATERIALIZED VIEW m AS TABLE t; CREATE UNIQUE INDEX ON m (id)")
	within := func(limit time.Duration, sql string) {
		t.Helper()
		began := time.Now()
		harness.MustExec(t, conn, sql)
		if took := time.Since(began); took > limit {
			t.Errorf("%s took %s, want at most %s", sql, took, limit)
		}
	}

	c.Network.Split(silent.Name)
	within(10*time.Second, "INSERT INTO t VALUES (-1)") // it is sent to the silent leader, and continues on the next one
	time.Sleep(20 * time.Second)
	for _, sql := range []string{
		"BEGIN; LOCK TABLE t IN EXCLUSIVE MODE; COMMIT", "REFRESH MATERIALIZED VIEW CONCURRENTLY m",
		"CREATE TEMP TABLE scratch (id int)", "DROP TABLE scratch", "TRUNCATE t", "SELECT setval('t_id_seq', 100)",
		"ALTER TABLE t ADD note text", "CREATE INDEX CONCURRENTLY ON t (note)", "CREATE ROLE r", "ANALYZE t",
		"NOTIFY news", "SELECT pg_advisory_xact_lock(1)",
		"TABLE pg_locks", "TABLE pg_stat_activity", "TABLE pg_stat_user_tables", "TABLE ssmr.nodes", "TABLE ssmr.partitions", "TABLE ssmr.counters",
	} {
		within(500*time.Millisecond, sql)
	}

	c.Network.Heal(false)
	time.Sleep(9 * time.Second)
	conn = harness.Connect(t, silent)
	within(time.Second, "INSERT INTO t DEFAULT VALUES")
}
