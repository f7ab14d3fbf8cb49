package scans

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/format"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/planner/execute/delegation"
	"github.com/ssmr/ssmr/planner/execute/interrupt"
	"github.com/ssmr/ssmr/planner/execute/operator"
	"github.com/ssmr/ssmr/planner/execute/projection"
	"github.com/ssmr/ssmr/planner/execute/stmt"
	"github.com/ssmr/ssmr/planner/plans/plan"
	"github.com/ssmr/ssmr/planner/sysviews/counters"
	"github.com/ssmr/ssmr/planner/sysviews/pgcatalog"
)

// Scanner opens the reads of a statement, and decides which state they see. It implements operator.Sources.
type Scanner struct {
	stmt.Statement
	svc *Service
	scanState
}

// scanState is the state that a scanner discards after a failed attempt.
type scanState struct {
	source *pgcatalog.Source // source of pg_catalog relations; nil until one is read
	// readsOriginals keeps the statement from reading the copies of reference tables. needsCopies means that its snapshot
	// has only one partition, so it must read them even if it is a cursor and the transaction has written since.
	readsOriginals, needsCopies bool

	attempt localAttempt
	direct  directRows  // see TryDirect
	result  programRows // see TryProgram
	local   *programRun // not nil while a program runs
	locking lockingReader
	// snapshotRevisions caches the revisions that rows have in the snapshot of a REPEATABLE READ transaction.
	snapshotRevisions map[object.ID]object.Revision
}

// Init starts a zero scanner and its statement. sources is the scanner itself, or an upper layer that delegates to it.
func (sc *Scanner) Init(ctx context.Context, svc *Service, sources operator.Sources, spec stmt.Spec) {
	sc.Statement.Init(ctx, svc.deps.Txns, svc.cfg.Rand, sources, spec)
	sc.svc, sc.readsOriginals = svc, spec.Purpose == stmt.TableRewrite
}

// Step starts an internal step of the statement that only reads, in the same transaction. The caller must close it.
func (sc *Scanner) Step(ctx context.Context, purpose stmt.Purpose) *Scanner {
	spec := sc.StepSpec(sc.Tx, stmt.NoUserCode)
	spec.Purpose = purpose
	return sc.svc.Open(ctx, spec)
}

// ReadOriginals keeps the statement from reading the copies of reference tables.
func (sc *Scanner) ReadOriginals() { sc.readsOriginals = true }

// Outdated reports whether a row that was read without a lock has since changed, so that the statement must restart.
func (sc *Scanner) Outdated() bool { return sc.locking.outdated }

// NoteAccess counts an access to objects in the statistics and the node's traffic, and makes their placement group the
// current one.
func (sc *Scanner) NoteAccess(t *catalog.Table, objects *plan.ResolvedKeys) {
	sc.Locality().NoteKeys(t, objects)
	sc.Stats.Resolved(len(objects.IDs), len(objects.Spans))
	sc.svc.traffic.Record(t, objects)
	sc.Meter.NoteAccess(t, objects)
}

// OpenSource implements operator.Sources. It opens a plan stage that reads from a data source.
func (sc *Scanner) OpenSource(s plan.Stage) (operator.Rows, error) {
	if sc.local != nil {
		return sc.local.program.Compute(s)
	}
	switch s := s.(type) {
	case *plan.Scan:
		if s == sc.direct.scan {
			return &sc.direct, nil
		}
		return sc.OpenScan(s)
	case *plan.Colocated:
		return sc.openColocated(s)
	case *plan.LockRows:
		return sc.openLockRows(s)
	case *plan.VirtualScan:
		if sc.Settings.IsDelegated() && s.Table.Kind != plan.TransitionRelation {
			return nil, delegation.ErrUnsuitable
		}
		if s.Table.Kind == plan.CatalogRelation {
			return &catalogRows{sc: sc, plan: s}, nil
		}
		if s.Table.Kind == plan.TransitionRelation {
			return sc.Settings.OpenTransition(s.Table.Name)
		}
		return &virtualRows{sc: sc, table: s.Table}, nil

	case *plan.PlacementHistory:
		return sc.openHistory(s)
	case *plan.CopyInput:
		if sc.Settings.Input != nil {
			return sc.Settings.Input.Open(), nil
		}
	}
	return nil, fmt.Errorf("scans: cannot read %T", s)
}

