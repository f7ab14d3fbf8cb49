package catalog

import (
	"cmp"
	"reflect"
	"slices"

	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/lockmode"
)

// Access is what a statement does with the rows of a table, or what a schema change lets other transactions do.
type Access int8

// The kinds of access. Each includes the previous ones. The values are stored.
const (
	NoAccess   Access = iota
	ReadAccess        // includes locking rows
	WriteAccess
)

// AccessDuring returns the access that other transactions keep while a schema change holds a lock in the given mode.
func AccessDuring(mode lockmode.Mode) Access {
	switch {
	case !mode.Conflicts(lockmode.RowExclusive):
		return WriteAccess
	case !mode.Conflicts(lockmode.AccessShare):
		return ReadAccess
	}
	return NoAccess
}

// Compatibility names the oldest versions of a descriptor whose plans can still read and write the table. 0 means that no
// earlier version can.
type Compatibility struct {
	Reads  object.SchemaVersion `json:"reads,omitempty"`
	Writes object.SchemaVersion `json:"writes,omitempty"`
	// Widenings lists the versions after Reads that have appended value columns, in ascending order.
	Widenings []Widening `json:"widenings,omitempty"`
	// Ranges is the last version after Reads that has changed Placement.MovedTo, or 0. Older plans can still use rows by key,
	// but would search the wrong partitions for key ranges.
	Ranges object.SchemaVersion `json:"ranges,omitempty"`
}

// Widening records that a table had fewer columns before a version. Older plans expect the system columns at lower indexes.
type Widening struct {
	Version       object.SchemaVersion `json:"version"`
	ColumnsBefore int                  `json:"columns_before"`
}

// ColumnsAt returns the number of columns in the plans of a version that t allows to read.
func (t *Table) ColumnsAt(version object.SchemaVersion) int {
	for _, w := range t.Compatible.Widenings {
		if version < w.Version {
			return w.ColumnsBefore
		}
	}
	return len(t.Columns)
}

// Allows returns the access of a statement that was planned with the given version, while t is the current descriptor.
func (t *Table) Allows(version object.SchemaVersion) Access {
	switch {
	case version > t.Version:
		return NoAccess
	case version >= cmp.Or(t.Compatible.Writes, t.Version):
		return WriteAccess
	case version >= cmp.Or(t.Compatible.Reads, t.Version):
		return ReadAccess
	}
	return NoAccess
}

// Keeps returns the access that t allows to the version before it.
func (t *Table) Keeps() Access { return t.Allows(t.Version - 1) }

// Successor returns the Compatibility of the next version, if that version keeps the given access.
func (t *Table) Successor(keeps Access) (c Compatibility) {
	if keeps >= ReadAccess {
		c.Reads, c.Widenings = cmp.Or(t.Compatible.Reads, t.Version), slices.Clip(t.Compatible.Widenings)
		c.Ranges = t.Compatible.Ranges
	}
	if keeps >= WriteAccess {
		c.Writes = cmp.Or(t.Compatible.Writes, t.Version)
	}
	return c
}

// Blocks reports whether a statement that needs the given access must wait for the next descriptor. A fenced descriptor
// without a holder blocks all statements, because it has changes that may yet be rolled back.
func (t *Table) Blocks(access Access) bool {
	return t.Fenced && (t.Holder.IsZero() || t.Keeps() < access)
}

// BlocksAssignments reports whether the oracle may be dropping the table or changing its placement.
func (t *Table) BlocksAssignments() bool {
	return t.Fenced && t.Holder.IsZero() && t.Compatible.Reads == 0
}

// LockModeOfChange returns the table lock that is needed to replace the descriptor old with next, if no row changes. It is
// ACCESS EXCLUSIVE unless each difference is known to be harmless for readers.
func LockModeOfChange(old, next *Table) lockmode.Mode {
	a, b := *old, *next
	if len(b.Triggers) < len(a.Triggers) || sameDescriptor(a, b) {
		return lockmode.AccessExclusive
	}
	a.markValidated()
	a.Placement.MovedTo = b.Placement.MovedTo
	if b.markValidated(); sameDescriptor(a, b) {
		return lockmode.ShareUpdateExclusive
	}
	unusedIndex := func(x Index) bool {
		if x.OID == 0 {
			return !x.Constraint && !x.Primary
		}
		return slices.ContainsFunc(old.Indexes, func(o Index) bool { return o.OID == x.OID && o.Building && !o.Primary })
	}
	a.Indexes, b.Indexes = slices.DeleteFunc(slices.Clone(a.Indexes), unusedIndex), slices.DeleteFunc(slices.Clone(b.Indexes), unusedIndex)
	if sameDescriptor(a, b) {
		return lockmode.Share
	}
	unusedKey := func(k ForeignKey) bool { return k.OID == 0 || slices.Contains(old.BuildsInProgress(), k.OID) }
	a.ForeignKeys, b.ForeignKeys = slices.DeleteFunc(a.ForeignKeys, unusedKey), slices.DeleteFunc(b.ForeignKeys, unusedKey)
	if a.Triggers, a.TriggersDisabled = b.Triggers, b.TriggersDisabled; sameDescriptor(a, b) {
		return lockmode.ShareRowExclusive
	}
	if a.Columns = b.Columns; sameDescriptor(a, b) && addsOnlyValueColumns(old, next) { // filling them locks every row
		return lockmode.Exclusive
	}
	return lockmode.AccessExclusive
}

// addsOnlyValueColumns reports whether next has the columns of old, except for value columns that it appends or reuses.
func addsOnlyValueColumns(old, next *Table) bool {
	for i, c := range next.Columns {
		free := i >= len(old.Columns) || old.Columns[i].IndexValue && old.Columns[i].Dropped
		if free && !c.IndexValue || !free && !reflect.DeepEqual(c, old.Columns[i]) {
			return false
		}
	}
	return len(next.Columns) >= len(old.Columns)
}

// markValidated replaces the check constraints and foreign keys of t with valid copies.
func (t *Table) markValidated() {
	t.Checks, t.ForeignKeys = slices.Clone(t.Checks), slices.Clone(t.ForeignKeys)
	for i := range t.Checks {
		t.Checks[i].NotValid = false
	}
	for i := range t.ForeignKeys {
		t.ForeignKeys[i].NotValid, t.ForeignKeys[i].Building = false, false
	}
}

func sameDescriptor(a, b Table) bool {
	for _, t := range []*Table{&a, &b} { // an empty list must equal nil
		t.Indexes, t.ForeignKeys = append([]Index(nil), t.Indexes...), append([]ForeignKey(nil), t.ForeignKeys...)
	}
	return reflect.DeepEqual(a, b)
}
