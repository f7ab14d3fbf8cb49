//go:build cluster

package scaleout

import (
	"fmt"
	"testing"

	"github.com/jackc/pgx/v5"

	"github.com/ssmr/ssmr/tests/harness"
)

// A READ COMMITTED transaction keeps its row locks through each planned change of the cluster, and then commits. Its
// node has no replica at first. Long heartbeats keep a busy machine from causing elections, which do lose locks.
func TestOpenTransactionSurvivesPlannedChanges(t *testing.T) {
	a := newAllocatorTest(t, harness.Start(t, 3, "--partitions", "2", "--timing-heartbeat", "4s"))
	a.exec(a.Nodes[0], "ALTER CLUSTER SET (auto_split = false, auto_split_delay = 0)")
	a.exec(a.Nodes[0], "CREATE TABLE child (id serial PRIMARY KEY, parent int REFERENCES t)")
	n4 := a.Join()
	conn, other := harness.Connect(t, n4), harness.Connect(t, n4)
	leader := func() *harness.Node {
		a.await(n4, "SELECT leader IS NOT NULL FROM ssmr.raft_groups WHERE raft_group = 0", "true")
		name, err := a.query(n4, "SELECT leader FROM ssmr.raft_groups WHERE raft_group = 0")
		for _, n := range a.Nodes[:3] {
			if n.Name == name {
				return n
			}
		}
		t.Fatalf("the leader is %q: %v", name, err)
		return nil
	}
	for _, step := range []struct {
		name   string
		change func()
	}{
		{"shutdown", func() { restartWith(leader()) }},
		{"drain", func() {
			name := leader().Name
			a.exec(n4, "ALTER NODE "+name+" DRAIN")
			a.await(n4, "SELECT leader <> '"+name+"' FROM ssmr.raft_groups", "true")
			a.exec(n4, "ALTER NODE "+name+" RESUME")
		}},
		{"new partitions", func() {
			a.exec(n4, "ALTER CLUSTER SET (partitions = 8)")
			a.await(n4, "SELECT count(*) FROM ssmr.partitions", "8")
		}},
		{"splits and moves", func() {
			a.exec(n4, "ALTER CLUSTER SET (auto_split = true)")
			a.await(n4, "SELECT count(*) > 1 AND bool_or('n4' = ANY (replicas)) AND count(operation) = 0 FROM ssmr.raft_groups", "true")
		}},
		{"decommission", func() { a.Remove(leader()) }},
	} {
		t.Log(step.name)
		harness.MustExec(t, conn, `BEGIN; SELECT FROM t WHERE id <= 40 FOR UPDATE; UPDATE t SET v = v + 1 WHERE id BETWEEN 21 AND 60;
			INSERT INTO child (parent) SELECT generate_series(61, 80)`)
		step.change()
		wantAnswer(t, other, "SELECT count(*) FROM (SELECT FROM t WHERE id <= 100 FOR UPDATE SKIP LOCKED) free", 20)
		harness.MustExec(t, conn, "UPDATE t SET v = v + 1 WHERE id <= 20; COMMIT")
		a.rounds++
		wantAnswer(t, other, fmt.Sprintf("SELECT count(*) FROM (SELECT FROM t WHERE v = %d FOR UPDATE) updated", a.rounds), 60)
	}
}

func wantAnswer(t *testing.T, conn *pgx.Conn, query string, want int) {
	t.Helper()
	var got int
	if err := conn.QueryRow(harness.StepContext(t), query).Scan(&got); err != nil || got != want {
		t.Fatalf("%s returns %d, %v; want %d", query, got, err, want)
	}
}
