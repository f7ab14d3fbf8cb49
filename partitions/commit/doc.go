// Package commit executes writes and transactions atomically. It chooses the commit protocol, retries attempts that had no effect,
// and recovers the transactions of lost coordinators. Its errors are those of package client.
//
// A Write over key spans that changes more than fits in one log entry is executed in batches. Each batch is atomic,
// but the Write as a whole is not. Coordinator.Write continues until all batches are done. If a later batch fails, the
// error's detail states how many objects were already changed. Use Coordinator.Transact to make a Write of any size
// atomic.
//
// # Transactions
//
// Coordinator.Transact executes one part in each of several partitions, atomically and in one round of replication. If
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
// If a participant does not respond, the coordinator asks for the
// transaction's state through the participant's log. If the participant is not prepared at that point, it never
// will be. An attempt that had no effect is retried within the retry budget. If the outcome cannot be determined, the
// error is 40003.
//
// A transaction with a bulk load prepares its participants last. First the participants stage their parts and lock
// the key ranges of the bulk load, one at a time. Then they stage the rows from the bulk load's Stream function.
// Every attempt streams all rows again. If a batch of a sparse bulk load meets another transaction's row lock, the
// attempt is aborted, and the next one first locks the rows of that batch (see service/staged_locks.go).
//
// # Recovery
//
// The coordinator stores nothing. The participants' logs hold the whole truth: each Prepare lists all participants, and the
// transaction is committed if and only if every one of them has logged a yes vote. Any node can therefore find the decision.
//
// A leader that has had a pending transaction for a few seconds asks the coordinator's node about it
// (service.Service.RecoverOrphans). If that node denies the transaction or does not respond, the leader calls
// Coordinator.Recover, which sends command.Resolve to each participant. The result depends on when the coordinator was lost:
//
//   - Before all votes were logged: Resolve aborts the transaction in a participant that is not prepared, which then rejects a
//     late Prepare. The others then abort too. No commit was acknowledged.
//   - After all votes were logged: every participant answers that it is prepared or has committed, and all then commit.
//     The client may have been answered.
//   - After all participants have committed: only their records of the outcome remain, and are removed.
//
// A participant keeps its record of a commit until all have committed, and for rpc.ForgetCommittedAfter if the coordinator is
// silent. After that, its answer is that of a participant that was never prepared. A coordinator that asks so late therefore
// reports an unknown outcome.
package commit
