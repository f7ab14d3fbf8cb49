package catalog

import (
	"slices"
	"strconv"
)

// Partitions compute index entries while they apply the log, where only cheap and frozen expressions may run. Any other
// key or predicate of a local index is stored in a value column, which is a hidden generated column. Statements compute
// it like other generated columns, and partitions only read it. See internal/sql/index/DESIGN.md.

// ValueColumns returns the value columns of the keys and the predicate of the index.
func (x *Index) ValueColumns() (list []int) {
	for i := range x.Keys {
		if c := x.Keys[i].ValueColumn; c != 0 {
			list = append(list, c)
		}
	}
	if x.WhereColumn != 0 {
		list = append(list, x.WhereColumn)
	}
	return list
}

// DropUnusedIndexStorage drops the companions and value columns that no index uses. It does not modify the arrays behind
// t.Indexes and t.Columns.
func (t *Table) DropUnusedIndexStorage() {
	t.dropOrphanedCompanions()
	for i, c := range t.Columns {
		if !c.IndexValue || c.Dropped || slices.ContainsFunc(t.Indexes, func(x Index) bool { return slices.Contains(x.ValueColumns(), i) }) {
			continue
		}
		t.Columns = slices.Clone(t.Columns)
		t.Columns[i] = Column{Name: DroppedColumnName(i), Type: c.Type, Dropped: true, Hidden: true, IndexValue: true}
	}
}

// DroppedColumnName returns the name that column i has after it is dropped.
func DroppedColumnName(i int) string { return "........pg.dropped." + strconv.Itoa(i+1) + "........" }
