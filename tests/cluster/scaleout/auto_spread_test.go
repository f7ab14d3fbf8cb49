//go:build cluster

package scaleout

import (
	"fmt"
	"testing"
	"time"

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
	a.await(n1, "SELECT auto_spread::text FROM ssmr.cluster", "true")
	a.exec(n1, large("event"))
	holder := harness.Connect(t, n1)
	harness.MustExec(t, holder, "BEGIN; LOCK event IN ACCESS SHARE MODE")
	a.exec(n1, "ALTER CLUSTER SET (split_size = '64kB', auto_split_delay = 0)")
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
	a.exec(n1, "ALTER CLUSTER RESET (auto_spread)")
	a.await(n1, tables, "event auto, item spread")
	a.await(n1, "SELECT count(*) FROM pg_seclabels", "0") // a dump omits the server's choice

	// Each later job shows that the server has considered the tables that were reset.
	a.exec(n1, reset)
	a.await(n1, tables, "event spread, item auto")
	a.exec(n1, "ALTER TABLE event RESET (placement);"+large("later"))
	a.await(n1, tables, "event auto, item auto, later spread")
}

// TestAutoSpreadProvesItself runs workloads that spreading would slow down and speed up. It changes the workload after the server has
// spread the tables.
func TestAutoSpreadProvesItself(t *testing.T) { testcluster.Run(t, testAutoSpreadProvesItself) }

func testAutoSpreadProvesItself(t *testing.T) {
	const (
		tables = "SELECT string_agg(DISTINCT placement, ' ') FROM ssmr.tables"
		local  = "UPDATE tenant SET tasks = tasks + 1 WHERE id = %d; UPDATE task SET due = due + 1 WHERE tenant_id = %[1]d"
		global = "UPDATE tenant SET tasks = tasks + 1 WHERE id = %d; SELECT max(due) FROM task; SELECT min(due) FROM task"
	)
	a := &allocatorTest{Cluster: testcluster.Start(t, 6), t: t}
	conn := harness.Connect(t, a.Nodes[5])
	harness.MustExec(t, conn, `CREATE TABLE tenant (id int PRIMARY KEY, tasks int);
		CREATE TABLE task (id int PRIMARY KEY, tenant_id int NOT NULL REFERENCES tenant, due int); CREATE INDEX ON task (tenant_id); CREATE INDEX ON task (due);
		INSERT INTO tenant SELECT generate_series(0, 49), 0; INSERT INTO task SELECT id, id, 0 FROM tenant`)
	harness.MustExec(t, conn, "ALTER CLUSTER SET (split_load = 2, auto_split_delay = 0)")
	// run sends requests until the placement is as wanted, or else for the given time. It returns the placement.
	run := func(request string, limit time.Duration, wanted string) (placement string) {
		for i, end := 0, time.Now().Add(limit); time.Now().Before(end) && placement != wanted; i++ {
			harness.MustExec(t, conn, fmt.Sprintf(request, i%50))
			time.Sleep(200 * time.Millisecond)
			if i%10 == 0 {
				placement, _ = a.query(a.Nodes[0], tables)
			}
		}
		return placement
	}
	if got := run(global, 45*time.Second, "hash"); got != "auto" {
		t.Fatalf("with searches of all tenants, the tables have the placement %q", got)
	}
	harness.MustExec(t, conn, "ALTER TABLE tenant ADD name text") // makes the samples outdated
	if got := run(local, 2*time.Minute, "hash"); got != "hash" {
		t.Fatalf("with requests of single tenants, the tables have the placement %q", got)
	}
	if got := run(global, 4*time.Minute, "auto"); got != "auto" {
		t.Fatalf("after a loss, the tables have the placement %q", got)
	}
	a.await(a.Nodes[0], "SELECT bool_and(options ->> 'spread_reason' LIKE '%returned to the partition%') FROM ssmr.tables", "true")
	a.await(a.Nodes[0], "SELECT count(reloptions) FROM pg_class WHERE relname IN ('tenant', 'task')", "0")
	a.await(a.Nodes[0], "SELECT sum(value) FROM ssmr.counters WHERE name = 'auto_spreads_undone'", "1")
}
