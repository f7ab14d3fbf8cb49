package catalog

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

// FollowOptionValue returns the value of FollowOption, or "" if the option is not set.
func (t *Table) FollowOptionValue() string {
	if k := t.FollowedKey(); k != nil {
		return k.Name
	}
	return t.Placement.AwaitedKey
}

// Followed reports whether the rows of the referencing table follow their parents along this key.
func (r ReferencingKey) Followed() bool {
	return r.Key.OID == r.Table.Placement.Follow && r.Key.OID != 0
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
