//go:build cluster

package consistency

import (
	"fmt"
	"testing"
	"time"

	"github.com/ssmr/ssmr/tests/lib/harness"
	"github.com/ssmr/ssmr/tests/lib/testcluster"
)

// After a moved row is deleted, its key returns to its home partition. That must not separate the key from the lock of a
// transaction that is inserting the row again.
func TestLockOfDeletedRowKeepsItsLocation(t *testing.T) {
	testcluster.Run(t, func(t *testing.T) {
		c := testcluster.Start(t, 3, "--partitions", "4", "--raft-groups", "4")
		deleter, first, second := harness.Connect(t, c.Nodes[0]), harness.Connect(t, c.Nodes[1]), harness.Connect(t, c.Nodes[2])
		harness.MustExec(t, deleter, "CREATE TABLE item (id int PRIMARY KEY, n int) WITH (placement = 'hash'); INSERT INTO item VALUES (1, 0)")
		const upsert = "INSERT INTO item VALUES (1, 1) ON CONFLICT (id) DO UPDATE SET n = item.n + 1"
		const waiters = "SELECT count(*) FROM pg_locks WHERE NOT granted"
		for partition := 1; partition <= 4; partition++ {
			harness.MustExec(t, deleter, fmt.Sprint("MOVE item WHERE id = 1 TO PARTITION ", partition))
			harness.MustExec(t, deleter, "BEGIN; DELETE FROM item WHERE id = 1")
			inserted := waiting(t, c.Nodes[0], first, "BEGIN; "+upsert+" RETURNING n", waiters)
			harness.MustExec(t, deleter, "COMMIT")
			if err := <-inserted; err != nil {
				t.Fatal(err)
			}
			time.Sleep(time.Second) // the oracle tries to release the key
			updated := waiting(t, c.Nodes[0], second, upsert, waiters)
			harness.MustExec(t, first, "COMMIT")
			if err := <-updated; err != nil {
				t.Fatal(err)
			}
			var n int
			if err := deleter.QueryRow(t.Context(), "SELECT n FROM item").Scan(&n); err != nil || n != 2 {
				t.Fatalf("in partition %d, two upserts left %d, %v; want 2", partition, n, err)
			}
		}
	})
}