// TableRows implements operator.Sources.
func (sc *Scanner) TableRows(ctx context.Context, t *catalog.Table) (int64, bool) {
	if sc.Settings.TableRows == nil {
		return 0, false
	}
	return sc.Settings.TableRows(ctx, t)
}

// OpenScan opens a read of a table from its partitions, by key or by key range.
func (sc *Scanner) OpenScan(s *plan.Scan) (operator.Rows, error) {
	examined := sc.CountScan(s.Access, &s.Program)
	for _, t := range s.Joined {
		countIndexScan(sc.CountersOf(t), t, nil)
	}
	if s.Goal != nil && (s.Offset == nil || sc.partitionsSharing(s) > 1) {
		return sc.openBatched(s, examined)
	}
	first, err := cmp.Or(s.Limit, s.Offset).RowsNeeded(&sc.Env)
	if err != nil {
		return nil, err
	}
	return sc.openFirstRows(s, first, nil, examined)
}

// openFirstRows is OpenScan for a caller that needs the given number of rows, or all if first is -1. The batch may be
// nil, and does not apply to a scan that takes locks.
func (sc *Scanner) openFirstRows(s *plan.Scan, first int64, batch *partitionBatch, examined counters.Counter) (operator.Rows, error) {
	evalContext, err := sc.scanContext(s, batch)
	if err != nil {
		return nil, err
	}
	later := s.LockedBy != nil && locksLater(&sc.Statement, s.LockedBy)
	locks, provisional := s.Lock != nil && !later, later && s.Provisional && !sc.Tx.BelowSerializable()
	objects, err := sc.Resolve(s.Access, locks)
	if err != nil {
		return nil, err
	}
	if err := sc.Meter.Admit(sc.Env.Context(), s.Table, &objects); err != nil {
		return nil, err
	}
	sc.NoteAccess(s.Table, &objects)
	table, from := s.Table, sc.SnapshotOf(s.Table)
	if sc.readsCopy(s) {
		table, objects = sc.inLocalCopy(table, objects)
	}
	named := objects.IDs
	if from != nil || s.Joined != nil || provisional || locks && (s.Order != nil || sc.locksOnFetch(s) && sc.sortBeforeLocks(s) != nil) {
		objects = sc.idsAsRanges(table, objects)
	}
	read := command.Read{
		Table: table.ID, Schema: table.Version, Reverse: s.Reverse,
		PushdownExpr: s.Program.Encoded, Context: evalContext, Limit: first,
		ChunkBytes: sc.svc.cfg.ChunkBytes,
	}
	read.Context.ColocatedKey = objects.ColocatedKey
	if s.Filters != nil && (sc.Tx == nil || from != nil) { // a transaction would have to store the filters and send them at COMMIT
		read.Context.Params = sc.Run.ParamsWithFilters(s, read.Context.Params)
	}
	if sc.Tx == nil {
		read.MaxStaleness = sc.Settings.MaxStaleness.Milliseconds()
	}
	if locks && len(objects.IDs)+len(objects.Spans) > 0 {
		if s.Limit != nil || sc.locksOnFetch(s) {
			if first, err = s.Demand.RowsNeeded(&sc.Env, first); err != nil {
				return nil, err
			}
		}
		return sc.openLocking(s, objects, named, read, first, examined)
	}
	width := s.Columns + len(s.Program.OrderKey)
	read.Limit = sc.limitForTableOrder(s, first)
	switch {
	case len(objects.IDs) > 0:
		r := new(pointReadRows)
		if err := r.begin(sc.Env.Interrupt, sc.svc, sc.Stats, sc.Tx, table, objects.IDs); err != nil {
			return nil, err
		}
		r.read, r.width, r.held, r.guessed = read, width, &sc.Held, sc.attempt.expects(s.Access)
		r.mustMatch, r.examined = sc.attempt.rowHint, examined
		return sc.inTableOrder(s, r, len(objects.IDs) == 1), nil
	case len(objects.Spans) == 0:
		return operator.EmptyRows{}, nil
	}
	read.Spans, read.Lookup = objects.Spans, sc.ResolveLookup(s.Access)
	order := s.Order
	if !s.Program.KeyOrder {
		order = nil
	}
	read.Trim = sc.trimOf(s)
	if read.Unneeded.AfterInSpan, err = sc.limitOfEachSpan(s, read.Lookup); err != nil {
		return nil, err
	}
	ranges := objects // a copy, so that objects does not escape to the heap for lookups by key
	scan, err := sc.scanHome(table, read, width, order, &ranges)
	if err != nil {
		return nil, err
	}
	scan.examined = examined
	scan.useSnapshot(from)
	if provisional {
		scan.provisional, scan.provisionalReads = true, &sc.locking.provisionalReads
	}
	if s.Joined == nil {
		scan.short = &s.RecentlyShort
	}
	if batch != nil {
		scan.addsPartition, scan.only = true, batch.only
		first = -1 // see batchedScan
	}
	if s.Order != nil {
		var rows operator.Rows = scan
		if order == nil { // each partition returns its top rows, unsorted
			rows = sc.Run.Sort(scan, s.Order, first)
		}
		if s.Offset != nil && batch == nil {
			return sc.skipOffset(s, scan, rows)
		}
		return rows, nil
	}
	merges := s.TableOrder != nil && s.TableOrder.Stored
	if merges {
		scan.order, scan.mergeLimit = s.TableOrder.Keys, plan.TableOrderRows
	}
	return sc.inTableOrder(s, scan, merges), nil
}

