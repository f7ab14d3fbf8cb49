// Package transport is the node-to-node transport. It carries remote procedure calls and byte streams over one TCP
// port per node.
//
// Every connection starts with a handshake that names the cluster, both nodes and the connection's purpose. A node
// from another cluster, or with an incompatible version, is rejected with a reason.
//
//	t, err := transport.Listen(listener, transport.Config{Node: "a", Cluster: "shop", Peers: peers})
//	t.Handle(0x0101, func(ctx context.Context, from object.NodeID, req []byte) ([]byte, error) { ... })
//	answer, err := t.Call(ctx, "b", 0x0101, request)
//
// Register handlers before peers need them. A call to a method that has no handler fails with ErrUnreachable. A
// call to the local node bypasses the network. Calls to one peer are multiplexed over a few connections, and frames
// that are queued during a write are sent together in the next write. Calls whose contexts belong to one fanout.Round
// share a message in each direction.
//
// If a peer responds to nothing for about three seconds, its calls in flight fail with ErrInterrupted. New calls fail at once
// with ErrUnreachable until it responds again. Streams need their own deadlines.
//
// If a peer cannot be dialed, but another member can reach it, that member relays all calls and streams to it. The transport
// returns to the direct link as soon as that works.
//
// Transport.SetPeers changes the member list at run time. A node that is not in the list of the node that it calls
// can only use Transport.Visit.
//
// If Config.Certificates is set, all connections use mutual TLS, and only a peer with a certificate of the cluster
// reaches the handshake. Otherwise there is no authentication, and the cluster port must be on a trusted network.
package transport
