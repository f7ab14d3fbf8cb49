package colocate

import (
	"context"
	"errors"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/ssmr/ssmr/plugins/placement"
)

// world is a cluster that executes every move at once.
type world struct {
	*testing.T
	placement.Balance
	policy Policy
	rnd    *rand.Rand
	// window is the number of samples that are kept.
	window int
}

// workload returns the placement groups of one transaction.
type workload func() []int

// newWorld spreads groups at random over partitions, which are dealt out to the Raft groups.
func newWorld(t *testing.T, groups, partitions, raftGroups int) *world {
	w := &world{T: t, policy: New(), rnd: rand.New(rand.NewPCG(1, 2)), window: 20_000}
	for i := range partitions {
		w.Partitions = append(w.Partitions, placement.Partition{ID: uint32(i + 1), RaftGroup: uint32(i % raftGroups)})
	}
	for range groups {
		w.Groups = append(w.Groups, placement.Group{Partition: uint32(1 + w.rnd.IntN(partitions)), Objects: 1, Bytes: 100})
	}
	return w
}

// friends generates a graph with communities of the given size, and returns transactions along its edges. One edge in
// twenty leaves its community, and some members have many more edges than others.
func (w *world) friends(size int) workload {
	members := w.rnd.Perm(len(w.Groups))
	var edges [][]int
	for i := range 4 * len(members) {
		a := i % len(members)
		b := a/size*size + int(float64(size)*w.rnd.Float64()*w.rnd.Float64())
		if w.rnd.IntN(20) == 0 {
			b = w.rnd.IntN(len(members))
		}
		if a != b {
			edges = append(edges, []int{members[a], members[b]})
		}
	}
	return func() []int { return edges[w.rnd.IntN(len(edges))] }
}

// random returns transactions between any two groups.
func (w *world) random() workload {
	return func() []int {
		a := w.rnd.IntN(len(w.Groups))
		return []int{a, (a + 1 + w.rnd.IntN(len(w.Groups)-1)) % len(w.Groups)}
	}
}

// round adds samples, executes the policy's moves and returns them.
func (w *world) round(next workload, samples int) []placement.Move {
	w.Helper()
	for range samples {
		w.Samples = append(w.Samples, placement.Sample{Groups: next(), Weight: 1})
	}
	w.Samples, w.Status = w.Samples[max(0, len(w.Samples)-w.window):], ""
	moves, err := w.policy.Rebalance(context.Background(), &w.Balance)
	if err != nil || w.Status == "" {
		w.Fatalf("status %q, error %v", w.Status, err)
	}
	w.Log(w.Status)
	for _, m := range moves {
		g := &w.Groups[m.Group]
		if g.Pinned || g.InCooldown || g.Partition == m.Partition || w.Partitions[m.Partition-1].Closed || m.Reason == "" {
			w.Fatalf("invalid move %+v of %+v", m, g)
		}
		g.Partition = m.Partition
	}
	return moves
}

// measure returns the fractions of new transactions that use one partition and one Raft group, and the load of the
// busiest partition relative to the mean.
func (w *world) measure(next workload) (onePartition, oneRaftGroup, skew float64) {
	const n = 20_000
	load, total := make([]float64, len(w.Partitions)), 0.0
	for range n {
		groups := next()
		first, partition, raftGroup := w.Partitions[w.Groups[groups[0]].Partition-1], 1.0, 1.0
		for _, g := range groups {
			p := w.Partitions[w.Groups[g].Partition-1]
			load[p.ID-1], total = load[p.ID-1]+1, total+1
			if p.ID != first.ID {
				partition = 0
			}
			if p.RaftGroup != first.RaftGroup {
				raftGroup = 0
			}
		}
		onePartition, oneRaftGroup = onePartition+partition/n, oneRaftGroup+raftGroup/n
	}
	return onePartition, oneRaftGroup, slices.Max(load) * float64(len(load)) / total
}

// converge runs ten rounds, and checks that the last four move nothing and that the result is good and balanced.
func (w *world) converge(next workload, want float64) {
	w.Helper()
	for round := range 10 {
		if moves := w.round(next, 5000); round >= 6 && len(moves) > 0 {
			w.Errorf("round %d still moves %d groups", round, len(moves))
		}
	}
	if single, _, skew := w.measure(next); single < want || skew > 1.1+0.01*float64(len(w.Partitions)) {
		w.Errorf("%.2f of the transactions use one partition, want %.2f; the busiest partition has %.2f of the mean load", single, want, skew)
	}
}

