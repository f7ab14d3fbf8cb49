// Package allocator decides which nodes replicate and lead each Raft group, and when the cluster needs more partitions
// and Raft groups. DESIGN.md gives its rules and explains why it converges.
//
// Decide is a pure function from the state of the cluster to the next cluster record. It also lists the steps that are
// running and the steps that cannot start, each with its reason. The allocator only edits the record. The leader of a
// Raft group executes that group's operation, the oracle splits partitions, and package locality transfers leadership.
//
// Every node has a Runner, which calls Decide once a second while the node leads the oracle. InitialLayout applies the
// same rules to a new cluster. CheckDecommission and CheckReplicationFactor reject requests that the allocator could
// not fulfill.
package allocator
