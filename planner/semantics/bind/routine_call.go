package bind

import (
	"cmp"
	"slices"
	"strconv"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/internal/sql/privilege"
	"github.com/ssmr/ssmr/planner/plans/plan"
	"github.com/ssmr/ssmr/planner/semantics/resolve"
	"github.com/ssmr/ssmr/planner/syntax/ast"
)

// userCall binds e if a user-defined routine may have its name. It returns nil if e is left to the built-in functions.
func (b *ExprBinder) userCall(e *ast.Call, p *ClauseContext) (expr.Expr, error) {
	matches, contested := b.contestedCall(e)
	if !contested {
		return nil, nil
	}
	if len(matches) > 0 && !slices.ContainsFunc(matches, func(m routineMatch) bool { return !m.isAggregate() }) {
		return b.aggregateOrWindow(e, p)
	}
	subqueries := b.optimizer.SubqueryCount()
	m, args, err := b.resolveFunction(e, matches, p)
	switch {
	case err != nil:
		return nil, err
	case m == nil && isPlainBuiltin(e, args): // binding the arguments again would double the work at each nesting level
		x, err := expr.NewFunction(e.Name, args...)
		if err == nil {
			b.noteBuiltinCall(e, x, p)
		}
		return x, resolve.WithErrorPosition(err, e, e.Args)
	case m == nil:
		b.discardSubqueries(subqueries, p)
		return nil, nil
	case m.isAggregate():
		b.discardSubqueries(subqueries, p)
		return b.aggregateOrWindow(e, p)
	}
	call, err := b.functionCall(e, m, args)
	switch {
	case err != nil:
		return nil, err
	case !m.def.Routine.ReturnsSet:
		b.SettingCalls.note(e, call, p.Scope)
		return b.inlineOrCall(m.def, call), nil
	case p.series == nil:
		return nil, pgerror.New(pgerror.FeatureNotSupported, "set-returning functions are not allowed in %s", p.Name).At(e.Position())
	}
	if p.Scope != nil && len(p.Scope.Relations) > 0 {
		b.Routines.AddRepeatedSet()
	}
	b.SettingCalls.note(e, call, p.Scope)
	return p.series.add(b, []*plan.Series{b.routineSeries(call)}, e, p)
}

// contestedCall returns the routines that e may call. The second result is false if only built-in functions need to
// be considered.
func (b *ExprBinder) contestedCall(e *ast.Call) ([]routineMatch, bool) {
	matches := b.Names.routineMatches(e, false)
	return matches, len(matches) > 0 || !builtinsAccept(e) && len(b.Names.VisibleOverloads(e.Schema, e.Name, catalog.RoutineNames)) > 0
}

// builtinsAccept reports whether a built-in function may accept the notation of e's arguments.
func builtinsAccept(e *ast.Call) bool {
	return resolve.IsPositional(e) || functionParamNames[e.Name] != "" || e.Variadic && rewriteVariadic(e) != nil
}

// isPlainBuiltin reports whether e calls a built-in scalar function that needs no special treatment by the binder.
func isPlainBuiltin(e *ast.Call, args []expr.Expr) bool {
	_, err := expr.ResolveFunction(e.Name, resolve.TypesOf(args))
	return err == nil && resolve.IsPositional(e) && e.Over == nil && rejectAggregateSyntax(e) == nil && (e.Schema == "" || e.Schema == "pg_catalog") &&
		!expr.IsInternal(e.Name) && !expr.TakesSequence(e.Name) && !SetReturning(e) && !isPopulateRecord(e) && e.Name != "pg_typeof"
}

// discardSubqueries removes the subqueries of arguments that will be bound again. count is the number of subqueries
// before those arguments were bound.
func (b *ExprBinder) discardSubqueries(count int, p *ClauseContext) {
	if p.Scope == nil || p.Scope.subqueries == nil { // otherwise the scope refers to them
		b.optimizer.TruncateSubqueries(count)
	}
}

// resolveFunction binds the arguments of e and chooses among matches. The match is nil if e is left to the built-in
// functions.
func (b *ExprBinder) resolveFunction(e *ast.Call, matches []routineMatch, p *ClauseContext) (*routineMatch, []expr.Expr, error) {
	if err := checkArgumentList(e); err != nil {
		return nil, nil, err
	}
	args, err := b.list(e.Args, p)
	if err != nil {
		return nil, nil, err
	}
	choice := b.chooseRoutine(e, args, matches, p)
	if choice == expr.NoCandidate {
		converted, err := b.withAncestorRows(args, matches)
		if err != nil {
			return nil, nil, err
		}
		if other := b.chooseRoutine(e, converted, matches, p); other >= 0 {
			return &matches[other], converted, nil
		}
	}
	switch {
	case choice >= 0:
		return &matches[choice], args, nil
	case choice == expr.NoCandidate && len(matches) == 1 && onlyUnknown(args): // binding reports the undetermined polymorphic type
		return &matches[0], args, nil
	case choice == expr.BuiltinCandidate, choice == expr.NoCandidate && builtinsAccept(e):
		return nil, args, nil
	default:
		return nil, nil, unresolvedCallError("function", e, args, choice)
	}
}

