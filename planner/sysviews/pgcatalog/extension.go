package pgcatalog

import (
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/internal/sql/extension/bundled"
)

// FunctionName implements expr.ExtensionNames.
func (s *Source) FunctionName(name string) string {
	if name == "gen_random_uuid" { // also exists in pg_catalog
		return name
	}
	return s.extensionPrefix(bundled.OfFunction(name)) + expr.QuoteIdent(name)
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

// extensionClassOID returns the OID of element i of bundled.Classes.
func extensionClassOID(i int) uint32 { return firstCustomFunctionOID + uint32(i) }

// keyClass returns the OID of the operator class of an index key. name is empty for the default class of the key's type.
func (s *Source) keyClass(method, name string, key datum.Type) uint32 {
	if i := bundled.ClassOf(method, name, key); i >= 0 && s.Extension(bundled.Classes()[i].Extension) != nil {
		return extensionClassOID(i)
	}
	return operatorClass(method, name, key)
}

// isDefaultClass reports whether the operator class that an index key names is the default for its type.
func isDefaultClass(method string, k *catalog.IndexKey) bool {
	if i := bundled.ClassOf(method, "", k.Type); i >= 0 {
		return bundled.Classes()[i].Name == k.Operators
	}
	return k.Operators == operatorClassName(operatorClass(method, "", k.Type)) && (method != "gist" || k.Operators != "inet_ops")
}

// accessMethodOID returns the OID of an access method of PostgreSQL or of an extension.
func accessMethodOID(name string) int {
	if m := bundled.MethodNamed(name); m != nil {
		return int(m.OID)
	}
	return accessMethodOIDs[name]
}

// pgAm computes pg_am.
func pgAm(r *rowEmitter) {
	more := r.emitBuiltin()
	for _, m := range bundled.Methods() {
		if more && r.Extension(m.Extension) != nil {
			more = r.emitRow([]datum.Datum{integer(m.OID), text(m.Name), integer(0), text("i")})
		}
	}
}

// pgOpclass computes pg_opclass.
func pgOpclass(r *rowEmitter) {
	more := r.emitBuiltin()
	for i, c := range bundled.Classes() {
		extension := r.Extension(c.Extension)
		if !more || extension == nil {
			continue
		}
		r.set("oid", integer(extensionClassOID(i)))
		r.set("opcmethod", integer(accessMethodOID(c.Method)))
		r.set("opcname", text(c.Name))
		r.set("opcnamespace", integer(extension.Schema))
		r.set("opcowner", integer(r.Entry(extension.OID, extension.Class).Owner))
		r.set("opcintype", integer(c.Type.OID))
		r.set("opcdefault", datum.NewBool(c.Default))
		more = r.emit()
	}
}

// identifyExtensionClass describes an operator class of an extension.
func (s *Source) identifyExtensionClass(oid uint32) objectIdentity {
	x := objectIdentity{kind: "operator class"}
	for i, c := range bundled.Classes() {
		if extension := s.Extension(c.Extension); extension != nil && extensionClassOID(i) == oid {
			x.schema, x.name = expr.QuoteIdent(s.SchemaName(extension.Schema)), c.Name
			x.identity = x.schema + "." + c.Name + " USING " + c.Method
			x.description = "operator class " + s.extensionPrefix(extension.Name) + c.Name + " for access method " + c.Method
		}
	}
	return x
}

// pgExtension computes pg_extension.
func pgExtension(r *rowEmitter) {
	for _, x := range bundled.All() {
		d := r.Extension(x.Name)
		if d == nil {
			continue
		}
		r.set("oid", integer(d.OID))
		r.set("extname", text(d.Name))
		r.set("extowner", integer(r.Entry(d.OID, d.Class).Owner))
		r.set("extnamespace", integer(d.Schema))
		r.set("extrelocatable", datum.NewBool(d.Schema != catalog.CatalogSchema))
		r.set("extversion", text(x.Version))
		if !r.emit() {
			return
		}
	}
}

// pgAvailableExtensionVersions computes pg_available_extension_versions.
func pgAvailableExtensionVersions(r *rowEmitter) {
	for _, x := range slices.Backward(bundled.All()) {
		r.set("name", text(x.Name))
		r.set("version", text(x.Version))
		r.set("installed", datum.NewBool(r.Extension(x.Name) != nil))
		r.set("superuser", no)
		r.set("trusted", yes)
		r.set("relocatable", datum.NewBool(x.Name != "plpgsql"))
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
	for _, x := range slices.Backward(bundled.All()) {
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
