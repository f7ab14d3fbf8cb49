//go:build cluster

package operations

import (
	"fmt"
	"os/exec"
	"slices"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"

	"github.com/ssmr/ssmr/internal/testhooks/planted"
	"github.com/ssmr/ssmr/internal/testhooks/poll"
	"github.com/ssmr/ssmr/tests/lib/harness"
)

// TestCrashingLogEntryIsQuarantined plants a log entry that crashes a node whenever the node applies it. On its third start, the node
// must quarantine the entry, report that, and serve clients. After an upgrade, the operator tells it to retry the
// entry.
func TestCrashingLogEntryIsQuarantined(t *testing.T) {
	t.Parallel()
	program := harness.FaultBinary(t)
	cluster := harness.Prepare(t, 3, harness.Hash)
	sick := cluster.Nodes[2]
	sick.UseBinary(program)
	sick.Setenv("FAULT_PLANT=" + string(planted.DeadlyEntry))
	for _, n := range cluster.Nodes {
		n.Start()
	}
	for _, n := range cluster.Nodes {
		n.WaitReady(startLimit)
	}
	conn := harness.Connect(t, cluster.Nodes[0])
	harness.MustExec(t, conn, "CREATE TABLE t (id int PRIMARY KEY, v text)")
	harness.MustExec(t, conn, "INSERT INTO t VALUES (1, $1)", string(planted.DeadlyEntry))
	sick.WaitExit(startLimit)
	sick.Start()
	sick.WaitExit(startLimit)
	sick.Start()
	sick.WaitLog("ssmr-server quarantine retry")
	sick.WaitReady(startLimit)
	count := 0
	if err := harness.Connect(t, sick).QueryRow(harness.StepContext(t), "SELECT count(*) FROM t").Scan(&count); err != nil || count != 1 {
		t.Errorf("%d rows, %v", count, err)
	}
	awaitStopped(t, conn, sick.Name)

	sick.Terminate()
	out, err := exec.Command(program, "quarantine", "retry", "--data-dir", sick.Dir).CombinedOutput()
	if err != nil || !strings.Contains(string(out), "tried again") {
		t.Fatalf("%v: %s", err, out)
	}
	sick.Setenv("FAULT_PLANT=")
	sick.Start()
	sick.WaitReady(startLimit)
	awaitStopped(t, conn)
}

// awaitStopped waits until ssmr.replicas reports stopped replicas on exactly the nodes in want. It polls because a
// node that has just started may not be reachable from all other nodes yet.
func awaitStopped(t *testing.T, conn *pgx.Conn, want ...string) {
	t.Helper()
	poll.NoError(t, fmt.Sprintf("replicas stop on %q", want), func() error {
		if got := stoppedReplicas(t, conn); !slices.Equal(got, want) {
			return fmt.Errorf("they have stopped on %q", got)
		}
		return nil
	})
}

// stoppedReplicas returns the nodes that have a stopped replica.
func stoppedReplicas(t *testing.T, conn *pgx.Conn) []string {
	t.Helper()
	rows, err := conn.Query(harness.StepContext(t), "SELECT DISTINCT node FROM ssmr.replicas WHERE error IS NOT NULL")
	if err != nil {
		t.Fatal(err)
	}
	nodes, err := pgx.CollectRows(rows, pgx.RowTo[string])
	if err != nil {
		t.Fatal(err)
	}
	return nodes
}
