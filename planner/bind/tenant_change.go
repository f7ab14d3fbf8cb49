package bind

import (
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/planner/ast"
)

// settingCalls holds the calls by which a statement might try to confine itself to a tenant. The confinement is part of the plan,
// so such a call comes too late, and the statement would see the rows of other tenants. It must fail if it does set the tenant.
//
// A statement may set the tenant for other statements. It then takes the key from its rows: it either looks the key up in its
// select list, or calls a function for each tenant. The value of an element is true if its arguments come from a row.
type settingCalls map[*ast.Call]bool

// note records e, which is bound to call, if it is such a call.
func (c *settingCalls) note(e *ast.Call, call expr.Expr) {
	var isSuspect bool
	readsRow := expr.HasColumns(call) || expr.HasSubquery(call)
	switch call := call.(type) {
	case *expr.Call:
		isSuspect = call.Fn.Name == "set_config"
	case *expr.RoutineCall:
		isSuspect = !readsRow && call.Volatility != expr.Immutable
	}
	if !isSuspect {
		return
	}
	if *c == nil {
		*c = settingCalls{}
	}
	(*c)[e] = readsRow
}

// allowLookups forgets the calls in the select list of the outermost query that read the key from a row. A subquery in another item
// would expect to be confined.
func (c settingCalls) allowLookups(s *ast.Select, items []outputColumn) {
	expectsTenant := func(it outputColumn) bool {
		return expr.HasSubquery(it.x) && !expr.CallsSessionFunction(it.x, "set_config")
	}
	if len(c) == 0 || slices.ContainsFunc(items, expectsTenant) {
		return
	}
	for _, item := range s.Items {
		if e, ok := item.Expr.(*ast.Call); ok && c[e] {
			delete(c, e)
		}
	}
}

// guardedTable returns plan.Plan.FixesTenantFor.
func (c settingCalls) guardedTable(tables []*catalog.Table) *catalog.Table {
	for i := 0; i < len(tables) && len(c) > 0; i++ {
		if groupsName(tables[i]) != "" {
			return tables[i]
		}
	}
	return nil
}
