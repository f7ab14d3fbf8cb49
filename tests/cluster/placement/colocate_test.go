//go:build cluster

package placement

import (
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/ssmr/ssmr/internal/testhooks/testrand"
	"github.com/ssmr/ssmr/tests/lib/harness"
	"github.com/ssmr/ssmr/tests/lib/testcluster"
)

// TestColocate runs transactions on pairs of accounts until colocate has brought the pairs together. A pinned account
// and a closed partition must stay as they are.
func TestColocate(t *testing.T) { testcluster.Run(t, testColocate) }

func testColocate(t *testing.T) {
	conn := harness.Connect(t, testcluster.Start(t, 1, harness.Hash, "--raft-groups", "4").Nodes[0])
	count := func(sql string) (n int) {
		t.Helper()
		if err := conn.QueryRow(t.Context(), sql).Scan(&n); err != nil {
			t.Fatalf("%s: %v", sql, err)
		}
		return n
	}
	for _, sql := range []string{
		"CREATE TABLE account (id int PRIMARY KEY, n int NOT NULL) WITH ('placement.group' = 'id')",
		"INSERT INTO account SELECT g, 0 FROM generate_series(0, 79) g",
		"MOVE GROUP account WHERE _partition = 4 TO PARTITION 3 NO PIN",
		"MOVE GROUP account WHERE id = 0 TO PARTITION 1",
		"MOVE GROUP account WHERE id = 1 TO PARTITION 2 NO PIN",
		"ALTER PARTITION 4 SET (accepting = false)",
		"ALTER PLACEMENT GROUP account SET (placement = 'colocate', 'colocate.load_imbalance' = 30)",
		"ALTER TABLE account SET (move_cooldown = '1ms')",
	} {
		harness.MustExec(t, conn, sql)
	}
	const apart = "SELECT count(*) FROM account a JOIN account b ON b.id = a.id + 1 WHERE a.id % 2 = 0 AND a._partition <> b._partition"
	updates := 0
	for deadline := time.Now().Add(3 * time.Minute); count(apart) > 0; {
		if time.Now().After(deadline) {
			rows, _ := conn.Query(t.Context(), "SELECT * FROM ssmr.rebalancing")
			rounds, err := pgx.CollectRows(rows, pgx.RowToMap)
			t.Fatalf("%d pairs are apart: %v, %v", count(apart), rounds, err)
		}
		for range 50 {
			first := 2 * testrand.Shared().IntN(40)
			harness.MustExec(t, conn, "UPDATE account SET n = n + 1 WHERE id IN ($1, $2)", first, first+1)
			updates += 2
		}
		time.Sleep(time.Second) // limits the CPU time between two rounds of rebalancing
	}
	for sql, want := range map[string]int{
		"SELECT sum(n) FROM account":                                                                                            updates,
		"SELECT _partition FROM account WHERE id = 0":                                                                           1,
		"SELECT count(*) FROM account WHERE _partition = 4":                                                                     0,
		"SELECT groups FROM ssmr.rebalancing WHERE status LIKE '%moves%' OR status LIKE 'Moving%'":                              80,
		"SELECT least(count(*), 1) FROM ssmr.groups WHERE reason LIKE 'joins the groups that it is used with: 1.% partitions%'": 1,
		"SELECT least(value, 1) FROM ssmr.counters WHERE name = 'rebalance_rounds'":                                             1,
	} {
		if got := count(sql); got != want {
			t.Errorf("%s: got %d, want %d", sql, got, want)
		}
	}
}
