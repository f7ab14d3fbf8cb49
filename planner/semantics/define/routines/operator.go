package routines

import (
	"cmp"
	"slices"
	"strings"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/planner/plans/plan"
	"github.com/ssmr/ssmr/planner/semantics/define/core"
	"github.com/ssmr/ssmr/planner/semantics/define/depend"
	"github.com/ssmr/ssmr/planner/semantics/define/drop"
	"github.com/ssmr/ssmr/planner/syntax/ast"
)

// CreateOperator binds CREATE OPERATOR.
func CreateOperator(b *core.Binder, s *ast.CreateOperator) (*plan.Plan, error) {
	const tag = "CREATE OPERATOR"
	schema, err := routineSchema(b, ast.TableName{Pos: s.Name.Pos, Schema: s.Name.Schema, Name: s.Name.Name})
	if err != nil {
		return nil, err
	}
	given := attributes(b, "operator", s.Attributes, "leftarg", "rightarg", "function", "procedure", "commutator", "negator", "restrict", "join", "hashes", "merges")
	o := &catalog.Operator{Name: s.Name.Name}
	if err = setOperatorFunction(b, o, given); err == nil {
		err = setOperatorHints(b, o, schema, given)
	}
	if err != nil {
		return nil, b.Privileges.ErrorOr(err)
	}
	if hidesBuiltinOperator(o) {
		return nil, b.Privileges.ErrorOr(pgerror.NotSupported("operator %s for a domain whose base type has that operator", o.Name).
			WithHint("Choose another name for the operator."))
	}
	o.Dependencies = depend.DependencyOIDs(b, slices.Concat(depend.TypeUses(b, o.Left.Declared()), depend.TypeUses(b, o.Right.Declared()), depend.TypeUses(b, o.Returns.Declared()), []depend.Use{{OID: o.Function.OID}}))
	d := &catalog.Definition{Class: catalog.OperatorClass, Schema: schema, Name: o.Signature(), Operator: o}
	if b.Config.Catalog.Definition(d.FullName()) != nil {
		return nil, b.Privileges.ErrorOr(pgerror.New(DuplicateFunction, "operator %s already exists", o.Name))
	}
	for _, related := range []catalog.Operator{{Name: o.Commutator, Left: o.Right, Right: o.Left}, {Name: o.Negator, Left: o.Left, Right: o.Right}} {
		name := catalog.QualifiedName{Schema: schema, Name: related.Signature(), Space: catalog.OperatorNames}
		if other := b.Config.Catalog.Definition(name); other != nil { // the link applies in both directions
			b.Privileges.RequireOwnership(other.OID, other.Class)
		}
	}
	return storeDefinition(b, tag, d), nil
}

// hidesBuiltinOperator reports whether o differs from a built-in operator only by its domains. Operators are resolved by the base
// types of their operands, so the built-in one would be called instead.
func hidesBuiltinOperator(o *catalog.Operator) bool {
	if o.Left.Domain == 0 && o.Right.Domain == 0 {
		return false
	}
	types := slices.DeleteFunc([]datum.Type{o.Left.Type, o.Right.Type}, func(t datum.Type) bool { return t.OID == 0 })
	return expr.ChooseOperator(o.Name, types, []expr.UserCandidate{{Args: types, Rank: 1}}, 0) == expr.BuiltinCandidate
}

// setOperatorFunction binds the operand types and the function of a new operator.
func setOperatorFunction(b *core.Binder, o *catalog.Operator, given map[string]*ast.Attribute) (err error) {
	function := cmp.Or(given["function"], given["procedure"])
	switch {
	case function == nil:
		return errInvalidFunction("operator function must be specified")
	case given["leftarg"] == nil && given["rightarg"] == nil:
		return errInvalidFunction("operator argument types must be specified")
	case given["rightarg"] == nil:
		return errInvalidFunction("operator right argument type must be specified").WithDetail("Postfix operators are not supported.")
	}
	if o.Left, err = attributeType(b, given["leftarg"]); err != nil {
		return err
	}
	if o.Right, err = attributeType(b, given["rightarg"]); err != nil {
		return err
	}
	args := []catalog.TypeRef{o.Left, o.Right}
	if given["leftarg"] == nil {
		args = args[1:]
	}
	f, err := supportFunctionFor(b, function, true, args...)
	o.Function, o.Returns = f.FunctionRef, f.result
	return err
}

