package bind

import (
	"slices"

	"github.com/ssmr/ssmr/internal/format"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/planner/plans/logical"
	"github.com/ssmr/ssmr/planner/plans/plan"
	"github.com/ssmr/ssmr/planner/semantics/resolve"
	"github.com/ssmr/ssmr/planner/syntax/ast"
)

// fromFunction binds a function in FROM, or the functions of ROWS FROM. They can reference preceding FROM items
// whether or not LATERAL is specified.
func (b *QueryBinder) fromFunction(f *FromClause, e *ast.TableFunc) (logical.Relation, error) {
	functions, err := functionsOf(e)
	if err != nil {
		return nil, err
	}
	for i := range functions {
		if call, ok := functions[i].Call.(*ast.Call); ok {
			if err := b.names.CheckQualifier(call, call.Catalog, call.Schema, call.Name); err != nil {
				return nil, err
			}
			functions[i].Call = b.exprs.Config.withoutVoidParams(call)
		}
	}
	name := ast.SelectItem{Expr: functions[0].Call}.Name()
	if e.Alias != "" {
		name = e.Alias
	}
	if t := b.names.CatalogFunction(e.Call); t != nil && !e.Ordinality {
		return b.fromVirtual(f, t, &ast.Table{Pos: ast.Pos(e.Position()), Alias: name, Columns: e.Columns})
	}
	l := f.lateralLevel()
	rows, ends := &plan.RowsFrom{Ordinality: e.Ordinality}, make([]int, len(functions))
	collations := make([]*derivation, len(functions))
	routines := make([]*routineRows, len(functions))
	for i := range functions {
		b.exprs.collations.inputs = nil
		var list []*plan.Series
		p := &ClauseContext{Name: "functions in FROM", Scope: &Scope{level: l}}
		if routines[i], err = b.exprs.routineInFrom(&functions[i], p, len(functions) == 1 && !e.Ordinality); routines[i] != nil {
			list = []*plan.Series{routines[i].series}
		} else if err == nil {
			list, err = b.functionSeries(&functions[i], p)
		}
		if err != nil {
			return nil, err
		}
		rows.Series = append(rows.Series, list...)
		ends[i], collations[i] = len(rows.Series), b.exprs.collations.inputs.AsColumn()
	}
	width, inlined := rows.Width(), routines[0] != nil && routines[0].inlined != nil
	if inlined {
		width = len(routines[0].inlined.Output)
	}
	width++ // for isNullExtended
	r, first, at := &ScopeRelation{Name: name}, b.optimizer.NewColumnIDs(width), 0
	for i := range functions {
		fn, series := &functions[i], rows.Series[at:ends[i]]
		if len(rows.Series) == 1 && series[0].Type.IsComposite() {
			r.resultType = series[0].Type
		}
		if routines[i] != nil {
			value := expr.NewColumn(first+at, series[0].Type, name)
			if len(functions) > 1 { // the alias names the relation, not a single column
				value.Name = ast.SelectItem{Expr: fn.Call}.Name()
			}
			columns, err := routines[i].columns(value)
			if err != nil {
				return nil, resolve.At(err, fn)
			}
			b.exprs.noteResultDomains(columns, fn, series[0])
			b.collateResult(columns, series[0].Type, collations[i])
			b.names.addFields(r, columns, series[0].Type)
			at = ends[i]
			continue
		}
		if returnsComposite(fn, series) {
			columns, err := b.compositeColumns(fn, expr.NewColumn(first+at, series[0].Type, name))
			if err != nil {
				return nil, err
			}
			b.exprs.noteResultDomains(columns, fn, series[0])
			b.collateResult(columns, series[0].Type, collations[i])
			b.names.addFields(r, columns, series[0].Type)
			at = ends[i]
			continue
		}
		fields, err := b.exprs.recordFields(fn)
		if err != nil {
			return nil, err
		}
		var columns []ScopeColumn
		for _, field := range fields {
			c, err := field.extract(b.exprs, expr.NewColumn(first+at, series[0].Type, "record"))
			if err != nil {
				return nil, err
			}
			columns = append(columns, c)
		}
		b.names.addFields(r, columns, b.exprs.populatedType(fn))
		for n := 0; n < len(series) && fields == nil; n++ {
			expanded, err := b.unnestFields(r, fn, series[n], expr.NewColumn(first+at+n, series[n].Type, name))
			if err != nil {
				return nil, err
			}
			if expanded {
				continue
			}
			c := ScopeColumn{Name: name, Typ: series[n].Type, Index: first + at + n, Collation: collations[i], Known: b.exprs.seriesDomain(fn, series[n])}
			if fields := seriesColumnNames(fn.Call, series); fields != nil {
				c.Name = fields[n]
			} else if len(rows.Series) > 1 { // the alias names the relation, not a single column
				c.Name = ast.SelectItem{Expr: fn.Call}.Name()
			}
			r.Columns = append(r.Columns, c)
		}
		at = ends[i]
	}
	if e.Ordinality {
		r.Columns = append(r.Columns, ScopeColumn{Name: "ordinality", Typ: datum.Int8, Index: first + at})
	}
	r.scalar = len(r.Columns) == 1 && r.Columns[0].X == nil && (!inlined || routines[0].fields == nil)
	if err := r.rename(e.Columns, "table"); err != nil {
		return nil, err
	}
	for _, c := range r.Columns[:len(e.Columns)] { // dropping one of these would shift the aliases
		if c.field != nil {
			b.names.NoteField(*c.field)
		}
	}
	if len(rows.Series) > 1 || e.Ordinality || len(e.Columns) > 0 { // the whole row is not the function's result
		r.currentColumns = nil
	}
	if inlined {
		query := &logical.Subquery{Base: first, Query: routines[0].inlined, Outer: l.refs.Outer}
		b.inlinedCalls = append(b.inlinedCalls, query)
		return f.add(r, query), nil
	}
	return f.add(r, &logical.ComputedRows{Base: first, Stage: rowsFromStage(rows), Outer: l.refs.Outer}), nil
}

