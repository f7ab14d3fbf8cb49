package memnet

import (
	"context"
	"net"
	"net/netip"
	"syscall"
	"time"
)

// Host is one process on a machine.
type Host struct {
	n         *Network
	name      string
	closed    bool
	suspended bool
}

// Host returns a new process on the named machine.
func (n *Network) Host(name string) *Host { return &Host{n: n, name: name} }

// Listen listens on an "ip:port" address, which must be unique in the network. Port 0 selects an unused port.
func (h *Host) Listen(address string) (net.Listener, error) {
	at, err := netip.ParseAddrPort(address)
	if err != nil {
		return nil, opError("listen", at, err)
	}
	h.n.mu.Lock()
	defer h.n.mu.Unlock()
	if h.closed {
		return nil, opError("listen", at, net.ErrClosed)
	}
	if at.Port() == 0 {
		at = h.n.ephemeralAddress(at.Addr())
	}
	if old := h.n.listeners[at]; old != nil && !old.closed {
		return nil, opError("listen", at, syscall.EADDRINUSE)
	}
	l := &listener{host: h, address: at}
	l.changed.L = &h.n.mu
	h.n.listeners[at] = l
	return l, nil
}

// Dial connects to an "ip:port" address, which takes one round trip. It fails with ECONNREFUSED if no process listens
// there. It has the signature of net.Dialer.DialContext, and ignores the name of the network.
func (h *Host) Dial(ctx context.Context, _, address string) (net.Conn, error) {
	at, err := netip.ParseAddrPort(address)
	if err != nil {
		return nil, opError("dial", at, err)
	}
	n := h.n
	n.mu.Lock()
	defer n.mu.Unlock()
	machine := h.name
	if l := n.listeners[at]; l != nil {
		machine = l.host.name
	}
	for i, l := range []*link{n.link(h.name, machine), n.link(machine, h.name)} {
		if err := h.awaitPacket(ctx, l, i == 0); err != nil {
			return nil, opError("dial", at, err)
		}
	}
	l := n.listeners[at]
	if l == nil || l.closed {
		return nil, opError("dial", at, syscall.ECONNREFUSED)
	}
	dialed := route{h.name, l.host.name}
	client := h.newConn(dialed, l.host, n.ephemeralAddress(netip.AddrFrom4([4]byte{127, 0, 0, 1})))
	server := l.host.newConn(dialed, h, at)
	client.peer, server.peer = server, client
	l.backlog = append(l.backlog, server)
	l.changed.Broadcast()
	return client, nil
}

// awaitPacket waits until one packet of a handshake has crossed a link. A blocked link drops only the first packet. The
// caller holds Network.mu.
func (h *Host) awaitPacket(ctx context.Context, l *link, first bool) error {
	changed := new(signal)
	changed.L = &h.n.mu
	h.n.dials[changed] = struct{}{}
	defer delete(h.n.dials, changed)
	stop := context.AfterFunc(ctx, changed.lockAndBroadcast)
	defer stop()
	for arrival := h.n.arrival(l); ; {
		switch {
		case h.closed:
			return net.ErrClosed
		case ctx.Err() != nil:
			return ctx.Err()
		case h.suspended || l.cut || first && l.blocked:
			changed.Wait()
			arrival = h.n.arrival(l)
		case time.Now().Before(arrival):
			changed.waitUntil(arrival)
		default:
			return nil
		}
	}
}

// Close simulates the death of the process. It atomically closes the listeners and connections of h, and later calls
// fail with net.ErrClosed. Bytes that were written earlier still arrive.
func (h *Host) Close() {
	h.n.mu.Lock()
	defer h.n.mu.Unlock()
	h.closed = true
	for _, l := range h.n.listeners {
		if l.host == h {
			l.close()
		}
	}
	for c := range h.n.conns {
		if c.host == h {
			c.close()
		}
	}
	h.n.wakeAll()
}

// Suspend blocks the process's calls of Read, Write, Accept and Dial until Resume, even beyond a connection's deadline.
// Closing still unblocks them, and so does the end of a dial's context. As after SIGSTOP, peers can still connect and
// fill the buffers.
func (h *Host) Suspend() { h.setSuspended(true) }

// Resume undoes Suspend.
func (h *Host) Resume() { h.setSuspended(false) }

func (h *Host) setSuspended(suspended bool) {
	h.n.mu.Lock()
	defer h.n.mu.Unlock()
	h.suspended = suspended
	h.n.wakeAll()
}

type listener struct {
	host    *Host
	address netip.AddrPort
	backlog []*conn
	closed  bool
	changed signal
}

func (l *listener) Accept() (net.Conn, error) {
	l.host.n.mu.Lock()
	defer l.host.n.mu.Unlock()
	for !l.closed {
		if len(l.backlog) > 0 && !l.host.suspended {
			c := l.backlog[0]
			l.backlog = l.backlog[1:]
			return c, nil
		}
		l.changed.Wait()
	}
	return nil, opError("accept", l.address, net.ErrClosed)
}

func (l *listener) Close() error {
	l.host.n.mu.Lock()
	defer l.host.n.mu.Unlock()
	if l.closed {
		return opError("close", l.address, net.ErrClosed)
	}
	l.close()
	return nil
}

func (l *listener) close() {
	l.closed = true
	for _, c := range l.backlog {
		c.close()
	}
	l.backlog = nil
	l.changed.Broadcast()
}

func (l *listener) Addr() net.Addr { return net.TCPAddrFromAddrPort(l.address) }

func opError(op string, address netip.AddrPort, err error) error {
	return &net.OpError{Op: op, Net: "tcp", Addr: net.TCPAddrFromAddrPort(address), Err: err}
}
