//go:build cluster

package neighbours

import (
	"testing"
)

func TestWaitingJobStallsNoOtherDatabase(t *testing.T) {
	run(t, 4, nil, func(t *testing.T, c *cluster) {
		const (
			create = "CREATE TABLE t (id int PRIMARY KEY, v text); INSERT INTO t SELECT generate_series(1, 200), repeat('x', 1000)"
			spread = "SELECT count(*) FROM ssmr.tables WHERE options ? 'spread_at'"
		)
		loud, quiet := c.connect(1, "loud"), c.connect(2, "quiet")
		loud.exec(create)
		loud.exec("BEGIN; LOCK t IN ACCESS SHARE MODE")
		c.admin.exec("ALTER CLUSTER SET (split_size = '64kB', auto_split_delay = 0)")
		c.admin.await("SELECT phase FROM ssmr.jobs WHERE job = 'AUTO SPREAD'", "waiting for transactions")

		quiet.exec(create)
		quiet.await(spread, "1")
		quiet.exec("CREATE INDEX CONCURRENTLY ON t (v)")
		quiet.exec("ANALYZE t")
		c.admin.exec("ALTER CLUSTER SET (partitions = 16)")
		c.admin.await("SELECT count(*) >= 16 FROM ssmr.partitions", "true")

		loud.exec("COMMIT")
		loud.await(spread, "1")
	})
}
