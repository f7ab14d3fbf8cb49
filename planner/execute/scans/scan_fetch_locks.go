package scans

import (
	"context"

	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/planner/execute/operator"
	"github.com/ssmr/ssmr/planner/plans/plan"
)

// The rows of a cursor are found when it is opened, and locked as they are fetched. A fetch reads the rows again under
// their locks, and drops those that no longer match. Other statements of the transaction run between the fetches, so each fetch
// releases only locks that it has taken itself. A stage with a plan.Demand works in the same way within its statement.

// fetchLocks is the state of a statement whose Settings.FetchLocks is set.
type fetchLocks struct {
	active   bool  // the stage has been opened, and takes its locks on fetch
	expected int64 // see ExpectRows
}

// WorksOnFetch reports whether the statement has found its rows, and will lock each one or call its functions when it is fetched.
func (sc *Scanner) WorksOnFetch() bool {
	return sc.locking.fetch.active || sc.Settings.FetchInput != nil
}

// ExpectRows promises that the next n rows will be fetched, so that they can be locked together.
func (sc *Scanner) ExpectRows(n int64) { sc.locking.fetch.expected = n }

// fetchBatchRows returns the number of rows that a stage may lock together. If it has a plan.Demand, needed is the number of
// rows that will still be read, or negative if that is unknown.
func (sc *Scanner) fetchBatchRows(d *plan.Demand, needed int64) int {
	if d == nil {
		needed = sc.locking.fetch.expected
	}
	return int(max(1, min(needed, int64(sc.Tx.Locks.BatchSize()))))
}

// locksOnFetch reports whether a scan takes its locks on fetch. A SERIALIZABLE scan that skips no row must search until it
// holds all locks, before its key ranges enter the read set.
func (sc *Scanner) locksOnFetch(s *plan.Scan) bool {
	stage := sc.Settings.FetchLocks
	if sort, ok := stage.(*plan.Sort); ok {
		stage = sort.Input
	}
	return (stage == s || s.Demand != nil && s.Limit == nil) && sc.Tx != nil && (s.Lock.SkipsLocked() || !sc.Tx.ValidatesReads())
}

// sortBeforeLocks returns the stage that a scan must perform itself if it takes its locks on fetch, or nil.
func (sc *Scanner) sortBeforeLocks(s *plan.Scan) *plan.Sort {
	if s.Demand != nil {
		return s.Demand.Sort
	}
	sort, _ := sc.Settings.FetchLocks.(*plan.Sort)
	return sort
}

// fetchLocker returns the rows of a lockingScan that takes its locks on fetch.
type fetchLocker struct {
	scan   *lockingScan
	search *scanRows     // nil if the objects are addressed by key
	found  operator.Rows // the rows of search, in the order of the result
	next   lockCandidate // has an empty id after the last one
	rekeys *rekeyWatch   // nil if no row can be lost to a change of its key

	returned int64
}

// openFetchLocker starts the search. Reading its first row fixes the state that it sees.
func (r *lockingScan) openFetchLocker(ctx context.Context) error {
	if err := r.tx.CheckWritable(r.s.Table, "SELECT FOR UPDATE"); err != nil {
		return err
	}
	f := &fetchLocker{scan: r}
	if r.objects.Spans != nil {
		if err := f.find(ctx); err != nil {
			return err
		}
	}
	if (r.objects.Spans != nil || findsKeysIndirectly(r.s.Access)) && !r.s.Lock.SkipsLocked() && !r.tx.RepeatableRead() {
		f.rekeys = &rekeyWatch{returned: r.sc.Run.NewBuffer()}
	}
	r.rows = f
	r.writeSeq = r.tx.ReadWriteSet().WriteSeq()
	if r.s.Demand == nil {
		r.sc.locking.fetch.active = true
	}
	if err := f.advance(ctx); err != nil {
		r.Close()
		return err
	}
	return nil
}

