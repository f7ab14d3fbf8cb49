package txn

import (
	"cmp"
	"context"
	"maps"
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/lockmode"
	"github.com/ssmr/ssmr/planner/execute/delegation"
	"github.com/ssmr/ssmr/planner/execute/routing"
	"github.com/ssmr/ssmr/planner/execute/rwset"
	"github.com/ssmr/ssmr/planner/execute/tablelocks"
	"github.com/ssmr/ssmr/planner/execute/trigger"
	"github.com/ssmr/ssmr/planner/plan"
)

// A session's transaction lends its state to the delegate of a statement, which runs the statement in a borrowed transaction
// and returns the changes. See ../delegation/DESIGN.md.

// loan is the additional state of a borrowed transaction.
type loan struct {
	data    rwset.TransferMark // the end of the borrowed reads and writes
	locks   int                // RowLocks.Count after the borrowed locks
	related []delegation.TableLock
}

// CanDelegate reports whether another node sees the same catalog as t, which may be nil. If t has a snapshot, that node
// also needs snapshots.Snapshot.PartFor.
func (t *Transaction) CanDelegate() bool {
	return t == nil || t.failed == nil && !t.ended && t.Schema.catalogTxn == nil && !t.Reads.suspended && !t.opts.Replay
}

// Isolation returns the isolation level.
func (t *Transaction) Isolation() Isolation { return t.opts.Isolation }

// Lend returns the state of the transaction, or nil if it is too large or has parts that cannot leave this node.
func (t *Transaction) Lend() *delegation.TxnState {
	if t.bytes() > delegation.MaxLentBytes || len(t.Locks.order) > delegation.MaxLentLocks || t.Locks.keptFromLastAttempt != 0 ||
		len(t.Locks.ranges)+len(t.Tables.ranges)+len(t.keys.tables) > 0 || t.Locks.escalation != (escalationState{}) {
		return nil
	}
	return t.export(rwset.TransferMark{})
}

// LendForCommit is like Lend, and also returns the transaction's only partition. It returns nil unless deferred checks, and
// nothing else, must precede the commit.
func (t *Transaction) LendForCommit() (*delegation.TxnState, object.PartitionID) {
	if t.readWriteSet.Writes() == 0 || t.Triggers.deferred.Pending(func(*trigger.Event) bool { return true }) {
		return nil, 0
	}
	state := t.Lend()
	if state == nil {
		return nil, 0
	}
	p := state.Data.Places[0].Partition
	if p == 0 || slices.ContainsFunc(state.Data.Places, func(at delegation.Place) bool { return at.Partition != p }) {
		return nil, 0
	}
	return state, p
}

func (t *Transaction) export(since rwset.TransferMark) *delegation.TxnState {
	data, ok := t.readWriteSet.Export(since, t.ValidatesReads())
	state := &delegation.TxnState{Data: data, CheckedIn: t.Copies.checkedIn}
	if !ok || len(t.rekeyedIDs)+len(t.separations.byKey) > 0 || t.Copies.lockedLayout != 0 || !t.Deferred.export(state) {
		return nil
	}
	t.Locks.export(state)
	return state
}

