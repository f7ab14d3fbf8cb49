// Package stored is how a partition's state is stored: which keys there are, and what their values say.
//
// The objects themselves are as package objects has them, and the outcomes of commands as package outcomes does. All else
// is here: markers of ids that have no object, moves, copies of groups, transactions with their locks and what they have staged, and sizes of
// tables.
//
//	batch.Set(stored.AppendObjectKey(nil, stored.PrefixMarkers, id), stored.AppendMarker(nil, marker))
//	marker, found, err := stored.In(batch).Marker(id)
//
// What is here is on disk: it may get more, and does not change.
package stored
