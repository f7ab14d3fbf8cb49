//go:build cluster

package consistency

import (
	"context"
	"fmt"
	"net/http"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/ssmr/ssmr/internal/testhooks/testrand"
	"github.com/ssmr/ssmr/tests/lib/harness"
	"github.com/ssmr/ssmr/tests/lib/testcluster"
)

// brokenLink drops the packets from one node to another, by their positions.
type brokenLink struct{ from, to int }

func TestBrokenLinksAreRelayed(t *testing.T) {
	var ofThree, ofSix [][]brokenLink
	for a := range 3 {
		b := (a + 1) % 3
		ofThree = append(ofThree, []brokenLink{{a, b}}, []brokenLink{{b, a}}, []brokenLink{{a, b}, {b, a}})
	}
	random := testrand.New(t)
	for range 4 { // each pair of six nodes has four relays, and three cuts leave at least one
		var links []brokenLink
		for range 3 {
			pair := random.Perm(6)
			links = append(links, brokenLink{pair[0], pair[1]})
		}
		ofSix = append(ofSix, links)
	}
	for nodes, cuts := range map[int][][]brokenLink{3: ofThree, 6: ofSix} {
		t.Run(fmt.Sprint(nodes, " nodes"), func(t *testing.T) {
			testcluster.Run(t, func(t *testing.T) { testBrokenLinksAreRelayed(t, nodes, cuts) })
		})
	}
}

func testBrokenLinksAreRelayed(t *testing.T, nodes int, cuts [][]brokenLink) {
	c := testcluster.Start(t, nodes, "--raft-groups", "3")
	c.Settle()
	harness.MustExec(t, harness.Connect(t, c.Nodes[0]), "CREATE TABLE t (id uuid PRIMARY KEY DEFAULT gen_random_uuid()) WITH (placement = 'hash')")
	for _, links := range cuts {
		for _, l := range links {
			c.Network.Cut(c.Nodes[l.from].Name, c.Nodes[l.to].Name)
		}
		time.Sleep(9 * time.Second)
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		var clients sync.WaitGroup
		for _, n := range c.Nodes {
			conn := harness.Connect(t, n)
			clients.Go(func() {
				if _, err := conn.Exec(ctx, "INSERT INTO t SELECT FROM generate_series(1, 50)"); err != nil {
					t.Errorf("ten seconds after the cuts %v, a write through %s: %v", links, n.Name, err)
				}
				if status, body, err := n.Get(ctx, "/readyz"); status != http.StatusOK {
					t.Errorf("after the cuts %v, /readyz of %s returns %d %q, %v", links, n.Name, status, body, err)
				}
			})
		}
		clients.Wait()
		cancel()
		expectRelays(t, c.Nodes[links[0].from], true)
		c.Network.Heal(false)
		time.Sleep(10 * time.Second)
		expectRelays(t, c.Nodes[links[0].from], false)
	}
}

func expectRelays(t *testing.T, n *harness.Node, want bool) {
	t.Helper()
	_, body, err := n.Get(t.Context(), "/metrics")
	if got := !strings.Contains(string(body), "ssmr_relayed_peers 0\n"); err != nil || got != want {
		t.Errorf("the metrics of %s show relayed peers: %t, %v; want %t", n.Name, got, err, want)
	}
}
