package txn

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/lib/backoff"
	"github.com/ssmr/ssmr/internal/lib/persistent"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/observe/waits"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/planner/execute/interrupt"
	"github.com/ssmr/ssmr/planner/execute/routing"
	"github.com/ssmr/ssmr/planner/execute/tablelocks"
	"github.com/ssmr/ssmr/planner/plan"
	"github.com/ssmr/ssmr/planner/status"
)

// noWaitTimeout is how long LOCK TABLE ... NOWAIT waits: just long enough for the request itself.
const noWaitTimeout = 100 * time.Millisecond

// LockTables executes LOCK TABLE. It locks the tables' whole key ranges, including rows that do not exist yet, until
// the transaction ends. It fails if t is nil.
func (t *Transaction) LockTables(ctx context.Context, stats *routing.Stats, l *plan.LockTable) error {
	if t == nil {
		return pgerror.New(pgerror.NoActiveSQLTransaction, "LOCK TABLE can only be used in transaction blocks")
	}
	if l.Mode == 0 {
		return nil
	}
	parts, err := t.mgr.router.AllPartitions(stats)
	if err != nil {
		return err
	}
	parts = slices.Sorted(slices.Values(parts))
	t.Locks.clientRelies = true
	for _, table := range l.Tables {
		if ctx.Err() != nil { // an uncontended lock request does not check ctx
			return context.Cause(ctx)
		}
		ctx, stop := ctx, func() {}
		if l.NoWait {
			notAvailable := pgerror.New(pgerror.LockNotAvailable, "could not obtain lock on relation %q", table.Name)
			ctx, stop = context.WithTimeoutCause(ctx, noWaitTimeout, notAvailable)
		}
		err := t.Locks.LockRanges(ctx, parts, []command.Span{command.TableSpan(table.ID)}, l.Mode)
		if err == nil {
			err = t.Locks.lockAllCopies(ctx, parts, []*catalog.Table{table}, l.Mode)
		}
		stop()
		if err != nil {
			return err
		}
	}
	return nil
}

// LockRanges locks key ranges in each of the given partitions.
func (l *RowLocks) LockRanges(ctx context.Context, parts []object.PartitionID, spans []command.Span, mode command.RowLockMode) error {
	for _, p := range parts {
		if err := l.lockRangesIn(ctx, p, spans, mode); err != nil {
			return err
		}
	}
	return nil
}

// lockAllCopies locks the copies of the reference tables among the given tables. The caller must have
// locked the originals in all partitions. A transaction that has written an original needs every copy for its commit, so
// the opposite order would deadlock.
func (l *RowLocks) lockAllCopies(ctx context.Context, parts []object.PartitionID, tables []*catalog.Table, mode command.RowLockMode) error {
	var spans []command.Span
	for _, t := range tables {
		if t.Placement.Replicated {
			spans = append(spans, command.TableSpan(t.ID.Copies()))
		}
	}
	if len(spans) == 0 {
		return nil
	}
	return l.LockRanges(ctx, parts, command.NewSpanSet(spans), mode)
}

func (l *RowLocks) lockRangesIn(ctx context.Context, p object.PartitionID, spans []command.Span, mode command.RowLockMode) error {
	request := l.Request(mode, command.LockWaits)
	request.Spans = spans
	answer, err := l.lockIn(ctx, p, request)
	if err != nil {
		return err
	}
	if l.ranges == nil {
		l.ranges = make(map[object.PartitionID]bool)
	}
	l.ranges[p] = true
	return l.recordGrant(p, answer.Grant)
}

