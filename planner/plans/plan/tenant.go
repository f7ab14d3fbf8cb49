package plan

import (
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
)

// The parameters that confine a session to one tenant.
const (
	TenantSetting       = "ssmr.tenant"
	TenantGroupsSetting = "ssmr.tenant_group"
)

// TenantScope holds the settings that decide which tables a plan confines to the session's tenant. The plan reads the tenant's key
// when it is executed, so all tenants share it.
type TenantScope struct {
	Confined bool   // TenantSetting is set, even if it is empty
	Groups   string // the value of TenantGroupsSetting
	// WantsAllRows is true if the key is empty and row_security is off, as in a dump by a role whose default is an empty key.
	WantsAllRows bool
}

// Tenant describes the placement group to which a statement is confined. Row security conditions enforce that, except for the
// new placement group of a following table's row, which only the executor knows.
type Tenant struct {
	Groups string    // the name of the placement groups
	Key    expr.Expr // computes the value of their only column, or NULL if the key is empty
}

// SubtableTenants has, for each subtable that a write confines, the condition that a row belongs to the session's tenant. A
// condition refers to the columns of the subtable, and only the coordinator can evaluate it.
type SubtableTenants map[object.OID]expr.Expr

// checks returns the checks of the existing or the new rows of t.
func (s SubtableTenants) checks(t *catalog.Table, existing bool) []command.RowCheck {
	if s[t.OID] == nil || !existing && t.Follows() { // see Tenant
		return nil
	}
	return []command.RowCheck{{Policy: TenantSetting, Existing: existing, Cond: s[t.OID]}}
}

// TenantKey returns the value of the group column that the rows of t must have. It is NULL if the statement does not confine t. It
// fails if the key is empty, because no row may be written then. p may be nil.
func (p *Plan) TenantKey(snap *catalog.Snapshot, t *catalog.Table, env *expr.Env) (datum.Datum, error) {
	if p == nil || p.Tenant == nil || p.Tenant.Groups != t.Placement.Group.Name || t.SharedByTenants(snap.TableByOID) {
		return datum.Null, nil
	}
	key, err := p.Tenant.Key.Eval(env)
	if err == nil && key.IsNull() {
		return key, errOtherTenant(t).WithDetail("The key in %s is empty.", TenantSetting)
	}
	return key, err
}

// CheckTenant fails if a row of t may not join a placement group. tenant is a result of Plan.TenantKey. group is nil if the row has no
// parent.
func CheckTenant(t *catalog.Table, tenant datum.Datum, group []datum.Datum) error {
	if tenant.IsNull() || group == nil || !group[0].IsNull() && datum.Equal(group[0], tenant) {
		return nil
	}
	return errOtherTenant(t).WithDetail("The row that foreign key %q references does not belong to the current tenant.", t.FollowOptionValue())
}

func errOtherTenant(t *catalog.Table) *pgerror.Error {
	return pgerror.New(pgerror.InsufficientPrivilege, "new row violates row-level security policy %q for table %q", TenantSetting, t.Name)
}

// ReferencesTenants reports whether foreign keys or a column such as tenant_id lead from t to the tables that isTenants accepts. They
// do not lead through a table that is declared shared. groups names the tenants' placement groups, and table looks up a table.
func ReferencesTenants(t *catalog.Table, groups string, isTenants func(*catalog.Table) bool, table func(object.OID) *catalog.Table) bool {
	isTenantColumn := func(c catalog.Column) bool { return c.NamesTenant(groups) }
	seen := map[object.OID]bool{t.OID: true}
	for todo := []*catalog.Table{t}; len(todo) > 0; todo = todo[1:] {
		switch t := todo[0]; {
		case t == nil:
		case isTenants(t):
			return true
		case t.SharedByTenants(table):
		case slices.ContainsFunc(t.Columns, isTenantColumn):
			return true
		default:
			for i := range t.ForeignKeys {
				if parent := t.ForeignKeys[i].Parent; !seen[parent] {
					seen[parent] = true
					todo = append(todo, table(parent))
				}
			}
		}
	}
	return false
}
