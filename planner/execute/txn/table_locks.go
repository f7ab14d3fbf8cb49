package txn

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/lib/backoff"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/observe/waits"
	"github.com/ssmr/ssmr/internal/sql/lockmode"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/planner/execute/interrupt"
	"github.com/ssmr/ssmr/planner/execute/routing"
	"github.com/ssmr/ssmr/planner/execute/tablelocks"
	"github.com/ssmr/ssmr/planner/execute/txn/txnstate"
	"github.com/ssmr/ssmr/planner/plan"
	"github.com/ssmr/ssmr/planner/status"
)

// TableLocks holds a transaction's locks on tables and sequences. The nodes grant them (see package tablelocks). A lock that
// blocks writers also locks the table's key range in all partitions, for the writers that no reachable node has recorded.
type TableLocks struct {
	tx       *Transaction
	retained tablelocks.Retained // the locks in modes that are not weak
	epoch    int                 // number of savepoints that were ever created
	marks    []int               // the first epoch of each savepoint
	ranges   map[tableRange]int  // the range locks, with their epochs
	// writtenByRange holds the tables in which writes have locked key ranges. Partitions cannot tell those from ranges.
	writtenByRange map[object.TableID]bool
	lastSequence   object.OID // saves locking the same sequence for each row
}

// TableLocks lists the table locks that this node's transactions hold or wait for.
func (mgr *Manager) TableLocks() []status.Lock { return mgr.tableLocks.List() }

// HoldsAdvisoryLocks implements tablelocks.Waiter. t may be nil. A session that holds advisory locks runs all statements in
// its own transaction.
func (t *Transaction) HoldsAdvisoryLocks() bool {
	return t != nil && t.opts.HoldsAdvisoryLocks != nil && t.opts.HoldsAdvisoryLocks()
}

// lockRequest returns a request for table locks. t may be nil.
func (t *Transaction) lockRequest(locks ...tablelocks.Lock) tablelocks.Request {
	r := tablelocks.Request{Waiter: t, Locks: locks}
	if t != nil && !t.ended {
		r.By, r.Epoch = t.Locks.ownerID(), t.Tables.epoch
	}
	return r
}

// weakLocksOf returns the table locks of a query or DML statement that have weak modes.
func weakLocksOf(p *plan.Plan) []tablelocks.Lock {
	locks := make([]tablelocks.Lock, 0, len(p.Tables))
	for _, t := range p.Tables {
		if mode := p.LockModes[t.ID]; mode.IsWeak() {
			locks = append(locks, tablelocks.Lock{Table: t.ID, Mode: mode})
		}
	}
	return locks
}

// AwaitTables waits for the table locks that conflict with a query or DML statement outside a transaction. A plain query also
// locks its tables. session is then not 0, even after an error, and the caller must pass it to EndQuery.
func (mgr *Manager) AwaitTables(ctx context.Context, p *plan.Plan, timeout time.Duration) (session uint32, err error) {
	if p.ReadOnly && len(p.LockModes) == 0 && len(p.Tables) > 0 && p.TransactionMode() == plan.JoinsTransaction {
		if session = waits.Session(ctx); session != 0 {
			mgr.tableLocks.BeginQuery(session, p.Tables)
		}
	}
	if !mgr.tableLocks.HasClaims() || p.TransactionMode() != plan.JoinsTransaction {
		return session, nil
	}
	ctx, stop := routing.WithLockTimeout(ctx, timeout)
	defer stop()
	var none *Transaction
	if r := none.lockRequest(weakLocksOf(p)...); session != 0 {
		err = mgr.tableLocks.UseForQuery(ctx, r, p.Tables)
	} else {
		err = mgr.tableLocks.Use(ctx, r)
	}
	snap := mgr.deps.Catalog.Catalog()
	if err == nil && slices.ContainsFunc(p.Tables, func(t *catalog.Table) bool { return isOutdated(snap, t, plan.AccessOf(p.LockModes[t.ID])) }) {
		err = routing.ErrReplan
	}
	return session, err
}

// EndQuery calls tablelocks.Locks.EndQuery.
func (mgr *Manager) EndQuery(session uint32) { mgr.tableLocks.EndQuery(session) }

// AwaitFenceHolder waits for the table lock of the transaction that is changing p.FencedTable. tx may be nil.
func (mgr *Manager) AwaitFenceHolder(ctx context.Context, tx *Transaction, p *plan.Plan) error {
	table := p.FencedTable()
	r := tx.lockRequest(tablelocks.Lock{Table: table.ID, Mode: p.LockModes[table.ID]})
	if l, ok := p.Root.(*plan.LockTable); ok {
		r.Locks[0].Mode, r.NoWait = l.Mode, l.NoWait
	} else if p.Root.TransactionMode().ChangesSchema() {
		r.Locks[0].Mode = lockmode.ShareUpdateExclusive // the weakest mode that conflicts with every schema change
	}
	return lockError(mgr.tableLocks.AwaitHolders(ctx, r), table)
}

