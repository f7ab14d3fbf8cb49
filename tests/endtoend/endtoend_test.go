// Package endtoend tests clusters of three server processes. It needs only Go.
package endtoend

import (
	"fmt"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/jackc/pgx/v5"

	"github.com/ssmr/ssmr/internal/testhooks/poll"
	"github.com/ssmr/ssmr/tests/lib/harness"
)

// TestThreeNodesWithPlugin checks that a plugin places and relocates rows, that a transaction spans partitions, and
// that the rows survive the loss of the node that wrote them.
func TestThreeNodesWithPlugin(t *testing.T) {
	plugins := t.TempDir()
	build := exec.Command("go", "build", "-o", filepath.Join(plugins, "geo-policy"), "github.com/ssmr/ssmr/plugins/examples/geo")
	if out, err := build.CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	// The long timeout keeps a slow machine from triggering the fallback policy.
	cluster := harness.Start(t, 3, "--plugins-dir", plugins, "--plugins-call-timeout", "10s")
	first, second, third := harness.Connect(t, cluster.Nodes[0]), harness.Connect(t, cluster.Nodes[1]), harness.Connect(t, cluster.Nodes[2])

	for _, sql := range []string{
		"CREATE PLACEMENT POLICY geo FROM 'geo-policy'",
		"ALTER PARTITION 1 SET (labels = 'region=eu')",
		"ALTER PARTITION 2 SET (labels = 'region=na')",
		"CREATE TABLE account (id bigint PRIMARY KEY, country text, balance bigint) WITH (placement = 'geo', geo.map = 'de=eu, us=na')",
		"INSERT INTO account VALUES (1, 'de', 100), (2, 'us', 100), (3, 'de', 100)",
		"BEGIN",
		"UPDATE account SET balance = balance - 20 WHERE id = 1",
		"UPDATE account SET balance = balance + 20 WHERE id = 2",
		"COMMIT",
	} {
		harness.MustExec(t, first, sql)
	}
	expectAccounts(t, second, "80 in 1, 120 in 2, 100 in 1")

	// The row is relocated in the background. This needs a node on which the plugin is known to have started.
	harness.MustExec(t, first, "UPDATE account SET country = 'us' WHERE id = 1")
	const relocated = "80 in 2, 120 in 2, 100 in 1"
	poll.Equal(t, "the row is relocated", relocated, func() (string, error) { return accounts(t, second), nil })
	expectAccounts(t, third, relocated)

	cluster.Nodes[0].Kill()
	expectAccounts(t, third, relocated)
	harness.MustExec(t, second, "UPDATE account SET balance = balance + 1")
	expectAccounts(t, third, "81 in 2, 121 in 2, 101 in 1")
}

// TestRedefinitionsReachAllNodes checks that another node uses a replaced function or view as soon as the replacement has
// been acknowledged, whether or not it was made in an explicit transaction.
func TestRedefinitionsReachAllNodes(t *testing.T) {
	cluster := harness.Start(t, 3)
	conns := []*pgx.Conn{harness.Connect(t, cluster.Nodes[0]), harness.Connect(t, cluster.Nodes[1]), harness.Connect(t, cluster.Nodes[2])}
	for _, c := range []struct{ define, query string }{
		{"CREATE OR REPLACE FUNCTION f() RETURNS int LANGUAGE plpgsql AS 'BEGIN RETURN %d; END'", "SELECT f()"},
		{"BEGIN; CREATE OR REPLACE FUNCTION g() RETURNS int LANGUAGE sql AS 'SELECT %d'; COMMIT", "SELECT g()"},
		{"CREATE OR REPLACE VIEW v AS SELECT %d AS n", "SELECT n FROM v"},
	} {
		for i := range 24 {
			harness.MustExec(t, conns[i%3], fmt.Sprintf(c.define, i))
			var got int
			if err := conns[(i+1)%3].QueryRow(harness.StepContext(t), c.query).Scan(&got); err != nil || got != i {
				t.Fatalf("%s returns %d, %v; want %d", c.query, got, err, i)
			}
		}
	}
}

// accounts returns the balance and the partition of each account.
func accounts(t *testing.T, conn *pgx.Conn) string {
	t.Helper()
	const query = "SELECT string_agg(balance || ' in ' || _partition, ', ' ORDER BY id) FROM account"
	var got string
	if err := conn.QueryRow(harness.StepContext(t), query).Scan(&got); err != nil {
		t.Fatal(err)
	}
	return got
}

func expectAccounts(t *testing.T, conn *pgx.Conn, want string) {
	t.Helper()
	if got := accounts(t, conn); got != want {
		t.Fatalf("accounts are %q, want %q", got, want)
	}
}
