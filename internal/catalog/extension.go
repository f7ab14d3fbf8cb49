package catalog

import (
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/datum"
)

// StatementsExtension is the name of the only extension that provides views. The view names start with the
// extension's name.
const StatementsExtension = "pg_stat_statements"

// extensionType returns the definition of an extension's type, or of the element type if t is an array type. It returns nil if
// the extension is not installed.
func (s *Snapshot) extensionType(t datum.Type) *Definition {
	x := s.Extension(t.Extension())
	if x == nil {
		return nil
	}
	if elem, ok := t.Elem(); ok {
		t = elem
	}
	return &Definition{OID: object.OID(t.OID), Class: TypeClass, Schema: x.Schema, Name: t.Name(), Version: x.Version}
}

// ExtensionTypes returns the definitions of the types of the installed extensions.
func (s *Snapshot) ExtensionTypes() (list []*Definition) {
	for _, t := range datum.ExtensionTypes() {
		if d := s.extensionType(t); d != nil {
			list = append(list, d)
		}
	}
	return list
}

// Extension returns the name of the extension that provides a type. It returns "" for any other definition.
func (d *Definition) Extension() string { return datum.Type{OID: uint32(d.OID)}.Extension() }

// plpgsqlExtension is preinstalled in every database, as in PostgreSQL.
var plpgsqlExtension = Definition{OID: 13559, Class: ExtensionClass, Schema: CatalogSchema, Name: "plpgsql"}

// Extension returns the named extension, or nil if it is not installed in the database.
func (s *Snapshot) Extension(name string) *Definition {
	if name == plpgsqlExtension.Name {
		return &plpgsqlExtension
	}
	for _, d := range s.definitionsWith(term{kind: isExtension, name: name}) {
		if s.SchemaByID(d.Schema) != nil {
			return d
		}
	}
	return nil
}