// setOperatorHints records the attributes that describe an operator to PostgreSQL's optimizer.
func setOperatorHints(b *core.Binder, o *catalog.Operator, schema object.OID, given map[string]*ast.Attribute) error {
	var errs [6]error
	o.Commutator, errs[0] = relatedOperator(b, given["commutator"], schema)
	o.Negator, errs[1] = relatedOperator(b, given["negator"], schema)
	o.Restrict, errs[2] = estimator(b, given["restrict"])
	o.Join, errs[3] = estimator(b, given["join"])
	o.Merges, errs[4] = attributeFlag(given["merges"])
	o.Hashes, errs[5] = attributeFlag(given["hashes"])
	if err := cmp.Or(errs[:]...); err != nil {
		return err
	}
	for _, hint := range []struct {
		given, binary, boolean bool
		what                   string
	}{
		{o.Commutator != "", true, false, "have commutators"}, {o.Negator != "", false, true, "have negators"},
		{o.Restrict != 0, false, true, "have restriction selectivity"}, {o.Join != 0, true, true, "have join selectivity"},
		{o.Merges, true, true, "merge join"}, {o.Hashes, true, true, "hash"},
	} {
		switch {
		case hint.given && hint.binary && o.Left.Type.OID == 0:
			return errInvalidFunction("only binary operators can %s", hint.what)
		case hint.given && hint.boolean && o.Returns.Declared() != datum.Bool:
			return errInvalidFunction("only boolean operators can %s", hint.what)
		}
	}
	if o.Negator == o.Name {
		return errInvalidFunction("operator cannot be its own negator or sort operator")
	}
	return nil
}

// relatedOperator returns the name of a commutator or a negator, or "" if a is nil.
func relatedOperator(b *core.Binder, a *ast.Attribute, schema object.OID) (string, error) {
	if a == nil {
		return "", nil
	}
	name, err := attributeName(a)
	if found := b.Names.SchemaNamed(name.Schema); name.Schema != "" && (found == nil || found.ID != schema) {
		return "", pgerror.NotSupported("a %s in another schema", a.Name).At(a.Position())
	}
	return name.Name, err
}

// estimator returns the OID of one of PostgreSQL's selectivity estimators, or 0 if a is nil.
func estimator(b *core.Binder, a *ast.Attribute) (uint32, error) {
	if a == nil {
		return 0, nil
	}
	name, err := attributeName(a)
	if err != nil {
		return 0, err
	}
	oid, err := b.CatalogNames().UncheckedOIDOf(datum.RegProc, "pg_catalog."+name.Name)
	if err != nil || !strings.HasSuffix(name.Name, "sel") {
		return 0, pgerror.NotSupported("the selectivity estimator %s", name.String()).At(a.Position())
	}
	return oid, nil
}

// ExistingOperator looks up the user-defined operator that a DDL statement names.
func ExistingOperator(b *core.Binder, n ast.OperatorName) (*catalog.Definition, error) {
	if n.Right == nil {
		return nil, pgerror.New(pgerror.SyntaxError, "postfix operators are not supported")
	}
	var left catalog.TypeRef
	right, err := signatureType(b, ast.RoutineType{TypeName: *n.Right})
	if err == nil && n.Left != nil {
		left, err = signatureType(b, ast.RoutineType{TypeName: *n.Left})
	}
	if err != nil {
		return nil, err
	}
	found, err := visibleOverloads(b, n.Schema, n.Name, catalog.OperatorNames)
	if err != nil {
		return nil, err
	}
	for _, d := range found {
		if sameType(d.Operator.Left, left) && sameType(d.Operator.Right, right) {
			return d, nil
		}
	}
	text := operatorName(n) + " " + typeNames(b, right)
	if n.Left != nil {
		text = typeNames(b, left) + " " + text
	}
	return nil, pgerror.New(pgerror.UndefinedFunction, "operator does not exist: %s", text)
}

func operatorName(n ast.OperatorName) string {
	return ast.TableName{Schema: n.Schema, Name: n.Name}.String()
}

// AlterOperator binds ALTER OPERATOR.
func AlterOperator(b *core.Binder, s *ast.AlterOperator) (*plan.Plan, error) {
	old, err := ExistingOperator(b, s.Operator)
	if err != nil {
		return nil, err
	}
	b.Privileges.RequireOwnership(old.OID, old.Class)
	next := *old
	return alterOverload(b, "ALTER OPERATOR", &next, s.AlterObject)
}

// DropOperator binds DROP OPERATOR.
func DropOperator(b *core.Binder, s *ast.DropOperator) (*plan.Plan, error) {
	d := drop.Builder{Binder: b}
	for _, n := range s.Operators {
		if err := b.Budget.Interrupted(); err != nil {
			return nil, err
		}
		x, err := ExistingOperator(b, n)
		switch {
		case err != nil && s.IfExists && d.SkipMissing(err, "operator "+operatorName(n)):
			continue
		case err != nil:
			return nil, err
		}
		b.Privileges.Require(catalog.RequiredPrivilege{OID: x.OID, Class: x.Class, Owner: true, OwningSchema: x.Schema})
		d.AddDefinition(x)
	}
	return d.Plan("DROP OPERATOR", s.Cascade)
}
