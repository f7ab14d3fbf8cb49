//go:build cluster

package largedata

import (
	"fmt"
	"testing"
	"time"

	"github.com/ssmr/ssmr/tests/lib/harness"
	"github.com/ssmr/ssmr/tests/lib/testcluster"
)

// TestAppendSurvivesCrashes stops a load into a table with rows and an index after its first batch. It then lets the load continue,
// kills its node, or kills all nodes.
func TestAppendSurvivesCrashes(t *testing.T) {
	for _, victims := range []int{0, 1, 3} {
		t.Run(fmt.Sprint(victims), func(t *testing.T) {
			testcluster.Run(t, func(t *testing.T) { testAppend(t, victims) })
		})
	}
}

func testAppend(t *testing.T, victims int) {
	const load = "INSERT INTO t SELECT g, g % 100 FROM generate_series(101, 10000) g"
	c := testcluster.Start(t, 3)
	l, other := newLoader(t, c.Nodes[0]), newLoader(t, c.Nodes[1])
	l.does("CREATE TABLE t (id int PRIMARY KEY, n int); CREATE INDEX ON t (n)", "")
	l.does("INSERT INTO t SELECT g, g % 100 FROM generate_series(1, 100) g", "")
	c.Settle()
	hasRows := func(rows int) {
		t.Helper()
		other.finds("SELECT count(*) FROM t", rows)
		other.finds("SELECT count(*) FROM t WHERE n = 7", rows/100)
		other.finds("SELECT sum(n) FROM t", rows/100*4950)
		other.finds("SELECT count(*) FROM ssmr.check_table('t')", 0)
	}

	pause, done := c.PauseAt("after Prepare"), make(chan error, 1)
	go func() {
		_, err := l.conn.Exec(t.Context(), load)
		done <- err
	}()
	for range 3 { // the transaction's part, the range lock and the reservation
		pause.Wait()
		next := c.PauseAt("after Prepare")
		pause.Resume()
		pause = next
	}
	pause.Wait()
	time.Sleep(3 * time.Second)
	other.finds("SELECT (sum(objects) > 4000)::int FROM ssmr.partitions", 1) // staged rows would not count
	other.does("UPDATE t SET n = n WHERE id = 100", "")
	hasRows(100)

	if victims == 0 {
		pause.Resume()
		l.ends(load, <-done, "")
	} else {
		for _, step := range []func(*harness.Node){(*harness.Node).Kill, (*harness.Node).Start} {
			for _, n := range c.Nodes[:victims] {
				step(n)
			}
		}
		<-done
		for _, n := range c.Nodes {
			n.WaitReady(time.Minute)
		}
		c.Settle()
		other = newLoader(t, c.Nodes[1])
		hasRows(100)
		other.finds("SELECT (sum(objects) < 200)::int FROM ssmr.partitions", 1)
		other.does(load, "")
	}
	hasRows(10_000)
}
