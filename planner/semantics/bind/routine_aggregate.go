package bind

import (
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/planner/semantics/checked"
	"github.com/ssmr/ssmr/planner/semantics/resolve"
	"github.com/ssmr/ssmr/planner/syntax/ast"
)

func (b *ExprBinder) aggregateOrWindow(e *ast.Call, p *ClauseContext) (expr.Expr, error) {
	if e.Over != nil {
		return b.overWindow(e, p)
	}
	return b.aggregate(e, p)
}

// aggregateMatches returns the user-defined aggregates that e may call.
func (r *Resolver) aggregateMatches(e *ast.Call) []routineMatch {
	return slices.DeleteFunc(r.routineMatches(r.Config.withoutVoidParams(e), false), func(m routineMatch) bool { return !m.isAggregate() })
}

// resolveAggregate resolves a call among the built-in and the user-defined aggregates.
func (b *ExprBinder) resolveAggregate(e *ast.Call, args []expr.Expr, order []expr.AggregateOrder, filter expr.Expr, p *ClauseContext) (*expr.Aggregate, error) {
	matches := b.Names.aggregateMatches(e)
	if len(matches) == 0 {
		return newAggregate(e, args, order, filter)
	}
	choice := b.chooseRoutine(e, args, matches, p)
	switch {
	case choice == expr.BuiltinCandidate:
		return newAggregate(e, args, order, filter)
	case choice < 0:
		return nil, unresolvedCallError("function", e, args, choice)
	case e.ArgNames != nil:
		return nil, pgerror.New(pgerror.FeatureNotSupported, "aggregates cannot use named arguments")
	case len(args) == 0 && !e.Star:
		return nil, pgerror.New(pgerror.WrongObjectType, "%s(*) must be used to call a parameterless aggregate function", e.Name)
	}
	m := &matches[choice]
	b.Names.Bindings().noteRoutine(e, m)
	call, err := b.routineCall(m, args)
	if err != nil {
		return nil, err
	}
	def, err := b.userAggregate(e, m, call.Args)
	if err != nil {
		return nil, err
	}
	return expr.NewUserAggregate(def, call.Args, filter, e.Distinct, order)
}

// userAggregate builds the expressions that compute an aggregate, and notes the domain of its call e.
func (b *ExprBinder) userAggregate(e *ast.Call, m *routineMatch, args []expr.Expr) (*expr.UserAggregate, error) {
	r := m.def.Routine
	var declared []datum.Type
	for _, t := range r.InputTypes() {
		declared = append(declared, t.Type)
	}
	types, err := expr.ActualTypes(resolve.TypesOf(args), declared, []datum.Type{r.Aggregate.State.Type})
	if err != nil {
		return nil, err
	}
	state := expr.NewColumn(0, types[0], "state")
	def := &expr.UserAggregate{OID: uint32(m.def.OID), Name: r.Name, Final: state}
	if text := r.Aggregate.Initial; text != nil {
		if def.Initial, err = datum.ParseText(*text, state.Typ, &b.format); err != nil {
			return nil, err
		}
	}
	step, final := []expr.Expr{state}, []expr.Expr{state}
	known := &b.Columns.Domains
	for i, arg := range args {
		input, extra := expr.NewColumn(1+i, arg.Type(), "input"), expr.NewConst(datum.Null, arg.Type())
		b.Columns.NoteDomain(input, known.OfConverted(arg))
		b.Columns.NoteDomain(extra, known.OfConverted(arg))
		step = append(step, input)
		if r.Aggregate.FinalExtra {
			final = append(final, extra)
		}
	}
	// Assume that the state keeps its initial domain. If a step may lose it, bind the step again without the domain.
	domain := b.stateDomain(r, args, def.Initial)
	for {
		b.Columns.NoteDomain(state, domain)
		if def.Step, def.Strict, err = b.supportCall(r.Aggregate.Transition, step); err != nil {
			return nil, err
		}
		next := b.supportDomain(r.Aggregate.Transition, def.Step)
		if def.Strict && def.Initial.IsNull() && len(args) > 0 { // the first input becomes the state
			next = next.Or(known.OfConverted(args[0]))
		}
		if domain.IsZero() || domain.Equal(next) {
			break
		}
		domain = checked.Domain{}
	}
	if r.Aggregate.Final != (catalog.FunctionRef{}) {
		def.Final, _, err = b.supportCall(r.Aggregate.Final, final)
		domain = b.supportDomain(r.Aggregate.Final, def.Final)
	}
	known.noteUserCall(e, domain)
	return def, err
}

// supportCall builds a call of a function that implements an aggregate or an operator, and reports whether that function
// is strict.
func (b *ExprBinder) supportCall(ref catalog.FunctionRef, args []expr.Expr) (x expr.Expr, strict bool, err error) {
	if ref.OID == 0 {
		x, err = expr.NewFunction(ref.Builtin, args...)
		call, ok := x.(*expr.Call)
		return x, err == nil && ok && call.Fn.Strict, err
	}
	d, err := b.routineByOID(ref.OID)
	if err != nil {
		return nil, false, err
	}
	m, ok := matchRoutine(d, &ast.Call{Args: make([]ast.Expr, len(args)), Variadic: true}, false)
	if !ok || d.Routine.ReturnsSet {
		return nil, false, pgerror.NotSupported("function %s as the implementation of an operator or aggregate", d.Routine.Name)
	}
	call, err := b.routineCall(&m, args)
	if err != nil {
		return nil, false, err
	}
	return b.inlineOrCall(d, call), d.Routine.Strict, nil
}
