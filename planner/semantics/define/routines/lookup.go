package routines

import (
	"cmp"
	"slices"
	"strings"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/internal/sql/extension/bundled"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/internal/sql/privilege"
	"github.com/ssmr/ssmr/planner/semantics/define/core"
	"github.com/ssmr/ssmr/planner/semantics/resolve"
	"github.com/ssmr/ssmr/planner/syntax/ast"
)

// visibleOverloads returns the routines or operators that a possibly qualified name can refer to. An overload hides
// one with the same signature later in the search path. As in PostgreSQL, the temporary schema must be named.
func visibleOverloads(b *core.Binder, schema, name string, space catalog.NameKind) (list []*catalog.Definition, err error) {
	snap := b.Config.Catalog
	path := slices.DeleteFunc(slices.Clone(b.Names.SearchPath()), snap.TemporarySchema)
	if schema != "" {
		found := b.Names.LookupSchema(schema)
		if found == nil {
			return nil, resolve.UndefinedSchemaError(schema)
		}
		path = []object.OID{found.ID}
	}
	seen := make(map[string]bool)
	for _, id := range path {
		for _, d := range snap.Overloads(catalog.QualifiedName{Schema: id, Name: name, Space: space}) {
			if !seen[d.Name] {
				seen[d.Name], list = true, append(list, d)
			}
		}
	}
	return list, nil
}

// ExistingRoutine looks up the routine that a DDL statement names.
func ExistingRoutine(b *core.Binder, kind ast.RoutineKind, n ast.RoutineName) (*catalog.Definition, error) {
	if n.Name.Catalog != "" {
		if err := b.Names.CheckDatabase(n.Name.Catalog, n.Name.String(), n.Name); err != nil {
			return nil, err
		}
	}
	var types []catalog.TypeRef
	hasModes := false
	for _, a := range n.Args {
		if hasModes = hasModes || a.Mode != ""; a.Mode == "out" {
			continue
		}
		t, err := signatureType(b, a.Type)
		if err != nil {
			return nil, err
		}
		types = append(types, t)
	}
	found, err := visibleOverloads(b, n.Name.Schema, n.Name.Name, catalog.RoutineNames)
	if err != nil {
		return nil, err
	}
	found = slices.DeleteFunc(found, func(d *catalog.Definition) bool {
		r := d.Routine
		if !n.HasArgs {
			return !HasKind(r, kind)
		}
		// Without modes, the list may include the output arguments of a procedure, as in the SQL standard.
		listsAll := !hasModes && (kind == ast.ProcedureKind || kind == ast.AnyRoutine) && HasKind(r, kind) &&
			slices.EqualFunc(r.Args, types, func(a catalog.RoutineArg, t catalog.TypeRef) bool { return sameType(a.Type, t) })
		return !listsAll && !slices.EqualFunc(r.InputTypes(), types, sameType)
	})
	if len(found) == 1 && HasKind(found[0].Routine, kind) {
		return found[0], nil
	}
	return nil, errRoutineLookup(b, kind, n, types, len(found))
}

func sameType(a, b catalog.TypeRef) bool { return a.Declared().Is(b.Declared()) }

// HasKind reports whether a statement may refer to r by the given keyword. An aggregate is also a function.
func HasKind(r *catalog.Routine, kind ast.RoutineKind) bool {
	return kind == ast.AnyRoutine || string(kind) == r.Kind.String() || kind == ast.FunctionKind && r.Kind == catalog.AggregateRoutine
}

