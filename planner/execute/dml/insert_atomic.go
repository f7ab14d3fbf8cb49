package dml

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/testhooks/inject"
	"github.com/ssmr/ssmr/planner/execute/routing"
	"github.com/ssmr/ssmr/planner/plans/plan"
	"github.com/ssmr/ssmr/planner/plans/rule"
)

// AtomicCreator is an optional dependency that assigns locations to new objects and creates them atomically. This
// takes one round trip, whereas Directory.Assign followed by a write takes two. A single-row INSERT saves a third of its
// CPU time, and nearly half of its latency.
type AtomicCreator interface {
	// AssignAndCreate executes a transaction that creates objects without a location, and records the assignments
	// in the directory. If all votes are yes, it has committed, and version is the version of the new locations (0
	// if unknown). Otherwise it has no effect, now or later: an id may already have a location, or a partition may
	// not receive it. It returns ErrNoSharedLog if the two steps cannot be combined. Other errors are those of
	// Partitions.Transact.
	AssignAndCreate(ctx context.Context, assignments []catalog.LocationAssignment, t *command.Transaction) (version object.LocationVersion, votes []*command.Vote, err error)
}

// ErrNoSharedLog is returned by an AtomicCreator if the oracle and the partitions are not in the same Raft group.
var ErrNoSharedLog = errors.New("the partitions and the oracle do not share a Raft log")

// maxAtomicCreates limits the number of objects in one AssignAndCreate call.
const maxAtomicCreates = 1024

// tryAtomicCreate tries to place and create all objects of the statement in one step. If done is false, its only
// effect is that the placement policy may have been called.
func (in *insertExecution) tryAtomicCreate(ctx context.Context) (done bool, err error) {
	if in.svc.deps.AtomicCreator == nil {
		return false, nil
	}
	at, allNew := in.allUnlocated()
	if !allNew || !in.wr.Settings.Rules.Apply(rule.AtomicCreate) {
		return false, nil
	}
	if err := in.choose(ctx, at); err != nil {
		return false, err
	}
	assignments := make([]catalog.LocationAssignment, len(at))
	for _, i := range at {
		it := &in.Items[i]
		c := &in.chosen[it.Rank]
		it.Partition, it.From = c.part, plan.FromOracle
		assignments[i] = catalog.LocationAssignment{ID: it.ID, Partition: c.part, Origin: *c.origin}
	}
	batches, err := in.Batches(ctx, nil, len(in.Items))
	if err != nil {
		return false, err
	}
	parts, err := in.buildParts(ctx, batches)
	if err != nil {
		return false, err
	}
	version, votes, err := in.svc.deps.AtomicCreator.AssignAndCreate(ctx, assignments, &command.Transaction{Parts: parts})
	switch {
	case err == ErrNoSharedLog || err != nil && routing.NotExecuted(err) && ctx.Err() == nil:
		in.clearLocations()
		return false, nil
	case err != nil:
		return false, routing.WriteError(ctx, err)
	case len(votes) != len(batches):
		return false, fmt.Errorf("dml: got %d votes for %d parts", len(votes), len(batches))
	}
	if i := slices.IndexFunc(votes, func(v *command.Vote) bool { return v.Err != nil }); i >= 0 {
		return false, votes[i].Err
	}
	if slices.ContainsFunc(votes, func(v *command.Vote) bool { return !v.Yes() }) {
		in.clearLocations()
		return false, nil
	}
	for i := range in.Items {
		in.Items[i].Version = version
	}
	in.Stats.RecordRound(in.Table, in.Items, batches)
	return true, in.recordResults(ctx, batches, votes)
}

// allUnlocated returns the indexes of all items if none of them has a known location. It returns false if an item
// has one, or if there are more than maxAtomicCreates items. It does not consult the cache for a key that a sequence
// generated, unless the table has placement groups, in which case the key may belong to an existing group. Skipping
// the cache is safe because the oracle rejects the request if the key does have a location.
func (in *insertExecution) allUnlocated() (at []int, all bool) {
	if len(in.Items) > inject.Shrink(inject.RequestTargets, maxAtomicCreates, 4) {
		return nil, false
	}
	at = make([]int, len(in.Items))
	for i := range in.Items {
		it := &in.Items[i]
		if it.Done || it.Partition != 0 || it.NeedsConfirm {
			return nil, false
		}
		at[i] = i
		if in.newRows[it.Rank].Serial && !in.Table.Grouped() {
			continue
		}
		if l, ok := in.svc.deps.Directory.Lookup(it.ID); ok && l.Partition != 0 {
			return nil, false
		}
	}
	return at, true
}

// clearLocations discards the locations that were chosen for the items.
func (in *insertExecution) clearLocations() {
	for i := range in.Items {
		it := &in.Items[i]
		it.Partition, it.Version, it.From = 0, 0, 0
	}
}
