//go:build cluster

package consistency

import (
	"fmt"
	"net/http"
	"testing"
	"time"

	"github.com/ssmr/ssmr/tests/lib/harness"
	"github.com/ssmr/ssmr/tests/lib/testcluster"
)

// A leader that accepts no connections still reaches its followers, so Raft alone would never replace it.
func TestUnreachableLeaderStepsDown(t *testing.T) {
	for _, nodes := range []int{3, 6} {
		t.Run(fmt.Sprint(nodes, " nodes"), func(t *testing.T) {
			testcluster.Run(t, func(t *testing.T) { testUnreachableLeaderStepsDown(t, nodes) })
		})
	}
}

func testUnreachableLeaderStepsDown(t *testing.T, nodes int) {
	c := testcluster.Start(t, nodes)
	c.Settle()
	harness.MustExec(t, harness.Connect(t, c.Nodes[0]), "CREATE TABLE t (id serial PRIMARY KEY) WITH (placement = 'hash')")
	const insert = "INSERT INTO t SELECT FROM generate_series(1, 100)"
	expectReadiness := func(n *harness.Node, want int) {
		t.Helper()
		if status, body, err := n.Get(t.Context(), "/readyz"); status != want {
			t.Errorf("/readyz of %s returns %d %q, %v, want %d", n.Name, status, body, err, want)
		}
	}

	blocked := c.Leader(1)
	others := c.Others(blocked)
	conn := harness.Connect(t, others[0])
	for _, n := range others {
		c.Network.Block(n.Name, blocked.Name)
	}
	harness.MustExec(t, conn, insert) // waits for the new leader
	for range 3 {
		time.Sleep(20 * time.Second)
		for _, n := range others {
			harness.MustExec(t, harness.Connect(t, n), insert)
			expectReadiness(n, http.StatusOK)
		}
		expectReadiness(blocked, http.StatusServiceUnavailable)
	}

	c.Network.Heal(false)
	time.Sleep(15 * time.Second)
	expectReadiness(blocked, http.StatusOK)
	harness.MustExec(t, harness.Connect(t, blocked), insert)
}