// errRoutineLookup explains why the name of a routine did not identify one. A single match has the wrong kind.
func errRoutineLookup(b *core.Binder, kind ast.RoutineKind, n ast.RoutineName, types []catalog.TypeRef, matches int) error {
	name := resolve.QualifiedName(n.Name)
	signature := name + "(" + typeNames(b, types...) + ")"
	isBuiltin := slices.ContainsFunc(builtinFunctions(n.Name.Schema, n.Name.Name), func(f supportFunction) bool {
		return !n.HasArgs || slices.EqualFunc(f.args, types, sameType)
	})
	switch {
	case matches > 1 && n.HasArgs:
		return pgerror.New(pgerror.AmbiguousFunction, "%s name %q is not unique", kind, name)
	case matches > 1:
		return pgerror.New(pgerror.AmbiguousFunction, "%s name %q is not unique", kind, name).
			WithHint("Specify the argument list to select the %s unambiguously.", kind)
	case matches == 1 && kind == ast.AggregateKind:
		return pgerror.New(pgerror.WrongObjectType, "function %s is not an aggregate", signature)
	case matches == 1:
		return pgerror.New(pgerror.WrongObjectType, "%s is not a %s", signature, kind)
	case isBuiltin && kind != ast.ProcedureKind:
		return pgerror.NotSupported("changing the built-in function %s", name)
	case kind == ast.AnyRoutine:
		kind = ast.FunctionKind
	case kind == ast.AggregateKind && len(types) == 0:
		signature = name + "(*)"
	}
	if !n.HasArgs {
		return pgerror.New(pgerror.UndefinedFunction, "could not find a %s named %q", kind, name)
	}
	return pgerror.New(pgerror.UndefinedFunction, "%s %s does not exist", kind, signature)
}

// keywordTypes lists the types that are usually written as keywords, which PostgreSQL's grammar qualifies.
var keywordTypes = []string{"int2", "int4", "int8", "float4", "float8", "bool", "numeric", "varchar", "bpchar", "bit", "time", "timestamp", "interval"}

// writtenSignature returns the name and the argument types of a routine as PostgreSQL prints them without a lookup.
func writtenSignature(n ast.RoutineName) string {
	var types []string
	for _, a := range n.Args {
		t := a.Type
		if t.Schema == "" && slices.Contains(keywordTypes, t.Name) {
			t.Schema = "pg_catalog"
		}
		if t.Bounds != nil {
			t.Name += "[]"
		}
		if a.Mode != "out" {
			types = append(types, ast.TableName{Schema: t.Schema, Name: t.Name}.String())
		}
	}
	return resolve.QualifiedName(n.Name) + "(" + strings.Join(types, ",") + ")"
}

// supportFunction is a built-in or user-defined function that may implement an aggregate or an operator.
type supportFunction struct {
	catalog.FunctionRef
	args             []catalog.TypeRef
	result           catalog.TypeRef
	strict, givesSet bool
}

// builtinFunctions returns the built-in functions that a possibly qualified name can refer to.
func builtinFunctions(schema, name string) (list []supportFunction) {
	if schema != "" && schema != "pg_catalog" && bundled.OfFunction(name) == "" || expr.IsInternal(name) {
		return nil
	}
	for _, s := range expr.Signatures() {
		if s.Kind != expr.FunctionSignature || s.Name != name {
			continue
		}
		f := supportFunction{FunctionRef: catalog.FunctionRef{Builtin: name, BuiltinOID: s.ID}, result: catalog.TypeRef{Type: s.Result}, strict: s.Strict}
		for _, t := range s.Args {
			f.args = append(f.args, catalog.TypeRef{Type: t})
		}
		list = append(list, f)
	}
	return list
}

