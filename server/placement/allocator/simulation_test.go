package allocator

import (
	"encoding/json"
	"flag"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/format"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/testhooks/effort"
)

var histories = flag.Int("histories", effort.Pick(10, 40), "number of random histories to simulate; each one's number is its seed")

// simulation runs the allocator against a testCluster, and checks each plan.
type simulation struct {
	*testCluster
	t       *testing.T
	started map[string]int
	rounds  int
	slowest time.Duration   // the longest call to Decide
	usage   catalog.Weights // the actual size and load
	// extra is the usage of single partitions, in addition to their share of usage.Spread.
	extra  map[object.PartitionID]catalog.Usage
	window usageWindow
}

func newSimulation(t *testing.T, c *testCluster) *simulation {
	usage := catalog.Weights{Spread: c.Cluster.Weights.Spread, Databases: make(map[object.HashSlot]catalog.Usage)}
	c.Cluster.Version = format.Version
	return &simulation{testCluster: c, t: t, started: make(map[string]int), usage: usage, extra: make(map[object.PartitionID]catalog.Usage)}
}

// overload gives the spread tables enough load for any number of nodes.
func (c *testCluster) overload() *testCluster {
	c.Cluster.Weights.Spread.Load = 1e6
	return c
}

// round lets a minute pass. Each operation completes if completes returns true.
func (s *simulation) round(completes func() bool) Plan {
	s.Now, s.rounds = s.Now.Add(time.Minute), s.rounds+1
	s.elect()
	s.measure()
	s.updateGroupPins()
	began := time.Now()
	plan := Decide(s.State)
	s.slowest = max(s.slowest, time.Since(began))
	s.checkPlan(plan)
	for _, step := range plan.Started {
		s.started[step.Action]++
	}
	s.Cluster = plan.Next
	for i := range len(s.Cluster.RaftGroups) {
		if completes() {
			s.execute(i)
		}
	}
	s.splitPartitions()
	return plan
}

func (s *simulation) checkPlan(plan Plan) {
	fail := func(format string, args ...any) {
		s.t.Fatalf("%s in plan:\n%s", fmt.Sprintf(format, args...), summary(plan))
	}
	before, after := newLayout(s.State), newLayout(State{Cluster: plan.Next, Partitions: s.Partitions})
	moves := 0
	for i, g := range after.groups {
		old := before.groups[i]
		if slices.Equal(g.Replicas, old.Replicas) && (g.Split == nil) == (old.Split == nil) {
			continue
		}
		if g.Epoch <= old.Epoch || old.leader.Node == "" || old.Split != nil || g.Split != nil && old.Busy() {
			fail("Raft group %d must not change", g.ID)
		}
		if g.Split != nil && (len(g.Split.Partitions) == 0 || len(g.Split.Partitions) >= len(g.partitions)) {
			fail("the split of Raft group %d has an empty part", g.ID)
		}
		if len(after.members(g)) < min(len(before.replicasIn(old, catalog.ReplicaActive)), plan.Next.Settings.ReplicationFactor) {
			fail("Raft group %d shrinks", g.ID)
		}
		if len(g.Replicas) > len(old.Replicas) {
			moves++
		}
		for _, r := range g.Replicas[len(old.Replicas):] {
			if n := before.byName[r.Node]; !n.available() || n.diskFull || !g.allows(n) || old.Replica(r.Node) != nil || r.ID <= s.Cluster.LastReplicaID {
				fail("Raft group %d must not get replica %+v", g.ID, r)
			}
		}
	}
	if moves > plan.Next.Settings.MaxReplicaMoves {
		fail("%d moves start", moves)
	}
}

// converge runs until the allocator has been still for longer than all of its delays. Those rounds are not counted.
func (s *simulation) converge() Plan {
	const stillRounds, maxRounds = 15, 5000
	var plan Plan
	for still, limit := 0, s.rounds+maxRounds; still < stillRounds; still++ {
		if plan = s.round(func() bool { return true }); len(plan.Started) > 0 {
			still = -1
		}
		if s.rounds > limit {
			s.t.Fatalf("no convergence; the last plan is:\n%s", summary(plan))
		}
	}
	s.rounds -= stillRounds
	return plan
}

// spread describes the balance of a layout. The shares are multiples of the mean.
type spread struct {
	minReplicas, maxReplicas int
	maxStored, maxLed        float64 // maxStored is relative to the node's zone
	idleLeaders              int
}