func lockError(err error, table *catalog.Table) error {
	if errors.Is(err, tablelocks.ErrNotAvailable) {
		return pgerror.New(pgerror.LockNotAvailable, "could not obtain lock on relation %q", table.Name)
	}
	return err
}

// Use takes the table locks of a query or DML statement. It returns ErrReplan if a table has changed since planning.
func (tl *TableLocks) Use(ctx context.Context, p *plan.Plan) error {
	t := tl.tx
	if t.loan != nil { // the session's node has the locks
		return nil
	}
	ctx, stop := t.Locks.WithTimeout(ctx)
	defer stop()
	r := t.lockRequest(weakLocksOf(p)...)
	if t.opts.Autocommit { // pg_stat_activity does not know this transaction
		r.Session = waits.Session(ctx)
	}
	if err := t.mgr.tableLocks.Use(ctx, r); err != nil {
		return err
	}
	for _, table := range p.Tables {
		mode := p.LockModes[table.ID]
		if !mode.IsWeak() {
			if err := tl.lockExplicitly(ctx, table, mode, false); err != nil {
				return err
			}
		}
		if err := t.checkDescriptor(table, plan.AccessOf(mode)); err != nil {
			return err
		}
	}
	return nil
}

// checkDescriptor is called after a table was locked. It returns ErrReplan if the descriptor no longer allows the access. A
// node always learns of a schema change before that change's lock is released.
func (t *Transaction) checkDescriptor(table *catalog.Table, access catalog.Access) error {
	if isOutdated(t.Catalog(), table, access) && t.OwnedTable(table.ID) == nil {
		return routing.ErrReplan
	}
	if used := t.readWriteSet.Table(table.ID); used != nil && len(used.Columns) != len(table.Columns) && t.ValidatesReads() && t.OwnedTable(table.ID) == nil {
		return t.fail(txnstate.ErrTableChanged(table.Name)) // the filters in the read set must all number the columns in the same way
	}
	if access < catalog.WriteAccess {
		return nil
	}
	t.readWriteSet.UpgradeTable(table)
	if !t.readWriteSet.CanUseTable(table, access) {
		return t.fail(txnstate.ErrTableChanged(table.Name))
	}
	return nil
}

// isOutdated reports whether a statement must be planned again. During a build, a writer needs the latest descriptor, because
// the build's next step waits only for the transactions that had locked the table before this node learned of that descriptor.
func isOutdated(snap *catalog.Snapshot, table *catalog.Table, access catalog.Access) bool {
	now := snap.Tables.Get(table.ID)
	if now == nil || now.Version <= table.Version {
		return now == nil
	}
	return now.Allows(table.Version) < access || access == catalog.WriteAccess && now.BuildsInProgress() != nil
}

const (
	// SchemaPollInterval is the time between checks of a table that another session is altering.
	SchemaPollInterval = 100 * time.Millisecond
	// deadlockCheckDelay keeps short waits for a table from checking for deadlocks. A waiter polls at growing intervals,
	// and starts to check once the interval has reached this value.
	deadlockCheckDelay = 32 * time.Millisecond
)

// UseRelatedTable locks the table at the other end of a foreign key, in a weak mode. The plan does not list that table, so
// UseRelatedTable also waits, subject to lock_timeout, while the table is fenced. It does nothing if the receiver is nil.
func (t *Transaction) UseRelatedTable(ctx context.Context, table *catalog.Table, mode lockmode.Mode) error {
	if t == nil {
		return nil
	}
	if t.loan != nil {
		return t.noteRelatedTable(ctx, table, mode)
	}
	ctx, stop := t.Locks.WithTimeout(ctx)
	defer stop()
	if err := t.mgr.tableLocks.Use(ctx, t.lockRequest(tablelocks.Lock{Table: table.ID, Mode: mode})); err != nil {
		return err
	}
	if access := plan.AccessOf(mode); !table.Blocks(access) {
		return t.checkDescriptor(table, access)
	}
	return cmp.Or(t.awaitNextDescriptor(ctx, table), routing.ErrReplan)
}

// awaitNextDescriptor waits, subject to lock_timeout, until the catalog no longer has the given fenced descriptor.
func (t *Transaction) awaitNextDescriptor(ctx context.Context, table *catalog.Table) error {
	ctx, stop := t.Locks.WithTimeout(ctx)
	defer stop()
	defer waits.Begin(ctx, waits.TableLock).End()
	var delay backoff.Exponential
	for {
		if now := t.Catalog().Tables.Get(table.ID); now == nil || now.Version != table.Version || !now.Fenced {
			return nil
		}
		if delay.Last() >= deadlockCheckDelay {
			if err := t.Await(ctx, table.Holder); err != nil {
				return err
			}
		}
		if err := interrupt.Sleep(ctx, delay.Next(2*time.Millisecond, SchemaPollInterval)); err != nil {
			return err
		}
		if err := t.mgr.RefreshCatalog(ctx); err != nil {
			return err
		}
	}
}

