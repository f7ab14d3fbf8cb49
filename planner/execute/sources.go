package execute

import (
	"context"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/planner/execute/operator"
	"github.com/ssmr/ssmr/planner/execute/routing"
	"github.com/ssmr/ssmr/planner/plan"
)

// OpenSource implements operator.Sources. It opens a plan stage that reads from a data source.
func (e *Execution) OpenSource(s plan.Stage) (operator.Rows, error) {
	switch s := s.(type) {
	case *plan.Scan:
		return e.openScan(s)
	case *plan.Colocated:
		return e.openColocated(s)
	case *plan.LockRows:
		return e.openLockRows(s)
	case *plan.VirtualScan:
		if s.Table.Kind == plan.CatalogRelation {
			return &catalogRows{e: e, table: s.Table}, nil
		}
		return &virtualRows{e: e, table: s.Table}, nil
	case *plan.ModifyingCTE:
		return &modifyingCTERows{e: e, root: s.Root}, nil
	case *plan.PlacementHistory:
		return e.openHistory(s)
	case *plan.CopyInput:
		if e.settings.Input != nil {
			return e.settings.Input(), nil
		}
	}
	return nil, internalError("cannot read %T", s)
}

// TableRows implements operator.Sources.
func (e *Execution) TableRows(ctx context.Context, t *catalog.Table) (int64, bool) {
	if e.settings.TableRows == nil {
		return 0, false
	}
	return e.settings.TableRows(ctx, t)
}

// openScan opens a read of a table from its partitions, by key or by key range.
func (e *Execution) openScan(s *plan.Scan) (operator.Rows, error) {
	later := s.LockedBy != nil && e.locksLater(s.LockedBy.SkipsLocked())
	locks, draft := s.Lock != nil && !later, later && s.Provisional && !e.tx.opts.ReadCommitted
	objects, err := e.objects(s.Access, locks)
	if err != nil {
		return nil, err
	}
	e.stats.Resolved(len(objects.IDs), len(objects.Spans))
	e.x.traffic.Record(s.Table, &objects)
	if e.traces() {
		e.touch(s.Table, &objects, ObjectAccess{Kind: AccessRead})
	}
	from := e.snapshotOf(s.Table)
	if from != nil || s.Joined != nil || draft || locks && s.Order != nil {
		objects = e.idsAsRanges(s.Table, objects)
	}
	first, err := s.Limit.RowsNeeded(&e.env)
	if err != nil {
		return nil, err
	}
	read := command.Read{
		Table: s.Table.ID, Schema: s.Table.Version, Reverse: s.Reverse,
		PushdownExpr: s.Program.Encoded, Context: e.context(&s.Program), Limit: first,
		ChunkBytes: e.x.cfg.ChunkBytes,
	}
	if s.Filters != nil && (e.tx == nil || from != nil) { // a transaction would have to store the filters and send them at COMMIT
		read.Context.Params = e.run.ParamsWithFilters(s)
	}
	if e.tx == nil {
		read.MaxStaleness = e.settings.MaxStaleness.Milliseconds()
	}
	if locks && len(objects.IDs)+len(objects.Spans) > 0 {
		return e.openLocking(s, objects, read, first)
	}
	switch {
	case len(objects.IDs) > 0:
		r := new(pointReadRows)
		if err := r.begin(e.env.Interrupt, e.x, e.stats, e.tx, s.Table, objects.IDs); err != nil {
			return nil, err
		}
		r.read, r.width, r.held = read, s.Columns, &e.held
		return r, nil
	case len(objects.Spans) == 0:
		return operator.EmptyRows{}, nil
	}
	read.Spans, read.Lookup = objects.Spans, s.Access.Lookup.Resolve(&e.env)
	order := s.Order
	if !s.Program.KeyOrder {
		order = nil
	}
	ranges := objects // a copy, so that objects does not escape to the heap for lookups by key
	scan, err := e.scanHome(s.Table, read, s.Columns, order, &ranges)
	if err != nil {
		return nil, err
	}
	scan.useSnapshot(from)
	if draft {
		scan.provisional, scan.provisionalReads = true, &e.provisionalReads
	}
	if s.Joined == nil {
		scan.short = &s.RecentlyShort
	}
	if s.Order != nil && order == nil { // each partition returns its top rows, unsorted
		return e.run.Sort(scan, s.Order, first), nil
	}
	return scan, nil
}

// partitions returns the ids of all partitions, and records a round to them in the statistics.
func (e *Execution) partitions() ([]object.PartitionID, error) {
	snap := e.x.deps.Catalog.Catalog()
	if len(snap.Partitions) == 0 {
		return nil, routing.ErrNotFormed()
	}
	parts := make([]object.PartitionID, len(snap.Partitions))
	for i := range parts {
		parts[i] = snap.Partitions[i].ID
	}
	e.stats.RecordPartitions(parts)
	return parts, nil
}

// readable returns the partitions that a scan reads: those of the snapshot if there is one, and otherwise all.
func (e *Execution) readable(t *catalog.Table) ([]object.PartitionID, error) {
	from := e.snapshotOf(t)
	if from == nil {
		return e.partitions()
	}
	e.stats.RecordPartitions(from.parts)
	return from.parts, nil
}