func (l *RowLocks) export(state *delegation.TxnState) {
	state.Owner, state.Locks = l.ownerID(), make([]delegation.Lock, 0, len(l.order))
	for _, lock := range l.order {
		held := l.objects[lock.id]
		for _, p := range l.alsoIn[lock.id] {
			state.Locks = append(state.Locks, delegation.Lock{ID: lock.id, Mode: held.mode, Partition: p})
		}
		state.Locks = append(state.Locks, delegation.Lock{ID: lock.id, Mode: held.mode, Partition: held.in})
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	for p, grant := range l.grants {
		state.Grants = append(state.Grants, delegation.Grant{Partition: p, Grant: grant})
	}
	state.ClientRelies, state.LocksLost = l.clientRelies, l.lost
	state.ForeignKeyRelies = true // makes a node of release 0.1.0 present the grants at commit
}

func (l *RowLocks) adopt(state *delegation.TxnState) {
	for _, lock := range state.Locks {
		l.note(lock.ID, lock.Mode, lock.Partition)
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	// The state lacks the grants of the entries that were reserved while the statement ran.
	maps.DeleteFunc(l.grants, func(p object.PartitionID, _ command.LockGrant) bool { return !l.hasIn(p) })
	for _, g := range state.Grants {
		l.grants[g.Partition] = g.Grant
	}
	l.clientRelies, l.lost = state.ClientRelies, l.lost || state.LocksLost
}

// AnyPending reports whether some constraint has pending checks.
func (dc *DeferredChecks) AnyPending() bool { return len(dc.pending) > 0 }

// export returns false if some checks are queued.
func (dc *DeferredChecks) export(state *delegation.TxnState) bool {
	for id, d := range dc.pending {
		if d.keys.older.Len() > 0 {
			return false
		}
		for k := range d.keys.recent {
			state.Checks = append(state.Checks, delegation.Check{Table: d.table, Constraint: id, Values: k.Values, Lost: k.Lost, Row: k.Row, Entry: k.Entry})
		}
	}
	if all := dc.modes.all; all != nil {
		state.Modes = append(state.Modes, delegation.ConstraintMode{Deferred: *all})
	}
	for id, deferred := range dc.modes.named {
		state.Modes = append(state.Modes, delegation.ConstraintMode{Constraint: id, Deferred: deferred})
	}
	return true
}

func modesOf(list []delegation.ConstraintMode) (modes constraintModes) {
	if len(list) > 0 {
		modes.named = make(map[object.OID]bool)
	}
	for _, m := range list {
		if m.Constraint == 0 {
			modes.all = &m.Deferred
		} else {
			modes.named[m.Constraint] = m.Deferred
		}
	}
	return modes
}

// adoptData adds the reads, writes and deferred checks of state. If snap or the transaction has other descriptors, it fails
// with delegation.ErrUnsuitable before it adds any.
func (t *Transaction) adoptData(ctx context.Context, snap *catalog.Snapshot, state *delegation.TxnState, newChecker func(*Transaction) Checker) error {
	for _, v := range state.Data.Part.Tables {
		if used := t.readWriteSet.Table(v.Table); used != nil && used.Version == v.Schema {
			continue
		}
		if table := storedTable(snap, v.Table); table == nil || table.Version != v.Schema || !t.readWriteSet.UseTable(table) {
			return delegation.ErrUnsuitable
		}
	}
	t.readWriteSet.Import(&state.Data)
	t.Copies.checkedIn = state.CheckedIn
	for _, k := range state.Checks {
		table, key := snap.TableByOID(k.Table), DeferredKey{Values: k.Values, Lost: k.Lost, Row: k.Row, Entry: k.Entry}
		if table == nil { // it was dropped after the write was rolled back
			continue
		}
		if err := t.Deferred.Add(ctx, table, k.Constraint, key, func() Checker { return newChecker(t) }); err != nil {
			return err
		}
	}
	return t.ChargeMemory(ctx)
}

// storedTable returns the descriptor of a user table, an entry table or a copy table, or nil if there is none.
func storedTable(snap *catalog.Snapshot, id object.TableID) *catalog.Table {
	t := snap.RowTable(id)
	if t == nil {
		return nil
	}
	if i := slices.IndexFunc(t.Indexes, func(x catalog.Index) bool { return x.Entries == id.Original() }); i >= 0 {
		t = t.EntryTable(&t.Indexes[i])
	}
	if id.HoldsCopies() {
		return t.CopyTable()
	}
	return t
}

// AdoptChanges applies the changes that the delegate of a statement has returned. snap is the statement's catalog. After an error,
// the statement has had no effect. If that error is delegation.ErrUnsuitable, the statement must run on this node.
func (t *Transaction) AdoptChanges(ctx context.Context, snap *catalog.Snapshot, state *delegation.TxnState, newChecker func(*Transaction) Checker) error {
	return t.WithSavepoint(func() error {
		t.Locks.adopt(state)
		for _, l := range state.Related {
			r, table := t.lockRequest(tablelocks.Lock{Table: l.Table, Mode: l.Mode}), snap.Tables.Get(l.Table)
			r.NoWait = true // a table must not be awaited while its rows are locked
			if table == nil || t.mgr.tableLocks.Use(ctx, r) != nil || t.checkDescriptor(table, plan.AccessOf(l.Mode)) != nil {
				return cmp.Or[error](t.failed, delegation.ErrUnsuitable)
			}
		}
		return t.adoptData(ctx, snap, state, newChecker)
	})
}

// EndCommitted ends a transaction that its delegate has committed.
func (t *Transaction) EndCommitted() {
	if t.recording != nil {
		t.recording.Commit()
	}
	t.end()
}

// Borrow begins a transaction with the state that Lend has returned on another node. The caller must end it with Rollback,
// which releases none of its locks.
func (mgr *Manager) Borrow(ctx context.Context, opts Options, state *delegation.TxnState, newChecker func(*Transaction) Checker) (*Transaction, error) {
	t := mgr.Begin(opts)
	t.loan, t.Deferred.modes = new(loan), modesOf(state.Modes)
	t.Locks.setOwner(state.Owner)
	t.Locks.adopt(state)
	if err := t.adoptData(ctx, t.Catalog(), state, newChecker); err != nil {
		t.Rollback()
		return nil, err
	}
	t.loan.data, t.loan.locks = t.readWriteSet.TransferMark(), t.Locks.Count()
	return t, nil
}

// Changes returns the argument of AdoptChanges for a borrowed transaction, or nil if the changes cannot leave this node.
func (t *Transaction) Changes() *delegation.TxnState {
	state := t.export(t.loan.data)
	if state != nil {
		state.Related = t.loan.related
	}
	return state
}

// ReleaseNewLocks releases the locks that a borrowed transaction has taken on this node.
func (t *Transaction) ReleaseNewLocks() {
	_ = t.Locks.UnlockOthers(context.Background(), t.loan.locks, nil) // fails only if the context ends
}

// CommitBorrowed is Commit for a borrowed transaction that has writes. It does not end the transaction.
func (t *Transaction) CommitBorrowed(ctx context.Context) error {
	if err := t.RunDeferred(ctx); err != nil {
		return err
	}
	return t.commitWithLockTimeout(ctx, t.commit)
}

// noteRelatedTable is UseRelatedTable for a borrowed transaction. This node cannot tell whether the transaction already has
// the lock, so it must not wait for it.
func (t *Transaction) noteRelatedTable(ctx context.Context, table *catalog.Table, mode lockmode.Mode) error {
	r := tablelocks.Request{Waiter: t, NoWait: true, Locks: []tablelocks.Lock{{Table: table.ID, Mode: mode}}}
	if table.Blocks(plan.AccessOf(mode)) || t.mgr.tableLocks.HasClaims() && t.mgr.tableLocks.Use(ctx, r) != nil {
		return routing.ErrReplan
	}
	if l := (delegation.TableLock{Table: table.ID, Mode: mode}); !slices.Contains(t.loan.related, l) {
		t.loan.related = append(t.loan.related, l)
	}
	return nil
}
