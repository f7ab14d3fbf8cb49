package access

import (
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/planner/plans/optimize/core"
	"github.com/ssmr/ssmr/planner/plans/optimize/estimate"
	"github.com/ssmr/ssmr/planner/plans/plan"
	"github.com/ssmr/ssmr/planner/plans/rule"
)

// findParentKeys returns plan.Access.ParentKeys and plan.Access.ColocatedKey for a foreign key of t whose columns are all
// fixed by terms. It prefers the followed key, and then a key with a single value.
func findParentKeys(p *core.Planner, t *catalog.Table, terms []expr.Expr) (best *plan.Access, colocatedKey object.OID) {
	if !p.UsesFollowedKeys || !p.Rules.Enabled(rule.ParentKeys) {
		return nil, 0
	}
	followed := t.FollowedKey()
	for i := range t.ForeignKeys {
		k := &t.ForeignKeys[i]
		if k != followed && !k.RoutesSearches() {
			continue
		}
		by := *t
		by.PrimaryKey, by.Placement = k.Columns, catalog.Placement{}
		switch keys, _ := findKeys(p, &by, terms, false); {
		case !keys.IsPointLookup():
		case k == followed:
			return keys, 0
		case best == nil || keys.IsSingleKey() && !best.IsSingleKey():
			best, colocatedKey = keys, k.OID
		}
	}
	return best, colocatedKey
}

// FindKeysInGroup returns plan.Access.KeysInGroup for an access whose conditions are terms.
func FindKeysInGroup(p *core.Planner, a *plan.Access, terms []expr.Expr) *plan.Access {
	own := a.Table.PrimaryKey[a.Table.Placement.Group.Columns:]
	if a.ParentKeys == nil && a.JoinedGroup == nil || a.Entries != nil || len(own) == 0 {
		return nil
	}
	by := *a.Table
	by.PrimaryKey, by.Placement = own, catalog.Placement{}
	if keys, _ := findKeys(p, &by, terms, false); !keys.All {
		return keys
	}
	return nil
}

// GroupShare estimates the fraction of the table's rows in the placement group that an access reads. The access may belong to another
// table with the same placement groups. If it is nil, or its placement group is unknown, the largest one is assumed, because
// a plan must suit the largest tenant too.
func (e *Estimator) GroupShare(a *plan.Access) float64 {
	if a != nil && a.JoinedGroup != nil {
		a = a.JoinedGroup.Anchor
	}
	if a != nil && a.ParentKeys != nil {
		if share, known := NewEstimator(e.planner, a.Table).shareOfParent(a.ParentKeys); known {
			return share
		}
	}
	share := 1.0
	for i, column := range e.table.PrimaryKey[:e.table.Placement.Group.Columns] {
		if e.column(column) == nil {
			share = min(share, defaultKeySelectivity)
			continue
		}
		stats := &e.Stats.Columns[column]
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

// shareOfParent is GroupShare for the value of a foreign key. It returns false unless the key has about as many values as there
// are placement groups, which means that it references the table at the top.
func (e *Estimator) shareOfParent(keys *plan.Access) (share float64, known bool) {
	key, group := keys.Table.PrimaryKey[0], e.table.PrimaryKey[0]
	if len(keys.Alternatives) != 1 || !keys.IsSingleKey() || e.column(key) == nil || e.column(group) == nil {
		return 0, false
	}
	value, stats := &keys.Alternatives[0].Prefix[0], &e.Stats.Columns[key]
	if stats.Unknown || stats.Distinct > 1.5*e.Stats.Columns[group].Distinct || !e.isKnown(value.Exprs[0]) {
		return 0, false
	}
	return e.valueSelectivity(key, 0, value), true
}

// isKnown reports whether the value of x is available during planning.
func (e *Estimator) isKnown(x expr.Expr) bool {
	_, known, err := estimate.BindToSample(e.planner, e.Stats, 0, x)
	return known && err == nil
}

// ReadsWholeGroups reports whether the key conditions of an access restrict at most its placement group. A table without placement
// groups would have no key conditions then.
func ReadsWholeGroups(a *plan.Access) bool {
	return a.All || len(a.Alternatives) == 1 && a.SinglePartition() && listsOnlyGroups(a)
}

// listsOnlyGroups reports whether the key conditions of an access select some placement groups with all of their rows.
func listsOnlyGroups(a *plan.Access) bool {
	n := a.Table.Placement.Group.Columns
	return !a.All && n > 0 && !a.IsPointLookup() && !slices.ContainsFunc(a.Alternatives, func(alt plan.KeyCondition) bool {
		return len(alt.Prefix) != n || len(alt.Range.Lower)+len(alt.Range.Upper) > 0
	})
}
