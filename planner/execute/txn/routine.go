package txn

import (
	"context"

	"github.com/ssmr/ssmr/planner/execute/txn/snapshots"
)

// routineState determines which state the statements of a running routine see. Each statement of a volatile routine
// sees the latest state. The statements of any other routine see the same state as the statement that called it.
type routineState struct {
	// caller is the view of the innermost running statement that calls routines. It is nil if there is none, and while
	// a volatile routine runs.
	caller *sharedView
	// inherits is true while a non-volatile routine of that statement runs.
	inherits bool
}

// sharedView holds the snapshot that a READ COMMITTED statement shares with its non-volatile routines.
type sharedView struct {
	snapshot *snapshots.Snapshot // nil until one of them reads a table
}

// EnterRoutine must be called before a routine runs statements in the transaction. Call leave when the routine has
// ended and its statements are closed.
func (t *Transaction) EnterRoutine(volatile bool) (leave func()) {
	routines := t.routines
	if !volatile {
		t.routines.inherits = routines.caller != nil
		return func() { t.routines = routines }
	}
	t.routines = routineState{}
	t.Locks.kept = nil // the routine may come to rely on these locks, so the calling statement must not release them
	resume := t.readWriteSet.SuspendStatementSnapshot()
	return func() {
		resume()
		t.routines = routines
	}
}

// ShareView makes the starting statement the one whose view non-volatile routines inherit, until end is called.
func (t *Transaction) ShareView() (end func()) {
	outer, view := t.routines, &sharedView{}
	t.routines = routineState{caller: view}
	return func() {
		if t.routines = outer; view.snapshot != nil {
			view.snapshot.Release()
		}
	}
}

// InheritsView reports whether the running statement belongs to a non-volatile routine, and must see its caller's state.
// t may be nil.
func (t *Transaction) InheritsView() bool { return t != nil && t.routines.inherits }

// CallerSnapshot is like snapshots.Manager.ForStatement, but returns the snapshot that the latest call of ShareView shares.
func (t *Transaction) CallerSnapshot(ctx context.Context) (_ *snapshots.Snapshot, err error) {
	view := t.routines.caller
	if view.snapshot == nil {
		if view.snapshot, err = t.mgr.Snapshots.ForStatementIn(ctx, t.databaseScope); err != nil {
			return nil, err
		}
	}
	return view.snapshot.Retain(), nil
}
