package bind

import (
	"slices"
	"strings"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/internal/sql/extension/bundled"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/planner/syntax/ast"
)

// routineMatch is a user-defined routine whose parameters fit the number and the names of a call's arguments.
type routineMatch struct {
	def       *catalog.Definition
	params    []catalog.RoutineArg // the parameters that the call can supply
	positions []int                // the index into params of each argument
	collects  bool                 // the trailing arguments become the array of a variadic parameter
}

// matchRoutine assigns the arguments of e to the parameters of d. withOutputs is true for CALL, which also supplies
// arguments for the output parameters.
func matchRoutine(d *catalog.Definition, e *ast.Call, withOutputs bool) (m routineMatch, ok bool) {
	m.def = d
	for _, a := range d.Routine.Args {
		if a.Mode.IsInput() || withOutputs {
			m.params = append(m.params, a)
		}
	}
	last := len(m.params) - 1
	if last >= 0 && m.params[last].Mode == catalog.VariadicArg && !e.Variadic {
		if e.ArgNames != nil {
			return m, false
		}
		m.collects = len(e.Args) > last
	}
	for i := range e.Args {
		at := i
		if e.ArgNames != nil && e.ArgNames[i] != "" {
			at = slices.IndexFunc(m.params, func(a catalog.RoutineArg) bool { return a.Name == e.ArgNames[i] })
		}
		if m.collects {
			at = min(at, last)
		} else if at < 0 || at > last || slices.Contains(m.positions, at) {
			return m, false
		}
		m.positions = append(m.positions, at)
	}
	for at, a := range m.params {
		if a.Default == "" && !slices.Contains(m.positions, at) {
			return m, false
		}
	}
	return m, true
}

// declaredTypes returns the declared type for each argument of the call.
func (m *routineMatch) declaredTypes() []datum.Type {
	types := make([]datum.Type, len(m.positions))
	for i, at := range m.positions {
		if types[i] = m.params[at].Type.Type; m.isCollected(at) {
			types[i] = expr.VariadicElement(types[i])
		}
	}
	return types
}

// isCollected reports whether the arguments for a parameter are the elements of its array.
func (m *routineMatch) isCollected(param int) bool { return m.collects && param == len(m.params)-1 }

func (m routineMatch) isAggregate() bool { return m.def.Routine.Kind == catalog.AggregateRoutine }

// routineMatches returns the user-defined routines that e may call, judging by everything but the argument types.
func (r *Resolver) routineMatches(e *ast.Call, withOutputs bool) (list []routineMatch) {
	if e.Special || e.WithinGroup {
		return nil
	}
	for _, d := range r.visibleOverloads(e.Schema, e.Name, catalog.RoutineNames) {
		if m, ok := matchRoutine(d, e, withOutputs); ok {
			list = append(list, m)
		}
	}
	return list
}

// visibleOverloads returns the user-defined routines or operators that a name may refer to.
func (r *Resolver) visibleOverloads(schema, name string, space catalog.NameKind) (list []*catalog.Definition) {
	if r.stored != nil && !r.stored.recording {
		return r.storedOverloads(schema, name, space)
	}
	if schema != "" {
		in := r.SchemaNamed(schema)
		if in == nil {
			return nil
		}
		if list = r.Overloads(catalog.QualifiedName{Schema: in.ID, Name: name, Space: space}); len(list) > 0 {
			r.LookupSchema(schema)
			r.schemas = append(r.schemas, catalog.SchemaRef{ID: in.ID, Version: in.Version})
		}
		return list
	}
	if r.qualifiedOnly {
		return nil
	}
	temp := r.config.Catalog.Schema(r.config.TempSchema)
	for _, id := range r.SearchPath() {
		if temp == nil || id != temp.ID { // as in PostgreSQL, so that a temporary function cannot capture a call
			list = append(list, r.Overloads(catalog.QualifiedName{Schema: id, Name: name, Space: space})...)
		}
	}
	return list
}

// RequireQualifiedOverloads makes unqualified names refer only to built-in functions and operators, until the returned
// function is called. It is for text that was printed from a bound expression.
func (r *Resolver) RequireQualifiedOverloads() (restore func()) {
	before := r.qualifiedOnly
	r.qualifiedOnly = true
	return func() { r.qualifiedOnly = before }
}

// storedOverloads is the variant of visibleOverloads for a view or a row security policy. Only the routines and operators
// that its text referred to when it was stored are visible, so a new overload cannot change its meaning. Their names
// are always qualified in such a text.
func (r *Resolver) storedOverloads(schema, name string, space catalog.NameKind) (list []*catalog.Definition) {
	for _, use := range r.stored.uses {
		d := r.config.Catalog.Definitions.Get(use.Routine)
		if d == nil || d.Class.Space() != space || d.SQLName() != name || slices.Contains(list, d) {
			continue
		}
		if schema == r.SchemaName(d.Schema) {
			r.dependOnDefinition(d)
			list = append(list, d)
		}
	}
	return list
}

// The rank of a candidate (see expr.UserCandidate) is determined first by the position of its schema in the search path,
// then by the number of arguments that do not have the declared domain, and then by whether it is variadic. Within its
// schema, an extension's function ranks after the routines that may replace it, and before all others.
const (
	variadicRank  = 1
	domainRank    = 2
	extensionRank = domainRank * (expr.MaxArgs + 1)
	hiddenRank    = extensionRank + 1
	schemaRank    = hiddenRank + extensionRank
)

func (r *Resolver) rankOfSchema(id object.OID) int {
	return schemaRank * max(slices.Index(r.SearchPath(), id), 0)
}

