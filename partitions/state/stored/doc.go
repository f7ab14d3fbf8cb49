// Package stored defines the on-disk format of a partition's state: its keys and the encoding of their values.
//
// Package objects encodes the objects themselves, and package outcomes encodes command outcomes. Everything else is
// defined here: markers for ids without an object, moves, placement group copies, transactions with their locks and
// staged effects, and table sizes.
//
//	batch.Set(stored.AppendObjectKey(nil, stored.PrefixMarkers, id), stored.AppendMarker(nil, marker))
//	marker, found, err := stored.NewLookup(batch).Marker(id)
//
// These formats are persistent. They may be extended but never changed.
package stored
