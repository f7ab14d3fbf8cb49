package search

import (
	"cmp"
	"math"
	"slices"

	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/planner/plans/logical"
	"github.com/ssmr/ssmr/planner/plans/optimize/access"
	"github.com/ssmr/ssmr/planner/plans/optimize/normalize"
	"github.com/ssmr/ssmr/planner/plans/optimize/transform"
	"github.com/ssmr/ssmr/planner/plans/plan"
	"github.com/ssmr/ssmr/planner/plans/rule"
)

// A relation that the coordinator computes, such as a WITH query, has no index. If it is searched once for each row of
// an outer query, plan.Materialize computes it once and hashes it. System catalogs also have access paths of their own
// (catalog_scan.go).

// maxLookUpAlternatives limits the branches of an OR that becomes a plan.RowLookup.
const maxLookUpAlternatives = 64

// findRowLookUp returns a lookup that finds the rows of l for which conds are true. Each alternative has a key for
// which usable is true. It returns nil if there is no such lookup. The keys refer to columns by id.
func (j *joinPlanner) findRowLookUp(l *transform.Leaf, conds []normalize.Condition, usable func(plan.RowKey) bool) plan.RowLookup {
	var common []plan.RowKey
	for _, c := range conds {
		common = j.appendRowKey(common, l, c.Expr)
	}
	if slices.ContainsFunc(common, usable) {
		return plan.RowLookup{common}
	}
	for _, c := range conds {
		or, ok := c.Expr.(*expr.Or)
		if !ok || len(or.Args) > maxLookUpAlternatives {
			continue
		}
		var lookup plan.RowLookup
		for _, branch := range or.Args {
			keys := slices.Clone(common)
			for _, x := range normalize.Conjuncts(branch) {
				keys = j.appendRowKey(keys, l, x)
			}
			if slices.ContainsFunc(keys, usable) {
				lookup = append(lookup, keys)
			}
		}
		if len(lookup) == len(or.Args) {
			return lookup
		}
	}
	return nil
}

// appendRowKey appends x to keys if it compares an expression over the rows of l with values from elsewhere.
func (j *joinPlanner) appendRowKey(keys []plan.RowKey, l *transform.Leaf, x expr.Expr) []plan.RowKey {
	var candidates []plan.RowKey
	switch x := x.(type) {
	case *expr.Call:
		if p := access.PatternOf(x); p != plan.NoPattern && isPlainText(x.Args[0].Type()) {
			if c, ok := x.Args[1].(*expr.Const); !ok || c.Value.IsNull() || p.HasLiteralPrefix(c.Value) {
				candidates = []plan.RowKey{{Key: x.Args[0], Values: x.Args[1:], Pattern: p}}
			}
		} else if x.Op == "=" && len(x.Args) == 2 {
			candidates = []plan.RowKey{{Key: x.Args[0], Values: x.Args[1:]}, {Key: x.Args[1], Values: x.Args[:1]}}
		}
	case *expr.In:
		if !x.Not {
			candidates = []plan.RowKey{{Key: x.Left, Values: x.List}}
		}
	case *expr.AnyAll:
		if !x.All && x.Op == "=" {
			candidates = []plan.RowKey{{Key: x.Left, Values: []expr.Expr{x.Array}, Array: true}}
		}
	}
	for _, k := range candidates {
		if j.Planner.CheckCancelled() == nil && j.isRowKey(l, k) && !expr.HasRoutine(x) && !normalize.ExprMayChange(j.Planner, x) {
			return append(keys, k)
		}
	}
	return keys
}

func (j *joinPlanner) isRowKey(l *transform.Leaf, k plan.RowKey) bool {
	if of := j.Condition(k.Key).Relations; of.Empty() || !of.SubsetOf(l.Self) || expr.HasSubquery(k.Key) || normalize.HasOuterParam(k.Key) {
		return false
	}
	return !slices.ContainsFunc(k.Values, func(v expr.Expr) bool {
		t := v.Type()
		if k.Array {
			t, _ = t.Elem()
		}
		return !HashAlike(k.Key.Type(), t) || j.Condition(v).Relations.Overlaps(l.Self)
	})
}

