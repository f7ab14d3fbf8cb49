// Package snapshot takes consistent snapshots of several partitions, and reads them.
//
// Source.Snapshot pins the state of several partitions at one instant. If they share a Raft group, one replica pins them
// between two batches, and no writer waits. That is the local replica if it leads or is up to date, and otherwise the
// leader, in one RPC.
//
// Across Raft groups, each leader withholds newer writes until all leaders have pinned their state (two RPCs per node).
// The limit of these holds follows the measured round trip. If a leader cannot confirm that it withheld writes for the
// whole time, the snapshot is retried with a longer limit, within the retry budget.
//
// A prepared transaction is visible in the snapshot if all its participants have prepared or committed it at that
// instant. A moving object is visible in its source partition until it appears in the pinned state of its destination.
// To find out, partitions that the caller did not request are pinned as well, but only if the transaction or move changes
// a table that the caller will read.
//
// A pinned state is kept for service.Config.PinIdle after its last use, or longer after Snapshot.KeepAlive. It lives in the
// store of the node that pinned it. It survives a loss of leadership, but it is lost if that node stops, because no
// other node keeps old states. A client retries a lost request to drop a pinned state. If the client never learned
// of the state because a reply was lost, the node drops the state after about five seconds.
package snapshot
