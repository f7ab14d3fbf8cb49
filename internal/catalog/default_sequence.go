package catalog

import (
	"slices"

	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
)

// BindSequences replaces the names in calls of nextval and its relatives by constants of type regclass. lookUp returns the OID for
// a name, or 0 to keep the name.
func BindSequences(x expr.Expr, lookUp func(literal string) object.OID) (expr.Expr, error) {
	return expr.Rewrite(x, func(x expr.Expr) (expr.Expr, error) {
		call, ok := x.(*expr.Call)
		if !ok || !expr.TakesSequence(call.Fn.Name) {
			return x, nil
		}
		name, ok := call.Args[0].(*expr.Const)
		if !ok || !name.Typ.Is(datum.Text) || name.Value.IsNull() {
			return x, nil
		}
		id := lookUp(name.Value.Text())
		if id == 0 {
			return x, nil
		}
		class := expr.NewConst(datum.NewInt(int64(id)), datum.RegClass)
		return expr.NewFunction(call.Fn.Name, append([]expr.Expr{class}, call.Args[1:]...)...)
	})
}

// WithSequences applies BindSequences to a default. It returns d itself if no name is replaced.
func (d *DefaultExpr) WithSequences(lookUp func(literal string) object.OID) *DefaultExpr {
	x, err := expr.Decode(d.Expr)
	if err != nil {
		return d
	}
	var found []object.OID
	x, err = BindSequences(x, func(literal string) object.OID {
		id := lookUp(literal)
		if id != 0 && !slices.Contains(found, id) {
			found = append(found, id)
		}
		return id
	})
	if err != nil || found == nil {
		return d
	}
	return &DefaultExpr{Text: d.Text, Expr: expr.Append(nil, x), Dependencies: slices.Concat(d.Dependencies, found)}
}
