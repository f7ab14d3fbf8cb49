package scans

import (
	"context"
	"maps"
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/testhooks/inject"
	"github.com/ssmr/ssmr/planner/execute/interrupt"
	"github.com/ssmr/ssmr/planner/execute/operator"
	"github.com/ssmr/ssmr/planner/execute/routing"
	"github.com/ssmr/ssmr/planner/execute/txn"
	"github.com/ssmr/ssmr/planner/execute/txn/locking"
	"github.com/ssmr/ssmr/planner/execute/txn/txnstate"
	"github.com/ssmr/ssmr/planner/plans/plan"
)

// This file enforces REPEATABLE READ's rule that the first updater wins. See ../DESIGN.md, "Snapshot isolation".

// ChecksConcurrentUpdates reports whether the rows of t that the statement writes or locks must be unchanged since the
// transaction's snapshot.
func (sc *Scanner) ChecksConcurrentUpdates(t *catalog.Table) bool {
	return sc.Tx.RepeatableRead() && sc.Tx.Snapshot() != nil && !sc.Tx.Reads.BypassesSnapshot(t)
}

// searchesTxnSnapshot reports whether the statement also finds those rows in the snapshot. Internal steps, such as
// referential actions, search the latest state.
func (sc *Scanner) searchesTxnSnapshot(t *catalog.Table) bool {
	return sc.Snapshot != nil && sc.ChecksConcurrentUpdates(t)
}

func revisionColumn(t *catalog.Table) []int { return []int{len(t.Columns) + catalog.RevisionColumn} }

// revisionOf returns the revision in a row's last column, or 0 for a nil row.
func revisionOf(row []datum.Datum) object.Revision {
	if row == nil {
		return 0
	}
	return object.Revision(row[len(row)-1].Int())
}

// maxRememberedRevisions limits scanState.snapshotRevisions. Other revisions are read again if they are needed.
const maxRememberedRevisions = 1 << 16

// rememberRevision records the revision of a row that was read from the transaction's snapshot.
func (sc *Scanner) rememberRevision(id object.ID, row []datum.Datum) {
	if sc.snapshotRevisions == nil || len(sc.snapshotRevisions) >= inject.Shrink(inject.LockCounts, maxRememberedRevisions, 16) {
		sc.snapshotRevisions = make(map[object.ID]object.Revision)
	}
	sc.snapshotRevisions[id] = revisionOf(row)
}

func (sc *Scanner) isOwnWrite(id object.ID) bool {
	_, own := sc.Tx.ReadWriteSet().OwnWrite(id)
	return own
}

// RequireRevisions fails with 40001 unless the rows have the given revisions in the transaction's snapshot. Revision 0 stands
// for a row that does not exist. The rows that the transaction has written are exempt.
func (sc *Scanner) RequireRevisions(ctx context.Context, t *catalog.Table, latest map[object.ID]object.Revision) error {
	var unknown []object.ID
	for id, revision := range latest {
		switch before, known := sc.snapshotRevisions[id]; {
		case sc.isOwnWrite(id):
		case !known:
			unknown = append(unknown, id)
		case before != revision:
			return sc.Tx.Reads.RejectConcurrentUpdate(t)
		}
	}
	rows, err := sc.readInTxnSnapshot(ctx, t, revisionColumn(t), unknown)
	if err != nil {
		return err
	}
	for i, id := range unknown {
		if err := interrupt.Poll(ctx, i); err != nil {
			return err
		}
		if revisionOf(rows[id]) != latest[id] {
			return sc.Tx.Reads.RejectConcurrentUpdate(t)
		}
		sc.rememberRevision(id, rows[id])
	}
	return nil
}

// RequireVisible fails with 40001 if one of the rows exists in a version that a REPEATABLE READ transaction cannot see. ON
// CONFLICT must not act on such a row.
func (sc *Scanner) RequireVisible(ctx context.Context, t *catalog.Table, ids []object.ID) error {
	if !sc.ChecksConcurrentUpdates(t) {
		return nil
	}
	rows, err := sc.ReadByIDs(ctx, t, revisionColumn(t), ids, 0)
	if err != nil {
		return err
	}
	latest := make(map[object.ID]object.Revision, len(rows))
	for id, row := range rows {
		latest[id] = revisionOf(row)
	}
	return sc.RequireRevisions(ctx, t, latest)
}

// readInTxnSnapshot is like ReadInSnapshot, but also works in an internal step.
func (sc *Scanner) readInTxnSnapshot(ctx context.Context, t *catalog.Table, columns []int, ids []object.ID) (map[object.ID][]datum.Datum, error) {
	outer := sc.Snapshot
	defer func() { sc.Snapshot = outer }()
	sc.Snapshot = sc.Tx.Snapshot()
	found := make(map[object.ID][]datum.Datum)
	for some := range slices.Chunk(ids, routing.MaxReadTargets()) {
		rows, err := sc.ReadInSnapshot(ctx, t, columns, some)
		if err != nil {
			return nil, err
		}
		maps.Copy(found, rows)
	}
	return found, nil
}

// lockUnchanged locks rows that were found in the transaction's snapshot, and fails with 40001 if one has changed since. As in
// PostgreSQL, FOR KEY SHARE accepts a change that leaves the row's keys as they are.
func (sc *Scanner) lockUnchanged(ctx context.Context, t *catalog.Table, ids []object.ID, lock *plan.Lock) error {
	if lock.Mode == command.ForKeyShare {
		return sc.requireSameKeys(ctx, t, ids, *lock)
	}
	return sc.requireSameRevisions(ctx, t, ids, *lock)
}

