package scans

import (
	"context"
	"errors"
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/resource/memory"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/planner/execute/interrupt"
	"github.com/ssmr/ssmr/planner/execute/operator"
	"github.com/ssmr/ssmr/planner/execute/projection"
	"github.com/ssmr/ssmr/planner/execute/routing"
	"github.com/ssmr/ssmr/planner/execute/stmt"
	"github.com/ssmr/ssmr/planner/execute/txn"
	"github.com/ssmr/ssmr/planner/plan"
)

// lockingScan implements SELECT ... FOR UPDATE and FOR SHARE on one table. It locks the rows of a scan and returns
// their state under the lock. All the work happens on the first call of Next.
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
type lockingScan struct {
	sc      *Scanner
	tx      *txn.Transaction
	s       *plan.Scan
	objects plan.ResolvedKeys
	named   []object.ID   // the objects that the statement addresses by key, even if objects has them as ranges
	read    command.Read  // also projects the primary key, and the revision if requiresUnchanged
	find    []byte        // pushed-down expression for search, without volatile conditions
	from    *txn.Snapshot // the snapshot to search; nil for the latest state
	width   int
	key     int   // position of the primary key in the rows of read
	first   int64 // number of rows needed; -1 means all
	memory  operator.Memory

	kept      *operator.BufferedRows
	ids       []object.ID // object ids of the rows in kept
	writeSeq  uint64      // the transaction's write counter when the rows were read
	lockCalls uint64      // number of lockCandidates calls so far
}

