// Package state implements the replicated state machine of one partition. The state consists of the objects,
// markers for ids that have moved away or have no object, table descriptors, hash slots, open transactions, and the
// results of recent commands.
//
// Apply is a pure function of the stored state and the log entry. It runs on a single goroutine, the apply
// goroutine. Readers run concurrently with it and see only committed batches; see package reads.
//
// If a command conflicts with a lock, Apply queues it and returns a *PendingCommand. The PendingCommand completes,
// on every replica, when a later log entry executes the command. A caller that waits for it must also watch for a
// loss of leadership, and then resend the command with the same id to the new leader. Call Close when the machine
// will apply no more entries; this completes all pending commands.
//
// A request that is rejected with command.NotArrived should be retried after Events.Arrived fires.
//
// To run several reads against the same state, call Machine.Pin while replication holds back newer entries. Queries
// started with Begin or Evaluate on the pinned state never wait.
//
// DESIGN.md explains the terms and the invariants.
package state
