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
	running  bool // any routine is running
}

// sharedView holds the snapshot that a READ COMMITTED statement shares with its non-volatile routines.
type sharedView struct {
	snapshot *snapshots.Snapshot // nil until one of them reads a table
}

// EnterRoutine must be called before a routine runs statements in the transaction. Call leave when the routine has
// ended and its statements are closed.
func (rv *ReadView) EnterRoutine(volatile bool) (leave func()) {
	routines := rv.routines
	if !volatile {
		rv.routines.running = true
		rv.routines.inherits = routines.caller != nil
		return func() { rv.routines = routines }
	}
	rv.routines = routineState{running: true}
	rv.locks.KeepRetained() // the routine may come to rely on these locks, so the calling statement must not release them
	resume := rv.state.Set.SuspendStatementSnapshot()
	return func() {
		resume()
		rv.routines = routines
	}
}

// InRoutine reports whether a routine is running in the transaction.
func (rv *ReadView) InRoutine() bool { return rv.routines.running }

// ShareView makes the starting statement the one whose view non-volatile routines inherit, until end is called.
func (rv *ReadView) ShareView() (end func()) {
	outer, view := rv.routines, &sharedView{}
	rv.routines = routineState{caller: view, running: outer.running}
	return func() {
		rv.routines = outer
		if view.snapshot != nil {
			view.snapshot.Release()
		}
	}
}

// CallerSnapshot is like snapshots.Manager.ForStatement, but returns the snapshot that the latest call of ShareView shares.
func (rv *ReadView) CallerSnapshot(ctx context.Context) (_ *snapshots.Snapshot, err error) {
	view := rv.routines.caller
	if view.snapshot == nil {
		if view.snapshot, err = rv.mgr.Snapshots.ForStatementIn(ctx, rv.databaseScope); err != nil {
			return nil, err
		}
	}
	return view.snapshot.Retain(), nil
}
