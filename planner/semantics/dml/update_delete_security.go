package dml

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
	"github.com/ssmr/ssmr/planner/semantics/bind"
)

// secure applies row security and the session's tenant to an UPDATE or DELETE. It stores the checks on new rows in out, and
// returns the filter on existing rows.
func (m *modifyBinder) secure(a *setClauseBinder, out *plan.Modify) (expr.Expr, error) {
	m.binder.exprs.SettingCalls.NoteScan(m.table.Table)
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
	return m.binder.security.Confine(m.table.Table, filter)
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
		if m.targetChecks, err = security.PolicyChecks(t, bind.RowCheckSpec{Command: own, Using: true}); err != nil {
			return nil, err
		}
		return security.PolicyFilter(t, catalog.SelectRows)
	case m.target.relation.Read:
		return security.PolicyFilter(t, own, catalog.SelectRows)
	}
	return security.PolicyFilter(t, own)
}

// newRowChecks returns the checks of row security and of the tenant for an UPDATE whose old rows have passed filter.
func (m *modifyBinder) newRowChecks(a *setClauseBinder, filter expr.Expr) ([]command.RowCheck, error) {
	b, t := m.binder, m.table.Table
	if transform.FiltersOnCoordinator(filter) && m.newRowsPass(a, filter) && b.security.ChecksRepeatFilter(t) && b.config.Rules.Apply(rule.OmitImpliedCheck) {
		return b.security.TenantChecks(t, nil)
	}
	return b.security.NewRowChecks(t, catalog.UpdateRows, m.target.relation.Read)
}

// newRowsPass reports whether the new version of a row is certain to pass filter, as the old one has. Checking it again could
// cost a lookup for each row.
func (m *modifyBinder) newRowsPass(a *setClauseBinder, filter expr.Expr) bool {
	b, t := m.binder, m.table.Table
	if m.isMergeAction || m.target.expansion != nil || hasBeforeTriggers(t, catalog.UpdateEvent) || b.ctes.HasModifying {
		return false
	}
	if b.optimizer.ChangesSettings || b.exprs.Routines.Has(expr.Volatile) || !normalize.Repeatable(b.optimizer, &logical.Select{Where: filter}) {
		return false
	}
	read := map[int]bool{}
	expr.Columns(filter, read)
	return !slices.ContainsFunc(a.set, func(s boundAssignment) bool { return read[s.Column] }) &&
		!slices.ContainsFunc(slices.Collect(maps.Keys(read)), func(c int) bool { return t.Columns[c].Generated != nil })
}
