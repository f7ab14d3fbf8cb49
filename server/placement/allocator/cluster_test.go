package allocator

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/server/cluster/membership"
)

// testCluster is a model of a cluster, which can also execute the allocator's steps.
type testCluster struct{ State }

// newTestCluster returns a cluster whose nodes have been live for a minute. See join and addRaftGroup for the syntax
// of nodes and Raft groups.
func newTestCluster(nodes string, raftGroups ...string) *testCluster {
	c := &testCluster{State{
		Cluster: &catalog.Cluster{Settings: catalog.DefaultClusterSettings(0)}, Databases: make(map[object.OID]Database),
		Liveness: make(map[object.NodeID]Liveness), Leaders: make(map[object.RaftGroupID]Leader), Now: time.Unix(1e9, 0),
	}}
	c.join(nodes)
	c.Now = c.Now.Add(time.Minute)
	for _, g := range raftGroups {
		c.addRaftGroup(g)
	}
	return c
}

// join adds nodes of the form name, name/region or name/region/zone.
func (c *testCluster) join(nodes string) {
	for spec := range strings.FieldsSeq(nodes) {
		parts := strings.Split(spec, "/")
		n := catalog.Node{Name: object.NodeID(parts[0]), State: catalog.NodeActive, Labels: make(map[string]string)}
		for i, value := range parts[1:] {
			n.Labels[[]string{"region", "zone"}[i]] = value
		}
		c.Cluster.Nodes, c.Liveness[n.Name] = append(c.Cluster.Nodes, n), Liveness{true, c.Now}
	}
	slices.SortFunc(c.Cluster.Nodes, func(a, b catalog.Node) int { return cmp.Compare(a.Name, b.Name) })
}

// addRaftGroup adds a Raft group with one partition. Its replicas have the form name, +name or -name. The first one
// leads, and is preferred if there are several Raft groups.
func (c *testCluster) addRaftGroup(replicas string) {
	g := catalog.RaftGroup{ID: object.RaftGroupID(len(c.Cluster.RaftGroups)), Epoch: 1}
	for spec := range strings.FieldsSeq(replicas) {
		state := map[byte]catalog.ReplicaState{'+': catalog.ReplicaAdding, '-': catalog.ReplicaRemoving}[spec[0]]
		g.Replicas = append(g.Replicas, catalog.Replica{Node: object.NodeID(strings.TrimLeft(spec, "+-")), State: cmp.Or(state, catalog.ReplicaActive)})
	}
	if g.Busy() {
		g.Reason = "earlier reason"
	}
	c.Cluster.RaftGroups, c.Leaders[g.ID] = append(c.Cluster.RaftGroups, g), Leader{Node: g.Replicas[0].Node}
	if g.ID > 0 {
		for i := range c.Cluster.RaftGroups {
			c.Cluster.RaftGroups[i].PreferredLeader = c.Cluster.RaftGroups[i].Replicas[0].Node
		}
	}
	c.addPartition(g.ID, "")
}

// addPartition adds a partition that requires a region, unless the region is empty.
func (c *testCluster) addPartition(g object.RaftGroupID, region string) {
	c.Partitions = append(c.Partitions, catalog.Partition{ID: object.PartitionID(len(c.Partitions) + 1), RaftGroup: g})
	c.require(object.PartitionID(len(c.Partitions)), region)
	c.Cluster.Settings.Partitions = max(c.Cluster.Settings.Partitions, len(c.Partitions))
}

func (c *testCluster) require(p object.PartitionID, region string) {
	if c.Partitions[p-1].Require = nil; region != "" {
		c.Partitions[p-1].Require = map[string]string{"region": region}
	}
}

// found gives the cluster its initial layout.
func (c *testCluster) found(partitions, raftGroups int) *testCluster {
	nodes := c.Cluster.Members()
	c.Partitions = InitialLayout(c.Cluster, nodes[:min(len(nodes), 3)], partitions, raftGroups)
	for i := range object.NumHashSlots {
		c.Slots = append(c.Slots, object.Location{Partition: c.Partitions[i%len(c.Partitions)].ID})
	}
	c.elect()
	return c
}

func (c *testCluster) silence(node object.NodeID, d time.Duration) {
	c.Liveness[node] = Liveness{Since: c.Now.Add(-d)}
}

func (c *testCluster) kill(node object.NodeID) { c.silence(node, c.Cluster.Settings.DeadNodeTimeout) }

func (c *testCluster) fillDisk(node object.NodeID) { c.DiskFull = map[object.NodeID]bool{node: true} }

