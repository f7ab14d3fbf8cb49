package bind

import (
	"slices"

	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/planner/plans/optimize/normalize"
	"github.com/ssmr/ssmr/planner/syntax/ast"
)

// A pushed-down expression gets the results of session functions as parameters, which are computed before it is sent.
// This file marks the calls for which a client could tell the difference, so that they are evaluated for each row.

var (
	// ClockFunctions must be evaluated after a wait for a row lock.
	ClockFunctions  = []string{"clock_timestamp", "timeofday"}
	sequenceReaders = []string{"currval", "lastval"}
	// stateWriters change session state that other functions read. So do serial columns and routines.
	stateWriters = []string{"nextval", "setval", "set_config"}
)

// NoteStateChanges records whether x may change session state.
func (b *ExprBinder) NoteStateChanges(x expr.Expr) {
	b.optimizer.ChangesSettings = b.optimizer.ChangesSettings || expr.CallsSessionFunction(x, "set_config")
	b.ChangesSequences = b.ChangesSequences || expr.CallsSessionFunction(x, "nextval", "setval")
}

// changingReaders returns the functions whose results the clauses that were bound so far may change.
func (b *ExprBinder) changingReaders() (functions []string) {
	if b.ChangesSequences || b.Routines.MayWrite() {
		functions = append(functions, sequenceReaders...)
	}
	if b.optimizer.ChangesSettings || b.Routines.MayWrite() {
		functions = append(functions, "current_setting")
	}
	return functions
}

// MarkOutput marks the calls in a value that the statement returns or stores.
func (b *ExprBinder) MarkOutput(x *expr.Expr) (err error) {
	if expr.NeedsSession(*x) {
		*x, err = expr.EvaluateByRow(b.Ctx, *x, append(b.changingReaders(), ClockFunctions...)...)
	}
	return err
}

// MarkCondition marks the calls in a WHERE clause. waits is true if the statement may wait for the locks of its rows.
// current_setting is not marked, so that it remains usable as a key. It is computed again for a scan that starts after a
// setting has changed.
func (b *ExprBinder) MarkCondition(x *expr.Expr, waits bool) (err error) {
	var functions []string
	if b.ChangesSequences {
		functions = append(functions, sequenceReaders...)
	}
	if waits {
		functions = append(functions, ClockFunctions...)
	}
	*x, err = expr.EvaluateByRow(b.Ctx, *x, functions...)
	return err
}

// markQuery marks the calls in the select list and the WHERE clause of a query.
func (b *ExprBinder) markQuery(s *ast.Select, sel *SelectBuilder) error {
	for i := range sel.Items {
		x := &sel.Items[i].X
		if !expr.NeedsSession(*x) {
			continue
		}
		functions := slices.Concat(ClockFunctions, sequenceReaders) // the consumer of the rows may call nextval
		if b.optimizer.ChangesSettings {                            // otherwise it must stay usable as a key in the outer query
			functions = append(functions, "current_setting")
		}
		var err error
		if *x, err = expr.EvaluateByRow(b.Ctx, *x, functions...); err != nil {
			return err
		}
	}
	return b.MarkCondition(&sel.where, slices.ContainsFunc(s.Locking, func(l ast.Locking) bool { return l.Wait == ast.LockBlock }))
}

// MarkReturning is MarkOutput for each element of a RETURNING list.
func (b *ExprBinder) MarkReturning(list []expr.Expr) error {
	for i := range list {
		if err := b.MarkOutput(&list[i]); err != nil {
			return err
		}
	}
	return nil
}

// InterleavesWithInsert reports whether x, an item of RETURNING, must be evaluated for one row of an INSERT before the
// next row is computed.
func (b *ExprBinder) InterleavesWithInsert(x expr.Expr) bool {
	return expr.CallsSessionFunction(x, append(b.changingReaders(), stateWriters...)...) || expr.HasRoutine(x) && expr.HasVolatileSessionCall(x) ||
		normalize.SubqueriesHaveEffect(b.optimizer, x)
}

// InterleavesWithUpsert is like InterleavesWithInsert for a part of ON CONFLICT. It ignores settings, because PostgREST counts
// the rows of every bulk upsert with set_config, in any order.
func (b *ExprBinder) InterleavesWithUpsert(x expr.Expr) bool {
	return b.ChangesSequences && expr.CallsSessionFunction(x, "currval", "lastval", "nextval", "setval")
}
