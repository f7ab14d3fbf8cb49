package routines

import (
	"cmp"
	"math"
	"slices"
	"strings"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/internal/sql/privilege"
	"github.com/ssmr/ssmr/planner/plans/plan"
	"github.com/ssmr/ssmr/planner/semantics/define/core"
	"github.com/ssmr/ssmr/planner/semantics/define/depend"
	"github.com/ssmr/ssmr/planner/semantics/define/drop"
	"github.com/ssmr/ssmr/planner/semantics/define/tables"
	"github.com/ssmr/ssmr/planner/semantics/resolve"
	"github.com/ssmr/ssmr/planner/syntax/ast"
)

// The SQLSTATEs that only the definitions of routines and operators use.
const (
	invalidFunctionDefinition = "42P13"
	DuplicateFunction         = "42723"
)

func errInvalidFunction(format string, args ...any) *pgerror.Error {
	return pgerror.New(invalidFunctionDefinition, format, args...)
}

// routineSchema returns the schema for a new routine or operator, after the checks that all of them need.
func routineSchema(b *core.Binder, name ast.TableName) (object.OID, error) {
	schema, err := b.CreationSchema(name)
	if err != nil {
		return 0, resolve.WithoutPosition(err)
	}
	b.Privileges.RequireSchema(schema, privilege.Create)
	return schema, nil
}

// Create binds CREATE FUNCTION and CREATE PROCEDURE.
func Create(b *core.Binder, s *ast.CreateRoutine) (*plan.Plan, error) {
	tag := "CREATE " + strings.ToUpper(string(s.Kind))
	schema, err := routineSchema(b, s.Name)
	if err != nil {
		return nil, err
	}
	r := &catalog.Routine{Name: s.Name.Name, Kind: catalog.FunctionRoutine, Volatility: catalog.VolatileRoutine}
	if s.Kind == ast.ProcedureKind {
		r.Kind = catalog.ProcedureRoutine
	}
	r.ReturnsSet = s.ReturnsSet
	err = setRoutineOptions(b, r, &s.Options)
	if err == nil {
		err = setLanguage(r, s)
	}
	if err == nil {
		err = setArguments(b, r, s.Args)
	}
	if err == nil {
		err = setResult(b, r, s.Returns)
	}
	if err == nil {
		err = cmp.Or(setBody(r, s), checkPseudoTypes(b, r))
	}
	if err != nil {
		return nil, b.Privileges.ErrorOr(err)
	}
	d, err := routineDefinition(b, schema, r, s.Replace)
	if err == nil && s.Body != nil {
		err = bindStandardBody(b, d, s.Body)
	}
	if err == nil {
		err = checkBody(b, *d)
	}
	if err != nil {
		return nil, b.Privileges.ErrorOr(err)
	}
	return storeDefinition(b, tag, d), nil
}

// checkBody validates the body of a new routine. The body may call the routine itself.
func checkBody(b *core.Binder, d catalog.Definition) error {
	if b.Config.CheckRoutine == nil {
		return nil
	}
	d.OID = cmp.Or(d.OID, math.MaxInt32) // a new routine has no OID yet
	snap := *b.Config.Catalog
	snap.PutDefinition(&d)
	return b.Config.CheckRoutine(b.Context, &snap, &d)
}

// storeDefinition returns the plan that creates or replaces d.
func storeDefinition(b *core.Binder, tag string, d *catalog.Definition) *plan.Plan {
	return &plan.Plan{Tag: tag, Root: &plan.ChangeDefinitions{Change: catalog.DefinitionChange{Set: []catalog.Definition{*d}, Owner: b.Config.Role}}}
}

func setLanguage(r *catalog.Routine, s *ast.CreateRoutine) error {
	switch r.Language = s.Language; {
	case s.Language == "" && s.Body == nil:
		return errInvalidFunction("no language specified")
	case s.Language == "":
		r.Language = "sql"
	case s.Language != "sql" && s.Language != "plpgsql":
		return pgerror.NotSupported("language %q", s.Language).WithHint("Write the %s in SQL or PL/pgSQL.", r.Kind)
	}
	return nil
}

