package bind

import (
	"strings"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/planner/plans/plan"
	"github.com/ssmr/ssmr/planner/semantics/checked"
	"github.com/ssmr/ssmr/planner/semantics/resolve"
	"github.com/ssmr/ssmr/planner/syntax/ast"
)

// jsonRecordSeries binds json_to_recordset and related functions. Their output columns are fields of JSON objects,
// and are defined by a column definition list or by a composite type.
func (b *ExprBinder) jsonRecordSeries(fn *ast.TableFunc, call *ast.Call, p *ClauseContext) ([]*plan.Series, error) {
	args := 1
	if nullTableCast(call) != nil {
		if fn.ColumnDefs != nil {
			return nil, errRedundantDefinitionList(fn)
		}
		args = 2
	}
	if call == nil || args == 1 && !strings.HasSuffix(call.Name, "_to_record") && !strings.HasSuffix(call.Name, "_to_recordset") ||
		!strings.HasPrefix(call.Name, "json") || len(call.Args) != args {
		return nil, errDefinitionList(fn)
	}
	arg, err := b.Expr(call.Args[args-1], p)
	if err != nil {
		return nil, err
	}
	t, list := datum.JSON, "json_objects"
	if strings.HasPrefix(call.Name, "jsonb_") {
		t, list = datum.JSONB, "jsonb_objects"
	}
	x, err := expr.Coerce(arg, t, expr.Implicit)
	if err != nil {
		return nil, undefinedFunctionError(call.Name, call, []expr.Expr{arg})
	}
	kind := plan.Unnest
	if !strings.HasSuffix(call.Name, "set") {
		kind, list = plan.SingleValue, "json_record"
	}
	if x, err = expr.NewFunction(list, x); err != nil {
		return nil, resolve.At(err, fn)
	}
	return []*plan.Series{{Kind: kind, Args: []expr.Expr{x}, Type: t}}, nil
}

// nullTableCast returns the NULL::table argument of json_populate_recordset(NULL::table, ...) or a related
// function. That argument defines the output columns. The result is nil for any other call.
func nullTableCast(call *ast.Call) *ast.Cast {
	if call == nil || len(call.Args) != 2 || call.Schema != "" && call.Schema != "pg_catalog" || !strings.HasPrefix(call.Name, "json") ||
		!strings.HasSuffix(call.Name, "_populate_record") && !strings.HasSuffix(call.Name, "_populate_recordset") {
		return nil
	}
	c, _ := call.Args[0].(*ast.Cast)
	if c == nil || len(c.Type.Bounds) > 0 || len(c.Type.Mods) > 0 {
		return nil
	}
	if null, ok := c.X.(*ast.Literal); !ok || null.Kind != ast.Null {
		return nil
	}
	return c
}

// jsonRecordField is an output column that is extracted from a field of a JSON object.
type jsonRecordField struct {
	name   string
	typ    datum.Type
	domain *catalog.ColumnDomain
	at     ast.Node
}

// recordFields returns the output columns of a function that returns records, or nil for other functions.
func (b *ExprBinder) recordFields(fn *ast.TableFunc) ([]jsonRecordField, error) {
	var fields []jsonRecordField
	for i := range fn.ColumnDefs {
		def := &fn.ColumnDefs[i]
		f := jsonRecordField{name: def.Name, at: def}
		t, domain, err := b.Names.TypeOrDomain(def.Type)
		if err != nil {
			return nil, err
		}
		f.typ, f.domain = t, domain
		fields = append(fields, f)
	}
	call, _ := fn.Call.(*ast.Call)
	row := nullTableCast(call)
	if row == nil {
		return fields, nil
	}
	columns, err := b.castFields(row, call)
	for _, c := range columns {
		if c.Domain != nil {
			c.Domain = b.Names.UseDomain(b.Config.Catalog.Definitions.Get(c.Domain.OID), c.Domain.Array)
		}
		fields = append(fields, jsonRecordField{c.Name, c.Type, c.Domain, row})
	}
	return fields, err
}

// castFields returns the fields of the composite type in the result of nullTableCast.
func (b *ExprBinder) castFields(row *ast.Cast, call *ast.Call) ([]catalog.Column, error) {
	t, err := b.Names.TypeName(row.Type)
	if err != nil {
		return nil, err
	}
	fields, ok := b.Config.Catalog.Fields(t)
	if !ok {
		return nil, errNoRow(call)
	}
	return fields, nil
}

// populateRecordset binds json[b]_populate_recordset outside FROM, where it returns composite values. The base row
// must be NULL.
func (b *ExprBinder) populateRecordset(call *ast.Call, args []expr.Expr, p *ClauseContext) (*plan.Series, error) {
	if nullTableCast(call) == nil {
		return nil, pgerror.NotSupported("%s with a base row other than NULL", call.Name).At(call.Position())
	}
	if !args[0].Type().IsComposite() {
		return nil, errNoRow(call)
	}
	objects, err := expr.NewFunction(strings.TrimSuffix(call.Name, "populate_recordset")+"objects", args[1])
	if pgerror.HasCode(err, pgerror.UndefinedFunction) {
		return nil, undefinedFunctionError(call.Name, call, args)
	}
	if err == nil {
		rows, _ := args[0].Type().Array()
		objects, err = expr.Coerce(objects, rows, expr.Input)
	}
	if domain := b.populatedDomain(call, p); err == nil && domain != nil {
		objects, err = b.applyDomainChecks(objects, b.Names.UseDomain(b.Config.Catalog.Definitions.Get(domain.OID), true))
	}
	if err != nil {
		return nil, resolve.At(err, call)
	}
	return unnestSeries(call, objects)
}

// extract returns a column that extracts f from record and converts it to f's type.
func (f *jsonRecordField) extract(b *ExprBinder, record expr.Expr) (c ScopeColumn, err error) {
	if err := b.Budget.ReserveMemory(2 * resolve.ColumnBytes); err != nil { // the column and the function calls that compute it
		return c, err
	}
	c.Name, c.Typ = f.name, f.typ
	c.X, err = expr.NewJSONField(record, f.name, f.typ)
	if err == nil && f.domain != nil {
		c.X, err = b.applyDomainChecks(c.X, f.domain)
		c.Known = checked.OfColumn(f.domain)
	}
	return c, resolve.At(err, f.at)
}

// populatedType returns the composite type whose fields recordFields returns for stored text, or the zero Type.
func (b *ExprBinder) populatedType(fn *ast.TableFunc) (t datum.Type) {
	if call, ok := fn.Call.(*ast.Call); ok && b.Names.Stored != nil && fn.ColumnDefs == nil && nullTableCast(call) != nil {
		t, _ = b.Names.TypeName(nullTableCast(call).Type) // recordFields reports the error
	}
	return t
}
