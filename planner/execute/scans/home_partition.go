package scans

import (
	"context"
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/planner/execute/routing"
	"github.com/ssmr/ssmr/planner/plans/plan"
	"github.com/ssmr/ssmr/planner/plans/rule"
)

// HomePartition returns the partition that normally stores all objects in the given key ranges: the location of their
// placement group, or their static home. That partition knows whether it really has them all. HomePartition returns 0 if all
// partitions should be asked, because the objects have several homes or the cluster has only one partition.
//
// If a transaction reads only from the home partition, COMMIT validates the read there, and also checks that the
// partition is still the home.
func (sc *Scanner) HomePartition(ctx context.Context, t *catalog.Table, o *plan.ResolvedKeys) object.PartitionID {
	if !sc.hasHome(t, o) {
		return 0
	}
	from := sc.SnapshotOf(t)
	if from != nil && from.HomeOnly && !sc.attempt.homeSnapshot {
		return from.Partitions[0] // the cache may have a newer location
	}
	if owner := from.OwnerOf(t); owner != 0 {
		return owner
	}
	var home object.PartitionID
	if t.Grouped() {
		home, _ = sc.svc.router.LocatePlacementGroup(ctx, t, o.Spans[0].Start)
	} else {
		home = sc.svc.deps.Catalog.Catalog().Home(t, o.Spans[0].Start).Partition
	}
	if from != nil && !slices.Contains(from.Partitions, home) {
		return 0 // the snapshot has only another partition, or is older than this one
	}
	return home
}

// hasHome reports whether the objects share a home partition and the table is spread over several partitions.
func (sc *Scanner) hasHome(t *catalog.Table, o *plan.ResolvedKeys) bool {
	if !o.Home || t.Placement.IsAuto() || len(sc.svc.deps.Catalog.Catalog().Partitions) <= 1 {
		return false
	}
	// Only one partition may be read for a copy, for a snapshot of that partition, or to confirm a colocated key.
	from := sc.SnapshotOf(t)
	required := t.ID.HoldsCopies() || t.InSchemaGroup() || from != nil && from.HomeOnly || o.ColocatedKey != 0
	return required || sc.Settings.Rules.Apply(rule.HomePartition)
}

// withinOneGroup reports whether ascending spans lie in one placement group, as the keys of a tenant's lookup join do.
func withinOneGroup(t *catalog.Table, spans []command.Span) bool {
	if len(spans) == 0 || t.Placement.Group.Columns == 0 {
		return false
	}
	prefix := t.GroupPrefix(spans[0].Start)
	return prefix != "" && spans[len(spans)-1].End <= object.ID(datum.PrefixEnd([]byte(prefix)))
}

// scanHome returns a scan of the objects' home partition, if they share one. The scan falls back to all partitions
// if the home does not store all the objects.
func (sc *Scanner) scanHome(t *catalog.Table, read command.Read, width int, order []command.SortKey, o *plan.ResolvedKeys) (*scanRows, error) {
	if sc.local != nil { // a program must read nothing but its state
		return nil, command.ErrDeclined
	}
	if !sc.hasHome(t, o) {
		parts, layout, err := sc.readable(t)
		if err != nil {
			return nil, err
		}
		read.Layout = layout
		return sc.scan(t, read, width, order, parts), nil
	}
	r := sc.scan(t, read, width, order, []object.PartitionID{0}) // atHome fills in the partition
	r.streams[0].read.Home = true
	r.home = func(ctx context.Context) (object.PartitionID, bool) {
		if t.Grouped() && sc.Tx == nil && sc.Snapshot == nil && o.ColocatedKey == 0 { // only a partition can confirm that key
			return sc.svc.router.LocatePlacementGroup(ctx, t, o.Spans[0].Start)
		}
		return sc.HomePartition(ctx, t, o), false
	}
	r.useAllPartitions = func() error {
		parts, layout, err := sc.fallbackPartitions(r)
		if err == nil {
			all := read
			all.Layout = layout
			r.streams = sc.scan(t, all, width, order, parts).streams
		}
		return err
	}
	return r, nil
}

// fallbackPartitions is like readable, for a scan that does not rely on its home partition. If the scan reads the latest
// state, a schema group may have left the partitions of the statement's snapshot.
func (sc *Scanner) fallbackPartitions(r *scanRows) (parts []object.PartitionID, layout object.PartitionID, err error) {
	if !r.homeConfirmed && sc.SnapshotOf(r.table).OwnerOf(r.table) != 0 {
		return sc.svc.router.TablePartitions(r.table, sc.Stats)
	}
	return sc.readable(r.table)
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
		if err := r.setView(ctx, s, nil); err != nil {
			return err
		}
		r.reads = r.tx.ReadWriteSet().Reads()
	}
	chunk, err := r.checkedChunk(ctx, s)
	if err == nil && chunk.Rejection != nil && r.table.ID.HoldsCopies() && r.pinned == nil { // a write is committing
		if r.pinned, err = r.svc.router.Snapshot(ctx, []object.PartitionID{s.part}); err == nil {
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
		if r.homeConfirmed { // the snapshot has no other partition to ask
			return routing.MarkRestartable(routing.ErrSchemaChanged())
		}
		r.svc.router.RefreshGroupLocation(ctx, r.table, s.read.Spans[0].Start)
		return r.useAllPartitions()
	}
	if err := r.setChunk(ctx, s, chunk); err != nil {
		return err
	}
	if err := r.note(ctx, s, chunk); err != nil || r.tx == nil || r.provisional {
		return err
	}
	r.reads = r.tx.ReadWriteSet().Reads()
	return r.finishBegin(ctx, []object.PartitionID{s.part})
}
