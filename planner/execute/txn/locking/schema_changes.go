package locking

import (
	"context"
	"slices"
	"time"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/resource/retry"
	"github.com/ssmr/ssmr/internal/sql/lockmode"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/planner/execute/interrupt"
	"github.com/ssmr/ssmr/planner/execute/routing"
	"github.com/ssmr/ssmr/planner/execute/tablelocks"
)

// TableLock is a lock that a statement needs.
type TableLock struct {
	Table *catalog.Table
	Mode  lockmode.Mode
}

// LockWait says how a schema change waits for its locks.
type LockWait struct {
	Timeout      time.Duration              // 0 means no limit
	Concurrently bool                       // as in tablelocks.Request
	Meanwhile    func() error               // likewise; ignored in a transaction
	WaitsAs      func(object.TransactionID) // as in stmt.Settings; ignored in a transaction
}

// identify makes waiter stand for the session in deadlock detection, until end is called.
func (w LockWait) identify(waiter *Tables) (end func()) {
	if w.WaitsAs == nil {
		return func() {}
	}
	w.WaitsAs(waiter.rows.Owner())
	return func() { w.WaitsAs(object.TransactionID{}) }
}

// LockForSchemaChange locks tables, and locks the sequences and schemas among objects exclusively. It waits for the transactions
// that hold conflicting locks, and lets them continue and commit. The caller must call release after the change. If tl is not
// nil, the locks last until its transaction ends. Nil tables are ignored.
func (mgr *Manager) LockForSchemaChange(ctx context.Context, tl *Tables, wait LockWait, tables []TableLock, objects ...object.OID) (release func(), err error) {
	locks := append(mgr.sequencesToLock(tl, objects...), mgr.schemasToLock(tl, lockmode.AccessExclusive, objects...)...)
	var wanted []TableLock
	for _, l := range tables {
		if l.Table != nil && (tl == nil || tl.lacks(l)) {
			wanted = append(wanted, l)
			locks = append(locks, tablelocks.Lock{Table: l.Table.ID, Mode: l.Mode})
		}
	}
	if len(locks) == 0 {
		return func() {}, nil
	}
	if err := mgr.awaitInstalled(ctx, wanted); err != nil {
		return nil, err
	}
	ctx, stop := routing.WithLockTimeout(ctx, wait.Timeout)
	defer stop()
	if tl != nil {
		r := tl.lockRequest(locks...)
		r.Concurrently = wait.Concurrently
		release, err = tl.acquire(ctx, r, wanted, tl.lockRows)
		if err == nil {
			tl.retain(locks)
		}
		return release, err
	}
	return retryDeadlocks(ctx, wait, func(ctx context.Context, wait LockWait) (func(), error) {
		return mgr.lockWithoutTxn(ctx, locks, wanted, wait)
	})
}

// retryDeadlocks calls lock again if its wait ends in a deadlock, since a failed attempt holds no locks. An error of
// wait.Meanwhile is never retried, because the caller's work may be lost.
func retryDeadlocks(ctx context.Context, wait LockWait, lock func(context.Context, LockWait) (func(), error)) (release func(), err error) {
	var failure error
	if work := wait.Meanwhile; work != nil {
		wait.Meanwhile = func() error {
			failure = work()
			return failure
		}
	}
	var loop retry.Loop
	for {
		release, err = lock(loop.Attempt(ctx), wait)
		if failure != nil || !pgerror.HasCode(err, pgerror.DeadlockDetected) || !loop.Retry(ctx, retry.Doubtful) {
			return release, err
		}
	}
}

// Outwait waits until every transaction whose lock conflicts with l uses l.Table or a newer descriptor. It takes no lock, so it
// does not block other sessions.
func (mgr *Manager) Outwait(ctx context.Context, wait LockWait, l TableLock) error {
	// The reachable nodes refresh their catalogs first. A transaction that locks the table afterwards gets the new descriptor,
	// so only the current holders need to be awaited.
	mgr.announceClaim(ctx, tablelocks.Claim{})
	ctx, stop := routing.WithLockTimeout(ctx, wait.Timeout)
	defer stop()
	waiter := mgr.newHolder()
	defer waiter.UnlockAll()
	defer wait.identify(waiter)()
	return mgr.tableLocks.Outwait(ctx, waiter.lockRequest(tablelocks.Lock{Table: l.Table.ID, Mode: l.Mode}), mgr.announceClaim)
}

// LockSchema locks a schema until the transaction of tl ends. If tl is nil, the lock lasts until the caller calls release.
func (mgr *Manager) LockSchema(ctx context.Context, tl *Tables, timeout time.Duration, schema object.OID, mode lockmode.Mode) (release func(), err error) {
	release = func() {}
	locks := mgr.schemasToLock(tl, mode, schema)
	if len(locks) == 0 {
		return release, nil
	}
	if tl == nil {
		tl = mgr.newHolder()
		release = tl.UnlockAll
	}
	ctx, stop := routing.WithLockTimeout(ctx, timeout)
	defer stop()
	if r := tl.lockRequest(locks...); mode.IsWeak() {
		err = mgr.tableLocks.Use(ctx, r)
	} else {
		err = tl.acquireAndRetain(ctx, r, nil)
	}
	if err != nil {
		release()
		return nil, err
	}
	return release, nil
}

