// Package locks implements a partition's replicated lock table and the queue of commands that wait for locks.
//
// These locks are derived from the log, so every replica has the same ones. They belong to transactions that are
// prepared or are being prepared. (Package internal/coordination/rowlocks is different: it holds row locks that exist only in the
// leader's memory.)
//
// The apply goroutine owns the Table. It computes the locks that a command needs, and queues the command if they
// conflict:
//
//	set.SetFrom(body)
//	if _, blocked := table.FindBlocker(&set, body); blocked {
//		table.Enqueue(position, command, bytes)
//	}
//	table.Acquire(&holder, &set, &fresh) // for a transaction; the caller must store fresh
//
// After every command that may have called Release or Dequeue, it executes the unblocked commands in queue order:
//
//	for w := table.Next(); w != nil; w = table.Next() {
//		// execute w.Body
//		table.Dequeue(w)
//	}
//
// The queue is fair: a later command does not overtake an earlier one that needs the same locks. There are two
// exceptions, because the earlier command may be waiting for them: transactions that already hold a lock, and the
// oracle's commands.
//
// Other goroutines may use only WriteIntents and the methods that list locks and waiters.
package locks
