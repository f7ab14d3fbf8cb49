package search

import (
	"math"
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/planner/plans/logical"
	"github.com/ssmr/ssmr/planner/plans/optimize/normalize"
	"github.com/ssmr/ssmr/planner/plans/optimize/transform"
	"github.com/ssmr/ssmr/planner/plans/plan"
)

// joinsAlongFollowedKey reports whether the conditions equate the followed foreign key of child with the key of parent
// that it references. Matching rows are then in the same placement group.
func joinsAlongFollowedKey(child, parent *transform.Leaf, on []normalize.Condition) bool {
	from, _ := child.Rel.(*logical.Table)
	return from != nil && joinsAlong(from, from.Table.FollowedKey(), parent, on)
}

// joinsWithinGroup is like joinsAlongFollowedKey, but also accepts colocated keys. Only costs may depend on the result,
// because such a key can lose its mark.
func joinsWithinGroup(child, parent *transform.Leaf, on []normalize.Condition) bool {
	from, _ := child.Rel.(*logical.Table)
	return joinsAlongFollowedKey(child, parent, on) || from != nil && slices.ContainsFunc(from.Table.ForeignKeys, func(k catalog.ForeignKey) bool {
		return k.RoutesSearches() && joinsAlong(from, &k, parent, on)
	})
}

// joinsAlong reports whether the conditions equate a foreign key of from with the referenced key of parent. k may be nil.
func joinsAlong(from *logical.Table, k *catalog.ForeignKey, parent *transform.Leaf, on []normalize.Condition) bool {
	to, _ := parent.Rel.(*logical.Table)
	if k == nil || to == nil || k.Parent != to.Table.OID {
		return false
	}
	for i := range k.Columns {
		if !equatesColumns(on, from.Base+k.Columns[i], to.Base+k.ParentColumns[i]) {
			return false
		}
	}
	return true
}

// equatesColumns reports whether one of the conditions satisfies equatesKeys, in either direction.
func equatesColumns(on []normalize.Condition, a, b logical.ColumnID) bool {
	return slices.ContainsFunc(on, func(x normalize.Condition) bool { return equatesKeys(x.Expr, a, b) || equatesKeys(x.Expr, b, a) })
}

// equatesKeys reports whether x is a = b, for two columns whose equal values have equal key encodings.
func equatesKeys(x expr.Expr, a, b logical.ColumnID) bool {
	call, ok := x.(*expr.Call)
	if !ok || call.Op != "=" || len(call.Args) != 2 || call.Args[0].Type().Kind() != call.Args[1].Type().Kind() {
		return false
	}
	is := func(x expr.Expr, id logical.ColumnID) bool {
		c, ok := x.(*expr.Column)
		return ok && c.Index == id && equalByKeyEncoding(c.Typ)
	}
	return is(call.Args[0], a) && is(call.Args[1], b)
}

// followsOrLeads reports whether l is joined to an earlier table along a followed foreign key, in either direction.
func (c *colocatedJoin) followsOrLeads(l *transform.Leaf, on []normalize.Condition) bool {
	return slices.ContainsFunc(c.tables, func(other colocatedTable) bool {
		return joinsAlongFollowedKey(l, other.Leaf, on) || joinsAlongFollowedKey(other.Leaf, l, on)
	})
}

// scatterCost is the cost of a scan that visits all partitions, although the join could stay in one. It ensures that
// small tables are looked up too.
const scatterCost = 1000

// lookUpStaysInGroup reports whether the rows of l that match the relations in left are probably in one placement group.
// That is the case if l is joined to one of them along a followed or colocated key, and one of them reads a single group.
// Lookups then stay in that group's partition, so they are better than a full scan even if they examine more rows.
func (j *joinPlanner) lookUpStaysInGroup(left normalize.RelationSet, l *transform.Leaf, on []normalize.Condition) bool {
	t, ok := l.Rel.(*logical.Table)
	if !ok || t.Lock != nil || !t.Table.Grouped() {
		return false
	}
	anyLeft := func(condition func(*transform.Leaf) bool) bool {
		for i := range left.Each {
			if j.Leaves[i] != l && condition(j.Leaves[i]) {
				return true
			}
		}
		return false
	}
	group := t.Table.Placement.Group.ID
	return anyLeft(func(other *transform.Leaf) bool {
		return joinsWithinGroup(l, other, on) || joinsWithinGroup(other, l, on)
	}) && !j.readsOneGroup(l, group) && anyLeft(func(other *transform.Leaf) bool { return j.readsOneGroup(other, group) })
}

