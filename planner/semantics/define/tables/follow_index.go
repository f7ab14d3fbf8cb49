package tables

import (
	"cmp"
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/planner/plans/plan"
)

// placeIndexEntries chooses the placement of the entries of new indexes. If altered is not nil, it replaces the catalog's descriptor
// of a following table's parent.
func (d *Builder) placeIndexEntries(altered *catalog.Table) {
	d.Table.ColocateIndexEntries()
	d.placeEntriesByParent(altered)
	for i := range d.Table.Indexes {
		if x := &d.Table.Indexes[i]; x.Entries == 0 {
			x.HashedKeys = d.chooseHashedKeys(x)
		}
	}
}

// placeEntriesByParent decides which new indexes of a following table keep their entries in placement groups. It rebuilds an index
// that may no longer do so.
func (d *Builder) placeEntriesByParent(altered *catalog.Table) {
	t, snap := d.Table, d.Binder.Config.Catalog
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

// chooseHashedKeys returns catalog.Index.HashedKeys. It looks for a key whose values probably hash to the partition of their row. The
// choice affects only speed, because equal entries have the same slot in any case. See "Generated keys" in planner/execute/DESIGN.md.
func (d *Builder) chooseHashedKeys(x *catalog.Index) []int {
	t := d.Table
	if !x.Unique || x.InGroup || t.Placement.Group.Columns == 0 {
		return nil
	}
	position := func(column int) int {
		return slices.IndexFunc(x.Keys, func(k catalog.IndexKey) bool { return k.Column >= 0 && k.Column == column })
	}
	if at := position(t.GeneratedKey()); at >= 0 {
		return []int{at}
	}
	if slices.ContainsFunc(x.Columns(), func(c int) bool { return t.Columns[c].Serial || t.Columns[c].HasUUIDDefault() }) {
		return nil // an insert may choose that value to suit the whole key
	}
	for i := range t.ForeignKeys {
		if k := &t.ForeignKeys[i]; t.DeterminesParent(x, k) && d.referencesLocalID(k) {
			return []int{position(k.Columns[0])}
		}
	}
	return nil
}

// referencesLocalID reports whether k references the key of the table's placement groups, or a generated key within them.
func (d *Builder) referencesLocalID(k *catalog.ForeignKey) bool {
	t, parent := d.Table, d.Table
	if k.Parent != t.OID {
		parent = d.Binder.Config.Catalog.TableByOID(k.Parent)
	}
	if parent == nil || len(k.Columns) != 1 || parent.Placement.Group.Name != t.Placement.Group.Name { // a new table has no group ID yet
		return false
	}
	return k.ParentColumns[0] == parent.GeneratedKey() || slices.Equal(k.ParentColumns, parent.PrimaryKey[:parent.Placement.Group.Columns])
}
