package memnet

import (
	"bytes"
	"io"
	"net"
	"net/netip"
	"os"
	"slices"
	"syscall"
	"time"
)

// bufferBytes limits the bytes that one end of a connection has written and the other has not read.
const bufferBytes = 4 << 20

// conn is one end of a connection. It holds the data that travels towards it.
type conn struct {
	host    *Host
	peer    *conn
	address netip.AddrPort
	dialed  route
	inbound *link

	unread     bytes.Buffer // the arrived bytes, followed by those in flight
	arrived    int
	inFlight   []packet
	peerClosed bool // the peer's close has arrived
	lostWrite  bool // a write after the peer's close was discarded

	closed, reset  bool
	writing        bool // a Write is incomplete, and others must not interleave with it
	reader, writer waiter
}

// packet is a run of bytes, or a close if size is 0.
type packet struct {
	size    int
	arrival time.Time
}

// waiter blocks either the reads or the writes of a conn.
type waiter struct {
	signal
	deadline time.Time
}

func (h *Host) newConn(dialed route, remote *Host, address netip.AddrPort) *conn {
	c := &conn{host: h, address: address, dialed: dialed, inbound: h.n.link(remote.name, h.name)}
	c.reader.L = &h.n.mu
	c.writer.L = &h.n.mu
	h.n.conns[c] = struct{}{}
	return c
}

func (c *conn) Read(p []byte) (int, error) {
	c.host.n.mu.Lock()
	defer c.host.n.mu.Unlock()
	for {
		switch err := c.poll(&c.reader); {
		case err != nil:
			return 0, opError("read", c.peer.address, err)
		case c.arrived > 0 || len(p) == 0:
			n := copy(p, c.unread.Next(min(len(p), c.arrived)))
			c.arrived -= n
			c.peer.writer.Broadcast()
			return n, nil
		case c.peerClosed:
			return 0, io.EOF
		}
		c.wait(&c.reader)
	}
}

func (c *conn) Write(p []byte) (written int, _ error) {
	c.host.n.mu.Lock()
	defer c.host.n.mu.Unlock()
	for c.writing {
		c.writer.Wait()
	}
	c.writing = true
	defer func() {
		c.writing = false
		c.writer.Broadcast()
	}()
	for {
		if err := c.poll(&c.writer); err != nil {
			return written, opError("write", c.peer.address, err)
		}
		if c.peerClosed && !c.lostWrite && len(p) <= bufferBytes-c.peer.unread.Len() {
			// As in TCP, a client can send a request, and then read why the server has closed the connection.
			c.lostWrite = true
			return len(p), nil
		}
		if c.peerClosed {
			return written, opError("write", c.peer.address, syscall.EPIPE)
		}
		if n := min(len(p)-written, bufferBytes-c.peer.unread.Len()); n > 0 {
			c.send(p[written : written+n])
			written += n
		}
		if written == len(p) {
			return written, nil
		}
		c.wait(&c.writer)
	}
}

// send puts a packet in flight to the peer.
func (c *conn) send(data []byte) {
	to := c.peer
	to.unread.Write(data)
	to.inFlight = append(to.inFlight, packet{len(data), c.host.n.arrival(to.inbound)})
	if len(to.inFlight) == 1 { // otherwise the peer already waits for an earlier packet
		to.wake()
	}
}

// poll waits while the process is suspended. It then delivers the packets that are due, or returns the error with
// which the read or write fails.
func (c *conn) poll(w *waiter) error {
	for c.host.suspended && !c.closed {
		w.Wait()
	}
	switch {
	case c.closed:
		return net.ErrClosed
	case !w.deadline.IsZero() && !time.Now().Before(w.deadline):
		return os.ErrDeadlineExceeded
	case c.reset:
		return syscall.ECONNRESET
	}
	c.deliver()
	return nil
}

// deliver lets the packets that are due arrive, in order.
func (c *conn) deliver() {
	if c.inbound.cut {
		return
	}
	now, due := time.Now(), 0
	for _, p := range c.inFlight {
		if p.arrival.After(now) {
			break
		}
		c.arrived += p.size
		c.peerClosed = p.size == 0
		due++
	}
	if due > 0 {
		c.inFlight = slices.Delete(c.inFlight, 0, due)
		c.wake()
	}
}

// wait blocks until the state changes, the deadline passes or the next packet is due. A writer needs packets too,
// because the peer's close fails it.
func (c *conn) wait(w *waiter) {
	until := w.deadline
	if len(c.inFlight) > 0 && !c.inbound.cut {
		if next := c.inFlight[0].arrival; until.IsZero() || next.Before(until) {
			until = next
		}
	}
	w.waitUntil(until)
}

func (c *conn) wake() {
	c.reader.Broadcast()
	c.writer.Broadcast()
}

func (c *conn) Close() error {
	c.host.n.mu.Lock()
	defer c.host.n.mu.Unlock()
	if c.closed {
		return opError("close", c.peer.address, net.ErrClosed)
	}
	c.close()
	return nil
}

func (c *conn) close() {
	c.closed = true
	delete(c.host.n.conns, c)
	c.send(nil)
	c.wake()
}

// HungUp reports whether the peer's close or a reset has arrived, even if unread data remains.
func (c *conn) HungUp() bool {
	c.host.n.mu.Lock()
	defer c.host.n.mu.Unlock()
	c.deliver()
	return !c.closed && (c.peerClosed || c.reset)
}

func (c *conn) LocalAddr() net.Addr  { return net.TCPAddrFromAddrPort(c.address) }
func (c *conn) RemoteAddr() net.Addr { return c.peer.LocalAddr() }

func (c *conn) SetDeadline(t time.Time) error      { return c.setDeadline(t, &c.reader, &c.writer) }
func (c *conn) SetReadDeadline(t time.Time) error  { return c.setDeadline(t, &c.reader) }
func (c *conn) SetWriteDeadline(t time.Time) error { return c.setDeadline(t, &c.writer) }

func (c *conn) setDeadline(t time.Time, waiters ...*waiter) error {
	c.host.n.mu.Lock()
	defer c.host.n.mu.Unlock()
	if c.closed {
		return opError("set", c.address, net.ErrClosed)
	}
	for _, w := range waiters {
		w.deadline = t
		w.Broadcast()
	}
	return nil
}
