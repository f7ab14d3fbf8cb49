// Package stall detects that a node's disk has stopped answering, and that it answers again.
//
// Raft does not notice such a disk, because heartbeats need no disk. A stalled leader would keep its leadership, and
// the transactions that its node coordinates would keep their locks. The server therefore disconnects a stalled node
// from its peers. To them the stall is then a network partition, from which every protocol already recovers.
//
//	stall.Watch(ctx, 5*time.Second, stores, func(stalled bool) { transport.SetStalled(stalled) })
//
// # Rejected alternatives
//
// A leadership transfer needs Raft's main goroutine, which may be the one that waits for the disk. It would also
// release neither the callers nor the locks of the commands in flight.
//
// Exiting would end a single node that only has to wait, and would need a supervisor to bring the node back.
package stall
