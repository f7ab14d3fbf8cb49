package bind

import (
	"cmp"
	"slices"
	"strings"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/planner/semantics/checked"
	"github.com/ssmr/ssmr/planner/semantics/resolve"
	"github.com/ssmr/ssmr/planner/syntax/ast"
)

// call binds a call of a function, aggregate or window function.
func (b *ExprBinder) call(e *ast.Call, p *ClauseContext) (expr.Expr, error) {
	if err := b.Names.CheckQualifier(e, e.Catalog, e.Schema, e.Name); err != nil {
		return nil, err
	}
	e = b.Config.withoutVoidParams(e)
	if x, err := b.userCall(e, p); x != nil || err != nil {
		return x, err
	}
	if e.Variadic {
		if same := rewriteVariadic(e); same != nil {
			return b.Expr(same, p)
		}
	}
	if cast := inputFunctionAsCast(e); cast != nil {
		return b.equivalent(e, cast, p)
	}
	written := e
	e, err := normalizeCall(e)
	if err != nil {
		return nil, err
	}
	if expr.IsInternal(e.Name) || !b.Names.HasFunction(e) && !SetReturning(e) {
		args, err := b.list(e.Args, p)
		if err != nil {
			return nil, err
		}
		return nil, undefinedFunctionError(strings.TrimPrefix(e.Schema+"."+e.Name, "."), e, args)
	}
	switch {
	case e.Over != nil:
		return b.overWindow(e, p)
	case e.WithinGroup:
		return b.aggregate(e, p)
	case expr.IsOrderedSet(e.Name):
		return nil, b.missingWithinGroupError(e, p)
	case expr.IsAggregate(e.Name):
		return b.aggregate(e, p)
	case expr.IsWindowFunction(e.Name):
		return nil, pgerror.New(pgerror.WrongObjectType, "window function %s requires an OVER clause", e.Name).At(e.Position())
	case strings.HasPrefix(e.Name, "jsonb_path_") && strings.HasSuffix(e.Name, "_tz"): // the _tz variants compare dates
		return nil, pgerror.NotSupported("function %s", e.Name).At(e.Position())
	}
	if SetReturning(e) {
		if p.series != nil {
			return p.series.column(b, e, p)
		}
		return nil, pgerror.New(pgerror.FeatureNotSupported, "set-returning functions are not allowed in %s", p.Name).At(e.Position())
	}
	if err := rejectAggregateSyntax(e); err != nil {
		return nil, err
	}
	if isPopulateRecord(e) {
		return b.populateRecord(e, p)
	}
	if cast := functionStyleCast(e); cast != nil {
		return b.equivalent(written, cast, p)
	}
	return b.bindWithArgs(e, p, b.withSequenceClass(e, p), func(x []expr.Expr) (expr.Expr, error) {
		if e.Name == "pg_typeof" && len(x) == 1 {
			if domain := b.declaredDomain(e.Args[0], p); domain != nil {
				return expr.NewConst(datum.NewInt(int64(domain.Type().OID)), datum.RegType), nil
			}
		}
		if len(b.Names.Tables) > 0 && b.Columns.system.asksAgeOfRow(e, x) {
			return nil, errXminAsTransactionID()
		}
		if e.Name == "width_bucket" && len(x) == 2 {
			if err := b.collations.arrayKeys(x); err != nil {
				return nil, err
			}
		}
		call, err := expr.NewFunction(resolve.BuiltinName(e), x...)
		if err != nil {
			return nil, err
		}
		b.noteBuiltinCall(e, call, p)
		if (e.Name == "unaccent" || e.Name == "ts_lexize") && b.Names.RemovesAllAccents() {
			return expr.WithAllAccents(call)
		}
		return call, nil
	})
}

// noteBuiltinCall records the side effects of a call of a built-in function.
func (b *ExprBinder) noteBuiltinCall(e *ast.Call, call expr.Expr, p *ClauseContext) {
	b.CallsVolatile = b.CallsVolatile || expr.HasVolatileSessionCall(call) || expr.VolatilityOf(call) == expr.Volatile
	if slices.Contains(stateWriters, e.Name) {
		b.NoteStateChanges(call)
	}
	if p.arguments == nil { // an inlined function must behave like one that is called
		b.SettingCalls.note(e, call, p.Scope)
	}
	if e.Name == "pg_logical_emit_message" { // like a routine, it writes in the statement's transaction
		b.NoteCall(expr.Volatile)
	}
}

