package scans

import (
	"context"
	"maps"
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/planner/execute/globalindex"
	"github.com/ssmr/ssmr/planner/execute/operator"
	"github.com/ssmr/ssmr/planner/execute/projection"
	"github.com/ssmr/ssmr/planner/execute/txn/locking"
	"github.com/ssmr/ssmr/planner/plans/plan"
)

// This file tells the claims whose rows have their keys, the live ones, from the others. See "Claims" in ../DESIGN.md.

// Entries maps the IDs of unique index entries to all their columns.
type Entries = map[object.ID][]datum.Datum

// LiveEntries returns the entries whose rows have their keys in the latest state, as the transaction sees it.
func (sc *Scanner) LiveEntries(ctx context.Context, n *globalindex.Index, entries Entries) (Entries, error) {
	return sc.liveEntries(ctx, n, entries, sc.reader(0))
}

// CheckEntries is like LiveEntries, but first waits for the transactions that may add the keys to the rows or remove them.
func (sc *Scanner) CheckEntries(ctx context.Context, n *globalindex.Index, entries Entries, wait command.LockWaitPolicy) (Entries, error) {
	entries, err := sc.withoutSuperseded(ctx, n, entries)
	if err != nil {
		return nil, err
	}
	return sc.liveEntries(ctx, n, entries, func(ctx context.Context, t *catalog.Table, columns []int, ids []object.ID) (map[object.ID][]datum.Datum, error) {
		return sc.CheckKeys(ctx, t, columns, ids, wait)
	})
}

// claimState says what the row of a claim is like.
type claimState uint8

const (
	rowAbsent   claimState = iota // an insert may be in flight
	rowHasKey                     // the claim is live
	rowLacksKey                   // the claim is dead, because nobody makes a claim for a row that exists
)

func (sc *Scanner) liveEntries(ctx context.Context, n *globalindex.Index, entries Entries, read objectReader) (Entries, error) {
	return sc.filterClaims(ctx, n, entries, read, func(s claimState) bool { return s == rowHasKey })
}

// withoutSuperseded omits the claims whose rows exist with other keys, so that the caller does not wait for these rows.
func (sc *Scanner) withoutSuperseded(ctx context.Context, n *globalindex.Index, entries Entries) (Entries, error) {
	set := sc.Tx.ReadWriteSet()
	defer set.ForgetObjects(set.Mark(), func(object.ID) bool { return false }) // the caller reads the rows that matter again
	return sc.filterClaims(ctx, n, entries, sc.reader(0), func(s claimState) bool { return s != rowLacksKey })
}

// filterClaims reads the rows of entries, and returns the entries to keep. If the index has no claims, it returns all.
func (sc *Scanner) filterClaims(ctx context.Context, n *globalindex.Index, entries Entries, read objectReader, keep func(claimState) bool) (Entries, error) {
	if len(entries) == 0 || !n.HasClaims() {
		return entries, nil
	}
	rows, err := rowsOf(n, entries)
	if err != nil {
		return nil, err
	}
	existing, err := read(ctx, n.Table, n.Def.Reads, slices.Compact(rows.ids()))
	if err != nil {
		return nil, err
	}
	kept := make(Entries, len(entries))
	for id, row := range rows {
		if err := sc.Env.Spend(1); err != nil {
			return nil, err
		}
		state := rowAbsent
		if existing[row] != nil {
			actual, _, err := n.Entry(&sc.Env, projection.Expand(n.Table, n.Def.Reads, existing[row]))
			if err != nil {
				return nil, err
			}
			state = rowLacksKey
			if actual == id {
				state = rowHasKey
			}
		}
		if keep(state) {
			kept[id] = entries[id]
		}
	}
	return kept, nil
}

func rowsOf(n *globalindex.Index, entries Entries) (_ rowsByKey, err error) {
	rows := make(rowsByKey, len(entries))
	for id, values := range entries {
		if rows[id], err = n.RowOf(values); err != nil {
			return nil, err
		}
	}
	return rows, nil
}

// entriesToLock omits the dead and uncommitted claims from the result of a lookup, because a statement must not wait for their rows.
func (sc *Scanner) entriesToLock(ctx context.Context, a *plan.Access, n *globalindex.Index, entries Entries) (Entries, error) {
	if len(entries) == 0 || !n.HasClaims() || sc.Tx == nil || sc.locksOnlyIfExists(a) {
		return entries, nil
	}
	if sc.SnapshotOf(a.Table) != nil {
		return sc.liveEntries(ctx, n, entries, sc.ReadInSnapshot)
	}
	set := sc.Tx.ReadWriteSet()
	mark := set.Mark()
	live, err := sc.LiveEntries(ctx, n, entries)
	if err != nil {
		return nil, err
	}
	rows, err := rowsOf(n, live)
	if err != nil {
		return nil, err
	}
	locked := rows.ids()
	set.ForgetObjects(mark, func(id object.ID) bool { _, found := slices.BinarySearch(locked, id); return !found }) // they are read again
	// A row that is absent because it has just changed its placement group must be followed there.
	now, err := sc.ReadByIDs(ctx, n.EntryTable, n.RowColumns(), rows.missing(slices.Collect(maps.Keys(entries))), 0)
	for id, values := range now {
		if !n.SameRow(values, entries[id]) {
			live[id] = values
		}
	}
	return live, err
}

