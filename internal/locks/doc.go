// Package locks is a lock table: who has locked which objects, and who waits for them. It
// is plain data in the memory of a leader, guarded by one mutex.
//
//	r := &locks.Request{Owner: transaction, Mode: command.ForUpdate, IDs: ids}
//	if !table.Acquire(r) {
//		<-r.Ready() // or table.Cancel(r)
//	}
//	table.Release(transaction)
//
// Transactions keep locks until Release. Commands, which have no owner, keep them from just
// before they are proposed until they are applied (Done). They never get in each other's way:
// only transactions and commands do.
//
// A request is granted as a whole, or waits and holds nothing. Who waits for an object
// comes after all who have asked for it before; but a transaction does not wait behind
// somebody who waits for it.
//
// A transaction whose commit relies on its locks (BeginCommit) loses them only by Release, by Abandon once
// that is decided, or with the term; HeldBy lists them for the next leader, which inherits them.
package locks
