package trigger

import (
	"context"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/planner/routines/routine"
)

// SeesEarlierRows reports whether a BEFORE ROW trigger may observe the rows that the statement has written so far. If
// so, each row must be written before the triggers of the next row fire. Otherwise the rows can be written together.
func (w *Write) SeesEarlierRows(ctx context.Context, snap *catalog.Snapshot) bool {
	if !w.HasBeforeRow() {
		return false
	}
	var functions []*catalog.Routine
	for _, g := range w.beforeRows {
		if g.when != nil && expr.HasRoutine(g.when) {
			return true
		}
		if g.Builtin != "" {
			continue
		}
		d := snap.Definitions.Get(g.Function)
		if d == nil || d.Routine == nil {
			return true
		}
		functions = append(functions, d.Routine)
	}
	return routine.MayAccessTables(ctx, snap, functions)
}
