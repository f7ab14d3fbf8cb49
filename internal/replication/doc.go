// Package replication replicates state machines across nodes with Raft. It is the only importer of hashicorp/raft,
// and exposes none of that library's types.
//
// A Host manages all Raft groups of one node. A RaftGroup is the node's replica of one Raft log and of the state
// machines that share that log. A Machine is the replica of one of those state machines.
//
//	host, err := replication.NewHost(replication.Config{Network: transport, State: state, Log: log})
//	group, err := host.Start(replication.RaftGroupConfig{ID: 1, Peers: peers, Machine: makeMachine})
//	machine, err := group.Machine(7)
//	result, err := machine.Propose(ctx, command)                // on the leader only
//	err = machine.Read(ctx, func() error { ... })               // on the leader only
//	err = machine.ReadOnFollower(ctx, func() error { ... })     // on followers
//	hold, err := machine.Hold(ctx, limit, func() error { ... }) // on the leader only
//	valid := hold.Release(ctx)
//	err = host.Close()
//
// Open the stores and the network before creating the Host, and close them after closing it. A Raft group does not
// answer messages until Start has returned.
//
// # Writes
//
// Propose submits a command on the leader, waits until the leader has applied it, and returns the state machine's
// result. The error determines whether the command may have taken effect:
//
//   - *transport.NotLeader: no effect. The error names the leader if it is known. ErrStopped also matches this type.
//   - transport.ErrOverloaded or ErrTooLarge: no effect.
//   - transport.ErrInterrupted: the outcome is unknown, and the command may still be executed later. Retry with the
//     same command ID to get its result.
//   - The context's error, without ErrInterrupted: no effect.
//
// While one log entry is in flight, new commands are queued. The next entry batches the queued commands for all
// state machines of the Raft group, up to the configured Limits. A command that is still queued when its term has ended
// fails with NotLeader, even if the replica leads again.
//
// EnqueueSingleEntry submits commands for several state machines of one Raft group. They take effect atomically, at
// one position in the log (see SingleEntryParticipant).
//
// # Reads
//
// Read is a linearizable read. It runs a function that reads the state machine, and returns nil only if the
// function saw every write that was acknowledged before the call. The function may run before this is confirmed, so
// use its output only if Read returns nil.
//
// Reads bypass the log and rely on a leader lease. A follower that acknowledges a message from its leader promises
// not to vote for another node for one heartbeat timeout. If a quorum has acknowledged messages that the leader
// sent within the last 90% of that timeout, no other leader can exist. The leader measures from the time of
// sending, on its own monotonic clock. It checks the clock after the read, because the process may be paused at any
// point. Without a valid lease, Read waits until a quorum acknowledges messages that were sent after the call,
// which does not depend on clocks.
//
// The lease assumes that the nodes' monotonic clocks run within 10% of each other's speed, and that the wall clock
// keeps running while a machine is suspended. See Timing.NoLease.
//
// ReadOnFollower provides the same guarantee from a follower's own state, or returns ErrBehind. Concurrent reads
// share one request for the leader's applied index. If these requests are frequent and there are no writes, one
// response stays valid for two milliseconds.
//
// Hold pins the leader's state and keeps newer writes invisible until Release. The states of several Raft groups
// that are held at the same time form a consistent snapshot.
//
// ReadStale reads from any replica, with bounded staleness.
//
// # Membership
//
// The founding members start a Raft group with RaftGroupConfig.Peers. Any later replica starts empty, under a MemberID
// that has never been used, and waits for a leader. RaftGroup.Converge, on the leader, adds, promotes and removes members
// until the Raft group has the wanted ones. Host.Delete erases a replica that has been removed. Host.StoredMembers
// lists the replicas that a restarted node must start.
//
// # Splits
//
// RaftGroup.Split moves state machines to a new Raft group with the same members, without copying their data. Each node
// calls Config.SplitApplied after it has applied the split. The caller then starts the new Raft group and opens new
// Machines in it. The old Machines return ErrMoved.
//
// # Failures
//
// A replica stops if its state machine returns an error or panics, or if its storage fails. RaftGroup.Done is then
// closed and Err returns the cause. Other replicas keep running. A replica never skips the failed entry, and
// retries it after a restart. An entry that has crashed the replica or the process twice is quarantined (see
// ApplyAttempts).
//
// If a follower needs entries that were already truncated, it receives the whole state over a stream. It keeps its
// old state until the transfer is complete, and then switches atomically.
package replication
