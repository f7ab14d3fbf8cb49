package allocator

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
)

// addDatabases creates one database for each usage. Their OIDs count from 0.
func (s *simulation) addDatabases(usages ...catalog.Usage) {
	for _, u := range usages {
		snap := &catalog.Snapshot{Cluster: *s.Cluster, Partitions: s.Partitions, Slots: s.Slots}
		oid, slot := object.OID(len(s.Databases)), snap.ChooseDatabaseSlot(nil, slices.Collect(maps.Keys(s.usage.Databases))...)
		s.Databases[oid], s.usage.Databases[slot] = Database{fmt.Sprint("database ", oid), slot}, u
	}
}

// measure adds a sample of the usage, in which each load is off by up to 10%.
func (s *simulation) measure() {
	noise := rand.New(rand.NewPCG(uint64(s.Now.Unix()), 0))
	sample := catalog.Weights{Spread: s.usage.Spread, NodeCapacity: s.usage.NodeCapacity, Databases: make(map[object.HashSlot]catalog.Usage)}
	for _, slot := range slices.Sorted(maps.Keys(s.usage.Databases)) {
		u := s.usage.Databases[slot]
		sample.Databases[slot] = catalog.Usage{Bytes: u.Bytes, Load: u.Load * (90 + noise.Int64N(21)) / 100}
	}
	sample.Partitions = make(map[object.PartitionID]catalog.Usage)
	for _, partitions := range partitionsByRaftGroup(s.State) {
		for _, p := range partitions {
			share := float64(p.slots) / object.NumHashSlots
			sample.Partitions[p.ID] = catalog.Usage{Bytes: int64(share * float64(s.usage.Spread.Bytes)), Load: int64(share * float64(s.usage.Spread.Load))}
		}
	}
	for _, id := range slices.Sorted(maps.Keys(s.extra)) {
		u := catalog.Usage{Bytes: s.extra[id].Bytes, Load: s.extra[id].Load * (90 + noise.Int64N(21)) / 100}
		sample.Partitions[id], sample.Spread = sample.Partitions[id].Plus(u), sample.Spread.Plus(u)
	}
	s.window.add(s.Now, sample)
	s.Samples = s.window.samples
}

func (c *testCluster) leaderOf(database object.OID) object.NodeID {
	return c.Leaders[c.Partitions[c.Slots[c.Databases[database].Slot].Partition-1].RaftGroup].Node
}

func (c *testCluster) databaseLeaders() int {
	leaders := make(map[object.NodeID]bool)
	for oid := range c.Databases {
		leaders[c.leaderOf(oid)] = true
	}
	return len(leaders)
}

func (c *testCluster) move(database object.OID, node object.NodeID) {
	c.Cluster.Unpin(catalog.NodePin{Database: database})
	c.Cluster.DatabasePins = append(c.Cluster.DatabasePins, catalog.NodePin{Database: database, Node: node, Moving: true})
}

