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
	"github.com/ssmr/ssmr/planner/semantics/resolve"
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
	for _, d := range r.VisibleOverloads(e.Schema, e.Name, catalog.RoutineNames) {
		if m, ok := matchRoutine(d, e, withOutputs); ok {
			list = append(list, m)
		}
	}
	return list
}

// chooseRoutine resolves a call among matches and the built-in functions. It returns an index into matches, or one
// of expr.BuiltinCandidate, expr.NoCandidate and expr.AmbiguousCandidates.
func (b *ExprBinder) chooseRoutine(e *ast.Call, args []expr.Expr, matches []routineMatch, p *ClauseContext) int {
	candidates := make([]expr.UserCandidate, len(matches))
	for i := range matches {
		m, c := &matches[i], &candidates[i]
		c.Args, c.Rank = m.declaredTypes(), b.Names.RankOfSchema(m.def.Schema)
		if bundled.OfFunction(e.Name) != "" && !b.Names.MayReplaceExtensionFunction(m.def) {
			c.Rank += resolve.HiddenRank
		}
		if m.collects {
			c.Rank += resolve.VariadicRank
		}
		for n, at := range m.positions {
			if len(matches) > 1 && !b.hasDomain(e.Args[n], m.params[at].Type.Domain, p) {
				c.Rank += resolve.DomainRank
			}
		}
	}
	types, rank := resolve.TypesOf(args), b.Names.BuiltinRank(e)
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
	if !exact && SetReturning(e) && resolve.IsPositional(e) {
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
