package planner

import (
	"cmp"
	"context"
	"fmt"

	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/internal/sql/session"
	"github.com/ssmr/ssmr/planner/ast"
	"github.com/ssmr/ssmr/planner/execute/stmt"
	"github.com/ssmr/ssmr/planner/execute/txn/keyhistory"
	"github.com/ssmr/ssmr/planner/plan"
	"github.com/ssmr/ssmr/planner/routine"
)

// A cursor that a routine opens is an ordinary portal whose rows are already computed. Like DECLARE and FETCH, using
// it rules out a replay of the transaction.

// cursorRows is the result of a routine's query that is about to become a cursor.
type cursorRows struct {
	*stmt.RowBuffer
	text     string
	plan     *plan.Plan // nil for a utility statement
	columns  []session.Column
	openedAt keyhistory.Mark
}

// OpenCursor implements routine.Cursors.
func (h *routineHost) OpenCursor(ctx context.Context, c routine.Cursor, result *routine.Result) (string, error) {
	rows := result.Rows.(*cursorRows)
	p, err := h.createCursor(ctx, c.Name, rows.text)
	if err != nil {
		rows.Close()
		return "", h.note(err)
	}
	p.begun, p.pinned = true, c.Pinned
	p.description.Columns, p.description.Formats = rows.columns, nil
	p.run.plan, p.run.columns, p.run.openedAt, p.run.returnedRow = rows.plan, rows.columns, rows.openedAt, true
	p.run.result = &bufferedResult{statementResult: &staticResult{tag: "SELECT"}, rows: rows}
	if c.Scroll {
		p.scroll = &scrollBuffer{p: p}
	}
	h.s.frame.effects.noteCursors(cursorEffects{firstOpened: p.serial})
	return p.name, nil
}

// createCursor creates a portal for a query's text. It chooses an unused name if name is empty.
func (h *routineHost) createCursor(ctx context.Context, name, text string) (*portal, error) {
	s := h.s
	if err := s.tx.replay.guardSideEffect(); err != nil {
		return nil, err
	}
	if name != "" && s.portals.get(name) != nil {
		return nil, pgerror.New(pgerror.DuplicateCursor, "cursor \"%s\" already in use", name)
	}
	for name == "" || s.portals.get(name) != nil {
		s.routines.unnamedCursors++
		name = fmt.Sprintf("<unnamed portal %d>", s.routines.unnamedCursors)
	}
	p, err := s.portals.create(name)
	if err != nil {
		return nil, err
	}
	st := &statement{text: text, cursor: true}
	if err = p.held.Add(ctx, int64(len(name))); err == nil {
		err = s.statements.retain(ctx, st, text)
	}
	if err != nil {
		s.portals.drop(p)
		return nil, err
	}
	p.run = statementRun{s: s, st: st}
	return p, nil
}

// Fetch implements routine.Cursors.
func (h *routineHost) Fetch(ctx context.Context, f *ast.Fetch) (*routine.Result, error) {
	h.steps.Yield() // the cursor may be one from DECLARE, which computes its rows now
	r := statementRun{s: h.s}
	defer r.close()
	err := h.s.tx.replay.guardSideEffect()
	if err == nil {
		err = r.fetch(ctx, f)
	}
	if err != nil {
		return nil, h.note(err)
	}
	rows := &staticResult{}
	row, ok, err := r.result.Next(ctx)
	if ok {
		rows.rows = [][]datum.Datum{row}
	}
	result := &routine.Result{Rows: rows, Columns: rowTypeOf(r.columns)}
	if p := h.s.portals.get(f.Cursor); p != nil && p.run.plan != nil {
		result.Domains = p.run.plan.Domains
	}
	result.Tag, result.RowCount = splitTag(r.result.Tag(int64(len(rows.rows))), 0)
	return result, h.note(err)
}

// CloseCursor implements routine.Cursors.
func (h *routineHost) CloseCursor(name string) error {
	err := h.s.tx.replay.guardSideEffect()
	if err == nil {
		_, err = h.s.portals.closeCursor(&ast.CloseCursor{Name: name})
	}
	return h.note(err)
}

// cursorEffects records what the routines of a statement have done to cursors. Its fields are values of portal.serial,
// or 0 if there is no such cursor.
type cursorEffects struct {
	firstOpened uint64
	oldestUsed  uint64 // the oldest cursor that was moved or closed
}

func (e *statementEffects) noteCursors(c cursorEffects) {
	if e != nil {
		earlier := func(a, b uint64) uint64 { return min(cmp.Or(a, b), cmp.Or(b, a)) }
		e.cursors = cursorEffects{earlier(e.cursors.firstOpened, c.firstOpened), earlier(e.cursors.oldestUsed, c.oldestUsed)}
	}
}

// undo closes the cursors that the statement has opened. It fails if the statement has used an older cursor.
func (c cursorEffects) undo(set *portalSet) error {
	if c.oldestUsed != 0 && (c.firstOpened == 0 || c.oldestUsed < c.firstOpened) {
		return pgerror.New(pgerror.SerializationFailure, "cannot restart a statement that has moved or closed a cursor").
			WithDetail("The statement did not change any rows.")
	}
	for _, p := range set.byName {
		if c.firstOpened != 0 && p.serial >= c.firstOpened {
			set.drop(p)
		}
	}
	return nil
}
