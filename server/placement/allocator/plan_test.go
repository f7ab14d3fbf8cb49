package allocator

import (
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
)

func TestDecide(t *testing.T) {
	const draining, decommissioning = catalog.NodeDraining, catalog.NodeDecommissioning
	factor5 := func(c *testCluster) { c.Cluster.Settings.ReplicationFactor = 5 }
	fourPartitions := func(c *testCluster) {
		c.overload().Cluster.Settings.AutoSplit = true
		for range 3 {
			c.addPartition(0, "")
		}
	}
	later := func(c *testCluster) { fourPartitions(c); c.Now = c.Now.Add(c.Cluster.Settings.AutoSplitDelay) }
	large := func(c *testCluster) { later(c); c.Cluster.Weights.Spread = catalog.Usage{Bytes: 1 << 60} }
	for _, test := range []struct {
		name, nodes string
		groups      string // separated by commas
		change      func(*testCluster)
		want        string
	}{
		{"one node", "a", "a", nil, ""},
		{"three large nodes", "a b c", "a b c", large, ""},
		{"three busy nodes", "a b c", "a b c", later, `
			start: split partitions until there are 8 | the size or load of the spread tables needs 3 leaders
			running: split partitions until there are 8 | the cluster has fewer partitions than its setting | 4 of 8 partitions exist`},
		{"a second node gets no replica", "a b", "a", nil, `
			blocked 0: add replicas | the Raft group has 1 replica, and the replication factor is 3 | 2 replicas would tolerate no more failures than 1; one more node is needed`},
		{"two replicas are kept", "a b", "a b", nil, `
			blocked 0: add replicas | the Raft group has 2 replicas, and the replication factor is 3; it stops if either node fails | no other node can take a replica; add a node`},
		{"one node grows to three", "a b c", "a", nil, `
			start 0: add a replica on nodes b, c | the Raft group has 1 replica, and the replication factor is 3`},
		{"factor 5 on four nodes", "a b c d", "a b c", factor5, `
			blocked 0: add replicas | the Raft group has 3 replicas, and the replication factor is 5 | 4 replicas would tolerate no more failures than 3; one more node is needed`},
		{"factor 5 on five nodes", "a b c d e", "a b c", factor5, `
			start 0: add a replica on nodes d, e | the Raft group has 3 replicas, and the replication factor is 5`},
		{"growth leaves a node for the decommission", "a b c d e", "a b c", func(c *testCluster) { factor5(c); c.setState("c", decommissioning) }, `
			start 0: move the replica on node c to node d | node c is being decommissioned
			blocked 0: add replicas | the Raft group has 3 replicas, and the replication factor is 5 | 4 replicas would tolerate no more failures than 3; one more node is needed`},
		{"a silent replica is the surplus", "a b c d", "a b c d", func(c *testCluster) { c.silence("c", time.Minute); c.setState("b", decommissioning) }, `
			start 0: remove the replica on node c | the Raft group has 4 replicas, and the replication factor is 3`},
		{"the surplus shares a zone", "a/r/1 b/r/2 c/r/1 d/r/3", "a b c d", nil, `
			start 0: remove the replica on node c | the Raft group has 4 replicas, and the replication factor is 3`},

		{"a silent node keeps its replica", "a b c d", "a b c", func(c *testCluster) { c.silence("c", 5*time.Minute-1) }, `
			waiting 0: move the replica on node c to another node | node c is not responding | the node's replicas are replaced after 5m0s of silence`},
		{"a dead node is replaced in its zone", "a/r/1 b/r/2 c/r/3 d/r/1 e/r/3", "a b c", func(c *testCluster) { c.kill("c") }, `
			start 0: move the replica on node c to node e | node c has not responded for 5m0s`},
		{"a node that was never probed is not dead", "a b c d", "a b c", func(c *testCluster) { delete(c.Liveness, "c") }, `
			waiting 0: move the replica on node c to another node | node c is not responding | the node's replicas are replaced after 5m0s of silence`},
		{"a draining node is never dead", "a b c d", "a b c", func(c *testCluster) { c.kill("c"); c.setState("c", draining) }, ""},
		{"no spare node", "a b c", "a b c", func(c *testCluster) { c.kill("c") }, `
			blocked 0: move the replica on node c to another node | node c has not responded for 5m0s | no other node can take a replica; add a node`},
		{"the spare node is draining", "a b c d", "a b c", func(c *testCluster) { c.kill("c"); c.setState("d", draining) }, `
			blocked 0: move the replica on node c to another node | node c has not responded for 5m0s | node d could take a replica, but is draining`},
		{"no majority", "a b c d", "a b c", func(c *testCluster) { c.kill("b"); c.kill("c") }, `
			blocked 0: move the replica on node b to node d | node b has not responded for 5m0s | the Raft group has no majority without nodes b, c`},
		{"nodes that a recovery has left behind do not vote", "a b c d e", "a b c", func(c *testCluster) { c.lose("b", "c") }, `
			start 0: move the replica on node b to node d | node b has not responded for 5m0s
			start 0: move the replica on node c to node e | node c has not responded for 5m0s`},
		{"a replica dies during a move", "a b c d e", "a b -c +d", func(c *testCluster) { c.kill("b") }, `
			start 0: move the replica on node b to node e | node b has not responded for 5m0s`},
		{"a replica has just failed", "a/r/1 b/r/1 c/r/2 d/r/3", "a b c", func(c *testCluster) { c.fail("c", time.Minute) }, `
			waiting 0: move the replica on node c to another node | the replica on node c has failed | the replica is replaced after 5m0s, unless a restart of its node repairs it`},
		{"a failed replica is replaced", "a b c d", "a b c", func(c *testCluster) { c.fail("c", time.Hour) }, `
			start 0: move the replica on node c to node d | the replica on node c has failed`},
		{"a failed replica does not vote", "a b c d", "a b c", func(c *testCluster) { c.kill("b"); c.fail("c", time.Hour) }, `
			blocked 0: move the replica on node b to node d | node b has not responded for 5m0s | the Raft group has no majority without nodes b, c`},
		{"a failed replica is the surplus", "a b c d", "a b c d", func(c *testCluster) { c.fail("c", 0) }, `
			start 0: remove the replica on node c | the Raft group has 4 replicas, and the replication factor is 3`},
		{"a new replica fails", "a b c d", "a b -c +d", func(c *testCluster) { c.fail("d", time.Hour) }, `
			start 0: cancel the step to move the replica on node c to node d | the replica on node d has failed`},
		{"no leader", "a b c d", "a b c", func(c *testCluster) { c.kill("c"); clear(c.Leaders) }, `
			waiting 0: move the replica on node c to node d | node c has not responded for 5m0s | the Raft group has no leader`},
		{"paused", "a b c d", "a b c", func(c *testCluster) { c.kill("c"); c.Cluster.Settings.AllocatorPaused = true }, `
			waiting 0: move the replica on node c to node d | node c has not responded for 5m0s | the allocator is paused`},
		{"repair comes first", "a b c d e", "a b e, b c d", func(c *testCluster) {
			c.kill("d")
			c.setState("e", decommissioning)
			c.Cluster.Settings.MaxReplicaMoves = 1
		}, `
			start 1: move the replica on node d to node a | node d has not responded for 5m0s
			waiting 0: move the replica on node e to node c | node e is being decommissioned | other Raft groups are moving, and max_replica_moves is 1`},

		{"the leader explains a running step", "a b c d", "a b -c +d", func(c *testCluster) { c.Leaders[0] = Leader{Node: "a", Progress: "waiting for d to catch up"} }, `
			running 0: move the replica on node c to node d | earlier reason | waiting for d to catch up`},
		{"a stuck step does not delay a repair", "a b c d e", "a b -c +d, b c e", func(c *testCluster) {
			c.silence("d", time.Minute)
			c.kill("e")
			c.Cluster.Settings.MaxReplicaMoves = 1
		}, `
			start 1: move the replica on node e to node a | node e has not responded for 5m0s
			waiting 0: move the replica on node c to node d | earlier reason | node d is not responding; the step is canceled after 5m0s of silence`},
		{"the new node dies", "a b c d", "a b -c +d", func(c *testCluster) { c.kill("d") }, `
			start 0: cancel the step to move the replica on node c to node d | node d has not responded for 5m0s`},
		{"the new node of a repair dies", "a b c d e", "a b -c +d", func(c *testCluster) { c.kill("c"); c.kill("d") }, `
			start 0: cancel the step to move the replica on node c to node d | node d has not responded for 5m0s
			start 0: move the replica on node c to node e | node c has not responded for 5m0s`},
		{"the new node lacks a new requirement", "a/eu b/eu c/eu d/us", "a b -c +d", func(c *testCluster) { c.require(1, "eu") }, `
			start 0: cancel the step to move the replica on node c to node d | node d lacks the required labels region=eu`},

		{"a full disk gets no replica for the balance", "a b c d", "a b c, b a c", func(c *testCluster) { c.fillDisk("d") }, ""},
		{"a repair avoids a full disk", "a b c d e", "a b c", func(c *testCluster) { c.kill("c"); c.fillDisk("d") }, `
			start 0: move the replica on node c to node e | node c has not responded for 5m0s`},
		{"the spare node's disk is full", "a b c d", "a b c", func(c *testCluster) { c.kill("c"); c.fillDisk("d") }, `
			blocked 0: move the replica on node c to another node | node c has not responded for 5m0s | node d could take a replica, but its disk is full`},
		{"the new node's disk fills up", "a b c d", "a b -c +d", func(c *testCluster) { c.fillDisk("d") }, `
			start 0: cancel the step to move the replica on node c to node d | the disk of node d is full`},

		{"a requirement moves a replica", "a/eu b/eu c/us d/us e/eu", "a b c", func(c *testCluster) { c.require(1, "eu") }, `
			start 0: move the replica on node c to node e | node c lacks the required labels region=eu`},
		{"a repair never leaves the region", "a/eu b/eu c/eu d/us", "a b c", func(c *testCluster) { c.require(1, "eu"); c.kill("c") }, `
			blocked 0: move the replica on node c to another node | node c has not responded for 5m0s | no other node can take a replica; add a node with region=eu`},
		{"different requirements are separated", "a/eu b/eu c/us d/eu", "a b c", func(c *testCluster) {
			c.require(1, "eu")
			c.addPartition(0, "")
			c.addPartition(0, "eu")
		}, `
			start 0: give partitions 1, 3 a new Raft group | only some partitions of the Raft group require region=eu`},
		{"a Raft group does not split during a slot split", "a/eu b/eu c/us d/eu", "a b c", func(c *testCluster) {
			c.require(1, "eu")
			c.addPartition(0, "")
			c.Cluster.SlotSplit = &catalog.SlotSplit{Source: 1, New: 3}
		}, `
			waiting 0: give partition 1 a new Raft group | only some partitions of the Raft group require region=eu | a partition is being added to the Raft group`},
		{"zones", "a/r/1 b/r/1 c/r/2 d/r/3", "a b c", nil, `
			start 0: move the replica on node a to node d | node a shares its zone with another replica`},
		{"regions come before zones", "a/eu/1 b/eu/1 c/eu/2 d/eu/3 e/us/1", "a b c", nil, `
			start 0: move the replica on node a to node e | node a shares its region with another replica`},
		{"no optional step during maintenance", "a/r/1 b/r/1 c/r/2 d/r/3", "a b c", func(c *testCluster) { c.setState("c", draining) }, ""},

		{"an empty node is removed", "a b c d", "a b c", func(c *testCluster) { c.setState("d", decommissioning) }, `
			start: remove node d | the node is being decommissioned and has no replicas`},
		{"a node with a departing replica stays", "a b c d", "a b -c +d", func(c *testCluster) { c.setState("c", decommissioning) }, ""},

		{"replica balance", "a b c d", "a b c, b a c", nil, `
			start 1: move the replica on node b to node d | node b stores more than node d
			start 1: prefer node c as the leader | leaders are spread over the active nodes`},
		{"balance does not cost diversity", "a/r/1 b/r/2 c/r/3 d/r/3", "a b c, b a c", nil, `
			start 1: move the replica on node c to node d | node c stores more than node d`},
		{"leader balance", "a b c", "a b c, a b c, b a c", nil, `
			start 1: prefer node c as the leader | leaders are spread over the active nodes`},
		{"leaders are passed along a chain", "a b c d e", "a b c, a b c, b d e, c d e, d e a", nil, `
			start 1: prefer node b as the leader | leaders are spread over the active nodes
			start 2: prefer node e as the leader | leaders are spread over the active nodes`},
		{"a draining node is not preferred", "a b c", "a b c, b a c", func(c *testCluster) { c.setState("a", draining) }, `
			start 0: prefer node c as the leader | leaders are spread over the active nodes`},
		{"a draining leader has no successor", "a", "a", func(c *testCluster) { c.setState("a", draining) }, `
			blocked 0: transfer leadership away from node a | node a is draining | no other replica is on an active node that responds`},

		{"a split waits for the delay", "a b c d", "a b c", fourPartitions, `
			waiting 0: give partitions 3, 4 a new Raft group | the size or load of the spread tables needs 4 leaders | splits cannot be undone, so they start after the nodes have been live for 10m0s`},
		{"a Raft group splits", "a b c d", "a b c", later, `
			start 0: give partitions 3, 4 a new Raft group | the size or load of the spread tables needs 4 leaders`},
		{"partitions split first", "a b c d e f g", "a b c", later, `
			start: split partitions until there are 16 | the size or load of the spread tables needs 7 leaders
			running: split partitions until there are 16 | the cluster has fewer partitions than its setting | 4 of 16 partitions exist`},
		{"idle nodes cause no split", "a b c d", "a b c", func(c *testCluster) { later(c); c.Cluster.Weights = catalog.Weights{} }, ""},
		{"a requested split does not wait", "a", "a", func(c *testCluster) { c.addPartition(0, ""); c.Cluster.Settings.RaftGroups = 2 }, `
			start 0: give partition 2 a new Raft group | raft_groups is 2`},
		{"automatic splits are off", "a b c d", "a b c", func(c *testCluster) { later(c); c.Cluster.Settings.AutoSplit = false }, ""},
		{"a silent node causes no split", "a b c d", "a b c", func(c *testCluster) { large(c); c.kill("d") }, ""},
	} {
		t.Run(test.name, func(t *testing.T) {
			c := newTestCluster(test.nodes, strings.Split(test.groups, ",")...)
			c.Cluster.Settings.AutoSplit = false
			if test.change != nil {
				test.change(c)
			}
			before := c.Cluster.Clone()
			plan := Decide(c.State)
			if got, want := summary(plan), strings.TrimSpace(strings.ReplaceAll(test.want, "\t", "")); got != want {
				t.Errorf("got:\n%s\nwant:\n%s", got, want)
			}
			if !reflect.DeepEqual(c.Cluster, before) {
				t.Error("Decide modified its input")
			}
			if changed := !reflect.DeepEqual(plan.Next, before); changed != (len(plan.Started) > 0) {
				t.Errorf("%d steps were started, but the record is %+v", len(plan.Started), plan.Next)
			}
		})
	}
}