// HashAlike reports whether equal values of two types have equal hashes without a conversion.
func HashAlike(a, b datum.Type) bool {
	return a.OID == b.OID && a.Kind() != datum.KindRecord || isPlainText(a) && isPlainText(b) ||
		a.Kind() == b.Kind() && (a.Kind() == datum.KindInt || a.Kind() == datum.KindFloat)
}

func isPlainText(t datum.Type) bool {
	return t.Is(datum.Text) || t.Is(datum.Varchar) || t.Is(datum.Name)
}

// isCorrelatedKey reports whether k is an equality whose values come from an outer row or from another relation.
func isCorrelatedKey(k plan.RowKey) bool {
	return k.Pattern == plan.NoPattern && slices.ContainsFunc(k.Values, func(v expr.Expr) bool { return expr.HasColumns(v) || normalize.HasOuterParam(v) })
}

func isCorrelated(c normalize.Condition) bool { return normalize.HasOuterParam(c.Expr) }

// countCorrelated returns the number of conditions that refer to an outer row.
func countCorrelated(conds []normalize.Condition) int {
	_, correlated := splitCorrelated(conds)
	return len(correlated)
}

// splitCorrelated separates the conditions that refer to an outer row from the others.
func splitCorrelated(conds []normalize.Condition) (own, correlated []normalize.Condition) {
	for _, c := range conds {
		if isCorrelated(c) {
			correlated = append(correlated, c)
		} else {
			own = append(own, c)
		}
	}
	return own, correlated
}

// hashesWindows reports whether the window functions r of l should be computed once for all outer rows. That is not the
// case if an outer row selects a window partition.
func (j *joinPlanner) hashesWindows(l *transform.Leaf, r *logical.Windows, conds []normalize.Condition) bool {
	_, correlated := splitCorrelated(conds)
	return j.findRowLookUp(l, correlated, isCorrelatedKey) != nil && j.isInvariantLeaf(l) &&
		!slices.ContainsFunc(correlated, func(c normalize.Condition) bool { return usesOnlyPartitionByColumns(r, c.Expr) })
}

// materialize puts the subplan of l under a plan.Materialize that finds rows by the correlated keys in conds. It does
// nothing if there are none, or if the rows of l may differ between runs. The caller must still apply conds.
func (j *joinPlanner) materialize(p *subplan, l *transform.Leaf, conds []normalize.Condition) (err error) {
	if countCorrelated(conds) == 0 {
		return nil
	}
	lookup := j.findRowLookUp(l, conds, isCorrelatedKey)
	if lookup == nil || !j.isInvariantLeaf(l) || !j.Planner.Rules.Apply(rule.Materialize) {
		return nil
	}
	for i, keys := range lookup {
		lookup[i] = nil
		hasList := false
		for _, k := range keys {
			list := k.Array || len(k.Values) > 1
			if !isCorrelatedKey(k) || list && hasList {
				continue
			}
			if k.Key, err = p.toPositions(k.Key); err != nil {
				return err
			}
			lookup[i], hasList = append(lookup[i], k), hasList || list
		}
	}
	p.stage, p.filterable = &plan.Materialize{Input: p.stage, Lookup: lookup}, nil
	return nil
}

// computedLookUpJoin plans a join that searches a computed relation once for each left row. It returns nil if a hash join
// is better or no join condition is a key.
func (j *joinPlanner) computedLookUpJoin(kind plan.JoinKind, left *subplan, l *transform.Leaf, on []normalize.Condition) (*subplan, error) {
	if !j.searchesComputedRows(l, left.relations, on) || !j.Planner.Rules.Apply(rule.ComputedLookupJoin) {
		return nil, nil
	}
	params := map[logical.ColumnID]*expr.Param{}
	var lateral []transform.LateralParam
	conds := make([]normalize.Condition, len(on))
	for i, c := range on {
		x, err := expr.RewriteInterruptible(j.Planner.Folder.Interrupt, c.Expr, func(x expr.Expr) (expr.Expr, error) {
			column, ok := x.(*expr.Column)
			if !ok || j.LeafOf(column.Index) == l {
				return x, nil
			}
			if params[column.Index] == nil {
				params[column.Index] = j.Planner.NewOuterParam(column.Typ)
				lateral = append(lateral, transform.LateralParam{Param: params[column.Index], Value: j.Condition(column)})
			}
			return params[column.Index], nil
		})
		if err != nil {
			return nil, err
		}
		conds[i] = normalize.Condition{Expr: x, Relations: l.Self, Rank: c.Rank}
	}
	right, err := j.planSearch(l, conds)
	if err != nil {
		return nil, err
	}
	right.lateralParams = lateral
	return j.joinSubplans(kind, left, right, nil)
}

