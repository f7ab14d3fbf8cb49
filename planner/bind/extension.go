package bind

import (
	"strings"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/expr"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/planner/ast"
	"github.com/ssmr/ssmr/planner/pgcatalog"
	"github.com/ssmr/ssmr/planner/plan"
)

// The objects of extensions are built into pg_catalog, whether or not CREATE EXTENSION has been run. Tools and
// dumps qualify them with the schema in which the extension was created, so they are also found in that schema.

// extensionInstalled reports whether an extension was created in the given schema. If so, the plan depends on the
// extension.
func (b *Binder) extensionInstalled(extension string, schema object.OID) bool {
	d := b.Config.Catalog.Definition(catalog.QualifiedName{Schema: schema, Name: extension, Space: catalog.ExtensionNames})
	if d != nil {
		b.definitions = append(b.definitions, d.Ref())
	}
	return d != nil
}

// extensionView looks up an extension's view in a user schema. It returns nil if there is none.
func (b *Binder) extensionView(n catalog.QualifiedName) *plan.VirtualTable {
	if !strings.HasPrefix(n.Name, catalog.StatementsExtension) || !b.extensionInstalled(catalog.StatementsExtension, n.Schema) {
		return nil
	}
	return pgcatalog.Lookup("pg_catalog", n.Name)
}

// hasFunction reports whether the called function may be looked up under the call's schema qualifier, or without
// one if the call is unqualified.
func (b *Binder) hasFunction(e *ast.Call) bool {
	if strings.HasPrefix(e.Name, "_pg_") {
		return e.Schema == "information_schema"
	}
	if e.Schema == "" || e.Schema == "pg_catalog" {
		return true
	}
	extension, schema := expr.ExtensionOf(e.Name), b.LookupSchema(e.Schema)
	return extension != "" && schema != nil && b.extensionInstalled(extension, schema.ID)
}

// hasOperators reports whether an extension that defines operators was created in the named schema.
func (b *Binder) hasOperators(name string) bool {
	schema := b.SchemaNamed(name)
	return schema != nil && (b.extensionInstalled("citext", schema.ID) || b.extensionInstalled("pg_trgm", schema.ID))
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