func setBody(r *catalog.Routine, s *ast.CreateRoutine) error {
	switch standard := s.Body != nil; {
	case !standard && s.Source == nil:
		return errInvalidFunction("no function body specified")
	case standard && s.Source != nil:
		return errInvalidFunction("duplicate function body specified")
	case standard && r.Language != "sql":
		return errInvalidFunction("inline SQL function body only valid for language SQL")
	case standard && slices.ContainsFunc(r.InputTypes(), func(t catalog.TypeRef) bool { return catalog.IsPolymorphic(t.Type) }):
		return errInvalidFunction("SQL function with unquoted function body cannot have polymorphic arguments")
	case standard: // see bindStandardBody
	case len(s.Source) > 1:
		return errInvalidFunction("only one AS item needed for language %q", r.Language)
	default:
		r.Source = s.Source[0]
	}
	return nil
}

// setRoutineOptions applies the attributes of CREATE FUNCTION or ALTER FUNCTION.
func setRoutineOptions(b *core.Binder, r *catalog.Routine, o *ast.RoutineOptions) error {
	switch {
	case r.Kind == catalog.ProcedureRoutine && o.FunctionOnly != 0:
		return errInvalidFunction("invalid attribute in procedure definition").At(o.FunctionOnly.Position())
	case o.Cost != nil && *o.Cost <= 0:
		return pgerror.New(pgerror.InvalidParameterValue, "COST must be positive")
	case o.Rows != nil && *o.Rows <= 0:
		return pgerror.New(pgerror.InvalidParameterValue, "ROWS must be positive")
	case o.Rows != nil && !r.ReturnsSet:
		return pgerror.New(pgerror.InvalidParameterValue, "ROWS is not applicable when function does not return a set")
	case o.Leakproof != nil && *o.Leakproof && !b.Actor().Superuser:
		return pgerror.New(pgerror.InsufficientPrivilege, "only superuser can define a leakproof function")
	}
	if o.Volatility != "" {
		r.Volatility = catalog.RoutineVolatility(o.Volatility[:1])
	}
	r.Strict, r.SecurityDefiner = *cmp.Or(o.Strict, &r.Strict), *cmp.Or(o.SecurityDefiner, &r.SecurityDefiner)
	r.Leakproof, r.Cost, r.Rows = *cmp.Or(o.Leakproof, &r.Leakproof), *cmp.Or(o.Cost, &r.Cost), *cmp.Or(o.Rows, &r.Rows)
	for i := range o.Settings {
		if err := setRoutineSetting(b, r, &o.Settings[i]); err != nil {
			return err
		}
	}
	return setParallel(r, o.Parallel)
}

func setParallel(r *catalog.Routine, level string) error {
	switch level {
	case "":
	case "safe", "restricted":
		r.Parallel = level
	case "unsafe":
		r.Parallel = ""
	default:
		return pgerror.New(pgerror.SyntaxError, `parameter "parallel" must be SAFE, RESTRICTED, or UNSAFE`)
	}
	return nil
}

// setRoutineSetting applies a SET or RESET clause.
func setRoutineSetting(b *core.Binder, r *catalog.Routine, s *ast.RoutineSetting) error {
	removes := s.Values == nil && !s.FromCurrent
	if removes && s.Name == "all" {
		r.Settings = nil
		return nil
	}
	name, value, err := b.Config.ParseSetting(&s.Set)
	if err != nil {
		return err
	}
	if s.FromCurrent {
		var known bool
		if value, known = b.Config.Session.Setting(name); !known {
			return pgerror.New(pgerror.UndefinedObject, "unrecognized configuration parameter %q", name)
		}
	}
	r.Settings = slices.Clone(r.Settings)
	switch at := slices.IndexFunc(r.Settings, func(have string) bool { return strings.HasPrefix(have, name+"=") }); {
	case at >= 0 && removes:
		r.Settings = slices.Delete(r.Settings, at, at+1)
	case at >= 0:
		r.Settings[at] = name + "=" + value
	case !removes:
		r.Settings = append(r.Settings, name+"="+value)
	}
	return nil
}

