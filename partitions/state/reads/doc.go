// Package reads serves the requests that run concurrently with a partition's apply goroutine: queries, dry runs of
// a Write, and validation of a transaction's read set. A PinnedState lets several requests share one snapshot. A
// LocalState does the same for the scans of a program on this node, which need no encoding and no chunks.
//
// Every request has three steps:
//
//	q := p.Begin(read) // or p.Evaluate, p.Validate
//	defer q.Close()
//	err := raftGroup.Read(ctx, q.Pin) // fixes the state to read, under the leader's lease
//	chunk, err := q.Next(ctx)         // or q.Run; unaffected by later log entries
//
// The state machine embeds a Partition. It calls BeginPublish before each batch is committed, and Publish
// afterwards.
package reads
