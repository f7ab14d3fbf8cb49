package search

import (
	"slices"

	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/planner/plans/logical"
	"github.com/ssmr/ssmr/planner/plans/optimize/access"
	"github.com/ssmr/ssmr/planner/plans/optimize/normalize"
	"github.com/ssmr/ssmr/planner/plans/optimize/transform"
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
	from, to     *transform.Leaf
	colocatedKey object.OID // the foreign key of to on whose mark that relies, or 0
}

// inheritGroups finds the tables of a join tree that can inherit a placement group. scanOf applies the result.
func (j *joinPlanner) inheritGroups(tree transform.Node) {
	if !j.Planner.UsesFollowedKeys || len(j.Leaves) < 2 || len(j.Leaves) > maxConfinedRelations || !j.Planner.Rules.Enabled(rule.JoinedGroup) {
		return
	}
	edges := j.groupEdges(nil, tree)
	if len(edges) == 0 {
		return
	}
	anchors := map[*transform.Leaf]*plan.Access{}
	for _, e := range edges {
		if _, known := anchors[e.from]; !known {
			anchors[e.from] = j.anchorOf(e.from)
		}
	}
	j.joinedGroups = map[*logical.Table]*plan.JoinedGroup{}
	for l, anchor := range anchors {
		if t := transform.TableOf(l); anchor != nil && t.Lock == nil { // its lookups by id then need no hints
			j.joinedGroups[t] = &plan.JoinedGroup{Anchor: anchor}
		}
	}
	for changed := true; changed; {
		changed = false
		for _, e := range edges {
			anchor, t := anchors[e.from], transform.TableOf(e.to)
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
func (j *joinPlanner) groupEdges(edges []groupEdge, n transform.Node) []groupEdge {
	add := func(from, to transform.Node, on []normalize.Condition) {
		targets := transform.NonNullableRelations(to)
		for a := range from.Relations().Each {
			for b := range targets.Each {
				if key, ok := matchesWithinGroup(j.Leaves[a], j.Leaves[b], on); ok && j.Planner.CheckCancelled() == nil {
					edges = append(edges, groupEdge{j.Leaves[a], j.Leaves[b], key})
				}
			}
		}
	}
	switch n := n.(type) {
	case *transform.InnerJoin:
		add(n, n, n.Conds)
		for _, item := range n.Items {
			edges = j.groupEdges(edges, item)
		}
	case *transform.OuterJoin:
		if n.Kind != plan.FullJoin {
			add(n.Left, n.Right, n.On)
		}
		if n.Kind == plan.SemiJoin {
			add(n.Right, n.Left, n.On)
		}
		edges = j.groupEdges(j.groupEdges(edges, n.Left), n.Right)
	}
	return edges
}

// matchesWithinGroup reports whether the conditions match the rows of two tables only within a placement group. If that relies
// on a colocated key of to, it returns the key.
func matchesWithinGroup(from, to *transform.Leaf, on []normalize.Condition) (colocatedKey object.OID, ok bool) {
	a, b := transform.TableOf(from), transform.TableOf(to)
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
func equatesGroups(a, b *logical.Table, on []normalize.Condition) bool {
	for i := range a.Table.Placement.Group.Columns {
		if !equatesColumns(on, a.Base+a.Table.PrimaryKey[i], b.Base+b.Table.PrimaryKey[i]) {
			return false
		}
	}
	return true
}

// anchorOf returns plan.JoinedGroup.Anchor for a table whose own conditions select one placement group, or nil.
func (j *joinPlanner) anchorOf(l *transform.Leaf) *plan.Access {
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
		if v.Null || normalize.HasOuterParam(v.Exprs[0]) || expr.HasSubquery(v.Exprs[0]) {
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
		a.KeysInGroup = access.FindKeysInGroup(j.Planner, a, a.Conditions)
	}
}
