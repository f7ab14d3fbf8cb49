// Package queue holds the work that a statement or transaction has postponed, such as foreign key checks and trigger events.
// The first items of a Queue stay in memory as they are, and the others are encoded into a temporary file.
//
//	store := queue.NewStore(memory, disk, maxBytes) // one per statement or transaction
//	defer store.Close()
//	q := queue.New(store, codec)
//	err := q.Add(ctx, item)
//	err = q.Each(ctx, func(item T) error { ... })   // any number of times
//	q.Clear()                                       // optional
//
// Nothing in this package is safe for concurrent use.
package queue
