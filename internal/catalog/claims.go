package catalog

// HasClaims reports whether the entries of x are claims. A claim says that its key can only belong to the row that it names. That row
// may be absent, uncommitted, or have another key, so a reader must check it. See "Claims" in planner/execute/DESIGN.md.
func (t *Table) HasClaims(x *Index) bool {
	// An index that is being built counts too, because its writers may overlap with those of the finished index.
	return x != nil && x.Unique && !x.InGroup && x.Entries != 0 && t.Grouped() && !t.Shadow && x.Routines() == nil
}

// HasAnyClaims reports whether HasClaims is true for an index of t.
func (t *Table) HasAnyClaims() bool {
	for i := range t.Indexes {
		if t.HasClaims(&t.Indexes[i]) {
			return true
		}
	}
	return false
}
