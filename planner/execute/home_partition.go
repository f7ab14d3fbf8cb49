package execute

import (
	"context"
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/planner/execute/routing"
	"github.com/ssmr/ssmr/planner/plan"
)

// home returns the partition that normally stores all objects in the given key ranges: the location of their
// placement group, or their static home. That partition knows whether it really has them all. home returns 0 if all
// partitions should be asked, because the objects have several homes or the cluster has only one partition.
//
// If a transaction reads only from the home partition, COMMIT validates the read there, and also checks that the
// partition is still the home.
func (sc *scanner) home(ctx context.Context, t *catalog.Table, o *plan.ResolvedKeys) object.PartitionID {
	if !sc.hasHome(o) {
		return 0
	}
	from := sc.snapshotOf(t)
	if from != nil && from.homeOnly && !sc.attempt.homeSnapshot {
		return from.parts[0] // the cache may have a newer location
	}
	var home object.PartitionID
	if t.Grouped() {
		home, _ = sc.e.x.router.LocatePlacementGroup(ctx, t, o.Spans[0].Start)
	} else {
		home = sc.e.x.deps.Catalog.Catalog().Home(t, o.Spans[0].Start).Partition
	}
	if from != nil && !slices.Contains(from.parts, home) {
		return 0 // the snapshot has only another partition, or is older than this one
	}
	return home
}

// hasHome reports whether the objects share a home partition and the cluster has more than one partition.
func (sc *scanner) hasHome(o *plan.ResolvedKeys) bool {
	return o.Home && len(sc.e.x.deps.Catalog.Catalog().Partitions) > 1
}

// scanHome returns a scan of the objects' home partition, if they share one. The scan falls back to all partitions
// if the home does not store all the objects.
func (sc *scanner) scanHome(t *catalog.Table, read command.Read, width int, order []command.SortKey, o *plan.ResolvedKeys) (*scanRows, error) {
	if !sc.hasHome(o) {
		parts, err := sc.readable(t)
		if err != nil {
			return nil, err
		}
		read.Layout = slices.Max(parts)
		return sc.scan(t, read, width, order, parts), nil
	}
	r := sc.scan(t, read, width, order, []object.PartitionID{0}) // atHome fills in the partition
	r.streams[0].read.Home = true
	r.home = func(ctx context.Context) (object.PartitionID, bool) {
		if t.Grouped() && sc.e.tx == nil && sc.snapshot == nil {
			return sc.e.x.router.LocatePlacementGroup(ctx, t, o.Spans[0].Start)
		}
		return sc.home(ctx, t, o), false
	}
	r.useAllPartitions = func() error {
		parts, err := sc.readable(t)
		if err == nil {
			all := read
			all.Layout = slices.Max(parts)
			r.streams = sc.scan(t, all, width, order, parts).streams
		}
		return err
	}
	return r, nil
}

// atHome reads the first chunk from the home partition, or prepares the fallback to all partitions.
func (r *scanRows) atHome(ctx context.Context) error {
	s := r.streams[0]
	part, nowhere := r.home(ctx)
	switch s.part = part; {
	case nowhere:
		r.streams = nil
		return nil
	case part == 0:
		return r.useAllPartitions()
	}
	r.stats.RecordHomeOnly(s.part)
	if r.tx != nil {
		if err := r.setView(ctx, s); err != nil {
			return err
		}
		r.reads = r.tx.readWriteSet.Reads()
	}
	chunk, err := r.checkedChunk(ctx, s)
	if err == nil && chunk.Rejection != nil && r.table.ID.HoldsCopies() && r.pinned == nil { // a write is committing
		if r.pinned, err = r.x.router.Snapshot(ctx, []object.PartitionID{s.part}); err == nil {
			r.unread.Store(1)
			chunk, err = r.chunk(ctx, s)
			r.pinned.Close()
			r.pinned = nil // a fallback to all partitions takes its own snapshot
		}
	}
	switch {
	case err != nil:
		return err
	case chunk.Rejection != nil && chunk.Rejection.Reason == command.WrongPartition:
		r.x.router.RefreshGroupLocation(ctx, r.table, s.read.Spans[0].Start)
		return r.useAllPartitions()
	}
	if err := r.setChunk(ctx, s, chunk); err != nil {
		return err
	}
	if err := r.note(ctx, s, chunk); err != nil || r.tx == nil || r.provisional {
		return err
	}
	r.reads = r.tx.readWriteSet.Reads()
	return r.finishBegin(ctx, []object.PartitionID{s.part})
}

// handleHomeRejection reports whether a request to the home partition was rejected because objects are elsewhere.
// If so, the next attempt goes to all partitions.
func (w *writeOperation) handleHomeRejection(ctx context.Context, rejection *command.Rejection) bool {
	if !w.cmd.Home || rejection.Reason != command.WrongPartition {
		return false
	}
	w.cmd.Home = false
	w.x.router.RefreshGroupLocation(ctx, w.Table, w.ranges.spans[0].Start)
	return true
}

// writeRanges executes a write over key ranges: in the home partition if that stores all the objects, and otherwise
// in all partitions.
func (w *writeOperation) writeRanges(ctx context.Context) error {
	if w.cmd.Home {
		batches := []routing.Batch{{Partition: w.ranges.home}}
		if err := w.transact(ctx, batches); err != nil || w.cmd.Home {
			return err
		}
		w.x.router.RefreshGroupLocation(ctx, w.Table, w.ranges.spans[0].Start)
	}
	return w.transact(ctx, w.allPartitionBatches())
}
