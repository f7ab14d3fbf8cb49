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
	// clockFunctions must be evaluated after a wait for a row lock.
	clockFunctions  = []string{"clock_timestamp", "timeofday"}
	sequenceReaders = []string{"currval", "lastval"}
	// stateWriters change session state that other functions read. So do serial columns and routines.
	stateWriters = []string{"nextval", "setval", "set_config"}
)

// noteStateChanges records whether x may change session state.
func (b *ExprBinder) noteStateChanges(x expr.Expr) {
	b.optimizer.ChangesSettings = b.optimizer.ChangesSettings || expr.CallsSessionFunction(x, "set_config")
	b.changesSequences = b.changesSequences || expr.CallsSessionFunction(x, "nextval", "setval")
}

// changingReaders returns the functions whose results the clauses that were bound so far may change.
func (b *ExprBinder) changingReaders() (functions []string) {
	if b.changesSequences || b.routines.MayWrite() {
		functions = append(functions, sequenceReaders...)
	}
	if b.optimizer.ChangesSettings || b.routines.MayWrite() {
		functions = append(functions, "current_setting")
	}
	return functions
}

// markOutput marks the calls in a value that the statement returns or stores.
func (b *ExprBinder) markOutput(x *expr.Expr) (err error) {
	if expr.NeedsSession(*x) {
		*x, err = expr.EvaluateByRow(b.ctx, *x, append(b.changingReaders(), clockFunctions...)...)
	}
	return err
}

// markCondition marks the calls in a WHERE clause. waits is true if the statement may wait for the locks of its rows.
// current_setting is not marked, so that it remains usable as a key. It is computed again for a scan that starts after a
// setting has changed.
func (b *ExprBinder) markCondition(x *expr.Expr, waits bool) (err error) {
	var functions []string
	if b.changesSequences {
		functions = append(functions, sequenceReaders...)
	}
	if waits {
		functions = append(functions, clockFunctions...)
	}
	*x, err = expr.EvaluateByRow(b.ctx, *x, functions...)
	return err
}

// markQuery marks the calls in the select list and the WHERE clause of a query.
func (b *ExprBinder) markQuery(s *ast.Select, sel *selectBuilder) error {
	for i := range sel.items {
		x := &sel.items[i].x
		if !expr.NeedsSession(*x) {
			continue
		}
		functions := slices.Concat(clockFunctions, sequenceReaders) // the consumer of the rows may call nextval
		if b.optimizer.ChangesSettings {                            // otherwise it must stay usable as a key in the outer query
			functions = append(functions, "current_setting")
		}
		var err error
		if *x, err = expr.EvaluateByRow(b.ctx, *x, functions...); err != nil {
			return err
		}
	}
	return b.markCondition(&sel.where, slices.ContainsFunc(s.Locking, func(l ast.Locking) bool { return l.Wait == ast.LockBlock }))
}

// markWrite marks the calls in the clauses of an UPDATE, a DELETE or an ON CONFLICT DO UPDATE.
func (b *ExprBinder) markWrite(set []boundAssignment, where *expr.Expr, returning []expr.Expr) error {
	for i := range set {
		if err := b.markOutput(&set[i].Value); err != nil {
			return err
		}
	}
	return firstError(b.markCondition(where, true), b.markReturning(returning))
}

func (b *ExprBinder) markReturning(list []expr.Expr) error {
	for i := range list {
		if err := b.markOutput(&list[i]); err != nil {
			return err
		}
	}
	return nil
}

// interleavesWithInsert reports whether x, an item of RETURNING, must be evaluated for one row of an INSERT before the
// next row is computed.
func (b *ExprBinder) interleavesWithInsert(x expr.Expr) bool {
	return expr.CallsSessionFunction(x, append(b.changingReaders(), stateWriters...)...) || expr.HasRoutine(x) && expr.HasVolatileSessionCall(x) ||
		normalize.SubqueriesHaveEffect(b.optimizer, x)
}

// interleavesWithUpsert is like interleavesWithInsert for a part of ON CONFLICT. It ignores settings, because PostgREST counts
// the rows of every bulk upsert with set_config, in any order.
func (b *ExprBinder) interleavesWithUpsert(x expr.Expr) bool {
	return b.changesSequences && expr.CallsSessionFunction(x, "currval", "lastval", "nextval", "setval")
}

// evaluationOrder returns plan.Insert.Order for a VALUES list of several rows. PostgreSQL computes the listed values of such a
// row before the defaults of the other columns.
func (n *insertBinder) evaluationOrder() (order []int) {
	if !n.binder.exprs.callsVolatile {
		return nil
	}
	listed := make([]bool, len(n.table.Columns))
	for _, c := range n.targets {
		if c >= 0 && !listed[c] {
			listed[c] = true
			order = append(order, c)
		}
	}
	for c := range listed {
		if !listed[c] {
			order = append(order, c)
		}
	}
	return order
}
