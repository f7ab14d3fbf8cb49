package execute

import (
	"cmp"
	"context"
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/datum"
	"github.com/ssmr/ssmr/internal/expr"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/planner/execute/interrupt"
	"github.com/ssmr/ssmr/planner/execute/operator"
	"github.com/ssmr/ssmr/planner/execute/routing"
	"github.com/ssmr/ssmr/planner/pgcatalog"
	"github.com/ssmr/ssmr/planner/plan"
)

// scanner opens the reads of a statement, and decides which state they see. It implements operator.Sources.
type scanner struct {
	e *Execution
	// snapshot is the snapshot that all scans read. It belongs to the transaction, or to a statement with several
	// scans. If it is nil, each scan reads the latest state.
	snapshot *SharedSnapshot
	source   *pgcatalog.Source // source of pg_catalog relations; nil until one is read
	// readsOriginals keeps the statement from reading the copies of reference tables. needsCopies means that its snapshot
	// has only one partition, so it must read them even if it is a cursor and the transaction has written since.
	readsOriginals, needsCopies bool

	attempt localAttempt

	outdated bool // a row read without a lock has since changed (plan.Lock, plan.LockRows)
	// restartLocksOtherRows is true if a restart would probably lock different rows, because a LIMIT would select
	// the first rows that remain.
	restartLocksOtherRows bool
	provisionalReads      []provisionalRead
}

// OpenSource implements operator.Sources. It opens a plan stage that reads from a data source.
func (sc *scanner) OpenSource(s plan.Stage) (operator.Rows, error) {
	e := sc.e
	switch s := s.(type) {
	case *plan.Scan:
		return sc.openScan(s)
	case *plan.Colocated:
		return sc.openColocated(s)
	case *plan.LockRows:
		return sc.openLockRows(s)
	case *plan.VirtualScan:
		if s.Table.Kind == plan.CatalogRelation {
			return &catalogRows{e: e, plan: s}, nil
		}
		if s.Table.Kind == plan.TransitionRelation {
			return e.settings.OpenTransition(s.Table.Name)
		}
		return &virtualRows{e: e, table: s.Table}, nil
	case *plan.ModifyingCTE:
		return &modifyingCTERows{e: e, root: s.Root}, nil
	case *plan.PlacementHistory:
		return sc.openHistory(s)
	case *plan.CopyInput:
		if e.settings.Input != nil {
			return e.settings.Input(), nil
		}
	}
	return nil, internalError("cannot read %T", s)
}

// TableRows implements operator.Sources.
func (sc *scanner) TableRows(ctx context.Context, t *catalog.Table) (int64, bool) {
	if sc.e.settings.TableRows == nil {
		return 0, false
	}
	return sc.e.settings.TableRows(ctx, t)
}

// openScan opens a read of a table from its partitions, by key or by key range.
func (sc *scanner) openScan(s *plan.Scan) (operator.Rows, error) {
	if s.Goal != nil {
		return sc.openBatched(s)
	}
	first, err := s.Limit.RowsNeeded(&sc.e.env)
	if err != nil {
		return nil, err
	}
	return sc.openFirstRows(s, first)
}

// openFirstRows is openScan for a caller that needs the given number of rows, or all if first is -1. If the scan has a
// goal and takes no locks, it returns that many rows of each partition, with the partition in an additional column.
func (sc *scanner) openFirstRows(s *plan.Scan, first int64) (operator.Rows, error) {
	e := sc.e
	later := s.LockedBy != nil && sc.locksLater(s.LockedBy.SkipsLocked())
	locks, provisional := s.Lock != nil && !later, later && s.Provisional && !e.tx.opts.ReadCommitted
	objects, err := sc.objects(s.Access, locks)
	if err != nil {
		return nil, err
	}
	e.locality().noteKeys(s.Table, &objects)
	e.stats.Resolved(len(objects.IDs), len(objects.Spans))
	e.x.traffic.Record(s.Table, &objects)
	table, from := s.Table, sc.snapshotOf(s.Table)
	if sc.readsCopy(s) {
		table, objects = sc.inLocalCopy(table, objects)
	}
	if from != nil || s.Joined != nil || provisional || locks && s.Order != nil {
		objects = sc.idsAsRanges(table, objects)
	}
	read := command.Read{
		Table: table.ID, Schema: table.Version, Reverse: s.Reverse,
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
		return sc.openLocking(s, objects, read, first)
	}
	width := s.Columns + len(s.Program.OrderKey)
	read.Limit = sc.limitForTableOrder(s, first)
	switch {
	case len(objects.IDs) > 0:
		r := new(pointReadRows)
		if err := r.begin(e.env.Interrupt, e.x, e.stats, e.tx, table, objects.IDs); err != nil {
			return nil, err
		}
		r.read, r.width, r.held, r.guessed = read, width, &e.held, sc.attempt.expects(s.Access)
		return sc.inTableOrder(s, r, len(objects.IDs) == 1), nil
	case len(objects.Spans) == 0:
		return operator.EmptyRows{}, nil
	}
	read.Spans, read.Lookup = objects.Spans, e.resolveLookup(s.Access)
	order := s.Order
	if !s.Program.KeyOrder {
		order = nil
	}
	read.Trim = sc.trimOf(s)
	ranges := objects // a copy, so that objects does not escape to the heap for lookups by key
	scan, err := sc.scanHome(table, read, width, order, &ranges)
	if err != nil {
		return nil, err
	}
	scan.useSnapshot(from)
	if provisional {
		scan.provisional, scan.provisionalReads = true, &sc.provisionalReads
	}
	if s.Joined == nil {
		scan.short = &s.RecentlyShort
	}
	if scan.addsPartition = s.Goal != nil; scan.addsPartition {
		first = -1 // see batchedScan
	}
	if s.Order != nil && order == nil { // each partition returns its top rows, unsorted
		return e.run.Sort(scan, s.Order, first), nil
	}
	merges := s.TableOrder != nil && s.TableOrder.Stored
	if merges {
		scan.order, scan.mergeLimit = s.TableOrder.Keys, plan.TableOrderRows
	}
	return sc.inTableOrder(s, scan, merges), nil
}

