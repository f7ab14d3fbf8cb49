package bind

import (
	"cmp"
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/planner/plans/logical"
	"github.com/ssmr/ssmr/planner/plans/plan"
	"github.com/ssmr/ssmr/planner/plans/rule"
	"github.com/ssmr/ssmr/planner/routines/sqlroutine"
	"github.com/ssmr/ssmr/planner/semantics/checked"
	"github.com/ssmr/ssmr/planner/semantics/resolve"
	"github.com/ssmr/ssmr/planner/syntax/ast"
)

// A set-returning SQL function in FROM is replaced by its query, so that the optimizer can push conditions, joins and
// limits into it. Binding cannot be undone, so the query is first bound by a separate binder. If that fails, the function
// is called as usual, and the call reports any error.

// maxSubstitutedNodes limits the total size of the repeated arguments in one inlined query.
const maxSubstitutedNodes = 4096

// inlinedArguments holds the expressions that replace the arguments in an inlined query.
type inlinedArguments struct {
	values        []expr.Expr
	scope         *Scope // encloses the query, and hides the caller's relations from it
	used          []bool
	repeatedNodes int
}

func errNotInlined() error { return pgerror.NotSupported("inlining this function") }

// inlineQuery returns the query that replaces the call of a set-returning function, or nil if the function must be
// called. fields is nil if the function returns scalars.
func (b *QueryBinder) inlineQuery(d *catalog.Definition, call *expr.RoutineCall, fields *datum.RowType) (*logical.Select, error) {
	if fields == nil {
		fields = &datum.RowType{Names: []string{call.Name}, Types: []datum.Type{call.Typ}}
	}
	if !b.mayInlineQuery(d, call, fields) || !b.config.Rules.Apply(rule.InlineQuery) {
		return nil, nil
	}
	in := b.exprs.Inliner
	in.calls++
	trial := New(b.ctx, *b.config)
	defer trial.Exprs.RowTypes.release()
	trial.Names.FillTarget, trial.Views.expanding = b.names.FillTarget, slices.Clip(b.views.expanding)
	if _, err := trial.Queries.functionQuery(d.Routine, call, fields); err != nil || len(trial.Names.LockModes) > 0 ||
		b.budget.ViewCount+trial.Budget.ViewCount >= resolve.MaxViews/4 || b.budget.ExprCount+trial.Budget.ExprCount >= expr.MaxNodes/4 {
		return nil, b.budget.Interrupted()
	}
	if err := b.budget.CountView(); err != nil {
		return nil, err
	}
	in.active = append(in.active, d.OID)
	defer func() { in.active = in.active[:len(in.active)-1] }()
	q, err := b.functionQuery(d.Routine, call, fields)
	return q, resolve.WithoutPosition(err)
}

// mayInlineQuery makes the checks that do not need the function's body.
func (b *QueryBinder) mayInlineQuery(d *catalog.Definition, call *expr.RoutineCall, fields *datum.RowType) bool {
	r, in, stored := d.Routine, b.exprs.Inliner, b.names.Stored
	isRecord := func(t datum.Type) bool { return t.Is(datum.Record) || t.Is(datum.RecordArray) } // only one binder knows its fields
	switch {
	case in == nil || b.names.IsForDefinition() || stored != nil && stored.WithinRecording:
		return false
	case r.Language != "sql" || r.Strict || r.SecurityDefiner || len(r.Settings) > 0 || call.Volatility == expr.Volatile:
		return false
	case r.Returns.Domain != 0 || call.Domains != "" || call.Typ.Is(datum.Void) || slices.ContainsFunc(fields.Types, isRecord):
		return false
	case in.calls >= maxInlinedCalls || len(in.active) >= maxInlinedDepth || slices.Contains(in.active, d.OID):
		return false
	}
	return !slices.ContainsFunc(call.Args, func(x expr.Expr) bool {
		return isRecord(x.Type()) || expr.HasSubquery(x) || expr.VolatilityOf(x) == expr.Volatile || expr.HasVolatileSessionCall(x)
	})
}

