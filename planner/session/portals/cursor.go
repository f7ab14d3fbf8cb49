package portals

import (
	"context"
	"math"
	"slices"
	"strconv"

	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/internal/sql/session"
	"github.com/ssmr/ssmr/planner/session/sessionenv"
	"github.com/ssmr/ssmr/planner/syntax/ast"
)

// Declare makes a new portal a cursor with the options of d. The caller starts its query.
func (p *Portal) Declare(d *ast.DeclareCursor, columns []session.Column) {
	p.Begun = true
	p.hold = d.Hold
	p.binary = d.Binary
	if d.Scroll {
		p.scroll = &scrollBuffer{p: p}
	}
	if d.Binary {
		columns = slices.Clone(columns)
		for i := range columns {
			columns[i].Binary = true
		}
	}
	p.Description = session.Portal{Columns: columns}
}

// CloseCursor executes CLOSE.
func (set *Set) CloseCursor(st *ast.CloseCursor) (string, error) {
	if st.All {
		set.Frame.Effects.NoteCursors(sessionenv.CursorEffects{OldestUsed: 1})
		set.CloseAll()
		return "CLOSE CURSOR ALL", nil
	}
	p := set.Get(st.Name)
	if p == nil {
		return "", errNoCursor(st.Name)
	}
	if set.isRunning(p) {
		return "", pgerror.New(pgerror.InvalidCursorState, "cannot drop active portal \"%s\"", st.Name)
	}
	set.Frame.Effects.NoteCursors(sessionenv.CursorEffects{OldestUsed: p.serial})
	set.Drop(p)
	return "CLOSE CURSOR", nil
}

func errNoCursor(name string) error {
	return pgerror.New(pgerror.InvalidCursorName, "cursor \"%s\" does not exist", name)
}

// Fetch executes FETCH or the cursor form of MOVE. The columns are nil for MOVE.
func (set *Set) Fetch(ctx context.Context, f *ast.Fetch) (Result, []session.Column, error) {
	p := set.Get(f.Cursor)
	if p == nil {
		return nil, nil, errNoCursor(f.Cursor)
	}
	failed := p.Done && p.CommandTag == "" && p.scroll == nil
	if set.isRunning(p) || p.Description.Columns == nil || failed {
		return nil, nil, pgerror.New(pgerror.ObjectNotInPrerequisiteState, "portal \"%s\" cannot be run", f.Cursor)
	}
	set.Frame.Effects.NoteCursors(sessionenv.CursorEffects{OldestUsed: p.serial})
	if !p.Begun {
		if err := p.Run.Start(ctx); err != nil {
			return nil, nil, err
		}
	}
	if p.scroll != nil {
		rows, columns, err := p.fetchScrollable(ctx, f)
		return set.withCurrentTypes(rows, columns), columns, err
	}
	if f.Move && f.Count == 0 && !f.All && f.Direction != ast.Absolute { // MOVE 0 reports whether the cursor is on a row
		n := 0
		if p.onRow() {
			n = 1
		}
		return &StaticResult{CommandTag: "MOVE " + strconv.Itoa(n)}, nil, nil
	}
	skip, want, err := p.forwardRange(f)
	if err != nil {
		return nil, nil, err
	}
	rows := &fetchResult{set: set, name: f.Cursor, serial: p.serial, remaining: want}
	if err := rows.skip(ctx, skip); err != nil {
		return nil, nil, err
	}
	if !f.Move {
		return set.withCurrentTypes(rows, p.Description.Columns), p.Description.Columns, nil
	}
	moved := int64(0)
	for {
		_, ok, err := rows.Next(ctx)
		if err != nil {
			return nil, nil, err
		}
		if !ok {
			break
		}
		moved++
	}
	return &StaticResult{CommandTag: "MOVE " + strconv.FormatInt(moved, 10)}, nil, nil
}

// fetchScrollable executes FETCH or MOVE for a SCROLL cursor.
func (p *Portal) fetchScrollable(ctx context.Context, f *ast.Fetch) (Result, []session.Column, error) {
	rows, err := p.scroll.fetch(ctx, f)
	if err != nil {
		return nil, nil, err
	}
	count := strconv.Itoa(len(rows))
	if f.Move {
		return &StaticResult{CommandTag: "MOVE " + count}, nil, nil
	}
	return &StaticResult{CommandTag: "FETCH " + count, Rows: rows, Width: len(p.Description.Columns)}, p.Description.Columns, nil
}

// onRow reports whether the portal is positioned on a row, rather than before the first row or after the last.
func (p *Portal) onRow() bool { return p.Run.Position().RowCount > 0 && !p.Done }

// forwardRange converts a FETCH on a forward-only cursor to the number of rows to skip and the number to return. It
// fails with 55000 if the FETCH would move backward or return the current row again.
func (p *Portal) forwardRange(f *ast.Fetch) (skip, want int64, err error) {
	back := pgerror.New(pgerror.ObjectNotInPrerequisiteState, "cursor can only scan forward").
		WithHint("Declare it with SCROLL option to enable backward scan.")
	switch f.Direction {
	case ast.Forward, ast.Relative:
		switch {
		case f.All:
			return 0, math.MaxInt64, nil
		case f.Count < 0 || f.Count == 0 && p.onRow():
			return 0, 0, back
		case f.Count == 0:
			return 0, 0, nil
		case f.Direction == ast.Relative:
			return f.Count - 1, 1, nil
		}
		return 0, f.Count, nil
	case ast.Absolute:
		switch at := p.Run.Position().RowCount; {
		case f.Count == 0 && at == 0 && !p.Done:
			return 0, 0, nil
		case f.Count <= at || p.Done:
			return 0, 0, back
		default:
			return f.Count - at - 1, 1, nil
		}
	case ast.Backward:
		if !f.All && f.Count < 0 {
			return 0, -f.Count, nil
		}
		if !f.All && f.Count == 0 && !p.onRow() {
			return 0, 0, nil
		}
	}
	return 0, 0, back
}

// fetchResult is the result of a FETCH. It pulls its rows from the cursor's portal.
type fetchResult struct {
	set       *Set
	name      string
	serial    uint64
	remaining int64
}

// Next returns the portal's next row.
func (f *fetchResult) Next(ctx context.Context) ([]datum.Datum, bool, error) {
	if f.remaining <= 0 {
		return nil, false, nil
	}
	p := f.set.Get(f.name)
	if p == nil || p.serial != f.serial {
		return nil, false, errNoCursor(f.name)
	}
	if p.Done {
		return nil, false, nil
	}
	p.Run.ExpectRows(f.remaining)
	row, ok, err := p.Run.Next(ctx)
	if err != nil || !ok {
		p.Done = true
		if err == nil {
			p.CommandTag = p.Run.Tag(0)
		}
		p.Run.Close()
		return nil, false, err
	}
	f.remaining--
	return row[:len(p.Description.Columns)], true, nil
}

// skip discards the next n rows.
func (f *fetchResult) skip(ctx context.Context, n int64) error {
	left := f.remaining
	f.remaining = n
	for {
		_, ok, err := f.Next(ctx)
		if err != nil {
			return err
		}
		if !ok {
			break
		}
	}
	f.remaining = left
	return nil
}

// Tag returns the command tag with the row count.
func (f *fetchResult) Tag(rows int64) string { return "FETCH " + strconv.FormatInt(rows, 10) }

// Close does nothing. The portal stays open at its current position.
func (f *fetchResult) Close() {}
