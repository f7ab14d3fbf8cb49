package bind

import (
	"maps"
	"slices"
	"strings"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/format"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/internal/sql/expr/sqlfn"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/planner/plans/plan"
	"github.com/ssmr/ssmr/planner/semantics/resolve"
)

// The parameter ssmr.tenant acts like a restrictive row security policy on each table of the tenants' placement groups. Unlike such
// a policy, it applies to every role. If the catalog does not show which rows of a table belong to the tenant, the statement fails.

// tenantCondition returns the condition that a row of t belongs to the session's tenant. It returns nil if the session is not
// confined, if all tenants share t, or if t is divided and therefore has no rows.
func (b *RowSecurityBinder) tenantCondition(t *catalog.Table) (expr.Expr, error) {
	if !b.config.Tenant.Confined || t.IsView() || b.names.IsForDefinition() {
		return nil, nil
	}
	groups, err := b.tenantGroups()
	if err != nil || t.Division != nil || t.SharedByTenants(b.config.Catalog.TableByOID) {
		return nil, err
	}
	if t.GroupsName() != groups {
		return nil, b.checkShared(t, groups)
	}
	key, err := tenantKeyText()
	switch {
	case err != nil:
		return nil, err
	case b.config.Tenant.WantsAllRows:
		return nil, pgerror.New(pgerror.InsufficientPrivilege, "query would be affected by %s for table %q", plan.TenantSetting, t.Name).
			WithDetail("The key is empty, and row_security is off.").WithHint("Use a role that has no default for %s, or set a key.", plan.TenantSetting)
	case t.InSchemaGroup():
		return expr.NewOperator("=", expr.NewConst(datum.NewText(b.config.Catalog.SchemaGroupKey(t)), datum.Text), key)
	case t.Placement.Group.Columns > 1:
		return nil, pgerror.NotSupported("%s for placement groups with several columns", plan.TenantSetting)
	}
	c := &t.Columns[t.PrimaryKey[0]]
	if key, err = castTenantKey(key, t); err != nil {
		return nil, err
	}
	b.tenant = &plan.Tenant{Groups: groups, Key: key}
	cond, err := expr.NewOperator("=", expr.NewColumn(t.PrimaryKey[0], c.Type, c.Name), key)
	if err != nil {
		return nil, err
	}
	return b.hideHandedOverRows(t, cond, key)
}

// hideHandedOverRows restricts the tenant condition of t. A row whose followed key is NULL stays in its placement group, even if
// another of its keys is changed to name a different tenant. It must then be invisible to the old one.
func (b *RowSecurityBinder) hideHandedOverRows(t *catalog.Table, cond, key expr.Expr) (expr.Expr, error) {
	followed := t.FollowedKey()
	if followed == nil {
		return cond, nil
	}
	column := func(i int) expr.Expr { return expr.NewColumn(i, t.Columns[i].Type, t.Columns[i].Name) }
	for _, owner := range b.otherTenantColumns(t, followed) {
		unset, err := expr.NewIsNull(column(owner), false)
		if err != nil {
			return nil, err
		}
		same, err := expr.NewOperator("=", column(owner), key)
		if err != nil {
			return nil, err
		}
		for _, c := range followed.Columns {
			if t.Columns[c].NotNull {
				continue
			}
			hasParent, err := expr.NewIsNull(column(c), true)
			if err != nil {
				return nil, err
			}
			visible, err := expr.NewOr(hasParent, unset, same)
			if err != nil {
				return nil, err
			}
			if cond, err = expr.NewAnd(cond, visible); err != nil {
				return nil, err
			}
		}
	}
	return cond, nil
}

// otherTenantColumns returns the columns of t that reference a tenant's key through a foreign key other than the followed one.
func (b *RowSecurityBinder) otherTenantColumns(t *catalog.Table, followed *catalog.ForeignKey) (columns []int) {
	for i := range t.ForeignKeys {
		k := &t.ForeignKeys[i]
		parent := b.config.Catalog.TableByOID(k.Parent)
		if k.OID == followed.OID || parent == nil || parent.GroupsName() != t.GroupsName() {
			continue
		}
		if at := slices.Index(k.ParentColumns, parent.PrimaryKey[0]); at >= 0 {
			columns = append(columns, k.Columns[at])
		}
	}
	return columns
}

// tenantKeyText returns the expression for the session's key. An empty key becomes NULL, so that it matches no tenant.
func tenantKeyText() (expr.Expr, error) {
	key, err := expr.NewFunction("current_setting", expr.NewConst(datum.NewText(plan.TenantSetting), datum.Text))
	if err != nil {
		return nil, err
	}
	return expr.NewNullIf(key, expr.NewConst(datum.NewText(""), datum.Text))
}

// castTenantKey converts the text of a tenant's key to the type of the placement group column of t.
func castTenantKey(text expr.Expr, t *catalog.Table) (expr.Expr, error) {
	return expr.NewCast(text, t.Columns[t.PrimaryKey[0]].Type.WithMod(-1)) // a modifier would truncate the key
}