// routineDefinition returns the definition that stores r. It replaces the routine with the same signature, if there
// is one and the statement has OR REPLACE.
func routineDefinition(b *core.Binder, schema object.OID, r *catalog.Routine, replace bool) (*catalog.Definition, error) {
	if err := checkRoutineSize(r); err != nil {
		return nil, err
	}
	r.Dependencies = depend.DependencyOIDs(b, depend.UsedByRoutine(b, r))
	d := &catalog.Definition{Class: catalog.RoutineClass, Schema: schema, Name: r.Signature(), Routine: r}
	old := b.Config.Catalog.Definition(d.FullName())
	hidden := old == nil && hiddenByExtension(b, d)
	switch {
	case hidden && replace:
		return nil, pgerror.New(pgerror.InsufficientPrivilege, "must be owner of function %s", r.Name)
	case old == nil && !hidden:
		return d, nil
	case !replace:
		return nil, pgerror.New(DuplicateFunction, "function %q already exists with same argument types", r.Name)
	}
	b.Privileges.RequireOwnership(old.OID, old.Class)
	d.OID, d.Version = old.OID, old.Version
	if was := old.Routine.Kind; was != r.Kind {
		kind := "a " + was.String()
		if was == catalog.AggregateRoutine {
			kind = "an aggregate function"
		}
		return nil, pgerror.New(pgerror.WrongObjectType, "cannot change routine kind").WithDetail("%q is %s.", r.Name, kind)
	}
	if err := checkReplacement(old.Routine, r); err != nil {
		return nil, err.WithHint("Use DROP %s %s first.", strings.ToUpper(r.Kind.String()), b.CatalogNames().SignatureOf(old))
	}
	return d, nil
}

// checkReplacement rejects a change that would invalidate the stored calls of a routine.
func checkReplacement(old, r *catalog.Routine) *pgerror.Error {
	if old.Returns != r.Returns || old.ReturnsSet != r.ReturnsSet {
		if r.Kind == catalog.ProcedureRoutine {
			return errInvalidFunction("cannot change whether a procedure has output parameters")
		}
		return errInvalidFunction("cannot change return type of existing function")
	}
	sameColumn := func(a, b catalog.RoutineArg) bool { return a.Name == b.Name && a.Type == b.Type }
	if r.Returns.Type.Is(datum.Record) && !slices.EqualFunc(argsWith(old, catalog.ArgMode.IsOutput), argsWith(r, catalog.ArgMode.IsOutput), sameColumn) {
		return errInvalidFunction("cannot change return type of existing function").WithDetail("Row type defined by OUT parameters is different.")
	}
	inputs := argsWith(r, catalog.ArgMode.IsInput)
	for i, was := range argsWith(old, catalog.ArgMode.IsInput) {
		if was.Name != "" && was.Name != inputs[i].Name {
			return errInvalidFunction("cannot change name of input parameter %q", was.Name)
		}
		if was.Default != "" && inputs[i].Default == "" {
			return errInvalidFunction("cannot remove parameter defaults from existing function")
		}
	}
	return nil
}

// argsWith returns the arguments whose mode satisfies wanted.
func argsWith(r *catalog.Routine, wanted func(catalog.ArgMode) bool) []catalog.RoutineArg {
	return slices.DeleteFunc(slices.Clone(r.Args), func(a catalog.RoutineArg) bool { return !wanted(a.Mode) })
}

func checkRoutineSize(r *catalog.Routine) error {
	if size := r.Size(); size > tables.MaxDefinitionBytes {
		return pgerror.New(pgerror.ProgramLimitExceeded, "definition of %s %q is too large (%d bytes, maximum %d)", r.Kind, r.Name, size, tables.MaxDefinitionBytes)
	}
	return nil
}

