// Package indexes maintains the data that is derived from objects: their entries in local indexes, and the
// summaries of large rows. Both are written in the same batch as the object, so they are created, moved and deleted
// with it.
//
//	entries := w.EntriesOf(table, row)
//	w.Replace(batch, table, id, old, entries)
//
// A read that carries an index lookup uses it to restrict its scan:
//
//	err := indexes.RestrictScan(env, &view, table, lookup, false, indexes.Options{MaxBytes: bytes}) // iterators now visit only the matches
package indexes
