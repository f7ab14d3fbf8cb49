//go:build cluster

package scaleout

import (
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/ssmr/ssmr/tests/lib/harness"
	"github.com/ssmr/ssmr/tests/lib/testcluster"
)

// TestSlowNetwork runs scans, a schema change and a move under writers, with the default timing and 300 ms between nodes.
func TestSlowNetwork(t *testing.T) { testcluster.Run(t, testSlowNetwork) }

func testSlowNetwork(t *testing.T) {
	c := testcluster.Start(t, 4, harness.Hash, "--partitions", "8", "--raft-groups", "4")
	admin := harness.Connect(t, c.Nodes[0])
	for _, table := range []string{"setting", "counter"} {
		harness.MustExec(t, admin, "CREATE TABLE "+table+" (id int PRIMARY KEY, n int) WITH (placement = 'hash')")
		harness.MustExec(t, admin, "INSERT INTO "+table+" SELECT generate_series(0, 99), 0")
	}
	c.Network.SetRoundTrip(300 * time.Millisecond)

	var writers, readers sync.WaitGroup
	var done atomic.Bool
	defer writers.Wait()
	defer done.Store(true)
	for id := range 16 {
		conn := harness.Connect(t, c.Nodes[id%len(c.Nodes)])
		writers.Go(func() {
			for !done.Load() {
				if _, err := conn.Exec(t.Context(), "UPDATE counter SET n = n + 1 WHERE id = $1", id); err != nil {
					t.Errorf("update: %v", err)
					return
				}
			}
		})
	}
	for _, n := range c.Nodes {
		conn := harness.Connect(t, n)
		readers.Go(func() {
			for range 5 {
				var rows int
				if err := conn.QueryRow(t.Context(), "SELECT count(*) FROM setting").Scan(&rows); err != nil || rows != 100 {
					t.Errorf("the scan returned %d, %v; want 100", rows, err)
					return
				}
			}
		})
	}
	readers.Wait()
	harness.MustExec(t, admin, "ALTER TABLE setting ADD note text")
	harness.MustExec(t, admin, "MOVE setting WHERE id IN (1, 2, 3) TO PARTITION 2")
}