// scanContext returns the context of a scan's pushed-down expression. The batch may be nil.
func (sc *Scanner) scanContext(s *plan.Scan, batch *partitionBatch) (command.EvalContext, error) {
	c, err := sc.EvalContext(&s.Program)
	if err != nil {
		return c, err
	}
	if batch != nil && c.Params != nil {
		c.Params = batch.params
	}
	return c, sc.Run.ReserveParams(c.Params)
}

// partitionsOf returns the partitions that a scan of t reads, and its command.Read.Layout.
func (sc *Scanner) partitionsOf(t *catalog.Table) (parts []object.PartitionID, layout object.PartitionID, err error) {
	switch from := sc.SnapshotOf(t); {
	case from == nil:
		return sc.svc.router.TablePartitions(t, nil)
	case from.HomeOnly:
		return nil, 0, errNotAtHome
	default:
		return from.PartitionsOf(t)
	}
}

// readable is like partitionsOf, and counts one round of requests to the partitions.
func (sc *Scanner) readable(t *catalog.Table) (parts []object.PartitionID, layout object.PartitionID, err error) {
	if parts, layout, err = sc.partitionsOf(t); err == nil {
		sc.Stats.RecordPartitions(parts)
	}
	return parts, layout, err
}

// ReadByIDs reads the existing rows with the given ids. Each result holds the primary key followed by the given
// columns. The rows are locked in the given mode, unless mode is 0.
func (sc *Scanner) ReadByIDs(ctx context.Context, t *catalog.Table, columns []int, ids []object.ID, mode command.RowLockMode) (map[object.ID][]datum.Datum, error) {
	return sc.LockAndRead(ctx, t, columns, ids, mode, command.LockWaits)
}

