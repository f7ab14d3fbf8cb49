package bind

import (
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/planner/optimize"
	"github.com/ssmr/ssmr/planner/plan"
	"github.com/ssmr/ssmr/planner/subtable"
)

// decodeStored decodes a default or a row security condition for use in the statement. Its calls of user-defined
// functions are treated like those that the statement itself makes.
func (b *ExprBinder) decodeStored(encoded []byte) (expr.Expr, error) {
	x, err := expr.Decode(encoded)
	if err != nil || !expr.HasRoutine(x) {
		return x, err
	}
	return expr.Rewrite(x, func(x expr.Expr) (expr.Expr, error) {
		switch x := x.(type) {
		case *expr.Domain:
			return x, b.useCalls(expr.Routines(x))
		case *expr.RoutineCall:
			d, err := b.routineByOID(object.OID(x.OID))
			if err != nil {
				return nil, err
			}
			b.useRoutine(d)
			call := *x
			call.Name, call.Volatility = d.Routine.Name, volatilityOf(d.Routine)
			return b.inlineOrCall(d, &call), nil
		}
		return x, nil
	})
}

// useCalls records that the plan makes the given calls, which come from stored expressions.
func (b *ExprBinder) useCalls(calls []*expr.RoutineCall) error {
	for _, call := range calls {
		d, err := b.routineByOID(object.OID(call.OID))
		if err != nil {
			return err
		}
		b.useRoutine(d)
		b.noteCall(volatilityOf(d.Routine))
	}
	return nil
}

// useRowRoutines records the calls that the constraints, generated columns and indexes of t make for each new row. It
// reports whether the coordinator must compute the rows.
func (b *dmlBinder) useRowRoutines(t *catalog.Table) (needNode bool, err error) {
	return t.RowsNeedNode(), b.exprs.useCalls(append(t.RowRoutines(), t.IndexRoutines()...))
}

// noteDependentRoutines records the calls that may follow from deleting or changing a row of t: those that compute its old
// index entries, and those that referential actions and moves of following rows make for other tables.
func (b *dmlBinder) noteDependentRoutines(t *catalog.Table) {
	for tables, i := []*catalog.Table{t}, 0; i < len(tables); i++ {
		calls := tables[i].IndexRoutines()
		if i > 0 {
			calls = append(calls, tables[i].RowRoutines()...)
		}
		for _, r := range subtable.ReferencingKeys(b.config.Catalog, tables[i]) {
			if r.Key.OnDelete == catalog.SetDefault || r.Key.OnUpdate == catalog.SetDefault {
				calls = append(calls, defaultRoutines(b.config.Catalog, r)...)
			}
			writes := max(r.Key.OnDelete, r.Key.OnUpdate) > catalog.Restrict || r.Followed()
			if writes && !slices.Contains(tables[1:], r.Table) {
				tables = append(tables, r.Table)
			}
		}
		for _, call := range calls {
			b.exprs.noteCall(call.Volatility)
		}
	}
}

// defaultRoutines returns the calls in the defaults of a foreign key's columns.
func defaultRoutines(snap *catalog.Snapshot, r catalog.ReferencingKey) (calls []*expr.RoutineCall) {
	for _, c := range r.Key.Columns {
		if value := snap.DefaultOf(&r.Table.Columns[c]); value != nil {
			calls = append(calls, expr.StoredRoutines(value.Expr)...)
		}
	}
	return calls
}

// hasUnpushableRoutine reports whether x calls a user-defined function and cannot be pushed down, for any reason.
func hasUnpushableRoutine(x expr.Expr) bool { return expr.HasRoutine(x) && !optimize.CanPushDown(x) }

func checkHasUnpushableRoutine(c command.RowCheck) bool { return hasUnpushableRoutine(c.Cond) }

// policiesCallRoutines reports whether a row security policy of t may call a user-defined function.
func policiesCallRoutines(t *catalog.Table) bool {
	calls := func(c *catalog.StoredExpr) bool {
		return c != nil && (expr.StoredRoutines(c.Expr) != nil || slices.ContainsFunc(c.Uses, func(u catalog.NameReference) bool { return u.Routine != 0 }))
	}
	return t.Security.Enabled && slices.ContainsFunc(t.Security.Policies, func(p catalog.RowSecurityPolicy) bool { return calls(p.Using) || calls(p.Check) })
}

// checkUpsertOnCoordinator moves the row security checks of ON CONFLICT DO UPDATE from the partitions to the coordinator,
// if the partitions cannot evaluate them.
func checkUpsertOnCoordinator(n *plan.Insert) {
	if n.Updates == nil || !slices.ContainsFunc(n.Program.Checks, checkHasUnpushableRoutine) {
		return
	}
	n.Updates.Visible = slices.Concat(n.Program.Checks, n.Updates.Visible)
	n.Updates.Checks, n.Program.Checks = slices.Concat(n.Program.Checks, n.Updates.Checks), nil
}