// LockTablesExclusive locks tables for a schema change. It waits for the transactions that are already using the
// tables, and lets them continue and commit. No other transaction can start using the tables or lock their rows
// until release is called. If the change is part of a transaction, the rows stay locked until that transaction ends.
// So do the sequences among the given definitions. tx may be nil.
func (mgr *Manager) LockTablesExclusive(ctx context.Context, tx *Transaction, stats *routing.Stats, timeout time.Duration, tables []*catalog.Table, definitions ...object.OID) (release func(), err error) {

	var ids []object.TableID
	var unowned []*catalog.Table
	for _, t := range tables {
		if t != nil && tx.OwnedTable(t.ID) == nil {
			ids, unowned = append(ids, t.ID), append(unowned, t)
		}
	}
	sequences := mgr.sequencesToLock(tx, definitions...)
	if len(ids)+len(sequences) == 0 {
		return func() {}, nil
	}
	slices.Sort(ids)
	ids = slices.Compact(ids)
	spans := make([]command.Span, len(ids))
	for i, id := range ids {
		spans[i] = command.TableSpan(id)
	}
	parts, err := mgr.router.AllPartitions(stats)
	if err != nil {
		return nil, err
	}
	slices.Sort(parts)
	if ids = append(ids, sequences...); len(spans) == 0 { // sequences have no rows
		parts = nil
	}
	ctx, stop := routing.WithLockTimeout(ctx, timeout)
	defer stop()
	if tx != nil {
		lock := func(ctx context.Context) error {
			if err := tx.Locks.LockRanges(ctx, parts, spans, command.ForUpdate); err != nil {
				return err
			}
			return tx.Locks.lockAllCopies(ctx, parts, unowned, command.ForUpdate)
		}
		if release, err = tx.Locks.claimTables(ctx, ids, parts, lock); err != nil {
			return nil, err
		}
		mgr.tableLocks.UseNoWait(tx.Locks.ownerID(), slices.DeleteFunc(tables, func(t *catalog.Table) bool { return t == nil }))
		tx.Locks.retainSequences(sequences)
		return release, nil
	}
	for tries := 1; ; tries++ { // on a deadlock, release and retry; no work is lost
		release, err = mgr.lockTablesWithoutTxn(ctx, unowned, ids, parts, spans)
		if failed := pgerror.As(err); failed == nil || failed.Code != pgerror.DeadlockDetected || tries >= mgr.cfg.MaxRounds {
			return release, err
		}
	}
}