// schemasToLock returns the missing locks for those objects that are schemas which other sessions can use at present.
func (mgr *Manager) schemasToLock(tl *Tables, mode lockmode.Mode, objects ...object.OID) (locks []tablelocks.Lock) {
	snap := mgr.deps.Catalog.Catalog()
	for _, oid := range objects {
		if l := tablelocks.OnObject(oid, mode); snap.SchemaByID(oid) != nil && !snap.TemporarySchema(oid) && (tl == nil || !tl.holds(l)) {
			locks = append(locks, l)
		}
	}
	return locks
}

// lacks reports whether a schema change must acquire l. A table that the transaction has created needs no lock.
func (tl *Tables) lacks(l TableLock) bool {
	id := l.Table.ID
	if tl.catalogs.IsNewTable(id) {
		return false
	}
	for mode := max(l.Mode, lockmode.ShareRowExclusive); mode < lockmode.Count; mode++ { // these include all weaker modes
		if tl.holds(tablelocks.Lock{Table: id, Mode: mode}) {
			return false
		}
	}
	return !tl.holds(tablelocks.Lock{Table: id, Mode: l.Mode})
}

// awaitInstalled waits until large commits to the tables are installed. Partitions accept no new descriptor before
// that. Waiting here avoids holding the table lock during the installation. lock_timeout does not apply, because no other
// session queues behind this wait.
func (mgr *Manager) awaitInstalled(ctx context.Context, tables []TableLock) error {
	ids, descriptors := make([]object.TableID, len(tables)), make([]*catalog.Table, len(tables))
	for i, l := range tables {
		ids[i], descriptors[i] = l.Table.ID, l.Table
	}
	mgr.deps.Partitions.AwaitInstallations(ctx, mgr.deps.Catalog.Catalog().PartitionsOf(descriptors...), ids)
	return context.Cause(ctx)
}

// lockWithoutTxn is one attempt of LockForSchemaChange outside a transaction.
func (mgr *Manager) lockWithoutTxn(ctx context.Context, locks []tablelocks.Lock, tables []TableLock, wait LockWait) (release func(), err error) {
	claims := mgr.newHolder()
	defer wait.identify(claims)()
	r := claims.lockRequest(locks...)
	r.Concurrently, r.Meanwhile = wait.Concurrently, wait.Meanwhile
	// The range locks have an owner of their own, so that they can be released and retried while the claims stay.
	var ranges *Tables
	var parts []object.PartitionID // in the order of locking
	withdraw, err := claims.acquire(ctx, r, tables, func(ctx context.Context, tables []TableLock) error {
		if now := mgr.lockedPartitions(tables); !slices.Equal(now, slices.Sorted(slices.Values(parts))) {
			parts = now
		}
		for {
			ranges = mgr.newHolder()
			n, err := ranges.lockOriginalsOrYield(ctx, parts, tables)
			if err == nil {
				err = ranges.lockRanges(ctx, parts, copiesOf(tables))
			}
			if err == nil {
				return nil
			}
			ranges.UnlockAll()
			parts = append([]object.PartitionID{parts[n]}, slices.Delete(slices.Clone(parts), n, n+1)...)
			if n == 0 || ctx.Err() != nil {
				return interrupt.Cause(ctx, err)
			}
		}
	})
	if err != nil {
		claims.UnlockAll()
		return nil, err
	}
	return func() {
		ranges.UnlockAll()
		withdraw()
		claims.UnlockAll()
	}, nil
}

// partialLockTimeout is how long a schema change that has locked a table in one Raft group waits for it in another.
const partialLockTimeout = time.Second

// lockOriginalsOrYield is like lockRanges, for a transaction that holds no other locks. It waits indefinitely for the
// first partition, but at most partialLockTimeout for the others, because waiting while it holds locks could
// deadlock. After such a timeout, n is the index of the partition that it was waiting for, and the caller should
// retry with that partition first.
func (tl *Tables) lockOriginalsOrYield(ctx context.Context, parts []object.PartitionID, tables []TableLock) (n int, err error) {
	if err := tl.lockRanges(ctx, parts[:min(1, len(parts))], tables); err != nil {
		return 0, err
	}
	calls := time.Duration(3*len(parts)) * tl.mgr.deps.Partitions.RoundTrip()
	ctx, stop := context.WithTimeoutCause(ctx, partialLockTimeout+calls, routing.ErrLockTimeout)
	defer stop()
	for n := 1; n < len(parts); n++ {
		if err := tl.lockRanges(ctx, parts[n:n+1], tables); err != nil {
			return n, err
		}
	}
	return 0, nil
}

// HasSoleAccess reports whether no other transaction can lock the objects of a user table or an entry table.
func (tl *Tables) HasSoleAccess(objects *catalog.Table) bool {
	published := tl.mgr.deps.Catalog.Catalog()
	table := published.RowTable(objects.ID)
	return table == nil || published.Temporary(table) || !tl.lacks(TableLock{table, lockmode.Exclusive})
}
