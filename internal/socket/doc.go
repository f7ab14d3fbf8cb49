// Package socket reads and writes TCP connections with less work for the Go scheduler.
//
//	conn = socket.Quick(conn)
//
// The syscall package announces each call to the scheduler, since it may block. The first one
// after a moment in which no goroutine ran also wakes the runtime's monitor thread. With one client
// that is nearly every read and write: on a node that does nothing else, a fifth of the processor
// time. But these never block, since sockets are non-blocking and the runtime's poller waits for
// them. So they need not be announced.
//
// A Poller also spares a client that is alone, and on the same machine, the time that it takes to wake the thread that reads.
package socket
