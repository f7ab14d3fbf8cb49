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

// What extensions have is in pg_catalog, whether somebody has created them or not. Tools and dumps name it by the
// schema that the extension was created in, so it is found there, too.

// installed reports whether an extension was created in a schema.
func (b *Binder) installed(extension string, schema object.OID) bool {
	d := b.Config.Catalog.Definition(catalog.Name{Schema: schema, Name: extension, Space: catalog.ExtensionNames})
	if d != nil {
		b.definitions = append(b.definitions, d.Ref())
	}
	return d != nil
}

// extensionView finds a view of an extension in a schema of users; nil if there is none.
func (b *Binder) extensionView(n catalog.Name) *plan.VirtualTable {
	if !strings.HasPrefix(n.Name, catalog.StatementsExtension) || !b.installed(catalog.StatementsExtension, n.Schema) {
		return nil
	}
	return pgcatalog.Lookup("pg_catalog", n.Name)
}

// hasFunction reports whether the schema that a call names, if any, is one to find its function in.
func (b *Binder) hasFunction(e *ast.Call) bool {
	if strings.HasPrefix(e.Name, "_pg_") {
		return e.Schema == "information_schema"
	}
	if e.Schema == "" || e.Schema == "pg_catalog" {
		return true
	}
	extension, schema := expr.ExtensionOf(e.Name), b.LookupSchema(e.Schema)
	return extension != "" && schema != nil && b.installed(extension, schema.ID)
}

// hasOperators reports whether an extension that has operators was created in a schema.
func (b *Binder) hasOperators(name string) bool {
	schema := b.SchemaNamed(name)
	return schema != nil && (b.installed("citext", schema.ID) || b.installed("pg_trgm", schema.ID))
}

// statementsFunction is the relation that pg_stat_statements(showtext) returns; nil unless that is a constant.
func statementsFunction(call *ast.Call) *plan.VirtualTable {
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
