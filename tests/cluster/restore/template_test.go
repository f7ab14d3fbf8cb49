//go:build cluster

package restore

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"testing"

	"github.com/jackc/pgx/v5"

	"github.com/ssmr/ssmr/tests/lib/harness"
	"github.com/ssmr/ssmr/tests/lib/testcluster"
)

func TestTemplate(t *testing.T) { testcluster.Run(t, testTemplate) }

func testTemplate(t *testing.T) {
	nodes := testcluster.Start(t, 3, "--partitions", "4").Nodes
	admin := connect(t, nodes[0], "postgres")
	runScript(t, admin, "roles.sql")
	query(t, admin, "CREATE DATABASE shop")
	shop := connect(t, nodes[0], "shop")
	runScript(t, shop, "objects.sql")
	wantPlacements := query(t, shop, placements)

	tag, err := admin.Exec(harness.StepContext(t), "UPDATE pg_database SET datistemplate = true, datallowconn = $2 WHERE datname = $1",
		pgx.QueryExecModeCacheStatement, "shop", false)
	if err != nil || tag.String() != "UPDATE 1" {
		t.Fatalf("updating pg_database returned %q and %v, want UPDATE 1", tag, err)
	}
	if _, err := nodes[0].ConnectDSN(harness.StepContext(t), nodes[0].DSN()+"&dbname=shop"); harness.SQLState(err) != "55000" {
		t.Errorf("connecting to the closed template returned %v, want 55000", err)
	}

	// Two nodes compete for each name.
	codes := make([]string, 6)
	var all sync.WaitGroup
	for i := range codes {
		conn := connect(t, nodes[i%3], "postgres")
		all.Go(func() {
			if _, err := conn.Exec(harness.StepContext(t), fmt.Sprintf("CREATE DATABASE copy%d TEMPLATE shop", i/2)); err != nil {
				t.Log(err)
				codes[i] = "error " + harness.SQLState(err)
			}
		})
	}
	all.Wait()
	if slices.Sort(codes); !slices.Equal(codes, []string{"", "", "", "error 42P04", "error 42P04", "error 42P04"}) {
		t.Fatalf("the concurrent copies returned %q, want three successes and three times 42P04", codes)
	}

	checkObjects(t, shop) // it writes, and fails if it sees the writes of another call
	query(t, admin, "ALTER DATABASE shop IS_TEMPLATE false")
	query(t, admin, "DROP DATABASE shop (FORCE)")
	for i, n := range nodes {
		conn := connect(t, n, fmt.Sprint("copy", i))
		expect(t, conn, placements, wantPlacements)
		checkObjects(t, conn)
	}
}

func TestFailedCopyLeavesNothing(t *testing.T) { testcluster.Run(t, testFailedCopyLeavesNothing) }

func testFailedCopyLeavesNothing(t *testing.T) {
	n := testcluster.Start(t, 1, harness.Hash, "--partitions", "2").Nodes[0]
	admin, conn := connect(t, n, "postgres"), connect(t, n, "postgres")
	const create, objects = "CREATE DATABASE copy TEMPLATE postgres", "SELECT sum(objects) FROM ssmr.partitions"
	query(t, admin, "ALTER PARTITION 2 SET (labels = 'disk=fast')")
	query(t, admin, "CREATE TABLE early (id integer PRIMARY KEY); INSERT INTO early SELECT generate_series(1, 100)")
	query(t, admin, "CREATE TABLE late (id integer PRIMARY KEY) WITH (placement = 'least_loaded', require = 'disk=fast')")
	query(t, admin, "INSERT INTO late VALUES (1)")

	query(t, admin, "ALTER PARTITION 2 SET (accepting = false)")
	expectError(t, conn, create, "55000", "late") // the first table has been loaded
	waitFor(t, admin, objects, "[101]")
	query(t, admin, "ALTER PARTITION 2 RESET (accepting)")

	blocker, done := connect(t, n, "postgres"), make(chan error, 1)
	query(t, blocker, "BEGIN; ALTER TABLE early ADD note text")
	go func() {
		_, err := conn.Exec(context.Background(), create)
		done <- err
	}()
	waitFor(t, admin, "SELECT job, name, phase FROM ssmr.jobs", "[CREATE DATABASE copy waiting for schema changes]")
	expect(t, admin, "SELECT pg_cancel_backend(pid) FROM ssmr.jobs", "[t]")
	if err := <-done; harness.SQLState(err) != "57014" {
		t.Fatalf("the canceled copy returned %v, want 57014", err)
	}
	query(t, blocker, "ROLLBACK")

	query(t, conn, create)
	waitFor(t, admin, objects, "[202]")
}

// TestBackgroundJobsIgnoreStagedTables copies a table with an orphan so slowly that the periodic check finds the copy empty.
func TestBackgroundJobsIgnoreStagedTables(t *testing.T) {
	testcluster.Run(t, testBackgroundJobsIgnoreStagedTables)
}

func testBackgroundJobsIgnoreStagedTables(t *testing.T) {
	n := testcluster.Start(t, 1).Nodes[0]
	admin := connect(t, n, "postgres")
	for i := range 20 {
		query(t, admin, "CREATE TABLE early%d AS SELECT 1", i)
	}
	query(t, admin, "CREATE TABLE crate (id int PRIMARY KEY, cellar int NOT NULL) WITH ('placement.group' = 'cellar')")
	query(t, admin, "CREATE TABLE bottle (id int PRIMARY KEY, crate int REFERENCES crate) WITH ('placement.follow' = 'bottle_crate_fkey')")
	query(t, admin, "SET session_replication_role = replica")
	query(t, admin, "INSERT INTO bottle VALUES (1, 1)")
	n.SetDisk("slow 200ms")
	if _, err := admin.Exec(t.Context(), "CREATE DATABASE copy TEMPLATE postgres"); err != nil {
		t.Fatal(err)
	}
	n.SetDisk("")
	expect(t, connect(t, n, "copy"), "SELECT count(*) FROM bottle", "[1]")
}
