package socket

import (
	"io"
	"net"
	"os"
	"syscall"
	"time"
)

// conn is a TCP connection. One goroutine reads, and one writes, at a time.
type conn struct {
	net.Conn
	raw     syscall.RawConn
	fd      uintptr // another one's, once it is closed
	in, out transfer
	waited  bool // for something to read, since Waited was asked

	poller *Poller   // nil: it is never polled
	since  time.Time // when the read under way has found nothing, where the connection is alone
	prompt bool      // the last read was that of a connection alone, and did not wait for long
}

// transfer is what is being read or written.
type transfer struct {
	p   []byte
	n   int // done
	err error
	try func(fd uintptr) bool // false: it is to be called again when the socket is ready
}

// Quick returns a connection that does the same with less work, for one goroutine that reads and
// one that writes at a time. What is not a TCP connection is returned as it is.
func Quick(c net.Conn) net.Conn {
	tcp, ok := c.(*net.TCPConn)
	if !ok {
		return c
	}
	raw, err := tcp.SyscallConn()
	if err != nil {
		return c
	}
	q := &conn{Conn: c, raw: raw}
	_ = raw.Control(func(fd uintptr) { q.fd = fd }) // it fails if the connection is closed
	q.in.try = func(fd uintptr) bool {
		q.in.n, q.in.err = Read(fd, q.in.p)
		q.waited = q.waited || q.in.err == syscall.EAGAIN
		return q.in.err != syscall.EAGAIN || q.poll(fd)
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

// Read reads what there is, and waits for something.
func (c *conn) Read(p []byte) (int, error) {
	if len(p) == 0 {
		return 0, nil
	}
	n, err := c.in.run(p, c.raw.Read, "read")
	c.heard()
	if n == 0 && err == nil {
		return 0, io.EOF
	}
	return n, err
}

// Write writes all of p.
func (c *conn) Write(p []byte) (int, error) { return c.out.run(p, c.raw.Write, "write") }

func (t *transfer) run(p []byte, with func(func(uintptr) bool) error, what string) (int, error) {
	t.p, t.n, t.err = p, 0, nil
	err := with(t.try)
	if err == nil && t.err != nil {
		err = os.NewSyscallError(what, t.err)
	}
	t.p = nil
	return t.n, err
}

// Waited reports whether a connection made by Quick had nothing to read at some time since this was last asked. The
// goroutine that reads may ask. Of other connections that is assumed.
func Waited(c net.Conn) bool {
	q, ok := c.(*conn)
	if !ok {
		return true
	}
	waited := q.waited
	q.waited = false
	return waited
}

// HungUp reports whether the other end of a connection made by Quick is known to be closed, also where
// something that it has sent was not read yet. It may be called while others read and write.
func HungUp(c net.Conn) bool {
	q, ok := c.(*conn)
	if !ok {
		return false
	}
	gone := false
	_ = q.raw.Control(func(fd uintptr) { gone = anyHungUp(fd) }) // an error says that this end is closed
	return gone
}

// MayHaveHungUp reports, by one system call, whether HungUp may be true of one of some connections.
func MayHaveHungUp(conns []net.Conn) bool {
	fds := make([]uintptr, 0, len(conns))
	for _, c := range conns {
		if q, ok := c.(*conn); ok {
			fds = append(fds, q.fd)
		}
	}
	return len(fds) > 0 && anyHungUp(fds...)
}
