package main

import (
	"context"
	"fmt"
	"hash/fnv"
	"slices"

	"github.com/ssmr/ssmr/plugins/placement"
)

// rooms spreads placement groups over partitions by traffic.
type rooms struct {
	columns []string // the columns that identify a placement group
}

// Name returns the policy's name.
func (rooms) Name() string { return "rooms" }

// Version returns the policy's version.
func (rooms) Version() string { return "1.0" }

// Configure rejects tables that do not use placement groups.
func (rooms) Configure(options placement.Options, table placement.Table) (placement.Policy, error) {
	for name, value := range options {
		return nil, &placement.OptionError{Option: name, Value: value, Allowed: "the policy takes no options"}
	}
	if len(table.Group) == 0 {
		return nil, &placement.OptionError{Option: "placement.group", Allowed: "the columns that identify a placement group, for example 'room'"}
	}
	return rooms{columns: table.Group}, nil
}

// ReadColumns returns the columns that identify a placement group.
func (r rooms) ReadColumns(placement.Table) []string { return r.columns }

// Place puts a new placement group in the less busy of two partitions that are chosen by hashing its key. Always
// choosing the least busy partition would send all new groups there until their traffic showed up in the
// statistics.
func (r rooms) Place(_ context.Context, b *placement.Batch) ([]placement.Placement, error) {
	open := slices.DeleteFunc(slices.Clone(b.Partitions), func(p placement.Partition) bool { return p.Closed })
	placed := make([]placement.Placement, len(b.Objects))
	for i := range b.Objects {
		o := &b.Objects[i]
		switch {
		case o.Current != 0: // only Rebalance moves existing groups
			placed[i] = placement.Placement{Partition: o.Current, Reason: "already placed"}
		case len(open) == 0:
			placed[i] = placement.Placement{Partition: o.Home, Reason: "no partition is open: using the home partition"}
		default:
			placed[i] = lessBusyOfTwo(open, r.hash(b.Table, o))
		}
	}
	return placed, nil
}

func (r rooms) hash(t *placement.Table, o *placement.Object) uint64 {
	h := fnv.New64a()
	for _, name := range r.columns {
		if c := t.Column(name); c >= 0 && c < len(o.Values) {
			h.Write([]byte(o.Values[c].Text))
		}
		h.Write([]byte{0})
	}
	return h.Sum64()
}

// lessBusyOfTwo derives two candidate partitions from hash and returns the one with less traffic.
func lessBusyOfTwo(open []placement.Partition, hash uint64) placement.Placement {
	n := uint64(len(open))
	first, second := open[hash%n], open[hash/n%n]
	if second.CommandsPerSecond < first.CommandsPerSecond {
		first, second = second, first
	}
	if first.ID == second.ID {
		return placement.Placement{Partition: first.ID, Reason: "hash of the group key"}
	}
	return placement.Placement{Partition: first.ID, Reason: fmt.Sprintf("no busier than partition %d", second.ID)}
}

// imbalanceTolerance is the difference in load that two partitions may have before a group is moved between them,
// as a fraction of the mean partition load.
const imbalanceTolerance = 0.2

// maxMoves limits the work of one call, which may list thousands of groups.
const maxMoves = 256

// Rebalance repeatedly moves a placement group to the least busy partition, preferring groups from the busiest
// partition. It never moves a group whose traffic exceeds half of the load gap between source and destination,
// because the destination would become the busier of the two. A very busy group therefore stays in place while the
// other groups leave its partition.
func (rooms) Rebalance(_ context.Context, b *placement.Balance) ([]placement.Move, error) {
	s := rebalancePlan{Balance: b, load: make(map[uint32]float64), moved: make(map[int]bool)}
	for _, p := range b.Partitions {
		s.load[p.ID] = p.CommandsPerSecond
		s.minGap += imbalanceTolerance * p.CommandsPerSecond / float64(len(b.Partitions))
	}
	var moves []placement.Move
	for len(moves) < maxMoves {
		to := s.leastBusy()
		i := s.nextGroup(to)
		if i < 0 {
			break
		}
		from, rate := b.Groups[i].Partition, b.Groups[i].CommandsPerSecond
		moves = append(moves, placement.Move{Group: i, Partition: to,
			Reason: fmt.Sprintf("partition %d had %.0f commands per second, this one %.0f", from, s.load[from], s.load[to])})
		s.moved[i] = true
		s.load[from] -= rate
		s.load[to] += rate
	}
	return moves, nil
}

// rebalancePlan tracks the load that each partition would have after the moves chosen so far.
type rebalancePlan struct {
	*placement.Balance
	load   map[uint32]float64 // commands per second, by partition
	minGap float64            // smallest load difference that justifies a move
	moved  map[int]bool       // indexes of the groups already moved
}

// leastBusy returns the open partition with the lowest load, or 0 if none is open.
func (s *rebalancePlan) leastBusy() (id uint32) {
	for _, p := range s.Partitions {
		if !p.Closed && (id == 0 || s.load[p.ID] < s.load[id]) {
			id = p.ID
		}
	}
	return id
}

// nextGroup returns the index of the next group to move to the given partition, or -1 if no group should move.
func (s *rebalancePlan) nextGroup(to uint32) int {
	best := -1
	for i, g := range s.Groups {
		between := s.load[g.Partition] - s.load[to]
		switch {
		case to == 0, s.moved[i], g.Pinned, g.InCooldown, g.CommandsPerSecond == 0, between <= s.minGap, g.CommandsPerSecond > between/2:
		case best < 0 || s.load[g.Partition] > s.load[s.Groups[best].Partition]:
			best = i
		}
	}
	return best
}