// inputFunctionAsCast converts a call of a type's input function, such as uuid_in(x::cstring) or
// int4in(x::cstring), to the equivalent cast. It returns nil for other calls.
func inputFunctionAsCast(e *ast.Call) *ast.Cast {
	if len(e.Args) != 1 || e.Schema != "" && e.Schema != "pg_catalog" || rejectAggregateSyntax(e) != nil || e.Over != nil {
		return nil
	}
	arg, casts := e.Args[0].(*ast.Cast)
	name, reads := strings.CutSuffix(e.Name, "in")
	if !casts || !reads || arg.Type.Name != "cstring" || len(arg.Type.Bounds) > 0 {
		return nil
	}
	name = strings.TrimSuffix(name, "_")
	if _, err := datum.ByName(name, nil); err != nil {
		return nil
	}
	of := func(name string) ast.TypeName {
		return ast.TypeName{Pos: arg.Type.Pos, Schema: "pg_catalog", Name: name}
	}
	return &ast.Cast{Pos: e.Pos, X: &ast.Cast{Pos: arg.Pos, X: arg.X, Type: of("text")}, Type: of(name)}
}

// withoutVoidParams returns e without the arguments that are parameters of type void. JDBC's {? = call f(?)} syntax
// passes one for each result of f. PostgreSQL ignores such arguments too.
func (c *Config) withoutVoidParams(e *ast.Call) *ast.Call {
	isVoid := func(arg ast.Expr) bool {
		p, ok := arg.(*ast.Param)
		return ok && p.Number >= 1 && p.Number <= len(c.Params) && c.Params[p.Number-1].Is(datum.Void)
	}
	if e.WithinGroup || e.Variadic && isVoid(e.Args[len(e.Args)-1]) || !slices.ContainsFunc(e.Args, isVoid) {
		return e
	}
	call := *e
	call.Args, call.ArgNames = nil, nil
	for i, arg := range e.Args {
		if isVoid(arg) && (e.ArgNames == nil || e.ArgNames[i] == "") {
			continue
		}
		if call.Args = append(call.Args, arg); e.ArgNames != nil {
			call.ArgNames = append(call.ArgNames, e.ArgNames[i])
		}
	}
	return &call
}

// normalizeCall rejects VARIADIC and converts named arguments to positional ones.
func normalizeCall(e *ast.Call) (*ast.Call, error) {
	if e.Variadic {
		return nil, pgerror.NotSupported("VARIADIC").At(e.Position())
	}
	return toPositionalArgs(e)
}

// maxVariadicElements limits how many elements of a VARIADIC array are expanded into arguments.
const maxVariadicElements = 90

// rewriteVariadic returns an expression without VARIADIC that is equivalent to e, or nil if there is none. It
// either passes the elements of ARRAY[...] as separate arguments or substitutes a function that takes an array.
func rewriteVariadic(e *ast.Call) ast.Expr {
	call := *e
	call.Schema, call.Variadic = cmp.Or(e.Schema, "pg_catalog"), false // e has not resolved to a user-defined function
	last := len(e.Args) - 1
	switch {
	case e.Name == "concat" && last == 0:
		call.Name, call.Args = "array_to_string", []ast.Expr{e.Args[0], &ast.Literal{Pos: e.Pos, Kind: ast.String}}
		return &call
	case e.Name == "concat_ws" && last == 1:
		call.Name, call.Args = "array_to_string", []ast.Expr{e.Args[1], e.Args[0]}
		return &call
	case strings.HasPrefix(e.Name, "json") && strings.Contains(e.Name, "_extract_path") && last == 1:
		kind, rest, _ := strings.Cut(e.Name, "_")
		op := "#>"
		if strings.HasSuffix(rest, "_text") {
			op = "#>>"
		}
		value := &ast.Cast{Pos: e.Pos, X: e.Args[0], Type: ast.TypeName{Pos: e.Pos, Name: kind}}
		return &ast.Binary{Pos: e.Pos, Op: BuiltinOperator(op), L: value, R: e.Args[1]}
	}
	switch e.Name {
	case "format", "json_build_array", "json_build_object", "jsonb_build_array", "jsonb_build_object", "num_nulls", "num_nonnulls",
		"int4multirange", "int8multirange", "nummultirange", "datemultirange", "tsmultirange", "tstzmultirange":
		list, ok := e.Args[last].(*ast.Array)
		nested := ok && slices.ContainsFunc(list.Elems, func(x ast.Expr) bool { _, inner := x.(*ast.Array); return inner })
		if ok && !nested && len(list.Elems) > 0 && len(list.Elems) <= maxVariadicElements {
			call.Args = slices.Concat(e.Args[:last], list.Elems)
			return &call
		}
	}
	return nil
}

