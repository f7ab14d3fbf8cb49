package pgcatalog

import (
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
)

// FunctionName implements catalog.NameFormatter and expr.ExtensionNames.
func (s *Source) FunctionName(name string) string {
	if name == "gen_random_uuid" { // also exists in pg_catalog
		return name
	}
	return s.extensionPrefix(expr.ExtensionOf(name)) + expr.QuoteIdent(name)
}

// OperatorName implements expr.ExtensionNames.
func (s *Source) OperatorName(extension, name string) string {
	if schema := s.extensionPrefix(extension); schema != "" {
		return "OPERATOR(" + schema + name + ")"
	}
	return name
}

// extensionPrefix returns the schema of an extension followed by a dot, or "" if that schema is in the search path.
// ssmr finds the objects of an extension without the prefix, but PostgreSQL needs it when it restores a dump.
func (s *Source) extensionPrefix(extension string) string {
	if extension != "" {
		if d := s.Extension(extension); d != nil && !slices.Contains(s.Path, d.Schema) {
			return expr.QuoteIdent(s.SchemaName(d.Schema)) + "."
		}
	}
	return ""
}

// operatorClassExtensions maps operator classes to the extensions that provide them.
var operatorClassExtensions = map[string]string{
	"gin_trgm_ops": "pg_trgm", "gist_trgm_ops": "pg_trgm", "citext_ops": "citext", "citext_pattern_ops": "citext",
}

// trigramClass is a row of pg_opclass that pg_trgm adds.
type trigramClass struct {
	oid          uint32
	name, method string
}

// trigramClasses returns the operator classes of pg_trgm and the extension, or nothing if it is not installed.
func (s *Source) trigramClasses() ([]trigramClass, *catalog.Definition) {
	if d := s.Extension("pg_trgm"); d != nil {
		return []trigramClass{{firstCustomFunctionOID, "gin_trgm_ops", "gin"}, {firstCustomFunctionOID + 1, "gist_trgm_ops", "gist"}}, d
	}
	return nil, nil
}

// keyClass returns the OID of the operator class of an index key.
func (s *Source) keyClass(method string, k *catalog.IndexKey) uint32 {
	classes, _ := s.trigramClasses()
	for _, c := range classes {
		if c.name == k.Operators {
			return c.oid
		}
	}
	return operatorClass(method, k.Operators, k.Type)
}

// pgOpclass computes pg_opclass.
func pgOpclass(r *rowEmitter) {
	classes, extension := r.trigramClasses()
	for i, more := 0, r.emitBuiltin(); more && i < len(classes); i++ {
		r.set("oid", integer(classes[i].oid))
		r.set("opcmethod", integer(accessMethodOIDs[classes[i].method]))
		r.set("opcname", text(classes[i].name))
		r.set("opcnamespace", integer(extension.Schema))
		r.set("opcowner", integer(r.Entry(extension.OID, extension.Class).Owner))
		r.set("opcintype", integer(datum.Text.OID))
		more = r.emit()
	}
}

// identifyTrigramClass describes an operator class of pg_trgm.
func (s *Source) identifyTrigramClass(oid uint32) objectIdentity {
	x := objectIdentity{kind: "operator class"}
	classes, extension := s.trigramClasses()
	for _, c := range classes {
		if c.oid == oid {
			x.schema, x.name = expr.QuoteIdent(s.SchemaName(extension.Schema)), c.name
			x.identity = x.schema + "." + c.name + " USING " + c.method
			x.description = "operator class " + s.extensionPrefix(extension.Name) + c.name + " for access method " + c.method
		}
	}
	return x
}

// pgExtension computes pg_extension.
func pgExtension(r *rowEmitter) {
	for _, x := range catalog.Extensions() {
		d := r.Extension(x.Name)
		if d == nil {
			continue
		}
		r.set("oid", integer(d.OID))
		r.set("extname", text(d.Name))
		r.set("extowner", integer(r.Entry(d.OID, d.Class).Owner))
		r.set("extnamespace", integer(d.Schema))
		r.set("extversion", text(x.Version))
		if !r.emit() {
			return
		}
	}
}

// pgAvailableExtensionVersions computes pg_available_extension_versions.
func pgAvailableExtensionVersions(r *rowEmitter) {
	for _, x := range slices.Backward(catalog.Extensions()) {
		r.set("name", text(x.Name))
		r.set("version", text(x.Version))
		r.set("installed", datum.NewBool(r.Extension(x.Name) != nil))
		r.set("superuser", no)
		r.set("trusted", yes)
		r.set("relocatable", no)
		r.set("comment", text(x.About))
		if !r.emit() {
			return
		}
	}
}

// pgAvailableExtensions computes the view pg_available_extensions and the function of the same name. The function
// has no installed_version column.
func pgAvailableExtensions(r *rowEmitter) {
	_, installed := r.relation.index["installed_version"]
	for _, x := range slices.Backward(catalog.Extensions()) {
		r.set("name", text(x.Name))
		r.set("default_version", text(x.Version))
		if installed && r.Extension(x.Name) != nil {
			r.set("installed_version", text(x.Version))
		}
		r.set("comment", text(x.About))
		if !r.emit() {
			return
		}
	}
}