func (c *testCluster) spread() spread {
	l := newLayout(c.State)
	replicas, stored, led := make(map[*node]int), make(map[string]int), 0
	for _, g := range l.groups {
		for _, n := range l.members(g) {
			replicas[n]++
			stored[n.zone] += g.weight
		}
		if n := l.byName[g.PreferredLeader]; n != nil {
			n.led, led = n.led+g.weight, led+g.weight
		}
	}
	s := spread{minReplicas: len(l.groups)}
	for _, n := range l.nodes {
		s.minReplicas, s.maxReplicas = min(s.minReplicas, replicas[n]), max(s.maxReplicas, replicas[n])
		s.maxStored = max(s.maxStored, float64(n.stored*l.count(func(m *node) bool { return m.zone == n.zone }))/float64(stored[n.zone]))
		s.maxLed = max(s.maxLed, float64(n.led*len(l.nodes))/float64(led))
		if n.led == 0 {
			s.idleLeaders++
		}
	}
	return s
}

// nodesInZones returns the nodes with the numbers from first to last, which take three zones in turn.
func nodesInZones(first, last int) (nodes string) {
	for i := first; i <= last; i++ {
		nodes += fmt.Sprintf(" n%03d/r/%d", i, i%3)
	}
	return nodes
}

func (s *simulation) checkBalance(maxLed float64, maxGroupsPerNode int) {
	s.t.Helper()
	nodes, got := len(s.Cluster.Members()), s.spread()
	record, _ := json.Marshal(s.Cluster)
	s.t.Logf("%d nodes: %d partitions, %d Raft groups, %+v, %d rounds, steps %v, slowest decision %s, record %d bytes",
		nodes, len(s.Partitions), len(s.Cluster.RaftGroups), got, s.rounds, s.started, s.slowest, len(record))
	if got.maxLed > maxLed || got.maxStored > 1.5 || got.idleLeaders > nodes/30 || len(s.Cluster.RaftGroups) > maxGroupsPerNode*nodes {
		s.t.Errorf("%d nodes have %d Raft groups and the spread %+v", nodes, len(s.Cluster.RaftGroups), got)
	}
	l := newLayout(s.State)
	for _, g := range l.groups {
		members := l.members(g)
		if len(members) != 3 || members[0].zone == members[1].zone || members[0].zone == members[2].zone || members[1].zone == members[2].zone {
			s.t.Errorf("Raft group %d is on %v", g.ID, g.Nodes())
		}
	}
}

func TestInitialLayoutIsStable(t *testing.T) {
	for nodes, want := range map[int][2]int{1: {4, 1}, 2: {4, 1}, 3: {4, 1}, 4: {4, 4}, 5: {8, 5}, 6: {16, 6}, 7: {16, 7}, 12: {32, 12}, 30: {128, 30}} {
		c := newTestCluster(nodesInZones(1, nodes)).found(0, 0)
		if nodes > 3 { // fewer nodes start with one Raft group, which load splits
			c.overload()
		}
		s := newSimulation(t, c)
		if got := [2]int{len(s.Partitions), len(s.Cluster.RaftGroups)}; got != want {
			t.Errorf("%d nodes get %v partitions and Raft groups, want %v", nodes, got, want)
		}
		s.converge()
		if nodes > 3 {
			s.checkBalance(1.5, 1)
		}
		if delete(s.started, MoveLeader); len(s.started) > 0 {
			t.Errorf("%d nodes need the steps %v", nodes, s.started)
		}
	}
}

func TestGrowOneNodeAtATimeAndShrink(t *testing.T) {
	s := newSimulation(t, newTestCluster(nodesInZones(1, 1)).found(0, 0).overload())
	const largest = 16
	for n := 2; n <= largest; n++ {
		s.join(nodesInZones(n, n))
		if s.converge(); n > 3 {
			s.checkBalance(1.6, 2)
		}
	}
	clear(s.started)
	for n := largest; n > 3; n-- {
		name := object.NodeID(fmt.Sprintf("n%03d", n))
		s.setState(name, catalog.NodeDecommissioning)
		if s.converge(); s.Cluster.Node(name).State != catalog.NodeRemoved {
			t.Fatalf("node %s was not removed", name)
		}
	}
	if s.started[SplitRaftGroup]+s.started[AddPartitions] > 0 {
		t.Errorf("a shrinking cluster took the steps %v", s.started)
	}
}

// Partitions are unequal if an operator has chosen a number that is not a multiple of the old one.
func TestGrowFromUnequalPartitions(t *testing.T) {
	for _, partitions := range []int{5, 6, 7, 12} {
		for nodes := 4; nodes <= 12; nodes++ {
			s := newSimulation(t, newTestCluster(nodesInZones(1, 3)).found(0, 0).overload())
			s.Cluster.Settings.Partitions = partitions
			s.splitPartitions()
			s.join(nodesInZones(4, nodes))
			if s.converge(); s.spread().maxLed > maxLeaderShare+0.01 {
				t.Errorf("%d nodes, from %d to %d partitions: %+v", nodes, partitions, len(s.Partitions), s.spread())
			}
		}
	}
}

