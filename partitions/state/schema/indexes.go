package schema

import (
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/datum"
	"github.com/ssmr/ssmr/internal/index"
	"github.com/ssmr/ssmr/internal/object"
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
	t.Unbuilt = slices.DeleteFunc(slices.Clone(t.Unbuilt), func(o object.OID) bool { return o == id })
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
