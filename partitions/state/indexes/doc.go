// Package indexes is what is stored of objects a second time: their entries in the local indexes of their tables, and the
// heads of large rows. Both follow from the objects, so they are written where these are, and come and go with them.
//
//	entries := w.Of(table, row)
//	w.Replace(batch, table, id, old, entries)
//
// A read that names entries finds its objects by them:
//
//	err := indexes.Narrow(env, &state, table, lookup, program, nil, bytes) // from here on walks go to what it names
package indexes
