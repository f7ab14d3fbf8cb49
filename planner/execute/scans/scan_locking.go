package scans

import (
	"context"
	"errors"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/internal/testhooks/inject"
	"github.com/ssmr/ssmr/planner/execute/operator"
	"github.com/ssmr/ssmr/planner/execute/projection"
	"github.com/ssmr/ssmr/planner/execute/routing"
	"github.com/ssmr/ssmr/planner/execute/txn"
	"github.com/ssmr/ssmr/planner/execute/txn/locking"
	"github.com/ssmr/ssmr/planner/execute/txn/snapshots"
	"github.com/ssmr/ssmr/planner/plans/plan"
	"github.com/ssmr/ssmr/planner/sysviews/counters"
)

// lockingScan implements SELECT ... FOR UPDATE and FOR SHARE on one table. It locks the rows of a scan and returns
// their state under the lock. All the work happens on the first call of Next, except for a cursor
// and a scan with a plan.Demand (see fetchLocker).
//
// Objects addressed by key are locked in order, and only as many as a LIMIT needs. Key ranges are searched first
// and the matching objects are locked. The search is repeated until it finds only locked objects, and then the
// ranges are added to the read set. With SKIP LOCKED the ranges are not added, because the transaction has not seen
// the skipped rows and must not fail if they change.
//
// A READ COMMITTED statement that has a snapshot searches the snapshot once, even for objects addressed by key.
// Newer rows would be inconsistent with its other reads.
//
// Locks on rows that are not returned are released immediately. Outside a transaction, all locks are. Rows that the
// transaction modifies before the cursor reaches them are skipped.
//
// Many rows are locked in batches. After each batch, its rows can spill and its locks can be escalated.
type lockingScan struct {
	sc      *Scanner
	tx      *txn.Transaction
	s       *plan.Scan
	objects plan.ResolvedKeys
	named   []object.ID         // the objects that the statement addresses by key, even if objects has them as ranges
	read    command.Read        // also projects the primary key, and the revision if it must be unchanged or the scan locks on fetch
	find    []byte              // pushed-down expression for search, without volatile conditions
	from    *snapshots.Snapshot // the snapshot to search; nil for the latest state
	width   int
	key     int   // position of the primary key in the rows of read
	first   int64 // number of rows needed; -1 means all

	result    lockedResult
	rows      operator.Rows    // returns the result; nil until the first call of Next
	since     int              // the result of locking.Rows.Count before the latest batch
	writeSeq  uint64           // the transaction's write counter when the rows were read
	lockCalls uint64           // number of lockCandidates calls so far
	examined  counters.Counter // counts the rows that are read under their locks
}

func (sc *Scanner) openLocking(s *plan.Scan, objects plan.ResolvedKeys, named []object.ID, read command.Read, first int64, examined counters.Counter) (operator.Rows, error) {
	r := &lockingScan{sc: sc, tx: sc.Tx, s: s, objects: objects, named: named, read: read, first: first, examined: examined, result: lockedResult{memory: sc.Run.Memory("FOR UPDATE")}}
	p := s.Program.Sent()
	r.key = len(p.Project)
	p.Project, r.from = projection.WithKey(p.Project, s.Table), sc.SnapshotOf(s.Table)
	if r.requiresUnchanged() || sc.searchesTxnSnapshot(s.Table) || sc.locksOnFetch(s) {
		c := &catalog.SystemColumns[catalog.RevisionColumn]
		p.Project = append(p.Project, expr.NewColumn(len(s.Table.Columns)+catalog.RevisionColumn, c.Type, c.Name))
	}
	r.read.PushdownExpr, r.read.MaxStaleness, r.width = command.EncodePushdownExpr(&p), 0, len(p.Project)
	if r.find = r.read.PushdownExpr; s.Program.Volatile {
		var err error
		if p.Filter, err = projection.WithoutVolatile(p.Filter); err != nil {
			return nil, err
		}
		r.find = command.EncodePushdownExpr(&p)
	}
	if objects.Spans != nil {
		r.read.Lookup = sc.ResolveLookup(s.Access)
	}
	if sc.locksOnFetch(s) {
		return r, r.openFetchLocker(sc.Run.Context())
	}
	return r, nil
}

// requiresUnchanged reports whether the locked rows must be unchanged since the snapshot.
func (r *lockingScan) requiresUnchanged() bool { return r.from != nil && r.s.Lock.RequiresUnchanged }