// TenantGroup returns the placement group to which a session is confined. key is the value of plan.TenantSetting. The result is
// empty if the settings name no placement group, in which case the session cannot use the tenants' tables either.
func TenantGroup(snap *catalog.Snapshot, scope plan.TenantScope, key string, f *datum.Format) object.ID {
	b := RowSecurityBinder{config: &Config{Environment: resolve.Environment{Catalog: snap}, Tenant: scope}}
	groups, err := b.tenantGroups()
	if err != nil || key == "" {
		return ""
	}
	for _, id := range slices.Sorted(snap.Groups.Keys()) {
		switch g := snap.Groups.Get(id); {
		case g.GroupsName() != groups || !isPermanentIn(snap, g):
		case g.InSchemaGroup():
			if snap.SchemaGroupKey(g) == key {
				return object.NewID(id, nil)
			}
		case g.Placement.Group.Columns == 1:
			return groupWithKey(g, key, f)
		}
	}
	return ""
}

// groupWithKey returns the placement group of t whose key has the given text, or "" if the text is invalid.
func groupWithKey(t *catalog.Table, key string, f *datum.Format) object.ID {
	x, err := castTenantKey(expr.NewConst(datum.NewText(key), datum.Text), t)
	if err != nil {
		return ""
	}
	value, err := x.Eval(&expr.Env{Env: sqlfn.Env{Format: f}})
	if err != nil {
		return ""
	}
	group, _ := plan.PlacementGroupID(t, []datum.Datum{value}) // it is empty after an error
	return group
}

// isPermanentIn reports whether t is in the database of snap, and is not temporary.
func isPermanentIn(snap *catalog.Snapshot, t *catalog.Table) bool {
	return snap.SchemaByID(t.Schema) != nil && !snap.Temporary(t)
}

// Confine restricts a filter on the rows of t, which may be nil, to the session's tenant.
func (b *RowSecurityBinder) Confine(t *catalog.Table, filter expr.Expr) (expr.Expr, error) {
	cond, err := b.tenantCondition(t)
	switch {
	case cond == nil:
		return filter, err
	case filter == nil:
		return cond, err
	}
	return expr.NewAnd(cond, filter)
}

// AddSubtableTenant records the tenant condition of a subtable that the statement may write.
func (b *RowSecurityBinder) AddSubtableTenant(tenants plan.SubtableTenants, t *catalog.Table) error {
	cond, err := b.tenantCondition(t)
	if cond != nil {
		tenants[t.OID] = cond
	}
	return err
}

// TenantChecks is like writeChecks, for the session's tenant.
func (b *RowSecurityBinder) TenantChecks(t *catalog.Table, which []RowCheckSpec) (checks []command.RowCheck, _ error) {
	cond, err := b.tenantCondition(t)
	if cond == nil || err != nil {
		return nil, err
	}
	if slices.ContainsFunc(which, func(w RowCheckSpec) bool { return w.existing }) {
		checks = append(checks, command.RowCheck{Policy: plan.TenantSetting, Existing: true, Cond: cond})
	}
	if !t.Follows() { // see plan.Tenant
		checks = append(checks, command.RowCheck{Policy: plan.TenantSetting, Cond: cond})
	}
	return checks, nil
}

// RejectForTenant fails if the session is confined to a tenant, and an operation would affect the rows of other tenants in t.
func (b *Binder) RejectForTenant(t *catalog.Table, operation string) error {
	cond, err := b.Security.tenantCondition(t)
	if cond == nil && (t.View == nil || !b.Config.Tenant.Confined) {
		return err
	}
	return pgerror.New(pgerror.InsufficientPrivilege, "cannot %s %q while %s is set", operation, t.Name, plan.TenantSetting).
		WithDetail("The statement would affect other tenants.").WithHint("Use RESET %s first.", plan.TenantSetting)
}

// tenantGroups returns the name of the placement groups that are the tenants.
func (b *RowSecurityBinder) tenantGroups() (string, error) {
	snap, wanted := b.config.Catalog, b.config.Tenant.Groups
	if b.tenantGroupsName != "" {
		return b.tenantGroupsName, nil
	}
	names := make(map[string]bool)
	for g := range snap.Groups.Values() {
		if name := g.GroupsName(); !names[name] && (wanted == "" || name == wanted) && isPermanentIn(snap, g) {
			names[name] = true
		}
	}
	list := slices.Sorted(maps.Keys(names))
	failure := pgerror.New(pgerror.ObjectNotInPrerequisiteState, "cannot confine the statement to a tenant")
	switch {
	case len(list) > 1:
		return "", failure.WithDetail("The database has several kinds of placement groups: %s.", strings.Join(list, ", ")).
			WithHint("Set %s to the name of those that are the tenants.", plan.TenantGroupsSetting)
	case len(list) == 0 && wanted != "":
		return "", failure.WithDetail("The database has no placement groups named %q.", wanted).WithHint("Check %s.", plan.TenantGroupsSetting)
	case len(list) == 0:
		return "", failure.WithDetail("The database has no placement groups.").WithHint("Use APPLY PLACEMENT ADVICE FOR with the tenant table.")
	}
	b.tenantGroupsName = list[0]
	return list[0], nil
}

