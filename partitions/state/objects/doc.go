// Package objects provides a reader's view of the objects in a partition, by point lookup or in key order.
//
// Usually a reader sees just the stored objects. While transactions or moves are in flight, a LayeredView adds
// their data as layers: an object in a layer can override a stored object or supply a missing one. Some stored rows
// are invisible (HiddenSpans): copies of a large placement group that another partition owns, and rows of an
// uncommitted bulk load.
//
//	v := objects.LayeredView{Store: objects.Store{Reader: snapshot}}
//	r, found, err := v.Object(id)
//	it, err := v.Walk(span, false) // it.Next, it.ID, it.Record, it.Close
//
// A Cache holds frequently used objects, and must be notified of every write. It serves snapshots too.
package objects