func (r *lockingScan) Next(ctx context.Context) ([]datum.Datum, bool, error) {
	if r.rows == nil {
		if err := r.begin(ctx); err != nil {
			return nil, false, err
		}
	}
	for {
		row, ok, err := r.rows.Next(ctx)
		if err != nil || !ok {
			return nil, false, err
		}
		writes := r.tx.ReadWriteSet()
		if writes.WriteSeq() == r.writeSeq || r.sc.checksWrittenRows(r.s.Lock) {
			return row[:r.s.Columns], true, nil
		}
		if id, err := plan.KeyOf(r.s.Table, row[r.key:]); err != nil || !writes.WrittenSince(r.writeSeq, id) {
			return row[:r.s.Columns], err == nil, err
		}
	}
}

// begin locks all rows and sets r.rows.
func (r *lockingScan) begin(ctx context.Context) (err error) {
	if r.rows = (operator.EmptyRows{}); r.tx != nil {
		r.since = r.tx.Locks.Count()
	}
	locked := r.since
	if err := r.fill(ctx); err != nil {
		if r.sc.Tx != nil && errors.Is(err, routing.ErrRestart) { // the next attempt may not need these rows
			_ = r.tx.Locks.UnlockOthers(ctx, locked, nil)
		}
		return err
	}
	if r.sc.Tx != nil {
		if err := r.trimLocks(ctx); err != nil {
			return err
		}
	}
	if err := r.sc.attempt.check(r.s.Access, r.result.count); err != nil {
		return err
	}
	r.writeSeq = r.tx.ReadWriteSet().WriteSeq()
	r.rows, err = r.rowsInTableOrder(ctx)
	return err
}

// checksWrittenRows reports whether a scan with this lock must also return the rows that were written after it read them.
// The UPDATE or DELETE that reads the scan fails if a routine has written one (see rowsToModify.add in package dml).
func (sc *Scanner) checksWrittenRows(lock *plan.Lock) bool {
	return sc.Plan.Routines.MayWrite() && lock != nil && lock.Implied
}

// trimLocks releases the latest batch's locks on rows that are not returned, and escalates the others if there are too many.
func (r *lockingScan) trimLocks(ctx context.Context) error {
	locks := &r.tx.Locks
	if err := locks.UnlockOthers(ctx, r.since, r.result.ids); err != nil {
		return err
	}
	r.since = locks.Count()
	return locks.Escalate(ctx)
}

// nextBatch frees the memory of the rows that were locked so far.
func (r *lockingScan) nextBatch(ctx context.Context) error {
	if err := r.trimLocks(ctx); err != nil {
		return err
	}
	return r.result.store(ctx, &r.sc.Run)
}

func (r *lockingScan) Close() {
	if r.rows != nil {
		r.rows.Close()
	}
	r.rows = operator.EmptyRows{}
	r.result.discard()
}

func (r *lockingScan) fill(ctx context.Context) (err error) {
	if r.tx == nil {
		r.tx = r.sc.svc.deps.Txns.Begin(txn.Options{
			Autocommit: true, LockTimeout: r.sc.Settings.LockTimeout, LosesDeadlocks: txn.ShouldLoseDeadlocks(r.sc.Settings.Restarts),
		})
		defer func() {
			r.tx.Rollback()
			err = routing.RestartOnDeadlock(err)
		}()
	}
	if err := r.tx.CheckWritable(r.s.Table, "SELECT FOR UPDATE"); err != nil {
		return err
	}
	r.tx.Locks.RelyOn(r.s.Lock)
	switch {
	case r.objects.Spans != nil && r.from == nil && r.s.Lock.Wait != command.LockSkips:
		return r.searchUntilLocked(ctx)
	case r.objects.Spans != nil:
		return r.search(ctx)
	}
	return r.lockByIDs(ctx)
}

// lockCandidate is an object that may be locked and returned.
type lockCandidate struct {
	id        object.ID
	row       []datum.Datum      // the version that the search found; nil if the object has not been read
	partition object.PartitionID // in which the search found it
}

// needed returns the number of rows that are still needed, or -1 for all.
func (r *lockingScan) needed() int64 {
	if r.first < 0 {
		return -1
	}
	return max(0, r.first-r.result.count)
}

// lockByIDs locks the objects that the statement addresses by key.
func (r *lockingScan) lockByIDs(ctx context.Context) error {
	ids := r.objects.IDs
	for len(ids) > 0 && r.needed() != 0 {
		n := int64(min(len(ids), r.tx.Locks.BatchSize()))
		if r.needed() > 0 {
			n = min(n, r.needed())
		}
		list := make([]lockCandidate, n)
		for i := range list {
			list[i].id = ids[i]
		}
		if err := r.lockCandidates(ctx, list); err != nil {
			return err
		}
		if ids = ids[n:]; len(ids) > 0 && fillsLockBatch(r.tx, len(list), r.result.bytes) {
			if err := r.nextBatch(ctx); err != nil {
				return err
			}
		}
	}
	return nil
}

