package allocator

import (
	"fmt"
	"slices"
	"testing"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
)

func tenantPin(tenant int, node object.NodeID) catalog.NodePin {
	return catalog.NodePin{Group: catalog.PinnedGroup(fmt.Sprint("tenant ", tenant)), Node: node, Moving: true}
}

// updateGroupPins models the oracle: rows arrive at once, and so do those of a withdrawn pin at their home.
func (c *testCluster) updateGroupPins() {
	c.Cluster.GroupPins = slices.DeleteFunc(c.Cluster.GroupPins, func(p catalog.NodePin) bool { return p.Node == "" })
	c.PinnedGroups = make(map[catalog.PinnedGroup]PlacementGroup)
	for i := range c.Cluster.GroupPins {
		pin := &c.Cluster.GroupPins[i]
		pin.Arrived = pin.Arrived || pin.AwaitsRows()
		node := c.Cluster.Node(pin.Node)
		c.PinnedGroups[pin.Group] = PlacementGroup{string(pin.Group), func(p *catalog.Partition) bool { return node.Satisfies(p.Require) }}
	}
}

// checkGroupPins fails unless each pinned placement group is alone in a Raft group that its node leads, and that node leads
// other Raft groups only if it must.
func (s *simulation) checkGroupPins() {
	s.t.Helper()
	l := newLayout(s.State)
	for _, pin := range s.Cluster.GroupPins {
		g, p := l.findPartition(func(p partition) bool { return p.ID == pin.Partition })
		if pin.Pending() || !p.dedicated || len(g.partitions) > 1 || g.leader.Node != pin.Node && g.allows(l.byName[pin.Node]) {
			s.t.Errorf("%+v is not fulfilled", pin)
		}
	}
	isFree := func(name object.NodeID) bool { return !s.Cluster.Reserves(name) }
	for _, g := range l.groups {
		if !g.LeaderPinned && !isFree(g.PreferredLeader) && slices.ContainsFunc(g.Nodes(), isFree) {
			s.t.Errorf("Raft group %d prefers the reserved node %s", g.ID, g.PreferredLeader)
		}
	}
}

func TestDedicatedPartitionsAreReused(t *testing.T) {
	for _, nodes := range []int{3, 6} {
		s := newSimulation(t, newTestCluster(nodesInZones(1, nodes)).found(0, 0))
		partitions, raftGroups := len(s.Partitions), len(s.Cluster.RaftGroups)
		for turn, node := range s.Cluster.Members() {
			pins := []catalog.NodePin{tenantPin(2*turn, node), tenantPin(2*turn+1, s.Cluster.Members()[0])}
			for _, pin := range pins {
				s.Cluster.SetPin(pin)
			}
			s.converge()
			s.checkGroupPins()
			if len(s.Cluster.GroupPins) != 2 || len(s.Partitions) != partitions+2 || len(s.Cluster.RaftGroups) != raftGroups+2 {
				t.Fatalf("%d nodes, turn %d: got %d partitions, %d Raft groups and the pins %v", nodes, turn, len(s.Partitions), len(s.Cluster.RaftGroups), s.Cluster.GroupPins)
			}
			for _, pin := range pins {
				s.Cluster.Unpin(pin)
			}
		}
		if s.converge(); nodes > 3 && s.spread().maxLed > 1.5 {
			t.Errorf("without pins, %d nodes have the spread %+v", nodes, s.spread())
		}
	}
}

func TestLeadersFollowTheLoadOfPartitions(t *testing.T) {
	s := newSimulation(t, newTestCluster("a b c").found(6, 6))
	s.converge()
	var busy []object.RaftGroupID
	for _, p := range s.Partitions {
		if s.Leaders[p.RaftGroup].Node == s.Leaders[1].Node {
			s.extra[p.ID], busy = catalog.Usage{Load: 2000}, append(busy, p.RaftGroup)
		}
	}
	s.converge()
	leaders := make(map[object.NodeID]bool)
	for _, g := range busy {
		leaders[s.Leaders[g].Node] = true
	}
	if len(busy) != 2 || len(leaders) != 2 {
		t.Errorf("the busy Raft groups %v have the leaders %v, want 2", busy, leaders)
	}
	clear(s.started)
	for range 10 {
		s.converge()
	}
	if len(s.started) > 0 {
		t.Errorf("noise caused the steps %v", s.started)
	}
	clear(s.extra)
	if s.converge(); len(s.Cluster.Weights.Partitions) > 0 {
		t.Errorf("idle partitions keep the weights %v", s.Cluster.Weights.Partitions)
	}
}
