package normalize

import (
	"github.com/ssmr/ssmr/planner/plans/logical"
	"github.com/ssmr/ssmr/planner/plans/optimize/core"
	"github.com/ssmr/ssmr/planner/plans/plan"
	"github.com/ssmr/ssmr/planner/plans/rule"
	"github.com/ssmr/ssmr/planner/syntax/ast"
)

// ShouldInlineCTE reports whether a WITH query is planned separately at each reference. It follows PostgreSQL's
// rule, and also inlines a correlated query unless it is scoped, because its result depends on the outer row.
func ShouldInlineCTE(p *core.Planner, w *logical.CTE) bool {
	wanted := w.Hint == ast.MaterializedNever || w.Hint == ast.MaterializedDefault && w.References <= 1
	return !w.Scoped && (w.Correlated || wanted && !w.Volatile && p.Rules.Apply(rule.InlineCTE))
}

// InnerOnly reports whether r consists only of tables, uncorrelated WITH queries and inner joins.
func InnerOnly(r logical.Relation) bool {
	switch r := r.(type) {
	case *logical.Join:
		return r.Kind == plan.InnerJoin && InnerOnly(r.Left) && InnerOnly(r.Right)
	case *logical.Table:
		return true
	case *logical.CTEReference:
		return !r.With.Correlated
	}
	return false
}

// CatalogOf returns the relation of pg_catalog or information_schema that r reads, or nil if r is something else.
func CatalogOf(r logical.Relation) *plan.VirtualTable {
	if rows, ok := r.(*logical.ComputedRows); ok {
		if scan, ok := rows.Stage.(*plan.VirtualScan); ok && scan.Table.Kind == plan.CatalogRelation {
			return scan.Table
		}
	}
	return nil
}