// supportFunctionFor finds the function that an attribute of an aggregate or an operator names, and resolves its
// result type. It prefers a function that has exactly the given argument types. Unless exact is set, it also accepts
// one that takes them without a conversion.
func supportFunctionFor(b *core.Binder, a *ast.Attribute, exact bool, args ...catalog.TypeRef) (supportFunction, error) {
	name, err := attributeName(a)
	if err != nil {
		return supportFunction{}, err
	}
	defined, err := visibleOverloads(b, name.Schema, name.Name, catalog.RoutineNames)
	if err != nil {
		return supportFunction{}, err
	}
	candidates := builtinFunctions(name.Schema, name.Name)
	for _, d := range defined {
		if r := d.Routine; r.Kind == catalog.FunctionRoutine {
			candidates = append(candidates, supportFunction{catalog.FunctionRef{OID: d.OID}, r.InputTypes(), r.Returns, r.Strict, r.ReturnsSet})
		}
	}
	at := slices.IndexFunc(candidates, func(f supportFunction) bool { return slices.EqualFunc(f.args, args, sameType) })
	for i := 0; at < 0 && !exact && i < len(candidates); i++ {
		if candidates[i].instantiate(args) {
			at = i
		}
	}
	if at < 0 {
		return supportFunction{}, pgerror.New(pgerror.UndefinedFunction, "function %s(%s) does not exist", name.String(), typeNames(b, args...))
	}
	f := candidates[at]
	if f.givesSet {
		return f, pgerror.New(pgerror.DatatypeMismatch, "function %s(%s) returns a set", name.String(), typeNames(b, args...))
	}
	if f.OID != 0 {
		b.Privileges.Require(catalog.RequiredPrivilege{OID: f.OID, Class: catalog.RoutineClass, Rights: privilege.Execute})
	}
	return f, nil
}

// instantiate reports whether f takes arguments of the given types, which may be polymorphic themselves, without a
// conversion. If so, it resolves a polymorphic result.
func (f *supportFunction) instantiate(args []catalog.TypeRef) bool {
	if len(args) != len(f.args) {
		return false
	}
	elements := make(map[datum.Type]datum.Type) // by polymorphic family
	for i, declared := range f.args {
		actual, family := args[i].Type.WithMod(-1), catalog.PolymorphicFamily(declared.Type)
		if family.OID == 0 {
			if !sameType(declared, args[i]) && declared.Type != catalog.AnyType && (declared.Domain != 0 || !isBinaryCoercible(actual, declared.Type)) {
				return false
			}
			continue
		}
		if isPolymorphicArray(declared.Type) {
			if actual = elementType(actual); actual.OID == 0 {
				return false
			}
		}
		if catalog.IsPolymorphicRange(declared.Type) {
			subtype := cmp.Or(actual.RangeType().Subtype, catalog.AnyElement)
			if rangeType(declared.Type, subtype) != actual {
				return false
			}
			actual = subtype
		}
		if known, ok := elements[family]; ok && known != actual {
			return false
		}
		elements[family] = actual
	}
	if element, ok := elements[catalog.PolymorphicFamily(f.result.Type)]; ok {
		if isPolymorphicArray(f.result.Type) {
			element = arrayType(element)
		} else if catalog.IsPolymorphicRange(f.result.Type) {
			element = rangeType(f.result.Type, element)
		}
		f.result = catalog.TypeRef{Type: element}
	}
	return f.result.Type.OID != 0
}

func isBinaryCoercible(from, to datum.Type) bool {
	return from.Is(to) || from.Is(datum.Varchar) && to.Is(datum.Text)
}

// elementType returns the element type of a possibly polymorphic array type, or the zero Type.
func elementType(t datum.Type) datum.Type {
	if isPolymorphicArray(t) {
		return catalog.PolymorphicFamily(t)
	}
	element, _ := t.Elem()
	return element
}

// arrayType is the inverse of elementType.
func arrayType(t datum.Type) datum.Type {
	switch catalog.PolymorphicFamily(t) {
	case catalog.AnyElement:
		return catalog.AnyArray
	case catalog.AnyCompatible:
		return catalog.AnyCompatibleArray
	}
	array, _ := t.Array()
	return array
}

// rangeType returns the type that anyrange or anymultirange stands for, given a subtype that may be polymorphic itself.
func rangeType(polymorphic, subtype datum.Type) datum.Type {
	return expr.Signature{Result: polymorphic}.With(subtype).Result
}
