package resolve

import (
	"slices"
	"strings"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/extension"
	"github.com/ssmr/ssmr/internal/sql/extension/bundled"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/planner/plans/plan"
	"github.com/ssmr/ssmr/planner/syntax/ast"
	"github.com/ssmr/ssmr/planner/sysviews/pgcatalog"
)

// The objects of extensions are built into pg_catalog, whether or not CREATE EXTENSION has been run. Tools and
// dumps qualify them with the schema in which the extension was created, so they are also found in that schema.

// extensionInstalled reports whether an extension was created in the given schema. The plan becomes invalid if that
// changes.
func (r *Resolver) extensionInstalled(name string, schema object.OID) bool {
	full := catalog.QualifiedName{Schema: schema, Name: name, Space: catalog.ExtensionNames}
	d := r.Env.Catalog.Definition(full)
	if d != nil {
		r.DependOnDefinition(d)
	} else if !slices.Contains(r.SearchPathMisses, full) {
		r.SearchPathMisses = append(r.SearchPathMisses, full)
	}
	return d != nil
}

// ExtensionOfFunction returns the extension that claims a function name in its schema, or "".
func ExtensionOfFunction(function string) string {
	if function == "uuid_generate_v7" { // PostgreSQL's uuid-ossp lacks it, so applications define their own
		return ""
	}
	return bundled.OfFunction(function)
}

// ExtensionSchemaOf returns the schema of the installed extension that has functions of the given name. The plan
// becomes invalid if the extension changes, or if it is created in the search path.
func (r *Resolver) ExtensionSchemaOf(function string) (schema object.OID, ok bool) {
	name := ExtensionOfFunction(function)
	if name == "" {
		return 0, false
	}
	for _, id := range r.SearchPath() {
		if r.extensionInstalled(name, id) {
			return id, true
		}
	}
	d := r.Env.Catalog.Extension(name)
	if d == nil {
		return 0, false
	}
	r.DependOnDefinition(d)
	return d.Schema, true
}

// RemovesAllAccents returns catalog.Definition.AllAccents. The plan becomes invalid if that changes.
func (r *Resolver) RemovesAllAccents() bool {
	_, installed := r.ExtensionSchemaOf("unaccent")
	return installed && r.Env.Catalog.Extension("unaccent").AllAccents
}

// MayReplaceExtensionFunction reports whether a routine hides an extension's function that has the same schema and
// signature. Only a superuser's routine does, because any other could capture the calls of more privileged roles.
func (r *Resolver) MayReplaceExtensionFunction(routine *catalog.Definition) bool {
	id, exists := r.Env.Catalog.OwnerOf(routine.OID, routine.Class)
	owner := r.Env.Catalog.RoleByID(id)
	return exists && owner != nil && owner.Superuser
}

// extensionView looks up an extension's view in a user schema. It returns nil if there is none.
func (r *Resolver) extensionView(n catalog.QualifiedName) *plan.VirtualTable {
	if !strings.HasPrefix(n.Name, catalog.StatementsExtension) || !r.extensionInstalled(catalog.StatementsExtension, n.Schema) {
		return nil
	}
	return pgcatalog.Lookup("pg_catalog", n.Name)
}

// HasFunction reports whether the schema qualifier of call e, or its absence, is valid for the called function.
// Built-in functions are in pg_catalog, and an extension's functions are also in the schema in which the extension
// was created. Functions whose names start with _pg_ must be qualified with information_schema; all others may be
// unqualified.
func (r *Resolver) HasFunction(e *ast.Call) bool {
	if strings.HasPrefix(e.Name, "_pg_") {
		return e.Schema == "information_schema"
	}
	if e.Schema == "" || e.Schema == "pg_catalog" || BuiltinName(e) != e.Name {
		return true
	}
	owner, schema := bundled.OfFunction(e.Name), r.LookupSchema(e.Schema)
	return owner != "" && schema != nil && r.extensionInstalled(owner, schema.ID)
}

// HasOperators reports whether an extension that defines operators was created in the named schema, on which it
// requires USAGE.
func (r *Resolver) HasOperators(name string) bool {
	schema := r.LookupSchema(name)
	return schema != nil && slices.ContainsFunc(bundled.All(), func(x *extension.Extension) bool {
		return x.HasOperators && r.extensionInstalled(x.Name, schema.ID)
	})
}

// CheckExtensionType rejects the result of a function if the extension of its type is not installed. Otherwise a table or a
// view could get a column of a type that its database lacks.
func (r *Resolver) CheckExtensionType(t datum.Type) error {
	if t.Extension() == "" || t.IsCIText() || r.Env.Catalog.Type(t) != nil {
		return nil
	}
	return pgerror.New(pgerror.UndefinedObject, "type %q does not exist", t.WithMod(-1).String()).
		WithHint("Run CREATE EXTENSION %s.", t.Extension())
}

// statStatementsTable returns the virtual table for pg_stat_statements(showtext), or nil if showtext is not a
// boolean literal.
func statStatementsTable(call *ast.Call) *plan.VirtualTable {
	if len(call.Args) != 1 {
		return nil
	}
	switch l, ok := call.Args[0].(*ast.Literal); {
	case !ok || l.Kind != ast.Bool:
		return nil
	case l.Text == "true":
		return pgcatalog.Lookup("pg_catalog", call.Name)
	}
	return pgcatalog.Lookup("pg_catalog", call.Name+"()")
}

// CatalogFunction returns the virtual system table that implements the function call e, or nil if there is none.
func (r *Resolver) CatalogFunction(e ast.Expr) *plan.VirtualTable {
	call, ok := e.(*ast.Call)
	switch {
	case !ok || !r.HasFunction(call):
		return nil
	case call.Name == catalog.StatementsExtension:
		return statStatementsTable(call)
	case len(call.Args) > 0:
		return nil
	}
	return pgcatalog.Lookup("pg_catalog", call.Name+"()")
}

// BuiltinName returns the name under which package expr knows a scalar function. That of ssmr's own includes the schema.
func BuiltinName(e *ast.Call) string {
	if e.Schema == plan.VirtualSchema && e.Name == "leader" {
		return e.Schema + "." + e.Name
	}
	return e.Name
}
