package bind

import (
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/planner/syntax/ast"
)

// settingCalls holds the calls by which a statement might try to confine itself to a tenant. The confinement is part of the plan,
// so such a call comes too late, and the statement would see the rows of other tenants. It must fail if it does set the tenant.
//
// A statement may set the tenant for other statements. It then takes the key from its rows, and either reads none of the tenants'
// tables apart from those rows, or returns nothing but the calls' results.
type settingCalls struct {
	keys  map[*ast.Call]keySource
	scans int // the number of times that the statement names one of the tenants' tables as a source of rows
}

// keySource says where the arguments of a call come from.
type keySource uint8

const (
	keyFromNoRow keySource = iota
	keyFromAnyRow
	keyFromTenantTable // the only relation of the call's query is one of the tenants' tables
)

// note records e, which is bound to call, if it might set the tenant.
func (c *settingCalls) note(e *ast.Call, call expr.Expr, scope *Scope) {
	var isSuspect bool
	switch call := call.(type) {
	case *expr.Call:
		isSuspect = call.Fn.Name == "set_config"
	case *expr.RoutineCall:
		isSuspect = call.Volatility != expr.Immutable
	}
	if !isSuspect {
		return
	}
	if c.keys == nil {
		c.keys = map[*ast.Call]keySource{}
	}
	switch {
	case expr.HasColumns(call) && scope != nil && len(scope.Relations) == 1 && isTenantTable(scope.Relations[0].table):
		c.keys[e] = keyFromTenantTable
	case expr.HasColumns(call) || expr.HasSubquery(call):
		c.keys[e] = keyFromAnyRow
	default:
		c.keys[e] = keyFromNoRow
	}
}

// NoteScan records that the statement reads the rows of t.
func (c *settingCalls) NoteScan(t *catalog.Table) {
	if isTenantTable(t) {
		c.scans++
	}
}

// AllowLookups forgets the calls of the outermost select list, if that list only sets keys that it reads from rows.
func (c *settingCalls) AllowLookups(s *ast.Select) {
	var calls []*ast.Call
	for _, item := range s.Items {
		e, ok := item.Expr.(*ast.Call)
		if !ok || c.keys[e] == keyFromNoRow {
			return
		}
		calls = append(calls, e)
	}
	for _, e := range calls {
		delete(c.keys, e)
	}
}

// guardedTable returns plan.Plan.FixesTenantFor.
func (c *settingCalls) guardedTable(tables []*catalog.Table) *catalog.Table {
	for _, source := range c.keys {
		readsOnlyKeys := source == keyFromAnyRow && c.scans == 0 || source == keyFromTenantTable && c.scans == 1
		if at := slices.IndexFunc(tables, isTenantTable); at >= 0 && !readsOnlyKeys {
			return tables[at]
		}
	}
	return nil
}

func isTenantTable(t *catalog.Table) bool { return t != nil && t.GroupsName() != "" }
