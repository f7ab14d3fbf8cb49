//go:build cluster

package scaleout

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/ssmr/ssmr/docs/examples/tenantpool"
	"github.com/ssmr/ssmr/tests/lib/harness"
	"github.com/ssmr/ssmr/tests/lib/testcluster"
)

// createTenants creates tenants with IDs from 1, and ten tasks for each. The tasks have a foreign key to a reference table.
func createTenants(t *testing.T, conn *pgx.Conn, tenants int) {
	for _, sql := range []string{
		"CREATE TABLE kind (id int PRIMARY KEY) WITH (placement = 'replicated')",
		"CREATE TABLE tenant (id bigint PRIMARY KEY, visits int DEFAULT 0) WITH ('placement.group' = 'id')",
		"CREATE TABLE task (id serial PRIMARY KEY, tenant bigint NOT NULL REFERENCES tenant, kind int DEFAULT 1 REFERENCES kind) WITH ('placement.follow' = 'task_tenant_fkey')",
		"INSERT INTO kind VALUES (1)",
		fmt.Sprintf("INSERT INTO tenant SELECT generate_series(1, %d)", tenants),
		"INSERT INTO task (tenant) SELECT id FROM tenant, generate_series(1, 10)",
	} {
		harness.MustExec(t, conn, sql)
	}
}

func wantState(t *testing.T, conn *pgx.Conn, sql, want string) {
	t.Helper()
	if _, err := conn.Exec(harness.StepContext(t), sql); harness.SQLState(err) != want {
		t.Fatalf("%s: got %v, want %s", sql, err, want)
	}
}

const dedicatedPartitions = `SELECT string_agg(concat_ws(' ', partition, slots, pinned_node,
	(SELECT string_agg(id::text, '+') FROM tenant WHERE _partition = partition)), ', ' ORDER BY partition) FROM ssmr.partitions WHERE dedicated`

func TestMoveGroupToNode(t *testing.T) { testcluster.Run(t, testMoveGroupToNode) }

