package socket

import (
	"io"
	"net"
	"os"
	"syscall"
	"time"
)

// fastConn is a TCP connection that uses raw system calls. It supports one reader and one writer at a time.
type fastConn struct {
	net.Conn
	raw     syscall.RawConn
	fd      uintptr // may refer to another file after Close
	in, out ioOperation
	waited  bool // a read found no data since the last WaitedForInput

	poller     *Poller   // nil if busy polling is off
	waitStart  time.Time // when the current read found no data; set only if this is the sole active connection
	shouldPoll bool      // this was the sole active connection, and its last read was quick
}

// ioOperation is the state of a read or write in progress.
type ioOperation struct {
	p   []byte
	n   int // bytes transferred
	err error
	try func(fd uintptr) bool // returns false to be called again when the socket is ready
}

// Wrap returns an equivalent connection with less scheduler overhead. The result supports one reader and one writer
// at a time. A connection that is not a *net.TCPConn is returned unchanged.
func Wrap(c net.Conn) net.Conn {
	tcp, ok := c.(*net.TCPConn)
	if !ok {
		return c
	}
	raw, err := tcp.SyscallConn()
	if err != nil {
		return c
	}
	q := &fastConn{Conn: c, raw: raw}
	_ = raw.Control(func(fd uintptr) { q.fd = fd }) // it fails if the connection is closed
	q.in.try = func(fd uintptr) bool {
		q.in.n, q.in.err = Read(fd, q.in.p)
		q.waited = q.waited || q.in.err == syscall.EAGAIN
		return q.in.err != syscall.EAGAIN || q.busyPoll(fd)
	}
	q.out.try = func(fd uintptr) bool {
		for q.out.err = nil; q.out.n < len(q.out.p) && q.out.err == nil; {
			var n int
			n, q.out.err = Write(fd, q.out.p[q.out.n:])
			q.out.n += n
		}
		return q.out.err != syscall.EAGAIN
	}
	return q
}

// Read reads the available data, and blocks if there is none.
func (c *fastConn) Read(p []byte) (int, error) {
	if len(p) == 0 {
		return 0, nil
	}
	n, err := c.in.run(p, c.raw.Read, "read")
	c.recordRead()
	if n == 0 && err == nil {
		return 0, io.EOF
	}
	return n, err
}

// Write writes all of p.
func (c *fastConn) Write(p []byte) (int, error) { return c.out.run(p, c.raw.Write, "write") }

func (t *ioOperation) run(p []byte, with func(func(uintptr) bool) error, what string) (int, error) {
	t.p, t.n, t.err = p, 0, nil
	err := with(t.try)
	if err == nil && t.err != nil {
		err = os.NewSyscallError(what, t.err)
	}
	t.p = nil
	return t.n, err
}

// WaitedForInput reports whether a read on c has found no data since the last call. Only the reading goroutine may
// call it. It always returns true if c was not created by Wrap.
func WaitedForInput(c net.Conn) bool {
	q, ok := c.(*fastConn)
	if !ok {
		return true
	}
	waited := q.waited
	q.waited = false
	return waited
}

// HungUp reports whether the peer of a connection created by Wrap is known to have closed its end, even if unread
// data remains. It may be called concurrently with reads and writes.
func HungUp(c net.Conn) bool {
	q, ok := c.(*fastConn)
	if !ok {
		return false
	}
	gone := false
	_ = q.raw.Control(func(fd uintptr) { gone = anyHungUp(fd) }) // an error means that the local end is closed
	return gone
}

// MayHaveHungUp reports whether HungUp may be true for any of the connections. It uses a single system call.
func MayHaveHungUp(conns []net.Conn) bool {
	fds := make([]uintptr, 0, len(conns))
	for _, c := range conns {
		if q, ok := c.(*fastConn); ok {
			fds = append(fds, q.fd)
		}
	}
	return len(fds) > 0 && anyHungUp(fds...)
}
