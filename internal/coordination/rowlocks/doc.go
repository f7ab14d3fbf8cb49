// Package rowlocks implements the row lock table of a Raft group's leader. It records which transactions hold or wait
// for locks on objects and key ranges. The table exists only in memory and is guarded by one mutex. Package advisory keeps
// its locks in a Table too, with sessions as the owners.
//
//	r := &locks.Request{Owner: transaction, Mode: command.ForUpdate, IDs: ids}
//	if !table.Acquire(r) {
//		<-r.Ready() // or table.Cancel(r)
//	}
//	table.Release(transaction)
//
// Transactions hold their locks until Release. A request without an Owner is for a single command, which holds its
// locks from just before it is proposed until it is applied (Done). Commands conflict with transactions, but never
// with other commands.
//
// A request is either granted completely or waits without holding anything. Waiters for an object are served in
// order of arrival, except that a transaction does not queue behind a request that is waiting for that transaction.
// A few requests may also pass a transaction that waits for one object, if they conflict with none of its holders.
//
// Once a commit depends on a transaction's locks (BeginCommit), only three things release them: Release, Abandon
// after the outcome is decided, and a change of the Raft term. HeldBy lists the locks so that the next leader can
// inherit them. After a leadership transfer or a split, the successor inherits all locks instead (Export).
//
// # Escalation
//
// Escalate replaces many locks of a transaction by a range that covers them, without waiting. Two rules keep the locks exclusive:
//
//  1. A range only keeps others out. A transaction that already holds an object in it keeps that lock, and may request it
//     again. The range's owner still requests each object that it needs, and waits for such a holder.
//  2. The range omits the conflicting ranges of other transactions. In an overlap, neither could tell its own objects.
//
// The keys of different tenants are interleaved in a unique index, so a range can span the keys that all of them insert. A Bloom
// filter therefore records the replaced locks, and a range admits small transactions to other objects. The filter is not handed
// over: a range that a leader has inherited excludes all requests.
//
// # Lost locks
//
// A transaction commits only if it has held each lock without interruption, wherever the row has
// gone. The transaction does not know where its rows are, so these rules track lock tables instead:
//
//  1. A locked row changes its partition only within a Raft group, and thus within one table.
//  2. A table that loses a lock of a transaction never honors that transaction's lock grant again.
//  3. A split copies the table, and both copies record how to reach the other (BeginSplit).
//  4. A commit presents its grant to every copy (Verify). A table rejects a grant that predates a copy (BeginCommit), and
//     is not copied while a commit that it has accepted with such a grant is undecided.
//
// # Leased locks
//
// A transaction holds its table locks and advisory locks under leases of its node. A commit may be delayed for any time after the
// node has checked them, so its lock grant stands for these locks too:
//
//  1. The node checks the leases after it has received the grant. They were thus valid after the table had met the transaction.
//  2. The leader polls the nodes of its transactions. Each answer confirms the leases as of the time of the query (ConfirmLeases).
//  3. The leader proposes a commit only within ConfirmationLifetime of one of these times, and otherwise asks the node first. No
//     conflicting lock is granted until LeaseMargin after a lease has ended.
//
// # Reclaiming
//
// If a leader fails, the transactions give their own records of their locks to its successor before that grants any, as in the
// grace period of NFS (RFC 7530, section 9.6). Two more rules keep a transaction from reclaiming a lock that was interrupted:
//
//  1. After a revocation or a change of term, the leader replicates a Checkpoint before any request that it grants takes effect.
//     The successor admits only the grants of the last checkpoint.
//  2. Reclaimed locks get a new grant. A late response of the old leader names a lock that was not reclaimed, and its old grant
//     reveals that.
package rowlocks
