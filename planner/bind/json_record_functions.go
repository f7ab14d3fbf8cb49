package bind

import (
	"strings"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/datum"
	"github.com/ssmr/ssmr/internal/expr"
	"github.com/ssmr/ssmr/internal/pgerror"
	"github.com/ssmr/ssmr/planner/ast"
	"github.com/ssmr/ssmr/planner/plan"
)

// jsonRecordSeries binds json_to_recordset and related functions. Their output columns are fields of JSON objects,
// and are defined by a column definition list or by a table's row type.
func (b *ExprBinder) jsonRecordSeries(fn *ast.TableFunc, call *ast.Call, p *ClauseContext) ([]*plan.Series, error) {
	args := 1
	if nullTableCast(call) != nil {
		if fn.ColumnDefs != nil {
			return nil, pgerror.New(pgerror.SyntaxError, "a column definition list is redundant for a function returning a named composite type").
				At(fn.ColumnDefs[0].Position())
		}
		args = 2
	}
	if call == nil || args == 1 && !strings.HasSuffix(call.Name, "_to_record") && !strings.HasSuffix(call.Name, "_to_recordset") ||
		!strings.HasPrefix(call.Name, "json") || len(call.Args) != args {
		return nil, errDefinitionList(fn)
	}
	x, err := b.Expr(call.Args[args-1], p)
	if err != nil {
		return nil, err
	}
	t, list := datum.JSON, "json_objects"
	if strings.HasPrefix(call.Name, "jsonb_") {
		t, list = datum.JSONB, "jsonb_objects"
	}
	if x, err = expr.Coerce(x, t, expr.Implicit); err != nil {
		return nil, undefinedFunctionError(call.Name, call, []expr.Expr{x})
	}
	kind := plan.Unnest
	if !strings.HasSuffix(call.Name, "set") {
		kind, list = plan.SingleValue, "json_record"
	}
	if x, err = expr.NewFunction(list, x); err != nil {
		return nil, At(err, fn)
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
		t, domain, err := b.names.TypeOrDomain(def.Type)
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
	if b.names.stored != nil {
		return nil, pgerror.NotSupported("%s in a view", call.Name).At(call.Position())
	}
	t, err := b.names.Lookup(ast.TableName{Pos: row.Type.Pos, Schema: row.Type.Schema, Name: row.Type.Name})
	if err != nil || t.Table == nil {
		if _, err = b.names.TypeName(row.Type); err != nil {
			return nil, err
		}
		return nil, errNoRow(call)
	}
	b.names.DependOnTable(t.Table)
	for i := range t.Table.Columns {
		if c := &t.Table.Columns[i]; !c.Dropped && !c.Hidden {
			fields = append(fields, jsonRecordField{c.Name, c.Type, c.Domain, row})
		}
	}
	return fields, nil
}

// extract returns a column that extracts f from record and converts it to f's type.
func (f *jsonRecordField) extract(b *ExprBinder, record expr.Expr) (c scopeColumn, err error) {
	if err := b.budget.reserveMemory(2 * columnBytes); err != nil { // the column and the function calls that compute it
		return c, err
	}
	c.name, c.typ = f.name, f.typ
	name := expr.NewConst(datum.NewText(f.name), datum.Text)
	elem, isArray := f.typ.Elem()
	isJSON := f.typ.Is(datum.JSON) || f.typ.Is(datum.JSONB) || isArray && (elem.Is(datum.JSON) || elem.Is(datum.JSONB))
	switch {
	case isArray && isJSON:
		c.x, err = expr.NewFunction("json_array_of_values", record, name)
	case isArray:
		c.x, err = expr.NewFunction("json_array_of_texts", record, name)
	case isJSON:
		c.x, err = expr.NewFunction("json_field", record, name)
	default:
		c.x, err = expr.NewOperator("->>", record, name)
	}
	if err != nil {
		return c, At(err, f.at)
	}
	c.x, err = expr.Coerce(c.x, f.typ, expr.Input)
	if err == nil && f.domain != nil {
		c.x, err = b.applyDomainChecks(c.x, f.domain)
	}
	return c, At(err, f.at)
}
