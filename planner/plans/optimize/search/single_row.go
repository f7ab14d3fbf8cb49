package search

import (
	"slices"

	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/planner/plans/logical"
	"github.com/ssmr/ssmr/planner/plans/optimize/normalize"
	"github.com/ssmr/ssmr/planner/plans/optimize/transform"
	"github.com/ssmr/ssmr/planner/plans/rule"
)

// Keyset pagination may join the table with the last row of the previous page, and compare the sort keys with that row's.
// The columns of a single row are constants for the rest of the query, so they can bound the scan of the driver.

// bindSingleRow moves the join conditions between table l and a table that returns at most one row into l, with parameters
// in place of that row's columns. It does nothing if all those conditions are equalities, which a lookup join handles.
func (j *joinPlanner) bindSingleRow(tree transform.Node, l *transform.Leaf) error {
	g, ok := tree.(*transform.InnerJoin)
	if !ok || l == nil || !slices.Contains(g.Items, transform.Node(l)) || !isUnlockedTable(l) {
		return nil
	}
	for _, item := range g.Items {
		row, ok := item.(*transform.Leaf)
		if !ok || row == l || !isUnlockedTable(row) {
			continue
		}
		var both normalize.RelationSet
		both.AddAll(l.Self)
		both.AddAll(row.Self)
		connects := func(c normalize.Condition) bool {
			return both.SubsetOf(c.Relations) && c.Relations.SubsetOf(both) && transform.CanEvaluateTwice(c.Expr) && normalize.CanPushDown(c.Expr)
		}
		bounds := func(c normalize.Condition) bool {
			left, _ := j.equalSides(c, row.Self, l.Self)
			return left == nil && connects(c)
		}
		if !slices.ContainsFunc(g.Conds, bounds) {
			continue
		}
		// The single row must be joined first.
		if !j.hasAtMostOneRow(row) || !j.Planner.Rules.Enabled(rule.ReorderJoins) || !j.Planner.Rules.Apply(rule.BindSingleRow) {
			continue
		}
		for _, c := range g.Conds {
			if !connects(c) {
				continue
			}
			x, err := expr.Rewrite(c.Expr, func(x expr.Expr) (expr.Expr, error) {
				if column, ok := x.(*expr.Column); ok && j.LeafOf(column.Index) == row {
					return j.lateralParamFor(l, column), nil
				}
				return x, nil
			})
			if err != nil {
				return err
			}
			l.Conds = append(l.Conds, j.Condition(x))
		}
		g.Conds, j.singleRow = slices.DeleteFunc(g.Conds, connects), row
		return nil
	}
	return nil
}

// hasAtMostOneRow reports whether n is a table whose own conditions select a single key.
func (j *joinPlanner) hasAtMostOneRow(n transform.Node) bool {
	l, ok := n.(*transform.Leaf)
	if !ok || !isUnlockedTable(l) {
		return false
	}
	scan := j.trialScan(l)
	return scan != nil && atMostOneRow(scan)
}

func isUnlockedTable(l *transform.Leaf) bool {
	t, ok := l.Rel.(*logical.Table)
	return ok && t.Lock == nil && len(l.LateralParams) == 0
}

// lateralParamFor returns the parameter through which l refers to a column of another relation.
func (j *joinPlanner) lateralParamFor(l *transform.Leaf, c *expr.Column) *expr.Param {
	for _, w := range l.LateralParams {
		if expr.Same(w.Value.Expr, c) {
			return w.Param
		}
	}
	param := j.Planner.NewOuterParam(c.Typ)
	l.LateralParams = append(l.LateralParams, transform.LateralParam{Param: param, Value: j.Condition(c)})
	return param
}

// isIndependent reports whether l refers to no other relation, except to the one that bindSingleRow has found.
func (j *joinPlanner) isIndependent(l *transform.Leaf) bool {
	return !slices.ContainsFunc(l.LateralParams, func(w transform.LateralParam) bool {
		return j.singleRow == nil || !w.Value.Relations.SubsetOf(j.singleRow.Self)
	})
}
