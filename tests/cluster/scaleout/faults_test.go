//go:build cluster

package scaleout

import (
	"os"
	"testing"

	"github.com/ssmr/ssmr/tests/lib/harness"
)

// The environment variables that name a node's control files. See internal/storage and internal/testhooks/crashpoint.
const (
	diskFault  = "FAULT_DISK"
	crashFault = "FAULT_STEP"
)

// startWithFaults starts a cluster whose nodes obey setFault.
func startWithFaults(t *testing.T, program string, nodes int, args ...string) *harness.Cluster {
	t.Helper()
	c := harness.Prepare(t, nodes, append(args, harness.Hash)...)
	for _, n := range c.Nodes {
		n.UseBinary(program)
		for _, kind := range []string{diskFault, crashFault} {
			n.Setenv(kind + "=" + n.Dir + "." + kind)
		}
	}
	c.Start()
	return c
}

// setFault writes one of a node's control files.
func setFault(t *testing.T, n *harness.Node, kind, text string) {
	t.Helper()
	if err := os.WriteFile(n.Dir+"."+kind, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
}
