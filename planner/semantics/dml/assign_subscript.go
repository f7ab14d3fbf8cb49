package dml

import (
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/internal/sql/privilege"
	"github.com/ssmr/ssmr/planner/semantics/bind"
	"github.com/ssmr/ssmr/planner/semantics/checked"
	"github.com/ssmr/ssmr/planner/semantics/resolve"
	"github.com/ssmr/ssmr/planner/syntax/ast"
)

// assignSubscript binds column[index] = value, column[from:to] = array or column.field = value. Such assignments to one
// column are applied in order.
func (a *setClauseBinder) assignSubscript(name ast.Ident, part []ast.Index, value ast.Expr) error {
	i, err := a.target.column(name)
	if err != nil {
		return err
	}
	c := &a.table.Columns[i]
	if c.Generated != nil {
		return pgerror.New(pgerror.GeneratedAlways, "column %q can only be updated to DEFAULT", c.Name).
			WithDetail("Column %q is a generated column.", c.Name)
	}
	if _, err := partType(a.binder.exprs, c, name, part); err != nil {
		return err
	}
	whole := expr.Expr(expr.NewColumn(a.target.base+i, c.Type, c.Name))
	at := slices.IndexFunc(a.set, func(s boundAssignment) bool { return s.Column == i })
	a.binder.columns.NoteDomain(whole, checked.OfColumn(c.Domain))
	if at >= 0 {
		if whole = a.set[at].Value; !a.set[at].subscripted {
			return pgerror.New(pgerror.SyntaxError, "multiple assignments to same column %q", name.Name)
		}
	}
	a.target.requirePrivilege(privilege.Update, i)
	x, err := a.binder.exprs.Expr(value, a.clause)
	if err != nil {
		return err
	}
	if x, err = partAssignment(a.binder.exprs, c, name, part, whole, x, value, a.clause); err != nil {
		return err
	}
	if at >= 0 {
		a.set[at].Value = x
	} else {
		a.set = append(a.set, boundAssignment{Assignment: command.Assignment{Column: i, Value: x}, subscripted: true})
	}
	return nil
}

// subscriptType returns the type of the element or slice of column c that the subscripts select.
func subscriptType(c *catalog.Column, name ast.Ident, part []ast.Index) (datum.Type, error) {
	elem, ok := expr.AssignableElement(c.Type)
	if !ok {
		return elem, pgerror.New(pgerror.DatatypeMismatch, "cannot subscript type %s because it does not support subscripting", c.Type).At(name.Position())
	}
	if bind.IsSlice(part) && c.Type.IsArray() {
		elem = c.Type
	}
	return elem, nil
}

// subscriptAssignment returns an expression for the new value of column c after a subscripted assignment. The
// argument named whole is the array before the assignment, and x replaces the element or slice that the subscripts
// select. The argument named value is the syntax node that x was bound from, which supplies error positions.
func subscriptAssignment(b *bind.ExprBinder, c *catalog.Column, name ast.Ident, part []ast.Index, whole, x expr.Expr, value ast.Node, place *bind.ClauseContext) (expr.Expr, error) {
	elem, err := subscriptType(c, name, part)
	if err != nil {
		return nil, err
	}
	if !expr.CanCoerce(x.Type(), elem, expr.Assignment) {
		return nil, pgerror.New(pgerror.DatatypeMismatch, "subscripted assignment to %q requires type %s but expression is of type %s",
			c.Name, elem.WithMod(-1), x.Type().WithMod(-1)).WithHint("You will need to rewrite or cast the expression.").At(resolve.StartPosition(value))
	}
	known := b.Names.ArrayDomain(b.Columns.Domains.Of(x)).Or(b.Columns.Domains.Of(whole))
	if x, err = expr.Coerce(x, elem, expr.Assignment); err != nil {
		return nil, resolve.At(err, value)
	}
	slice := bind.IsSlice(part)
	indexes, err := b.Indexes(part, slice, place)
	if err != nil {
		return nil, err
	}
	if slice {
		x, err = expr.NewSliceAssignment(whole, x, indexes)
	} else {
		x, err = expr.NewElementAssignment(whole, x, indexes)
	}
	b.Columns.NoteDomain(x, known)
	return x, resolve.At(err, name)
}
