package catalog

import (
	"cmp"
	"slices"
)

// FollowOption is the table option that names the foreign key of Placement.Follow.
const FollowOption = "placement.follow"

// Follows reports whether t is a following table, whose rows are stored in the placement groups of their parent rows.
// Unlike Placement.Follow, it is also valid for a descriptor whose foreign key has no OID yet.
func (t *Table) Follows() bool {
	return len(t.PrimaryKey) > 0 && t.Columns[t.PrimaryKey[0]].GroupCopy
}

// FollowedKey returns the foreign key along which the table's rows follow their parents, or nil if there is none.
func (t *Table) FollowedKey() *ForeignKey {
	p := &t.Placement
	for i := range t.ForeignKeys {
		if k := &t.ForeignKeys[i]; p.Follow != 0 && k.OID == p.Follow || p.AwaitedKey != "" && k.Name == p.AwaitedKey && t.Follows() {
			return k
		}
	}
	return nil
}

// ResolveFollowedKey sets Placement.Follow after a following table's new foreign key has received its OID.
func (t *Table) ResolveFollowedKey() {
	if k := t.FollowedKey(); k != nil {
		t.Placement.Follow, t.Placement.AwaitedKey = k.OID, ""
	}
}

// AllowsOrphans reports whether committed rows of the following table t can lack their parents. They cannot if the parent
// determines their region.
func (t *Table) AllowsOrphans() bool {
	return t.Rules.RegionKey == 0
}

// HasOrphans returns ForeignKey.Orphans of the followed key, or false if there is no such key.
func (t *Table) HasOrphans() bool {
	k := t.FollowedKey()
	return k != nil && k.Orphans
}

// WithOrphans returns a copy of t in which the followed key, if any, has the given value of ForeignKey.Orphans.
func (t *Table) WithOrphans(orphans bool) *Table {
	next := *t
	next.ForeignKeys = slices.Clone(t.ForeignKeys)
	if k := next.FollowedKey(); k != nil {
		k.Orphans = orphans
	}
	return &next
}

// FollowOptionValue returns the value of FollowOption, or "" if the option is not set.
func (t *Table) FollowOptionValue() string {
	if k := t.FollowedKey(); k != nil {
		return k.LastName()
	}
	return t.Placement.AwaitedKey
}

// Dropped reports whether the key remains only to place rows. See DroppedName.
func (k *ForeignKey) Dropped() bool { return k.DroppedName != "" }

// LastName returns the name that the key has, or had before it was dropped.
func (k *ForeignKey) LastName() string { return cmp.Or(k.Name, k.DroppedName) }

// ReferencesSameRows reports whether both keys give every row the same parent.
func (k *ForeignKey) ReferencesSameRows(other *ForeignKey) bool {
	return k.Parent == other.Parent && slices.Equal(k.Columns, other.Columns) && slices.Equal(k.ParentColumns, other.ParentColumns)
}

// FollowsDroppedKey reports whether the followed key is Dropped.
func (t *Table) FollowsDroppedKey() bool {
	k := t.FollowedKey()
	return k != nil && k.Dropped()
}

// DeclaredForeignKeys returns the foreign keys that are not Dropped. The caller must not modify them.
func (t *Table) DeclaredForeignKeys() []ForeignKey {
	if !t.FollowsDroppedKey() {
		return t.ForeignKeys
	}
	return slices.DeleteFunc(slices.Clone(t.ForeignKeys), func(k ForeignKey) bool { return k.Dropped() })
}

// FollowEqualKey lets a table whose followed key old was dropped follow a valid key to the same parent rows. It reports whether
// there is such a key. No row needs to move.
func (t *Table) FollowEqualKey(old *ForeignKey) bool {
	keys := slices.Clone(t.DeclaredForeignKeys())
	for i := range keys {
		if k := &keys[i]; k.ReferencesSameRows(old) && k.OID != 0 && k.Valid() {
			k.Colocated, k.Unverified, k.Orphans = false, false, old.Orphans
			t.ForeignKeys, t.Placement.Follow = keys, k.OID
			return true
		}
	}
	return false
}

// Followed reports whether the rows of the referencing table follow their parents along this key.
func (r ReferencingKey) Followed() bool {
	return r.Key.OID == r.Table.Placement.Follow && r.Key.OID != 0
}

// PlacedByParent reports whether x is an index of a following table whose entries are in the placement groups of their rows. The ID
// of such an entry starts with the group values, which only the parent row can supply. x may be nil.
func (t *Table) PlacedByParent(x *Index) bool { return x != nil && x.InGroup && t.Follows() }

// DeterminesParent reports whether x is unique, and any rows that conflict in x have the same non-null value of the foreign key k.
func (t *Table) DeterminesParent(x *Index, k *ForeignKey) bool {
	return x.Unique && !slices.ContainsFunc(k.Columns, func(c int) bool {
		return x.NullsNotDistinct && !t.Columns[c].NotNull || !slices.ContainsFunc(x.Keys, func(key IndexKey) bool { return key.Column == c })
	})
}

// BareIndex returns x, unless x is PlacedByParent. It then returns a copy whose entries lack the group values. The IDs of such bare
// entries identify keys regardless of their placement groups. No object has them.
func (t *Table) BareIndex(x *Index) *Index {
	if !t.PlacedByParent(x) {
		return x
	}
	bare := *x
	bare.InGroup = false
	return &bare
}

// OwnKey returns the storage key without a following table's group columns. These columns identify a row even if it changes
// its placement group.
func (t *Table) OwnKey() []int {
	if t.Follows() {
		return t.PrimaryKey[t.Placement.Group.Columns:]
	}
	return t.PrimaryKey
}

// HasName reports whether a statement can refer to the column by the given name.
func (c *Column) HasName(name string) bool {
	return c.Name == name && !c.Dropped && !c.GroupCopy && !c.IndexValue
}

// IsOptional reports whether the foreign key k of t has a nullable column, so that a row need not have a parent.
func (t *Table) IsOptional(k *ForeignKey) bool {
	return slices.ContainsFunc(k.Columns, func(c int) bool { return !t.Columns[c].NotNull })
}
