package bind

import (
	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/expr"
)

// DecodeStored decodes a default or a row security condition for use in the statement. Its calls of user-defined
// functions are treated like those that the statement itself makes.
func (b *ExprBinder) DecodeStored(encoded []byte) (expr.Expr, error) {
	x, err := expr.Decode(encoded)
	if err != nil || !expr.HasRoutine(x) {
		return x, err
	}
	return expr.Rewrite(x, func(x expr.Expr) (expr.Expr, error) {
		switch x := x.(type) {
		case *expr.Domain:
			return x, b.UseCalls(expr.Routines(x))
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

// UseCalls records that the plan makes the given calls, which come from stored expressions.
func (b *ExprBinder) UseCalls(calls []*expr.RoutineCall) error {
	for _, call := range calls {
		d, err := b.routineByOID(object.OID(call.OID))
		if err != nil {
			return err
		}
		b.useRoutine(d)
		b.NoteCall(volatilityOf(d.Routine))
	}
	return nil
}

// DefaultRoutines returns the calls in the defaults of a foreign key's columns.
func DefaultRoutines(snap *catalog.Snapshot, r catalog.ReferencingKey) (calls []*expr.RoutineCall) {
	for _, c := range r.Key.Columns {
		if value := snap.DefaultOf(&r.Table.Columns[c]); value != nil {
			calls = append(calls, expr.StoredRoutines(value.Expr)...)
		}
	}
	return calls
}
