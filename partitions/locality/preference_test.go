package locality

import (
	"context"
	"errors"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/coordination/rowlocks"
	"github.com/ssmr/ssmr/internal/object"
)

// clusterPreferring returns the record of the nodes a, b and c, with a preferred leader for the Raft group of newBench.
func clusterPreferring(preferred object.NodeID, draining ...object.NodeID) func() *catalog.Cluster {
	c := &catalog.Cluster{RaftGroups: []catalog.RaftGroup{{ID: 7, PreferredLeader: preferred}}}
	for _, name := range []object.NodeID{"a", "b", "c"} {
		n := catalog.Node{Name: name, State: catalog.NodeActive}
		if slices.Contains(draining, name) {
			n.State = catalog.NodeDraining
		}
		c.Nodes = append(c.Nodes, n)
	}
	return func() *catalog.Cluster { return c }
}

// clusterPinning is like clusterPreferring, but a database is pinned to the node.
func clusterPinning(node object.NodeID, moving bool) func() *catalog.Cluster {
	c := clusterPreferring(node)
	c().RaftGroups[0].LeaderPinned, c().DatabasePins = true, []catalog.NodePin{{Node: node, Moving: moving}}
	return c
}

// clusterReserving is like clusterPreferring, but a placement group of another Raft group is pinned to the node reserved.
func clusterReserving(preferred, reserved object.NodeID) func() *catalog.Cluster {
	c := clusterPreferring(preferred)
	c().GroupPins = []catalog.NodePin{{Node: reserved}}
	return c
}

func TestPreferredLeaderAndDraining(t *testing.T) {
	for name, test := range map[string]struct {
		cluster       func() *catalog.Cluster
		ignoreTraffic bool
		loads         [3]int
		want          int // the leader after ten minutes; a leads at first
		transfers     int
	}{
		"idle":                           {clusterPreferring("c"), false, [3]int{}, 2, 1},
		"even traffic":                   {clusterPreferring("c"), false, [3]int{50, 50, 50}, 2, 1},
		"a trickle from the leader":      {clusterPreferring("c"), false, [3]int{5, 0, 0}, 2, 1},
		"the leader dominates":           {clusterPreferring("c"), false, [3]int{100, 0, 0}, 0, 0},
		"a third node dominates":         {clusterPreferring("c"), false, [3]int{0, 100, 0}, 1, 1},
		"a pin overrides traffic":        {clusterPinning("c", false), false, [3]int{100, 0, 0}, 2, 1},
		"a database is moving":           {clusterPinning("c", true), false, [3]int{0, 100, 0}, 2, 1},
		"a reserved node dominates":      {clusterReserving("c", "a"), false, [3]int{100, 0, 0}, 2, 1},
		"no preference":                  {clusterPreferring(""), false, [3]int{}, 0, 0},
		"the leader is preferred":        {clusterPreferring("a"), false, [3]int{}, 0, 0},
		"traffic is ignored":             {clusterPreferring("c"), true, [3]int{0, 100, 0}, 2, 1},
		"the preferred leader drains":    {clusterPreferring("c", "c"), false, [3]int{}, 0, 0},
		"the dominating node drains":     {clusterPreferring("c", "b"), false, [3]int{0, 100, 0}, 2, 1},
		"the leader drains":              {clusterPreferring("c", "a"), false, [3]int{100, 0, 0}, 2, 1},
		"drain while traffic is ignored": {clusterPreferring("", "a"), true, [3]int{}, 1, 1},
		"two nodes drain":                {clusterPreferring("a", "a", "b"), false, [3]int{}, 2, 1},
		"all nodes drain":                {clusterPreferring("c", "a", "b", "c"), false, [3]int{}, 0, 0},
	} {
		synctest.Test(t, func(t *testing.T) {
			p := newPlay()
			defer p.close()
			for _, b := range p.nodes {
				b.cfg.Cluster, b.cfg.IgnoreTraffic = test.cluster, test.ignoreTraffic
			}
			for range 600 {
				p.pass(test.loads)
			}
			if transfers := len(slices.Concat(p.moves[:]...)); p.leader != test.want || transfers != test.transfers {
				t.Errorf("%s: node %d leads after %d transfers, want %d after %d", name, p.leader, transfers, test.want, test.transfers)
			}
		})
	}
}

func TestLeaderOutlastsPausesOfItsClients(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBench(func(context.Context, object.NodeID) error { return nil })
		defer b.Close()
		b.cfg.Cluster = clusterPreferring("c")
		for range 5 {
			b.pass(5, 100, 0)
			b.pass(20, 0, 0)
		}
		b.calls(t, 0, "the clients pause")
		b.pass(15, 0, 0)
		b.calls(t, 1, "the clients have left")
	})
}

func TestPreferredLeaderMustKeepUpFirst(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBench(func(context.Context, object.NodeID) error { return nil })
		defer b.Close()
		b.cfg.Cluster, b.g.others = clusterPreferring("c"), []object.NodeID{"b"}
		b.pass(20, 0, 0)
		b.g.others = []object.NodeID{"b", "c"}
		b.pass(minReadyTicks-1, 0, 0)
		b.calls(t, 0, "c has just returned")
		b.pass(1, 0, 0)
		b.calls(t, 1, "c has kept up")
	})
}

func TestDrainingLeaderIgnoresLocksAndCooldown(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBench(func(context.Context, object.NodeID) error { return errors.New("failed") })
		defer b.Close()
		b.cfg.Cluster = clusterPreferring("c", "a")
		b.t.Acquire(&rowlocks.Request{Owner: object.TransactionID{Node: "b", Sequence: 1}, Mode: command.ForUpdate, IDs: []object.ID{"x"}})
		for attempt := range int32(3) {
			b.pass(int(evacuationInterval/time.Second), 0, 0)
			b.calls(t, attempt, "the transaction may still end")
			time.Sleep(LockDrainTimeout)
			synctest.Wait()
			b.calls(t, attempt+1, "the transaction has had its time")
		}
	})
}
