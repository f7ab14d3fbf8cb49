package bind

import (
	"cmp"
	"slices"

	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/planner/semantics/resolve"
	"github.com/ssmr/ssmr/planner/syntax/ast"
)

// FieldsOf returns the fields of a composite type, of a table's row type, or of a record that the statement has built.
// It returns nil if t is another type or its fields are unknown. The plan then depends on the type.
func (b *ExprBinder) FieldsOf(t datum.Type) *datum.RowType { return b.RowTypes.Fields(t) }

// NewComposite builds a value of the composite type to. It converts the values to the types of the fields and applies
// their domains.
func (b *ExprBinder) NewComposite(values []expr.Expr, to datum.Type, ctx expr.CoercionContext) (expr.Expr, error) {
	return b.buildComposite(values, to, ctx, func(_ int, _, checked expr.Expr) (expr.Expr, error) { return checked, nil })
}

// ChangeComposite is like NewComposite for a changed copy of the row base. The fields that keep their values do not run the
// functions of their domains again, unless base is NULL. The callback selects one of two expressions, depending on
// whether a field keeps its value.
func (b *ExprBinder) ChangeComposite(base expr.Expr, values []expr.Expr, ifKept fieldChoice) (expr.Expr, error) {
	fields, _ := b.Config.Catalog.Fields(base.Type())
	return b.buildComposite(values, base.Type(), expr.Assignment, func(i int, unchecked, checked expr.Expr) (expr.Expr, error) {
		if !fields[i].Domain.CheckedOnce() {
			return checked, nil
		}
		old, err := expr.NewField(base, i, fields[i].Name, unchecked.Type())
		if err != nil {
			return nil, err
		}
		if _, built := base.(*expr.RowExpr); built {
			return ifKept(i, old, checked)
		}
		if err := cmp.Or(b.Budget.CountCopies(base, 2), b.Budget.CountCopies(checked, 2)); err != nil {
			return nil, err
		}
		if old, err = ifNullValue(base, checked, old); err != nil {
			return nil, err
		}
		return ifKept(i, old, checked)
	})
}

// fieldChoice returns the expression for a field that has a domain, given one without and one with the domain's checks.
type fieldChoice func(field int, unchecked, checked expr.Expr) (expr.Expr, error)

func (b *ExprBinder) buildComposite(values []expr.Expr, to datum.Type, ctx expr.CoercionContext, choose fieldChoice) (expr.Expr, error) {
	row := b.RowTypes.Fields(to)
	if row == nil {
		return nil, pgerror.New(pgerror.UndefinedObject, "type with OID %d does not exist", to.OID)
	}
	values, err := expr.CoerceFields(values, to, row.Types, ctx)
	if err != nil {
		return nil, err
	}
	fields, _ := b.Config.Catalog.Fields(to)
	for i := range fields {
		cast, _ := values[i].(*expr.Domain) // a restored dump has the cast already
		if d := fields[i].Domain; d != nil && (cast == nil || cast.OID != d.Type().OID) {
			checked, err := b.applyDomainChecks(values[i], b.Names.UseDomain(b.Config.Catalog.Definitions.Get(d.OID), d.Array))
			if err != nil {
				return nil, err
			}
			if values[i], err = choose(i, values[i], checked); err != nil {
				return nil, err
			}
		}
	}
	return expr.NewRow(row.Names, values, to)
}

// ExprAs is like Expr for an expression that will be converted to type t. If it is a row constructor and t is composite,
// its parameters take the types of the fields.
func (b *ExprBinder) ExprAs(e ast.Expr, t datum.Type, ctx expr.CoercionContext, p *ClauseContext) (expr.Expr, error) {
	row, ok := e.(*ast.Row)
	if !ok || !t.IsComposite() {
		return b.Expr(e, p)
	}
	fields, _, err := b.FieldList(row.Args, p)
	if err != nil {
		return nil, err
	}
	x, err := b.NewComposite(fields, t, ctx)
	return x, resolve.At(err, e)
}

// convertRow converts a row constructor to a composite type. untyped holds its fields as they were written, and typed
// holds them after the untyped ones became text. A literal is parsed again as the field's type. A parameter has
// already been inferred as text, so its value is parsed at execution time.
func (b *ExprBinder) convertRow(untyped, typed []expr.Expr, to datum.Type, ctx expr.CoercionContext) (expr.Expr, error) {
	values, row := slices.Clone(untyped), b.RowTypes.Fields(to)
	for i := 0; row != nil && i < min(len(values), len(row.Types)); i++ {
		if _, literal := values[i].(*expr.Const); literal || values[i] == typed[i] {
			continue
		}
		var err error
		if values[i], err = expr.Coerce(typed[i], row.Types[i], expr.Input); err != nil {
			return nil, err
		}
	}
	return b.NewComposite(values, to, ctx)
}

// relationRow builds the whole row of r from its columns. The row has the relation's named type, if any, unless
// column aliases or the names in a stored query make its fields differ.
func (b *ExprBinder) relationRow(r *ScopeRelation, names []string, fields []expr.Expr, at ast.Node) (expr.Expr, error) {
	t := r.namedType()
	if row := b.Config.Catalog.Composite(t); row != nil && slices.Equal(row.Names, names) && slices.EqualFunc(row.Types, resolve.TypesOf(fields), datum.Type.Is) {
		x, err := expr.NewRow(names, fields, t)
		return x, resolve.At(err, at)
	}
	return b.newRow(names, fields, at)
}

// ifNullValue is like ifNull, but a row whose fields are all NULL does not count as NULL.
func ifNullValue(x, then, otherwise expr.Expr) (expr.Expr, error) {
	nulls, err := expr.NewFunction("num_nulls", x)
	if err != nil {
		return nil, err
	}
	return expr.NewCase(nulls, []expr.When{{Cond: expr.NewConst(datum.NewInt(1), datum.Int4), Then: then}}, otherwise)
}