func testMoveGroupToNode(t *testing.T) {
	a := newAllocatorTest(t, testcluster.Start(t, 4, harness.Hash))
	n1, n2 := a.Nodes[0], a.Nodes[1]
	conn := harness.Connect(t, n2)
	createTenants(t, conn, 12)

	wantState(t, conn, "MOVE GROUP tenant WHERE id = 99 TO NODE n4", "42704")
	wantState(t, conn, "MOVE GROUP tenant WHERE id = 7 TO NODE n9", "42704")
	wantState(t, conn, "MOVE GROUP tenant WHERE id > 7 TO NODE n4", "21000")
	harness.MustExec(t, conn, "CREATE ROLE clerk; GRANT SELECT, MOVE ON tenant, task TO clerk; SET ROLE clerk")
	wantState(t, conn, "MOVE GROUP tenant WHERE id = 7 TO NODE n4", "42501")
	harness.MustExec(t, conn, "RESET ROLE")
	harness.MustExec(t, conn, "EXPLAIN MOVE GROUP tenant WHERE id = 7 TO NODE n4")
	wantAnswer(t, conn, "SELECT count(*) FROM ssmr.cluster WHERE settled AND current_partitions = 4", 1)

	// The move outlives its session and that session's node, and a leader of the oracle that dies while the rows are in flight.
	lost, pause := harness.Connect(t, n1), a.PauseAt("after Depart")
	var mover sync.WaitGroup
	defer mover.Wait()
	mover.Go(func() { _, _ = lost.Exec(harness.StepContext(t), "MOVE GROUP tenant WHERE id = 7 TO NODE n4") })
	a.await(n2, "SELECT name FROM ssmr.jobs WHERE kind = 'group move'", "tenant to node n4")
	n1.Kill()
	n1.Start()
	leader := pause.Wait()
	leader.Kill()
	leader.Start()
	a.await(n2, "SELECT settled FROM ssmr.cluster", "true")
	a.await(n2, dedicatedPartitions, "5 0 n4 7")
	a.await(n2, "SELECT string_agg(partition::text, ' ') FROM ssmr.partitions WHERE leader = 'n4'", "5")

	// The partition receives the tenant's new rows, and no others.
	conn = harness.Connect(t, n2)
	harness.MustExec(t, conn, "INSERT INTO task (tenant) SELECT id FROM tenant")
	harness.MustExec(t, conn, "CREATE TABLE note (id int PRIMARY KEY) WITH (placement = 'least_loaded')")
	harness.MustExec(t, conn, "INSERT INTO note SELECT generate_series(1, 50)")
	wantAnswer(t, conn, "SELECT count(*) FROM note WHERE _partition = 5", 0)
	wantAnswer(t, conn, "SELECT count(*) FROM task WHERE _partition = 5", 11)
	wantState(t, conn, "MOVE GROUP tenant WHERE id = 8 TO PARTITION 5", "55000")

	// Another node needs no other partition.
	harness.MustExec(t, conn, "MOVE GROUP tenant WHERE id = 7 TO NODE n3")
	a.await(n2, "SELECT ssmr.leader('tenant', 7)", "n3")
	a.await(n2, dedicatedPartitions, "5 0 n3 7")
	harness.MustExec(t, conn, "MOVE GROUP tenant WHERE id = 7 TO POLICY UNPIN")
	a.await(n2, dedicatedPartitions, "5 0")

	// A move that waits for a lock can be canceled.
	holder := harness.Connect(t, n2)
	harness.MustExec(t, holder, "BEGIN; UPDATE tenant SET visits = 1 WHERE id = 8")
	mover.Go(func() {
		if _, err := conn.Exec(harness.StepContext(t), "MOVE GROUP tenant WHERE id = 8 TO NODE n1"); harness.SQLState(err) != "55000" {
			t.Errorf("the canceled move returns %v, want 55000", err)
		}
	})
	a.await(n2, "SELECT phase FROM ssmr.jobs WHERE kind = 'group move'", "moving rows")
	job, _ := a.query(n2, "SELECT id FROM ssmr.jobs WHERE kind = 'group move'")
	a.exec(n2, "CANCEL JOB "+job)
	mover.Wait()
	a.await(n2, dedicatedPartitions, "5 0")
	harness.MustExec(t, conn, "SET statement_timeout = '30s'")
	wantState(t, conn, "MOVE GROUP tenant WHERE id = 8 TO NODE n1", "40003")
	harness.MustExec(t, conn, "RESET statement_timeout")
	a.await(n2, dedicatedPartitions, "5 0")
	harness.MustExec(t, holder, "COMMIT")

	// The next tenant reuses the partition, and deleting the tenant or dropping its tables releases it again.
	harness.MustExec(t, conn, "MOVE GROUP tenant WHERE id = 8 TO NODE n1")
	a.await(n2, dedicatedPartitions, "5 0 n1 8")
	wantAnswer(t, conn, "SELECT count(*) FROM task JOIN tenant ON tenant.id = tenant", 12*11)
	wantAnswer(t, conn, "SELECT count(*) FROM ssmr.check_table('task')", 0)
	harness.MustExec(t, conn, "DELETE FROM task WHERE tenant = 8; DELETE FROM tenant WHERE id = 8")
	time.Sleep(2 * time.Minute) // the oracle sweeps its directory once a minute
	a.await(n2, dedicatedPartitions, "5 0")
	harness.MustExec(t, conn, "MOVE GROUP tenant WHERE id = 9 TO NODE n1")
	harness.MustExec(t, conn, "DROP TABLE task, tenant")
	a.await(n2, "SELECT count(pinned_node) FROM ssmr.partitions", "0")

	harness.MustExec(t, conn, "CREATE SCHEMA acme; ALTER SCHEMA acme SET (placement = 'hash'); CREATE TABLE acme.item AS SELECT 1 AS id")
	harness.MustExec(t, conn, "MOVE SCHEMA acme TO NODE n2")
	wantAnswer(t, conn, "SELECT _partition FROM acme.item", 5)
	a.checkAvailable(n2)
}

