//go:build cluster

package consistency

import (
	"testing"
	"time"

	"github.com/ssmr/ssmr/tests/lib/harness"
	"github.com/ssmr/ssmr/tests/lib/testcluster"
)

// If each statement waited for timing.leader-wait, the tenants of one partition would occupy a whole connection pool.
func TestOutageFailsFastWithoutReplica(t *testing.T) {
	testcluster.Run(t, testOutageFailsFastWithoutReplica)
}

func testOutageFailsFastWithoutReplica(t *testing.T) {
	c := testcluster.Start(t, 6)
	c.Settle()
	conn := harness.Connect(t, c.Nodes[0])
	var replicas string
	err := conn.QueryRow(t.Context(), "SELECT array_to_string(replicas, ' ') FROM ssmr.raft_groups WHERE 2 = ANY (partitions)").Scan(&replicas)
	if err != nil || replicas != "n4 n5 n6" {
		t.Fatalf("partition 2 is on %q (%v), want it apart from the client and the oracle", replicas, err)
	}
	harness.MustExec(t, conn, "CREATE TABLE t (id int PRIMARY KEY, n int) WITH (placement = 'hash')")
	harness.MustExec(t, conn, "INSERT INTO t VALUES (1, 0)")
	harness.MustExec(t, conn, "MOVE t WHERE id = 1 TO PARTITION 2")
	failsAfter := func(sql string) time.Duration {
		began := time.Now()
		wantSQLState(t, conn, "57P03", sql)
		return time.Since(began)
	}
	const read, update = "SELECT n FROM t WHERE id = 1", "UPDATE t SET n = n + 1 WHERE id = 1"
	for range 2 { // the second outage must start afresh
		c.Nodes[4].Kill()
		time.Sleep(time.Minute) // one silent node is no outage
		c.Nodes[5].Kill()
		time.Sleep(3 * time.Second)
		if took := failsAfter(read); took < 6*time.Second {
			t.Errorf("a statement at the start of the outage failed after %s, want it to wait for an election", took)
		}
		for _, sql := range []string{read, update, "BEGIN; " + update + "; COMMIT"} {
			time.Sleep(15 * time.Second)
			if took := failsAfter(sql); took > 2*time.Second {
				t.Fatalf("%s failed after %s, want at most 2s", sql, took)
			}
		}
		c.Nodes[4].Start()
		c.Nodes[5].Start()
		c.Settle()
		harness.MustExec(t, conn, update)
	}
}