// lockCandidates tries to lock the candidates. Each row that it locks is read again under the lock and added to the
// result.
func (r *lockingScan) lockCandidates(ctx context.Context, list []lockCandidate) error {
	ids, locations := make([]object.ID, len(list)), locking.ObjectPartitions{}
	remembers := r.sc.searchesTxnSnapshot(r.s.Table) // saves reading the snapshot again
	for i, c := range list {
		if ids[i] = c.id; c.row == nil {
			continue
		}
		if locations[c.id] = c.partition; remembers && !r.sc.isOwnWrite(c.id) {
			r.sc.rememberRevision(c.id, c.row[:r.width])
		}
	}
	read, batch := r.tx.ReadWriteSet().Mark(), r.read
	batch.Context.Reseed(r.lockCalls)
	r.lockCalls++
	found, err := r.sc.readLocked(ctx, r.tx, r.s, ids, locations, batch, r.width, r.key)
	r.examined.Add(int64(len(found)))
	if err != nil {
		return err
	}
	if r.s.Lock.SkipsLocked() { // a transaction that got a row first may keep changing it
		r.tx.ReadWriteSet().ForgetObjects(read, func(id object.ID) bool { return found[id] != nil })
	}
	if r.sc.WatchesRegrouping(r.s.Table) && !r.s.Lock.SkipsLocked() {
		var missed []object.ID
		for _, c := range list {
			if c.row != nil && found[c.id] == nil {
				missed = append(missed, c.id)
			}
		}
		if err := r.sc.restartIfGone(ctx, r.s.Table, missed); err != nil {
			return err
		}
	}
	if len(found) < len(list) && !r.s.Lock.SkipsLocked() && !r.sc.locksOnFetch(r.s) {
		if err := r.sc.RestartIfRekeyed(ctx, r.s.Access, r.named); err != nil {
			return err
		}
	}
	for _, c := range list {
		row := found[c.id]
		if r.requiresUnchanged() && !r.unchanged(c, row) {
			if r.s.Lock.SkipsChanged {
				continue
			}
			r.sc.locking.outdated, row = true, c.row // lock the remaining rows before the statement is restarted
		}
		if row == nil {
			continue
		}
		if err := r.result.add(ctx, c.id, row); err != nil {
			return err
		}
	}
	return nil
}

// unchanged reports whether a candidate's row has the same revision under the lock as in the snapshot.
func (r *lockingScan) unchanged(c lockCandidate, locked []datum.Datum) bool {
	if o := r.tx.ReadWriteSet().Object(c.id); o != nil && o.Kind != command.EffectNone {
		return true // the transaction wrote the row itself
	}
	return locked != nil && locked[r.width-1].Int() == c.row[r.width-1].Int()
}

// search scans the key ranges and locks the matching rows until it has enough. It does not look for rows that
// appear concurrently.
func (r *lockingScan) search(ctx context.Context) error {
	tried := make(map[object.ID]bool)
	limit, growth := r.firstLimit()
	for ; ; limit.rows *= growth {
		truncated, err := r.searchOnce(ctx, limit, tried)
		if err == nil && r.needed() != 0 && truncated {
			continue
		}
		if skipped := int64(len(tried)) > r.result.count; r.s.RecentlySkipped.Load() != skipped {
			r.s.RecentlySkipped.Store(skipped)
		}
		return err
	}
}

// searchLimit is the number of rows that a search requests from each partition, or -1 for all.
type searchLimit struct {
	rows int64
	// divided means that the search can use that many rows of each partition, instead of that many in total.
	divided bool
}

// The first search asks for extra rows, which replace those that other workers of a queue have locked. Each may be costly to
// find, so there are few unless the previous execution has skipped rows.
const fewSpareRows, manySpareRows = 2, 16

// maxLimitedRows is the largest limit that a search passes to the partitions. Such a search must remember the rows that it has
// tried, because it may be repeated.
const maxLimitedRows = 1 << 18

// firstLimit returns the limit of the first search, and the factor by which it grows. If another search is cheap because it
// needs no full scan, the rows are divided among the partitions.
func (r *lockingScan) firstLimit() (limit searchLimit, growth int64) {
	partitions, spareRows := r.sc.partitionsSharing(r.s), int64(fewSpareRows)
	if r.s.RecentlySkipped.Load() {
		spareRows = manySpareRows
	}
	switch {
	case r.first < 0 || r.first > inject.Shrink(inject.LockCounts, maxLimitedRows, int64(64)):
		return searchLimit{rows: -1}, 1
	case partitions == 1 || r.s.Order != nil && !r.s.Presorted():
		return searchLimit{rows: r.first + spareRows}, 8
	}
	return searchLimit{rows: shareOf(r.first, partitions) + spareRows/partitions + 2, divided: true}, 4
}

