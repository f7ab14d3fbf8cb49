//go:build integration

package docexamples

import (
	"context"
	"os/exec"
	"path/filepath"
	"testing"
	"time"

	"github.com/ssmr/ssmr/internal/testhooks/poll"
	"github.com/ssmr/ssmr/tests/lib/harness"
)

// example builds an example plugin, starts a server that can load it, and runs the SQL in the example's README.
func example(t *testing.T, name string, flags ...string) *harness.Cluster {
	t.Helper()
	return exampleOn(t, 1, name, flags...)
}

// exampleOn is example with any number of nodes.
func exampleOn(t *testing.T, nodes int, name string, flags ...string) *harness.Cluster {
	t.Helper()
	dir := t.TempDir()
	out, err := exec.Command("go", "build", "-o", filepath.Join(dir, name+"-policy"), "github.com/ssmr/ssmr/plugins/examples/"+name).CombinedOutput()
	if err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	// The long timeout keeps a slow machine from triggering the fallback policy.
	cluster := harness.Start(t, nodes, append(flags, "--plugins-dir", dir, "--plugins-call-timeout", "10s")...)
	paste(t, cluster, harness.CodeBlocks(t, filepath.Join(root, "plugins/examples", name, "README.md"), "sql"))
	return cluster
}

// becomes polls a single-value query until it returns want.
func becomes(t *testing.T, cluster *harness.Cluster, want, query string) {
	t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	conn, err := cluster.Nodes[0].Connect(ctx)
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close(ctx)
	poll.Equal(t, query, want, func() (got string, _ error) {
		if err := conn.QueryRow(ctx, query).Scan(&got); err != nil {
			t.Fatalf("%s: %v (want %s)", query, err, want)
		}
		return got, nil
	})
}

// TestNearby follows the README of plugins/examples/nearby. Reading a profile through a node in a region moves it to
// that region's partition.
func TestNearby(t *testing.T) {
	t.Parallel()
	cluster := example(t, "nearby", "--labels", "region=us")
	conn := harness.Connect(t, cluster.Nodes[0])
	var other string
	if err := conn.QueryRow(t.Context(), "SELECT (_partition % 4 + 1)::text FROM profile").Scan(&other); err != nil {
		t.Fatal(err)
	}
	harness.MustExec(t, conn, "ALTER PARTITION "+other+" SET (require = 'region=us')")
	becomes(t, cluster, other, "SELECT _partition::text FROM profile WHERE id = 1")
	becomes(t, cluster, "100 % of its commands come from region us", "SELECT reason FROM ssmr.groups WHERE name = 'users'")
}

// TestGeo follows the README of plugins/examples/geo, in which an object moves after its country is updated.
func TestGeo(t *testing.T) {
	t.Parallel()
	cluster := example(t, "geo")
	becomes(t, cluster, "2", "SELECT min(_partition)::text FROM customer WHERE country <> 'de'")
	becomes(t, cluster, "2", "SELECT _partition::text FROM customer WHERE id = 1")
	becomes(t, cluster, "2 2", "SELECT string_agg(DISTINCT _partition || ' ' || (SELECT _partition FROM client), ',') FROM purchase")
	becomes(t, cluster, "0", "SELECT sum(fall_backs)::text FROM ssmr.policies")
}

// TestTenant follows the README of plugins/examples/tenant, in which a tenant that has grown gets its own
// partition.
func TestTenant(t *testing.T) {
	t.Parallel()
	cluster := example(t, "tenant")
	becomes(t, cluster, "3 3", "SELECT min(_partition)::text || ' ' || max(_partition)::text FROM invoice WHERE tenant = 'acme'")
	becomes(t, cluster, "3", "SELECT _partition::text FROM payment WHERE id = 1")
	becomes(t, cluster, "1", "SELECT count(*)::text FROM invoice WHERE _partition <> 3")
}

// TestPlans follows the README of plugins/examples/plans, in which a tenant's plan decides its limits and its node.
func TestPlans(t *testing.T) {
	t.Parallel()
	const terms = `SELECT string_agg(concat_ws(' ', key, pg_size_pretty(size_limit), rate_limit, pinned_node, nullif(leader = pinned_node, true)), ', ' ORDER BY key)
		FROM ssmr.groups JOIN ssmr.partitions USING (partition)`
	cluster := exampleOn(t, 2, "plans")
	conn := harness.Connect(t, cluster.Nodes[0])
	becomes(t, cluster, "7 1024 GB n2, 8 100 MB 10000", terms)
	harness.MustExec(t, conn, "UPDATE tenant SET plan = 'enterprise' WHERE id = 8")
	becomes(t, cluster, "Rejected terms: 1. The first: no free node can lead the placement group.", "SELECT coalesce(max(status), '') FROM ssmr.rebalancing")
	becomes(t, cluster, "7 1024 GB n2, 8 1024 GB", terms)
	harness.MustExec(t, conn, "UPDATE tenant SET plan = 'starter' WHERE id IN (7, 8)")
	becomes(t, cluster, "7 100 MB 10000, 8 100 MB 10000", terms)
	becomes(t, cluster, "0", "SELECT count(*)::text FROM ssmr.groups WHERE pinned")

	// An ordinary role may use the policy only after an administrator has chosen it for one of its tables.
	harness.MustExec(t, conn, "CREATE ROLE app; CREATE SCHEMA app AUTHORIZATION app; SET ROLE app")
	const create = "CREATE TABLE app.mine (id int PRIMARY KEY, plan text) WITH (placement = 'plans', 'placement.group' = 'id')"
	harness.MustExec(t, conn, "CREATE TABLE app.hashed (id int PRIMARY KEY, plan text) WITH ('placement.group' = 'id')")
	for _, sql := range []string{create, "ALTER PLACEMENT GROUP app.hashed SET (placement = 'plans')", "ALTER TABLE app.hashed SET (placement = 'plans')"} {
		if _, err := conn.Exec(t.Context(), sql); harness.SQLState(err) != "42501" {
			t.Errorf("%s returned %v, want SQLSTATE 42501", sql, err)
		}
	}
	for _, sql := range []string{"RESET ROLE", "ALTER PLACEMENT GROUP app.hashed SET (placement = 'plans')", "SET ROLE app", "ALTER TABLE app.hashed ADD note text", create} {
		harness.MustExec(t, conn, sql)
	}
}

// TestRooms follows the README of plugins/examples/rooms, in which busy rooms that share a partition are spread
// over several partitions.
func TestRooms(t *testing.T) {
	t.Parallel()
	cluster := example(t, "rooms")
	becomes(t, cluster, "lobby", "SELECT max(key) FROM ssmr.groups WHERE name = 'rooms'")
	ctx, cancel := context.WithTimeout(context.Background(), 2*time.Minute)
	defer cancel()
	conn, err := cluster.Nodes[0].Connect(ctx)
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close(ctx)
	rooms := []string{"a", "b", "c", "d"}
	for _, room := range rooms {
		harness.MustExec(t, conn, "INSERT INTO message VALUES ($1, 1, 'ada', 'hello')", room)
		harness.MustExec(t, conn, "MOVE GROUP rooms WHERE room = '"+room+"' TO PARTITION 1 NO PIN")
	}
	for spread := false; !spread; {
		where := make(map[int32]bool)
		for _, room := range rooms {
			var partition int32
			if err := conn.QueryRow(ctx, "SELECT min(_partition) FROM message WHERE room = $1", room).Scan(&partition); err != nil {
				t.Fatalf("rooms are in partitions %v: %v", where, err)
			}
			where[partition] = true
		}
		spread = len(where) > 1
	}
}