// detail returns the detail of a *pgerror.Error, or its message if it has none.
func detail(err error) string {
	if err == nil {
		return ""
	}
	e := pgerror.As(err)
	if e.Detail != "" {
		return e.Detail
	}
	return e.Message
}

func TestCheckDecommission(t *testing.T) {
	for _, test := range []struct {
		nodes, replicas, region string
		leaving, node           object.NodeID
		want                    string
	}{
		{"a b c d", "a b c", "", "", "a", ""},
		{"a b c d", "a b c", "", "", "x", `node "x" does not exist`},
		{"a b", "a", "", "", "a", ""},
		{"a b", "a", "", "", "b", ""},
		{"a", "a", "", "", "a", "Raft group 0 needs 1 node, but 0 would remain. The replication factor is 3."},
		{"a b", "a b", "", "", "a", "Raft group 0 needs 2 nodes, but 1 would remain. The replication factor is 3."},
		{"a b c", "a", "", "", "c", "Raft group 0 needs 3 nodes, but 2 would remain. The replication factor is 3."},
		{"a b c d", "a b c", "", "a", "d", "Raft group 0 needs 3 nodes, but 2 would remain. The replication factor is 3."},
		{"a/eu b/eu c/eu d/us", "a b c", "eu", "", "d", ""},
		{"a/eu b/eu c/eu d/us", "a b c", "eu", "", "a", "Raft group 0 needs 3 nodes with region=eu, but 2 would remain. The replication factor is 3."},
		{"a/eu b/eu c/us d/us", "a b c", "eu", "", "c", "Raft group 0 needs 3 nodes with region=eu, but 2 would remain. The replication factor is 3."},
	} {
		c := newTestCluster(test.nodes, test.replicas)
		c.require(1, test.region)
		if test.leaving != "" {
			c.setState(test.leaving, catalog.NodeDecommissioning)
		}
		if got := detail(CheckDecommission(c.Cluster, c.Partitions, test.node)); got != test.want {
			t.Errorf("%+v: got %q", test, got)
		}
	}
}

