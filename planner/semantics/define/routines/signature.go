package routines

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/planner/plans/plan"
	"github.com/ssmr/ssmr/planner/semantics/bind"
	"github.com/ssmr/ssmr/planner/semantics/define/core"
	"github.com/ssmr/ssmr/planner/semantics/define/tables"
	"github.com/ssmr/ssmr/planner/semantics/resolve"
	"github.com/ssmr/ssmr/planner/syntax/ast"
)

// typeNames returns a comma-separated list of type names for a message.
func typeNames(b *core.Binder, types ...catalog.TypeRef) string {
	source, names := b.CatalogNames(), make([]string, len(types))
	for i, t := range types {
		names[i] = source.NameOf(datum.RegType, t.Declared().OID)
	}
	return strings.Join(names, ", ")
}

// unsupportedPseudoTypes lists the pseudo-types of PostgreSQL that a signature cannot have.
var unsupportedPseudoTypes = []string{
	"event_trigger", "internal", "cstring", "anycompatiblerange", "anycompatiblemultirange", "language_handler", "fdw_handler",
}

// signatureType resolves a type in the signature of a routine or an operator. Type modifiers are discarded.
func signatureType(b *core.Binder, n ast.RoutineType) (catalog.TypeRef, error) {
	if n.Table != nil {
		return referencedType(b, n)
	}
	if (n.Schema == "" || n.Schema == "pg_catalog") && n.Bounds == nil {
		if t, ok := catalog.PseudoType(n.Name); ok {
			return catalog.TypeRef{Type: t}, nil
		}
		if slices.Contains(unsupportedPseudoTypes, n.Name) {
			return catalog.TypeRef{}, pgerror.NotSupported("type %s", n.Name)
		}
	}
	t, domain, err := b.Names.TypeOrDomain(n.TypeName)
	return core.NewTypeRef(t, domain), resolve.WithoutPosition(err)
}

// referencedType resolves table.column%TYPE, in which the table may be a composite type.
func referencedType(b *core.Binder, n ast.RoutineType) (catalog.TypeRef, error) {
	found, err := b.Names.Lookup(*n.Table)
	if t := tables.CompositeAsTable(b, *n.Table); err != nil && t != nil {
		found.Table = t
	} else if err != nil {
		return catalog.TypeRef{}, resolve.WithoutPosition(err)
	}
	if found.Table == nil {
		return catalog.TypeRef{}, pgerror.NotSupported("%%TYPE of a system relation or a sequence")
	}
	i, err := bind.ColumnByName(found.Table, ast.Ident{Name: n.Name})
	if err != nil {
		return catalog.TypeRef{}, err
	}
	t := core.NewTypeRef(found.Table.Columns[i].Type, found.Table.Columns[i].Domain)
	notice(b, pgerror.SuccessfulCompletion, "type reference %s.%s%%TYPE converted to %s", n.Table.String(), n.Name, typeNames(b, t))
	return t, nil
}

// notice sends a message to the client before the statement runs.
func notice(b *core.Binder, code, format string, args ...any) {
	if b.Config.Notice != nil {
		b.Config.Notice(plan.Notice{Code: code, Message: fmt.Sprintf(format, args...)})
	}
}

var argModes = map[string]catalog.ArgMode{
	"": catalog.InArg, "in": catalog.InArg, "out": catalog.OutArg, "inout": catalog.InOutArg, "variadic": catalog.VariadicArg, "table": catalog.TableArg,
}

// setArguments binds the arguments of a new routine.
func setArguments(b *core.Binder, r *catalog.Routine, args []ast.RoutineArg) error {
	if len(args) > 2*catalog.MaxRoutineArgs {
		return errTooManyArguments()
	}
	for _, arg := range args {
		t, err := signatureType(b, arg.Type)
		if e := pgerror.As(err); e != nil && e.Code == pgerror.UndefinedObject {
			return pgerror.New(e.Code, "%s", strings.ReplaceAll(e.Message, `"`, "")) // as in PostgreSQL
		} else if err != nil {
			return err
		}
		b.RequireTypeUsage(t)
		a := catalog.RoutineArg{Name: arg.Name, Type: t, Mode: argModes[arg.Mode], Default: arg.DefaultText}
		if err := checkNextArgument(r, a); err != nil {
			return err
		}
		if arg.Default != nil {
			if a.DefaultExpr, err = argumentDefault(b, arg.Default, t); err != nil {
				return err
			}
		}
		r.Args = append(r.Args, a)
	}
	if len(r.InputTypes()) > catalog.MaxRoutineArgs {
		return errTooManyArguments()
	}
	return nil
}

func errTooManyArguments() error {
	return pgerror.New("54023", "functions cannot have more than %d arguments", catalog.MaxRoutineArgs)
}

// checkNextArgument checks that a may follow the arguments that r already has.
func checkNextArgument(r *catalog.Routine, a catalog.RoutineArg) error {
	afterVariadic := slices.ContainsFunc(r.Args, func(o catalog.RoutineArg) bool { return o.Mode == catalog.VariadicArg })
	afterDefault := slices.ContainsFunc(r.Args, func(o catalog.RoutineArg) bool { return o.Default != "" })
	clashes := func(o catalog.RoutineArg) bool { // a pure input may have the name of a pure output
		return o.Name == a.Name && (o.Mode.IsInput() && a.Mode.IsInput() || o.Mode.IsOutput() && a.Mode.IsOutput())
	}
	switch t, procedure := a.Type.Type, r.Kind == catalog.ProcedureRoutine; {
	case afterVariadic && a.Mode.IsInput():
		return errInvalidFunction("VARIADIC parameter must be the last input parameter")
	case afterVariadic && procedure:
		return errInvalidFunction("VARIADIC parameter must be the last parameter")
	case a.Mode == catalog.VariadicArg && !t.IsArray() && !isPolymorphicArray(t) && t != catalog.AnyType:
		return errInvalidFunction("VARIADIC parameter must be an array")
	case a.Name != "" && slices.ContainsFunc(r.Args, clashes):
		return errInvalidFunction("parameter name %q used more than once", a.Name)
	case a.Default != "" && !a.Mode.IsInput():
		return errInvalidFunction("only input parameters can have default values")
	case a.Default == "" && afterDefault && a.Mode.IsInput():
		return errInvalidFunction("input parameters after one with a default value must also have defaults")
	case a.Default == "" && afterDefault && procedure:
		return errInvalidFunction("procedure OUT parameters cannot appear after one with a default value")
	}
	return nil
}

