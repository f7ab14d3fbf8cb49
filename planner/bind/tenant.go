package bind

import (
	"maps"
	"slices"
	"strings"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/lib/inflect"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/internal/sql/expr/sqlfn"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/planner/plan"
)

// The parameter ssmr.tenant acts like a restrictive row security policy on each table of the tenants' placement groups. Unlike such
// a policy, it applies to every role. If the catalog does not show which rows of a table belong to the tenant, the statement fails.

// tenantCondition returns the condition that a row of t belongs to the session's tenant. It returns nil if the session is not
// confined, if all tenants share t, or if t is divided and therefore has no rows.
func (b *rowSecurityBinder) tenantCondition(t *catalog.Table) (expr.Expr, error) {
	if !b.config.Tenant.Confined || t.IsView() || b.names.isForDefinition() {
		return nil, nil
	}
	groups, err := b.tenantGroups()
	if err != nil || t.Division != nil {
		return nil, err
	}
	if groupsName(t) != groups {
		return nil, b.checkShared(t, groups)
	}
	key, err := tenantKeyText()
	switch {
	case err != nil:
		return nil, err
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
	return expr.NewOperator("=", expr.NewColumn(t.PrimaryKey[0], c.Type, c.Name), key)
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
func TenantGroup(snap *catalog.Snapshot, scope plan.TenantScope, key string, format *datum.Format) object.ID {
	b := rowSecurityBinder{config: &Config{Catalog: snap, Tenant: scope}}
	groups, err := b.tenantGroups()
	if err != nil || key == "" {
		return ""
	}
	for _, id := range slices.Sorted(snap.Groups.Keys()) {
		switch g := snap.Groups.Get(id); {
		case groupsName(g) != groups || !isPermanentIn(snap, g):
		case g.InSchemaGroup():
			if snap.SchemaGroupKey(g) == key {
				return object.NewID(id, nil)
			}
		case g.Placement.Group.Columns == 1:
			return groupWithKey(g, key, format)
		}
	}
	return ""
}

// groupWithKey returns the placement group of t whose key has the given text, or "" if the text is invalid.
func groupWithKey(t *catalog.Table, key string, format *datum.Format) object.ID {
	x, err := castTenantKey(expr.NewConst(datum.NewText(key), datum.Text), t)
	if err != nil {
		return ""
	}
	value, err := x.Eval(&expr.Env{Env: sqlfn.Env{Format: format}})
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

// confine restricts a filter on the rows of t, which may be nil, to the session's tenant.
func (b *rowSecurityBinder) confine(t *catalog.Table, filter expr.Expr) (expr.Expr, error) {
	cond, err := b.tenantCondition(t)
	switch {
	case cond == nil:
		return filter, err
	case filter == nil:
		return cond, err
	}
	return expr.NewAnd(cond, filter)
}

// addSubtableTenant records the tenant condition of a subtable that the statement may write.
func (b *rowSecurityBinder) addSubtableTenant(tenants plan.SubtableTenants, t *catalog.Table) error {
	cond, err := b.tenantCondition(t)
	if cond != nil {
		tenants[t.OID] = cond
	}
	return err
}

// tenantChecks is like writeChecks, for the session's tenant.
func (b *rowSecurityBinder) tenantChecks(t *catalog.Table, which []rowCheckSpec) (checks []command.RowCheck, _ error) {
	cond, err := b.tenantCondition(t)
	if cond == nil || err != nil {
		return nil, err
	}
	if slices.ContainsFunc(which, func(w rowCheckSpec) bool { return w.existing }) {
		checks = append(checks, command.RowCheck{Policy: plan.TenantSetting, Existing: true, Cond: cond})
	}
	if !t.Follows() { // see plan.Tenant
		checks = append(checks, command.RowCheck{Policy: plan.TenantSetting, Cond: cond})
	}
	return checks, nil
}

// RejectForTenant fails if the session is confined to a tenant, and an operation would affect the rows of other tenants in t.
func (b *Binder) RejectForTenant(t *catalog.Table, operation string) error {
	cond, err := b.security.tenantCondition(t)
	if cond == nil && (t.View == nil || !b.Config.Tenant.Confined) {
		return err
	}
	return pgerror.New(pgerror.InsufficientPrivilege, "cannot %s %q while %s is set", operation, t.Name, plan.TenantSetting).
		WithDetail("The statement would affect other tenants.").WithHint("Use RESET %s first.", plan.TenantSetting)
}

// groupsName returns the name of the placement groups of t, as ssmr.groups shows it. It returns "" if there are none.
func groupsName(t *catalog.Table) string {
	if t.InSchemaGroup() {
		return catalog.SchemaColumn
	}
	return t.Placement.Group.Name
}

// tenantGroups returns the name of the placement groups that are the tenants.
func (b *rowSecurityBinder) tenantGroups() (string, error) {
	snap, wanted := b.config.Catalog, b.config.Tenant.Groups
	if b.tenantGroupsName != "" {
		return b.tenantGroupsName, nil
	}
	names := make(map[string]bool)
	for g := range snap.Groups.Values() {
		if name := groupsName(g); !names[name] && (wanted == "" || name == wanted) && isPermanentIn(snap, g) {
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

// checkShared fails if t is outside the tenants' placement groups, but has rows that belong to single tenants. That is the case after
// a migration has added the table or dropped its followed key.
func (b *rowSecurityBinder) checkShared(t *catalog.Table, groups string) error {
	if t.Placement.AwaitedKey == "" && !b.reachesTenants(t, groups, make(map[object.OID]bool)) {
		return nil
	}
	failure := pgerror.New(pgerror.ObjectNotInPrerequisiteState, "cannot confine relation %q to a tenant", t.Name).
		WithDetail("Its rows depend on tenants, but are not in placement groups %q.", groups)
	if t.View != nil {
		return failure.WithHint("Query its tables instead, or use RESET %s.", plan.TenantSetting)
	}
	if b.relativesHaveTenants(t, groups) {
		return failure.WithHint("Give the table the option %q or %q, like the other tables of its hierarchy.", catalog.GroupOption, catalog.FollowOption)
	}
	return failure.WithHint("Use APPLY PLACEMENT ADVICE FOR with the tenant table. If all tenants may see the rows, set the option placement to 'auto'.")
}

// reachesTenants reports whether foreign keys, the names of columns, the table's origin or the queries of views lead from t into the
// tenants' placement groups. They do not lead through a table whose placement a user has chosen. A function of a view may read any table.
func (b *rowSecurityBinder) reachesTenants(t *catalog.Table, groups string, seen map[object.OID]bool) bool {
	if t == nil || seen[t.OID] {
		return false
	}
	seen[t.OID] = true
	p, snap := &t.Placement, b.config.Catalog
	reaches := func(table object.OID) bool { return b.reachesTenants(snap.TableByOID(table), groups, seen) }
	hasDefaultPolicy := p.IsAuto() || p.Policy == catalog.HashPolicy && !p.Replicated
	switch {
	case groupsName(t) == groups || p.AwaitedKey != "" && !t.Follows() || b.relativesHaveTenants(t, groups):
		return true
	case t.View != nil:
		readsTenants := func(n catalog.ReferencedTable) bool {
			read := snap.TableByOID(n.Table)
			return reaches(n.Table) || read != nil && slices.ContainsFunc(snap.Descendants(read), func(sub *catalog.Table) bool { return reaches(sub.OID) })
		}
		return slices.ContainsFunc(t.View.Names, readsTenants) || slices.ContainsFunc(t.View.Uses, b.mayReadTables)
	case t.Spread.Reason == "" && (t.Grouped() || p.OverridesDefault || !hasDefaultPolicy):
		return false
	}
	isTenantColumn := func(c catalog.Column) bool {
		return groups != catalog.SchemaColumn && inflect.NamesKeyOf(c.Name, groups)
	}
	if slices.ContainsFunc(t.Columns, isTenantColumn) || slices.ContainsFunc(t.ForeignKeys, func(k catalog.ForeignKey) bool { return reaches(k.Parent) }) {
		return true
	}
	return !snap.Temporary(t) && (t.FormerGroups == groups || slices.ContainsFunc(b.parentsByName(t), reaches))
}

// parentsByName returns the tables after which columns of t are named, as invoice_id is after invoices. It omits the columns
// that have a foreign key. A prefix of a table's name is ignored only if no table has the plain name.
func (b *rowSecurityBinder) parentsByName(t *catalog.Table) (parents []object.OID) {
	for i := range t.Columns {
		stem, isKey := strings.CutSuffix(inflect.Fold(t.Columns[i].Name), "id")
		isDeclared := func(k catalog.ForeignKey) bool { return slices.Contains(k.Columns, i) }
		if !isKey || stem == "" || t.Columns[i].Hidden || slices.ContainsFunc(t.ForeignKeys, isDeclared) {
			continue
		}
		if b.byName == nil {
			b.indexTableNames()
		}
		named := b.byName[stem]
		if named == nil {
			named = b.byLastWord[stem]
		}
		parents = append(parents, named...)
	}
	return parents
}

func (b *rowSecurityBinder) indexTableNames() {
	snap := b.config.Catalog
	b.byName, b.byLastWord = make(map[string][]object.OID), make(map[string][]object.OID)
	for t := range snap.Tables.Values() {
		if t.View != nil || !isPermanentIn(snap, t) {
			continue
		}
		for _, name := range inflect.Singulars(t.Name) {
			b.byName[name] = append(b.byName[name], t.OID)
		}
		for _, name := range inflect.Singulars(inflect.LastWord(t.Name)) {
			b.byLastWord[name] = append(b.byLastWord[name], t.OID)
		}
	}
}

// relativesHaveTenants reports whether t has the same kind of rows as a table in the tenants' placement groups. That holds for all
// parts of a divided table, and for the tables that inherit from one.
func (b *rowSecurityBinder) relativesHaveTenants(t *catalog.Table, groups string) bool {
	snap := b.config.Catalog
	isPlaced := func(t *catalog.Table) bool { return groupsName(t) == groups }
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
func (b *rowSecurityBinder) mayReadTables(use catalog.NameReference) bool {
	d := b.config.Catalog.Definitions.Get(use.Routine)
	return d != nil && d.Routine != nil && d.Routine.Volatility != catalog.ImmutableRoutine
}