func onlyUnknown(args []expr.Expr) bool {
	return !slices.ContainsFunc(args, func(x expr.Expr) bool { return x.Type() != datum.Unknown })
}

// functionCall builds the call of a function that e was resolved to.
func (b *ExprBinder) functionCall(e *ast.Call, m *routineMatch, args []expr.Expr) (*expr.RoutineCall, error) {
	r := m.def.Routine
	switch {
	case r.Kind == catalog.ProcedureRoutine:
		return nil, pgerror.New(pgerror.WrongObjectType, "%s is a procedure", callSignature(e, args)).WithHint("To call a procedure, use CALL.").At(e.Position())
	case e.Star:
		return nil, pgerror.New(pgerror.WrongObjectType, "%s(*) specified, but %s is not an aggregate function", e.Name, e.Name).At(e.Position())
	case e.Over != nil:
		return nil, pgerror.New(pgerror.WrongObjectType, "OVER specified, but %s is not a window function nor an aggregate function", e.Name).At(e.Position())
	case r.Returns.Type.Is(catalog.TriggerType):
		return nil, pgerror.New(pgerror.FeatureNotSupported, "trigger functions can only be called as triggers")
	}
	if err := rejectAggregateSyntax(e); err != nil {
		return nil, err
	}
	b.Names.Bindings().noteRoutine(e, m)
	call, err := b.routineCall(m, args)
	if err != nil {
		return nil, resolve.WithErrorPosition(err, e, e.Args)
	}
	b.Columns.Domains.noteUserCall(e, b.resultDomain(r, call))
	return call, nil
}

// routineCall builds a call from its bound arguments. It adds the defaults, resolves the polymorphic types, and puts
// the input arguments in the declared order.
func (b *ExprBinder) routineCall(m *routineMatch, args []expr.Expr) (*expr.RoutineCall, error) {
	r := m.def.Routine
	call := expr.RoutineCall{OID: uint32(m.def.OID), Name: r.Name, Volatility: volatilityOf(r), Collation: b.collations.inputs.ofArguments()}
	args, declared, positions := slices.Clip(args), m.declaredTypes(), slices.Clip(m.positions)
	for at, param := range m.params {
		if slices.Contains(m.positions, at) {
			call.Omitted = 0
			continue
		}
		x, err := b.DecodeStored(param.DefaultExpr)
		if err != nil {
			return nil, err
		}
		args, declared, positions = append(args, x), append(declared, param.Type.Type), append(positions, at)
		call.Omitted++
	}
	actual := func(t datum.Type) (datum.Type, error) {
		list, err := expr.ActualTypes(resolve.TypesOf(args), declared, []datum.Type{t})
		if err != nil {
			return t, err
		}
		return list[0], nil
	}
	var inputs []expr.Expr
	for at, param := range m.params {
		if !param.Mode.IsInput() {
			continue
		}
		var values []expr.Expr
		for i := range args {
			if positions[i] == at {
				values = append(values, args[i])
			}
		}
		ref := param.Type
		var err error
		if ref.Type, err = actual(ref.Type); err != nil {
			return nil, err
		}
		x, err := b.argument(values, ref, m.isCollected(at))
		if err != nil {
			return nil, err
		}
		inputs, call.Variadic = append(inputs, x), param.Mode == catalog.VariadicArg
	}
	var err error
	if call.Typ, err = actual(r.Returns.Type); err != nil {
		return nil, err
	}
	if call.Columns, err = outputColumns(r, actual); err != nil {
		return nil, err
	}
	if call.Columns != nil {
		call.Typ = b.recordType(call.Columns)
	}
	call.Domains = b.domainsOfCall(m.def, inputs).Encode()
	b.useRoutine(m.def)
	return expr.NewRoutineCall(call, inputs...)
}

// argument converts a value to the type of a parameter. If collect is true, it builds an array from all the values.
func (b *ExprBinder) argument(values []expr.Expr, to catalog.TypeRef, collect bool) (x expr.Expr, err error) {
	t := to.Type
	if collect {
		t = expr.VariadicElement(t)
	}
	for i := range values {
		if to.Domain != 0 {
			expr.MarkDomainParam(values[i])
		}
		if values[i], err = expr.Coerce(values[i], t, expr.Implicit); err != nil {
			return nil, err
		}
	}
	if x = values[0]; collect {
		if x, err = expr.NewArrayOf(b.Ctx, to.Type, values...); err != nil {
			return nil, err
		}
		b.Columns.NoteDomain(x, b.Names.ArrayDomain(CommonDomain(values, b.Columns.Domains.OfConverted)))
	}
	if d := b.Config.Catalog.Definitions.Get(to.Domain); d != nil {
		return b.applyDomainChecks(x, b.Names.UseDomain(d, to.DomainArray))
	}
	return x, nil
}

