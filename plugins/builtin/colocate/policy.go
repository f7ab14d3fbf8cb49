package colocate

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"time"

	"github.com/ssmr/ssmr/plugins/placement"
)

// Name is the name by which tables select the policy.
const Name = "colocate"

// minSamples is the number of samples below which the policy makes no plan.
const minSamples = 200

// Policy is the placement policy. Use New to create one.
type Policy struct {
	// loadImbalance and sizeImbalance are the fractions by which a partition may exceed the mean.
	loadImbalance, sizeImbalance float64
	// minGain is the smallest reduction of the mean transaction cost that justifies any move.
	minGain float64
}

// New returns the policy with its default options.
func New() Policy { return Policy{loadImbalance: 0.10, sizeImbalance: 0.25, minGain: 0.02} }

// Name returns the policy's name.
func (Policy) Name() string { return Name }

// Version returns the policy's version.
func (Policy) Version() string { return "1" }

// Configure accepts tables with placement groups. All options are percentages.
func (p Policy) Configure(options placement.Options, t placement.Table) (placement.Policy, error) {
	if len(t.Group) == 0 {
		return nil, &placement.OptionError{Option: "placement.group", Allowed: "policy colocate moves only placement groups, so name their columns"}
	}
	fields := map[string]*float64{
		"colocate.load_imbalance": &p.loadImbalance, "colocate.size_imbalance": &p.sizeImbalance, "colocate.min_gain": &p.minGain,
	}
	for _, name := range slices.Sorted(maps.Keys(options)) {
		field := fields[name]
		if field == nil {
			return nil, &placement.OptionError{Option: name, Value: options[name],
				Allowed: "known options are colocate.load_imbalance, colocate.size_imbalance, colocate.min_gain"}
		}
		percent, err := strconv.ParseFloat(options[name], 64)
		if err != nil || !(percent >= 1 && percent <= 100) {
			return nil, &placement.OptionError{Option: name, Value: options[name], Allowed: "a percentage from 1 to 100"}
		}
		*field = percent / 100
	}
	return p, nil
}

// StaticColumns makes the placement static, so that a group needs no directory entry until it moves.
func (Policy) StaticColumns(placement.Table) ([]string, bool) { return nil, true }

// ReadColumns returns no columns, because the policy needs no values.
func (Policy) ReadColumns(placement.Table) []string { return nil }

// Place chooses each group's home. The server calls it only if the table's requirements rule out static placement.
func (Policy) Place(_ context.Context, b *placement.Batch) ([]placement.Placement, error) {
	out := make([]placement.Placement, len(b.Objects))
	for i, o := range b.Objects {
		out[i] = placement.Placement{Partition: o.Home, Reason: "hash of the key"}
	}
	return out, nil
}

// DefaultBudget returns the limits for tables that set none.
func (Policy) DefaultBudget() placement.Budget {
	return placement.Budget{MovesPerSecond: placement.DefaultMovesPerSecond, BytesPerSecond: 16 << 20, Cooldown: time.Minute}
}

// Rebalance returns the moves of the best plan if that plan wins on held-out samples. It always sets b.Status.
func (p Policy) Rebalance(ctx context.Context, b *placement.Balance) ([]placement.Move, error) {
	if openRaftGroups(b.Partitions) < 2 {
		b.Status = "No moves: the open partitions are in one Raft group, so their transactions already commit with one log entry."
		return nil, nil
	}
	if len(b.Samples) < minSamples {
		b.Status = fmt.Sprintf("No moves: a plan needs %d sampled transactions, and there are %d.", minSamples, len(b.Samples))
		return nil, nil
	}
	pr := newProblem(b, p)
	var best *evaluation
	for _, keepCurrent := range []bool{true, false} {
		if err := ctx.Err(); err != nil {
			return nil, err
		}
		assigned := pr.partition(keepCurrent)
		if !pr.withinLimits(assigned) {
			continue
		}
		if e := pr.evaluate(assigned); best == nil || e.surplus(p.minGain) > best.surplus(p.minGain) {
			best = e
		}
	}
	if best == nil || best.moves == 0 {
		b.Status = fmt.Sprintf("No moves: %.0f %% of the held-out samples use one partition, and no move within the balance limits improves that.%s",
			100*pr.evaluate(pr.current).singleBefore, pr.describeFixed())
		return nil, nil
	}
	if best.surplus(p.minGain) < 0 {
		b.Status = fmt.Sprintf("No moves: %.0f %% of the held-out samples use one partition. The best plan gains %.1f points with %d moves, but needs %.1f.%s",
			100*best.singleBefore, 100*best.gain, best.moves, 100*best.requiredGain(p.minGain), pr.describeFixed())
		return nil, nil
	}
	b.Status = fmt.Sprintf("Moving %d groups gains %.1f points: %.0f %% of the held-out samples then use one partition, instead of %.0f %%.",
		best.moves, 100*best.gain, 100*best.singleAfter, 100*best.singleBefore)
	return pr.moves(best.assigned), nil
}

// openRaftGroups counts the Raft groups that have an open partition.
func openRaftGroups(partitions []placement.Partition) int {
	seen := make(map[uint32]bool)
	for _, p := range partitions {
		if !p.Closed {
			seen[p.RaftGroup] = true
		}
	}
	return len(seen)
}
