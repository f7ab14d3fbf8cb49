// Package partitions stores objects. It executes commands on them, serves reads, and routes both to the partition's
// leader.
//
// Each partition is a state machine (package state) in a Raft group, which it may share with other partitions. A
// Service is the server side of a node: it owns the node's replicas and handles the RPCs sent to them. The rest of
// the node uses a Client to reach partitions, whichever node leads them.
//
//	service, err := partitions.NewService(partitions.Config{}, transport)
//	group, err := host.Start(replication.RaftGroupConfig{ID: 1, Peers: peers, Machine: service.StateMachine})
//	err = service.Open(1, group) // this node's replica of partition 1
//	client, err := partitions.NewClient(partitions.ClientConfig{
//		Incarnation: starts, Replicas: replicas,
//	}, transport, service)
//	result, err := client.Write(ctx, 1, &command.Write{...})
//	chunk, err := client.Read(ctx, 1, &command.Read{...})
//	for !chunk.Cursor.IsZero() { chunk, err = client.Next(ctx, 1, chunk.Cursor) }
//
// Open the transport and the replication host before the service, and close them after it. A node must have only
// one Client, because the Client assigns the sequence numbers of the node's commands.
//
// Concurrent calls whose contexts belong to one fanout.Round share one message per node. A call that a local replica serves
// leaves the round first, so that it does not delay the others.
//
// # Writes
//
// Each call executes its command at most once, however often the command is resent. The partition's response is
// returned as data: a rejection (command.Rejection), an Err if the statement failed, or the result. After a rejection
// or an Err, nothing has changed. A Go error means that there was no response. Its SQLSTATE describes the outcome:
//
//   - 40001: the command was not executed and never will be.
//   - 57P03: the same, because the partition had no leader for ClientConfig.LeaderTimeout.
//   - 40003: the outcome is unknown.
//
// A command that conflicts with a transaction's lock waits in the partition's lock queue. If the caller's context
// ends, the client spends up to ClientConfig.GracePeriod to learn the outcome. If the command was executed, its
// result is returned. If it is still waiting, it is canceled and the error reports that it had no effect (55P03 if
// a lock timeout ended the context, otherwise 40001).
//
// A Write over key spans that changes more than fits in one log entry is executed in batches. Each batch is atomic,
// but the Write as a whole is not. Client.Write continues until all batches are done. If a later batch fails, the
// error's detail states how many objects were already changed. Use Client.Transact to make a Write of any size
// atomic.
//
// # Transactions
//
// Client.Transact executes one part in each of several partitions, atomically and in one round of replication. If
// the partitions share a Raft group, it uses a single-entry commit (see replication.SingleEntryParticipant). That takes no locks,
// needs no second phase and never conflicts with another single-entry commit.
//
// A transaction uses two-phase commit if it spans Raft groups, is too large for one log entry, or has hit a lock
// three times. Package twophase implements the protocol, and this package sends its messages. The caller gets its
// result once all participants have voted yes. The second phase runs asynchronously, batched per partition. Reads
// of the changed objects wait until it begins, and other commands until it completes.
//
// The first attempt prepares all participants concurrently and does not wait for locks. If any participant hits a
// lock, the attempt is aborted. The next attempt prepares the participants one at a time in ascending order, and
// waits in each lock queue. There is only one no-wait attempt, because under contention more of them would just
// block other transactions. An attempt that holds locks while it waits releases them after one second and restarts.
// It therefore never blocks others for long, including a session that reads the locked objects. A transaction with
// a single participant takes one log entry and waits in the lock queue from the start.
//
// A large part is sent as several commands, and no participant is prepared until all parts are staged.
//
// If a participant does not respond, the client asks for the
// transaction's state through the participant's log. If the participant is not prepared at that point, it never
// will be. An attempt that had no effect is retried for up to a minute. If the outcome cannot be determined, the
// error is 40003.
//
// A transaction with a bulk load prepares its participants last. First the participants stage their parts and lock
// the key ranges of the bulk load, one at a time. Then they stage the rows from the bulk load's Stream function.
// Every attempt streams all rows again. If a batch of a sparse bulk load meets another transaction's row lock, the
// attempt is aborted, and the next one first locks the rows of that batch (see staged_locks.go).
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
// # Session locks
//
// A session's transaction takes and releases row locks like this:
//
//	owner := client.NewTransaction()
//	answer, err := client.Lock(ctx, 1, &command.LockRequest{Owner: owner, ...}) // or StateView.Lock of a Read or Evaluate
//	votes, err := client.Transact(ctx, &command.Transaction{Owner: owner, ...})
//	client.Unlock(owner)
//
// Always call Unlock, whatever the outcome of the other calls.
//
// The leader of a Raft group keeps the row locks of all its partitions in memory (package internal/coordination/rowlocks). They
// need no replication. A leadership transfer or a split hands them to the new leader (lock_handover.go), and after any other
// election the transactions reclaim them (lock_reclaim.go). A transaction names its locks in ParticipantPart.Grant. Its
// commit is then rejected with command.LocksLost if the locks were lost, even if that happens while the commit is
// being proposed. After a split, it must first complete its grants with rowlocks.Verify.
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
// The leader detects a deadlock within its Raft group after about 50 ms. The session's own node detects one that
// spans Raft groups after 100 ms. One transaction in the cycle fails with 40P01. An autocommit statement that takes
// locks in several Raft groups checks after 5 ms and always yields: it restarts, and no client sees an error. After
// yielding four times, it is treated as older than all other transactions.
//
// # Leadership
//
// A leader that receives most of its commands from one other node transfers leadership to that node, unless
// Config.DisableLeaderLocality is set. The commands then save a network hop, and share messages and disk writes
// with the other Raft groups that the node leads. A transfer happens after a few seconds, and does not follow
// traffic that alternates between nodes. Because row locks would be lost, the transfer waits until no session holds
// any. If that takes more than half a second, the leader stays. A node that is shutting down transfers leadership
// regardless, and so does a draining node. If no node dominates the traffic, leadership returns to the Raft group's
// preferred leader. Package locality decides on the transfers.
//
// # Splits
//
// Service.SplitRaftGroup moves partitions to a new Raft group, and Service.Open then serves them from there. Clients
// see the same as in an election: requests get transport.NotLeader until the new Raft group has a leader, row locks are
// drained or lost, and everything else moves with the partition's state. A single-entry commit whose participants have
// been separated falls back to two-phase commit, but first looks up the outcome of any attempt whose reply was lost.
//
// # Recovery
//
// A partition's leader checks on transactions that have been pending for longer than Config.RecoverAfter. It first
// asks the coordinator's node. If that node still knows the transaction, the decision is left to it. If the node
// does not know it or does not respond, the leader decides, as any participant may. The transaction is committed if
// all participants are prepared, or if one has already committed it.
//
// A session's row locks are released if its node reports that the session has ended or does not respond for
// RecoverAfter, unless an undecided commit depends on them. Participants forget a committed transaction when the
// coordinator tells them to, or when the coordinator can no longer need to ask about it.
//
// # Snapshots
//
// Client.Snapshot pins the state of several partitions at one instant. If they share a Raft group, one replica pins them
// between two batches, and no writer waits. That is the local replica if it leads or is up to date, and otherwise the
// leader, in one RPC.
//
// Across Raft groups, each leader withholds newer writes until all leaders have pinned their state (two RPCs per node).
// The limit of these holds follows the measured round trip. If a leader cannot confirm that it withheld writes for the
// whole time, the snapshot is retried with a longer limit, for up to 10 s.
//
// A prepared transaction is visible in the snapshot if all its participants have prepared or committed it at that
// instant. A moving object is visible in its source partition until it appears in the pinned state of its destination.
// To find out, partitions that the caller did not request are pinned as well, but only if the transaction or move changes
// a table that the caller will read.
//
// A pinned state is kept for Config.PinIdle after its last use, or longer after Snapshot.KeepAlive. It lives in the
// store of the node that pinned it. It survives a loss of leadership, but it is lost if that node stops, because no
// other node keeps old states. A client retries a lost request to drop a pinned state. If the client never learned
// of the state because a reply was lost, the node drops the state after about five seconds.
//
// # Reads
//
// A read of specific objects or of key ranges is served from one snapshot of the partition. The local replica
// serves it if it is the leader or is known to be up to date with the leader. Otherwise the leader serves it. With
// MaxStaleness, any replica may. Nodes without a replica spread frequent reads of an idle Raft group over its replicas
// (see read_routing.go).
//
// Large results come in chunks. The node that holds the snapshot keeps a cursor, which expires if it stays idle. A
// read with PushdownExpr.OrderBy and a Limit returns a superset of the first rows. Only KeyOrder guarantees an order, so
// the caller must sort the rows that it merges. An aggregating read may return the same GROUP BY key several times,
// and the caller must merge those rows. Objects can be joined with objects of other tables in the same placement
// group (PushdownExpr.Joins). If a placement group is moving, the read is rejected with command.GroupsMoving.
//
// A Read, Evaluate or Validate that encounters the changes of a prepared transaction waits for up to
// Config.ParkedTime. After that it is rejected with command.NotArrived.
package partitions