// outputColumns returns the fields of the record in which a routine returns its output arguments. It returns nil if the
// routine does not return such a record.
func outputColumns(r *catalog.Routine, actual func(datum.Type) (datum.Type, error)) (*datum.RowType, error) {
	row := &datum.RowType{}
	for _, a := range r.Args {
		if !a.Mode.IsOutput() {
			continue
		}
		t, err := actual(a.Type.Type)
		if err != nil {
			return nil, err
		}
		row.Names, row.Types = append(row.Names, cmp.Or(a.Name, "column"+strconv.Itoa(len(row.Names)+1))), append(row.Types, t)
	}
	if n := len(row.Names); n == 0 || n == 1 && r.Kind != catalog.ProcedureRoutine {
		return nil, nil
	}
	return row, nil
}

// recordType returns the record type that has the given fields (see rowTypeRegistry).
func (b *ExprBinder) recordType(row *datum.RowType) datum.Type {
	fields := make([]expr.Expr, len(row.Types))
	for i, t := range row.Types {
		fields[i] = expr.NewConst(datum.Null, t)
	}
	return b.RowTypes.register(row.Names, fields)
}

func volatilityOf(r *catalog.Routine) expr.Volatility {
	switch r.Volatility {
	case catalog.ImmutableRoutine:
		return expr.Immutable
	case catalog.StableRoutine:
		return expr.Stable
	}
	return expr.Volatile
}

// useRoutine makes the plan depend on a routine and require EXECUTE on it. As in PostgreSQL, the current role needs that
// privilege even if a view makes the call.
func (b *ExprBinder) useRoutine(d *catalog.Definition) {
	if !slices.Contains(b.Names.Definitions, d.Ref()) {
		b.Names.DependOnDefinition(d)
	}
	b.Names.Privileges.Record(catalog.RequiredPrivilege{OID: d.OID, Class: catalog.RoutineClass, Rights: privilege.Execute})
}

// NoteCall records that the plan runs a routine.
func (b *ExprBinder) NoteCall(v expr.Volatility) {
	b.NoteRoutine(v)
	b.CallsVolatile = b.CallsVolatile || v == expr.Volatile
}

// routineByOID returns a routine that a stored object refers to.
func (b *ExprBinder) routineByOID(id object.OID) (*catalog.Definition, error) {
	d := b.Config.Catalog.Definitions.Get(id)
	if d == nil || d.Routine == nil {
		return nil, pgerror.New(pgerror.UndefinedFunction, "function with OID %d does not exist", id)
	}
	return d, nil
}

// ProcedureCall is a bound CALL.
type ProcedureCall struct {
	Procedure *catalog.Definition
	// Call returns a record with one field for each output parameter, which Call.Columns describes. Call.Columns is nil
	// if there are no output parameters.
	Call *expr.RoutineCall
	// Outputs holds the argument that was written for each output parameter, or nil if it has a default.
	Outputs []ast.Expr
}

// ProcedureCall resolves the procedure of a CALL statement and binds its arguments.
func (b *ExprBinder) ProcedureCall(e *ast.Call) (*ProcedureCall, error) {
	if err := b.Names.CheckQualifier(e, e.Catalog, e.Schema, e.Name); err != nil {
		return nil, err
	}
	e = b.Config.withoutVoidParams(e)
	if err := checkArgumentList(e); err != nil {
		return nil, err
	}
	p := &ClauseContext{Name: "CALL arguments", NoSubqueries: pgerror.New(pgerror.FeatureNotSupported, "cannot use subquery in CALL argument")}
	args, err := b.list(e.Args, p)
	if err != nil {
		return nil, err
	}
	matches := b.Names.routineMatches(e, true)
	choice := b.chooseRoutine(e, args, matches, p)
	switch {
	case choice == expr.NoCandidate, choice == expr.AmbiguousCandidates:
		return nil, unresolvedCallError("procedure", e, args, choice)
	case choice == expr.BuiltinCandidate || matches[choice].def.Routine.Kind != catalog.ProcedureRoutine:
		return nil, pgerror.New(pgerror.WrongObjectType, "%s is not a procedure", callSignature(e, args)).WithHint("To call a function, use SELECT.").At(e.Position())
	}
	m := &matches[choice]
	out := &ProcedureCall{Procedure: m.def}
	if out.Call, err = b.routineCall(m, args); err != nil {
		return nil, resolve.WithErrorPosition(err, e, e.Args)
	}
	for at, param := range m.params {
		if !param.Mode.IsOutput() {
			continue
		}
		var written ast.Expr
		if i := slices.Index(m.positions, at); i >= 0 {
			written = e.Args[i]
			if _, err := expr.Coerce(args[i], out.Call.Columns.Types[len(out.Outputs)], expr.Implicit); err != nil { // infers the type of a parameter
				return nil, resolve.WithErrorPosition(err, e, e.Args)
			}
		}
		out.Outputs = append(out.Outputs, written)
	}
	b.NoteCall(expr.Volatile)
	return out, nil
}