// locksOnlyIfExists reports whether the statement locks one row at most, with command.LockWaitsIfExists.
func (sc *Scanner) locksOnlyIfExists(a *plan.Access) bool {
	wait := command.LockWaits
	if lock := sc.Plan.ExecutedPlan().RowLock(); lock != nil {
		wait = lock.Wait
	}
	only, _, _ := sc.Plan.OnlyAccess()
	return only == a && len(a.Or) == 0 && a.Entries.IsSingleKey() && sc.Tx.Locks.IfExists(wait) == command.LockWaitsIfExists
}

// lockClaimedParents is LockParentObjects for an index with claims. The lock on a row protects its key.
func (sc *Scanner) lockClaimedParents(ctx context.Context, p *ParentKeyResolver, keys []object.ID) (Entries, error) {
	n, err := globalindex.New(p.Table, p.Index)
	if err != nil {
		return nil, err
	}
	parents := make(Entries, len(keys))
	// As in idLookup.lockParents, the second pass is for parents that do not exist or have just changed their placement group.
	for _, mode := range []command.RowLockMode{0, command.ForKeyShare} {
		keys = slices.DeleteFunc(slices.Clone(keys), func(key object.ID) bool { return parents[key] != nil })
		entries, err := sc.ReadByIDs(ctx, n.EntryTable, n.RowColumns(), keys, mode)
		if err == nil {
			entries, err = sc.shareClaimedRows(ctx, n, entries, keys)
		}
		if err != nil {
			return nil, err
		}
		maps.Copy(parents, entries)
	}
	return parents, nil
}

// shareClaimedRows locks the rows of entries FOR KEY SHARE, and returns the live entries. If it must wait, it follows the order of keys.
func (sc *Scanner) shareClaimedRows(ctx context.Context, n *globalindex.Index, entries Entries, keys []object.ID) (Entries, error) {
	locks, set := &sc.Tx.Locks, sc.Tx.ReadWriteSet()
	locked, read := locks.Count(), set.Mark()
	live, err := sc.liveEntries(ctx, n, entries, func(ctx context.Context, t *catalog.Table, columns []int, ids []object.ID) (map[object.ID][]datum.Datum, error) {
		return sc.LockAndRead(ctx, t, columns, ids, command.ForKeyShare, command.LockFails)
	})
	if err != nil && !locking.WouldWait(err) || err == nil && len(live) == len(entries) {
		return live, err
	}
	set.Forget(read)
	if err := locks.UnlockOthers(ctx, locked, nil); err != nil {
		return nil, err
	}
	if entries, err = sc.withoutSuperseded(ctx, n, entries); err != nil {
		return nil, err
	}
	rows, err := rowsOf(n, entries)
	if err != nil {
		return nil, err
	}
	var ordered []object.ID
	for _, key := range keys {
		if row, ok := rows[key]; ok {
			ordered = append(ordered, row)
			delete(rows, key)
		}
	}
	return sc.liveEntries(ctx, n, entries, func(ctx context.Context, t *catalog.Table, columns []int, _ []object.ID) (map[object.ID][]datum.Datum, error) {
		return sc.shareKeys(ctx, t, columns, ordered)
	})
}

// readLiveParents reads objects of p.LookupTable, with the storage keys of their rows, and omits the claims that are not live.
func (sc *Scanner) readLiveParents(ctx context.Context, p *ParentKeyResolver, ids []object.ID, read objectReader) (map[object.ID][]datum.Datum, error) {
	found, err := read(ctx, p.LookupTable, p.StorageKeyColumns(), ids)
	if err != nil || !p.Table.HasClaims(p.Index) {
		return found, err
	}
	n, err := globalindex.New(p.Table, p.Index)
	if err != nil {
		return nil, err
	}
	return sc.liveEntries(ctx, n, found, read)
}

// ExistingParents returns the results of p.ID that have a parent row. It takes no locks. p.PlacedByParent must be false.
func (sc *Scanner) ExistingParents(ctx context.Context, p *ParentKeyResolver, ids []object.ID) (map[object.ID]bool, error) {
	if !p.Table.HasClaims(p.Index) {
		return sc.svc.Existing(ctx, sc.Stats, sc.Tx, p.LookupTable, ids)
	}
	defer sc.releaseReads(sc.Held.Bytes())
	parents, err := sc.readLiveParents(ctx, p, ids, sc.reader(0))
	exist := make(map[object.ID]bool, len(parents))
	for id := range parents {
		exist[id] = true
	}
	return exist, err
}

// EachDeadClaims passes batches of the claims of n that are not live to use. Some may belong to inserts that are in flight.
func (sc *Scanner) EachDeadClaims(ctx context.Context, n *globalindex.Index, use func(ids []object.ID) error) error {
	rows, err := sc.OpenScan(ScanOfColumns(n.EntryTable, n.RowColumns()))
	if err != nil {
		return err
	}
	defer rows.Close()
	for {
		batch, err := collectByID(ctx, n.EntryTable, &firstRows{rows, RowsPerBatch(n.Table)})
		if err != nil || len(batch) == 0 {
			return err
		}
		held := sc.Held.Bytes()
		live, err := sc.LiveEntries(ctx, n, batch)
		if err != nil {
			return err
		}
		sc.releaseReads(held)
		maps.DeleteFunc(batch, func(id object.ID, _ []datum.Datum) bool { return live[id] != nil })
		if err := use(slices.Sorted(maps.Keys(batch))); err != nil {
			return err
		}
	}
}

// firstRows ends a stream after some rows, and leaves the rest to a later reader.
type firstRows struct {
	operator.Rows
	left int
}

// Next implements operator.Rows.
func (r *firstRows) Next(ctx context.Context) ([]datum.Datum, bool, error) {
	if r.left == 0 {
		return nil, false, nil
	}
	r.left--
	return r.Rows.Next(ctx)
}