// unnestFields adds a column to r for each field of row, if s unnests one of several arrays and its elements are composite.
func (b *QueryBinder) unnestFields(r *ScopeRelation, fn *ast.TableFunc, s *plan.Series, row *expr.Column) (expanded bool, _ error) {
	if call, ok := fn.Call.(*ast.Call); !ok || call.Name != "unnest" || s.Type.Kind() != datum.KindRecord {
		return false, nil
	}
	const feature = "unnest with several arrays of which one has composite elements"
	switch stored := b.names.Stored; {
	case stored != nil && stored.Unconverted: // the text relies on a single column
		if m := b.names.Bindings(); m != nil {
			m.Unconvertible = feature
		}
		return false, nil
	case stored != nil && stored.Recording:
		if err := b.exprs.Config.Catalog.Cluster.Require(format.BoundDefinitions, feature); err != nil {
			return false, err
		}
	}
	columns, err := b.compositeColumns(fn, row)
	if err != nil {
		return false, err
	}
	b.exprs.noteResultDomains(columns, fn, s)
	b.collateResult(columns, s.Type, nil)
	b.names.addFields(r, columns, s.Type)
	return true, nil
}

// collateResult sets the collations of the columns of a function in FROM that returns the type t. The derivation of its
// arguments applies only to a scalar result.
func (b *QueryBinder) collateResult(columns []ScopeColumn, t datum.Type, arguments *derivation) {
	collations := []*derivation{arguments}
	if t.Kind() == datum.KindRecord {
		collations = b.exprs.collations.fieldCollations(nil, t)
	}
	for i := range columns {
		columns[i].Collation = DerivationAt(collations, i)
	}
}

// returnsComposite reports whether a function in FROM returns composite values that must be expanded into columns.
// Every function that returns a named composite type qualifies. For record, only unnest and json[b]_populate_record do.
// A call of unnest with a column definition list counts regardless
// of its result type, because such a list requires a composite result.
func returnsComposite(fn *ast.TableFunc, series []*plan.Series) bool {
	if len(series) == 1 && series[0].Type.IsComposite() {
		return true
	}
	call, ok := fn.Call.(*ast.Call)
	if !ok || len(series) != 1 {
		return false
	}
	rows := series[0].Type.Is(datum.Record)
	return call.Name == "unnest" && (rows || fn.ColumnDefs != nil) || isPopulateRecord(call) && rows
}

