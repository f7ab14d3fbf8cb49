package optimize

import (
	"cmp"
	"math"
	"slices"

	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/planner/plans/logical"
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
func (j *joinPlanner) findRowLookUp(l *relationLeaf, conds []condition, usable func(plan.RowKey) bool) plan.RowLookup {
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
			for _, x := range conjuncts(branch) {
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
func (j *joinPlanner) appendRowKey(keys []plan.RowKey, l *relationLeaf, x expr.Expr) []plan.RowKey {
	var candidates []plan.RowKey
	switch x := x.(type) {
	case *expr.Call:
		if p := patternOf(x); p != plan.NoPattern && isPlainText(x.Args[0].Type()) {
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
		if j.planner.checkCancelled() == nil && j.isRowKey(l, k) && !expr.HasRoutine(x) && !j.planner.exprMayChange(x) {
			return append(keys, k)
		}
	}
	return keys
}

func (j *joinPlanner) isRowKey(l *relationLeaf, k plan.RowKey) bool {
	if of := j.condition(k.Key).relations; of.empty() || !of.subsetOf(l.self) || expr.HasSubquery(k.Key) || hasOuterParam(k.Key) {
		return false
	}
	return !slices.ContainsFunc(k.Values, func(v expr.Expr) bool {
		t := v.Type()
		if k.Array {
			t, _ = t.Elem()
		}
		return !hashAlike(k.Key.Type(), t) || j.condition(v).relations.overlaps(l.self)
	})
}

// hashAlike reports whether equal values of two types have equal hashes without a conversion.
func hashAlike(a, b datum.Type) bool {
	return a.OID == b.OID && a.Kind() != datum.KindRecord || isPlainText(a) && isPlainText(b) ||
		a.Kind() == b.Kind() && (a.Kind() == datum.KindInt || a.Kind() == datum.KindFloat)
}

func isPlainText(t datum.Type) bool {
	return t.Is(datum.Text) || t.Is(datum.Varchar) || t.Is(datum.Name)
}

// isCorrelatedKey reports whether k is an equality whose values come from an outer row or from another relation.
func isCorrelatedKey(k plan.RowKey) bool {
	return k.Pattern == plan.NoPattern && slices.ContainsFunc(k.Values, func(v expr.Expr) bool { return expr.HasColumns(v) || hasOuterParam(v) })
}

func isCorrelated(c condition) bool { return hasOuterParam(c.Expr) }

// countCorrelated returns the number of conditions that refer to an outer row.
func countCorrelated(conds []condition) int {
	_, correlated := splitCorrelated(conds)
	return len(correlated)
}

// splitCorrelated separates the conditions that refer to an outer row from the others.
func splitCorrelated(conds []condition) (own, correlated []condition) {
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
func (j *joinPlanner) hashesWindows(l *relationLeaf, r *logical.Windows, conds []condition) bool {
	_, correlated := splitCorrelated(conds)
	return j.findRowLookUp(l, correlated, isCorrelatedKey) != nil && j.isInvariantLeaf(l) &&
		!slices.ContainsFunc(correlated, func(c condition) bool { return usesOnlyPartitionByColumns(r, c.Expr) })
}

// materialize puts the subplan of l under a plan.Materialize that finds rows by the correlated keys in conds. It does
// nothing if there are none, or if the rows of l may differ between runs. The caller must still apply conds.
func (j *joinPlanner) materialize(p *subplan, l *relationLeaf, conds []condition) (err error) {
	if countCorrelated(conds) == 0 {
		return nil
	}
	lookup := j.findRowLookUp(l, conds, isCorrelatedKey)
	if lookup == nil || !j.isInvariantLeaf(l) || !j.planner.Rules.Apply(rule.Materialize) {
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
func (j *joinPlanner) computedLookUpJoin(kind plan.JoinKind, left *subplan, l *relationLeaf, on []condition) (*subplan, error) {
	if !j.searchesComputedRows(l, left.relations, on) || !j.planner.Rules.Apply(rule.ComputedLookupJoin) {
		return nil, nil
	}
	params := map[logical.ColumnID]*expr.Param{}
	var lateral []lateralParam
	conds := make([]condition, len(on))
	for i, c := range on {
		x, err := expr.RewriteInterruptible(j.planner.Folder.Interrupt, c.Expr, func(x expr.Expr) (expr.Expr, error) {
			column, ok := x.(*expr.Column)
			if !ok || j.leafOf(column.Index) == l {
				return x, nil
			}
			if params[column.Index] == nil {
				params[column.Index] = j.planner.NewOuterParam(column.Typ)
				lateral = append(lateral, lateralParam{params[column.Index], j.condition(column)})
			}
			return params[column.Index], nil
		})
		if err != nil {
			return nil, err
		}
		conds[i] = condition{Expr: x, relations: l.self, rank: c.rank}
	}
	right, err := j.planSearch(l, conds)
	if err != nil {
		return nil, err
	}
	right.lateralParams = lateral
	return j.joinSubplans(kind, left, right, nil)
}

// planSearch creates the stages that find the rows of a computed relation for which the correlated conds are true.
func (j *joinPlanner) planSearch(l *relationLeaf, conds []condition) (*subplan, error) {
	if catalogOf(l.rel) != nil {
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
func (j *joinPlanner) searchesComputedRows(l *relationLeaf, left relationSet, on []condition) bool {
	if _, stored := l.rel.(*logical.Table); stored || len(l.lateralParams) > 0 {
		return false
	}
	if catalogOf(l.rel) == nil {
		hashes := slices.ContainsFunc(on, func(c condition) bool { x, _ := j.equalSides(c, left, l.self); return x != nil })
		if hashes && !j.runsRepeatedly() || countCorrelated(l.conds) > 0 {
			return false
		}
	}
	joins := func(k plan.RowKey) bool { return isCorrelatedKey(k) && slices.ContainsFunc(k.Values, expr.HasColumns) }
	return j.findRowLookUp(l, on, joins) != nil && j.isInvariantLeaf(l)
}

// runsRepeatedly reports whether the query runs once for each outer row or for each iteration of a recursive query.
func (j *joinPlanner) runsRepeatedly() bool {
	return len(j.leaves) <= maxReorderedRelations && slices.ContainsFunc(j.leaves, func(l *relationLeaf) bool {
		r, ok := l.rel.(*logical.CTEReference)
		return ok && r.Working || countCorrelated(l.conds) > 0 ||
			slices.ContainsFunc(l.lateralParams, func(p lateralParam) bool { return isCorrelated(p.value) })
	})
}

// computedLookUpCost is the cost of one search of a computed relation without the rows that it finds, in scanned rows.
const computedLookUpCost = 4

// computedLookUpPaths returns the ways to search l by values from the other items of g, cheapest first.
func (j *joinPlanner) computedLookUpPaths(l *relationLeaf, g *innerJoin, sets func(relationSet) itemSet) (out []lookUpPath) {
	t := catalogOf(l.rel)
	for _, c := range g.conds {
		if !c.relations.overlaps(l.self) {
			continue
		}
		by, one, rows := sets(c.relations)&^sets(l.self), []condition{c}, 1.0
		if t != nil {
			lookup := j.findCatalogLookUp(l, one)
			if lookup == nil {
				continue
			}
			rows = min(lookUpRows(l, lookup), j.catalogRowsExamined(l))
		} else if !j.searchesComputedRows(l, g.all.without(l.self), one) {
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
