package catalog

// IsExclusion reports whether x backs an exclusion constraint. Two rows violate the constraint if IndexKey.Excludes is true for
// each pair of their keys.
//
// The index is local, but has an entry table. That table is always empty. Writers lock IDs in it, the guards, before they search
// for conflicting rows. Building means that the rows that existed before the constraint have not been validated yet.
func (x *Index) IsExclusion() bool { return len(x.Keys) > 0 && x.Keys[0].Excludes != "" }

// NeedsEntryTable reports whether the oracle gives x an entry table.
func (x *Index) NeedsEntryTable() bool { return x.Global() || x.IsExclusion() }

// HasGlobalEntries reports whether x has an entry table in which rows have entries.
func (x *Index) HasGlobalEntries() bool { return x.Entries != 0 && !x.IsExclusion() }

// HasExclusion reports whether t has an exclusion constraint.
func (t *Table) HasExclusion() bool {
	for i := range t.Indexes {
		if t.Indexes[i].IsExclusion() {
			return true
		}
	}
	return false
}
