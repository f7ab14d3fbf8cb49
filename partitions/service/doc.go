// Package service serves the partition replicas of one node. Service implements rpc.Service, for the node's own client and for
// those of other nodes alike. It knows no client: the caller passes functions to the two loops that must send commands,
// Service.RecoverOrphans and Service.ResumeIndexBuilds.
//
// # Evaluation on the leader
//
// A partition's leader evaluates commands of unbounded cost (see state.Machine.HasBoundedCost) before it proposes them.
// These are Writes over key ranges, expressions that package expr does not list as cheap, and the key ranges that a
// transaction has to validate. The leader evaluates them against the latest state, under the caller's context, and
// proposes only the resulting changes.
//
// All commands of a Raft group enter its log through one admission point. The leader therefore knows which objects
// changed during an evaluation, and evaluates those again. After a few rounds it blocks further conflicting
// writers. Changes that do not fit in one log entry are staged in several, and other commands can run between them.
// While other clients are writing, the steps of large transactions enter the log one at a time, with pauses (see
// pacer.go).
//
// # Index builds
//
// A leader answers a BuildIndex for a large table by sorting the index entries of a snapshot, and proposing them in key
// order (see index_load.go). The build continues if the sender goes away, and a new leader starts it again.
//
// # Row locks
//
// The leader of a Raft group keeps the row locks of all its partitions in memory (package internal/coordination/rowlocks). They
// need no replication. A leadership transfer or a split hands them to the new leader (lock_handover.go), and after any other
// election the transactions reclaim them (lock_reclaim.go). A transaction names its locks in ParticipantPart.Grant. Its
// commit is then rejected with command.LocksLost if the locks were lost, even if that happens while the commit is
// being proposed. After a split, it must first complete its grants with rowlocks.Verify. The grant also stands for the
// transaction's table locks and advisory locks (replica.checkLeases).
//
// Every command checks the lock table before it is proposed (replica.acquireCommandLocks) and waits for conflicting
// sessions. A Prepare of a transaction that spans Raft groups is rejected instead of waiting. Its sender then takes
// the locks itself and resends it. A move to another Raft group waits briefly for locks (moveWaits), and skips the objects
// that are still locked.
//
// The locks of a lock-dependent transaction must survive from its first Prepare until it is decided. Otherwise
// another transaction could take one of them before the remaining participants are prepared, and would not be
// blocked there. The Prepare therefore records the locks in the log. The next leader inherits them, and neither
// recovery nor a schema change revokes them (see prepared_locks.go). After a commit with an unknown outcome, Unlock
// leaves the locks to recovery.
//
// # Leadership
//
// A leader that receives most of its commands from one other node transfers leadership to that node, unless
// Config.DisableLeaderLocality is set. The commands then save a network hop, and share messages and disk writes
// with the other Raft groups that the node leads. A transfer happens after a few seconds, and does not follow
// traffic that alternates between nodes. Row locks are handed over, but the transfer first waits until no
// session holds any. If that takes more than half a second, the leader stays. A node that is shutting down transfers
// leadership regardless, and so does a draining node. If no node dominates the traffic, leadership returns to the Raft group's
// preferred leader. Package locality decides on the transfers.
//
// # Splits
//
// Service.SplitRaftGroup moves partitions to a new Raft group, and Service.Open then serves them from there. Clients
// see the same as in an election: requests get transport.NotLeader until the new Raft group has a leader, row locks are
// drained or copied, and everything else moves with the partition's state. A single-entry commit whose participants have
// been separated falls back to two-phase commit, but first looks up the outcome of any attempt whose reply was lost.
//
// # Recovery
//
// A partition's leader checks on transactions that have been pending for longer than Config.RecoverAfter. It first asks the
// coordinator's node. If that node still knows the transaction, the decision is left to it. Otherwise the leader has its own
// node decide, as package commit describes.
//
// A session's row locks are released if its node reports that the session has ended or does not respond for RecoverAfter, unless
// an undecided commit depends on them.
package service
