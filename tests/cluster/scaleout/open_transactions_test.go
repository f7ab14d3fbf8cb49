//go:build cluster

package scaleout

import (
	"fmt"
	"slices"
	"testing"

	"github.com/jackc/pgx/v5"

	"github.com/ssmr/ssmr/tests/lib/harness"
	"github.com/ssmr/ssmr/tests/lib/testcluster"
)

// A READ COMMITTED transaction keeps its row locks through each planned change of the cluster, and then commits. Its
// node has no replica at first.
func TestOpenTransactionSurvivesPlannedChanges(t *testing.T) {
	testcluster.Run(t, testOpenTransactionSurvivesPlannedChanges)
}

func testOpenTransactionSurvivesPlannedChanges(t *testing.T) {
	a := newAllocatorTest(t, testcluster.Start(t, 3, harness.Hash, "--partitions", "2"))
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
			a.exec(n4, "ALTER CLUSTER SET (raft_groups = 4)")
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

// Each transaction takes its locks in the only partition. A slot split and moves then spread the rows, and the Raft group
// splits. The transactions commit after that, but not once a Raft group that they have never used has lost its leader.
func TestLockLossAfterRowsHaveLeftRaftGroup(t *testing.T) {
	testcluster.Run(t, testLockLossAfterRowsHaveLeftRaftGroup)
}

func testLockLossAfterRowsHaveLeftRaftGroup(t *testing.T) {
	a := newAllocatorTest(t, testcluster.Start(t, 3, harness.Hash, "--partitions", "1", "--cluster-leadership", "stay"))
	n4 := a.Join()
	a.exec(n4, `CREATE TABLE team (id int PRIMARY KEY, name text UNIQUE) WITH ('placement.group' = 'id');
		CREATE TABLE player (id int PRIMARY KEY, team int NOT NULL CONSTRAINT plays REFERENCES team) WITH ('placement.follow' = 'plays');
		CREATE TABLE country (id int PRIMARY KEY) WITH (placement = 'replicated');
		CREATE TABLE child (id serial PRIMARY KEY, parent int REFERENCES t, team text REFERENCES team (name));
		CREATE TABLE locked (id int PRIMARY KEY)`)
	a.exec(n4, "INSERT INTO team VALUES (1, 'a'); INSERT INTO player VALUES (1, 1); INSERT INTO country VALUES (1)")
	statements := []string{
		"SELECT FROM t WHERE id <= 40 FOR SHARE",
		"INSERT INTO child (parent) SELECT generate_series(1, 40)",
		"INSERT INTO child (team) VALUES ('a')",
		"SELECT FROM player FOR SHARE",
		"SELECT FROM country FOR SHARE",
		"LOCK TABLE locked IN SHARE MODE",
		"LOCK TABLE locked IN SHARE MODE; CREATE TEMPORARY SEQUENCE s",
	}
	begin := func() (commit func(want string)) {
		conns := make([]*pgx.Conn, len(statements))
		for i, sql := range statements {
			conns[i] = harness.Connect(t, n4)
			harness.MustExec(t, conns[i], "BEGIN; "+sql)
		}
		return func(want string) {
			for i, conn := range conns {
				if _, err := conn.Exec(harness.StepContext(t), "COMMIT"); (err == nil) != (want == "") || err != nil && harness.SQLState(err) != want {
					t.Errorf("COMMIT after %s returned %v, want SQLSTATE %q", statements[i], err, want)
				}
			}
		}
	}
	commitEarly, commitLate := begin(), begin()
	a.exec(n4, "ALTER CLUSTER SET (partitions = 4)")
	a.await(n4, "SELECT count(*) FROM ssmr.partitions", "4")
	a.exec(n4, "MOVE t WHERE id <= 10 TO PARTITION 4")
	a.exec(n4, "ALTER CLUSTER SET (raft_groups = 4)")
	a.await(n4, "SELECT count(DISTINCT preferred_leader) FROM ssmr.raft_groups", "4")
	a.exec(n4, "ALTER CLUSTER SET (allocator = 'paused')")
	a.await(n4, "SELECT count(operation) FROM ssmr.raft_groups", "0")
	// The locks keep the preferred leaders from taking over, but a drain transfers the leadership regardless.
	const firstLeader = "SELECT leader FROM ssmr.partitions WHERE partition = 1"
	const otherLeaders = "FROM ssmr.partitions WHERE leader NOT IN ('n4', (" + firstLeader + "))"
	for range 5 {
		a.await(n4, "SELECT count(leader) FROM ssmr.partitions", "4")
		if found, _ := a.query(n4, "SELECT count(*) > 0 "+otherLeaders); found == "true" {
			break
		}
		name, _ := a.query(n4, firstLeader)
		a.exec(n4, "ALTER NODE "+name+" DRAIN")
		a.await(n4, "SELECT count(*) FROM ssmr.partitions WHERE leader <> '"+name+"'", "4")
		a.exec(n4, "ALTER NODE "+name+" RESUME")
	}
	commitEarly("")
	name, err := a.query(n4, "SELECT min(leader) "+otherLeaders)
	victim := slices.IndexFunc(a.Nodes, func(n *harness.Node) bool { return n.Name == name })
	if victim < 0 {
		t.Fatalf("the other leader is %q: %v", name, err)
	}
	a.Nodes[victim].Kill()
	a.await(n4, "SELECT count(*) > 0 FROM t", "true")
	commitLate("40001")
}

func wantAnswer(t *testing.T, conn *pgx.Conn, query string, want int) {
	t.Helper()
	var got int
	if err := conn.QueryRow(harness.StepContext(t), query).Scan(&got); err != nil || got != want {
		t.Fatalf("%s returns %d, %v; want %d", query, got, err, want)
	}
}