func TestMoveLargeGroupToTheOnlyNode(t *testing.T) {
	testcluster.Run(t, func(t *testing.T) {
		c := testcluster.Start(t, 1)
		a, n1 := &allocatorTest{Cluster: c, t: t}, c.Nodes[0]
		conn := harness.Connect(t, n1)
		createTenants(t, conn, 2)
		harness.MustExec(t, conn, "INSERT INTO task (tenant) SELECT 1 FROM generate_series(1, 20000)")
		harness.MustExec(t, conn, "MOVE GROUP tenant WHERE id = 1 TO NODE 'n1'")
		a.await(n1, dedicatedPartitions, "5 0 n1 1")
		wantAnswer(t, conn, "SELECT count(*) FROM task WHERE _partition = 5", 20010)
		harness.MustExec(t, conn, "MOVE GROUP tenant WHERE id = 1 TO POLICY UNPIN")
		a.await(n1, dedicatedPartitions, "5 0")
		wantAnswer(t, conn, "SELECT count(*) FROM task WHERE tenant = 1", 20010)
	})
}

func TestMoveGroupToNodeKeepsItsRegion(t *testing.T) {
	testcluster.Run(t, func(t *testing.T) {
		c := testcluster.Prepare(t, 4, "--partitions", "2", "--raft-groups", "2")
		for i, n := range c.Nodes {
			n.Configure("--labels", []string{"region=us", "region=eu", "region=eu", "region=eu"}[i])
		}
		c.Start()
		a, n1 := &allocatorTest{Cluster: c, t: t}, c.Nodes[0]
		conn := harness.Connect(t, n1)
		harness.MustExec(t, conn, "ALTER PARTITION 2 SET (require = 'region=eu')")
		a.await(n1, "SELECT count(*) FROM ssmr.residency", "0")
		harness.MustExec(t, conn, "CREATE TABLE tenant (id int PRIMARY KEY) WITH ('placement.group' = 'id', require = 'region=eu')")
		harness.MustExec(t, conn, "INSERT INTO tenant VALUES (1), (2)")
		wantState(t, conn, "MOVE GROUP tenant WHERE id = 1 TO NODE n1", "55000")
		harness.MustExec(t, conn, "MOVE GROUP tenant WHERE id = 1 TO NODE n3")
		a.await(n1, dedicatedPartitions, "3 0 n3 1")
		a.await(n1, "SELECT labels FROM ssmr.partitions WHERE dedicated AND 'n1' <> ALL (replicas)", "region=eu")
		wantState(t, conn, "MOVE GROUP tenant WHERE id = 1 TO NODE n1", "55000")
		harness.MustExec(t, conn, "INSERT INTO tenant SELECT generate_series(3, 20)")
		harness.MustExec(t, conn, "MOVE GROUP tenant WHERE id = 1 TO POLICY UNPIN")
		a.await(n1, dedicatedPartitions, "3 0")
	})
}

func TestPinsHideKeys(t *testing.T) {
	testcluster.Run(t, func(t *testing.T) {
		const key = "ada@example.com"
		c := testcluster.Start(t, 3)
		conn := harness.Connect(t, c.Nodes[0])
		harness.MustExec(t, conn, "CREATE TABLE tenant (id text PRIMARY KEY) WITH ('placement.group' = 'id'); INSERT INTO tenant VALUES ('"+key+"')")
		harness.MustExec(t, conn, "MOVE GROUP tenant WHERE id = '"+key+"' TO NODE n3")
		outside := c.Join()
		outside.WaitReady(time.Minute)
		record, err := os.ReadFile(filepath.Join(outside.Dir, "ssmr.json"))
		if text := string(record); err != nil || !strings.Contains(text, "group_pins") || strings.Contains(text, key) || strings.Contains(text, fmt.Sprintf("%x", key)) {
			t.Errorf("got error %v, and want a pin without its key in %s", err, record)
		}
	})
}

func TestBusyTenantsAreLeveled(t *testing.T) { testcluster.Run(t, testBusyTenantsAreLeveled) }

