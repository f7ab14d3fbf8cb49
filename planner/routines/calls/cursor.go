package calls

import (
	"context"

	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/planner/routines/routine"
	"github.com/ssmr/ssmr/planner/session/portals"
	"github.com/ssmr/ssmr/planner/syntax/ast"
)

// OpenCursor implements routine.Cursors.
func (h *routineHost) OpenCursor(ctx context.Context, c routine.Cursor, result *routine.Result) (string, error) {
	name, err := h.stack.Portals.OpenCursor(ctx, c, result.Rows.(*portals.CursorRows))
	return name, h.note(err)
}

// Fetch implements routine.Cursors.
func (h *routineHost) Fetch(ctx context.Context, f *ast.Fetch) (*routine.Result, error) {
	h.steps.Yield() // the cursor may be one from DECLARE, which computes its rows now
	if err := h.stack.Tx.Replay.GuardSideEffect(); err != nil {
		return nil, h.note(err)
	}
	fetched, columns, err := h.stack.Portals.Fetch(ctx, f)
	if err != nil {
		return nil, h.note(err)
	}
	defer fetched.Close()
	rows := &portals.StaticResult{}
	row, ok, err := fetched.Next(ctx)
	if ok {
		rows.Rows = [][]datum.Datum{row}
	}
	result := &routine.Result{Rows: rows, Columns: RowTypeOf(columns)}
	if p := h.stack.Portals.Get(f.Cursor); p != nil && p.Run.Position().Plan != nil {
		result.Domains = p.Run.Position().Plan.Domains
	}
	result.Tag, result.RowCount = SplitTag(fetched.Tag(int64(len(rows.Rows))), 0)
	return result, h.note(err)
}

// CloseCursor implements routine.Cursors.
func (h *routineHost) CloseCursor(name string) error {
	err := h.stack.Tx.Replay.GuardSideEffect()
	if err == nil {
		_, err = h.stack.Portals.CloseCursor(&ast.CloseCursor{Name: name})
	}
	return h.note(err)
}