func TestGrowthFollowsUsage(t *testing.T) {
	if testing.Short() {
		t.Skip("computes on one goroutine")
	}
	times := func(n int, u catalog.Usage) []catalog.Usage { return slices.Repeat([]catalog.Usage{u}, n) }
	busy, light, large := catalog.Usage{Load: 2000}, catalog.Usage{Load: 20}, catalog.Usage{Bytes: 20 << 30}
	for name, test := range map[string]struct {
		nodes, raftGroups int
		capacity          int64
		databases         []catalog.Usage
		spread            catalog.Usage
		want              [3]int // partitions, Raft groups, and nodes that lead a database
	}{
		"idle":                 {nodes: 6, databases: times(6, light), spread: light, want: [3]int{4, 1, 1}},
		"one busy database":    {nodes: 6, databases: append(times(5, light), busy), want: [3]int{4, 1, 1}},
		"two busy databases":   {nodes: 6, databases: times(2, busy), want: [3]int{4, 2, 2}},
		"six busy databases":   {nodes: 6, databases: times(6, busy), want: [3]int{6, 6, 6}},
		"six large databases":  {nodes: 6, databases: times(6, large), want: [3]int{6, 6, 6}},
		"twelve on twelve":     {nodes: 12, databases: times(12, busy), want: [3]int{12, 12, 12}},
		"many light databases": {nodes: 6, databases: times(80, light), want: [3]int{4, 2, 2}},
		"large on three":       {nodes: 3, databases: times(6, large), spread: large, want: [3]int{4, 1, 1}},
		"busy on three":        {nodes: 3, databases: times(6, busy), want: [3]int{4, 4, 3}},
		"spread on three":      {nodes: 3, spread: catalog.Usage{Load: 2500}, want: [3]int{8, 3, 0}},
		"fast nodes":           {nodes: 6, capacity: 50000, databases: times(6, busy), spread: busy, want: [3]int{4, 1, 1}},
		"slow nodes":           {nodes: 6, capacity: 400, spread: catalog.Usage{Load: 300}, want: [3]int{4, 2, 0}},
		"busy spread tables":   {nodes: 6, spread: catalog.Usage{Load: 1500}, want: [3]int{4, 2, 0}},
		"huge spread tables":   {nodes: 6, spread: catalog.Usage{Bytes: 1 << 60}, want: [3]int{16, 6, 0}},
		"requested":            {nodes: 6, raftGroups: 6, databases: times(4, light), want: [3]int{16, 6, 4}},
		"requested on three":   {nodes: 3, raftGroups: 3, want: [3]int{4, 3, 0}},
	} {
		t.Run(name, func(t *testing.T) {
			s := newSimulation(t, newTestCluster(nodesInZones(1, 3)).found(0, 0))
			s.addDatabases(test.databases...)
			s.usage.Spread, s.Cluster.Settings.RaftGroups = test.spread, test.raftGroups
			s.usage.NodeCapacity = test.capacity
			s.join(nodesInZones(4, test.nodes))
			plan := s.converge()
			if got := [3]int{len(s.Partitions), len(s.Cluster.RaftGroups), s.databaseLeaders()}; got != test.want || len(plan.Pending) > 0 {
				t.Errorf("got %v partitions, Raft groups and leaders, want %v\n%s", got, test.want, summary(plan))
			}
			clear(s.started)
			for range 10 {
				s.converge()
			}
			if len(s.started) > 0 {
				t.Errorf("noise caused the steps %v", s.started)
			}
		})
	}
}

func TestUnequalDatabasesGetSixLeaders(t *testing.T) {
	if testing.Short() {
		t.Skip("computes on one goroutine")
	}
	for seed := range uint64(*histories) {
		random, s := rand.New(rand.NewPCG(seed, 0)), newSimulation(t, newTestCluster("a b c").found(0, 0))
		for range 6 {
			s.addDatabases(catalog.Usage{Load: 1000 + random.Int64N(2000)})
		}
		s.join("d e f")
		if s.converge(); s.databaseLeaders() != 6 {
			t.Errorf("seed %d: %d nodes lead the databases %v", seed, s.databaseLeaders(), s.usage.Databases)
		}
	}
}

func TestBurstCausesNoSplit(t *testing.T) {
	s := newSimulation(t, newTestCluster("a b c d").found(4, 1))
	s.converge()
	s.usage.Spread.Load = 1e6
	for range windowSamples - 2 {
		s.round(func() bool { return true })
	}
	s.usage.Spread.Load = 0
	if s.converge(); len(s.started) > 0 {
		t.Errorf("a burst caused the steps %v", s.started)
	}
}

