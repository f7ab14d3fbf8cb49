package catalog

import (
	"slices"

	"github.com/ssmr/ssmr/internal/sql/datum"
)

// LocalToGroupOption is the option of ALTER SEQUENCE that sets Sequence.LocalToGroup.
const LocalToGroupOption = "local_to_group"

// SmallSequenceValues is the number of values up to which a sequence counts as small. Nodes neither prefetch nor
// skip the values of a small sequence.
const SmallSequenceValues = 1 << 16

// SerialKeyColumns returns the columns on which Sequence.LocalToGroup has an effect. These are the serial columns among
// the FreeKeyColumns of the primary key.
func (t *Table) SerialKeyColumns() []int {
	return slices.DeleteFunc(t.FreeKeyColumns(t.PrimaryKeyIndex()), func(c int) bool { return !t.Columns[c].Serial })
}

// HasUUIDDefault reports whether the column is a uuid with a default, which presumably generates a new value for each row.
func (c *Column) HasUUIDDefault() bool { return c.Default != nil && c.Type.Is(datum.UUID) }

// FreeKeyColumns returns the columns whose values affect the partition of a row's entry in x, but not the row's placement
// group. The result is empty unless the table has placement groups and x is a unique index that is placed by hash. x may be nil.
//
// It is also empty if a key or a placement group depends on a generated column, because such a column may change
// with the others.
func (t *Table) FreeKeyColumns(x *Index) []int {
	if !t.Grouped() || x == nil || !x.Unique || x.InGroup || x.Entries == 0 {
		return nil
	}
	key, group := x.Columns(), t.PrimaryKey[:t.Placement.Group.Columns]
	if k := t.FollowedKey(); k != nil {
		group = k.Columns
	}
	if slices.ContainsFunc(slices.Concat(key, group), func(c int) bool { return t.Columns[c].Generated != nil }) {
		return nil
	}
	if len(x.HashedKeys) > 0 {
		key = x.hashedColumns()
	}
	return slices.DeleteFunc(key, func(c int) bool { return slices.Contains(group, c) })
}

func (x *Index) hashedColumns() (columns []int) {
	for _, k := range x.HashedKeys {
		columns = append(columns, x.Keys[k].Column)
	}
	return columns
}

// PlacingIndex returns the index of the primary key if a row's entries in that index and in x always have the same hash slot.
// Otherwise it returns x.
func (t *Table) PlacingIndex(x *Index) *Index {
	if primary := t.PrimaryKeyIndex(); primary != nil && len(x.HashedKeys) > 0 && slices.Equal(x.hashedColumns(), primary.hashedColumns()) {
		return primary
	}
	return x
}

// GeneratedKey returns the column of a primary key that consists of one serial column, or of one UUID with a default. Otherwise it
// returns -1.
func (t *Table) GeneratedKey() int {
	key := t.PrimaryKey
	if x := t.PrimaryKeyIndex(); x != nil {
		key = x.Columns()
	}
	if len(key) != 1 || !t.Columns[key[0]].Serial && !t.Columns[key[0]].HasUUIDDefault() {
		return -1
	}
	return key[0]
}

// LocalKeyColumn returns the first of t.SerialKeyColumns whose sequence has LocalToGroup set, and that sequence.
// The sequence is nil if there is no such column.
func (s *Snapshot) LocalKeyColumn(t *Table) (column int, sequence *Sequence) {
	for _, c := range t.SerialKeyColumns() {
		if d := s.SequenceOf(&t.Columns[c]); d != nil && d.Sequence.LocalToGroup {
			return c, d.Sequence
		}
	}
	return 0, nil
}

// MaySkip reports whether LocalToGroup may leave the value v unused. The values are meant for column c. Only the first
// half of the values that fit the column may be skipped, so at least half of them remain for rows.
func (s *Sequence) MaySkip(v int64, c *Column) bool {
	fitting := *s
	fitting.Min, fitting.Max = max(s.Min, -MaxOf(c.Type)-1), min(s.Max, MaxOf(c.Type))
	all := fitting.countAfter(s.Start)
	return !s.Cycle && all > SmallSequenceValues && fitting.countAfter(v) > all/2
}