func TestConvergesAndFollowsAShift(t *testing.T) {
	w := newWorld(t, 2000, 4, 4)
	w.converge(w.friends(100), 0.9)
	w.converge(w.friends(250), 0.9)
}

// After a shift, the groups of the earlier workload must not make the partitions look balanced.
func TestBalancesTheNewestLoad(t *testing.T) {
	w := newWorld(t, 2000, 4, 4)
	for range 10_000 {
		w.Samples = append(w.Samples, placement.Sample{Groups: []int{1000 + w.rnd.IntN(1000)}, Weight: 8})
	}
	next := func() []int { // two communities, each of which has half of the new load
		first, a := 500*w.rnd.IntN(2), w.rnd.IntN(500)
		return []int{first + a, first + (a+1+w.rnd.IntN(499))%500}
	}
	w.policy.loadImbalance = 0.25
	moves := w.round(next, 10_000)
	if _, _, skew := w.measure(next); len(moves) == 0 || skew > 1.4 {
		t.Errorf("after %d moves, the busiest partition has %.2f of the mean load", len(moves), skew)
	}
}

func TestSeveralPartitionsPerRaftGroup(t *testing.T) {
	w := newWorld(t, 2000, 8, 2)
	next := w.friends(500) // too large for a partition
	for range 4 {
		w.round(next, 5000)
	}
	if single, oneRaftGroup, skew := w.measure(next); single < 0.5 || oneRaftGroup < 0.9 || skew > 1.2 {
		t.Errorf("one partition %.2f, one Raft group %.2f, skew %.2f", single, oneRaftGroup, skew)
	}
}

func TestWideTransactions(t *testing.T) {
	w := newWorld(t, 1200, 4, 4)
	w.converge(func() []int {
		groups, team := w.rnd.Perm(30)[:2+w.rnd.IntN(10)], w.rnd.IntN(40)
		for i := range groups {
			groups[i] += 30 * team
		}
		return groups
	}, 0.95)
}

// Four pairs fit in four partitions only if groups swap places.
func TestFewGroups(t *testing.T) {
	w := newWorld(t, 8, 4, 4)
	for i := range w.Groups {
		w.Groups[i].Partition = uint32(1 + i%4)
	}
	w.converge(func() []int { a := 2 * w.rnd.IntN(4); return []int{a, a + 1} }, 0.999)
}

func TestRandomWorkloadMovesNothing(t *testing.T) {
	for _, groups := range []int{100, 1000, 10_000} {
		w := newWorld(t, groups, 4, 4)
		for _, samples := range []int{200, 100, 100, 200, 400, 1000, 4000, 10_000} {
			if moves := w.round(w.random(), samples); len(moves) > 0 {
				t.Fatalf("%d of %d groups were moved after %d samples", len(moves), groups, len(w.Samples))
			}
		}
	}
}

// A pattern that has ended before the held-out samples causes no moves.
func TestPastPatternMovesNothing(t *testing.T) {
	w := newWorld(t, 1000, 4, 4)
	next := w.friends(50)
	for range 6000 {
		w.Samples = append(w.Samples, placement.Sample{Groups: next(), Weight: 1})
	}
	if moves := w.round(w.random(), 2000); len(moves) > 0 {
		t.Errorf("%d groups were moved", len(moves))
	}
}

func TestFixedGroupsAttractTheirPartners(t *testing.T) {
	w := newWorld(t, 400, 4, 4)
	for i := 0; i < len(w.Groups); i += 2 {
		g := &w.Groups[i]
		switch g.Partition = uint32(1 + i/2%4); i % 3 {
		case 0:
			g.Pinned = true
		case 1:
			g.InCooldown = true
		default:
			g.Objects = 0
		}
	}
	next := func() []int { a := 2 * w.rnd.IntN(200); return []int{a, a + 1} }
	for _, m := range w.round(next, 10_000) {
		if m.Group%2 == 0 || !strings.Contains(m.Reason, "1.00 partitions per transaction instead of 2.00") {
			t.Errorf("move %+v", m)
		}
	}
	if single, _, _ := w.measure(next); single < 0.999 {
		t.Errorf("%.3f of the transactions use one partition", single)
	}
	if w.round(next, 1); !strings.Contains(w.Status, "67 pinned") {
		t.Errorf("status %q", w.Status)
	}
}

