// Package advisory implements cluster-wide advisory locks, for pg_advisory_lock and related functions.
//
// The locks are in a rowlocks.Table on the node that leads the oracle's Raft group. Each session has a Holder on its
// own node, which sends requests to that leader and remembers the locks that were granted:
//
//	holder := locks.Open(pid, role)
//	err := holder.Lock(ctx, advisory.Lock{Key: key, Mode: advisory.Exclusive})
//	holder.Close()
//
// Every node reports its sessions' locks to the leader once a second. A new leader collects these reports from all
// nodes before it grants any lock, so locks survive a leader change.
//
// If the leader does not hear from a node for Config.Lease, it releases the locks of that node's sessions. The node
// terminates these sessions before the lease expires.
package advisory