func (sc *Scanner) openLocking(s *plan.Scan, objects plan.ResolvedKeys, named []object.ID, read command.Read, first int64) (operator.Rows, error) {
	r := &lockingScan{sc: sc, tx: sc.Tx, s: s, objects: objects, named: named, read: read, first: first, memory: sc.Run.Memory("FOR UPDATE")}
	p := s.Program.Sent()
	r.key = len(p.Project)
	p.Project, r.from = projection.WithKey(p.Project, s.Table), sc.SnapshotOf(s.Table)
	if r.requiresUnchanged() {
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
	return r, nil
}

// requiresUnchanged reports whether the locked rows must be unchanged since the snapshot.
func (r *lockingScan) requiresUnchanged() bool { return r.from != nil && r.s.Lock.RequiresUnchanged }

func (r *lockingScan) Next(ctx context.Context) ([]datum.Datum, bool, error) {
	if r.kept == nil {
		r.kept = &operator.BufferedRows{}
		locked := 0
		if r.tx != nil {
			locked = r.tx.Locks.Count()
		}
		if err := r.fill(ctx); err != nil {
			if r.sc.Tx != nil && errors.Is(err, routing.ErrRestart) { // the next attempt may not need these rows
				_ = r.tx.Locks.UnlockOthers(ctx, locked, nil)
			}
			return nil, false, err
		}
		if err := r.unlockUnreturned(ctx, locked); err != nil {
			return nil, false, err
		}
		if err := r.sc.attempt.check(r.s.Access, int64(len(r.kept.Rows))); err != nil {
			return nil, false, err
		}
		if err := r.sortInTableOrder(); err != nil {
			return nil, false, err
		}
		r.writeSeq = r.tx.ReadWriteSet().WriteSeq()
	}
	for {
		row, ok, err := r.kept.Next(ctx)
		if err != nil || !ok {
			return nil, false, err
		}
		if r.sc.checksWrittenRows(r.s.Lock) || !r.tx.ReadWriteSet().WrittenSince(r.writeSeq, r.ids[r.kept.Returned()-1]) {
			return row[:r.s.Columns], true, nil
		}
	}
}

// checksWrittenRows reports whether a scan with this lock must also return the rows that were written after it read them.
// The UPDATE or DELETE that reads the scan fails if a routine has written one (see rowsToModify.add in package dml).
func (sc *Scanner) checksWrittenRows(lock *plan.Lock) bool {
	return sc.Plan.Routines.MayWrite() && lock != nil && lock.Implied
}

// unlockUnreturned releases the locks on rows that are not returned. since is the number of locks held before the
// scan.
func (r *lockingScan) unlockUnreturned(ctx context.Context, since int) error {
	if r.sc.Tx == nil {
		return nil
	}
	return r.tx.Locks.UnlockOthers(ctx, since, r.ids)
}

func (r *lockingScan) Close() {
	if r.kept == nil {
		r.kept = &operator.BufferedRows{}
	}
	r.kept.Close()
}

func (r *lockingScan) fill(ctx context.Context) (err error) {
	if r.tx == nil {
		r.tx = r.sc.svc.deps.Txns.Begin(txn.Options{Autocommit: true, LockTimeout: r.sc.Settings.LockTimeout})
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

// lockCandidate is an object that may be locked and returned. row is the version that the search found, or nil if
// the object has not been read.
type lockCandidate struct {
	id  object.ID
	row []datum.Datum
}

// needed returns the number of rows that are still needed, or -1 for all.
func (r *lockingScan) needed() int64 {
	if r.first < 0 {
		return -1
	}
	return max(0, r.first-int64(len(r.kept.Rows)))
}

// lockByIDs locks the objects that the statement addresses by key.
func (r *lockingScan) lockByIDs(ctx context.Context) error {
	ids := r.objects.IDs
	for len(ids) > 0 && r.needed() != 0 {
		n := int64(len(ids))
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
		ids = ids[n:]
	}
	return nil
}

// lockCandidates tries to lock the candidates. Each row that it locks is read again under the lock and added to the
// result.
func (r *lockingScan) lockCandidates(ctx context.Context, list []lockCandidate) error {
	ids := make([]object.ID, len(list))
	for i := range list {
		ids[i] = list[i].id
	}
	read, batch := r.tx.ReadWriteSet().Mark(), r.read
	batch.Context.Reseed(r.lockCalls)
	r.lockCalls++
	found, err := r.sc.readLocked(ctx, r.tx, r.s, ids, batch, r.width, r.key)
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
	if len(found) < len(list) && !r.s.Lock.SkipsLocked() {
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
			r.sc.outdated, row = true, c.row // lock the remaining rows before the statement is restarted
		}
		if err := r.keep(ctx, c.id, row); err != nil {
			return err
		}
	}
	return nil
}

// readLocked locks objects in order, using the scan's lock mode, and returns their rows as read under the lock. The
// width argument is the number of columns in each row, and key is the position of the first primary key column.
func (sc *Scanner) readLocked(ctx context.Context, tx *txn.Transaction, s *plan.Scan, ids []object.ID, read command.Read, width, key int) (map[object.ID][]datum.Datum, error) {
	lock := s.Lock
	if lock != nil {
		lock = &plan.Lock{Mode: tx.Locks.ModeOf(lock), Wait: lock.Wait, Implied: lock.Implied}
		if err := sc.failBeforeWaiting(ctx, s.Table, ids, lock.Mode); err != nil {
			return nil, err
		}
	}
	// LockWaitsIfExists does not apply to these locks, which must not conflict with an uncommitted INSERT either.
	if lock != nil && len(ids) == 1 && (lock.Wait == command.LockFails || s.Table.Placement.Replicated) &&
		(sc.Tx == nil || tx.ReadCommitted() && sc.Snapshot == nil) {
		if existing, err := sc.svc.Existing(ctx, sc.Stats, sc.Tx, s.Table, ids); len(existing) == 0 || err != nil {
			return nil, err
		}
	}
	if lock.SkipsLocked() {
		skipped, err := tx.Locks.LockIDs(ctx, sc.Stats, s.Table, ids, nil, lock.Mode, lock.Wait)
		if err != nil {
			return nil, err
		}
		others, err := txn.IDSet(ctx, skipped)
		if err != nil {
			return nil, err
		}
		ids = slices.DeleteFunc(ids, func(id object.ID) bool { return others[id] })
		lock.Wait = command.LockWaits
	} else if len(ids)+tx.Locks.Retained() > 1 && lock != nil && lock.Wait == command.LockWaits && !lock.Implied {
		if err := tx.Locks.LockInOrder(ctx, sc.Stats, s.Table, ids, nil, lock.Mode); err != nil {
			return nil, err
		}
	} else if lock != nil && s.Table.Placement.Replicated { // the read below would not lock the copies
		if _, err := tx.Locks.LockIDs(ctx, sc.Stats, s.Table, ids, nil, lock.Mode, lock.Wait); err != nil {
			return nil, lockError(s, err)
		}
	} else if lock != nil {
		lock.Wait = tx.Locks.IfExists(lock.Wait)
	}
	if len(ids) == 0 {
		return nil, nil
	}
	if lock != nil && sc.searchesTxnSnapshot(s.Table) {
		if err := sc.lockUnchanged(ctx, s.Table, ids, lock); err != nil {
			return nil, lockError(s, err)
		}
		if lock.Mode == command.ForKeyShare { // the other columns may have changed
			return sc.rereadInSnapshot(ctx, s.Table, ids, read, width, key)
		}
	}
	held := memory.Reservation{Account: sc.Settings.Memory}
	defer held.Release()
	k := &pointReadRows{read: read, width: width, lock: lock, held: &held}
	if err := k.begin(ctx, sc.svc, sc.Stats, tx, s.Table, ids); err != nil {
		return nil, err
	}
	defer k.Close()
	found := make(map[object.ID][]datum.Datum, min(len(ids), interrupt.MaxPresized))
	for {
		row, ok, err := k.Next(ctx)
		if !ok {
			sc.attempt.existing += k.existing
			return found, lockError(s, err)
		}
		if err := sc.Env.Spend(lockWork); err != nil {
			return nil, err
		}
		id, err := plan.KeyOf(s.Table, row[key:])
		if err != nil {
			return nil, err
		}
		found[id] = operator.Clone(row)
	}
}

// unchanged reports whether a candidate's row has the same revision under the lock as in the snapshot.
func (r *lockingScan) unchanged(c lockCandidate, locked []datum.Datum) bool {
	if o := r.tx.ReadWriteSet().Object(c.id); o != nil && o.Kind != command.EffectNone {
		return true // the transaction wrote the row itself
	}
	return locked != nil && locked[r.width-1].Int() == c.row[r.width-1].Int()
}

// lockError adds the table name to a NOWAIT error.
func lockError(s *plan.Scan, err error) error {
	if e := pgerror.As(err); e != nil && e.Code == pgerror.LockNotAvailable && s.Lock != nil && s.Lock.Wait == command.LockFails {
		return errNoWait(s.Table.Name)
	}
	return err
}

// keep adds a row to the result. A nil row is ignored.
func (r *lockingScan) keep(ctx context.Context, id object.ID, row []datum.Datum) error {
	if row == nil {
		return nil
	}
	if err := r.memory.Reserve(ctx, operator.RowBytes(row)); err != nil {
		return err
	}
	r.kept.Rows, r.ids = append(r.kept.Rows, row[:r.key]), append(r.ids, id)
	return nil
}

// search scans the key ranges and locks the matching rows until it has enough. It does not look for rows that
// appear concurrently.
func (r *lockingScan) search(ctx context.Context) error {
	tried := make(map[object.ID]bool)
	limit, growth := r.firstLimit()
	for ; ; limit.rows *= growth {
		truncated, err := r.searchOnce(ctx, limit, tried)
		if err != nil || r.needed() == 0 || !truncated {
			return err
		}
	}
}

// searchLimit is the number of rows that a search requests from each partition, or -1 for all.
type searchLimit struct {
	rows int64
	// divided means that the search can use that many rows of each partition, instead of that many in total.
	divided bool
}

// spareRows is the number of extra rows in the first search. They replace those that other workers of a queue have locked.
const spareRows = 16

// firstLimit returns the limit of the first search, and the factor by which it grows. If another search is cheap because it
// needs no full scan, the rows are divided among the partitions.
func (r *lockingScan) firstLimit() (limit searchLimit, growth int64) {
	partitions := r.sc.partitionsSharing(r.s)
	switch {
	case r.first < 0:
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
				partition = row[r.width].Int()
			}
			if used[partition]++; last == nil && used[partition] == limit.rows {
				last = c.row
			}
			if tried[c.id] {
				continue
			}
			tried[c.id] = true
			list = append(list, c)
		}
		if need := r.needed(); !ok || need > 0 && int64(len(list)) >= need || len(list) >= routing.MaxReadTargets {
			if err := r.lockCandidates(ctx, list); err != nil {
				return false, err
			}
			list = nil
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
	return lockCandidate{id: id, row: row}, err
}

// searchUntilLocked searches the key ranges and locks the matching rows, until a search finds only rows that are
// already locked. Under READ COMMITTED, and outside a transaction, it repeats at most MaxSearches times.
func (r *lockingScan) searchUntilLocked(ctx context.Context) error {
	wait, since := r.sc.svc.router.NewBackoff(), r.tx.Locks.Count()
	for round := 0; ; round++ {
		if round > r.sc.svc.cfg.MaxRounds {
			return routing.ErrRetryBudgetExhausted("the rows to lock keep changing concurrently")
		}
		found := txn.ObjectPartitions{}
		missing, err := r.searchForUnlocked(ctx, found)
		if err == nil && missing == nil && len(r.ids) < len(r.named) {
			err = r.sc.RestartIfRekeyed(ctx, r.s.Access, r.named)
		}
		if err != nil || missing == nil {
			return err
		}
		if r.sc.Tx == nil && round >= MaxSearches { // the rows are consistent, and their locks would be released immediately
			return nil
		}
		if r.tx.ReadCommitted() && round > 0 && !r.s.Lock.Implied { // a new row may precede some that are locked
			first := slices.Index(r.ids, missing[0])
			if missing = r.ids[first:]; round >= MaxSearches {
				first = 0
			}
			if err := r.tx.Locks.UnlockOthers(ctx, since, r.ids[:first]); err != nil {
				return err
			}
		}
		if r.tx.ReadCommitted() && round >= MaxSearches && r.sc.Purpose != stmt.ReferentialAction { // a referential action must reach all rows
			r.forget()
			return r.search(ctx)
		}
		if lock, mode := r.s.Lock, r.tx.Locks.ModeOf(r.s.Lock); lock.Wait == command.LockWaits && len(missing) > 1 {
			err = r.tx.Locks.LockInOrder(ctx, r.sc.Stats, r.s.Table, missing, found, mode)
		} else {
			_, err = r.tx.Locks.LockIDs(ctx, r.sc.Stats, r.s.Table, missing, found, mode, lock.Wait)
		}
		if err != nil {
			return lockError(r.s, err)
		}
		wait.ShouldWait = round > 3
		if err := wait.Pause(ctx, "the rows to lock keep changing concurrently"); err != nil {
			return err
		}
	}
}

// forget discards the result rows collected so far.
func (r *lockingScan) forget() {
	r.kept.Rows, r.ids = nil, nil
	r.memory.Release()
}

// searchForUnlocked runs one search, returns the matching objects that are not locked yet, and records their
// partitions in found. If there are none, the rows of this search are the result.
func (r *lockingScan) searchForUnlocked(ctx context.Context, found txn.ObjectPartitions) (missing []object.ID, err error) {
	input, scan, err := r.open(r.read.PushdownExpr, searchLimit{rows: r.first})
	if err != nil {
		return nil, err
	}
	defer scan.Close()
	defer input.Close()
	r.forget()
	mode := r.tx.Locks.ModeOf(r.s.Lock)
	for r.needed() != 0 {
		row, ok, err := input.Next(ctx)
		if err != nil {
			return nil, r.searchError(ctx, scan, err)
		}
		if !ok {
			break
		}
		c, err := r.candidate(row)
		if err != nil {
			return nil, err
		}
		part := object.PartitionID(row[r.width].Int())
		if !r.tx.Locks.HoldsIn(part, c.id, mode) {
			missing = append(missing, c.id)
		}
		if missing != nil {
			found[c.id] = part
		}
		if err := r.keep(ctx, c.id, c.row); err != nil {
			return nil, err
		}
	}
	if missing != nil || r.sc.Tx == nil {
		return missing, nil
	}
	return nil, scan.addToReadSet(ctx, true)
}

func errNoWait(table string) *pgerror.Error {
	return pgerror.New(pgerror.LockNotAvailable, "could not obtain lock on row in relation %q", table)
}

// MaxSearches limits how often a statement repeats its search for rows that appeared while it was locking the
// others. After that, READ COMMITTED ignores newer rows. PostgreSQL never repeats the search, so it always ignores
// them.
const MaxSearches = 2

// ErrRegrouped restarts a statement that has found a row, but could not lock it under the same id.
func ErrRegrouped(t *catalog.Table) error {
	return routing.MarkRestartable(txn.ErrConflict(t, &command.Conflict{}))
}

// restartIfGone returns ErrRegrouped if another transaction has removed one of the ids, which the caller has locked.
func (sc *Scanner) restartIfGone(ctx context.Context, t *catalog.Table, ids []object.ID) error {
	ids = slices.DeleteFunc(ids, func(id object.ID) bool { _, own := sc.Tx.ReadWriteSet().OwnWrite(id); return own })
	existing, err := sc.ReadByIDs(ctx, t, nil, ids, 0)
	if err == nil && slices.ContainsFunc(ids, func(id object.ID) bool { return existing[id] == nil }) {
		return ErrRegrouped(t)
	}
	return err
}
