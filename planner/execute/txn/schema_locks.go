package txn

import (
	"context"
	"slices"
	"time"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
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
	Concurrently bool                       // as in tablelocks.Request; ignored in a transaction
	Meanwhile    func() error               // likewise
	WaitsAs      func(object.TransactionID) // as in stmt.Settings; ignored in a transaction
}

// identify makes waiter stand for the session in deadlock detection, until end is called.
func (w LockWait) identify(waiter *Transaction) (end func()) {
	if w.WaitsAs == nil {
		return func() {}
	}
	w.WaitsAs(waiter.ID())
	return func() { w.WaitsAs(object.TransactionID{}) }
}

// LockForSchemaChange locks tables, and locks the sequences and schemas among objects exclusively. It waits for the transactions
// that hold conflicting locks, and lets them continue and commit. The caller must call release after the change. If tx is not
// nil, the locks last until it ends. Nil tables are ignored.
func (mgr *Manager) LockForSchemaChange(ctx context.Context, tx *Transaction, wait LockWait, tables []TableLock, objects ...object.OID) (release func(), err error) {
	locks := append(mgr.sequencesToLock(tx, objects...), mgr.schemasToLock(tx, lockmode.AccessExclusive, objects...)...)
	var wanted []TableLock
	for _, l := range tables {
		if l.Table != nil && (tx == nil || tx.Tables.lacks(l)) {
			wanted, locks = append(wanted, l), append(locks, tablelocks.Lock{Table: l.Table.ID, Mode: l.Mode})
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
	if tx != nil {
		release, err = tx.Tables.acquire(ctx, tx.lockRequest(locks...), wanted, tx.Tables.lockRows)
		if err == nil {
			tx.Tables.retain(locks)
		}
		return release, err
	}
	for tries := 1; ; tries++ { // on a deadlock, release and retry; no work is lost
		release, err = mgr.lockWithoutTxn(ctx, locks, wanted, wait)
		if failed := pgerror.As(err); failed == nil || failed.Code != pgerror.DeadlockDetected || tries >= mgr.cfg.MaxRounds {
			return release, err
		}
	}
}

// Outwait makes all reachable nodes refresh their catalogs, and then waits for the transactions whose locks conflict with l at
// that time. Transactions that lock the table later therefore use a descriptor at least as new as l.Table. It blocks nobody.
func (mgr *Manager) Outwait(ctx context.Context, wait LockWait, l TableLock) error {
	mgr.announceClaim(ctx, tablelocks.Claim{})
	ctx, stop := routing.WithLockTimeout(ctx, wait.Timeout)
	defer stop()
	waiter := mgr.Begin(Options{})
	defer waiter.Rollback()
	defer wait.identify(waiter)()
	return mgr.tableLocks.Outwait(ctx, waiter.lockRequest(tablelocks.Lock{Table: l.Table.ID, Mode: l.Mode}), mgr.announceClaim)
}

// LockSchema locks a schema until tx ends. If tx is nil, the lock lasts until the caller calls release.
func (mgr *Manager) LockSchema(ctx context.Context, tx *Transaction, timeout time.Duration, schema object.OID, mode lockmode.Mode) (release func(), err error) {
	release = func() {}
	locks := mgr.schemasToLock(tx, mode, schema)
	if len(locks) == 0 {
		return release, nil
	}
	if tx == nil {
		tx = mgr.Begin(Options{})
		release = tx.Rollback
	}
	ctx, stop := routing.WithLockTimeout(ctx, timeout)
	defer stop()
	if r := tx.lockRequest(locks...); mode.IsWeak() {
		err = mgr.tableLocks.Use(ctx, r)
	} else {
		err = tx.Tables.acquireAndRetain(ctx, r, nil)
	}
	if err != nil {
		release()
		return nil, err
	}
	return release, nil
}

// schemasToLock returns the missing locks for those objects that are schemas which other sessions can use at present.
func (mgr *Manager) schemasToLock(tx *Transaction, mode lockmode.Mode, objects ...object.OID) (locks []tablelocks.Lock) {
	snap := mgr.deps.Catalog.Catalog()
	for _, oid := range objects {
		if l := tablelocks.OnObject(oid, mode); snap.SchemaByID(oid) != nil && !snap.TemporarySchema(oid) && (tx == nil || !tx.Tables.holds(l)) {
			locks = append(locks, l)
		}
	}
	return locks
}

// lacks reports whether a schema change must acquire l. A table that the transaction has created needs no lock.
func (tl *TableLocks) lacks(l TableLock) bool {
	id := l.Table.ID
	if tl.tx.OwnedTable(id) != nil && tl.tx.mgr.deps.Catalog.Catalog().Tables.Get(id) == nil {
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
	claims := mgr.Begin(Options{})
	defer wait.identify(claims)()
	r := claims.lockRequest(locks...)
	r.Concurrently, r.Meanwhile = wait.Concurrently, wait.Meanwhile
	var tx *Transaction
	var parts []object.PartitionID // in the order of locking
	withdraw, err := claims.Tables.acquire(ctx, r, tables, func(ctx context.Context, tables []TableLock) error {
		if now := mgr.lockedPartitions(tables); !slices.Equal(now, slices.Sorted(slices.Values(parts))) {
			parts = now
		}
		for {
			tx = mgr.Begin(Options{})
			n, err := tx.Tables.lockOriginalsOrYield(ctx, parts, tables)
			if err == nil {
				err = tx.Tables.lockRanges(ctx, parts, copiesOf(tables))
			}
			if err == nil {
				return nil
			}
			tx.Rollback()
			parts = append([]object.PartitionID{parts[n]}, slices.Delete(slices.Clone(parts), n, n+1)...)
			if n == 0 || ctx.Err() != nil {
				return interrupt.Cause(ctx, err)
			}
		}
	})
	if err != nil {
		claims.Rollback()
		return nil, err
	}
	return func() {
		tx.Rollback()
		withdraw()
		claims.Rollback()
	}, nil
}

// partialLockTimeout is how long a schema change that has locked a table in one Raft group waits for it in another.
const partialLockTimeout = time.Second

// lockOriginalsOrYield is like lockRanges, for a transaction that holds no other locks. It waits indefinitely for the
// first partition, but at most partialLockTimeout for the others, because waiting while it holds locks could
// deadlock. After such a timeout, n is the index of the partition that it was waiting for, and the caller should
// retry with that partition first.
func (tl *TableLocks) lockOriginalsOrYield(ctx context.Context, parts []object.PartitionID, tables []TableLock) (n int, err error) {
	if err := tl.lockRanges(ctx, parts[:min(1, len(parts))], tables); err != nil {
		return 0, err
	}
	calls := time.Duration(3*len(parts)) * tl.tx.mgr.RoundTrip()
	ctx, stop := context.WithTimeoutCause(ctx, partialLockTimeout+calls, routing.ErrLockTimeout)
	defer stop()
	for n := 1; n < len(parts); n++ {
		if err := tl.lockRanges(ctx, parts[n:n+1], tables); err != nil {
			return n, err
		}
	}
	return 0, nil
}
