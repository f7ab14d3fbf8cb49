package routines

import (
	"cmp"
	"slices"
	"strings"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/planner/plans/plan"
	"github.com/ssmr/ssmr/planner/semantics/define/core"
	"github.com/ssmr/ssmr/planner/syntax/ast"
)

// attributes indexes the attributes of an aggregate or an operator by name. Like PostgreSQL, it only warns about a name
// that is not among the known ones.
func attributes(b *core.Binder, of string, list []ast.Attribute, known ...string) map[string]*ast.Attribute {
	byName := make(map[string]*ast.Attribute)
	for i := range list {
		if name := list[i].Name; slices.Contains(known, name) {
			byName[name] = &list[i]
		} else {
			notice(b, pgerror.SyntaxError, "%s attribute %q not recognized", of, name)
		}
	}
	return byName
}

// attributeName returns the value of an attribute as a possibly qualified name.
func attributeName(a *ast.Attribute) (ast.TableName, error) {
	switch {
	case a.Type != nil:
		return ast.TableName{Schema: a.Type.Schema, Name: a.Type.Name}, nil
	case a.Operator != nil:
		return ast.TableName{Schema: a.Operator.Schema, Name: a.Operator.Name}, nil
	case a.Text != nil:
		return ast.TableName{Name: *a.Text}, nil
	}
	return ast.TableName{}, pgerror.New(pgerror.SyntaxError, "%s requires a parameter", a.Name)
}

// attributeType returns the value of an attribute as a type. It returns the zero value if a is nil.
func attributeType(b *core.Binder, a *ast.Attribute) (catalog.TypeRef, error) {
	if a == nil {
		return catalog.TypeRef{}, nil
	}
	if a.Type != nil {
		return signatureType(b, *a.Type)
	}
	name, err := attributeName(a)
	if err != nil {
		return catalog.TypeRef{}, err
	}
	return signatureType(b, ast.RoutineType{TypeName: ast.TypeName{Name: name.Name}})
}

// attributeFlag returns the value of a Boolean attribute, which is false if a is nil and true if it has no value.
func attributeFlag(a *ast.Attribute) (bool, error) {
	if a == nil {
		return false, nil
	}
	switch value, _ := attributeName(a); strings.ToLower(value.Name) {
	case "", "true", "on", "1":
		return true, nil
	case "false", "off", "0":
		return false, nil
	}
	return false, pgerror.New(pgerror.SyntaxError, "%s requires a Boolean value", a.Name)
}

// unsupportedAggregateAttributes lists the attributes of moving, hypothetical-set and serialized aggregates.
var unsupportedAggregateAttributes = []string{
	"serialfunc", "deserialfunc", "hypothetical", "msfunc", "minvfunc", "mstype", "msspace", "mfinalfunc", "mfinalfunc_extra", "mfinalfunc_modify", "minitcond",
}

// CreateAggregate binds CREATE AGGREGATE.
func CreateAggregate(b *core.Binder, s *ast.CreateAggregate) (*plan.Plan, error) {
	const tag = "CREATE AGGREGATE"
	schema, err := routineSchema(b, s.Name)
	if err != nil {
		return nil, err
	}
	for _, a := range s.Attributes {
		if slices.Contains(unsupportedAggregateAttributes, a.Name) {
			return nil, pgerror.NotSupported("the aggregate attribute %s", strings.ToUpper(a.Name)).At(a.Position())
		}
	}
	given := attributes(b, "aggregate", s.Attributes, "basetype", "sfunc", "stype", "initcond", "finalfunc", "finalfunc_extra", "combinefunc", "parallel",
		"sspace", "sortop", "finalfunc_modify") // the last three only guide optimizations that ssmr does not have
	r := &catalog.Routine{Name: s.Name.Name, Kind: catalog.AggregateRoutine, Volatility: catalog.ImmutableRoutine, Aggregate: &catalog.Aggregate{}}
	switch {
	case given["stype"] == nil:
		err = errInvalidFunction("aggregate stype must be specified")
	case given["sfunc"] == nil:
		err = errInvalidFunction("aggregate sfunc must be specified")
	default:
		err = setAggregateArguments(b, r, s, given["basetype"])
	}
	if err == nil {
		err = setAggregateState(b, r, given)
	}
	if err == nil {
		err = setAggregateResult(b, r, given)
	}
	if a := given["parallel"]; err == nil && a != nil {
		level, missing := attributeName(a)
		err = cmp.Or(missing, setParallel(r, level.Name))
	}
	if err != nil {
		return nil, b.Privileges.ErrorOr(err)
	}
	d, err := routineDefinition(b, schema, r, s.Replace)
	if err != nil {
		return nil, b.Privileges.ErrorOr(err)
	}
	return storeDefinition(b, tag, d), nil
}

