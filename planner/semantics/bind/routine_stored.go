package bind

import (
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/planner/semantics/subtable"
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
	snap := b.config.Catalog
	b.names.dependOnDomains(t)
	return snap.RowsNeedNode(t), b.exprs.useCalls(append(snap.RowRoutines(t), t.IndexRoutines()...))
}

// noteDependentRoutines records the calls that may follow from deleting or changing a row of t: those that compute its old
// index entries, and those that referential actions and moves of following rows make for other tables.
func (b *dmlBinder) noteDependentRoutines(t *catalog.Table) {
	for tables, i := []*catalog.Table{t}, 0; i < len(tables); i++ {
		calls := tables[i].IndexRoutines()
		if i > 0 {
			b.names.dependOnDomains(tables[i])
			calls = append(calls, b.config.Catalog.RowRoutines(tables[i])...)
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
