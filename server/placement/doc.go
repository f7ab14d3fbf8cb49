// Package placement groups the parts that decide which partition stores a row, and which nodes store a partition.
//
//	registry   the calls to placement policies, and the plugins that the catalog lists
//	rebalance  the loop that gives policies the workload and applies their moves and limits, and that evens out the load
//	           of hashed tenants
//	sampling   the workload samples of all nodes, and the trace file
//	trial      EXPLAIN ALTER PLACEMENT POLICY: the comparison of two versions of a plugin on sampled rows
//	allocator  the choice of replicas, preferred leaders and automatic splits
//	replicas   starting and deleting a node's replicas, and changing the members of the Raft groups that it leads
//
// # Moving a replica
//
// The cluster record lists the replicas of each Raft group. The allocator only edits that list, and package replicas on each
// node acts on it:
//
//  1. The record lists the new replica as adding, and its node starts it empty.
//  2. The Raft group's leader adds it as a non-voter, copies the state and promotes it.
//  3. The leader removes the old replica, and reports that the operation is complete. A leader that is leaving transfers its
//     leadership first.
//  4. The old node finds that its replica is not listed. It stores a tombstone and erases the data.
//
// The oracle moves in the same way. A node without a replica of the oracle uses only the oracle's client and cache, and keeps
// a copy of the catalog on disk for restarts.
//
// # Splitting a Raft group
//
// A split gives some partitions their own log on the same nodes. The oracle stays in Raft group 0.
//
//  1. The allocator records the split in the cluster record. A Raft group is never split while its replicas change or a
//     partition is being added to it.
//  2. The leader drains its row locks (service.Service.SplitRaftGroup), stops reads of the leaving partitions, and logs the
//     split (replication.RaftGroup.Split).
//  3. Each replica applies the entry, starts the child and serves the partitions from it. The parent's leader campaigns in the
//     child at once, and copies the remaining row locks to it. Their transactions verify both copies at commit.
//  4. The leader lists the child in the cluster record. Any later leader can finish this step.
//
// internal/replication/DESIGN.md lists the races.
package placement
