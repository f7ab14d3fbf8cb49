package bind

import (
	"slices"

	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
)

// parentRow converts a row of a subtable to the row type of its parent. It returns nil if x has another type. It also does so if x
// is volatile, because each field evaluates it again.
func (b *ExprBinder) parentRow(x expr.Expr) (expr.Expr, error) {
	t := b.Config.Catalog.TableOfRow(x.Type())
	if t == nil || t.Subtable == nil || x.Type().IsArray() || expr.VolatilityOf(x) == expr.Volatile || expr.HasSubquery(x) {
		return nil, nil
	}
	to := b.Config.Catalog.ParentOf(t).RowType()
	own, wanted := b.RowTypes.Fields(x.Type()), b.RowTypes.Fields(to)
	if err := b.Budget.CountCopies(x, len(wanted.Names)+1); err != nil {
		return nil, err
	}
	fields := make([]expr.Expr, len(wanted.Names))
	for i, name := range wanted.Names {
		var err error
		if fields[i], err = expr.NewField(x, slices.Index(own.Names, name), name, wanted.Types[i]); err != nil {
			return nil, err
		}
	}
	row, err := expr.NewRow(wanted.Names, fields, to)
	if err != nil {
		return nil, err
	}
	return ifNullValue(x, expr.NewConst(datum.Null, to), row)
}

// ancestorRow converts x to the type to, if that is the row type of a table above that of x. Otherwise it returns x.
func (b *ExprBinder) ancestorRow(x expr.Expr, to datum.Type) (_ expr.Expr, err error) {
	for row := x; row != nil && to.IsComposite(); {
		if row.Type().Is(to) {
			return row, nil
		}
		if row, err = b.parentRow(row); err != nil {
			return nil, err
		}
	}
	return x, nil
}

// withAncestorRows returns a copy of the arguments of a call, in which ancestorRow has converted each for the first of the matches
// that needs it.
func (b *ExprBinder) withAncestorRows(args []expr.Expr, matches []routineMatch) (_ []expr.Expr, err error) {
	converted := slices.Clone(args)
	for i := range matches {
		for n, t := range matches[i].declaredTypes() {
			if n < len(args) && converted[n] == args[n] {
				if converted[n], err = b.ancestorRow(args[n], t); err != nil {
					return nil, err
				}
			}
		}
	}
	return converted, nil
}
