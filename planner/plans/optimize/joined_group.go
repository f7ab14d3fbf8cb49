package optimize

import (
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/planner/plans/logical"
	"github.com/ssmr/ssmr/planner/plans/plan"
	"github.com/ssmr/ssmr/planner/plans/rule"
)

// A tenant's query usually names the tenant for one table only. If a join matches rows only within a placement group, the
// other table inherits that placement group (plan.JoinedGroup). Any join order and any join method then stay in one
// partition, so the planner can choose them as it does for tables without placement groups.

// maxConfinedRelations limits the joins whose tables inherit placement groups, because all pairs of tables are examined.
const maxConfinedRelations = 32

// groupEdge states that a row of the table to matters only if it matches a row of the table from in its own placement group.
type groupEdge struct {
	from, to     *relationLeaf
	colocatedKey object.OID // the foreign key of to on whose mark that relies, or 0
}

// inheritGroups finds the tables of a join tree that can inherit a placement group. scanOf applies the result.
func (j *joinPlanner) inheritGroups(tree joinNode) {
	if !j.planner.UsesFollowedKeys || len(j.leaves) < 2 || len(j.leaves) > maxConfinedRelations || !j.planner.Rules.Enabled(rule.JoinedGroup) {
		return
	}
	edges := j.groupEdges(nil, tree)
	if len(edges) == 0 {
		return
	}
	anchors := map[*relationLeaf]*plan.Access{}
	for _, e := range edges {
		if _, known := anchors[e.from]; !known {
			anchors[e.from] = j.anchorOf(e.from)
		}
	}
	j.joinedGroups = map[*logical.Table]*plan.JoinedGroup{}
	for l, anchor := range anchors {
		if t := tableOf(l); anchor != nil && t.Lock == nil { // its lookups by id then need no hints
			j.joinedGroups[t] = &plan.JoinedGroup{Anchor: anchor}
		}
	}
	for changed := true; changed; {
		changed = false
		for _, e := range edges {
			anchor, t := anchors[e.from], tableOf(e.to)
			if anchor == nil || anchors[e.to] != nil || e.colocatedKey != 0 && j.joinedGroups[t] != nil {
				continue
			}
			j.joinedGroups[t] = &plan.JoinedGroup{Anchor: anchor, ColocatedKey: e.colocatedKey}
			if e.colocatedKey == 0 { // a partition checks only the marks of the table that it reads
				anchors[e.to], changed = anchor, true
			}
		}
	}
}

// groupEdges appends the edges of a join tree.
func (j *joinPlanner) groupEdges(edges []groupEdge, n joinNode) []groupEdge {
	add := func(from, to joinNode, on []condition) {
		targets := nonNullableRelations(to)
		for a := range from.relations().each {
			for b := range targets.each {
				if key, ok := matchesWithinGroup(j.leaves[a], j.leaves[b], on); ok && j.planner.checkCancelled() == nil {
					edges = append(edges, groupEdge{j.leaves[a], j.leaves[b], key})
				}
			}
		}
	}
	switch n := n.(type) {
	case *innerJoin:
		add(n, n, n.conds)
		for _, item := range n.items {
			edges = j.groupEdges(edges, item)
		}
	case *outerJoin:
		if n.kind != plan.FullJoin {
			add(n.left, n.right, n.on)
		}
		if n.kind == plan.SemiJoin {
			add(n.right, n.left, n.on)
		}
		edges = j.groupEdges(j.groupEdges(edges, n.left), n.right)
	}
	return edges
}

// matchesWithinGroup reports whether the conditions match the rows of two tables only within a placement group. If that relies
// on a colocated key of to, it returns the key.
func matchesWithinGroup(from, to *relationLeaf, on []condition) (colocatedKey object.OID, ok bool) {
	a, b := tableOf(from), tableOf(to)
	if from == to || a == nil || b == nil || b.Lock != nil || b.Table.Placement.Group.Columns == 0 || a.Table.Placement.Group != b.Table.Placement.Group {
		return 0, false
	}
	if joinsAlongFollowedKey(from, to, on) || joinsAlongFollowedKey(to, from, on) || equatesGroups(a, b, on) {
		return 0, true
	}
	for i := range b.Table.ForeignKeys {
		if k := &b.Table.ForeignKeys[i]; k.RoutesSearches() && joinsAlong(b, k, from, on) && plan.ReferencesSameTypes(b.Table, k, a.Table) {
			return k.OID, true
		}
	}
	return 0, false
}

// equatesGroups reports whether the conditions equate all placement group columns of two tables.
func equatesGroups(a, b *logical.Table, on []condition) bool {
	for i := range a.Table.Placement.Group.Columns {
		if !equatesColumns(on, a.Base+a.Table.PrimaryKey[i], b.Base+b.Table.PrimaryKey[i]) {
			return false
		}
	}
	return true
}

// anchorOf returns plan.JoinedGroup.Anchor for a table whose own conditions select one placement group, or nil.
func (j *joinPlanner) anchorOf(l *relationLeaf) *plan.Access {
	scan := j.trialScan(l)
	if scan == nil {
		return nil
	}
	switch a := scan.Access; {
	case a.SinglePartition():
		return leadingKeys(a, a.Table.Placement.Group.Columns)
	case a.ParentKeys != nil && a.ColocatedKey == 0 && a.ParentKeys.IsSingleKey():
		if keys := leadingKeys(a.ParentKeys, len(a.ParentKeys.Table.PrimaryKey)); keys != nil {
			return &plan.Access{Table: a.Table, All: true, ParentKeys: keys}
		}
	}
	return nil
}

