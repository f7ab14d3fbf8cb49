package define

import (
	"cmp"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/planner/plan"
)

// placeIndexEntries decides which new indexes keep their entries in placement groups. It rebuilds an index that may no longer do so.
// If altered is not nil, it replaces the catalog's descriptor of a following table's parent.
func (d *tableBuilder) placeIndexEntries(altered *catalog.Table) {
	t, snap := d.table, d.binder.Config.Catalog
	t.ColocateIndexEntries()
	k := t.FollowedKey()
	if k == nil {
		return
	}
	parent := cmp.Or(altered, snap.TableByOID(k.Parent))
	for i := range t.Indexes {
		switch x := &t.Indexes[i]; {
		case x.Entries == 0: // lookups will use the local entries in the parent's partition
			x.InGroup = t.DeterminesParent(x, k) && x.Routines() == nil && localEntries(t, *x) != nil && routesSearches(t, k, parent)
		case x.InGroup && !t.DeterminesParent(x, k):
			x.InGroup, x.Entries, x.Building = false, 0, true
		}
	}
}

// routesSearches reports whether a search by the followed key k of t can be sent to the placement group of the parent.
func routesSearches(t *catalog.Table, k *catalog.ForeignKey, parent *catalog.Table) bool {
	if parent == nil || !plan.ReferencesSameTypes(t, k, parent) {
		return false
	}
	x, ok := withIndexesBuilt(parent).UniqueKey(k.ParentColumns)
	return ok && (x == nil || x.InGroup || plan.UsesGroupHints(parent, x))
}