// functionStyleCast recognizes a cast of a string literal that is written as a function call, such as date('2024-02-29'). It
// returns nil for other calls. The literal is parsed as that type even if a function of the same name exists.
func functionStyleCast(e *ast.Call) *ast.Cast {
	if len(e.Args) != 1 || e.Schema != "" || e.Name == "char" {
		return nil
	}
	if l, ok := e.Args[0].(*ast.Literal); !ok || l.Kind != ast.String {
		return nil
	}
	if _, err := datum.ByName(e.Name, nil); err != nil {
		return nil
	}
	return &ast.Cast{Pos: e.Pos, X: e.Args[0], Type: ast.TypeName{Pos: e.Pos, Name: e.Name}}
}

// rejectAggregateSyntax returns an error if e uses syntax that only aggregates accept: *, DISTINCT, ORDER BY or
// FILTER.
func rejectAggregateSyntax(e *ast.Call) error {
	what := ""
	switch {
	case e.Star:
		if _, err := expr.ResolveFunction(e.Name, nil); err != nil {
			return resolve.At(err, e)
		}
		what = e.Name + "(*)"
	case e.Distinct:
		what = "DISTINCT"
	case len(e.OrderBy) > 0:
		what = "ORDER BY"
	case e.Filter != nil:
		what = "FILTER"
	default:
		return nil
	}
	return pgerror.New(pgerror.WrongObjectType, "%s specified, but %s is not an aggregate function", what, e.Name).At(e.Position())
}

// valueFunction binds an SQL value function that is written without parentheses, such as current_date.
func valueFunction(e *ast.Value) (expr.Expr, error) {
	name := e.Name
	switch name {
	case "current_role", "user":
		name = "current_user"
	case "current_catalog":
		name = "current_database"
	}
	x, err := expr.NewFunction(name)
	if err != nil {
		return nil, resolve.At(err, e)
	}
	if e.Precision >= 0 {
		x, err = expr.NewCast(x, x.Type().WithMod(int32(min(e.Precision, 6))))
	}
	return x, resolve.At(err, e)
}

// cast binds CAST(x AS type).
func (b *ExprBinder) cast(e *ast.Cast, p *ClauseContext) (expr.Expr, error) {
	t, domain, err := b.Names.TypeOrDomain(e.Type)
	if err != nil {
		return nil, err
	}
	x, err := b.castOperand(e.X, t, p)
	if err != nil {
		return nil, err
	}
	if domain != nil {
		expr.MarkDomainParam(x)
	}
	if x, err = b.ancestorRow(x, t); err != nil {
		return nil, err
	}
	if x, err = castTo(x, t, e, e.X); err != nil {
		return nil, err
	}
	if domain == nil {
		b.Columns.NoteDomain(x, checked.Domain{}) // x may be the operand itself
		return x, nil
	}
	b.Columns.NoteDomain(x, b.castOperandDomain(e.X).Or(checked.OfColumn(domain)))
	if p.KeepsDomains && len(domain.Checks) == 0 {
		return domain.Cast(x)
	}
	return b.applyDomainChecks(x, domain)
}

