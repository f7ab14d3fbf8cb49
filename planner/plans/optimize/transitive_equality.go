package optimize

import (
	"slices"

	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/planner/plans/logical"
	"github.com/ssmr/ssmr/planner/plans/rule"
)

// transitiveEquality is the condition a = c, derived from a = b and b = c in an inner join. It allows the relations
// of a and c to be joined before the relation of b. Any two of the three equalities imply the third.
type transitiveEquality struct {
	condition
	via    relationSet // the relation of b
	second int         // index of b = c in the inner join's conditions
}

// transitiveEqualities returns a = c for each pair of conditions a = b and b = c in g. The three columns must belong
// to three different items and appear in no other column equality.
func (j *joinPlanner) transitiveEqualities(g *innerJoin) (all []transitiveEquality) {
	if len(g.items) < 3 || len(g.items) > maxExhaustiveRelations || !j.planner.Rules.Enabled(rule.TransitiveEquality) {
		return nil
	}
	in := map[logical.ColumnID][]int{} // the equalities in which each column appears
	for i, c := range g.conds {
		if l, r := equalColumns(c.Expr); l != nil {
			in[l.Index], in[r.Index] = append(in[l.Index], i), append(in[r.Index], i)
		}
	}
	other := func(cond int, b *expr.Column) *expr.Column {
		l, r := equalColumns(g.conds[cond].Expr)
		if l.Index == b.Index {
			return r
		}
		return l
	}
	item := func(c *expr.Column) int {
		return slices.IndexFunc(g.items, func(n joinNode) bool { return n.relations().overlaps(j.condition(c).relations) })
	}
	for i, cond := range g.conds {
		l, r := equalColumns(cond.Expr)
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
				all = append(all, transitiveEquality{j.condition(x), j.condition(b).relations, second})
			}
		}
	}
	return all
}
