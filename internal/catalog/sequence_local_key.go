package catalog

import "slices"

// LocalToGroupOption is the option of ALTER SEQUENCE that sets Sequence.LocalToGroup.
const LocalToGroupOption = "local_to_group"

// SmallSequenceValues is the number of values up to which a sequence counts as small. Nodes neither prefetch nor
// skip the values of a small sequence.
const SmallSequenceValues = 1 << 16

// SerialKeyColumns returns the columns on which Sequence.LocalToGroup has an effect. These are the serial columns of
// a primary key whose index entries are placed by hash, in a table with placement groups.
//
// The result is empty if a key or a placement group depends on a generated column, because such a column may change
// with the serial values.
func (t *Table) SerialKeyColumns() []int {
	if !t.Grouped() {
		return nil
	}
	x := t.PrimaryKeyIndex()
	if x == nil || x.InGroup || x.Entries == 0 {
		return nil
	}
	key, group := x.Columns(), t.PrimaryKey[:t.Placement.Group.Columns]
	if k := t.FollowedKey(); k != nil {
		group = k.Columns
	}
	if slices.ContainsFunc(slices.Concat(key, group), func(c int) bool { return t.Columns[c].Generated != nil }) {
		return nil
	}
	return slices.DeleteFunc(key, func(c int) bool { return !t.Columns[c].Serial || slices.Contains(group, c) })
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
