package dml

import (
	"context"
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/planner/execute/delegation"
	"github.com/ssmr/ssmr/planner/execute/routing"
	"github.com/ssmr/ssmr/planner/plans/plan"
)

// placementChoice is the partition that a placement policy chose for an object, and the reason.
type placementChoice struct {
	part   object.PartitionID // 0 if the policy has not been asked
	origin *catalog.PlacementOrigin
}

// assignPlaces assigns a location to the items that have none. The table's policy proposes a partition, and the
// oracle returns the authoritative location.
func (in *insertExecution) assignPlaces(ctx context.Context, count int, which func(*routing.Item) bool) error {
	ids, at := in.Pick(count, which)
	_, rejected, err := in.Assign(ctx, in.tx.OwnedTable(in.Table.ID), func(tries int) ([]catalog.LocationAssignment, []int, error) {
		for _, i := range at {
			if tries > 1 {
				in.chosen[in.Items[i].Rank] = placementChoice{}
			}
		}
		if err := in.choose(ctx, at); err != nil {
			return nil, nil, err
		}
		assignments := make([]catalog.LocationAssignment, len(ids))
		for n, i := range at {
			c := &in.chosen[in.Items[i].Rank]
			assignments[n] = catalog.LocationAssignment{ID: ids[n], Partition: c.part, Origin: *c.origin}
			if in.former != nil {
				assignments[n].PreviousID = in.former[in.Items[i].Rank].id
			}
		}
		return assignments, at, nil
	})
	in.Backoff.ShouldWait = in.Backoff.ShouldWait || rejected
	return err
}

// choose calls the placement policy for the items at the given indexes that have no choice yet.
func (in *insertExecution) choose(ctx context.Context, at []int) error {
	if in.chosen == nil {
		in.chosen = make([]placementChoice, len(in.Items))
	}
	request := routing.PlacementRequest{Table: in.Table, Hint: in.wr.Settings.Hint, Memory: &in.wr.Held}
	var ranks, same []int
	for _, i := range at {
		rank := in.Items[i].Rank
		if in.chosen[rank].part != 0 {
			continue
		}
		if in.Table.Grouped() {
			if in.groupFirstRow == nil {
				in.groupFirstRow = make(map[object.ID]int)
			}
			id := in.Table.DirectoryID(in.Items[i].ID)
			if first, known := in.groupFirstRow[id]; known && first != rank {
				same = append(same, rank, first)
				continue
			}
			in.groupFirstRow[id] = rank
		}
		home := in.Catalog.Home(in.Table, in.Items[i].ID).Partition
		if home == 0 {
			return routing.ErrNotFormed()
		}
		ranks = append(ranks, rank)
		request.Rows = append(request.Rows, in.newRows[rank].Values)
		request.Homes = append(request.Homes, home)
		if in.former != nil {
			request.Current, request.Bytes = append(request.Current, in.former[rank].part), append(request.Bytes, int64(len(in.newRows[rank].Row)))
		}
	}
	defer func() {
		for ; len(same) > 0; same = same[2:] {
			in.chosen[same[0]] = in.chosen[same[1]]
		}
	}()
	if len(ranks) == 0 {
		return nil
	}
	if in.wr.Settings.IsDelegated() { // a policy may depend on the client's node
		return delegation.ErrUnsuitable
	}
	places, err := routing.ChoosePlaces(ctx, in.svc.deps.Catalog.Catalog, in.svc.deps.Policies.Place, request)
	if err != nil {
		return err
	}
	if places.Notice != "" {
		in.notice = places.Notice
	}
	origins := make([]catalog.PlacementOrigin, len(ranks))
	for n, rank := range ranks {
		origins[n] = places.Origin(in.wr.Settings.User(), n)
		in.chosen[rank] = placementChoice{places.Partitions[n], &origins[n]}
	}
	return nil
}

// rememberOrigins stores the reason for each placement in the transaction, in case the locations have to be
// assigned again.
func (in *insertExecution) rememberOrigins() {
	if in.wr.Tx == nil {
		return
	}
	for rank := range in.chosen {
		if c := &in.chosen[rank]; c.part != 0 {
			in.wr.Tx.ReadWriteSet().SetOrigin(in.newRows[rank].ID, c.origin)
		}
	}
}

// rejectClosedHome fails if a new object's home partition is closed to new objects. If no partition is closed, it
// returns without looking at the objects. With ON CONFLICT an object may already exist, so it is looked up and
// rejected only if it does not. Index entries are never rejected, because their rows already have a location.
func (w *writeOperation) rejectClosedHome(ctx context.Context) error {
	if w.Table.IndexEntries || !slices.ContainsFunc(w.Catalog.Partitions, func(p catalog.Partition) bool { return p.Closed }) {
		return nil
	}
	var at []*routing.Item
	var ids []object.ID
	for i := range w.Items {
		it := &w.Items[i]
		if it.Done || it.OwnWrite || it.From != plan.FromHome {
			continue
		}
		if p := w.Catalog.Partition(it.Partition); p != nil && p.Closed {
			at, ids = append(at, it), append(ids, it.ID)
		}
	}
	if len(at) == 0 {
		return nil
	}
	exist := map[object.ID]bool{}
	if w.cmd.Conflict != command.ConflictFails {
		var err error
		if exist, err = w.svc.deps.Scans.Existing(ctx, w.Stats, w.tx, w.Table, ids); err != nil {
			return err
		}
	}
	for _, it := range at {
		if exist[it.ID] {
			continue
		}
		if closed, err := w.IsClosed(ctx, it.Partition); err != nil {
			return err
		} else if closed {
			basis := "the key"
			if w.Table.Placement.IsAuto() {
				basis = "its database"
			}
			return command.ConstraintError(pgerror.ObjectNotInPrerequisiteState, w.Table, "", "partition %d accepts no objects, but is the home partition of a row of table %q",
				it.Partition, w.Table.Name).WithDetail("The row has the key (%s).", plan.KeyOrHex(w.Table, it.ID)).
				WithHint("The table's placement depends only on %s. Use ALTER PARTITION %d SET (accepting = true), or use ALTER TABLE to choose a placement that is not static.", basis, it.Partition)
		}
	}
	return nil
}
