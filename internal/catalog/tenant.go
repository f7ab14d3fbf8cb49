package catalog

// The table option by which a user declares that all tenants share the table's rows.
const (
	TenantOption = "tenant"
	TenantShared = "shared"
)

// IsDeclaredShared reports whether a user has declared that the rows of t belong to no tenant. The caller must know that t is
// outside the tenants' placement groups. Placement groups of another kind count as a declaration, unless the server has chosen them.
func (t *Table) IsDeclaredShared() bool {
	p := &t.Placement
	if t.Shared || p.Replicated {
		return true
	}
	return t.Spread.Reason == "" && p.AwaitedKey == "" && (t.Grouped() || p.IsAuto() && p.OverridesDefault)
}