// searchOnce runs one search and locks the rows that are needed. It reports whether the limit may have hidden other rows.
func (r *lockingScan) searchOnce(ctx context.Context, limit searchLimit, tried map[object.ID]bool) (truncated bool, err error) {
	input, scan, err := r.open(r.find, limit)
	if err != nil {
		return false, err
	}
	defer scan.Close()
	defer input.Close()
	var list []lockCandidate
	var bytes int64               // of list
	used := make(map[int64]int64) // by partition; under 0 if the limit is not divided
	var last []datum.Datum        // the first row that was the last one within its limit
	for {
		row, ok, err := input.Next(ctx)
		if err != nil {
			return false, r.searchError(ctx, scan, err)
		}
		// Unread rows may sort before a row that follows last.
		if ok = ok && (last == nil || r.sc.Run.Compare(row, last, r.s.Order) <= 0); ok {
			c, err := r.candidate(row)
			if err != nil {
				return false, err
			}
			partition := int64(0)
			if limit.divided {
				partition = int64(c.partition)
			}
			if used[partition]++; last == nil && used[partition] == limit.rows {
				last = c.row
			}
			if tried[c.id] {
				continue
			}
			if limit.rows >= 0 {
				tried[c.id] = true
			}
			list, bytes = append(list, c), bytes+operator.RowBytes(row)
		}
		full := fillsLockBatch(r.tx, len(list), bytes)
		if need := r.needed(); !ok || need > 0 && int64(len(list)) >= need || full {
			if err = r.lockCandidates(ctx, list); err == nil && full {
				err = r.nextBatch(ctx)
			}
			if err != nil {
				return false, err
			}
			list, bytes = nil, 0
		}
		if !ok || r.needed() == 0 {
			return last != nil, nil
		}
	}
}

// open starts a search of the key ranges. The scan is provisional: its reads enter the read set only through
// addToReadSet. The caller must close both results.
func (r *lockingScan) open(program []byte, limit searchLimit) (operator.Rows, *scanRows, error) {
	read := r.read
	read.PushdownExpr, read.Spans, read.Limit = program, r.objects.Spans, limit.rows
	if r.s.Order != nil && len(r.s.Program.OrderBy) == 0 { // only this node sorts
		read.Limit = -1
	}
	order := r.s.Order
	if !r.s.Program.KeyOrder {
		order = nil
	}
	scan, err := r.sc.scanHome(r.s.Table, read, r.width, order, &r.objects)
	if err != nil {
		return nil, nil, err
	}
	scan.useSnapshot(r.from)
	scan.provisional, scan.addsPartition = true, true
	if r.s.Order == nil && r.first < 0 && len(r.named) != 1 && !r.s.Lock.Implied && r.s.Lock.Wait == command.LockWaits {
		byKey := make([]command.SortKey, len(r.s.Table.PrimaryKey)) // the partitions answer in any order
		for i := range byKey {
			byKey[i].Column = r.key + i
		}
		return r.sc.Run.Sort(noCloseRows{scan}, byKey, -1), scan, nil
	}
	if r.s.Order == nil || order != nil {
		return scan, scan, nil
	}
	sorted := limit.rows
	if limit.divided {
		sorted = -1
	}
	return r.sc.Run.Sort(noCloseRows{scan}, r.s.Order, sorted), scan, nil
}

// noCloseRows ignores Close. It wraps the input of a sort, which would close the scan before its reads are added to
// the read set.
type noCloseRows struct{ operator.Rows }

func (noCloseRows) Close() {}

// searchError handles an error from a search. The error may reveal data from the searched rows, so they are first
// added to the read set and validated.
func (r *lockingScan) searchError(ctx context.Context, scan *scanRows, err error) error {
	if r.sc.Tx == nil || pgerror.As(err) == nil || routing.IsSerializationFailure(err) {
		return err
	}
	if conflict := scan.addToReadSet(ctx, false); conflict != nil {
		return conflict
	}
	return err
}

// lockWork is the approximate cost of finding, locking and keeping one row, in the units of expr.Env.Spend.
const lockWork = 2048

func (r *lockingScan) candidate(row []datum.Datum) (lockCandidate, error) {
	if err := r.sc.Env.Spend(lockWork); err != nil {
		return lockCandidate{}, err
	}
	row = operator.Clone(row)
	id, err := plan.KeyOf(r.s.Table, row[r.key:])
	return lockCandidate{id: id, row: row, partition: object.PartitionID(row[r.width].Int())}, err
}