// checkShared fails unless all tenants share t, which is outside their placement groups. A table that is not declared shared
// may have the rows of single tenants, as after a migration has added it or dropped its followed key.
func (b *RowSecurityBinder) checkShared(t *catalog.Table, groups string) error {
	if t.Placement.AwaitedKey == "" && b.isShared(t, groups) {
		return nil
	}
	failure := pgerror.New(pgerror.ObjectNotInPrerequisiteState, "cannot confine relation %q to a tenant", t.Name).
		WithDetail("Its rows may belong to tenants, but are not in placement groups %q.", groups)
	if t.View != nil {
		return failure.WithHint("Query its tables instead, or use RESET %s.", plan.TenantSetting)
	}
	if b.relativesHaveTenants(t, groups) {
		return failure.WithHint("Give the table the option %q or %q, like the other tables of its hierarchy.", catalog.GroupOption, catalog.FollowOption)
	}
	place := "Use APPLY PLACEMENT ADVICE FOR with the tenant table."
	if groups == catalog.SchemaColumn {
		place = "If its schema is a tenant, use ALTER SCHEMA ... SET (placement = 'hash')."
	}
	name := expr.QuoteIdent(b.config.Catalog.SchemaName(t.Schema)) + "." + expr.QuoteIdent(t.Name)
	return failure.WithHint("%s If all tenants may see the rows, use ALTER TABLE %s SET (tenant = 'shared').", place, name)
}

// isShared reports whether the rows of a table or a view belong to no tenant.
func (b *RowSecurityBinder) isShared(t *catalog.Table, groups string) bool {
	snap := b.config.Catalog
	hasTenants := func(t *catalog.Table) bool {
		return t.GroupsName() == groups || t.Placement.AwaitedKey != "" && !t.Follows() || b.relativesHaveTenants(t, groups)
	}
	p := &t.Placement
	switch {
	case t.SharedByTenants(snap.TableByOID):
		return true
	case hasTenants(t):
		return false
	case t.View != nil:
		return b.readsOnlySharedTables(t.View, groups)
	case snap.Temporary(t):
		return !plan.ReferencesTenants(t, groups, hasTenants, snap.TableByOID)
	case !snap.Cluster.Has(format.SharedTables): // no table can be declared shared yet
		return p.Replicated || p.OverridesDefault || t.Grouped() || !plan.ReferencesTenants(t, groups, hasTenants, snap.TableByOID)
	}
	return false
}

// readsOnlySharedTables is isShared for the query of a view. A function in it may read any table.
func (b *RowSecurityBinder) readsOnlySharedTables(v *catalog.View, groups string) bool {
	snap := b.config.Catalog
	if b.sharedViews == nil {
		b.sharedViews = make(map[*catalog.View]bool)
	}
	if shared, known := b.sharedViews[v]; known {
		return shared
	}
	b.sharedViews[v] = false // views can form a cycle
	mayHaveTenants := func(t *catalog.Table) bool { return !b.isShared(t, groups) }
	readsTenants := func(n catalog.ReferencedTable) bool {
		read := snap.TableByOID(n.Table)
		return read != nil && (mayHaveTenants(read) || slices.ContainsFunc(snap.Descendants(read), mayHaveTenants))
	}
	b.sharedViews[v] = !slices.ContainsFunc(v.Names, readsTenants) && !slices.ContainsFunc(v.Uses, b.mayReadTables)
	return b.sharedViews[v]
}

// relativesHaveTenants reports whether t has the same kind of rows as a table in the tenants' placement groups. That holds for all
// parts of a divided table, and for the tables that inherit from one.
func (b *RowSecurityBinder) relativesHaveTenants(t *catalog.Table, groups string) bool {
	snap := b.config.Catalog
	isPlaced := func(t *catalog.Table) bool { return t.GroupsName() == groups }
	if t.Division == nil && !t.HasBound() {
		parent := snap.ParentOf(t)
		return parent != nil && (isPlaced(parent) || b.relativesHaveTenants(parent, groups))
	}
	lineage := snap.Lineage(t)
	root := lineage[len(lineage)-1]
	if _, known := b.hasTenants[root]; !known {
		if b.hasTenants == nil {
			b.hasTenants = make(map[*catalog.Table]bool)
		}
		b.hasTenants[root] = isPlaced(root) || slices.ContainsFunc(snap.Descendants(root), isPlaced)
	}
	return b.hasTenants[root]
}

// mayReadTables reports whether a name in a view refers to a user-defined routine that is not immutable.
func (b *RowSecurityBinder) mayReadTables(use catalog.NameReference) bool {
	d := b.config.Catalog.Definitions.Get(use.Routine)
	return d != nil && d.Routine != nil && d.Routine.Volatility != catalog.ImmutableRoutine
}
