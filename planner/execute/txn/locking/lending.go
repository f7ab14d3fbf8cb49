package locking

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
	"github.com/ssmr/ssmr/planner/execute/tablelocks"
	"github.com/ssmr/ssmr/planner/plans/plan"
)

// CanLend reports whether Rows.Export can describe all locks that the transaction holds in partitions.
func (tl *Tables) CanLend() bool {
	l := tl.rows
	hasRanges := len(l.ranges)+len(tl.ranges) > 0 || l.escalation != (escalationState{})
	releasing := l.unlocking != nil || len(l.unconfirmed) > 0
	return len(l.order) <= delegation.MaxLentLocks && l.keptFromLastAttempt == 0 && !hasRanges && !releasing
}

// Export adds the row locks and their grants to state.
func (l *Rows) Export(state *delegation.TxnState) {
	state.CheckedIn = l.checkedIn
	state.Owner = l.Owner()
	state.Locks = make([]delegation.Lock, 0, len(l.order))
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
}

// Adopt records the locks that Export has described on another node. A borrowed transaction calls it once, and takes over the ID.
func (l *Rows) Adopt(state *delegation.TxnState) {
	if l.state.Borrowed {
		l.setOwner(state.Owner)
	}
	l.checkedIn = state.CheckedIn
	for _, lock := range state.Locks {
		l.note(lock.ID, lock.Mode, lock.Partition)
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	maps.DeleteFunc(l.grants, func(p object.PartitionID, _ command.LockGrant) bool { return !l.hasIn(p) })
	for _, g := range state.Grants {
		l.grants[g.Partition] = g.Grant
	}
	l.clientRelies = state.ClientRelies
	l.lost = l.lost || state.LocksLost
}

// noteRelatedTable is UseRelatedTable for a borrowed transaction. This node cannot tell whether the transaction already has
// the lock, so it must not wait for it.
func (tl *Tables) noteRelatedTable(ctx context.Context, table *catalog.Table, mode lockmode.Mode) error {
	if table.Blocks(plan.AccessOf(mode)) {
		return routing.ErrReplan
	}
	return tl.noteRelated(ctx, tablelocks.Lock{Table: table.ID, Mode: mode})
}

// NoteTablesOfRoutine is called for each statement of a routine. If the transaction is borrowed, it leaves the statement's table locks
// to the session's node.
func (tl *Tables) NoteTablesOfRoutine(ctx context.Context, p *plan.Plan) error {
	for i := 0; i < len(p.Tables) && tl.state.Borrowed; i++ {
		if err := tl.noteRelatedTable(ctx, p.Tables[i], p.LockModes[p.Tables[i].ID]); err != nil {
			return err
		}
	}
	return nil
}

func (tl *Tables) noteRelated(ctx context.Context, lock tablelocks.Lock) error {
	r := tablelocks.Request{Waiter: tl, NoWait: true, Locks: []tablelocks.Lock{lock}}
	if tl.mgr.tableLocks.HasClaims() && tl.mgr.tableLocks.Use(ctx, r) != nil {
		return routing.ErrReplan
	}
	if l := (delegation.TableLock{Table: lock.Table, Mode: lock.Mode}); !slices.Contains(tl.related, l) {
		tl.related = append(tl.related, l)
	}
	return nil
}

// Related returns the table locks that a borrowed transaction has left to the session's node.
func (tl *Tables) Related() []delegation.TableLock { return tl.related }

// Adopt takes the locks that Related has returned on another node. It fails with delegation.ErrUnsuitable instead of waiting.
func (tl *Tables) Adopt(ctx context.Context, snap *catalog.Snapshot, related []delegation.TableLock) error {
	for _, l := range related {
		table := snap.Tables.Get(l.Table)
		r := tl.lockRequest(tablelocks.Lock{Table: l.Table, Mode: l.Mode})
		r.NoWait = true // a table must not be awaited while its rows are locked
		d := snap.Definitions.Get(object.OID(l.Table))
		exists := table != nil || d != nil && d.Sequence != nil
		if !exists || tl.mgr.tableLocks.Use(ctx, r) != nil || table != nil && tl.checkDescriptor(table, plan.AccessOf(l.Mode)) != nil {
			return cmp.Or[error](tl.state.Err(), delegation.ErrUnsuitable)
		}
	}
	return nil
}