func TestRestartsChangeNothing(t *testing.T) {
	s := newSimulation(t, newTestCluster(nodesInZones(1, 8)).found(0, 0).overload())
	s.converge()
	clear(s.started)
	for _, name := range s.Cluster.Members() {
		s.silence(name, 0)
		s.round(func() bool { return true })
		s.Liveness[name] = Liveness{true, s.Now}
	}
	if s.converge(); len(s.started) > 0 {
		t.Errorf("a rolling restart caused the steps %v", s.started)
	}
}

// TestHundredNodes logs the numbers in docs/concepts/scaling-limits.md.
func TestHundredNodes(t *testing.T) {
	if testing.Short() {
		t.Skip("computes on one goroutine")
	}
	s := newSimulation(t, newTestCluster(nodesInZones(1, 3)).found(0, 0).overload())
	s.join(nodesInZones(4, 100))
	s.converge()
	s.checkBalance(1.6, 1)

	s = newSimulation(t, s.testCluster)
	s.kill("n050")
	s.setState("n050", catalog.NodeDecommissioning)
	s.converge()
	s.checkBalance(2, 2)
}

// TestRandomHistoriesConverge applies random events while operations are in flight. Then all nodes return, and the
// allocator must become still with every rule satisfied.
func TestRandomHistoriesConverge(t *testing.T) {
	for seed := range *histories {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			random := rand.New(rand.NewPCG(uint64(seed), 0))
			regions, joined := []string{"eu", "us", ""}, 0
			s := newSimulation(t, newTestCluster(""))
			join := func(region string) { joined++; s.join(fmt.Sprintf("n%d/%s/%d", joined, region, random.IntN(3))) }
			for range 1 + random.IntN(6) {
				join(regions[random.IntN(2)])
			}
			s.found(1+random.IntN(6), 0)
			s.usage.Spread.Load = []int64{0, 2500, 1e6}[seed%3]
			s.addDatabases(make([]catalog.Usage, 1+random.IntN(8))...)
			for range 100 {
				database := object.OID(random.IntN(len(s.Databases)))
				members := s.Cluster.Members()
				switch name := members[random.IntN(len(members))]; random.IntN(20) {
				case 0:
					join(regions[random.IntN(2)])
				case 1:
					s.silence(name, 0)
				case 2, 3, 4:
					s.Liveness[name] = Liveness{true, s.Now}
				case 5:
					s.setState(name, []catalog.NodeState{catalog.NodeActive, catalog.NodeDraining}[random.IntN(2)])
				case 6:
					if CheckDecommission(s.Cluster, s.Partitions, name) == nil {
						s.setState(name, catalog.NodeDecommissioning)
					}
				case 7:
					s.require(s.Partitions[random.IntN(len(s.Partitions))].ID, regions[random.IntN(3)])
				case 8:
					s.Cluster.Settings.ReplicationFactor = 3 + 2*random.IntN(2)
				case 9, 10:
					s.usage.Databases[s.Databases[database].Slot] = catalog.Usage{Bytes: random.Int64N(20 << 30), Load: random.Int64N(5000)}
				case 11:
					s.move(database, name)
				case 12:
					s.Cluster.Unpin(catalog.NodePin{Database: database})
				case 13:
					s.Cluster.Settings.RaftGroups = random.IntN(6)
				case 14, 15:
					s.extra[s.Partitions[random.IntN(len(s.Partitions))].ID] = catalog.Usage{Bytes: random.Int64N(20 << 30), Load: random.Int64N(5000)}
				case 16:
					s.Cluster.SetPin(tenantPin(random.IntN(4), name))
				case 17:
					s.Cluster.Unpin(tenantPin(random.IntN(4), name))
				}
				s.round(func() bool { return random.IntN(3) == 0 })
			}
			s.converge() // with the failures still present

			for name := range maps.Keys(s.Liveness) {
				if s.Liveness[name] = (Liveness{true, s.Now}); s.Cluster.Node(name).State == catalog.NodeDraining {
					s.setState(name, catalog.NodeActive)
				}
			}
			for _, region := range regions[:2] {
				for countFunc(s.Cluster.Nodes, func(n catalog.Node) bool { return n.State == catalog.NodeActive && n.Labels["region"] == region }) < 5 {
					join(region)
				}
			}
			if plan := s.converge(); len(plan.Pending) > 0 {
				t.Errorf("steps remain:\n%s", summary(plan))
			}
			s.checkPins()
			s.checkGroupPins()
			for _, p := range s.Partitions {
				g := s.Cluster.RaftGroup(p.RaftGroup)
				if len(g.Replicas) != s.Cluster.Settings.ReplicationFactor || len(s.Cluster.RaftGroups) > 1 && g.Replica(g.PreferredLeader) == nil {
					t.Errorf("partition %d is in %+v", p.ID, g)
				}
				for _, name := range g.Nodes() {
					if n := s.Cluster.Node(name); n.State != catalog.NodeActive || !n.Satisfies(p.Require) {
						t.Errorf("partition %d requires %v and is on %+v", p.ID, p.Require, n)
					}
				}
			}
		})
	}
}
