package locking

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
	"github.com/ssmr/ssmr/planner/execute/delegation"
	"github.com/ssmr/ssmr/planner/execute/interrupt"
	"github.com/ssmr/ssmr/planner/execute/routing"
	"github.com/ssmr/ssmr/planner/execute/tablelocks"
	"github.com/ssmr/ssmr/planner/execute/txn/txnstate"
	"github.com/ssmr/ssmr/planner/plans/plan"
	"github.com/ssmr/ssmr/planner/sysviews/status"
)

// Tables holds a transaction's locks on tables and sequences. The nodes grant them (see package tablelocks). A lock that
// blocks writers also locks the table's key range in all partitions, for the writers that no reachable node has recorded.
type Tables struct {
	mgr                *Manager
	state              *txnstate.State
	catalogs           *txnstate.Catalogs
	rows               *Rows
	holdsAdvisoryLocks func() bool

	retained     tablelocks.Retained    // the locks in modes that are not weak
	epoch        int                    // number of savepoints that were ever created
	marks        []int                  // the first epoch of each savepoint
	ranges       map[tableRange]int     // the range locks, with their epochs
	related      []delegation.TableLock // see Related
	lastSequence object.OID             // saves locking the same sequence for each row
}

// NewTables returns the table locks of the transaction that has rows. holdsAdvisoryLocks may be nil.
func NewTables(rows *Rows, catalogs *txnstate.Catalogs, holdsAdvisoryLocks func() bool) Tables {
	return Tables{mgr: rows.mgr, state: rows.state, catalogs: catalogs, rows: rows, holdsAdvisoryLocks: holdsAdvisoryLocks}
}

// TableLocks lists the table locks that this node's transactions hold or wait for.
func (mgr *Manager) TableLocks() []status.Lock { return mgr.tableLocks.List() }

// HoldsAdvisoryLocks implements tablelocks.Waiter. tl may be nil. A session that holds advisory locks runs all statements in
// its own transaction.
func (tl *Tables) HoldsAdvisoryLocks() bool {
	return tl != nil && tl.holdsAdvisoryLocks != nil && tl.holdsAdvisoryLocks()
}

// Await must be called repeatedly while a statement waits for a table that the holders have locked. It
// returns 40P01 if one of them is in turn waiting for this transaction. tl may be nil.
func (tl *Tables) Await(ctx context.Context, holders ...object.TransactionID) error {
	holders = slices.DeleteFunc(slices.Clone(holders), object.TransactionID.IsZero)
	if tl == nil || tl.rows.owner.IsZero() || len(holders) == 0 || tl.mgr.deps.Await == nil {
		return nil // a transaction that holds nothing cannot be part of a deadlock
	}
	return tl.mgr.deps.Await(ctx, tl.rows.owner, holders)
}