// Alter binds ALTER FUNCTION, PROCEDURE, AGGREGATE and ROUTINE.
func Alter(b *core.Binder, s *ast.AlterRoutine) (*plan.Plan, error) {
	old, err := ExistingRoutine(b, s.Kind, s.Routine)
	if err != nil {
		return nil, err
	}
	b.Privileges.RequireOwnership(old.OID, old.Class)
	tag, next, r := "ALTER "+strings.ToUpper(string(s.Kind)), *old, *old.Routine
	next.Routine = &r
	switch {
	case s.Rename != nil:
		r.Name = s.Rename.Name
		next.Name = r.Signature()
	case s.Schema != nil || s.Owner != nil:
	case r.Kind == catalog.AggregateRoutine:
		err = errIsAggregate(s.Routine.Name)
	default:
		err = setRoutineOptions(b, &r, &s.Options)
	}
	if err != nil {
		return nil, b.Privileges.ErrorOr(err)
	}
	return alterOverload(b, tag, &next, s.AlterObject)
}

func errIsAggregate(name ast.TableName) *pgerror.Error {
	return pgerror.New(pgerror.WrongObjectType, "%q is an aggregate function", resolve.QualifiedName(name))
}

// alterOverload completes ALTER for a routine or an operator. The caller has already applied a new name to d.
func alterOverload(b *core.Binder, tag string, d *catalog.Definition, a ast.AlterObject) (*plan.Plan, error) {
	if a.Owner != nil {
		change, err := b.ChangeOwnerInSchema(d.Schema, d.OID, d.Class, *a.Owner)
		return &plan.Plan{Tag: tag, Root: change}, err
	}
	if a.Schema != nil {
		schema, err := b.SetSchemaTarget(d.Class.String(), catalog.QualifiedName{Schema: d.Schema, Name: d.SQLName()}, a.Schema.Name)
		if err != nil {
			return nil, err
		}
		d.Schema = schema.ID
	}
	if a.Schema != nil || a.Rename != nil {
		b.Privileges.RequireSchema(d.Schema, privilege.Create)
	}
	other := b.Config.Catalog.Definition(d.FullName())
	if other != nil && (other.OID != d.OID || a.Rename != nil) || other == nil && hiddenByExtension(b, d) {
		name := d.SQLName()
		if d.Routine != nil {
			name += "(" + typeNames(b, d.Routine.InputTypes()...) + ")"
		}
		return nil, b.Privileges.ErrorOr(pgerror.New(DuplicateFunction, "%s %s already exists in schema %q", d.Class, name, b.Names.SchemaName(d.Schema)))
	}
	return storeDefinition(b, tag, d), nil
}

// Drop binds DROP FUNCTION, PROCEDURE, AGGREGATE and ROUTINE.
func Drop(b *core.Binder, s *ast.DropRoutine) (*plan.Plan, error) {
	d := drop.Builder{Binder: b}
	for _, n := range s.Routines {
		if err := b.Budget.Interrupted(); err != nil {
			return nil, err
		}
		x, err := ExistingRoutine(b, s.Kind, n)
		switch {
		case err != nil && s.IfExists && d.SkipMissing(err, string(s.Kind)+" "+writtenSignature(n)):
			continue
		case err != nil:
			return nil, err
		case s.Kind == ast.FunctionKind && x.Routine.Kind == catalog.AggregateRoutine:
			return nil, errIsAggregate(n.Name).WithHint("Use DROP AGGREGATE to drop aggregate functions.")
		}
		b.Privileges.Require(catalog.RequiredPrivilege{OID: x.OID, Class: x.Class, Owner: true, OwningSchema: x.Schema})
		d.AddDefinition(x)
	}
	return d.Plan("DROP "+strings.ToUpper(string(s.Kind)), s.Cascade)
}
