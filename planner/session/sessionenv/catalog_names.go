package sessionenv

import (
	"github.com/ssmr/ssmr/internal/sql/datum"
)

// CatalogNames implements datum.CatalogNames with the session's catalog. It is used to convert reg* and enum values to and
// from text.
type CatalogNames struct{ Names *Names }

// NameOf implements datum.CatalogNames.
func (n CatalogNames) NameOf(t datum.Type, oid uint32) string {
	return n.Names.Source().NameOf(t, oid)
}

// OIDOf implements datum.CatalogNames.
func (n CatalogNames) OIDOf(t datum.Type, name string) (uint32, error) {
	return LookUpName(n.Names.Catalog, func() (uint32, error) { return n.Names.Source().OIDOf(t, name) })
}

// Stored returns the name resolver for the text of a stored view or row security policy. Privileges on those names
// were checked when the object was created.
func (n CatalogNames) Stored() datum.CatalogNames { return uncheckedNames{n} }

// EnumValues implements datum.CatalogNames.
func (n CatalogNames) EnumValues(t datum.Type) (name string, values []datum.Datum) {
	return n.Names.Snapshot().EnumValues(t)
}

// RenamedValues implements datum.CatalogNames.
func (n CatalogNames) RenamedValues(t datum.Type) []datum.Datum {
	return n.Names.Catalog.Current().RenamedValues(t)
}

// Composite implements datum.CatalogNames.
func (n CatalogNames) Composite(t datum.Type) *datum.Composite {
	return n.Names.Snapshot().Composite(t)
}

// uncheckedNames resolves names without checking the privileges on their schemas.
type uncheckedNames struct{ CatalogNames }

// OIDOf implements datum.CatalogNames.
func (n uncheckedNames) OIDOf(t datum.Type, name string) (uint32, error) {
	return n.Names.Source().UncheckedOIDOf(t, name)
}