// readsOneGroup reports whether l is a table with the given placement groups, and is restricted to one of them.
func (j *joinPlanner) readsOneGroup(l *transform.Leaf, groups object.TableID) bool {
	t, ok := l.Rel.(*logical.Table)
	if !ok || t.Table.Placement.Group.ID != groups {
		return false
	}
	a := j.trialAccess(l)
	return a != nil && (a.SinglePartition() || a.InOneGroup() || a.BySecondaryKey() || a.ByHintedKey() && a.Entries.IsSingleKey())
}

// reversalScatters reports whether the right side of a semi-join would visit all partitions if it were read first, although the
// left side finds its rows by a key, and the join conditions name the placement group of their matches.
func (j *joinPlanner) reversalScatters(n *transform.OuterJoin) bool {
	left, right := transform.TableOf(n.Left), transform.TableOf(n.Right)
	if left == nil || right == nil || right.Table.Placement.Group.Columns == 0 || left.Table.Placement.Group != right.Table.Placement.Group {
		return false
	}
	groupKey := right.Table.PrimaryKey[:right.Table.Placement.Group.Columns]
	if k := right.Table.FollowedKey(); k != nil {
		groupKey = k.Columns
	}
	for _, column := range groupKey {
		isJoinKey := func(c normalize.Condition) bool {
			_, own := j.equalSides(c, n.Left.Relations(), n.Right.Relations())
			key := normalize.UnderlyingColumn(own)
			return key != nil && key.Index == right.Base+column
		}
		if !slices.ContainsFunc(n.On, isJoinKey) {
			return false
		}
	}
	return !scatters(j.trialAccess(n.Left.(*transform.Leaf))) && scatters(j.trialAccess(n.Right.(*transform.Leaf)))
}

// scatters reports whether an access, which may be nil, has no key that selects partitions.
func scatters(a *plan.Access) bool {
	return a == nil || a.All && a.Entries == nil && a.ParentKeys == nil && a.JoinedGroup == nil
}

// barrierScatterCost returns scatterCost if n is a security barrier that would visit all partitions unless the join passes it
// keys, while another relation reads a single one of its placement groups. Otherwise it returns 0.
func (j *joinPlanner) barrierScatterCost(n transform.Node) float64 {
	l, ok := n.(*transform.Leaf)
	if !ok || transform.TableOf(l) != nil || len(j.Leaves) > maxConfinedRelations {
		return 0
	}
	own := j.groupedAccess(l)
	if own == nil || !scatters(own) {
		return 0
	}
	for _, other := range j.Leaves {
		if a := j.groupedAccess(other); a != nil && a.Table.Placement.Group == own.Table.Placement.Group && a.InOneGroup() {
			return scatterCost
		}
	}
	return 0
}

// groupedAccess is like trialAccess for a table with placement groups, or for a security barrier around one. It returns nil for
// any other relation.
func (j *joinPlanner) groupedAccess(l *transform.Leaf) *plan.Access {
	if r, ok := l.Rel.(*logical.Subquery); ok && r.Query.SecurityBarrier && r.Query.Where != nil {
		l = &transform.Leaf{Rel: r.Query.From}
		for _, x := range slices.DeleteFunc(transform.FilterTerms(r.Query.Where), func(x expr.Expr) bool { return !normalize.CanPushDown(x) }) {
			l.Conds = append(l.Conds, normalize.Condition{Expr: x})
		}
	}
	if t := transform.TableOf(l); t == nil || !t.Table.Grouped() {
		return nil
	}
	return j.trialAccess(l)
}

// preferLookUpsInGroup makes the search look up an item by the keys of the other items, instead of scanning it.
func (s *joinSearch) preferLookUpsInGroup(item int) {
	s.scanCost[item] += scatterCost
	for i := range s.lookUps[item] {
		path := &s.lookUps[item][i]
		path.cost, path.fullScanCost = probeCost, math.Inf(1)
	}
}
