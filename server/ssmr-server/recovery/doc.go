// Package recovery builds the stores of a working cluster from the replicas that have survived the loss of a
// majority. It has the commands that repair the data directory of a stopped node:
//
//   - Recover rebuilds a cluster from copies of the survivors' stores, and installs the result on one node.
//   - AcceptDataLoss lets a node start again with the data that can still be read.
//   - Quarantine lists the log entries that have crashed a node, and lets it try them again.
//
// # Rebuilding
//
// Rebuild takes the most advanced replica of each Raft group, applies its whole log, and makes one node the only
// voter. It then skips the versions, OIDs and sequence values that lost log entries may have issued, and invalidates
// the consumers of the change log.
//
// With one Raft group, the result is a state that the cluster really had. Several Raft groups have lost different
// suffixes of their logs, so their states may contradict each other. Rebuild resolves that in five steps:
//
//  1. It finishes all two-phase commits. A transaction commits if a participant has committed it or if all have
//     prepared it. Writes that a participant has lost cannot be recovered, so a transaction may survive in part.
//  2. It completes or undoes slot splits, and takes the list of partitions and their hash slots from the partitions.
//  3. It makes the partitions' descriptors agree with the oracle's catalog.
//  4. It abandons all moves and derives the directory from the stored objects. A departure that did not arrive is
//     undone if the source still has the rows. Of several copies, the one with the newest location version is kept.
//  5. It makes the copies of reference tables equal to their originals.
//
// Afterwards each object has exactly one owner, and the directory names it.
package recovery
