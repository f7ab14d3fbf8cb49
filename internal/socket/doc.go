// Package socket reads and writes TCP connections with less Go scheduler overhead.
//
//	conn = socket.Wrap(conn)
//
// The syscall package notifies the scheduler before each system call, in case the call blocks. The first call after
// an idle period also wakes the runtime's sysmon thread. With a single client this happens on nearly every read and
// write, and takes a fifth of the CPU time of an otherwise idle node. Go's sockets are non-blocking, so this
// package uses raw system calls and skips the notification.
//
// A Poller adds busy polling, which saves a single client on the same machine the latency of waking the reading
// thread.
package socket
