// Package pgwire implements the server side of the PostgreSQL wire protocol, version 3.
//
// It decodes client messages and turns them into calls on a session.Session; it knows nothing about SQL. The
// message types come from pgproto3, but this package does its own reading and writing. That lets it check a
// message's size before allocating memory, and encode rows directly into the output buffer.
//
//	srv, err := pgwire.New(pgwire.Config{MaxConnections: 100}, backend)
//	go srv.Serve(listener)
//	...
//	srv.Shutdown(ctx) // open transactions may finish until ctx is done
//
// # State machine
//
// Each connection is served by one goroutine. After an error in the extended query protocol, all messages are
// discarded until Sync. Each Sync gets exactly one ReadyForQuery. A message with a malformed body causes an error
// response. An invalid message type or length closes the connection, because the message boundaries are then lost.
//
// Each Execute informs the session whether a Sync is known to follow, so that a lone statement can run without an
// implicit transaction. If no further input has arrived yet, the connection waits up to a millisecond for it.
//
// A client that stays idle for longer than its session allows (Session.IdleLimit) gets a FATAL error and is
// disconnected.
//
// # Flow control
//
// Output is buffered. It is flushed when the buffer is full and before the connection waits for input. A client
// that waits for a response therefore always gets it, and a pipelining client is served with few writes.
//
// A write blocks while the client is not reading, which stalls only that client's statement. A client that sends so
// fast that the server never waits for it shares the CPU with similar clients in time slices (see internal/resource/timeslice).
package pgwire