func TestDecommissionHint(t *testing.T) {
	for nodes, want := range map[string]string{"a b c": "cannot shrink below three nodes", "a b c d e": "replication_factor = 3"} {
		c := newTestCluster(nodes, nodes)
		c.Cluster.Settings.ReplicationFactor = len(c.Cluster.Nodes)
		if e := pgerror.As(CheckDecommission(c.Cluster, c.Partitions, "a")); e == nil || !strings.Contains(e.Hint, want) {
			t.Errorf("%s: got %#v", nodes, e)
		}
	}
}

func TestCheckReplicationFactor(t *testing.T) {
	for _, test := range []struct {
		nodes, region string
		factor        int
		want          string
	}{
		{"a", "", 3, ""},
		{"a b c d e", "", 5, ""},
		{"a b c d e", "", 4, "replication factor must be 3 or 5"},
		{"a b c d", "", 5, "Raft group 0 would need 5 nodes, but the cluster has 4."},
		{"a/eu b/eu c/eu d/us e/us", "eu", 5, "Raft group 0 would need 5 nodes with region=eu, but the cluster has 3."},
	} {
		c := newTestCluster(test.nodes, "a")
		c.require(1, test.region)
		if got := detail(CheckReplicationFactor(c.Cluster, c.Partitions, test.factor)); got != test.want {
			t.Errorf("%+v: got %q", test, got)
		}
	}
}