// planSearch creates the stages that find the rows of a computed relation for which the correlated conds are true.
func (j *joinPlanner) planSearch(l *transform.Leaf, conds []normalize.Condition) (*subplan, error) {
	if normalize.CatalogOf(l.Rel) != nil {
		return j.planLeaf(l, conds)
	}
	p, err := j.planLeaf(l, nil)
	if err == nil {
		err = j.materialize(p, l, conds)
	}
	if err != nil {
		return nil, err
	}
	return p, p.filter(conds)
}

// searchesComputedRows reports whether computedLookUpJoin applies to a join of the relations in left with l.
//
// A system catalog is always searched, which also keeps the order of both sides. Another relation is searched if a hash
// join would have no key, or would build its table again for each outer row.
func (j *joinPlanner) searchesComputedRows(l *transform.Leaf, left normalize.RelationSet, on []normalize.Condition) bool {
	if _, stored := l.Rel.(*logical.Table); stored || len(l.LateralParams) > 0 {
		return false
	}
	if normalize.CatalogOf(l.Rel) == nil {
		hashes := slices.ContainsFunc(on, func(c normalize.Condition) bool { x, _ := j.equalSides(c, left, l.Self); return x != nil })
		if hashes && !j.runsRepeatedly() || countCorrelated(l.Conds) > 0 {
			return false
		}
	}
	joins := func(k plan.RowKey) bool { return isCorrelatedKey(k) && slices.ContainsFunc(k.Values, expr.HasColumns) }
	return j.findRowLookUp(l, on, joins) != nil && j.isInvariantLeaf(l)
}

// runsRepeatedly reports whether the query runs once for each outer row or for each iteration of a recursive query.
func (j *joinPlanner) runsRepeatedly() bool {
	return len(j.Leaves) <= transform.MaxReorderedRelations && slices.ContainsFunc(j.Leaves, func(l *transform.Leaf) bool {
		r, ok := l.Rel.(*logical.CTEReference)
		return ok && r.Working || countCorrelated(l.Conds) > 0 ||
			slices.ContainsFunc(l.LateralParams, func(p transform.LateralParam) bool { return isCorrelated(p.Value) })
	})
}

// computedLookUpCost is the cost of one search of a computed relation without the rows that it finds, in scanned rows.
const computedLookUpCost = 4

// computedLookUpPaths returns the ways to search l by values from the other items of g, cheapest first.
func (j *joinPlanner) computedLookUpPaths(l *transform.Leaf, g *transform.InnerJoin, sets func(normalize.RelationSet) itemSet) (out []lookUpPath) {
	t := normalize.CatalogOf(l.Rel)
	for _, c := range g.Conds {
		if !c.Relations.Overlaps(l.Self) {
			continue
		}
		by, one, rows := sets(c.Relations)&^sets(l.Self), []normalize.Condition{c}, 1.0
		if t != nil {
			lookup := j.findCatalogLookUp(l, one)
			if lookup == nil {
				continue
			}
			rows = min(lookUpRows(l, lookup), j.catalogRowsExamined(l))
		} else if !j.searchesComputedRows(l, g.All.Without(l.Self), one) {
			continue
		}
		if by != 0 {
			out = append(out, lookUpPath{keySources: by, cost: computedLookUpCost + rows, fullScanCost: math.Inf(1)})
		}
	}
	slices.SortStableFunc(out, func(a, b lookUpPath) int { return cmp.Compare(a.cost, b.cost) })
	if t != nil && t.ListsColumns { // finding columns by their type, for example, would return them out of order
		out = append(out, lookUpPath{cost: computedLookUpCost * j.catalogRowsExamined(l), fullScanCost: math.Inf(1)})
	}
	return out
}

// isInvariantLeaf reports whether the relation of l is invariant. It ignores the conditions of l.
func (j *joinPlanner) isInvariantLeaf(l *transform.Leaf) bool {
	return len(l.LateralParams) == 0 && (&normalize.Invariance{Planner: j.Planner}).Relation(l.Rel)
}