// compositeColumns returns one column for each field of a function's composite result. A column definition list, if
// present, supplies the names.
func (b *QueryBinder) compositeColumns(fn *ast.TableFunc, row *expr.Column) ([]ScopeColumn, error) {
	known := b.exprs.RowTypes.Fields(row.Typ)
	if fn.ColumnDefs != nil {
		if row.Typ.IsComposite() {
			return nil, errRedundantDefinitionList(fn)
		}
		if !row.Typ.Is(datum.Record) {
			return nil, errDefinitionList(fn)
		}
		defined, err := b.exprs.recordFields(fn)
		if err != nil {
			return nil, err
		}
		named := &datum.RowType{}
		for _, f := range defined {
			named.Names, named.Types = append(named.Names, f.name), append(named.Types, f.typ)
		}
		if known != nil && !slices.EqualFunc(known.Types, named.Types, datum.Type.Is) {
			return nil, pgerror.New(pgerror.DatatypeMismatch, "function return row and query-specified return row do not match")
		}
		known = named
	}
	if known == nil {
		return nil, pgerror.New(pgerror.SyntaxError, "a column definition list is required for functions returning \"record\"").At(fn.Position())
	}
	columns := make([]ScopeColumn, len(known.Names))
	for i, name := range known.Names {
		x, err := expr.NewField(row, i, name, known.Types[i])
		if err != nil {
			return nil, resolve.At(err, fn)
		}
		columns[i] = ScopeColumn{Name: name, Typ: known.Types[i], X: x}
	}
	return columns, nil
}

func errRedundantDefinitionList(fn *ast.TableFunc) error {
	return pgerror.New(pgerror.SyntaxError, "a column definition list is redundant for a function returning a named composite type").
		At(fn.ColumnDefs[0].Position())
}

func errDefinitionList(fn *ast.TableFunc) error {
	return pgerror.New(pgerror.SyntaxError, "a column definition list is only allowed for functions returning \"record\"").At(fn.ColumnDefs[0].Position())
}

// functionsOf returns the function calls of a FROM item, of which ROWS FROM can have several.
func functionsOf(e *ast.TableFunc) ([]ast.TableFunc, error) {
	reject := func(what, hint string) error {
		return pgerror.New(pgerror.SyntaxError, "%s", what).WithHint("%s", hint).At(e.ColumnDefs[0].Position())
	}
	switch {
	case e.ColumnDefs != nil && len(e.RowsFrom) > 1:
		return nil, reject("ROWS FROM() with multiple functions cannot have a column definition list",
			"Put a separate column definition list for each function inside ROWS FROM().")
	case e.ColumnDefs != nil && e.Ordinality:
		return nil, reject("WITH ORDINALITY cannot be used with a column definition list", "Put the column definition list inside ROWS FROM().")
	case e.RowsFrom == nil:
		return []ast.TableFunc{*e}, nil
	case e.ColumnDefs != nil:
		one := e.RowsFrom[0]
		one.ColumnDefs = e.ColumnDefs
		return []ast.TableFunc{one}, nil
	}
	return slices.Clone(e.RowsFrom), nil
}

// rowsFromStage returns the simplest plan stage that produces the rows of the given functions.
func rowsFromStage(rows *plan.RowsFrom) plan.Stage {
	if len(rows.Series) > 1 || rows.Ordinality {
		return rows
	}
	if one := rows.Series[0]; one.Kind != plan.SingleValue {
		return one
	}
	return &plan.Values{Rows: [][]expr.Expr{rows.Series[0].Args}, Columns: 1}
}

// withOrdinality returns the stage of set-returning functions with a last column that counts their rows. It returns nil for any
// other stage.
func withOrdinality(s plan.Stage) *plan.RowsFrom {
	switch s := s.(type) {
	case *plan.Series:
		return &plan.RowsFrom{Series: []*plan.Series{s}, Ordinality: true}
	case *plan.RowsFrom:
		return &plan.RowsFrom{Series: s.Series, Ordinality: true}
	}
	return nil
}

// functionSeries binds a function in FROM. It usually returns one plan.Series per output column. If the function
// returns composite values, the result is a single plan.Series of records, whose fields are the output columns.
func (b *QueryBinder) functionSeries(fn *ast.TableFunc, p *ClauseContext) ([]*plan.Series, error) {
	call, ok := fn.Call.(*ast.Call)
	switch {
	case ok && call.Name == "unnest" && len(call.Args) == 1 && SetReturning(call):
		return b.exprs.series(call, p)
	case fn.ColumnDefs != nil, ok && nullTableCast(call) != nil && b.exprs.populatedDomain(call, p) == nil:
		return b.exprs.jsonRecordSeries(fn, call, p)
	case ok && SetReturning(call):
		return b.exprs.series(call, p)
	case b.names.CatalogFunction(fn.Call) != nil:
		return nil, pgerror.NotSupported("%s in ROWS FROM, or WITH ORDINALITY,", call.Name).At(fn.Position())
	}
	x, err := b.exprs.Expr(fn.Call, p)
	if err != nil {
		return nil, err
	}
	if x, err = expr.ResolveUnknown(x); err != nil {
		return nil, resolve.At(err, fn)
	}
	return []*plan.Series{{Kind: plan.SingleValue, Args: []expr.Expr{x}, Type: x.Type()}}, nil
}