// lockRequest returns a request for table locks. tl may be nil.
func (tl *Tables) lockRequest(locks ...tablelocks.Lock) tablelocks.Request {
	r := tablelocks.Request{Waiter: tl, Locks: locks}
	if tl != nil && !tl.state.Ended {
		r.By, r.Epoch = tl.rows.Owner(), tl.epoch
		// The session's node may hold a lock for the same statement. A wait behind a schema change would then be an unseen deadlock.
		r.NoWait = tl.state.DelegatedRoutines
		tl.rows.noteTableLock()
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
	// A query registers before it looks for claims. A concurrent LOCK TABLE either sees the query, or is seen by it.
	isPlainQuery := p.ReadOnly && len(p.LockModes) == 0 && len(p.Tables) > 0
	if isPlainQuery && p.TransactionMode() == plan.JoinsTransaction {
		session = waits.Session(ctx)
		if session != 0 {
			mgr.tableLocks.BeginQuery(session, p.Tables)
		}
	}
	if !mgr.tableLocks.HasClaims() || p.TransactionMode() != plan.JoinsTransaction {
		return session, nil
	}
	ctx, stop := routing.WithLockTimeout(ctx, timeout)
	defer stop()
	var none *Tables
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

// AwaitFenceHolder waits for the table lock of the transaction that is changing p.FencedTable. tl may be nil.
func (mgr *Manager) AwaitFenceHolder(ctx context.Context, tl *Tables, p *plan.Plan) error {
	table := p.FencedTable()
	r := tl.lockRequest(tablelocks.Lock{Table: table.ID, Mode: p.LockModes[table.ID]})
	if l, ok := p.Root.(*plan.LockTable); ok {
		r.Locks[0].Mode = l.Mode
		r.NoWait = l.NoWait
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
func (tl *Tables) Use(ctx context.Context, p *plan.Plan) error {
	if tl.state.Borrowed { // the session's node has the locks
		return nil
	}
	ctx, stop := tl.rows.WithTimeout(ctx)
	defer stop()
	r := tl.lockRequest(weakLocksOf(p)...)
	if tl.state.Autocommit { // pg_stat_activity does not know this transaction
		r.Session = waits.Session(ctx)
	}
	if err := tl.mgr.tableLocks.Use(ctx, r); err != nil {
		return err
	}
	for _, table := range p.Tables {
		mode := p.LockModes[table.ID]
		if !mode.IsWeak() {
			if err := tl.LockExplicitly(ctx, table, mode, false); err != nil {
				return err
			}
		}
		// The descriptor is checked under the lock, because the statement may have waited for a schema change.
		if err := tl.checkDescriptor(table, plan.AccessOf(mode)); err != nil {
			return err
		}
	}
	return nil
}

// checkDescriptor is called after a table was locked. It returns ErrReplan if the descriptor no longer allows the access. A
// node always learns of a schema change before that change's lock is released.
func (tl *Tables) checkDescriptor(table *catalog.Table, access catalog.Access) error {
	if isOutdated(tl.catalogs.Visible(), table, access) && tl.catalogs.OwnedTable(table.ID) == nil {
		return routing.ErrReplan
	}
	used := tl.state.Set.Table(table.ID)
	columnsChanged := used != nil && len(used.Columns) != len(table.Columns)
	if columnsChanged && tl.state.Serializable && tl.catalogs.OwnedTable(table.ID) == nil {
		return tl.state.Fail(txnstate.ErrTableChanged(table.Name)) // the filters in the read set must all number the columns in the same way
	}
	if access < catalog.WriteAccess {
		return nil
	}
	tl.state.Set.UpgradeTable(table)
	if !tl.state.Set.CanUseTable(table, access) {
		return tl.state.Fail(txnstate.ErrTableChanged(table.Name))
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
func (tl *Tables) UseRelatedTable(ctx context.Context, table *catalog.Table, mode lockmode.Mode) error {
	if tl == nil {
		return nil
	}
	if tl.state.Borrowed {
		return tl.noteRelatedTable(ctx, table, mode)
	}
	ctx, stop := tl.rows.WithTimeout(ctx)
	defer stop()
	if err := tl.mgr.tableLocks.Use(ctx, tl.lockRequest(tablelocks.Lock{Table: table.ID, Mode: mode})); err != nil {
		return err
	}
	if access := plan.AccessOf(mode); !table.Blocks(access) {
		return tl.checkDescriptor(table, access)
	}
	if tl.state.DelegatedRoutines {
		return routing.ErrReplan
	}
	return cmp.Or(tl.AwaitNextDescriptor(ctx, table), routing.ErrReplan)
}

// TryReading locks a table for reading, unless it would have to wait.
func (tl *Tables) TryReading(ctx context.Context, table *catalog.Table) bool {
	if tl.state.Borrowed {
		return tl.noteRelatedTable(ctx, table, lockmode.AccessShare) == nil
	}
	r := tl.lockRequest(tablelocks.Lock{Table: table.ID, Mode: lockmode.AccessShare})
	r.NoWait = true
	return !table.Blocks(catalog.ReadAccess) && tl.mgr.tableLocks.Use(ctx, r) == nil
}

// AwaitNextDescriptor waits, subject to lock_timeout, until the catalog no longer has the given fenced descriptor.
func (tl *Tables) AwaitNextDescriptor(ctx context.Context, table *catalog.Table) error {
	ctx, stop := tl.rows.WithTimeout(ctx)
	defer stop()
	defer waits.Begin(ctx, waits.TableLock).End()
	var delay backoff.Exponential
	for {
		if now := tl.catalogs.Visible().Tables.Get(table.ID); now == nil || now.Version != table.Version || !now.Fenced {
			return nil
		}
		if delay.Last() >= deadlockCheckDelay {
			if err := tl.Await(ctx, table.Holder); err != nil {
				return err
			}
		}
		if err := interrupt.Sleep(ctx, delay.Next(2*time.Millisecond, SchemaPollInterval)); err != nil {
			return err
		}
		if err := tl.mgr.deps.RefreshCatalog(ctx); err != nil {
			return err
		}
	}
}

// LockTables executes LOCK TABLE. It fails if tl is nil.
func (tl *Tables) LockTables(ctx context.Context, l *plan.LockTable) error {
	if tl == nil {
		return pgerror.New(pgerror.NoActiveSQLTransaction, "LOCK TABLE can only be used in transaction blocks")
	}
	for _, table := range l.Tables {
		if ctx.Err() != nil { // an uncontended lock request does not check ctx
			return context.Cause(ctx)
		}
		if err := tl.LockExplicitly(ctx, table, l.Mode, l.NoWait); err != nil {
			return lockError(err, table)
		}
		if err := tl.checkDescriptor(table, catalog.ReadAccess); err != nil {
			return err
		}
	}
	return nil
}

// LockExplicitly locks a table as LOCK TABLE does.
func (tl *Tables) LockExplicitly(ctx context.Context, table *catalog.Table, mode lockmode.Mode, noWait bool) error {
	ctx, stop := tl.rows.WithTimeout(ctx)
	defer stop()
	r, wanted := tl.lockRequest(tablelocks.Lock{Table: table.ID, Mode: mode}), []TableLock{{table, mode}}
	r.NoWait = noWait
	r.Explicit = true
	tl.rows.noteExplicitTableLock()
	if mode.IsWeak() {
		return tl.mgr.tableLocks.Use(ctx, r)
	}
	if tl.holds(r.Locks[0]) {
		return nil
	}
	return tl.acquireAndRetain(ctx, r, wanted)
}

// acquireAndRetain takes locks that are not weak for the rest of the transaction.
func (tl *Tables) acquireAndRetain(ctx context.Context, r tablelocks.Request, tables []TableLock) error {
	withdraw, err := tl.acquire(ctx, r, tables, tl.lockRows)
	if err == nil {
		// The lasting claim is announced before the temporary one is withdrawn, so no request can pass in between. If this
		// node crashes, it stops renewing both, and they expire.
		tl.retain(r.Locks)
		withdraw()
	}
	return err
}

// acquire calls tablelocks.Locks.Acquire.
func (tl *Tables) acquire(ctx context.Context, r tablelocks.Request, tables []TableLock, lockRows func(context.Context, []TableLock) error) (withdraw func(), err error) {
	mgr := tl.mgr
	r.Session = waits.Session(ctx)
	return mgr.tableLocks.Acquire(ctx, r, mgr.announceClaim, func(attemptCtx context.Context) error {
		err := lockRows(attemptCtx, tables)
		if err != nil && attemptCtx.Err() != nil { // one attempt may be too short to detect a missing leader
			return cmp.Or(tl.rows.checkLeaders(ctx, tables), err)
		}
		return err
	})
}

func (tl *Tables) holds(l tablelocks.Lock) bool {
	return tl.mgr.tableLocks.Holds(tl.rows.owner, l)
}

// retain blocks conflicting requests on all nodes, until the transaction ends or rolls back to an earlier savepoint.
func (tl *Tables) retain(locks []tablelocks.Lock) {
	tl.retained.Set(tl.rows.Owner(), append(tl.retained.Locks(), locks...), tl.mgr.announceClaim)
}

// UnlockAll releases the transaction's table and row locks, unless it is borrowed. It waits for other nodes only if the
// transaction has sent them a claim.
func (tl *Tables) UnlockAll() {
	owner := tl.rows.owner
	if owner.IsZero() || tl.state.Borrowed {
		return
	}
	// Unlock also ends the calls of Reclaim, so it must precede forgetAll, which does not take the mutex.
	tl.mgr.deps.Partitions.Unlock(owner)
	tl.mgr.tableLocks.Release(owner)
	if len(tl.retained.Locks()) > 0 {
		tl.retained.Set(owner, nil, tl.mgr.announceClaim)
	}
	tl.ranges = nil
	tl.lastSequence = 0
	tl.rows.forgetAll()
}

// Savepoint marks the locks that precede a new savepoint.
func (tl *Tables) Savepoint() {
	tl.epoch++
	tl.marks = append(tl.marks, tl.epoch)
}

// Release is like Rows.Release.
func (tl *Tables) Release(savepoints int) { tl.marks = tl.marks[:savepoints] }

// RollbackTo releases the locks that were taken after the given savepoint. A table stays locked if the transaction has fenced
// it. A table in the read/write set keeps ACCESS SHARE, because the set depends on its descriptor.
func (tl *Tables) RollbackTo(savepoints int) {
	tl.Release(savepoints)
	if tl.state.Borrowed {
		return
	}
	epoch := tl.marks[savepoints-1]
	snap := tl.mgr.deps.Catalog.Catalog()
	stays := func(id object.TableID) bool {
		table := snap.Tables.Get(id)
		return table != nil && (table.Holder == tl.rows.owner || tl.rows.writtenByRange[id])
	}
	tl.unlockRows(epoch, stays)
	tl.mgr.tableLocks.RollBack(tl.rows.owner, epoch, func(l tablelocks.Lock) (lockmode.Mode, bool) {
		if stays(l.Table) || l.Mode.IsWeak() && snap.Tables.Get(l.Table) == nil { // as in PostgreSQL, nextval keeps its lock
			return l.Mode, true
		}
		return lockmode.AccessShare, tl.state.Set.Table(l.Table) != nil || tl.state.Set.Table(l.Table.Copies()) != nil
	})
	left := slices.DeleteFunc(slices.Clone(tl.retained.Locks()), func(l tablelocks.Lock) bool { return !tl.holds(l) })
	tl.retained.Set(tl.rows.owner, left, tl.mgr.announceClaim)
}