// fail stops a node's replica of the first Raft group.
func (c *testCluster) fail(node object.NodeID, ago time.Duration) {
	c.Failed = map[Replica]time.Time{{0, node}: c.Now.Add(-ago)}
}

// lose makes the nodes dead members that a recovery has left behind.
func (c *testCluster) lose(nodes ...object.NodeID) {
	for _, node := range nodes {
		c.kill(node)
		c.Cluster.Node(node).DataDirID = membership.LostDataDirID
	}
}

func (c *testCluster) setState(node object.NodeID, state catalog.NodeState) {
	c.Cluster.Node(node).State = state
}

// elect gives a leader to each Raft group that has a majority.
func (c *testCluster) elect() {
	clear(c.Leaders)
	for i := range c.Cluster.RaftGroups {
		g := &c.Cluster.RaftGroups[i]
		var voters int
		var live []object.NodeID
		for _, r := range g.Replicas {
			// A replica that was canceled has never voted in this model.
			if r.State == catalog.ReplicaAdding || r.State == catalog.ReplicaRemoving && strings.Contains(g.Reason, "canceled") {
				continue
			}
			if voters++; c.Liveness[r.Node].Live {
				live = append(live, r.Node)
			}
		}
		if 2*len(live) > voters {
			c.Leaders[g.ID] = Leader{Node: live[max(slices.Index(live, g.PreferredLeader), 0)]}
		}
	}
}

// execute completes the operation of the i-th Raft group, if it has one that can complete.
func (c *testCluster) execute(i int) {
	g := &c.Cluster.RaftGroups[i]
	if !g.Busy() || c.Leaders[g.ID].Node == "" ||
		slices.ContainsFunc(g.Replicas, func(r catalog.Replica) bool { return r.State == catalog.ReplicaAdding && !c.Liveness[r.Node].Live }) {
		return
	}
	g.Epoch, g.Reason = g.Epoch+1, ""
	g.Replicas = slices.DeleteFunc(g.Replicas, func(r catalog.Replica) bool { return r.State == catalog.ReplicaRemoving })
	for i := range g.Replicas {
		g.Replicas[i].State = catalog.ReplicaActive
	}
	if split := g.Split; split != nil {
		for _, p := range split.Partitions {
			c.Partitions[p-1].RaftGroup = split.Child
		}
		g.Split = nil
		c.Cluster.RaftGroups = append(c.Cluster.RaftGroups, catalog.RaftGroup{ID: split.Child, Epoch: 1, Replicas: slices.Clone(g.Replicas)})
		slices.SortFunc(c.Cluster.RaftGroups, func(a, b catalog.RaftGroup) int { return cmp.Compare(a.ID, b.ID) })
	}
}

// splitPartitions fulfills the slot request, and halves the largest partition until there are enough.
func (c *testCluster) splitPartitions() {
	for len(c.Partitions) < c.Cluster.Settings.Partitions {
		slots := make([][]object.HashSlot, len(c.Partitions))
		for i, s := range c.Slots {
			slots[s.Partition-1] = append(slots[s.Partition-1], object.HashSlot(i))
		}
		largest := slices.MaxFunc(slots, func(a, b []object.HashSlot) int { return cmp.Compare(len(a), len(b)) })
		leaving, source := largest[len(largest)/2:], object.PartitionID(0)
		if r := c.Cluster.SlotRequest; r != nil && int(r.New) == len(c.Partitions)+1 {
			leaving, source = r.Slots, r.Source
		}
		if source == 0 {
			source = c.Slots[leaving[0]].Partition
		} else {
			c.Cluster.Dedicated = append(c.Cluster.Dedicated, c.Cluster.SlotRequest.New)
		}
		p := c.Partitions[source-1]
		p.ID = object.PartitionID(len(c.Partitions) + 1)
		c.Partitions = append(c.Partitions, p)
		for _, slot := range leaving {
			c.Slots[slot].Partition = p.ID
		}
	}
}

// summary returns one line for each started step, and for each step that is not running.
func summary(p Plan) string {
	var lines []string
	line := func(state string, s Step) {
		if s.RaftGroup != nil {
			state += fmt.Sprint(" ", *s.RaftGroup)
		}
		lines = append(lines, strings.TrimSuffix(fmt.Sprintf("%s: %s | %s | %s", state, s.Description, s.Reason, s.Detail), " | "))
	}
	for _, s := range p.Started {
		line("start", s)
	}
	for _, s := range p.Pending {
		if s.State != Running || s.Detail != "" {
			line(s.State, s)
		}
	}
	return strings.Join(lines, "\n")
}
