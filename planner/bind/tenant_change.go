package bind

import (
	"strings"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/planner/ast"
	"github.com/ssmr/ssmr/planner/plan"
)

// tenantChanges holds the calls of set_config by which a statement sets plan.TenantSetting. Its value is true if the call reads the
// key from a row.
//
// The confinement is part of the plan, so such a call comes too late for its own statement. That statement would see the rows of
// other tenants, and is therefore rejected. The exception is a query that looks up the key for the statements after it.
type tenantChanges map[*ast.Call]bool

// note records e, a call of set_config that is bound to x, if it sets the tenant.
func (c *tenantChanges) note(e *ast.Call, x expr.Expr) {
	call, ok := x.(*expr.Call)
	if !ok {
		return
	}
	name, ok := call.Args[0].(*expr.Const)
	if !ok || !strings.EqualFold(name.Value.Text(), plan.TenantSetting) {
		return
	}
	if *c == nil {
		*c = tenantChanges{}
	}
	(*c)[e] = expr.HasColumns(call.Args[1]) || expr.HasSubquery(call.Args[1])
}

// allowLookups forgets the calls in the select list of the outermost query that read the key from a row.
func (c tenantChanges) allowLookups(s *ast.Select) {
	for _, item := range s.Items {
		if e, ok := item.Expr.(*ast.Call); ok && c[e] {
			delete(c, e)
		}
	}
}

// check fails if a call remains, and one of the statement's tables is in a placement group.
func (c tenantChanges) check(tables []*catalog.Table) error {
	for e := range c {
		for _, t := range tables {
			if groupsName(t) != "" {
				return pgerror.NotSupported("setting %s in a statement that uses table %q", plan.TenantSetting, t.Name).
					WithDetail("The setting does not confine the statement that changes it.").
					WithHint("Call set_config in an earlier statement of the transaction.").At(e.Position())
			}
		}
	}
	return nil
}