// lockTablesWithoutTxn is one attempt of LockTablesExclusive for a schema change outside a transaction.
func (mgr *Manager) lockTablesWithoutTxn(ctx context.Context, tables []*catalog.Table, ids []object.TableID, parts []object.PartitionID, spans []command.Span) (release func(), err error) {
	claims := mgr.Begin(Options{})
	var tx *Transaction
	unclaim, err := claims.Locks.claimTables(ctx, ids, parts, func(ctx context.Context) error {
		for {
			tx = mgr.Begin(Options{})
			n, err := tx.Locks.lockRangesOrYield(ctx, parts, spans)
			if err == nil {
				err = tx.Locks.lockAllCopies(ctx, parts, tables, command.ForUpdate)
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
		unclaim()
		claims.Rollback()
	}, nil
}

// partialLockTimeout is how long a schema change that has locked a table in one Raft group waits for it in another.
const partialLockTimeout = time.Second

// lockRangesOrYield is like LockRanges, for a transaction that holds no other locks. It waits indefinitely for the
// first partition, but at most partialLockTimeout for the others, because waiting while it holds locks could
// deadlock. After such a timeout, n is the index of the partition that it was waiting for, and the caller should
// retry with that partition first.
func (l *RowLocks) lockRangesOrYield(ctx context.Context, parts []object.PartitionID, spans []command.Span) (n int, err error) {
	if len(parts) == 0 {
		return 0, nil
	}
	if err := l.lockRangesIn(ctx, parts[0], spans, command.ForUpdate); err != nil {
		return 0, err
	}
	ctx, stop := context.WithTimeoutCause(ctx, partialLockTimeout, routing.ErrLockTimeout)
	defer stop()
	for n := 1; n < len(parts); n++ {
		if err := l.lockRangesIn(ctx, parts[n], spans, command.ForUpdate); err != nil {
			return n, err
		}
	}
	return 0, nil
}

// ClaimTables records that a transaction on any node is about to alter tables. A claim without tables withdraws the
// earlier claim. It returns the other transactions on this node that are using the tables.
func (mgr *Manager) ClaimTables(c tablelocks.Claim) []object.TransactionID {
	return mgr.tableLocks.Claim(c)
}

// announceClaim calls ClaimTables on all nodes.
func (mgr *Manager) announceClaim(ctx context.Context, c tablelocks.Claim) []object.TransactionID {
	if mgr.deps.ClaimTables == nil {
		return mgr.ClaimTables(c)
	}
	return mgr.deps.ClaimTables(ctx, c)
}

// AnnounceRedefinitions is called after a schema change has committed. If a routine or a view differs from the earlier
// catalog, it makes the reachable nodes refresh their catalogs before the client is answered. Partitions reject a plan
// that has an outdated table, but they know nothing about routines and views.
func (mgr *Manager) AnnounceRedefinitions(ctx context.Context, before *catalog.Snapshot) {
	if mgr.deps.ClaimTables != nil && redefines(before, mgr.deps.Catalog.Catalog()) {
		mgr.deps.ClaimTables(ctx, tablelocks.Claim{By: mgr.deps.Partitions.NewTransaction()}) // a withdrawal causes a refresh
	}
}

// redefines reports whether a routine or a view that other sessions can use was changed or dropped.
func redefines(before, after *catalog.Snapshot) bool {
	for old, now := range persistent.Diff(before.Definitions, after.Definitions) {
		if old != nil && old.Routine != nil && (now == nil || now.Version != old.Version) && !before.TemporarySchema(old.Schema) {
			return true
		}
	}
	for old, now := range persistent.Diff(before.Tables, after.Tables) {
		if old != nil && old.IsView() && (now == nil || now.Version != old.Version) && !before.Temporary(old) {
			return true
		}
	}
	return false
}

// TableLocks lists the claimed tables and the transactions that use them.
func (mgr *Manager) TableLocks(node object.NodeID) []status.Lock { return mgr.tableLocks.List(node) }

// useTables records that the transaction uses the given tables. If another transaction has claimed them in order to
// alter them, it waits until the claim is released. It returns ErrReplan if a table has changed since planning. A
// node always learns of the change before the claim is released.
func (t *Transaction) useTables(ctx context.Context, tables ...*catalog.Table) error {
	if err := t.mgr.tableLocks.Use(ctx, t.Locks.ownerID(), tables, t.Await); err != nil {
		return err
	}
	snap := t.Catalog()
	for _, table := range tables {
		if now := snap.Tables.Get(table.ID); (now == nil || now.Version > table.Version) && t.OwnedTable(table.ID) == nil {
			return routing.ErrReplan
		}
	}
	return nil
}

// deadlockCheckDelay keeps short waits for a table from checking for deadlocks. A waiter polls at growing intervals,
// and starts to check once the interval has reached this value.
const deadlockCheckDelay = 32 * time.Millisecond

// UseRelatedTable registers the use of the table at the other end of a foreign key. The plan does not list that
// table, so UseRelatedTable also waits, subject to lock_timeout, while another transaction holds the table
// exclusively. It does nothing if the receiver is nil.
//
// A single-statement transaction does not register. It waits only if the oracle may be creating the table's directory
// entries, because a row without an entry would seem not to exist.
func (t *Transaction) UseRelatedTable(ctx context.Context, table *catalog.Table) error {
	if t == nil || t.SingleStatement() && (!table.Fenced || !table.Holder.IsZero() || table.Placement.Static) {
		return nil
	}
	ctx, stop := routing.WithLockTimeout(ctx, t.Locks.timeout)
	defer stop()
	var delay backoff.Exponential
	for {
		if t.SingleStatement() {
			if now := t.Catalog().Tables.Get(table.ID); now == nil || now.Version != table.Version {
				return routing.ErrReplan
			}
		} else if err := t.useTables(ctx, table); err != nil || !table.Fenced {
			return err
		}
		if delay.Last() >= deadlockCheckDelay {
			if err := t.Await(ctx, table.Holder); err != nil {
				return err
			}
		}
		fenced := waits.Begin(ctx, waits.TableLock)
		err := interrupt.Sleep(ctx, delay.Next(2*time.Millisecond, SchemaPollInterval))
		if fenced.End(); err != nil {
			return err
		}
		if err := t.mgr.RefreshCatalog(ctx); err != nil {
			return err
		}
	}
}

// claimTables waits until no other transaction uses the tables. It then calls the function lock, which must lock
// their rows in the given partitions. Other transactions cannot use the tables until release is called.
func (l *RowLocks) claimTables(ctx context.Context, tables []object.TableID, parts []object.PartitionID, lock func(context.Context) error) (release func(), err error) {
	return tablelocks.Exclusive(ctx, l.ownerID(), tables, l.tx.mgr.announceClaim, l.tx.Await, func(attemptCtx context.Context) error {
		err := lock(attemptCtx)
		if err != nil && attemptCtx.Err() != nil { // one attempt may be too short to detect a missing leader
			return cmp.Or(l.checkLeaders(ctx, parts), err)
		}
		return err
	})
}

// checkLeaders fails if a partition has no leader that can grant locks. It does not wait for any lock.
func (l *RowLocks) checkLeaders(ctx context.Context, parts []object.PartitionID) error {
	for _, p := range parts {
		if _, err := l.lockIn(ctx, p, l.Request(command.ForUpdate, command.LockSkips)); err != nil {
			return err
		}
	}
	return nil
}

// SchemaPollInterval is the time between checks of a table that another session is altering.
const SchemaPollInterval = 100 * time.Millisecond
