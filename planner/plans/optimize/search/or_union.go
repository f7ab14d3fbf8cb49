package search

import (
	"slices"

	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/planner/plans/logical"
	"github.com/ssmr/ssmr/planner/plans/optimize/access"
	"github.com/ssmr/ssmr/planner/plans/optimize/core"
	"github.com/ssmr/ssmr/planner/plans/optimize/normalize"
	"github.com/ssmr/ssmr/planner/plans/plan"
	"github.com/ssmr/ssmr/planner/plans/rule"
)

// One scan can unite lookups in several indexes with single primary keys (access.orLookup), but not with primary key ranges.
// An OR that needs both becomes two scans.

// splitOr returns two conditions that no row satisfies together, and whose union is where. The first selects primary key
// ranges, and the second uses indexes. It returns nil unless they examine far fewer rows than where, which may be nil.
func splitOr(p *core.Planner, t *logical.Table, where expr.Expr) []expr.Expr {
	margin := rule.Threshold(p.Rules, 8.0, 1)
	if where == nil || t.Lock != nil || len(t.Table.Indexes) == 0 || !p.Rules.Enabled(rule.ScanUnion) {
		return nil
	}
	for or, otherTerms := range access.CandidateOrs(normalize.Conjuncts(where)) {
		if expr.VolatilityOf(where) == expr.Volatile || !normalize.CannotFail(p, or, nil) {
			continue
		}
		var byKey, rest []expr.Expr
		ranges := false
		for _, branch := range or.Args {
			own, err := expr.MapColumns(branch, func(id logical.ColumnID) int { return id - t.Base })
			if err != nil {
				return nil
			}
			if a, _ := access.UnconditionalKeys(p, t.Table, normalize.Conjuncts(own), false); a.All {
				rest = append(rest, branch)
			} else {
				byKey, ranges = append(byKey, branch), ranges || !a.IsPointLookup()
			}
		}
		if !ranges || len(rest) == 0 {
			continue
		}
		parts, err := disjointParts(byKey, rest, otherTerms)
		if err == nil && margin*(examinedRows(p, t, parts[0])+examinedRows(p, t, parts[1])) < examinedRows(p, t, where) {
			return parts
		}
	}
	return nil
}

// disjointParts splits (first OR second) AND terms into the rows that satisfy a branch of first, and the others.
func disjointParts(first, second, terms []expr.Expr) ([]expr.Expr, error) {
	a, err := expr.NewOr(first...)
	if err != nil {
		return nil, err
	}
	b, err := expr.NewOr(second...)
	if err != nil {
		return nil, err
	}
	notA, err := expr.NewBoolTest(a, expr.IsTrue, true)
	if err != nil {
		return nil, err
	}
	if a, err = expr.NewAnd(slices.Concat(terms, normalize.Conjuncts(a))...); err != nil {
		return nil, err
	}
	b, err = expr.NewAnd(slices.Concat(terms, normalize.Conjuncts(b), []expr.Expr{notA})...)
	return []expr.Expr{a, b}, err
}

// examinedRows estimates the rows that the best access path for where examines.
func examinedRows(p *core.Planner, t *logical.Table, where expr.Expr) float64 {
	e := access.NewEstimator(p, t.Table)
	p.UsesStatistics = true
	own, err := expr.MapColumnsInterruptible(p.Folder.Interrupt, where, func(id logical.ColumnID) int { return id - t.Base })
	if err != nil {
		return e.Rows
	}
	a, err := access.Choose(p, &plan.PushdownExpr{}, t.Table, t.RowSecurityFilter, own)
	if err != nil { // the error recurs when the scan is built
		return e.Rows
	}
	return e.Access(a)
}

// planScanUnion is planTable for the result of splitOr. The conditions in here are evaluated on the coordinator.
func (j *joinPlanner) planScanUnion(p *subplan, t *logical.Table, parts []expr.Expr, here []normalize.Condition) error {
	rule.ScanUnion.Record()
	var scans [2]plan.Stage
	for i := range scans {
		scan, err := j.scanOf(t, parts[i])
		if err != nil {
			return err
		}
		p.columns = nil
		if err := j.projectScan(p, t, scan, nil); err != nil {
			return err
		}
		scans[i] = scan
	}
	p.stage = &plan.SetOperation{Op: plan.Union, All: true, Left: scans[0], Right: scans[1]}
	return p.filter(here)
}
