//go:build cluster

package operations

import (
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/ssmr/ssmr/tests/lib/harness"
)

// TestAttacksOnThreeNodes sends each kind of attack through all three nodes at once, including the two followers. A
// well-behaved client must still be able to write, the nodes must stay within their memory limit, and all nodes
// must be able to replay their logs.
func TestAttacksOnThreeNodes(t *testing.T) {
	t.Parallel()
	const rows = 20_000
	cluster := harness.Start(t, 3, harness.Hash, "--limits-memory", fmt.Sprint(hostileMemory>>20)+"MiB", "--storage-cache", "32MiB")
	conn := harness.Connect(t, cluster.Nodes[0])
	harness.MustExec(t, conn, "CREATE TABLE victim (id int PRIMARY KEY, v text, n int)")
	harness.MustExec(t, conn, fmt.Sprintf("INSERT INTO victim SELECT g, 'a', 0 FROM generate_series(1, %d) g", rows))
	wellBehavedClient := startWellBehavedClient(t, cluster.Nodes[0])
	var cursors strings.Builder
	for i := range 256 {
		fmt.Fprintf(&cursors, "DECLARE c%d CURSOR FOR SELECT repeat(v, 1000) FROM victim; FETCH c%[1]d;", i)
	}
	const slow = "repeat(v, 3000000) LIKE '%' || repeat(v || '_', 700000) || 'b%'"
	rejected := []string{"53200", "54000"}
	for _, a := range []attack{
		{name: "time in a write", sql: "UPDATE victim SET n = -1 WHERE " + slow, states: []string{"57014", "53200"}, soon: true},
		{name: "time in a read", sql: "SELECT count(*) FROM victim WHERE " + slow, states: []string{"57014", "53200"}, soon: true},
		{name: "memory in a write", sql: "UPDATE victim SET n = length(array_fill(repeat(v, 6000000), ARRAY[1000])::text) WHERE id = 1", states: rejected},
		{name: "nested BETWEEN", sql: "SELECT " + strings.Repeat("(", 24) + "n" + strings.Repeat(" BETWEEN 0 AND 1)::int", 24) + " FROM victim WHERE id = 1", states: []string{""}},
		{name: "large row", sql: "SELECT 1" + strings.Repeat(", repeat(v, 10000000)", 250) + " FROM victim WHERE id = 1", states: rejected},
		{name: "large statement", sql: "SELECT 1 FROM victim WHERE id IN (1" + strings.Repeat(", 1000000", 900_000) + ")", states: rejected},
		{name: "cursors", sql: "BEGIN; " + cursors.String(), states: []string{"", "53200", "57014"}, soon: true}, // the cursors stay open
		{name: "long read", sql: "SELECT repeat(v, 100) FROM victim", states: []string{""}},
		{name: "large update", sql: "UPDATE victim SET n = n + 1", states: []string{""}},
	} {
		var all sync.WaitGroup
		for _, node := range cluster.Nodes {
			hostile := harness.Connect(t, node)
			if a.soon {
				harness.MustExec(t, hostile, "SET statement_timeout = '300ms'")
			}
			all.Go(func() {
				err := launch(harness.StepContext(t), hostile.PgConn(), a)
				if state := harness.SQLState(err); !slices.Contains(a.states, state) || err != nil && state == "" {
					t.Errorf("%s at %s: %v, want one of %q", a.name, node.Name, err, a.states)
				}
			})
		}
		all.Wait()
	}
	judge(t, wellBehavedClient.stop())
	for _, node := range cluster.Nodes {
		if peak := node.PeakMemory(); peak > hostilePeak {
			t.Errorf("%s used %d MiB", node.Name, peak>>20)
		}
		node.Kill()
		node.Start()
	}
	for _, node := range cluster.Nodes {
		node.WaitReady(startLimit)
		checkHealth(t, node)
		n := 0
		if err := harness.Connect(t, node).QueryRow(harness.StepContext(t), "SELECT count(*) FROM victim WHERE n = 3").Scan(&n); err != nil || n != rows {
			t.Errorf("%s has %d rows that were updated three times: %v", node.Name, n, err)
		}
	}
}