// builtinRank returns the rank of the built-in functions that e may call.
func (r *Resolver) builtinRank(e *ast.Call) int {
	switch {
	case !isPositional(e) || expr.IsInternal(e.Name) || !r.hasFunction(e):
		return expr.NoBuiltins
	case bundled.OfFunction(e.Name) != "":
		return r.rankOfExtension(e)
	}
	return r.rankOfSchema(catalog.CatalogSchema)
}

// rankOfExtension returns the rank of the extension's functions that e may call.
func (r *Resolver) rankOfExtension(e *ast.Call) int {
	last := schemaRank * len(r.SearchPath())
	if r.stored != nil && !r.stored.recording { // the routines that stored text names may be older than the extension
		return last
	}
	rank := last
	if schema, ok := r.ExtensionSchemaOf(e.Name); ok && (e.Schema != "" || slices.Contains(r.SearchPath(), schema)) {
		rank = r.rankOfSchema(schema) + extensionRank
	}
	if e.Name == "gen_random_uuid" && e.Schema == "" { // also exists in pg_catalog
		rank = min(rank, r.rankOfSchema(catalog.CatalogSchema))
	}
	return rank
}

func isPositional(e *ast.Call) bool { return e.ArgNames == nil && !e.Variadic }

// chooseRoutine resolves a call among matches and the built-in functions. It returns an index into matches, or one
// of expr.BuiltinCandidate, expr.NoCandidate and expr.AmbiguousCandidates.
func (b *ExprBinder) chooseRoutine(e *ast.Call, args []expr.Expr, matches []routineMatch, p *ClauseContext) int {
	candidates := make([]expr.UserCandidate, len(matches))
	for i := range matches {
		m, c := &matches[i], &candidates[i]
		c.Args, c.Rank = m.declaredTypes(), b.names.rankOfSchema(m.def.Schema)
		if bundled.OfFunction(e.Name) != "" && !b.names.MayReplaceExtensionFunction(m.def) {
			c.Rank += hiddenRank
		}
		if m.collects {
			c.Rank += variadicRank
		}
		for n, at := range m.positions {
			if len(matches) > 1 && !b.hasDomain(e.Args[n], m.params[at].Type.Domain, p) {
				c.Rank += domainRank
			}
		}
	}
	types, rank := typesOf(args), b.names.builtinRank(e)
	isExact := func(c expr.UserCandidate) bool { return slices.EqualFunc(types, c.Args, datum.Type.Is) }
	if rank != expr.NoBuiltins && expr.IsCastSyntax(e.Name, types) && !slices.ContainsFunc(candidates, isExact) {
		return expr.BuiltinCandidate
	}
	choice := expr.ChooseFunction(e.Name, types, candidates, rank)
	if choice < 0 {
		return choice
	}

	// ChooseFunction knows neither the set-returning functions nor the functions that implement casts.
	exact := isExact(candidates[choice])
	if !exact && setReturning(e) && isPositional(e) {
		return expr.BuiltinCandidate
	}
	builtinIsExact := rank != expr.NoBuiltins && (hasSeriesSignature(e.Name, types) || expr.IsCastFunction(e.Name, types))
	if builtinIsExact && (!exact || rank < candidates[choice].Rank) {
		return expr.BuiltinCandidate
	}
	return choice
}

// hasDomain reports whether a bound argument has the given domain, or has none if that is 0.
func (b *ExprBinder) hasDomain(e ast.Expr, domain object.OID, p *ClauseContext) bool {
	if d := b.declaredDomain(e, p); d != nil {
		return d.OID == domain
	}
	return domain == 0
}

// checkArgumentList rejects an argument list that no routine can accept.
func checkArgumentList(e *ast.Call) error {
	if len(e.Args) > expr.MaxArgs {
		return pgerror.New(pgerror.TooManyArguments, "cannot pass more than %d arguments to a function", expr.MaxArgs).At(e.Position())
	}
	for i, name := range e.ArgNames {
		switch {
		case name == "" && i > 0 && e.ArgNames[i-1] != "":
			return pgerror.New(pgerror.SyntaxError, "positional argument cannot follow named argument").At(e.Args[i].Position())
		case name != "" && slices.Contains(e.ArgNames[:i], name):
			return pgerror.New(pgerror.SyntaxError, "argument name \"%s\" used more than once", name).At(e.Args[i].Position())
		}
	}
	return nil
}

// callSignature formats a call for an error message, for example "f(integer, b => text)".
func callSignature(e *ast.Call, args []expr.Expr) string {
	parts := make([]string, len(args))
	for i, x := range args {
		if parts[i] = x.Type().WithMod(-1).String(); e.ArgNames != nil && e.ArgNames[i] != "" {
			parts[i] = e.ArgNames[i] + " => " + parts[i]
		}
	}
	return strings.TrimPrefix(e.Schema+"."+e.Name, ".") + "(" + strings.Join(parts, ", ") + ")"
}

// unresolvedCallError returns the error for expr.NoCandidate or expr.AmbiguousCandidates. kind is "function" or
// "procedure".
func unresolvedCallError(kind string, e *ast.Call, args []expr.Expr, choice int) error {
	if choice == expr.AmbiguousCandidates {
		return pgerror.New(pgerror.AmbiguousFunction, "%s %s is not unique", kind, callSignature(e, args)).
			WithHint("Could not choose a best candidate %s. You might need to add explicit type casts.", kind).At(e.Position())
	}
	return pgerror.New(pgerror.UndefinedFunction, "%s %s does not exist", kind, callSignature(e, args)).
		WithHint("No %s matches the given name and argument types. You might need to add explicit type casts.", kind).At(e.Position())
}
