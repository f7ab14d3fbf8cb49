// Package colocate is the built-in placement policy that moves placement groups that are used together into one
// partition. It uses only the public SDK, so a plugin can do the same. It has no state: each plan is a function of one
// placement.Balance.
//
// A new placement group lives at its hash home. Each call of Rebalance then takes these steps:
//
//  1. The newest quarter of the samples is held out. The others become a graph with a vertex for each group that can
//     move, and with edges between the groups of each transaction (problem.go). Everything that cannot move is merged
//     into one anchor vertex for each partition. A light edge from each group to its current partition's anchor
//     represents the cost of moving it.
//  2. Multilevel partitioning makes two plans within the balance limits (partition.go). One improves the current
//     placement. The other assigns all clusters again, and so can escape from a local optimum.
//  3. The better plan is executed only if it wins on the held-out samples by a minimum gain, by its cost of moving, and
//     by more than chance (evaluate.go). A partitioner finds clusters even in random samples, but those do not recur.
//
// A transaction's cost is the number of additional Raft groups and partitions that it needs. A Raft group counts three
// times as much as a partition, because it requires two-phase commit.
//
// The idea of an oracle that partitions the workload graph is from DynaStar (Le et al., ICDCS 2019). The clustering is
// the Louvain method (Blondel et al., 2008) with a size limit.
package colocate
