package catalog

import (
	"slices"

	"github.com/ssmr/ssmr/internal/object"
)

// RoutesSearches reports whether a search by the key may be restricted to the placement group of the parent row.
func (k *ForeignKey) RoutesSearches() bool { return k.Colocated && !k.Unverified && k.Valid() }

// CanColocate reports whether ForeignKey.Colocated applies to the foreign key k of t. The tables must share their
// placement groups. A key that cannot leave its placement group needs no mark. A divided parent has no rows to search.
func (t *Table) CanColocate(k *ForeignKey, parent *Table) bool {
	a, b := &t.Placement.Group, &parent.Placement.Group
	return t.Grouped() && parent.Division == nil && a.ID == b.ID && a.Columns == b.Columns && k.OID != t.Placement.Follow && !t.EquatesGroups(k, parent)
}

// EquatesGroups reports whether the foreign key k of t matches each placement group column with that of the parent table.
// The tables must share their placement groups.
func (t *Table) EquatesGroups(k *ForeignKey, parent *Table) bool {
	for i, column := range t.PrimaryKey[:t.Placement.Group.Columns] {
		if at := slices.Index(k.Columns, column); at < 0 || k.ParentColumns[at] != parent.PrimaryKey[i] {
			return false
		}
	}
	return true
}

// ForeignKeyByOID returns a foreign key of t, or nil if there is none. t may be nil.
func (t *Table) ForeignKeyByOID(id object.OID) *ForeignKey {
	for i := 0; t != nil && i < len(t.ForeignKeys); i++ {
		if k := &t.ForeignKeys[i]; k.OID == id {
			return k
		}
	}
	return nil
}

// WithColocated returns a copy of t in which one of its foreign keys has the given value of Colocated, and is not Unverified.
func (t *Table) WithColocated(key object.OID, colocated bool) *Table {
	next := *t
	next.ForeignKeys = slices.Clone(t.ForeignKeys)
	k := next.ForeignKeyByOID(key)
	k.Colocated, k.Unverified = colocated, false
	return &next
}
