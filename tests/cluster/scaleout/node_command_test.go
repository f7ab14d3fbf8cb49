//go:build cluster

package scaleout

import (
	"os/exec"
	"regexp"
	"strings"
	"testing"

	"github.com/ssmr/ssmr/internal/testhooks/poll"
	"github.com/ssmr/ssmr/tests/lib/harness"
)

// expectNodeCommand runs "ssmr-server node" through a node, and checks its exit code and its output.
func expectNodeCommand(t *testing.T, via *harness.Node, args string, code int, pattern string) {
	t.Helper()
	cmd := exec.CommandContext(harness.StepContext(t), harness.Binary(t), append(strings.Fields("node "+args), "--connect", via.DSN())...)
	cmd.Env = harness.Environ()
	out, err := cmd.CombinedOutput()
	if cmd.ProcessState.ExitCode() != code || !regexp.MustCompile("(?s)"+pattern).Match(out) {
		t.Fatalf("node %s: %v, want exit code %d and output that matches %q:\n%s", args, err, code, pattern, out)
	}
	t.Logf("node %s:\n%s", args, out)
}

// awaitReadiness waits until a node's /readyz answers with the given text.
func awaitReadiness(t *testing.T, n *harness.Node, want string) {
	t.Helper()
	poll.Equal(t, "/readyz of "+n.Name, want, func() (string, error) {
		_, got, err := n.Get(t.Context(), "/readyz")
		return strings.TrimSpace(got), err
	})
}

func TestDrainCommand(t *testing.T) {
	c := harness.Start(t, 3, "--raft-groups", "3")
	n1, n2, n3 := c.Nodes[0], c.Nodes[1], c.Nodes[2]
	expectNodeCommand(t, n1, "drain n9", 1, `node "n9" does not exist`)
	expectNodeCommand(t, n1, "drain n2", 0, "node n2 is drained and can be stopped")
	expectNodeCommand(t, n1, "list", 0, `n2 +draining +yes +\S+ +- +3 +0 `)
	awaitReadiness(t, n2, "the node is draining")

	n2.Terminate()
	expectNodeCommand(t, n1, "drain n3 --timeout 5s", 1, "timed out.*Raft group 0 needs n3 for a majority")
	expectNodeCommand(t, n1, "drain n1", 1, "has no replica on another active node")
	expectNodeCommand(t, n1, "resume n3", 0, "node n3 is active")
	awaitReadiness(t, n3, "ok")

	n2.Start()
	awaitReadiness(t, n2, "the node is draining")
	expectNodeCommand(t, n2, "resume n2", 0, "node n2 is active")
	awaitReadiness(t, n2, "ok")

	n2.Kill()
	n3.Kill()
	expectNodeCommand(t, n1, "list", 0, `n2 +active +no `)
}

func TestDecommissionCommand(t *testing.T) {
	c := harness.Start(t, 3)
	n1, n2 := c.Nodes[0], c.Nodes[1]
	conn := harness.Connect(t, n1)
	expectNodeCommand(t, n1, "decommission n2", 1, "cannot decommission.*replication factor is 3")
	harness.MustExec(t, conn, "ALTER CLUSTER SET (allocator = 'paused')")
	c.Join()
	expectNodeCommand(t, n2, "decommission n2", 1, "choose another node")
	expectNodeCommand(t, n1, "decommission n2 --timeout 5s", 1, "timed out.*the allocator is paused")
	expectNodeCommand(t, n1, "decommission n3", 1, "cannot decommission")
	awaitReadiness(t, n2, "the node is decommissioning")

	harness.MustExec(t, conn, "ALTER CLUSTER RESET (allocator)")
	for range 2 {
		expectNodeCommand(t, n1, "decommission n2", 0, "node n2 has been removed")
	}
	expectNodeCommand(t, n1, "wait", 0, "the cluster has settled")
	expectNodeCommand(t, n1, "list", 0, `VERSION\nn1 [^\n]*\nn3 [^\n]*\nn4 +active +yes +\S+ +- +1 `)
	expectNodeCommand(t, n1, "list --all", 0, `n2 +removed`)
}