func testBusyTenantsAreLeveled(t *testing.T) {
	c := testcluster.Start(t, 4, "--cluster-leadership", "stay")
	a, n1 := &allocatorTest{Cluster: c, t: t}, c.Nodes[0]
	conn := harness.Connect(t, n1)
	createTenants(t, conn, 40)
	a.await(n1, "SELECT count(DISTINCT leader) FROM ssmr.raft_groups WHERE leader = preferred_leader", "4")
	harness.MustExec(t, conn, "CREATE TABLE busy AS SELECT id FROM tenant WHERE _partition = 2 ORDER BY id LIMIT 4")
	rows, _ := conn.Query(t.Context(), "SELECT id FROM busy")
	busy, err := pgx.CollectRows(rows, pgx.RowTo[int64])
	if err != nil || len(busy) != 4 {
		t.Fatalf("partition 2 has the tenants %v (%v), want 4", busy, err)
	}
	work := func(wantLeaders int) {
		t.Helper()
		for began := time.Now(); time.Since(began) < 80*time.Second; time.Sleep(500 * time.Millisecond) {
			for _, id := range busy {
				harness.MustExec(t, conn, "UPDATE tenant SET visits = visits + 1 WHERE id = $1", id)
			}
		}
		wantAnswer(t, conn, "SELECT count(DISTINCT ssmr.leader('tenant', id)) FROM busy", wantLeaders)
	}
	work(1) // the load is light
	harness.MustExec(t, conn, "ALTER CLUSTER SET (split_load = 10, auto_balance = off)")
	work(1)
	harness.MustExec(t, conn, "ALTER CLUSTER RESET (auto_balance)")
	work(4)
	work(4)
	wantAnswer(t, conn, "SELECT sum(moved) FROM ssmr.moves", 3)
	wantAnswer(t, conn, "SELECT count(*) FROM ssmr.rebalancing WHERE status LIKE 'No moves: no node stays clearly above%'", 1)
}

func TestPoolRoutesByTenant(t *testing.T) { testcluster.Run(t, testPoolRoutesByTenant) }

func testPoolRoutesByTenant(t *testing.T) {
	const tenants = 12
	c := testcluster.Start(t, 4, "--cluster-leadership", "stay")
	a, n1 := &allocatorTest{Cluster: c, t: t}, c.Nodes[0]
	conn := harness.Connect(t, n1)
	createTenants(t, conn, tenants)
	a.await(n1, "SELECT count(DISTINCT leader) FROM ssmr.raft_groups WHERE leader = preferred_leader", "4")
	pools := make(map[string]*pgxpool.Pool)
	for _, n := range c.Nodes {
		config, err := pgxpool.ParseConfig(n.DSN())
		if err != nil {
			t.Fatal(err)
		}
		config.ConnConfig.DialFunc = n.Dial
		if pools[n.Name], err = pgxpool.NewWithConfig(t.Context(), config); err != nil {
			t.Fatal(err)
		}
		defer pools[n.Name].Close()
	}
	pool := tenantpool.New("tenant", pools)
	// misrouted counts the tenants whose connections do not lead to their leaders.
	misrouted := func() (count int) {
		t.Helper()
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		for id := range int64(tenants) {
			routed, err := pool.Acquire(ctx, id+1)
			if err != nil {
				t.Fatal(err)
			}
			var wrong int
			err = routed.QueryRow(ctx, "SELECT count(*) FROM ssmr.nodes WHERE self AND node <> ssmr.leader('tenant', $1::bigint)", id+1).Scan(&wrong)
			routed.Release()
			if err != nil {
				t.Fatal(err)
			}
			count += wrong
		}
		return count
	}
	if n := misrouted(); n != 0 {
		t.Errorf("%d tenants are not at their leaders", n)
	}

	harness.MustExec(t, conn, "MOVE GROUP tenant WHERE id = 1 AND _partition <> 1 OR id = 2 TO PARTITION 1")
	time.Sleep(11 * time.Second)
	if n := misrouted(); n != 0 {
		t.Errorf("%d tenants are not at their leaders after a move", n)
	}

	c.Leader(1).Kill()
	time.Sleep(2 * time.Second) // pgxpool checks a connection only if it has been idle
	misrouted()                 // the routes to the dead node have not expired, but cause no error
	time.Sleep(11 * time.Second)
	if n := misrouted(); n != 0 {
		t.Errorf("%d tenants are not at their leaders after a failure", n)
	}
}