// functionQuery binds the body of a function with the arguments of call substituted. As in a call, it uses the session's
// search path and the current role, even within a view.
func (b *QueryBinder) functionQuery(r *catalog.Routine, call *expr.RoutineCall, fields *datum.RowType) (*logical.Select, error) {
	if err := b.budget.ReserveMemory(len(r.Source) * resolve.TextBytes); err != nil {
		return nil, err
	}
	program, err := sqlroutine.Parse(b.ctx, r)
	if err != nil {
		return nil, err
	}
	body, variables := program.OnlyStatement(resolve.TypesOf(call.Args), b.exprs.FieldsOf)
	if body == nil {
		return nil, errNotInlined()
	}
	text, format, names := body.SQL, b.config.Format, (*resolve.StoredNames)(nil)
	if v := body.Stored; v != nil {
		text, names = catalog.AsQuery(v.Query(b.config.Catalog)), b.names.NamesOf(v)
		names.InRoutine = true
		if format, err = b.views.FormatOf(v); err != nil {
			return nil, err
		}
	}
	stmt, err := b.views.Parse(text)
	s, ok := stmt.(*ast.Select)
	if err != nil || !ok {
		return nil, cmp.Or(err, errNotInlined())
	}

	args := &inlinedArguments{values: call.Args, scope: &Scope{}, used: make([]bool, len(call.Args))}
	literals := expr.NewLiteralParser(format)
	defer b.views.EnterStoredText(names, literals)()
	defer b.privileges.ActAsOwner(0)()
	caller, collation, volatile := b.config.Routine, b.exprs.collations.inputs, b.exprs.CallsVolatile
	defer func() {
		b.config.Routine, b.exprs.collations.inputs, b.exprs.CallsVolatile = caller, collation, volatile || b.exprs.CallsVolatile
	}()
	b.config.Routine = &RoutineScope{Variables: variables, Conflict: body.Conflict, Collation: call.Collation, inlined: args}
	b.exprs.collations.inputs, b.exprs.CallsVolatile = nil, false

	l := &QueryLevel{outer: &ClauseContext{Name: "FROM", Scope: args.scope}, refs: &outerRefs{lateral: true}}
	q, err := b.Query(s, nil, l)
	if err != nil {
		return nil, err
	}
	if in := b.exprs.Inliner; in != nil {
		in.uncacheable = in.uncacheable || literals.DependsOnTimeOrCatalog()
	} else if l.uses() > 0 && b.exprs.CallsVolatile { // a correlated WITH query is computed again for each reference
		return nil, errNotInlined()
	}
	if len(q.Columns) != len(fields.Types) || !b.satisfiesDomains(&q, r, call.Typ) {
		return nil, errNotInlined()
	}
	return b.convertResult(&q, fields, call.Typ)
}

// satisfiesDomains reports whether the columns of q have the domains of the fields of r's result, whose type is t.
func (b *QueryBinder) satisfiesDomains(q *BoundQuery, r *catalog.Routine, t datum.Type) bool {
	want := checked.Call{}.Result(r).Fields
	fields, _ := b.config.Catalog.Fields(t)
	for i := range fields {
		want.Set(i, checked.OfColumn(fields[i].Domain))
	}
	for i, d := range want {
		if d.IsZero() || d.Equal(q.Domains.At(i)) {
			continue
		}
		source := b.config.Catalog.ColumnOf(object.OID(q.Columns[i].Table), int(q.Columns[i].Position))
		if source == nil || !d.Equal(checked.OfColumn(source.Domain)) {
			return false
		}
	}
	return true
}

// convertResult converts the columns of a function's query to the declared fields. The casts are applied by an enclosing
// query, because they must not affect DISTINCT and ORDER BY.
func (b *QueryBinder) convertResult(q *BoundQuery, fields *datum.RowType, returns datum.Type) (*logical.Select, error) {
	if len(q.Columns) == 1 && q.Columns[0].Type.Kind() == datum.KindRecord && returns.Kind() == datum.KindRecord { // it may be the whole row
		return nil, errNotInlined()
	}
	first := b.optimizer.NewColumnIDs(len(q.Columns))
	converted, same := &logical.Select{From: &logical.Subquery{Base: first, Query: q.Logical}}, true
	for i, c := range q.Columns {
		x, err := expr.Coerce(expr.NewColumn(first+i, c.Type, c.Name), fields.Types[i], expr.Assignment)
		if err != nil {
			return nil, err
		}
		converted.Output, same = append(converted.Output, logical.Column{Expr: x, Name: fields.Names[i]}), same && c.Type == fields.Types[i]
	}
	if same {
		return q.Logical, nil
	}
	return converted, nil
}

// inlinedArgument returns the expression for an argument of an inlined function, or for one of its fields, in the scope s.
func (b *ExprBinder) inlinedArgument(args *inlinedArguments, v *plan.Variable, s *Scope) (x expr.Expr, err error) {
	x = args.values[v.Slot]
	for _, name := range v.Path {
		row := b.RowTypes.Fields(x.Type())
		if row == nil || !slices.Contains(row.Names, name) {
			return nil, errNotInlined()
		}
		i := slices.Index(row.Names, name)
		if x, err = expr.NewField(x, i, name, row.Types[i]); err != nil {
			return nil, err
		}
	}
	if x.Type() != v.Type { // an argument loses its type modifier
		if x, err = expr.NewCast(x, v.Type); err != nil {
			return nil, err
		}
	}
	if args.used[v.Slot] {
		args.repeatedNodes += expr.Size(x)
	}
	args.used[v.Slot] = true
	b.Budget.CountMemory(expr.Size(x) * resolve.NodeBytes)
	if args.repeatedNodes > maxSubstitutedNodes {
		return nil, errNotInlined()
	}
	if !readsOnlyOuterColumns([]expr.Expr{x}) {
		return x, nil
	}
	for in := s; in != nil; in = in.outer() {
		if in == args.scope {
			return b.Columns.correlate(x, in, s)
		}
	}
	return nil, errNotInlined() // the clause cannot refer to an outer query
}