func TestOtherPartitionsAttractGroups(t *testing.T) {
	w := newWorld(t, 100, 4, 4)
	for i := range 2000 {
		w.Samples = append(w.Samples, placement.Sample{Groups: []int{i % 100}, OtherPartitions: []uint32{uint32(1 + i%4)}, Weight: 3})
	}
	w.round(nil, 0)
	for i, g := range w.Groups {
		if g.Partition != uint32(1+i%4) {
			t.Errorf("group %d is in partition %d", i, g.Partition)
		}
	}
}

func TestSizeLimits(t *testing.T) {
	w := newWorld(t, 1000, 5, 5)
	bytes := func(partition uint32) (sum int64) {
		for _, g := range w.Groups {
			if g.Partition == partition {
				sum += g.Bytes
			}
		}
		return sum
	}
	for i := range w.Groups {
		w.Groups[i].Bytes = 1 << 20
	}
	w.policy.loadImbalance, w.policy.sizeImbalance = 1, 0.1
	w.Partitions[0].Capacity, w.Partitions[4].Closed = bytes(1), true
	limit := (1000<<20 - bytes(5)) / 4 * 11 / 10
	if moves := w.round(w.friends(200), 20_000); len(moves) == 0 {
		t.Fatal("nothing was moved")
	}
	if bytes(1) > w.Partitions[0].Capacity || max(bytes(2), bytes(3), bytes(4)) > limit {
		t.Errorf("sizes %d, %d, %d and %d; capacity %d, limit %d", bytes(1), bytes(2), bytes(3), bytes(4), w.Partitions[0].Capacity, limit)
	}
}

// If the budget allows only the first moves of each plan, the load stays balanced and the policy still converges.
func TestSmallBudget(t *testing.T) {
	w := newWorld(t, 1000, 4, 4)
	next := w.friends(50)
	for range 14 {
		before := slices.Clone(w.Groups)
		moves := w.round(next, 3000)
		for _, m := range moves[min(len(moves), 80):] {
			w.Groups[m.Group] = before[m.Group]
		}
		if _, _, skew := w.measure(next); skew > 1.2 {
			t.Errorf("the busiest partition has %.2f of the mean load", skew)
		}
	}
	if single, _, _ := w.measure(next); single < 0.85 {
		t.Errorf("%.2f of the transactions use one partition", single)
	}
}

func TestExplainsWhyNothingMoves(t *testing.T) {
	for _, c := range []struct {
		raftGroups, samples int
		want                string
	}{{1, 5000, "in one Raft group"}, {4, 199, "needs 200 sampled transactions, and there are 199"}} {
		w := newWorld(t, 100, 4, c.raftGroups)
		if moves := w.round(w.friends(10), c.samples); len(moves) > 0 || !strings.Contains(w.Status, c.want) {
			t.Errorf("%d moves, status %q", len(moves), w.Status)
		}
	}
}

func TestConfigure(t *testing.T) {
	grouped := placement.Table{Group: []string{"id"}}
	p, err := New().Configure(placement.Options{"colocate.load_imbalance": "50", "colocate.min_gain": "12.5"}, grouped)
	if want := (Policy{loadImbalance: 0.5, sizeImbalance: 0.25, minGain: 0.125}); err != nil || p != want {
		t.Errorf("got %+v, %v", p, err)
	}
	for _, options := range []placement.Options{{"colocate.min_gain": "0"}, {"colocate.min_gain": "NaN"}, {"colocate.size_imbalance": "x"}, {"colocate.other": "5"}} {
		if _, err := New().Configure(options, grouped); !errors.As(err, new(*placement.OptionError)) {
			t.Errorf("%v: got %v", options, err)
		}
	}
	if _, err := New().Configure(nil, placement.Table{}); err == nil {
		t.Error("a table without placement groups was accepted")
	}
}