// failBeforeWaiting is like lockUnchanged, but takes no locks. A statement that is bound to fail must not first wait for a
// later writer of the row.
func (sc *Scanner) failBeforeWaiting(ctx context.Context, t *catalog.Table, ids []object.ID, mode command.RowLockMode) error {
	switch {
	case len(ids) == 0 || !sc.searchesTxnSnapshot(t):
		return nil
	case mode == command.ForKeyShare:
		return sc.requireSameKeys(ctx, t, ids, plan.Lock{})
	}
	return sc.requireSameRevisions(ctx, t, ids, plan.Lock{})
}

// lockInOrderStep locks objects for locking.Rows.InOrder. If an awaited row has changed, a REPEATABLE READ statement fails before it
// waits for the next row.
func (sc *Scanner) lockInOrderStep(ctx context.Context, tx *txn.Transaction, t *catalog.Table, ids []object.ID, found locking.ObjectPartitions, lock plan.Lock) (skipped []object.ID, err error) {
	skipped, err = tx.Locks.LockIDs(ctx, sc.Stats, t, ids, found, lock.Mode, lock.Wait)
	if err == nil && lock.Wait == command.LockWaits {
		err = sc.failBeforeWaiting(ctx, t, ids, lock.Mode)
	}
	return skipped, err
}

// requireSameRevisions is like requireSameKeys, for any change of the rows.
func (sc *Scanner) requireSameRevisions(ctx context.Context, t *catalog.Table, ids []object.ID, lock plan.Lock) error {
	rows, err := sc.LockAndRead(ctx, t, revisionColumn(t), ids, lock.Mode, lock.Wait)
	if err != nil {
		return err
	}
	latest := make(map[object.ID]object.Revision, len(ids))
	for _, id := range ids {
		latest[id] = revisionOf(rows[id])
	}
	return sc.RequireRevisions(ctx, t, latest)
}

// requireSameKeys fails with 40001 if one of the rows was deleted, or has other unique keys than in the transaction's snapshot.
// It first takes the lock, unless that is zero.
func (sc *Scanner) requireSameKeys(ctx context.Context, t *catalog.Table, ids []object.ID, lock plan.Lock) error {
	var keys []int
	for i := range t.Indexes {
		keys = append(keys, KeyColumns(t, &t.Indexes[i])...)
	}
	latest, err := sc.LockAndRead(ctx, t, keys, ids, lock.Mode, lock.Wait)
	if err != nil {
		return err
	}
	before, err := sc.readInTxnSnapshot(ctx, t, keys, ids)
	if err == nil && !maps.EqualFunc(before, latest, sameValues) {
		return sc.Tx.Reads.RejectConcurrentUpdate(t)
	}
	return err
}

func sameValues(a, b []datum.Datum) bool {
	return slices.EqualFunc(a, b, func(x, y datum.Datum) bool { return x.IsNull() == y.IsNull() && (x.IsNull() || datum.Equal(x, y)) })
}

// rereadInSnapshot returns the same as readLocked, from the statement's snapshot.
func (sc *Scanner) rereadInSnapshot(ctx context.Context, t *catalog.Table, ids []object.ID, read command.Read, width, key int) (map[object.ID][]datum.Datum, error) {
	objects := sc.idsAsRanges(t, plan.ResolvedKeys{IDs: slices.Sorted(slices.Values(ids))})
	read.Spans, read.Lookup = objects.Spans, nil
	scan, err := sc.scanHome(t, read, width, nil, &objects)
	if err != nil {
		return nil, err
	}
	defer scan.Close()
	scan.useSnapshot(sc.Snapshot)
	found := make(map[object.ID][]datum.Datum)
	for {
		row, ok, err := scan.Next(ctx)
		if !ok {
			return found, err
		}
		id, err := plan.KeyOf(t, row[key:])
		if err != nil {
			return nil, err
		}
		found[id] = operator.Clone(row)
	}
}

// lockVisibleParents is LockParentObjects for REPEATABLE READ. A parent counts only if it is in the snapshot, and it must
// still exist. As for FOR KEY SHARE, its unique keys and its placement group must be unchanged.
func (sc *Scanner) lockVisibleParents(ctx context.Context, p *ParentKeyResolver, ids []object.ID) (map[object.ID][]datum.Datum, error) {
	visible, err := sc.readLiveParents(ctx, p, ids, sc.readInTxnSnapshot)
	if err != nil {
		return nil, err
	}
	absent := func(id object.ID) bool { return visible[id] == nil }
	if p.Index != nil && slices.ContainsFunc(ids, absent) && sc.Tx.Snapshot().MayLackIndex(p.Table, p.Index) {
		return nil, txnstate.ErrTableChanged(p.Table.Name)
	}
	ids = slices.DeleteFunc(slices.Clone(ids), absent)
	locked, err := sc.lockLatestParents(ctx, p, ids)
	if err != nil {
		return nil, err
	}
	if len(locked) < len(visible) {
		return nil, sc.Tx.Reads.RejectConcurrentUpdate(p.Table)
	}
	if !slices.ContainsFunc(p.Table.Indexes, func(x catalog.Index) bool { return x.Unique }) {
		return locked, nil
	}
	rows := make([]object.ID, 0, len(visible))
	for _, values := range visible {
		row, err := plan.KeyOf(p.Table, values[len(values)-len(p.Table.PrimaryKey):])
		if err != nil {
			return nil, err
		}
		rows = append(rows, row)
	}
	return locked, sc.requireSameKeys(ctx, p.Table, rows, plan.Lock{})
}
