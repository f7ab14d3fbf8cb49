package catalog

import (
	"github.com/ssmr/ssmr/internal/lib/inflect"
	"github.com/ssmr/ssmr/internal/object"
)

// The table option by which a user declares that all tenants share the table's rows.
const (
	TenantOption = "tenant"
	TenantShared = "shared"
)

// SharedByTenants reports whether t, or a divided table above it, has the option tenant = 'shared'. table looks up a table.
func (t *Table) SharedByTenants(table func(object.OID) *Table) bool {
	for t != nil && !t.Shared && t.HasBound() {
		t = table(t.Subtable.Parent)
	}
	return t != nil && t.Shared
}

// GroupsName returns the name of the placement groups of t, as ssmr.groups shows it. It returns "" if there are none.
func (t *Table) GroupsName() string {
	if t.InSchemaGroup() {
		return SchemaColumn
	}
	return t.Placement.Group.Name
}

// NamesTenant reports whether c has a name such as tenant_id. groups is the GroupsName of the tenants' tables.
func (c *Column) NamesTenant(groups string) bool {
	return groups != SchemaColumn && !c.Dropped && inflect.NamesKeyOf(c.Name, groups)
}