func isPolymorphicArray(t datum.Type) bool {
	return t == catalog.AnyArray || t == catalog.AnyCompatibleArray
}

// argumentDefault binds and encodes the default of an argument.
func argumentDefault(b *core.Binder, e ast.Expr, t catalog.TypeRef) ([]byte, error) {
	x, err := b.Exprs.Expr(e, &bind.ClauseContext{Name: "DEFAULT expressions", KeepsDomains: true, Sequences: &b.NamedSequences,
		NoSubqueries: pgerror.New(pgerror.FeatureNotSupported, "cannot use subquery in DEFAULT expression"),
		NoParams:     pgerror.New(pgerror.UndefinedParameter, "there is no parameter in a DEFAULT expression")})
	if err == nil {
		x, _, err = tables.ResolveSequenceOIDs(b, x)
	}
	switch {
	case err != nil:
		return nil, err
	case catalog.PseudoTypeName(t.Type) != "":
	case !expr.CanCoerce(x.Type(), t.Type, expr.Assignment):
		return nil, pgerror.New(pgerror.DatatypeMismatch, "argument of DEFAULT must be type %s, not type %s", typeNames(b, t), x.Type().WithMod(-1)).At(e.Position())
	default:
		if x, err = tables.CoerceDefault(b, x, t.Type.WithMod(-1)); err != nil {
			return nil, resolve.At(err, e)
		}
	}
	return bind.EncodeStoredExpr(x)
}

// setResult determines the result type from the output arguments and the RETURNS clause, which may be nil.
func setResult(b *core.Binder, r *catalog.Routine, declared *ast.RoutineType) (err error) {
	outputs := argsWith(r, catalog.ArgMode.IsOutput)
	switch procedure := r.Kind == catalog.ProcedureRoutine; {
	case len(outputs) == 1 && !procedure:
		r.Returns = outputs[0].Type
	case len(outputs) > 0:
		r.Returns.Type = datum.Record
	case procedure:
		r.Returns.Type = datum.Void
	case declared == nil:
		return errInvalidFunction("function result type must be specified")
	}
	if declared != nil {
		required := r.Returns
		if r.Returns, err = signatureType(b, *declared); err != nil {
			return err
		}
		b.RequireTypeUsage(r.Returns)
		if len(outputs) > 0 && r.Returns != required {
			return errInvalidFunction("function result type must be %s because of OUT parameters", typeNames(b, required))
		}
	}
	err = checkDeducible(r, r.Returns.Type, "result")
	for _, a := range outputs {
		err = cmp.Or(err, checkDeducible(r, a.Type.Type, "result"))
	}
	return err
}

// checkDeducible rejects a polymorphic type that no input argument of r determines.
func checkDeducible(r *catalog.Routine, t datum.Type, what string) error {
	family := catalog.PolymorphicFamily(t)
	determines := func(in catalog.TypeRef) bool {
		return catalog.PolymorphicFamily(in.Type) == family && (catalog.IsPolymorphicRange(in.Type) || !catalog.IsPolymorphicRange(t))
	}
	if family.OID == 0 || slices.ContainsFunc(r.InputTypes(), determines) {
		return nil
	}
	needed := "anyelement, anyarray, anynonarray, anyenum, anyrange, or anymultirange"
	if family == catalog.AnyCompatible {
		needed = "anycompatible, anycompatiblearray, anycompatiblenonarray, anycompatiblerange, or anycompatiblemultirange"
	} else if catalog.IsPolymorphicRange(t) {
		needed = "anyrange or anymultirange"
	}
	return errInvalidFunction("cannot determine %s data type", what).
		WithDetail("A result of type %s requires at least one input of type %s.", catalog.PseudoTypeName(t), needed)
}

// checkPseudoTypes rejects the pseudo-types that the routine's language cannot handle.
func checkPseudoTypes(b *core.Binder, r *catalog.Routine) error {
	sql, result := r.Language == "sql", r.Returns.Type
	if result == catalog.AnyType || result == datum.Unknown || sql && result == catalog.TriggerType {
		if sql {
			return errInvalidFunction("SQL functions cannot return type %s", typeNames(b, r.Returns))
		}
		return pgerror.New(pgerror.FeatureNotSupported, "PL/pgSQL functions cannot return type %s", typeNames(b, r.Returns))
	}
	for _, a := range r.Args {
		switch t := a.Type.Type; {
		case t != catalog.AnyType && t != catalog.TriggerType && !t.IsPseudo():
		case sql && a.Mode.IsInput():
			return errInvalidFunction("SQL functions cannot have arguments of type %s", typeNames(b, a.Type))
		case !sql && t != datum.Record:
			return pgerror.New(pgerror.FeatureNotSupported, "PL/pgSQL functions cannot accept type %s", typeNames(b, a.Type))
		}
	}
	return nil
}
