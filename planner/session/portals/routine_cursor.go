package portals

import (
	"context"
	"fmt"

	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/internal/sql/session"
	"github.com/ssmr/ssmr/planner/execute/txn/keyhistory"
	"github.com/ssmr/ssmr/planner/plans/plan"
	"github.com/ssmr/ssmr/planner/routines/routine"
	"github.com/ssmr/ssmr/planner/session/prepared"
	"github.com/ssmr/ssmr/planner/session/sessionenv"
)

// A cursor that a routine opens is an ordinary portal whose rows are already computed, or at least found if it locks them
// on fetch. Like DECLARE and FETCH, using it rules out a replay of the transaction.

// CursorRows is the result of a routine's query that is about to become a cursor.
type CursorRows struct {
	routine.Rows
	Text     string
	Plan     *plan.Plan // nil for a utility statement
	Columns  []session.Column
	OpenedAt keyhistory.Mark
	Pinned   bool // see routine.Cursor; set by OpenCursor
}

// OpenCursor opens a routine's cursor and returns its name. It takes over rows, even if it fails.
func (set *Set) OpenCursor(ctx context.Context, c routine.Cursor, rows *CursorRows) (string, error) {
	p, err := set.createCursor(ctx, c.Name, rows.Text)
	if err != nil {
		rows.Close()
		return "", err
	}
	p.Begun = true
	p.pinned, rows.Pinned = c.Pinned, c.Pinned
	p.Description.Columns = rows.Columns
	p.Description.Formats = nil
	p.Run.Adopt(rows)
	if c.Scroll {
		p.scroll = &scrollBuffer{p: p}
	}
	set.Frame.Effects.NoteCursors(sessionenv.CursorEffects{FirstOpened: p.serial})
	return p.Name, nil
}

// createCursor creates a portal for a query's text. It chooses an unused name if name is empty.
func (set *Set) createCursor(ctx context.Context, name, text string) (*Portal, error) {
	if err := set.Tx.Replay.GuardSideEffect(); err != nil {
		return nil, err
	}
	if name != "" && set.Get(name) != nil {
		return nil, pgerror.New(pgerror.DuplicateCursor, "cursor \"%s\" already in use", name)
	}
	for name == "" || set.Get(name) != nil {
		set.unnamedCursors++
		name = fmt.Sprintf("<unnamed portal %d>", set.unnamedCursors)
	}
	p, err := set.Create(name)
	if err != nil {
		return nil, err
	}
	st := &prepared.Statement{Text: text, Cursor: true}
	if err = p.Held.Add(ctx, int64(len(name))); err == nil {
		err = set.Statements.Retain(ctx, st, text)
	}
	if err != nil {
		set.Drop(p)
		return nil, err
	}
	p.Statement = st
	return p, nil
}

// Undo closes the cursors that the statement has opened. It fails if the statement has used an older cursor.
func (set *Set) Undo(c sessionenv.CursorEffects) error {
	if c.OldestUsed != 0 && (c.FirstOpened == 0 || c.OldestUsed < c.FirstOpened) {
		return pgerror.New(pgerror.SerializationFailure, "cannot restart a statement that has moved or closed a cursor").
			WithDetail("The statement did not change any rows.")
	}
	for _, p := range set.byName {
		if c.FirstOpened != 0 && p.serial >= c.FirstOpened {
			set.Drop(p)
		}
	}
	return nil
}

// DetachPinned lets the pinned cursors outlive the transaction that a procedure is about to end.
func (set *Set) DetachPinned() {
	for _, p := range set.byName {
		if p.pinned {
			p.detached, p.savepointDepth = true, -1
		}
	}
}