func setAggregateArguments(b *core.Binder, r *catalog.Routine, s *ast.CreateAggregate, base *ast.Attribute) error {
	switch {
	case !s.OldSyntax && base != nil:
		return errInvalidFunction("basetype is redundant with aggregate input type specification")
	case !s.OldSyntax:
		return setArguments(b, r, s.Args)
	case base == nil:
		return errInvalidFunction("aggregate input type must be specified")
	}
	if name, _ := attributeName(base); strings.EqualFold(name.Name, "any") {
		return nil
	}
	t, err := attributeType(b, base)
	r.Args = []catalog.RoutineArg{{Type: t, Mode: catalog.InArg}}
	return err
}

// setAggregateState binds the state type, the initial state and the functions that compute new states.
func setAggregateState(b *core.Binder, r *catalog.Routine, given map[string]*ast.Attribute) (err error) {
	a, inputs := r.Aggregate, r.InputTypes()
	if a.State, err = attributeType(b, given["stype"]); err != nil {
		return err
	}
	polymorphic := catalog.IsPolymorphic(a.State.Type)
	if !polymorphic && (a.State.Type.IsPseudo() || catalog.PseudoTypeName(a.State.Type) != "") {
		return errInvalidFunction("aggregate transition data type cannot be %s", typeNames(b, a.State))
	}
	if initial := given["initcond"]; initial != nil {
		value, err := attributeName(initial)
		if err == nil && !polymorphic {
			_, err = expr.ReadLiteral(value.Name, a.State.Type, b.Config.Format)
		}
		if err != nil {
			return err
		}
		a.Initial = &value.Name
	}
	if err := checkDeducible(r, a.State.Type, "transition"); err != nil {
		return err
	}
	f, err := stateFunction(b, "transition", given["sfunc"], append([]catalog.TypeRef{a.State}, inputs...))
	if err != nil {
		return err
	}
	if a.Transition = f.FunctionRef; f.strict && a.Initial == nil && (len(inputs) == 0 || !isBinaryCoercible(inputs[0].Type, a.State.Type)) {
		return errInvalidFunction("must not omit initial value when transition function is strict and transition type is not compatible with input type")
	}
	if combine := given["combinefunc"]; combine != nil {
		f, err = stateFunction(b, "combine", combine, []catalog.TypeRef{a.State, a.State})
		a.Combine = f.FunctionRef
	}
	return err
}

// stateFunction finds a function that must return the type of its first argument.
func stateFunction(b *core.Binder, role string, a *ast.Attribute, args []catalog.TypeRef) (supportFunction, error) {
	f, err := supportFunctionFor(b, a, false, args...)
	if err == nil && !sameType(f.result, args[0]) {
		name, _ := attributeName(a)
		err = pgerror.New(pgerror.DatatypeMismatch, "return type of %s function %s is not %s", role, name.String(), typeNames(b, args[0]))
	}
	return f, err
}

// setAggregateResult binds the final function, if there is one, and determines the result type.
func setAggregateResult(b *core.Binder, r *catalog.Routine, given map[string]*ast.Attribute) (err error) {
	a := r.Aggregate
	if r.Returns = a.State; given["finalfunc"] == nil {
		return nil
	}
	if a.FinalExtra, err = attributeFlag(given["finalfunc_extra"]); err != nil {
		return err
	}
	args := []catalog.TypeRef{a.State}
	if a.FinalExtra {
		args = append(args, r.InputTypes()...)
	}
	f, err := supportFunctionFor(b, given["finalfunc"], false, args...)
	if err != nil {
		return err
	}
	if a.FinalExtra && f.strict {
		return errInvalidFunction("final function with extra arguments must not be declared STRICT")
	}
	a.Final, r.Returns = f.FunctionRef, f.result
	return checkDeducible(r, r.Returns.Type, "result")
}
