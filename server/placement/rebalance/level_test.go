package rebalance

import (
	"cmp"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/format"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/planner/sysviews/status"
)

// hashedCluster is a fakeCluster whose people and teams have the policy hash. Node n leads only partition n.
type hashedCluster struct {
	*fakeCluster
	random *rand.Rand
	loads  map[object.ID]float64
}

func startHashed(t *testing.T, nodes int) *hashedCluster {
	c := &hashedCluster{random: rand.New(rand.NewPCG(1, 0)), loads: make(map[object.ID]float64)}
	c.fakeCluster, _ = start(t, 0)
	c.do(func() {
		c.alter(func(t *catalog.Table) { t.Placement.Policy = "hash" })
		c.snap.Cluster = catalog.Cluster{Version: format.Version}
		for i := range nodes {
			g := catalog.RaftGroup{ID: object.RaftGroupID(i), PreferredLeader: object.NodeID(fmt.Sprint("n", i+1))}
			c.snap.Cluster.RaftGroups = append(c.snap.Cluster.RaftGroups, g)
			c.snap.Partitions = append(c.snap.Partitions, catalog.Partition{ID: object.PartitionID(i + 1), RaftGroup: g.ID})
			c.snap.Slots = append(c.snap.Slots, object.Location{Partition: object.PartitionID(i + 1)})
		}
	}, 0)
	return c
}

func (c *hashedCluster) add(name object.TableID, key int, p object.PartitionID, load float64) {
	id := idOf(name, key)
	c.where[id], c.loads[id] = p, load
}

// run lets time pass, in which each rate is off by up to 20%. It returns the number of moves.
func (c *hashedCluster) run(d time.Duration) int {
	before := len(c.movedAt)
	for range d / interval {
		c.do(func() {
			c.busy = nil
			for _, id := range slices.Sorted(maps.Keys(c.loads)) {
				c.busy = append(c.busy, status.PlacementGroup{ID: id, CommandsPerSecond: c.loads[id] * (0.8 + 0.4*c.random.Float64())})
			}
		}, interval)
	}
	return len(c.movedAt) - before
}

func (c *hashedCluster) nodeLoads() []float64 {
	loads := make([]float64, len(c.snap.Partitions))
	for _, id := range slices.Sorted(maps.Keys(c.loads)) {
		loads[c.where[id]-1] += c.loads[id]
	}
	return loads
}

func (c *hashedCluster) busiest() float64 { return slices.Max(c.nodeLoads()) }

func (c *hashedCluster) sumOfSquares() (sum float64) {
	for _, load := range c.nodeLoads() {
		sum += load * load
	}
	return sum
}

func TestLevelingEvensOutNodesAndStops(t *testing.T) {
	for name, test := range map[string]struct {
		tenants, maxMoves int
		load              func(i int) float64
		want              float64 // on the busiest of twelve nodes
	}{
		"equal":     {40, 12, func(int) float64 { return 100 }, 400},
		"one giant": {200, 32, func(i int) float64 { return 10000 / float64(i+1) }, 11000}, // the mean is 4,900
		"unequal":   {100, 40, func(i int) float64 { return 10000 / float64(i+5) }, 3200},  // the mean is 2,620
	} {
		synctest.Test(t, func(t *testing.T) {
			c := startHashed(t, 12)
			for i := range test.tenants {
				c.add(peopleGroups, i, object.PartitionID(1+c.random.IntN(12)), test.load(i))
			}
			before, moves := c.busiest(), c.run(15*time.Minute)
			t.Logf("%s: %d moves take the busiest node from %.0f to %.0f", name, moves, before, c.busiest())
			if c.busiest() > test.want || moves > test.maxMoves {
				t.Errorf("%s: want at most %.0f after %d moves", name, test.want, test.maxMoves)
			}
			// Noise may reveal a tenant that is just worth moving, but must not cause a useless move.
			for range 60 {
				before := c.sumOfSquares()
				if later := c.run(time.Minute); later > 0 && c.sumOfSquares() >= before {
					t.Errorf("%s: noise caused %d useless moves", name, later)
				}
			}
		})
	}
}

func TestLevelingNeedsReason(t *testing.T) {
	for name, test := range map[string]struct {
		change func(*catalog.Snapshot)
		load   float64
		length time.Duration
		want   int
	}{
		"imbalance":  {want: 2},
		"light load": {load: 15},
		"burst":      {length: 45 * time.Second},
		"turned off": {change: func(s *catalog.Snapshot) { s.Cluster.Settings.NoAutoBalance = true }},
		"paused":     {change: func(s *catalog.Snapshot) { s.Cluster.Settings.AllocatorPaused = true }},
		"splitting":  {change: func(s *catalog.Snapshot) { s.Cluster.RaftGroups[0].Split = new(catalog.RaftGroupSplit) }},
		"closed":     {change: func(s *catalog.Snapshot) { s.Partitions[1].Closed = true }},
		"required":   {change: func(s *catalog.Snapshot) { s.Groups.Get(peopleGroups).Rules.Require = map[string]string{"disk": "ssd"} }},
		"reserved":   {change: func(s *catalog.Snapshot) { s.Cluster.GroupPins = []catalog.NodePin{{Node: "n2"}} }},
		"database": {change: func(s *catalog.Snapshot) {
			s.Cluster.Weights.Databases = map[object.HashSlot]catalog.Usage{1: {Load: 400}}
		}},
	} {
		synctest.Test(t, func(t *testing.T) {
			c := startHashed(t, 2)
			if test.change != nil {
				c.do(func() { test.change(c.snap) }, 0)
			}
			for i := range 4 {
				c.add(peopleGroups, i, 1, cmp.Or(test.load, 100))
			}
			moves := c.run(cmp.Or(test.length, 3*time.Minute))
			for id := range c.loads {
				c.loads[id] = 1
			}
			if moves += c.run(3 * time.Minute); moves != test.want {
				t.Errorf("%s: got %d moves, want %d", name, moves, test.want)
			}
		})
	}
}

func TestLevelingKeepsEqualKeysTogether(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startHashed(t, 2)
		for key := range 2 {
			c.add(peopleGroups, key, 1, 100)
			c.add(teamGroups, key, 1, 20)
		}
		if moves := c.run(3 * time.Minute); moves != 2 || c.busiest() != 120 || c.where[idOf(peopleGroups, 0)] != c.where[idOf(teamGroups, 0)] {
			t.Errorf("after %d moves, the locations are %v", moves, c.where)
		}
	})
}
