// Package replicas makes a node's replicas follow the cluster record (catalog.Cluster).
//
// A Manager starts the replicas that the record lists for its node, and deletes those that it no longer lists. For
// each Raft group that the node leads, it also changes the Raft membership to match the record, and then records that
// the operation is complete. It executes splits of these Raft groups in the same way, and lists their children.
//
//	m := replicas.NewManager(cfg)
//	err := m.Boot(record) // does not need the oracle
//	err = m.Run(ctx)      // until the node stops; the catalog may still be empty
//
// # Invariants
//
// A replica is deleted only after its Raft group has committed its removal. The leader takes it out of the record only
// then, and only if the Raft group's epoch is still the one that the leader acted on.
//
// A stale catalog is harmless. A catalog proves that a replica was removed only if it has allocated the replica's ID
// and lists its Raft group, because the catalog is then not older than the replica. A catalog that lists a deleted
// replica cannot start it, because of the tombstone. A removed replica that the node has never started is empty, gets
// no messages, and is deleted when the catalog catches up.
//
// Only founders bootstrap a Raft group, and only with the members that it was created with. A founder that comes later,
// after an operation has begun, starts empty like a new replica.
//
// The child of a split starts as soon as this node has applied the split, whether or not the record lists it. A node
// that has yet to apply the split waits for it instead of starting an empty replica (AwaitsSplit).
//
// A failed replica stays as it is until the node restarts or the allocator replaces it.
package replicas
