package optimize

import (
	"slices"

	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/planner/plans/logical"
	"github.com/ssmr/ssmr/planner/plans/rule"
)

// Keyset pagination may join the table with the last row of the previous page, and compare the sort keys with that row's.
// The columns of a single row are constants for the rest of the query, so they can bound the scan of the driver.

// bindSingleRow moves the join conditions between table l and a table that returns at most one row into l, with parameters
// in place of that row's columns. It does nothing if all those conditions are equalities, which a lookup join handles.
func (j *joinPlanner) bindSingleRow(tree joinNode, l *relationLeaf) error {
	g, ok := tree.(*innerJoin)
	if !ok || l == nil || !slices.Contains(g.items, joinNode(l)) || !isUnlockedTable(l) {
		return nil
	}
	for _, item := range g.items {
		row, ok := item.(*relationLeaf)
		if !ok || row == l || !isUnlockedTable(row) {
			continue
		}
		var both relationSet
		both.addAll(l.self)
		both.addAll(row.self)
		connects := func(c condition) bool {
			return both.subsetOf(c.relations) && c.relations.subsetOf(both) && canEvaluateTwice(c.Expr) && CanPushDown(c.Expr)
		}
		bounds := func(c condition) bool {
			left, _ := j.equalSides(c, row.self, l.self)
			return left == nil && connects(c)
		}
		if !slices.ContainsFunc(g.conds, bounds) {
			continue
		}
		// The single row must be joined first.
		if !j.hasAtMostOneRow(row) || !j.planner.Rules.Enabled(rule.ReorderJoins) || !j.planner.Rules.Apply(rule.BindSingleRow) {
			continue
		}
		for _, c := range g.conds {
			if !connects(c) {
				continue
			}
			x, err := expr.Rewrite(c.Expr, func(x expr.Expr) (expr.Expr, error) {
				if column, ok := x.(*expr.Column); ok && j.leafOf(column.Index) == row {
					return j.lateralParamFor(l, column), nil
				}
				return x, nil
			})
			if err != nil {
				return err
			}
			l.conds = append(l.conds, j.condition(x))
		}
		g.conds, j.singleRow = slices.DeleteFunc(g.conds, connects), row
		return nil
	}
	return nil
}

// hasAtMostOneRow reports whether n is a table whose own conditions select a single key.
func (j *joinPlanner) hasAtMostOneRow(n joinNode) bool {
	l, ok := n.(*relationLeaf)
	if !ok || !isUnlockedTable(l) {
		return false
	}
	scan := j.trialScan(l)
	return scan != nil && atMostOneRow(scan)
}

func isUnlockedTable(l *relationLeaf) bool {
	t, ok := l.rel.(*logical.Table)
	return ok && t.Lock == nil && len(l.lateralParams) == 0
}

// lateralParamFor returns the parameter through which l refers to a column of another relation.
func (j *joinPlanner) lateralParamFor(l *relationLeaf, c *expr.Column) *expr.Param {
	for _, w := range l.lateralParams {
		if expr.Same(w.value.Expr, c) {
			return w.param
		}
	}
	param := j.planner.NewOuterParam(c.Typ)
	l.lateralParams = append(l.lateralParams, lateralParam{param, j.condition(c)})
	return param
}

// isIndependent reports whether l refers to no other relation, except to the one that bindSingleRow has found.
func (j *joinPlanner) isIndependent(l *relationLeaf) bool {
	return !slices.ContainsFunc(l.lateralParams, func(w lateralParam) bool {
		return j.singleRow == nil || !w.value.relations.subsetOf(j.singleRow.self)
	})
}
