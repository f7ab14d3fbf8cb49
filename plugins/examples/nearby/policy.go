package main

import (
	"context"
	"fmt"

	"github.com/ssmr/ssmr/plugins/placement"
)

const (
	// minShare is the fraction of a group's commands that must come from one region. It is well above one half, so that
	// a group which two regions use does not move back and forth.
	minShare = 0.75
	// minRate is the number of commands per second that must come from that region.
	minRate = 1
)

// nearby moves placement groups to the region of their clients.
type nearby struct{}

// Name returns the policy's name.
func (nearby) Name() string { return "nearby" }

// Version returns the policy's version.
func (nearby) Version() string { return "1.0" }

// Configure rejects tables that do not use placement groups.
func (p nearby) Configure(options placement.Options, table placement.Table) (placement.Policy, error) {
	for name, value := range options {
		return nil, &placement.OptionError{Option: name, Value: value, Allowed: "the policy takes no options"}
	}
	if len(table.Group) == 0 {
		return nil, &placement.OptionError{Option: "placement.group", Allowed: "the columns that identify a user"}
	}
	return p, nil
}

// ReadColumns returns no columns, because the policy needs no values.
func (nearby) ReadColumns(placement.Table) []string { return nil }

// Place puts a new group in its home partition, and leaves an existing one in place.
func (nearby) Place(_ context.Context, b *placement.Batch) ([]placement.Placement, error) {
	placed := make([]placement.Placement, len(b.Objects))
	for i, o := range b.Objects {
		placed[i] = placement.Placement{Partition: o.Home, Reason: "not used yet"}
		if o.Current != 0 {
			placed[i] = placement.Placement{Partition: o.Current, Reason: "already placed"}
		}
	}
	return placed, nil
}

// Rebalance moves each group that is mostly used from another region to the least busy partition of that region.
func (nearby) Rebalance(_ context.Context, b *placement.Balance) ([]placement.Move, error) {
	regionOf, load := make(map[uint32]string), make(map[uint32]float64)
	for _, p := range b.Partitions {
		regionOf[p.ID], load[p.ID] = p.Labels["region"], p.CommandsPerSecond
	}
	var moves []placement.Move
	stranded := 0
	for i, g := range b.Groups { // the busiest first
		region := mainRegion(&g)
		if region == "" || region == regionOf[g.Partition] || g.Pinned || g.InCooldown {
			continue
		}
		var to uint32
		for _, p := range b.Partitions {
			if !p.Closed && regionOf[p.ID] == region && (to == 0 || load[p.ID] < load[to]) {
				to = p.ID
			}
		}
		if to == 0 {
			stranded++
			continue
		}
		load[g.Partition] -= g.CommandsPerSecond
		load[to] += g.CommandsPerSecond
		moves = append(moves, placement.Move{Group: i, Partition: to,
			Reason: fmt.Sprintf("%.0f %% of its commands come from region %s", 100*g.Regions[region]/g.CommandsPerSecond, region)})
	}
	b.Status = fmt.Sprintf("Groups to move: %d. Groups whose region has no open partition: %d.", len(moves), stranded)
	return moves, nil
}

// mainRegion returns the region that sends most of a group's commands, or "" if no region sends enough.
func mainRegion(g *placement.Group) string {
	for region, rate := range g.Regions {
		if rate >= minRate && rate >= minShare*g.CommandsPerSecond {
			return region
		}
	}
	return ""
}
