// Package objects finds the objects that somebody sees who reads a partition: by their ids, or in the order of these.
//
// Most often that is what is stored. Where transactions or moves are under way, it is more: a State has the places of what
// these have written as layers, and an object in one of them stands for the one that is stored, or for one that is not. Rows of
// a large group that lives elsewhere, and of a load that is not committed, are stored, and Hidden.
//
//	s := objects.State{Store: objects.Store{Reader: snapshot}}
//	r, found, err := s.Object(id)
//	w, err := s.Walk(span, false) // w.Next, w.ID, w.Record, w.Close
//
// Objects that are looked up again and again are in a Cache, which is told of all that is written. It also keeps the
// last objects of groups that are read from their ends: a Tail.
package objects
