package txn

import (
	"context"
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/planner/execute/delegation"
	"github.com/ssmr/ssmr/planner/execute/rwset"
	"github.com/ssmr/ssmr/planner/execute/trigger"
	"github.com/ssmr/ssmr/planner/execute/txn/deferred"
)

// A session's transaction lends its state to the delegate of a statement, which runs the statement in a borrowed transaction
// and returns the changes. See ../delegation/DESIGN.md.

// CanDelegate reports whether another node sees the same catalog as t, which may be nil. If t has a snapshot, that node
// also needs snapshots.Snapshot.PartFor.
func (t *Transaction) CanDelegate() bool {
	return t == nil || t.state.Err() == nil && !t.state.Ended && t.Schema.catalogTxn == nil && !t.Reads.suspended && !t.opts.Replay
}

// CommitsAsDelegate reports whether this node has begun t for a session of another node, and must commit it in one partition.
func (t *Transaction) CommitsAsDelegate() bool { return t.state.Delegated && !t.state.Borrowed }

// RunsDelegatedRoutines returns Options.DelegatedRoutines. t may be nil.
func (t *Transaction) RunsDelegatedRoutines() bool { return t != nil && t.opts.DelegatedRoutines }

// Isolation returns the isolation level.
func (t *Transaction) Isolation() Isolation { return t.opts.Isolation }

// Lend returns the state of the transaction, or nil if it is too large or has parts that cannot leave this node.
func (t *Transaction) Lend() *delegation.TxnState {
	if t.Memory.Bytes() > delegation.MaxLentBytes || !t.tables.CanLend() || t.Keys.IsTracking() {
		return nil
	}
	return t.export(rwset.TransferMark{})
}

// LendForCommit is like Lend, and also returns the transaction's only partition. It returns nil unless deferred checks, and
// nothing else, must precede the commit.
func (t *Transaction) LendForCommit() (*delegation.TxnState, object.PartitionID) {
	if t.state.Set.Writes() == 0 || len(t.Events.Messages()) > 0 || t.hasPendingTriggers() {
		return nil, 0
	}
	if len(t.Changes.tracked) > 0 {
		return nil, 0
	}
	if t.Locks.HasExplicitLeases() || !t.Locks.HasLeases() { // the delegate cannot check this node's leases
		return nil, 0
	}
	if t.revision != 0 { // the delegate would commit the rows with another xmin than the client has seen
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

func (t *Transaction) hasPendingTriggers() bool {
	return t.Triggers.Queue.Pending(func(*trigger.Event) bool { return true })
}

func (t *Transaction) export(since rwset.TransferMark) *delegation.TxnState {
	data, ok := t.state.Set.Export(since, t.ValidatesReads())
	state := &delegation.TxnState{Data: data}
	mustCommitHere := len(t.Buffer.rekeyedIDs)+len(t.Separations.byKey)+len(t.rekeyed) > 0 || t.Locks.LockedLayout() != 0
	if !ok || mustCommitHere || !t.Deferred.Export(state) {
		return nil
	}
	t.Locks.Export(state)
	return state
}

// adoptData adds the reads, writes and deferred checks of state. If snap or the transaction has other descriptors, it fails
// with delegation.ErrUnsuitable before it adds any.
func (t *Transaction) adoptData(ctx context.Context, snap *catalog.Snapshot, state *delegation.TxnState, newChecker func(*Transaction) deferred.Checker) error {
	for _, v := range state.Data.Part.Tables {
		if used := t.state.Set.Table(v.Table); used != nil && used.Version == v.Schema {
			continue
		}
		if table := storedTable(snap, v.Table); table == nil || table.Version != v.Schema || !t.state.Set.UseTable(table) {
			return delegation.ErrUnsuitable
		}
	}
	t.state.Set.Import(&state.Data)
	for _, k := range state.Checks {
		table, key := snap.TableByOID(k.Table), deferred.Key{Values: k.Values, Lost: k.Lost, Row: k.Row, Entry: k.Entry}
		if table == nil { // it was dropped after the write was rolled back
			continue
		}
		if err := t.Deferred.Add(ctx, table, k.Constraint, key, func() deferred.Checker { return newChecker(t) }); err != nil {
			return err
		}
	}
	return t.Memory.Charge(ctx)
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
func (t *Transaction) AdoptChanges(ctx context.Context, snap *catalog.Snapshot, state *delegation.TxnState, newChecker func(*Transaction) deferred.Checker) error {
	return t.WithSavepoint(func() error {
		// The leaders already hold these locks. They are recorded first, so that the rollback releases them if a later step
		// fails.
		t.Locks.Adopt(state)
		if err := t.tables.Adopt(ctx, snap, state.Related); err != nil {
			return err
		}
		if err := t.adoptData(ctx, snap, state, newChecker); err != nil {
			return err
		}
		if err := t.Changes.adopt(ctx, snap, state); err != nil {
			return err
		}
		for i := range state.Data.Part.Effects {
			e := &state.Data.Part.Effects[i]
			if table := snap.Tables.Get(e.ID.Table()); table != nil && e.Kind != command.EffectNone {
				t.mgr.CountChanges(t, table.OID, 1)
			}
		}
		return nil
	})
}

// EndCommitted ends a transaction that its delegate has committed.
func (t *Transaction) EndCommitted() {
	if t.recording != nil {
		t.recording.Commit()
	}
	t.reportChanges()
	t.end()
}

// Borrowed is a transaction of another node that runs one statement on this node.
type Borrowed struct {
	*Transaction
	data  rwset.TransferMark // the end of the borrowed reads and writes
	locks int                // locking.Rows.Count after the borrowed locks
}

// Borrow begins a transaction with the state that Lend has returned on another node. The caller must end it with Rollback,
// which releases none of its locks.
func (mgr *Manager) Borrow(ctx context.Context, opts Options, state *delegation.TxnState, newChecker func(*Transaction) deferred.Checker) (Borrowed, error) {
	t := mgr.Begin(opts)
	t.state.Borrowed = true
	t.Deferred.AdoptModes(state)
	t.Locks.Adopt(state)
	if err := t.adoptData(ctx, t.Catalog(), state, newChecker); err != nil {
		t.Rollback()
		return Borrowed{}, err
	}
	// The marks are taken last, so that Results and ReleaseNewLocks leave out the borrowed writes and locks.
	return Borrowed{t, t.state.Set.TransferMark(), t.Locks.Count()}, nil
}

// Results returns the argument of AdoptChanges for a borrowed transaction, or nil if the changes cannot leave this node.
func (t Borrowed) Results() *delegation.TxnState {
	state := t.export(t.data)
	changes, ok := t.Changes.export(context.Background()) // the list is in memory, and the statement has ended
	if state == nil || !ok || t.hasPendingTriggers() {
		return nil
	}
	state.Related = t.tables.Related()
	state.Changes = changes
	return state
}

// ReleaseNewLocks releases the locks that a borrowed transaction has taken on this node.
func (t Borrowed) ReleaseNewLocks() {
	_ = t.Locks.UnlockOthers(context.Background(), t.locks, nil) // fails only if the context ends
}

// CommitBorrowed is Commit for a borrowed transaction that has writes. It does not end the transaction.
func (t Borrowed) CommitBorrowed(ctx context.Context) error {
	if err := t.RunDeferred(ctx); err != nil {
		return err
	}
	c := t.newCommitter()
	return c.withLockTimeout(ctx, c.commitRows)
}
