// Package membership holds a node's copy of the member list, and the rules by which the list changes. DESIGN.md
// describes the protocols, which package formation runs.
//
// The oracle's cluster record, catalog.Cluster, is the member list. A List holds the newest record that a node has
// seen, whether it came from the oracle, from a peer or from the data directory. It is therefore available before the
// node has reached the oracle.
//
//	list := membership.NewList("n1", stored)
//	list.Watch(func() { transport.SetPeers(list.Addresses()) })
//	go list.ForEachPeer(ctx, ping)
//	list.Adopt(&snapshot.Cluster)
//
// Admit, Register and Replace are pure functions that edit a cluster record. They are idempotent, as
// oracle.Cache.UpdateCluster requires.
package membership
