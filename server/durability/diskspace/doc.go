// Package diskspace keeps a full disk from stopping a node.
//
// A replica must apply whatever its log contains, so growth is rejected before it is proposed. Each node keeps a reserve for the
// writes in flight, for compactions, and for the statements that make room. A Monitor measures the disk and derives its Level. A
// Cluster tells the other nodes, whose clients write to this node's replicas too.
//
// Another program can use up the reserve. A part of it is therefore allocated as a Ballast, which is released in small pieces to
// the writes that find the disk full. Once that is gone too, those writes wait, and the node behaves as if its disk had stalled.
package diskspace
