package bind

import (
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/planner/plans/logical"
	"github.com/ssmr/ssmr/planner/plans/plan"
	"github.com/ssmr/ssmr/planner/semantics/checked"
	"github.com/ssmr/ssmr/planner/semantics/resolve"
	"github.com/ssmr/ssmr/planner/syntax/ast"
)

// routineRows is a user-defined function in FROM.
type routineRows struct {
	series  *plan.Series
	fields  *datum.RowType  // nil if the function does not return rows with fields
	output  string          // the name of its only output parameter, if it has one
	inlined *logical.Select // if not nil, it replaces series, and has one column for each field
}

// routineSeries returns the stage that produces the values of a set-returning function.
func (b *ExprBinder) routineSeries(call *expr.RoutineCall) *plan.Series {
	b.NoteCall(call.Volatility)
	if slices.ContainsFunc(call.Args, expr.DiffersByRow) {
		b.Routines.AddRepeatedSet()
	}
	return &plan.Series{Kind: plan.RoutineSet, Routine: call, Args: slices.Clone(call.Args), Type: call.Typ}
}

// MayReturnSet reports whether e may call a user-defined set-returning function.
func (r *Resolver) MayReturnSet(e *ast.Call) bool {
	return slices.ContainsFunc(r.routineMatches(r.Config.withoutVoidParams(e), false), func(m routineMatch) bool { return m.def.Routine.ReturnsSet })
}

// routineInFrom binds a function in FROM. It returns nil if the function is not user-defined. alone is true if
// the function produces all columns of its FROM item.
func (b *ExprBinder) routineInFrom(fn *ast.TableFunc, p *ClauseContext, alone bool) (*routineRows, error) {
	e, ok := fn.Call.(*ast.Call)
	if !ok {
		return nil, nil
	}
	matches, contested := b.contestedCall(e)
	if !contested {
		return nil, nil
	}
	subqueries := b.optimizer.SubqueryCount()
	m, args, err := b.resolveFunction(e, matches, p)
	if err != nil {
		return nil, err
	}
	if m == nil || m.isAggregate() {
		if _, err := expr.ResolveFunction(e.Name, resolve.TypesOf(args)); m == nil && err != nil && !SetReturning(e) && fn.ColumnDefs != nil {
			return nil, unresolvedCallError("function", e, args, expr.NoCandidate)
		}
		b.discardSubqueries(subqueries, p)
		return nil, nil
	}
	call, err := b.functionCall(e, m, args)
	if err != nil {
		return nil, err
	}
	b.SettingCalls.note(e, call, p.Scope)
	rows := &routineRows{}
	if rows.fields, err = b.resultFields(fn, m.def, call); err != nil {
		return nil, err
	}
	r := m.def.Routine
	b.Columns.Domains.noteUserCall(e, b.resultDomain(r, call))
	if i := slices.IndexFunc(r.Args, func(a catalog.RoutineArg) bool { return a.Mode.IsOutput() }); i >= 0 {
		rows.output = r.Args[i].Name
	}
	if r.ReturnsSet && alone {
		if rows.inlined, err = b.Subqueries.queries.inlineQuery(m.def, call, rows.fields); err != nil {
			return nil, err
		}
	}
	switch {
	case rows.inlined != nil:
		rows.series = &plan.Series{Kind: plan.RoutineSet, Type: call.Typ}
	case r.ReturnsSet:
		rows.series = b.routineSeries(call)
	default:
		rows.series = &plan.Series{Kind: plan.SingleValue, Args: []expr.Expr{b.inlineOrCall(m.def, call)}, Type: call.Typ}
	}
	return rows, nil
}

// resultFields returns the fields of the rows that a function in FROM returns, or nil for a scalar result. If they come
// from a column definition list, it stores them in call.
func (b *ExprBinder) resultFields(fn *ast.TableFunc, d *catalog.Definition, call *expr.RoutineCall) (*datum.RowType, error) {
	known := b.RowTypes.Fields(call.Typ)
	anonymous := known == nil && call.Typ.Is(datum.Record)
	switch {
	case fn.ColumnDefs == nil && anonymous:
		return nil, pgerror.New(pgerror.SyntaxError, "a column definition list is required for functions returning \"record\"").At(fn.Position())
	case fn.ColumnDefs == nil:
		return known, nil
	case call.Columns != nil:
		return nil, pgerror.New(pgerror.SyntaxError, "a column definition list is redundant for a function with OUT parameters").At(fn.ColumnDefs[0].Position())
	case known != nil:
		return nil, errRedundantDefinitionList(fn)
	case !anonymous:
		return nil, errDefinitionList(fn)
	}
	row := &datum.RowType{}
	domains := checked.DecodeCall(call.Domains)
	for i, def := range fn.ColumnDefs {
		t, domain, err := b.Names.TypeOrDomain(def.Type)
		if err != nil {
			return nil, err
		}
		if slices.Contains(row.Names, def.Name) {
			return nil, pgerror.New(pgerror.DuplicateColumn, "column name %q specified more than once", def.Name)
		}
		row.Names, row.Types = append(row.Names, def.Name), append(row.Types, t)
		domains.Returns.Fields.Set(i, checked.OfColumn(domain))
	}
	hasOutput := slices.ContainsFunc(d.Routine.Args, func(a catalog.RoutineArg) bool { return a.Mode.IsOutput() })
	if d.Routine.Returns.Type.Is(datum.Record) && !hasOutput && b.passesDomains(d) { // RETURN converts the fields
		call.Domains = domains.Encode()
	}
	call.Columns, call.Typ = row, b.recordType(row)
	return row, nil
}

// columns returns the columns that the function adds to its relation. value is the output column of its series, or
// the first column of its inlined query.
func (r *routineRows) columns(value *expr.Column) ([]ScopeColumn, error) {
	if r.fields == nil {
		c := ScopeColumn{Name: value.Name, Typ: value.Typ, Index: value.Index}
		if r.output != "" {
			c.Name = r.output
		}
		return []ScopeColumn{c}, nil
	}
	columns := make([]ScopeColumn, len(r.fields.Names))
	for i, name := range r.fields.Names {
		if r.inlined != nil {
			columns[i] = ScopeColumn{Name: name, Typ: r.fields.Types[i], Index: value.Index + i}
			continue
		}
		x, err := expr.NewField(value, i, name, r.fields.Types[i])
		if err != nil {
			return nil, err
		}
		columns[i] = ScopeColumn{Name: name, Typ: r.fields.Types[i], X: x}
	}
	return columns, nil
}
