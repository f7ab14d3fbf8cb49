package bind

import (
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/planner/semantics/checked"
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
func (b *ExprBinder) stepInto(c *catalog.Column, name ast.Ident, step []ast.Index) (part *catalog.Column, position int, err error) {
	field := step[0].Field
	if field == nil {
		t, err := subscriptType(c, name, step)
		return &catalog.Column{Name: c.Name, Type: t}, 0, err
	}
	row := b.rowTypes.fields(c.Type)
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
func (b *ExprBinder) partType(c *catalog.Column, name ast.Ident, part []ast.Index) (_ datum.Type, err error) {
	for len(part) > 0 {
		var step []ast.Index
		step, part = firstStep(part)
		if c, _, err = b.stepInto(c, name, step); err != nil {
			return datum.Type{}, err
		}
	}
	return c.Type, nil
}

// partAssignment is like subscriptAssignment, but the path may also select fields.
func (b *ExprBinder) partAssignment(c *catalog.Column, name ast.Ident, part []ast.Index, whole, x expr.Expr, value ast.Node, place *ClauseContext) (expr.Expr, error) {
	step, rest := firstStep(part)
	inner, position, err := b.stepInto(c, name, step)
	if err != nil {
		return nil, err
	}
	if step[0].Field == nil {
		if len(rest) > 0 {
			old, err := b.elementToAssign(whole, step, name, place)
			if err != nil {
				return nil, err
			}
			if x, err = b.partAssignment(inner, name, rest, old, x, value, place); err != nil {
				return nil, err
			}
		}
		return b.subscriptAssignment(c, name, step, whole, x, value, place)
	}
	row := b.rowTypes.fields(c.Type)
	if _, built := whole.(*expr.RowExpr); !built { // each field gets a copy
		b.subqueries.markRepeated(whole)
		if err := b.budget.countCopies(whole, len(row.Names)); err != nil {
			return nil, err
		}
	}
	fields := make([]expr.Expr, len(row.Names))
	for i := range fields {
		if fields[i], err = expr.NewField(whole, i, row.Names[i], row.Types[i]); err != nil {
			return nil, At(err, name)
		}
	}
	switch {
	case len(rest) > 0:
		b.columns.noteDomain(fields[position], b.names.fieldDomain(c.Type, checked.Domain{}, position, row.Names[position]))
		if x, err = b.partAssignment(inner, name, rest, fields[position], x, value, place); err != nil {
			return nil, err
		}
	case !expr.CanCoerce(x.Type(), inner.Type, expr.Assignment):
		return nil, pgerror.New(pgerror.DatatypeMismatch, "subfield %q is of type %s but expression is of type %s", inner.Name, inner.Type.WithMod(-1), x.Type().WithMod(-1)).
			WithHint("You will need to rewrite or cast the expression.").At(name.Position())
	}
	fields[position] = x
	x, err = b.changeComposite(whole, fields, func(i int, kept, checked expr.Expr) (expr.Expr, error) {
		if i == position {
			return checked, nil
		}
		return kept, nil
	})
	return x, At(err, value)
}

// elementToAssign returns the element of an array whose field is assigned. The subscripts are evaluated again when the
// element is replaced, so they must not be volatile.
func (b *ExprBinder) elementToAssign(array expr.Expr, step []ast.Index, name ast.Ident, place *ClauseContext) (expr.Expr, error) {
	if isSlice(step) {
		return nil, pgerror.NotSupported("assignment to a field of a slice").At(name.Position())
	}
	indexes, err := b.indexes(step, false, place)
	if err != nil {
		return nil, err
	}
	x, err := expr.NewSubscript(array, indexes...)
	if err == nil && expr.VolatilityOf(x) == expr.Volatile {
		err = pgerror.NotSupported("assignment to a field of an element with a volatile subscript")
	}
	if err != nil {
		return nil, At(err, name)
	}
	b.subqueries.markRepeated(array)
	return x, b.budget.countCopies(array, 2)
}
