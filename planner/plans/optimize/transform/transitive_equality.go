package transform

import (
	"slices"

	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/planner/plans/logical"
	"github.com/ssmr/ssmr/planner/plans/optimize/normalize"
	"github.com/ssmr/ssmr/planner/plans/rule"
)

// TransitiveEquality is the condition a = c, derived from a = b and b = c in an inner join. It allows the relations
// of a and c to be joined before the relation of b. Any two of the three equalities imply the third.
type TransitiveEquality struct {
	normalize.Condition
	Via    normalize.RelationSet // the relation of b
	Second int                   // index of b = c in the inner join's conditions
}

// TransitiveEqualities returns a = c for each pair of conditions a = b and b = c in g. The three columns must belong
// to three different items and appear in no other column equality.
func (j *Joins) TransitiveEqualities(g *InnerJoin) (all []TransitiveEquality) {
	if len(g.Items) < 3 || len(g.Items) > MaxExhaustiveRelations || !j.Planner.Rules.Enabled(rule.TransitiveEquality) {
		return nil
	}
	in := map[logical.ColumnID][]int{} // the equalities in which each column appears
	for i, c := range g.Conds {
		if l, r := EqualColumns(c.Expr); l != nil {
			in[l.Index], in[r.Index] = append(in[l.Index], i), append(in[r.Index], i)
		}
	}
	other := func(cond int, b *expr.Column) *expr.Column {
		l, r := EqualColumns(g.Conds[cond].Expr)
		if l.Index == b.Index {
			return r
		}
		return l
	}
	item := func(c *expr.Column) int {
		return slices.IndexFunc(g.Items, func(n Node) bool { return n.Relations().Overlaps(j.Condition(c).Relations) })
	}
	for i, cond := range g.Conds {
		l, r := EqualColumns(cond.Expr)
		for _, b := range []*expr.Column{l, r} {
			if b == nil || len(in[b.Index]) != 2 || in[b.Index][0] != i {
				continue
			}
			second := in[b.Index][1]
			a, c := other(i, b), other(second, b)
			ia, ib, ic := item(a), item(b), item(c)
			if len(in[a.Index])+len(in[c.Index]) != 2 || min(ia, ib, ic) < 0 || ia == ib || ib == ic || ia == ic {
				continue
			}
			if x, err := expr.NewOperator("=", a, c); err == nil {
				all = append(all, TransitiveEquality{j.Condition(x), j.Condition(b).Relations, second})
			}
		}
	}
	return all
}
