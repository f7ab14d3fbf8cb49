package bind

import (
	"maps"
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/planner/plans/logical"
	"github.com/ssmr/ssmr/planner/plans/optimize/normalize"
	"github.com/ssmr/ssmr/planner/plans/optimize/transform"
	"github.com/ssmr/ssmr/planner/plans/plan"
	"github.com/ssmr/ssmr/planner/plans/rule"
)

// secure applies row security and the session's tenant to an UPDATE or DELETE. It stores the checks on new rows in out, and
// returns the filter on existing rows.
func (m *modifyBinder) secure(a *setClauseBinder, out *plan.Modify) (expr.Expr, error) {
	m.binder.exprs.settingCalls.noteScan(m.table.Table)
	filter, err := m.policyFilter()
	if err != nil {
		return nil, err
	}
	if m.kind == command.Update {
		if out.Program.Checks, err = m.newRowChecks(a, filter); err != nil {
			return nil, err
		}
		out.Program.Checks = append(out.Program.Checks, m.target.checks...)
	}
	if m.target.expansion != nil { // each subtable is confined
		return filter, nil
	}
	return m.binder.security.confine(m.table.Table, filter)
}

// policyFilter returns the policies' filter on existing rows. The SELECT policies apply if the statement reads columns. A MERGE
// finds all rows that the role may read, and fails if one of them does not pass m.targetChecks.
func (m *modifyBinder) policyFilter() (_ expr.Expr, err error) {
	security, t, own := m.binder.security, m.table.Table, catalog.DeleteRows
	if m.kind == command.Update {
		own = catalog.UpdateRows
	}
	switch {
	case m.isMergeAction:
		if m.targetChecks, err = security.policyChecks(t, rowCheckSpec{command: own, using: true}); err != nil {
			return nil, err
		}
		return security.policyFilter(t, catalog.SelectRows)
	case m.target.relation.read:
		return security.policyFilter(t, own, catalog.SelectRows)
	}
	return security.policyFilter(t, own)
}

// newRowChecks returns the checks of row security and of the tenant for an UPDATE whose old rows have passed filter.
func (m *modifyBinder) newRowChecks(a *setClauseBinder, filter expr.Expr) ([]command.RowCheck, error) {
	b, t := m.binder, m.table.Table
	if transform.FiltersOnCoordinator(filter) && m.newRowsPass(a, filter) && b.security.checksRepeatFilter(t) && b.config.Rules.Apply(rule.OmitImpliedCheck) {
		return b.security.tenantChecks(t, nil)
	}
	return b.security.newRowChecks(t, catalog.UpdateRows, m.target.relation.read)
}

// newRowsPass reports whether the new version of a row is certain to pass filter, as the old one has. Checking it again could
// cost a lookup for each row.
func (m *modifyBinder) newRowsPass(a *setClauseBinder, filter expr.Expr) bool {
	b, t := m.binder, m.table.Table
	if m.isMergeAction || m.target.expansion != nil || hasBeforeTriggers(t, catalog.UpdateEvent) || b.ctes.hasModifying {
		return false
	}
	if b.optimizer.ChangesSettings || b.exprs.routines.Has(expr.Volatile) || !normalize.Repeatable(b.optimizer, &logical.Select{Where: filter}) {
		return false
	}
	read := map[int]bool{}
	expr.Columns(filter, read)
	return !slices.ContainsFunc(a.set, func(s boundAssignment) bool { return read[s.Column] }) &&
		!slices.ContainsFunc(slices.Collect(maps.Keys(read)), func(c int) bool { return t.Columns[c].Generated != nil })
}