// find starts a search, and sets f.search and f.found unless it fails.
func (f *fetchLocker) find(ctx context.Context) error {
	r := f.scan
	found, search, err := r.open(r.find, searchLimit{rows: -1})
	if err != nil {
		return err
	}
	if sort := r.sc.sortBeforeLocks(r.s); sort != nil {
		r.sc.Run.SortedBySource = sort
		if r.s.Order == nil {
			found = r.sc.Run.Sort(found, sort.Order, -1)
		}
	} else if order := r.s.TableOrder; order != nil {
		found = r.sc.Run.SortFirst(found, order.Keys, plan.TableOrderRows)
	}
	if !r.s.Lock.SkipsLocked() { // all rows will probably be fetched, and an open read would not survive a failover
		if found, err = r.sc.Run.Materialize(ctx, found); err != nil {
			search.Close()
			return err
		}
	}
	f.found, f.search = found, search
	return nil
}

// advance sets f.next.
func (f *fetchLocker) advance(ctx context.Context) error {
	r := f.scan
	f.next = lockCandidate{}
	if f.search == nil {
		if ids := r.objects.IDs; len(ids) > 0 {
			f.next.id, r.objects.IDs = ids[0], ids[1:]
		}
		return nil
	}
	for {
		row, ok, err := f.found.Next(ctx)
		if err != nil {
			return r.searchError(ctx, f.search, err)
		}
		if !ok {
			return nil
		}
		c, err := r.candidate(row)
		if err != nil || !f.rekeys.ignores(r, c) {
			f.next = c
			return err
		}
	}
}

// Next implements operator.Rows.
func (f *fetchLocker) Next(ctx context.Context) ([]datum.Datum, bool, error) {
	for {
		row, ok, err := f.scan.result.batch.Next(ctx)
		switch {
		case ok || err != nil:
			f.returned++
			return row, ok, err
		case f.next.id != "":
			err = f.lockBatch(ctx)
		case f.rekeys.needsSearch(ctx, f.scan):
			err = f.searchAgain(ctx)
		default:
			return nil, false, nil
		}
		if err != nil {
			return nil, false, err
		}
	}
}

// lockBatch replaces the scan's result by the next candidates that it can lock.
func (f *fetchLocker) lockBatch(ctx context.Context) error {
	r := f.scan
	r.result.discard()
	var list []lockCandidate
	var bytes int64
	for f.next.id != "" && len(list) < r.sc.fetchBatchRows(r.s.Demand, r.first-f.returned) && !fillsLockBatch(r.tx, len(list), bytes) {
		list = append(list, f.next)
		bytes += operator.RowBytes(f.next.row)
		if err := f.advance(ctx); err != nil {
			return err
		}
	}
	r.tx.Locks.RelyOn(r.s.Lock)
	r.since = r.tx.Locks.Count()
	if err := f.rekeys.lock(ctx, r, list); err != nil {
		return err
	}
	return r.trimLocks(ctx)
}

// Close implements operator.Rows.
func (f *fetchLocker) Close() {
	if f.search != nil {
		f.found.Close()
		f.search.Close()
	}
	if f.rekeys != nil {
		f.rekeys.returned.Close()
	}
}

// lockRowsOnFetch is openLockRows for a stage that takes its locks on fetch. It stores all rows of the input, so that no later
// write of the transaction can affect the join, and no routine runs during a fetch.
func (sc *Scanner) lockRowsOnFetch(ctx context.Context, locker *rowLocker) (_ operator.Rows, err error) {
	if locker.input, err = sc.Run.Materialize(ctx, locker.input); err != nil {
		return nil, err
	}
	locker.onFetch = true
	if locker.plan.Demand != nil { // the statement reads all rows that it needs before it returns
		return locker, nil
	}
	for _, t := range locker.plan.Tables {
		if err := sc.ComputeLazyParams(&t.Scan.Program); err != nil {
			locker.Close()
			return nil, err
		}
	}
	sc.FreezeLazyParams()
	sc.locking.fetch.active = true
	return locker, nil
}