// LockTables executes LOCK TABLE. It fails if t is nil.
func (t *Transaction) LockTables(ctx context.Context, l *plan.LockTable) error {
	if t == nil {
		return pgerror.New(pgerror.NoActiveSQLTransaction, "LOCK TABLE can only be used in transaction blocks")
	}
	for _, table := range l.Tables {
		if ctx.Err() != nil { // an uncontended lock request does not check ctx
			return context.Cause(ctx)
		}
		if err := t.Tables.lockExplicitly(ctx, table, l.Mode, l.NoWait); err != nil {
			return lockError(err, table)
		}
		if err := t.checkDescriptor(table, catalog.ReadAccess); err != nil {
			return err
		}
	}
	return nil
}

// lockExplicitly locks a table as LOCK TABLE does.
func (tl *TableLocks) lockExplicitly(ctx context.Context, table *catalog.Table, mode lockmode.Mode, noWait bool) error {
	t := tl.tx
	ctx, stop := t.Locks.WithTimeout(ctx)
	defer stop()
	r, wanted := t.lockRequest(tablelocks.Lock{Table: table.ID, Mode: mode}), []TableLock{{table, mode}}
	r.NoWait, r.Explicit = noWait, true
	if mode.IsWeak() {
		return t.mgr.tableLocks.Use(ctx, r)
	}
	t.Locks.clientRelies = true
	if tl.holds(r.Locks[0]) {
		return nil
	}
	return tl.acquireAndRetain(ctx, r, wanted)
}

// acquireAndRetain takes locks that are not weak for the rest of the transaction.
func (tl *TableLocks) acquireAndRetain(ctx context.Context, r tablelocks.Request, tables []TableLock) error {
	withdraw, err := tl.acquire(ctx, r, tables, tl.lockRows)
	if err == nil {
		tl.retain(r.Locks)
		withdraw()
	}
	return err
}

// acquire calls tablelocks.Locks.Acquire.
func (tl *TableLocks) acquire(ctx context.Context, r tablelocks.Request, tables []TableLock, lockRows func(context.Context, []TableLock) error) (withdraw func(), err error) {
	mgr := tl.tx.mgr
	r.Session = waits.Session(ctx)
	return mgr.tableLocks.Acquire(ctx, r, mgr.announceClaim, func(attemptCtx context.Context) error {
		err := lockRows(attemptCtx, tables)
		if err != nil && attemptCtx.Err() != nil { // one attempt may be too short to detect a missing leader
			return cmp.Or(tl.tx.Locks.checkLeaders(ctx, tables), err)
		}
		return err
	})
}

func (tl *TableLocks) holds(l tablelocks.Lock) bool {
	return tl.tx.mgr.tableLocks.Holds(tl.tx.Locks.owner, l)
}

// retain blocks conflicting requests on all nodes, until the transaction ends or rolls back to an earlier savepoint.
func (tl *TableLocks) retain(locks []tablelocks.Lock) {
	tl.retained.Set(tl.tx.Locks.ownerID(), append(tl.retained.Locks(), locks...), tl.tx.mgr.announceClaim)
}

// unlockAll releases the locks on the nodes. The caller releases the range locks.
func (tl *TableLocks) unlockAll() {
	t := tl.tx
	t.mgr.tableLocks.Release(t.Locks.owner)
	if len(tl.retained.Locks()) > 0 {
		tl.retained.Set(t.Locks.owner, nil, t.mgr.announceClaim)
	}
	tl.ranges, tl.writtenByRange, tl.lastSequence = nil, nil, 0
}

func (tl *TableLocks) savepoint() {
	tl.epoch++
	tl.marks = append(tl.marks, tl.epoch)
}

func (tl *TableLocks) release(savepoints int) { tl.marks = tl.marks[:savepoints] }

// rollbackTo releases the locks that were taken after the given savepoint. A table stays locked if the transaction has fenced
// it. A table in the read/write set keeps ACCESS SHARE, because the set depends on its descriptor.
func (tl *TableLocks) rollbackTo(savepoints int) {
	tl.release(savepoints)
	if tl.tx.loan != nil {
		return
	}
	t, epoch := tl.tx, tl.marks[savepoints-1]
	snap := t.mgr.deps.Catalog.Catalog()
	stays := func(id object.TableID) bool {
		table := snap.Tables.Get(id)
		return table != nil && (table.Holder == t.Locks.owner || tl.writtenByRange[id])
	}
	tl.unlockRows(epoch, stays)
	t.mgr.tableLocks.RollBack(t.Locks.owner, epoch, func(l tablelocks.Lock) (lockmode.Mode, bool) {
		if stays(l.Table) || l.Mode.IsWeak() && snap.Tables.Get(l.Table) == nil { // as in PostgreSQL, nextval keeps its lock
			return l.Mode, true
		}
		return lockmode.AccessShare, t.readWriteSet.Table(l.Table) != nil || t.readWriteSet.Table(l.Table.Copies()) != nil
	})
	left := slices.DeleteFunc(slices.Clone(tl.retained.Locks()), func(l tablelocks.Lock) bool { return !tl.holds(l) })
	tl.retained.Set(t.Locks.owner, left, t.mgr.announceClaim)
}
