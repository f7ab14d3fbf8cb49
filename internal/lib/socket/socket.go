package socket

import (
	"io"
	"net"
	"os"
	"syscall"
)

// watchedConn is a TCP connection that records whether its reads had to wait. It supports one reader at a time.
type watchedConn struct {
	net.Conn
	raw    syscall.RawConn
	fd     uintptr // may refer to another file after Close
	waited bool    // a read found no data since the last WaitedForInput
}

// Wrap returns an equivalent connection for use with the other functions of this package. The result supports one
// reader at a time. A connection that is not a *net.TCPConn is returned unchanged.
func Wrap(c net.Conn) net.Conn {
	tcp, ok := c.(*net.TCPConn)
	if !ok {
		return c
	}
	raw, err := tcp.SyscallConn()
	if err != nil {
		return c
	}
	q := &watchedConn{Conn: c, raw: raw}
	_ = raw.Control(func(fd uintptr) { q.fd = fd }) // it fails if the connection is closed
	return q
}

// Read reads the available data, and blocks if there is none.
func (c *watchedConn) Read(p []byte) (int, error) {
	if len(p) == 0 {
		return 0, nil
	}
	var n int
	var readErr error
	err := c.raw.Read(func(fd uintptr) (done bool) {
		for readErr = syscall.EINTR; readErr == syscall.EINTR; {
			n, readErr = syscall.Read(int(fd), p)
		}
		c.waited = c.waited || readErr == syscall.EAGAIN
		return readErr != syscall.EAGAIN
	})
	switch {
	case err != nil:
		return 0, err
	case readErr != nil:
		return 0, os.NewSyscallError("read", readErr)
	case n == 0:
		return 0, io.EOF
	}
	return n, nil
}

// WaitedForInput reports whether a read on c has found no data since the last call. Only the reading goroutine may
// call it. It always returns true if c was not created by Wrap.
func WaitedForInput(c net.Conn) bool {
	q, ok := c.(*watchedConn)
	if !ok {
		return true
	}
	waited := q.waited
	q.waited = false
	return waited
}

// HungUp reports whether the peer of a connection created by Wrap is known to have closed its end, even if unread
// data remains. It may be called concurrently with reads and writes. Other connections can answer
// with a method HungUp.
func HungUp(c net.Conn) bool {
	q, ok := c.(interface{ HungUp() bool })
	return ok && q.HungUp()
}

// HungUp asks the kernel whether the peer has closed its end.
func (c *watchedConn) HungUp() bool {
	gone := false
	_ = c.raw.Control(func(fd uintptr) { gone = anyHungUp(fd) }) // an error means that the local end is closed
	return gone
}

// MayHaveHungUp reports whether HungUp may be true for any of the connections. It uses a single system call.
func MayHaveHungUp(conns []net.Conn) bool {
	fds := make([]uintptr, 0, len(conns))
	for _, c := range conns {
		if q, ok := c.(*watchedConn); ok {
			fds = append(fds, q.fd)
		} else if HungUp(c) {
			return true
		}
	}
	return len(fds) > 0 && anyHungUp(fds...)
}
