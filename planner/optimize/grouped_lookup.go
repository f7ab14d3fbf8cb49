package optimize

import (
	"slices"

	"github.com/ssmr/ssmr/internal/expr"
	"github.com/ssmr/ssmr/planner/logical"
	"github.com/ssmr/ssmr/planner/plan"
)

// groupedLookUpJoin is lookUpJoin for a subquery that groups a table. For each batch of a few hundred left rows, it
// computes only the matching groups. The table's rows must be accessible by a GROUP BY column.
func (j *joinPlanner) groupedLookUpJoin(kind plan.JoinKind, left *subplan, l *relationLeaf, on []condition) (*subplan, error) {
	r, ok := l.rel.(*logical.Subquery)
	if !ok || !r.Query.Grouped || len(l.lateralParams) > 0 {
		return nil, nil
	}
	t, ok := r.Query.From.(*logical.Table)
	if !ok {
		return nil, nil
	}
	for i, c := range on {
		lx, rx := j.equalSides(c, left.relations, l.self)
		if _, column := rx.(*expr.Column); !column {
			continue
		}
		list, ok := rx.Type().Array()
		if !ok {
			continue
		}
		array := j.planner.NewOuterParam(list)
		among, err := expr.NewAnyAll(rx, "=", array, false)
		if err != nil {
			continue
		}
		q, err := j.planner.pushIntoQuery(r.Query, r.Base, among)
		if q == nil || err != nil {
			return nil, err
		}
		if expr.HasSubquery(q.Where) {
			return nil, nil
		}
		scan, err := j.scanOf(t, q.Where)
		if err != nil {
			return nil, err
		}
		if !j.worthArrayLookUp(left, scan.Access, array) {
			continue
		}
		right := &subplan{planner: j.planner, relations: l.self, rows: left.rows}
		var conds []condition
		if right.stage, conds, err = j.planner.planDerivedTable(&logical.Subquery{Base: r.Base, Query: q}, l.conds); err != nil {
			return nil, err
		}
		right.setAllColumns(r.Base, len(q.Output), j)
		if err := right.filter(conds); err != nil {
			return nil, err
		}
		rest := append(on[:i:i], on[i+1:]...)
		return j.joinBatches(kind, left, right, l, t, []lookUpKey{{cond: c, left: lx, right: rx}}, []*expr.Param{array}, rest)
	}
	return nil, nil
}

// worthArrayLookUp reports whether the access path looks up rows by the elements of the array parameter, and is
// likely to be cheaper than a full scan. The array holds one value per left row.
func (j *joinPlanner) worthArrayLookUp(left *subplan, a *plan.Access, array *expr.Param) bool {
	if a.All {
		return looksUpByArray(a, array) && j.planner.preferLookUps(left.rows*indexLookUpCost, j.planner.tableRows(a.Table))
	}
	by := slices.ContainsFunc(a.Alternatives, func(a plan.KeyCondition) bool {
		return slices.ContainsFunc(a.Prefix, func(v plan.KeyValues) bool { return v.Array == expr.Expr(array) })
	})
	return by && j.worthLookUp(left, &logical.Table{Table: a.Table}, a)
}