// CheckKeys is like ReadByIDs without locks, but first waits for the transactions that are writing the objects. The caller
// must read absent objects again if it relies on their absence, because they are not added to the read set.
func (sc *Scanner) CheckKeys(ctx context.Context, t *catalog.Table, columns []int, ids []object.ID, wait command.LockWaitPolicy) (map[object.ID][]datum.Datum, error) {
	locks, reads := &sc.Tx.Locks, sc.Tx.ReadWriteSet()
	locked, read := locks.Count(), reads.Mark()
	existing, err := sc.LockAndRead(ctx, t, columns, ids, command.ForUniqueCheck, wait)
	if err != nil {
		return nil, err
	}
	reads.ForgetObjects(read, func(id object.ID) bool { return existing[id] != nil })
	return existing, locks.UnlockOthers(ctx, locked, nil)
}

// LockAndRead is ReadByIDs with the wait policy LockWaits or LockFails.
func (sc *Scanner) LockAndRead(ctx context.Context, t *catalog.Table, columns []int, ids []object.ID, mode command.RowLockMode, wait command.LockWaitPolicy) (map[object.ID][]datum.Datum, error) {
	if len(ids) > 0 && mode != 0 && mode != command.ForUniqueCheck {
		sc.Tx.Locks.RelyOn(&plan.Lock{Implied: true}) // READ COMMITTED does not validate reads, so it relies on the locks
	}
	if len(ids) == 0 {
		return map[object.ID][]datum.Datum{}, nil
	}
	if sc.local != nil { // a program must read nothing but its state
		return nil, command.ErrDeclined
	}
	if len(ids) == 1 && sc.mayReadDirectly(t) {
		if found, err := sc.readOneDirectly(ctx, t, columns, ids[0], mode); !errors.Is(err, command.ErrDeclined) {
			return found, err
		}
	}
	ids, err := interrupt.Sorted(ctx, slices.Values(ids), cmp.Compare[object.ID])
	if err != nil {
		return nil, err
	}
	ids = slices.Compact(ids)
	program := projection.KeyAndColumns(t, columns)
	r := &pointReadRows{}
	defer r.Close()
	if err := r.begin(ctx, sc.svc, sc.Stats, sc.Tx, t, ids); err != nil {
		return nil, err
	}
	r.read = command.Read{Table: t.ID, Schema: t.Version, PushdownExpr: command.EncodePushdownExpr(&program), Limit: -1, ChunkBytes: sc.svc.cfg.ChunkBytes}
	r.width, r.held = len(program.Project), &sc.Held
	if mode != 0 {
		r.lock = &plan.Lock{Mode: mode, Wait: wait}
	}
	return collectByID(ctx, t, r)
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

// ResolveLookup returns the index lookup of an access, or nil if the partitions must scan.
//
// If a transaction fills value columns, the stored rows lack the values until it commits. An index on those rows misses
// some that pass the filter, so the fingerprint of a read would change when the partition finishes building the index.
// Another transaction's snapshot may have such an index too.
func (sc *Scanner) ResolveLookup(a *plan.Access) *command.IndexLookup {
	if a.Lookup != nil && readsValueColumns(a.Lookup, func(x *catalog.Index) bool { return sc.SnapshotOf(a.Table).MayLackIndex(a.Table, x) }) {
		return nil
	}
	if tx := sc.Tx; a.Lookup != nil && tx.OwnedTable(a.Table.ID.Original()) != nil && tx.ValidatesReads() &&
		tx.ReadWriteSet().Wrote(a.Table.ID.Original()) && readsValueColumns(a.Lookup, func(*catalog.Index) bool { return true }) {
		return nil
	}
	l := a.Lookup.Resolve(&sc.Env)
	if l != nil && a.Lookup.Rivals != nil && sc.svc.deps.Catalog.Catalog().Cluster.Has(format.RivalLookups) {
		l.Rivals = a.Lookup.ResolveRivals(&sc.Env)
	}
	return l
}

// readsValueColumns reports whether a lookup uses a selected index that has value columns.
func readsValueColumns(l *plan.IndexLookup, selected func(*catalog.Index) bool) bool {
	return l.Index != nil && l.Index.ValueColumns() != nil && selected(l.Index) ||
		slices.ContainsFunc(l.Or, func(other *plan.IndexLookup) bool { return readsValueColumns(other, selected) })
}
