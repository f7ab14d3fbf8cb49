package define

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/format"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/planner/plans/plan"
	"github.com/ssmr/ssmr/planner/semantics/bind"
	"github.com/ssmr/ssmr/planner/syntax/ast"
	"github.com/ssmr/ssmr/planner/sysviews/pgcatalog"
)

// catalogNames returns a source for the names of types, routines and operators in messages.
func (b *binder) catalogNames() *pgcatalog.Source {
	return &pgcatalog.Source{SnapshotIndex: pgcatalog.NewSnapshotIndex(b.Config.Catalog), Session: pgcatalog.Session{Path: b.Names.SearchPath()}}
}

// typeNames returns a comma-separated list of type names for a message.
func (b *binder) typeNames(types ...catalog.TypeRef) string {
	source, names := b.catalogNames(), make([]string, len(types))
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
func (b *binder) signatureType(n ast.RoutineType) (catalog.TypeRef, error) {
	if n.Table != nil {
		return b.referencedType(n)
	}
	if (n.Schema == "" || n.Schema == "pg_catalog") && n.Bounds == nil {
		if t, ok := catalog.PseudoType(n.Name); ok {
			if err := b.Config.Catalog.Cluster.Require(format.RangeTypes, "type %s", n.Name); err != nil && catalog.IsPolymorphicRange(t) {
				return catalog.TypeRef{}, err
			}
			return catalog.TypeRef{Type: t}, nil
		}
		if slices.Contains(unsupportedPseudoTypes, n.Name) {
			return catalog.TypeRef{}, pgerror.NotSupported("type %s", n.Name)
		}
	}
	t, domain, err := b.Names.TypeOrDomain(n.TypeName)
	return newTypeRef(t, domain), bind.WithoutPosition(err)
}

func newTypeRef(t datum.Type, domain *catalog.ColumnDomain) catalog.TypeRef {
	if domain == nil {
		return catalog.TypeRef{Type: t.WithMod(-1)}
	}
	return catalog.TypeRef{Type: t, Domain: domain.OID, DomainArray: domain.Array}
}

// referencedType resolves table.column%TYPE, in which the table may be a composite type.
func (b *binder) referencedType(n ast.RoutineType) (catalog.TypeRef, error) {
	found, err := b.Names.Lookup(*n.Table)
	if t := b.compositeAsTable(*n.Table); err != nil && t != nil {
		found.Table = t
	} else if err != nil {
		return catalog.TypeRef{}, bind.WithoutPosition(err)
	}
	if found.Table == nil {
		return catalog.TypeRef{}, pgerror.NotSupported("%%TYPE of a system relation or a sequence")
	}
	i, err := bind.ColumnByName(found.Table, ast.Ident{Name: n.Name})
	if err != nil {
		return catalog.TypeRef{}, err
	}
	t := newTypeRef(found.Table.Columns[i].Type, found.Table.Columns[i].Domain)
	b.notice(pgerror.SuccessfulCompletion, "type reference %s.%s%%TYPE converted to %s", n.Table.String(), n.Name, b.typeNames(t))
	return t, nil
}

// notice sends a message to the client before the statement runs.
func (b *binder) notice(code, format string, args ...any) {
	if b.Config.Notice != nil {
		b.Config.Notice(plan.Notice{Code: code, Message: fmt.Sprintf(format, args...)})
	}
}

var argModes = map[string]catalog.ArgMode{
	"": catalog.InArg, "in": catalog.InArg, "out": catalog.OutArg, "inout": catalog.InOutArg, "variadic": catalog.VariadicArg, "table": catalog.TableArg,
}

// setArguments binds the arguments of a new routine.
func (b *binder) setArguments(r *catalog.Routine, args []ast.RoutineArg) error {
	if len(args) > 2*catalog.MaxRoutineArgs {
		return errTooManyArguments()
	}
	for _, arg := range args {
		t, err := b.signatureType(arg.Type)
		if e := pgerror.As(err); e != nil && e.Code == pgerror.UndefinedObject {
			return pgerror.New(e.Code, "%s", strings.ReplaceAll(e.Message, `"`, "")) // as in PostgreSQL
		} else if err != nil {
			return err
		}
		b.requireTypeUsage(t)
		a := catalog.RoutineArg{Name: arg.Name, Type: t, Mode: argModes[arg.Mode], Default: arg.DefaultText}
		if err := checkNextArgument(r, a); err != nil {
			return err
		}
		if arg.Default != nil {
			if a.DefaultExpr, err = b.argumentDefault(arg.Default, t); err != nil {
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
func (b *binder) argumentDefault(e ast.Expr, t catalog.TypeRef) ([]byte, error) {
	x, err := b.Exprs.Expr(e, &bind.ClauseContext{Name: "DEFAULT expressions", KeepsDomains: true, Sequences: &b.namedSequences,
		NoSubqueries: pgerror.New(pgerror.FeatureNotSupported, "cannot use subquery in DEFAULT expression"),
		NoParams:     pgerror.New(pgerror.UndefinedParameter, "there is no parameter in a DEFAULT expression")})
	if err == nil {
		x, _, err = b.resolveSequenceOIDs(x)
	}
	switch {
	case err != nil:
		return nil, err
	case catalog.PseudoTypeName(t.Type) != "":
	case !expr.CanCoerce(x.Type(), t.Type, expr.Assignment):
		return nil, pgerror.New(pgerror.DatatypeMismatch, "argument of DEFAULT must be type %s, not type %s", b.typeNames(t), x.Type().WithMod(-1)).At(e.Position())
	default:
		if x, err = b.coerceDefault(x, t.Type.WithMod(-1)); err != nil {
			return nil, bind.At(err, e)
		}
	}
	return bind.EncodeStoredExpr(x)
}

// setResult determines the result type from the output arguments and the RETURNS clause, which may be nil.
func (b *binder) setResult(r *catalog.Routine, declared *ast.RoutineType) (err error) {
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
		if r.Returns, err = b.signatureType(*declared); err != nil {
			return err
		}
		b.requireTypeUsage(r.Returns)
		if len(outputs) > 0 && r.Returns != required {
			return errInvalidFunction("function result type must be %s because of OUT parameters", b.typeNames(required))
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
func (b *binder) checkPseudoTypes(r *catalog.Routine) error {
	sql, result := r.Language == "sql", r.Returns.Type
	if result == catalog.AnyType || result == datum.Unknown || sql && result == catalog.TriggerType {
		if sql {
			return errInvalidFunction("SQL functions cannot return type %s", b.typeNames(r.Returns))
		}
		return pgerror.New(pgerror.FeatureNotSupported, "PL/pgSQL functions cannot return type %s", b.typeNames(r.Returns))
	}
	for _, a := range r.Args {
		switch t := a.Type.Type; {
		case t != catalog.AnyType && t != catalog.TriggerType && !t.IsPseudo():
		case sql && a.Mode.IsInput():
			return errInvalidFunction("SQL functions cannot have arguments of type %s", b.typeNames(a.Type))
		case !sql && t != datum.Record:
			return pgerror.New(pgerror.FeatureNotSupported, "PL/pgSQL functions cannot accept type %s", b.typeNames(a.Type))
		}
	}
	return nil
}
