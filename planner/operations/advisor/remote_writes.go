package advisor

// remoteWriteNotes names the parts of the schema that make the writes to a tree use a second partition.
func (s *schema) remoteWriteNotes(l layout, tr *tree) (notes []string) {
	var tables, indexes, foreignKeys []string
	for _, t := range s.tablesWhere(func(t *table) bool { return l[t.position].tree == tr }) {
		if l.hasKeyIndex(t) && !l[t.position].localIDs && !t.hasUUIDKey() {
			tables = append(tables, t.Name)
		}
		for i := range t.Indexes {
			if x := &t.Indexes[i]; x.Unique && !l.storesInGroup(t, x) && !l.placesWithKey(t, x) {
				indexes = append(indexes, x.Name)
			}
		}
		for _, r := range t.references {
			if parent := &l[r.parent.position]; parent.tree != tr && parent.method != replicate {
				foreignKeys = append(foreignKeys, r.Name)
			}
		}
	}
	add := func(text string, names []string) {
		if len(names) > 0 {
			notes = append(notes, text+listIdentifiers(names)+".")
		}
	}
	add("Inserts and deletes in these tables will use a second partition, because the server does not choose their primary keys: ", tables)
	add("Writes to these indexes may use a second partition, because their keys are unique across tenants: ", indexes)
	add("The checks of these foreign keys will use a second partition, because they refer to shared tables: ", foreignKeys)
	return notes
}
