package schema

import (
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/index"
)

// MaintainIndex adds an index of the descriptor to the table's maintained local indexes. It returns false if there
// is no such local index.
func (t *Table) MaintainIndex(id object.OID) bool {
	i := slices.IndexFunc(t.Desc.Indexes, func(d catalog.Index) bool { return d.OID == id })
	if i < 0 {
		return false
	}
	n := index.New(t.Desc, &t.Desc.Indexes[i])
	if n == nil {
		return false
	}
	t.Indexes = append(t.Indexes, n)
	if t.Indexed == nil {
		t.Indexed = datum.ColumnSet{}
	}
	for c := range t.Desc.Columns {
		if !n.Columns.Has(c) {
			continue
		}
		t.Indexed = t.Indexed.With(c)
		if t.Desc.Columns[c].Type.Len() < 0 {
			t.MaxIndexesPerVarColumn = max(t.MaxIndexesPerVarColumn, t.indexesOf(c))
		}
	}
	t.IndexNodes, t.hasInverted = t.IndexNodes+n.Nodes, t.hasInverted || n.Inverted()
	return true
}

// Maintained returns the maintained local index with the given OID, or nil.
func (t *Table) Maintained(id object.OID) *index.Index {
	for _, n := range t.Indexes {
		if n.OID == id {
			return n
		}
	}
	return nil
}

// indexesOf returns the number of maintained indexes that use a column.
func (t *Table) indexesOf(column int) (n int) {
	for _, x := range t.Indexes {
		if x.Columns.Has(column) {
			n++
		}
	}
	return n
}

// MarkIndexBuilt records that an index is fully built.
func (t *Table) MarkIndexBuilt(id object.OID) {
	is := func(o object.OID) bool { return o == id }
	t.Unbuilt, t.Loading = slices.DeleteFunc(slices.Clone(t.Unbuilt), is), slices.DeleteFunc(slices.Clone(t.Loading), is)
}

// MarkIndexLoading records that a maintained index is being loaded.
func (t *Table) MarkIndexLoading(id object.OID) { t.Loading = append(slices.Clip(t.Loading), id) }

// WithoutIndexes returns a copy of t that maintains no local index, as NewTable does.
func (t *Table) WithoutIndexes() *Table {
	next := *t
	next.Indexes, next.Indexed, next.Loading, next.Unbuilt = nil, nil, nil, localIndexes(t.Desc)
	next.MaxIndexesPerVarColumn, next.IndexNodes, next.hasInverted = 0, 0, false
	return &next
}

// localIndexes returns the indexes of a descriptor that have local entries.
func localIndexes(desc *catalog.Table) (list []object.OID) {
	for i := range desc.Indexes {
		if x := &desc.Indexes[i]; index.New(desc, x) != nil {
			list = append(list, x.OID)
		}
	}
	return list
}

// EstimateTerms returns about the largest number of entries that a row of the given size has in inverted indexes.
func (t *Table) EstimateTerms(rowBytes int) (count int) {
	if t.hasInverted {
		for _, x := range t.Indexes {
			count += x.EstimateTerms(rowBytes)
		}
	}
	return count
}