// partitions returns the ids of all partitions. It also counts one round of requests to all of them in the execution
// statistics.
func (sc *scanner) partitions() ([]object.PartitionID, error) {
	snap := sc.e.x.deps.Catalog.Catalog()
	if len(snap.Partitions) == 0 {
		return nil, routing.ErrNotFormed()
	}
	parts := make([]object.PartitionID, len(snap.Partitions))
	for i := range parts {
		parts[i] = snap.Partitions[i].ID
	}
	sc.e.stats.RecordPartitions(parts)
	return parts, nil
}

// readable returns the partitions that a scan reads: those of the snapshot if there is one, and otherwise all.
func (sc *scanner) readable(t *catalog.Table) ([]object.PartitionID, error) {
	from := sc.snapshotOf(t)
	if from == nil {
		return sc.partitions()
	}
	if from.homeOnly {
		return nil, errNotAtHome
	}
	sc.e.stats.RecordPartitions(from.parts)
	return from.parts, nil
}

// readByIDs reads the existing rows with the given ids. Each result holds the primary key followed by the given
// columns. The rows are locked in the given mode, unless mode is 0.
func (sc *scanner) readByIDs(ctx context.Context, t *catalog.Table, columns []int, ids []object.ID, mode command.RowLockMode) (map[object.ID][]datum.Datum, error) {
	if len(ids) > 0 {
		if err := sc.e.tx.readBackBulkLoads(ctx, t); err != nil {
			return nil, err
		}
	}
	return sc.readIgnoringBulkLoads(ctx, t, columns, ids, mode)
}

// readIgnoringBulkLoads is like readByIDs, but does not find the rows that are in the transaction's bulk loads.
func (sc *scanner) readIgnoringBulkLoads(ctx context.Context, t *catalog.Table, columns []int, ids []object.ID, mode command.RowLockMode) (map[object.ID][]datum.Datum, error) {
	e := sc.e
	if len(ids) == 0 {
		return map[object.ID][]datum.Datum{}, nil
	}
	ids, err := interrupt.Sorted(ctx, slices.Values(ids), cmp.Compare[object.ID])
	if err != nil {
		return nil, err
	}
	ids = slices.Compact(ids)
	program := projectKeyAndColumns(t, columns)
	r := &pointReadRows{}
	defer r.Close()
	if err := r.begin(ctx, e.x, e.stats, e.tx, t, ids); err != nil {
		return nil, err
	}
	r.read = command.Read{Table: t.ID, Schema: t.Version, PushdownExpr: command.EncodePushdownExpr(&program), Limit: -1, ChunkBytes: e.x.cfg.ChunkBytes}
	r.width, r.held = len(program.Project), &e.held
	if mode != 0 {
		r.lock = &plan.Lock{Mode: mode}
		e.tx.locks.clientRelies = e.tx.locks.clientRelies || e.tx.opts.ReadCommitted // READ COMMITTED does not validate reads, so it relies on the locks
	}
	return collectByID(ctx, t, r)
}

// projectKeyAndColumns returns a pushed-down expression that projects the primary key followed by the given
// columns. System columns are numbered after the table's columns.
func projectKeyAndColumns(t *catalog.Table, columns []int) (p command.PushdownExpr) {
	p.Project = withKey(nil, t)
	for _, i := range columns {
		if own := len(t.Columns); i >= own {
			c := &catalog.SystemColumns[i-own]
			p.Project = append(p.Project, expr.NewColumn(i, c.Type, c.Name))
			continue
		}
		p.Project = append(p.Project, expr.NewColumn(i, t.Columns[i].Type, t.Columns[i].Name))
	}
	return p
}

// collectByID reads all rows of r into a map by object id. Each row must begin with its primary key. A copy of a
// reference table's row is listed under the id of its original.
func collectByID(ctx context.Context, t *catalog.Table, r operator.Rows) (map[object.ID][]datum.Datum, error) {
	found := make(map[object.ID][]datum.Datum)
	if t.ID.HoldsCopies() {
		original := *t
		original.ID, t = t.ID.Original(), &original
	}
	for {
		if err := interrupt.Poll(ctx, len(found)); err != nil {
			return nil, err
		}
		row, ok, err := r.Next(ctx)
		if err != nil || !ok {
			return found, err
		}
		id, err := plan.KeyOf(t, row)
		if err != nil {
			return nil, err
		}
		found[id] = slices.Clone(row)
	}
}
