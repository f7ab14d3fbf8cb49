package catalog

import "github.com/ssmr/ssmr/internal/object"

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
