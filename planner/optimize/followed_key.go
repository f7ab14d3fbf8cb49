package optimize

import (
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/expr"
	"github.com/ssmr/ssmr/planner/logical"
	"github.com/ssmr/ssmr/planner/plan"
)

// findParentKeys returns the values to which terms restrict the followed foreign key of t (plan.Access.ParentKeys). It
// returns nil if they do not fix all of its columns.
func (p *Planner) findParentKeys(t *catalog.Table, terms []expr.Expr) *plan.Access {
	k := t.FollowedKey()
	if k == nil || !p.UsesFollowedKeys {
		return nil
	}
	by := *t
	by.PrimaryKey, by.Placement = k.Columns, catalog.Placement{}
	if keys, _ := p.findKeys(&by, terms, false); keys.IsPointLookup() {
		return keys
	}
	return nil
}

// joinsAlongFollowedKey reports whether the conditions equate the followed foreign key of child with the key of parent
// that it references. Matching rows are then in the same placement group.
func (c *colocatedJoin) joinsAlongFollowedKey(child, parent *relationLeaf, on []condition) bool {
	from, to := child.rel.(*logical.Table), parent.rel.(*logical.Table)
	k := from.Table.FollowedKey()
	if k == nil || k.Parent != to.Table.OID {
		return false
	}
	for i := range k.Columns {
		a, b := from.Base+k.Columns[i], to.Base+k.ParentColumns[i]
		if !slices.ContainsFunc(on, func(x condition) bool { return equatesKeys(x.Expr, a, b) || equatesKeys(x.Expr, b, a) }) {
			return false
		}
	}
	return true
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
func (c *colocatedJoin) followsOrLeads(l *relationLeaf, on []condition) bool {
	return slices.ContainsFunc(c.tables, func(other colocatedTable) bool {
		return c.joinsAlongFollowedKey(l, other.relationLeaf, on) || c.joinsAlongFollowedKey(other.relationLeaf, l, on)
	})
}

// prefersIndexJoin reports whether the join should not be pushed down, because it needs only the children of a few
// rows. A partition would read all rows of the follower in the placement group, whereas an index on the followed key
// finds the children directly, and in the same partition.
func (c *colocatedJoin) prefersIndexJoin(first *plan.Scan) bool {
	if !first.Access.ByHintedKey() && first.Access.ParentKeys == nil {
		return false
	}
	cost := c.planner.estimateScanRows(first) * indexLookUpCost
	return slices.ContainsFunc(c.tables[1:], func(l colocatedTable) bool {
		k := l.table.FollowedKey()
		return k != nil && l.join.Keys == 0 && c.planner.preferLookUps(cost, c.planner.fullScanCost(l.rel.(*logical.Table))) &&
			slices.ContainsFunc(l.table.Indexes, func(x catalog.Index) bool { return x.Where == nil && x.Keys[0].Column == k.Columns[0] })
	})
}
