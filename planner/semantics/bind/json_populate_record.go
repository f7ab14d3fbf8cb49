package bind

import (
	"strings"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/planner/semantics/resolve"
	"github.com/ssmr/ssmr/planner/syntax/ast"
)

// isPopulateRecord reports whether call is json_populate_record(row, object) or jsonb_populate_record(row, object).
func isPopulateRecord(call *ast.Call) bool {
	return len(call.Args) == 2 && (call.Name == "json_populate_record" || call.Name == "jsonb_populate_record")
}

// populateRecord binds json[b]_populate_record as a scalar expression. The result is the base row with its fields
// overridden by those of the JSON object.
func (b *ExprBinder) populateRecord(call *ast.Call, p *ClauseContext) (expr.Expr, error) {
	base, fields, err := b.populatedRow(call, p)
	if err != nil {
		return nil, err
	}
	object, err := b.Expr(call.Args[1], p)
	if err != nil {
		return nil, err
	}
	t := datum.JSON
	if call.Name == "jsonb_populate_record" {
		t = datum.JSONB
	}
	if !expr.CanCoerce(object.Type(), t, expr.Implicit) {
		return nil, undefinedFunctionError(call.Name, call, []expr.Expr{base, object})
	}
	if object, err = expr.Coerce(object, t, expr.Implicit); err != nil {
		return nil, resolve.At(err, call.Args[1])
	}
	row, err := b.populate(call, base, object, fields)
	if domain := b.populatedDomain(call, p); err == nil && domain != nil {
		return b.applyDomainChecks(row, domain)
	}
	return row, err
}

// populatedDomain returns the domain of the base row of json[b]_populate_record[set], or nil if the result has no domain
// constraints to satisfy.
func (b *ExprBinder) populatedDomain(call *ast.Call, p *ClauseContext) *catalog.ColumnDomain {
	if domain := b.declaredDomain(call.Args[0], p); domain != nil && len(domain.Checks) > 0 {
		return domain
	}
	return nil
}

// populate returns the row base, which has the given fields, with the values of a JSON object.
func (b *ExprBinder) populate(call *ast.Call, base, object expr.Expr, fields []jsonRecordField) (expr.Expr, error) {
	record, err := expr.NewFunction("json_record", object)
	if err != nil {
		return nil, resolve.At(err, call)
	}
	for _, x := range []expr.Expr{base, object} {
		if err := b.prepareRepeatedArg(x, 2*len(fields), call); err != nil {
			return nil, err
		}
	}
	names, values := make([]string, len(fields)), make([]expr.Expr, len(fields))
	for i := range fields {
		names[i] = fields[i].name
		if values[i], err = fields[i].extractOrBase(b, call, base, i, record); err != nil {
			return nil, resolve.At(err, call)
		}
	}
	var row expr.Expr
	if base.Type().IsComposite() {
		row, err = b.ChangeComposite(base, values, func(i int, kept, checked expr.Expr) (expr.Expr, error) {
			given, err := fields[i].valueIn(record)
			if err != nil {
				return nil, err
			}
			return ifNull(given, kept, checked)
		})
	} else {
		row, err = b.newRow(names, values, call)
	}
	if err != nil {
		return nil, resolve.At(err, call)
	}
	row, err = ifNull(object, base, row)
	return row, resolve.At(err, call)
}

// populatedRow binds the base row argument and returns its fields.
func (b *ExprBinder) populatedRow(call *ast.Call, p *ClauseContext) (base expr.Expr, fields []jsonRecordField, err error) {
	if base, err = b.Expr(call.Args[0], p); err != nil {
		return nil, nil, err
	}
	row := b.RowTypes.Fields(base.Type())
	switch {
	case base.Type().Kind() != datum.KindRecord:
		return nil, nil, errNoRow(call)
	case row == nil:
		return nil, nil, notCompositeError(base.Type()).At(call.Position())
	}
	return base, jsonFieldsOf(row, call), nil
}

func jsonFieldsOf(row *datum.RowType, at ast.Node) (fields []jsonRecordField) {
	for i, name := range row.Names {
		fields = append(fields, jsonRecordField{name: name, typ: row.Types[i], at: at})
	}
	return fields
}

func errNoRow(call *ast.Call) error {
	return pgerror.New(pgerror.DatatypeMismatch, "first argument of %s must be a row type", call.Name).At(call.Position())
}

// valueIn returns the JSON value of f in record, which is NULL if the record has no such key.
func (f *jsonRecordField) valueIn(record expr.Expr) (expr.Expr, error) {
	return expr.NewOperator("->", record, expr.NewConst(datum.NewText(f.name), datum.Text))
}

// extractOrBase returns an expression for field f of the JSON record. It falls back to field i of base if the
// record has no such key.
func (f *jsonRecordField) extractOrBase(b *ExprBinder, call *ast.Call, base expr.Expr, i int, record expr.Expr) (expr.Expr, error) {
	c, err := f.extract(b, record)
	if err != nil {
		return nil, err
	}
	given, err := f.valueIn(record)
	if err != nil {
		return nil, err
	}
	old, err := expr.NewField(base, i, f.name, f.typ)
	if err != nil {
		return nil, err
	}
	if f.typ.IsComposite() && nullTableCast(call) == nil {
		if c.X, err = b.populateNested(call, old, given, c.X); err != nil {
			return nil, err
		}
	}
	return ifNull(given, old, c.X)
}

// populateNested returns the new value of the composite field old. If the JSON value is an object, the attributes that
// it lacks keep their values. Otherwise the result is converted.
func (b *ExprBinder) populateNested(call *ast.Call, old, value, converted expr.Expr) (expr.Expr, error) {
	row := b.RowTypes.Fields(old.Type())
	if row == nil {
		return converted, nil
	}
	merged, err := b.populate(call, old, value, jsonFieldsOf(row, call))
	if err != nil {
		return nil, err
	}
	kind, err := expr.NewFunction(strings.TrimSuffix(call.Name, "populate_record")+"typeof", value)
	if err != nil {
		return nil, err
	}
	return expr.NewCase(kind, []expr.When{{Cond: expr.NewConst(datum.NewText("object"), datum.Text), Then: merged}}, converted)
}

// ifNull builds CASE WHEN x IS NULL THEN then ELSE otherwise END.
func ifNull(x, then, otherwise expr.Expr) (expr.Expr, error) {
	null, err := expr.NewIsNull(x, false)
	if err != nil {
		return nil, err
	}
	return expr.NewCase(nil, []expr.When{{Cond: null, Then: then}}, otherwise)
}

// prepareRepeatedArg prepares the argument x to be used in the given number of places. It rejects a volatile
// argument, whose copies could differ, and counts every copy toward the statement's limits.
func (b *ExprBinder) prepareRepeatedArg(x expr.Expr, places int, call *ast.Call) error {
	if expr.VolatilityOf(x) == expr.Volatile {
		return pgerror.NotSupported("a volatile argument of %s", call.Name).At(call.Position())
	}
	b.Subqueries.MarkRepeated(x)
	return b.Budget.CountCopies(x, places)
}
