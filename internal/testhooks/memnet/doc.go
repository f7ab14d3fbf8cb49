// Package memnet is an in-memory network for tests. Its connections behave like TCP connections: they are ordered,
// reliable and buffered, and they honour deadlines.
//
// A Network connects named machines, and a Host is one process on a machine:
//
//	n := memnet.New()
//	listener, err := n.Host("a").Listen("127.0.0.1:7000")
//	conn, err := n.Host("b").Dial(ctx, "tcp", "127.0.0.1:7000")
//	n.Cut("b", "a")
//
// The package keeps no goroutines, and every wait is durable in the sense of testing/synctest. A Network that was
// created in a bubble must be used only in that bubble.
//
// Bandwidth, acknowledgements, keepalives and half-closed connections are not modelled.
package memnet