func TestUsageWindowRestartsAfterGap(t *testing.T) {
	const delay = 8 * time.Minute
	var w usageWindow
	now := time.Unix(1e9, 0)
	for range delay/time.Second + 1 {
		if now = now.Add(time.Second); w.due(now, delay) {
			w.add(now, catalog.Weights{})
		}
	}
	if len(w.samples) != windowSamples-1 {
		t.Errorf("got %d samples during the delay, want %d", len(w.samples), windowSamples-1)
	}
	if !w.due(now.Add(time.Hour), delay) || len(w.samples) > 0 {
		t.Errorf("%d samples remain after a gap", len(w.samples))
	}
}

func TestRepeatedMovesSplitOnce(t *testing.T) {
	const databases = 5
	for _, nodes := range []int{1, 3, 4, 6} {
		s := newSimulation(t, newTestCluster(nodesInZones(1, nodes)).found(4, 0))
		s.addDatabases(make([]catalog.Usage, databases)...)
		var first [2]int
		for turn := range nodes + 1 {
			for oid := range object.OID(databases) {
				s.move(oid, s.Cluster.Members()[(turn+int(oid))%nodes])
			}
			s.converge()
			s.checkPins()
			size := [2]int{len(s.Partitions), len(s.Cluster.RaftGroups)}
			if turn == 0 {
				first = size
			}
			if size != first || len(s.Cluster.DatabasePins) != databases || nodes == 1 && size != [2]int{4, 1} {
				t.Fatalf("%d nodes, turn %d: got %v partitions and Raft groups after %v, and the pins %v", nodes, turn, size, first, s.Cluster.DatabasePins)
			}
		}
	}
}

// checkPins fails unless each pinned database has arrived, or its partition's requirement excludes the node.
func (s *simulation) checkPins() {
	s.t.Helper()
	for _, pin := range s.Cluster.DatabasePins {
		home := s.Partitions[s.Slots[s.Databases[pin.Database].Slot].Partition-1]
		if leader := s.leaderOf(pin.Database); pin.Moving || leader != pin.Node && s.Cluster.Node(pin.Node).Satisfies(home.Require) {
			s.t.Errorf("node %s leads despite %+v", leader, pin)
		}
	}
}

func TestPinsAndLostNodes(t *testing.T) {
	for name, lose := range map[string]func(*testCluster){
		"dead":     func(c *testCluster) { c.kill("e") },
		"draining": func(c *testCluster) { c.setState("e", catalog.NodeDraining) },
	} {
		s := newSimulation(t, newTestCluster("a b c d e").found(1, 1))
		s.addDatabases(make([]catalog.Usage, 2)...)
		s.move(0, "e")
		s.converge()
		s.move(1, "e")
		lose(s.testCluster)
		if s.converge(); s.leaderOf(0) == "e" || s.Cluster.DatabasePin(0) == nil || s.Cluster.DatabasePin(1) != nil {
			t.Errorf("%s: node %s leads, and the pins are %v; want the pin suspended and the move canceled", name, s.leaderOf(0), s.Cluster.DatabasePins)
		}
		s.Liveness["e"] = Liveness{true, s.Now}
		s.setState("e", catalog.NodeActive)
		s.converge()
		s.checkPins()
		delete(s.Databases, 0)
		if s.converge(); len(s.Cluster.DatabasePins) > 0 || s.Cluster.RaftGroups[1].LeaderPinned {
			t.Errorf("%s: a dropped database is still pinned", name)
		}
	}
}

func TestMoveWaitsForDiskSpace(t *testing.T) {
	s := newSimulation(t, newTestCluster("a b c").found(0, 0))
	s.addDatabases(catalog.Usage{})
	s.join("d")
	s.fillDisk("d")
	s.move(0, "d")
	plan := s.converge()
	if len(plan.Pending) != 1 || plan.Pending[0].Detail != "the disk of node d is full" {
		t.Errorf("the plan is:\n%s\nwant only a move that waits for the disk", summary(plan))
	}
	s.DiskFull = nil
	s.converge()
	if leader := s.leaderOf(0); leader != "d" {
		t.Errorf("node %s leads the database after space was freed, want d", leader)
	}
}
