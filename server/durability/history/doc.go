// Package history detects that a node's data directory is an old copy.
//
// Every node stores its own Position and sends it to its peers, which also store it. If a peer has seen a position that
// is not in this node's history, the node has lost part of that history. The node exchanges Raft messages with a peer
// only after that check has passed and the peer has stored a position from after the node's latest start.
//
//	checker, err := history.New(ctx, cfg)
//	go checker.Run(ctx)
//	host, err := replication.NewHost(replication.Config{Admit: checker.Admit})
//	checker.SetHost(host)
package history
