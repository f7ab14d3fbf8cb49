package testcluster

import (
	"strings"
	"testing"

	"github.com/ssmr/ssmr/tests/lib/harness"
)

func TestLeftoversOfOpenSession(t *testing.T) {
	Run(t, func(t *testing.T) {
		c := startWithRow(t, 1)
		conn := harness.Connect(t, c.Nodes[0])
		harness.MustExec(t, conn, "CREATE TEMP TABLE scratch (a int); SELECT pg_advisory_lock(1)")
		harness.MustExec(t, conn, "BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT FROM t FOR UPDATE; CREATE TABLE u ()")
		harness.MustExec(t, harness.Connect(t, c.Nodes[0]), "BEGIN ISOLATION LEVEL REPEATABLE READ READ ONLY; SELECT count(*) FROM t")
		left, _ := c.leftovers()
		for _, want := range []string{
			"advisory locks", "open transactions", "table locks", "catalog transactions", "pinned states", "locks in partition", "temporary schemas",
		} {
			if !strings.Contains(strings.Join(left, "\n"), want) {
				t.Errorf("the leftovers are %q, want %s among them", left, want)
			}
		}
	})
}

// The check at the end of a test waits for leases, and accepts a cluster that cannot clean up.
func TestEndWithFailures(t *testing.T) {
	for name, fail := range map[string]func(*Cluster){
		"netsplit":    func(c *Cluster) { c.Network.Split("n1") },
		"dead node":   func(c *Cluster) { c.Nodes[0].Kill() },
		"suspended":   func(c *Cluster) { c.Nodes[0].Stop() },
		"no majority": func(c *Cluster) { c.Nodes[1].Kill(); c.Nodes[2].Kill() },
	} {
		t.Run(name, func(t *testing.T) {
			Run(t, func(t *testing.T) {
				c := startWithRow(t, 3)
				conn, err := c.Nodes[0].Connect(t.Context()) // stays open
				if err != nil {
					t.Fatal(err)
				}
				harness.MustExec(t, conn, "CREATE TEMP TABLE scratch (a int); SELECT pg_advisory_lock(1)")
				harness.MustExec(t, conn, "BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT FROM t FOR UPDATE; CREATE TABLE u ()")
				fail(c)
			})
		})
	}
}
