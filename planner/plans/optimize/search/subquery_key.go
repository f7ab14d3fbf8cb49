package search

import (
	"slices"

	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/planner/plans/logical"
	"github.com/ssmr/ssmr/planner/plans/optimize/estimate"
	"github.com/ssmr/ssmr/planner/plans/optimize/normalize"
	"github.com/ssmr/ssmr/planner/plans/optimize/transform"
	"github.com/ssmr/ssmr/planner/plans/plan"
	"github.com/ssmr/ssmr/planner/plans/rule"
)

// A join may equate a column with a subquery over the other side, as in b.id = (SELECT max(id) FROM b WHERE a_id = a.id).
// A projection below the join then computes the subquery, and the join treats the result as an ordinary key. The subquery is
// not a key itself, because a join may evaluate its keys twice, and a LIMIT could then select another row.

// maxPairsForSubquery is the number of matches per row up to which a join that has another key evaluates a subquery for each
// match. That spares the rows without a match.
const maxPairsForSubquery = 4

// computeSubqueryKeys adds a column to side for each join key that contains a subquery. The other side of the join has the
// given relations and rows. It returns the extended side, and the conditions that refer to the new columns.
func (j *joinPlanner) computeSubqueryKeys(side *subplan, other normalize.RelationSet, otherRows float64, on []normalize.Condition) (*subplan, []normalize.Condition, error) {
	for i := range on {
		key := j.subqueryKey(on[i], side.relations, other)
		if key == nil || j.hasFewMatches(side.relations, other, otherRows, on) || !j.Planner.Rules.Apply(rule.SubqueryKey) {
			continue
		}
		extended, column, err := j.withComputedColumn(side, key)
		if err != nil {
			return nil, nil, err
		}
		equal, err := expr.RewriteInterruptible(j.Planner.Folder.Interrupt, on[i].Expr, func(x expr.Expr) (expr.Expr, error) {
			if x == key {
				return column, nil
			}
			return x, nil
		})
		if err != nil {
			return nil, nil, err
		}
		side, on = extended, slices.Clone(on)
		on[i] = j.Condition(equal)
	}
	return side, on, nil
}

// subqueryKey returns the operand of c that contains a subquery and uses only the own relations, if c equates it with a value of
// the other relations. Otherwise it returns nil.
func (j *joinPlanner) subqueryKey(c normalize.Condition, own, other normalize.RelationSet) expr.Expr {
	call, ok := c.Expr.(*expr.Call)
	if !ok || call.Op != "=" || len(call.Args) != 2 || !expr.HasSubquery(call) {
		return nil
	}
	if _, ok := estimate.HashKeyType(call.Args[0], call.Args[1]); !ok || expr.VolatilityOf(call) == expr.Volatile || !normalize.NoVolatileSubquery(j.Planner, call) {
		return nil
	}
	within := func(x expr.Expr, relations normalize.RelationSet) bool {
		of := j.Condition(x).Relations
		return !of.Empty() && of.SubsetOf(relations)
	}
	for at, x := range call.Args {
		if expr.HasSubquery(x) && within(x, own) && within(call.Args[1-at], other) {
			return x
		}
	}
	return nil
}

// hasFewMatches reports whether the ordinary keys of a join match each row of the own relations with few of the other rows.
func (j *joinPlanner) hasFewMatches(own, other normalize.RelationSet, otherRows float64, on []normalize.Condition) bool {
	keys := slices.DeleteFunc(slices.Clone(on), func(c normalize.Condition) bool {
		key, _ := j.equalSides(c, own, other)
		return key == nil
	})
	return len(keys) > 0 && otherRows*j.joinSelectivity(keys) <= maxPairsForSubquery
}

// withComputedColumn returns a copy of p that has x as an additional column. The column belongs to a relation that x uses.
func (j *joinPlanner) withComputedColumn(p *subplan, x expr.Expr) (*subplan, *expr.Column, error) {
	value, err := p.toPositions(x)
	if err != nil {
		return nil, nil, err
	}
	project := &plan.Project{Input: p.stage}
	for i, c := range p.columns {
		project.Exprs = append(project.Exprs, c.At(i))
	}
	project.Exprs = append(project.Exprs, value)
	estimate.RecordEstimate(j.Planner, project, p.rows)

	column := expr.NewColumn(j.Planner.NewColumnIDs(1), x.Type(), "key")
	source := j.Leaves[j.Condition(x).Relations.First()]
	owner := &transform.Leaf{Number: source.Number, Self: source.Self, Rel: &logical.ComputedRows{Base: column.Index, Stage: project}, Rows: p.rows, RowsStamp: 1}
	j.ColumnOwners.Add(column.Index, owner)

	extended := *p
	extended.stage, extended.columns, extended.positions = project, append(slices.Clip(p.columns), column), nil
	return &extended, column, nil
}