// leadingKeys returns an access that has only the values of the first n key columns of a, which must be fixed. It returns nil
// unless any scan of the statement can evaluate them, with the same result.
func leadingKeys(a *plan.Access, n int) *plan.Access {
	if len(a.Alternatives) == 0 {
		return nil
	}
	prefix := slices.Clone(a.Alternatives[0].Prefix[:n])
	for i, v := range prefix {
		if v.Null || hasOuterParam(v.Exprs[0]) || expr.HasSubquery(v.Exprs[0]) {
			return nil
		}
		prefix[i].Range = plan.Range{}
	}
	return &plan.Access{Table: a.Table, Alternatives: []plan.KeyCondition{{Prefix: prefix}}}
}

// confine gives an access to t the placement group that t has inherited, unless the access is at least as narrow without it.
func (j *joinPlanner) confine(t *logical.Table, a *plan.Access) {
	g := j.joinedGroups[t]
	if g != nil && a.All && !a.InOneGroup() && (a.Entries == nil || a.ByHintedKey() && g.ColocatedKey == 0) {
		rule.JoinedGroup.Record()
		a.JoinedGroup = g
		a.KeysInGroup = j.planner.findKeysInGroup(a, a.Conditions)
	}
}

// findKeysInGroup returns plan.Access.KeysInGroup for an access whose conditions are terms.
func (p *Planner) findKeysInGroup(a *plan.Access, terms []expr.Expr) *plan.Access {
	own := a.Table.PrimaryKey[a.Table.Placement.Group.Columns:]
	if a.ParentKeys == nil && a.JoinedGroup == nil || a.Entries != nil || len(own) == 0 {
		return nil
	}
	by := *a.Table
	by.PrimaryKey, by.Placement = own, catalog.Placement{}
	if keys, _ := p.findKeys(&by, terms, false); !keys.All {
		return keys
	}
	return nil
}

// groupShare estimates the fraction of the table's rows in the placement group that an access reads. The access may belong to another
// table with the same placement groups. If it is nil, or its placement group is unknown, the largest one is assumed, because
// a plan must suit the largest tenant too.
func (e *accessEstimator) groupShare(a *plan.Access) float64 {
	if a != nil && a.JoinedGroup != nil {
		a = a.JoinedGroup.Anchor
	}
	if a != nil && a.ParentKeys != nil {
		if share, known := e.planner.estimator(a.Table).shareOfParent(a.ParentKeys); known {
			return share
		}
	}
	share := 1.0
	for i, column := range e.table.PrimaryKey[:e.table.Placement.Group.Columns] {
		if e.column(column) == nil {
			share = min(share, defaultKeySelectivity)
			continue
		}
		stats := &e.stats.Columns[column]
		own := 1 / max(stats.Distinct, 1)
		switch {
		case stats.Unknown:
			own = max(own, defaultKeySelectivity)
		case a != nil && a.SinglePartition() && e.isKnown(a.Alternatives[0].Prefix[i].Exprs[0]):
			own = e.valueSelectivity(column, 0, &a.Alternatives[0].Prefix[i])
		case len(stats.Common) > 0:
			own = max(own, stats.Common[0].Share)
		}
		share = min(share, own)
	}
	return share
}

// shareOfParent is groupShare for the value of a foreign key. It returns false unless the key has about as many values as there
// are placement groups, which means that it references the table at the top.
func (e *accessEstimator) shareOfParent(keys *plan.Access) (share float64, known bool) {
	key, group := keys.Table.PrimaryKey[0], e.table.PrimaryKey[0]
	if len(keys.Alternatives) != 1 || !keys.IsSingleKey() || e.column(key) == nil || e.column(group) == nil {
		return 0, false
	}
	value, stats := &keys.Alternatives[0].Prefix[0], &e.stats.Columns[key]
	if stats.Unknown || stats.Distinct > 1.5*e.stats.Columns[group].Distinct || !e.isKnown(value.Exprs[0]) {
		return 0, false
	}
	return e.valueSelectivity(key, 0, value), true
}

// isKnown reports whether the value of x is available during planning.
func (e *accessEstimator) isKnown(x expr.Expr) bool {
	_, known, err := e.planner.bindToSample(e.stats, 0, x)
	return known && err == nil
}

// readsWholeGroups reports whether the key conditions of an access restrict at most its placement group. A table without placement
// groups would have no key conditions then.
func readsWholeGroups(a *plan.Access) bool {
	return a.All || len(a.Alternatives) == 1 && a.SinglePartition() && listsOnlyGroups(a)
}

// listsOnlyGroups reports whether the key conditions of an access select some placement groups with all of their rows.
func listsOnlyGroups(a *plan.Access) bool {
	n := a.Table.Placement.Group.Columns
	return !a.All && n > 0 && !a.IsPointLookup() && !slices.ContainsFunc(a.Alternatives, func(alt plan.KeyCondition) bool {
		return len(alt.Prefix) != n || len(alt.Range.Lower)+len(alt.Range.Upper) > 0
	})
}
