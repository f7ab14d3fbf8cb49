package catalog

import (
	"slices"

	"github.com/ssmr/ssmr/internal/sql/expr"
)

// A declared index is ordered by bytes. If one of its keys has a linguistic collation, it has a companion: a hidden local
// index with the same name, later in Table.Indexes, that has sort keys in place of the strings. See
// internal/sql/index/DESIGN.md.

// IsCompanion reports whether x is the companion of a declared index.
func (x *Index) IsCompanion() bool { return x.CollationVersion != "" }

// Companion returns the companion of the named index, or nil if it has none.
func (t *Table) Companion(name string) *Index {
	for i := range t.Indexes {
		if x := &t.Indexes[i]; x.IsCompanion() && x.Name == name {
			return x
		}
	}
	return nil
}

// RenameIndex renames the declared index x of t, and its companion.
func (t *Table) RenameIndex(x *Index, name string) {
	if c := t.Companion(x.Name); c != nil {
		c.Name = name
	}
	x.Name = name
}

// DeclaredIndex returns the index of which x is the companion, or x itself if it is not a companion.
func (t *Table) DeclaredIndex(x *Index) *Index {
	if !x.IsCompanion() {
		return x
	}
	return &t.Indexes[slices.IndexFunc(t.Indexes, func(d Index) bool { return d.Name == x.Name })] // it precedes x
}

// dropOrphanedCompanions drops the companions whose index is gone or has become the primary key. It does not modify the
// array behind t.Indexes.
func (t *Table) dropOrphanedCompanions() {
	orphaned := func(c Index) bool {
		return c.IsCompanion() && !slices.ContainsFunc(t.Indexes, func(x Index) bool { return x.Name == c.Name && !x.IsCompanion() && !x.Primary })
	}
	if slices.ContainsFunc(t.Indexes, orphaned) {
		t.Indexes = slices.DeleteFunc(slices.Clone(t.Indexes), orphaned)
	}
}

// CollatedText returns the string whose sort key k holds, without COLLATE clauses. ok is false for any other key.
func (k *IndexKey) CollatedText() (_ expr.CollatedText, ok bool) {
	if !k.SortKey || k.Value == nil {
		return expr.CollatedText{}, false
	}
	x, err := expr.Decode(k.Value.Expr)
	if err != nil {
		return expr.CollatedText{}, false
	}
	return expr.OfIndexKey(x)
}