// castOperand binds the operand of a cast. As in PostgreSQL, the elements of ARRAY[...]::type[] are cast
// individually, so literals are parsed directly as the element type.
func (b *ExprBinder) castOperand(e ast.Expr, t datum.Type, p *ClauseContext) (expr.Expr, error) {
	a, ok := e.(*ast.Array)
	elem, isArray := t.Elem()
	if !ok || !isArray || len(a.Elems) == 0 {
		return b.ExprAs(e, t, expr.Explicit, p)
	}
	list := make([]expr.Expr, len(a.Elems))
	for i, x := range a.Elems {
		want, err := t, error(nil)
		if _, row := x.(*ast.Row); row {
			want = elem
		}
		if list[i], err = b.castOperand(x, want, p); err != nil {
			return nil, err
		}
		if _, inner := x.(*ast.Array); inner || list[i].Type().IsArray() {
			elem = t // nested arrays form a multidimensional array
		}
	}
	for i, x := range list {
		var err error
		if list[i], err = castTo(x, elem, a.Elems[i], a.Elems[i]); err == nil {
			err = b.Budget.Interrupted()
		}
		if err != nil {
			return nil, err
		}
	}
	x, err := expr.NewArrayOf(b.Ctx, t, list...)
	return x, resolve.At(err, a)
}

// castTo casts x, the bound form of operand, to type t. n is the cast's syntax node, used for error positions.
func castTo(x expr.Expr, t datum.Type, n, operand ast.Expr) (expr.Expr, error) {
	if !expr.CanCoerce(x.Type(), t, expr.Explicit) {
		return nil, pgerror.New(pgerror.CannotCoerce, "cannot cast type %s to %s", x.Type().WithMod(-1), t.WithMod(-1)).At(n.Position())
	}
	x, err := expr.NewCast(x, t)
	return x, resolve.WithErrorPosition(err, n, []ast.Expr{operand})
}

// applyDomainChecks wraps x in an expression that enforces the domain's constraints. It calls no function of the
// domain if x has it already.
func (b *ExprBinder) applyDomainChecks(x expr.Expr, domain *catalog.ColumnDomain) (expr.Expr, error) {
	result := checked.OfColumn(domain)
	domain = b.checkedDomain(x).Remaining(domain)
	if err := b.Budget.ReserveMemory(resolve.ChecksBytes(domain.Checks)); err != nil {
		return nil, err
	}
	if err := b.UseCalls(catalog.CheckRoutines(domain.Checks)); err != nil {
		return nil, err
	}
	x, err := domain.WithChecks(x)
	if err != nil {
		return nil, err
	}
	b.Columns.NoteDomain(x, result)
	return x, nil
}

// declaredDomain returns the domain of e, which the bound expression does not retain. It
// returns nil if e has no domain. e must already have been bound successfully.
func (b *ExprBinder) declaredDomain(e ast.Expr, p *ClauseContext) *catalog.ColumnDomain {
	known := b.Columns.Domains.common(e)
	if d := b.Config.Catalog.Definitions.Get(known.OID); d != nil {
		return b.Names.UseDomain(d, known.Array)
	}
	switch e := e.(type) { // the domains of columns are not followed in all contexts
	case *ast.Cast:
		_, domain, _ := b.Names.TypeOrDomain(e.Type)
		return domain
	case *ast.ColumnRef:
		if e.Star {
			return nil
		}
		found, _, err := b.Columns.findColumn(p.Scope, e)
		if c := b.Config.Catalog.ColumnOf(found.table, int(found.Attr)); err == nil && c != nil {
			return b.Names.ColumnDomain(c)
		}
	}
	return nil
}

// withSequenceClass returns the arguments of a call. In a view or row security policy, it casts the literal in
// nextval('s') and related functions to regclass. Otherwise the name would be resolved in the search path of
// whichever session runs the query.
func (b *ExprBinder) withSequenceClass(e *ast.Call, p *ClauseContext) []ast.Expr {
	if b.Names.Stored == nil && p.Sequences == nil || !expr.TakesSequence(e.Name) || len(e.Args) == 0 {
		return e.Args
	}
	l, ok := e.Args[0].(*ast.Literal)
	if !ok || l.Kind != ast.String {
		return e.Args
	}
	if p.Sequences != nil {
		*p.Sequences = append(*p.Sequences, l)
		return e.Args
	}
	class := &ast.Cast{Pos: l.Pos, X: l, Type: ast.TypeName{Pos: l.Pos, Schema: "pg_catalog", Name: "regclass"}}
	return append([]ast.Expr{class}, e.Args[1:]...)
}
