//go:build cluster

package policies

import (
	"fmt"
	"path/filepath"
	"sync/atomic"
	"testing"

	"github.com/ssmr/ssmr/internal/testhooks/poll"
	"github.com/ssmr/ssmr/tests/lib/harness"
)

// TestRulesApplyOnAllNodes checks that a statement which excludes a partition takes effect on all nodes before it returns.
// Afterwards no object may be placed in or moved to that partition, whatever the placement policy returns, and no
// insert may fail because of the rule.
func TestRulesApplyOnAllNodes(t *testing.T) {
	t.Parallel()
	dir := filepath.Join(t.TempDir(), "plugins")
	install(t, dir, "good")
	cluster := harness.Start(t, 3, "--plugins-dir", dir)
	conn := harness.Connect(t, cluster.Nodes[0])
	harness.MustExec(t, conn, "CREATE PLACEMENT POLICY two FROM 'good'")
	harness.MustExec(t, conn, "CREATE TABLE t (id int PRIMARY KEY, n int) WITH (placement = 'two')")
	var next atomic.Int64
	l := begin(t, cluster.Nodes, &next)
	l.await(100)
	for _, rule := range []struct{ set, reset string }{
		{"ALTER PARTITION 2 SET (accepting = false)", "ALTER PARTITION 2 RESET (accepting)"},
		{"ALTER TABLE t SET (require = 'region=eu')", "ALTER TABLE t RESET (require)"},
	} {
		harness.MustExec(t, conn, "ALTER PARTITION 3 SET (labels = 'region=eu')")
		poll.Until(t, "the policy places objects", func() bool {
			return number(t, conn, "SELECT count(*) FROM t WHERE _partition = 2 AND id > $1", next.Load()-100) > 0
		})
		harness.MustExec(t, conn, rule.set)
		first := next.Load() + 3*6 // skip inserts that were already in flight
		l.await(200)
		if got := number(t, conn, "SELECT count(*) FROM t WHERE _partition = 2 AND id > $1", first); got != 0 {
			t.Errorf("%s: %d objects were placed in partition 2 afterwards", rule.set, got)
		}
		id := number(t, conn, "SELECT min(id) FROM t WHERE _partition <> 2")
		wantError(t, conn, "55000", "partition 2", fmt.Sprintf("MOVE t WHERE id = %d TO PARTITION 2", id))
		if got := number(t, conn, "SELECT count(*) FROM t WHERE _partition = 2 AND id = $1", id); got != 0 {
			t.Errorf("%s: an object was moved to partition 2", rule.set)
		}
		harness.MustExec(t, conn, rule.reset)
	}
	l.end()
	if got := number(t, conn, "SELECT count(*) FROM t"); got != l.rows.Load() {
		t.Errorf("%d objects, %d were inserted", got, l.rows.Load())
	}
}

// TestReadsCallNoPolicy checks that reads, updates and deletes of existing objects do not call the placement
// policy.
func TestReadsCallNoPolicy(t *testing.T) {
	t.Parallel()
	dir := filepath.Join(t.TempDir(), "plugins")
	install(t, dir, "good")
	cluster := harness.Start(t, 1, "--plugins-dir", dir)
	conn := harness.Connect(t, cluster.Nodes[0])
	harness.MustExec(t, conn, "CREATE PLACEMENT POLICY two FROM 'good'")
	harness.MustExec(t, conn, "CREATE TABLE t (id int PRIMARY KEY, n int) WITH (placement = 'two')")
	before := counter(t, conn, "policy_calls")
	harness.MustExec(t, conn, "INSERT INTO t SELECT i, i FROM generate_series(1, 100) AS s(i)")
	inserted := counter(t, conn, "policy_calls")
	if inserted != before+1 {
		t.Errorf("an INSERT of 100 rows has called the policy %d times", inserted-before)
	}
	for _, sql := range []string{
		"SELECT * FROM t WHERE id = 7", "SELECT sum(n) FROM t", "UPDATE t SET n = n + 1 WHERE id = 7", "UPDATE t SET n = n + 1",
		"INSERT INTO t VALUES (7, 0) ON CONFLICT (id) DO UPDATE SET n = 0", "DELETE FROM t WHERE id = 8", "SELECT * FROM t WHERE id = 1000",
	} {
		harness.MustExec(t, conn, sql)
		if got := counter(t, conn, "policy_calls"); got != inserted {
			t.Errorf("%s has called the policy", sql)
			inserted = got
		}
	}
}

// TestGroupsArePlacedOnce checks that the placement policy is called only for the first row of a placement group,
// even if the rows' keys come from a sequence.
func TestGroupsArePlacedOnce(t *testing.T) {
	t.Parallel()
	dir := filepath.Join(t.TempDir(), "plugins")
	install(t, dir, "good")
	cluster := harness.Start(t, 1, "--plugins-dir", dir)
	conn := harness.Connect(t, cluster.Nodes[0])
	harness.MustExec(t, conn, "CREATE PLACEMENT POLICY two FROM 'good'")
	harness.MustExec(t, conn, "CREATE TABLE message (room int, id bigserial, PRIMARY KEY (room, id)) WITH (placement = 'two', 'placement.group' = 'room')")
	before := counter(t, conn, "policy_calls")
	for room := range 3 {
		for range 5 {
			harness.MustExec(t, conn, fmt.Sprintf("INSERT INTO message VALUES (%d)", room))
		}
	}
	if got := counter(t, conn, "policy_calls") - before; got != 3 {
		t.Errorf("the policy was called %d times for 3 placement groups", got)
	}
}
