package testcluster_test

import (
	"testing"

	"github.com/ssmr/ssmr/tests/lib/harness"
	"github.com/ssmr/ssmr/tests/lib/testcluster"
)

func TestMoveSurvivesItsLeader(t *testing.T) {
	testcluster.Run(t, func(t *testing.T) {
		c := testcluster.Start(t, 3)
		conn := harness.Connect(t, c.Nodes[0])
		harness.MustExec(t, conn, "CREATE TABLE t (id int PRIMARY KEY) WITH (placement = 'hash')")
		harness.MustExec(t, conn, "INSERT INTO t SELECT generate_series(1, 20)")

		pause := c.PauseAt("after Depart") // rows have left their source, and have not arrived
		go func() { _, _ = harness.Connect(t, c.Nodes[0]).Exec(t.Context(), "MOVE t WHERE id > 0 TO PARTITION 1") }()
		leader := pause.Wait()
		leader.Kill()
		c.Settle()

		var rows int
		err := harness.Connect(t, c.Others(leader)[0]).QueryRow(t.Context(), "SELECT count(*) FROM t").Scan(&rows)
		if err != nil || rows != 20 {
			t.Errorf("found %d rows (%v), want 20", rows, err)
		}
	})
}
