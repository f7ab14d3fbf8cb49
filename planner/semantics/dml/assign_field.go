package dml

import (
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/planner/semantics/bind"
	"github.com/ssmr/ssmr/planner/semantics/checked"
	"github.com/ssmr/ssmr/planner/semantics/resolve"
	"github.com/ssmr/ssmr/planner/syntax/ast"
)

// firstStep splits the path of an assignment target after its first step, which is one field or a run of subscripts.
func firstStep(part []ast.Index) (step, rest []ast.Index) {
	n := slices.IndexFunc(part, func(i ast.Index) bool { return i.Field != nil })
	if n < 0 {
		return part, nil
	}
	return part[:max(n, 1)], part[max(n, 1):]
}

// stepInto describes the part of c that one step selects as a column. position is the index of a field.
func stepInto(b *bind.ExprBinder, c *catalog.Column, name ast.Ident, step []ast.Index) (part *catalog.Column, position int, err error) {
	field := step[0].Field
	if field == nil {
		t, err := subscriptType(c, name, step)
		return &catalog.Column{Name: c.Name, Type: t}, 0, err
	}
	row := b.RowTypes.Fields(c.Type)
	if row == nil {
		return nil, 0, pgerror.New(pgerror.DatatypeMismatch, "cannot assign to field %q of column %q because its type %s is not a composite type",
			field.Name, c.Name, c.Type.WithMod(-1)).At(name.Position())
	}
	if position = slices.Index(row.Names, field.Name); position < 0 {
		return nil, 0, pgerror.New(pgerror.UndefinedColumn, "cannot assign to field %q of column %q because there is no such column in data type %s",
			field.Name, c.Name, c.Type).At(name.Position())
	}
	return &catalog.Column{Name: field.Name, Type: row.Types[position]}, position, nil
}

// partType returns the type of the part of column c that the fields and subscripts select.
func partType(b *bind.ExprBinder, c *catalog.Column, name ast.Ident, part []ast.Index) (_ datum.Type, err error) {
	for len(part) > 0 {
		var step []ast.Index
		step, part = firstStep(part)
		if c, _, err = stepInto(b, c, name, step); err != nil {
			return datum.Type{}, err
		}
	}
	return c.Type, nil
}

// partAssignment is like subscriptAssignment, but the path may also select fields.
func partAssignment(b *bind.ExprBinder, c *catalog.Column, name ast.Ident, part []ast.Index, whole, x expr.Expr, value ast.Node, place *bind.ClauseContext) (expr.Expr, error) {
	step, rest := firstStep(part)
	inner, position, err := stepInto(b, c, name, step)
	if err != nil {
		return nil, err
	}
	if step[0].Field == nil {
		if len(rest) > 0 {
			old, err := elementToAssign(b, whole, step, name, place)
			if err != nil {
				return nil, err
			}
			if x, err = partAssignment(b, inner, name, rest, old, x, value, place); err != nil {
				return nil, err
			}
		}
		return subscriptAssignment(b, c, name, step, whole, x, value, place)
	}
	row := b.RowTypes.Fields(c.Type)
	if _, built := whole.(*expr.RowExpr); !built { // each field gets a copy
		b.Subqueries.MarkRepeated(whole)
		if err := b.Budget.CountCopies(whole, len(row.Names)); err != nil {
			return nil, err
		}
	}
	fields := make([]expr.Expr, len(row.Names))
	for i := range fields {
		if fields[i], err = expr.NewField(whole, i, row.Names[i], row.Types[i]); err != nil {
			return nil, resolve.At(err, name)
		}
	}
	switch {
	case len(rest) > 0:
		b.Columns.NoteDomain(fields[position], b.Names.FieldDomain(c.Type, checked.Domain{}, position, row.Names[position]))
		if x, err = partAssignment(b, inner, name, rest, fields[position], x, value, place); err != nil {
			return nil, err
		}
	case !expr.CanCoerce(x.Type(), inner.Type, expr.Assignment):
		return nil, pgerror.New(pgerror.DatatypeMismatch, "subfield %q is of type %s but expression is of type %s", inner.Name, inner.Type.WithMod(-1), x.Type().WithMod(-1)).
			WithHint("You will need to rewrite or cast the expression.").At(name.Position())
	}
	fields[position] = x
	x, err = b.ChangeComposite(whole, fields, func(i int, kept, checked expr.Expr) (expr.Expr, error) {
		if i == position {
			return checked, nil
		}
		return kept, nil
	})
	return x, resolve.At(err, value)
}

// elementToAssign returns the element of an array whose field is assigned. The subscripts are evaluated again when the
// element is replaced, so they must not be volatile.
func elementToAssign(b *bind.ExprBinder, array expr.Expr, step []ast.Index, name ast.Ident, place *bind.ClauseContext) (expr.Expr, error) {
	if bind.IsSlice(step) {
		return nil, pgerror.NotSupported("assignment to a field of a slice").At(name.Position())
	}
	indexes, err := b.Indexes(step, false, place)
	if err != nil {
		return nil, err
	}
	x, err := expr.NewSubscript(array, indexes...)
	if err == nil && expr.VolatilityOf(x) == expr.Volatile {
		err = pgerror.NotSupported("assignment to a field of an element with a volatile subscript")
	}
	if err != nil {
		return nil, resolve.At(err, name)
	}
	b.Subqueries.MarkRepeated(array)
	return x, b.Budget.CountCopies(array, 2)
}
