//go:build cluster

package scaleout

import (
	"fmt"
	"testing"

	"github.com/ssmr/ssmr/tests/lib/harness"
	"github.com/ssmr/ssmr/tests/lib/testcluster"
)

// TestAutoSpreadYieldsToUsers stops the server's job, lets the next ones finish, and undoes them.
// tests/cluster/deployment has the test of a growing cluster.
func TestAutoSpreadYieldsToUsers(t *testing.T) { testcluster.Run(t, testAutoSpreadYieldsToUsers) }

func testAutoSpreadYieldsToUsers(t *testing.T) {
	a := &allocatorTest{Cluster: testcluster.Start(t, 4, "--cluster-leadership", "stay"), t: t}
	n1 := a.Nodes[0]
	large := func(table string) string { // has more than twice split_size, so the server needs no samples
		return fmt.Sprintf("CREATE TABLE %s (id int PRIMARY KEY, v text); INSERT INTO %[1]s SELECT generate_series(1, 200), repeat('x', 1000);", table)
	}
	const (
		tables  = "SELECT string_agg(DISTINCT name || ' ' || CASE WHEN options ? 'spread_reason' THEN 'spread' ELSE placement END, ', ') FROM ssmr.tables"
		running = "SELECT sum(value) FROM ssmr.counters WHERE name = 'online_rewrites_running'"
	)
	a.await(n1, "SELECT auto_spread::text FROM ssmr.cluster", "false")
	a.exec(n1, large("event"))
	holder := harness.Connect(t, n1)
	harness.MustExec(t, holder, "BEGIN; LOCK event IN ACCESS SHARE MODE")
	a.exec(n1, "ALTER CLUSTER SET (auto_spread = on, split_size = '64kB', auto_split_delay = 0)")
	a.await(n1, "SELECT phase FROM ssmr.jobs WHERE job = 'AUTO SPREAD'", "waiting for transactions")
	a.await(n1, running, "1")
	a.exec(n1, "ALTER CLUSTER SET (auto_spread = off)")
	harness.MustExec(t, holder, "ROLLBACK")
	a.await(n1, running, "0")
	a.await(n1, "SELECT count(*) FROM ssmr.change_log_consumers", "0")
	a.await(n1, tables, "event auto")

	var create, reset string
	for i := range 4 {
		create += fmt.Sprintf("CREATE SCHEMA s%d;", i) + large(fmt.Sprintf("s%d.item", i))
		reset += fmt.Sprintf("ALTER SCHEMA s%d RESET (placement);", i)
	}
	a.exec(n1, create)
	a.exec(n1, "ALTER CLUSTER SET (auto_spread = on)")
	a.await(n1, tables, "event auto, item spread")
	a.await(n1, "SELECT count(*) FROM pg_seclabels", "0") // a dump omits the server's choice

	// Each later job shows that the server has considered the tables that were reset.
	a.exec(n1, reset)
	a.await(n1, tables, "event spread, item auto")
	a.exec(n1, "ALTER TABLE event RESET (placement);"+large("later"))
	a.await(n1, tables, "event auto, item auto, later spread")
}
