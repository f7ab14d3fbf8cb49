package memnet

import (
	"net/netip"
	"sync"
	"time"
)

// Network is a set of machines and the links between them. All methods in this package are safe for concurrent use.
type Network struct {
	mu           sync.Mutex // guards all state of the network, its hosts, listeners and connections
	links        map[route]*link
	defaultDelay time.Duration
	// listeners keeps a closed listener until its address is reused, so that dials still take the route to its machine.
	listeners map[netip.AddrPort]*listener
	conns     map[*conn]struct{} // the open ends
	dials     map[*signal]struct{}
	portsUsed int
}

type route struct{ from, to string }

// link carries packets in one direction between two machines.
type link struct {
	cut      bool
	blocked  bool // see Network.SetBlocked
	delay    time.Duration
	hasDelay bool // if false, the default delay applies
}

// New returns a network without faults or delays.
func New() *Network {
	return &Network{
		links:     make(map[route]*link),
		listeners: make(map[netip.AddrPort]*listener),
		conns:     make(map[*conn]struct{}),
		dials:     make(map[*signal]struct{}),
	}
}

// Cut silently drops the packets from one machine to another, including those in flight. Written bytes and closes are
// withheld until Heal. Dials in both directions hang, because a handshake needs both directions.
func (n *Network) Cut(from, to string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	l := n.link(from, to)
	for c := range n.conns {
		if c.inbound == l {
			c.deliver()
		}
	}
	l.cut = true
}

// Heal undoes Cut. The withheld packets are retransmitted, and arrive after the link's delay.
func (n *Network) Heal(from, to string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	l := n.link(from, to)
	if !l.cut {
		return
	}
	l.cut = false
	for c := range n.conns {
		if c.inbound == l {
			for i := range c.inFlight {
				c.inFlight[i].arrival = n.arrival(l)
			}
		}
	}
	n.wakeAll()
}

// Reset breaks the connections that one machine dialed to another, and discards their unread bytes. Both ends fail with
// ECONNRESET at once, even if the link is cut.
func (n *Network) Reset(from, to string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	for c := range n.conns {
		if c.dialed == (route{from, to}) {
			c.reset = true
			c.wake()
		}
	}
}

// SetBlocked makes the dials from one machine to another hang, like a firewall, or lets them pass again. It affects
// neither existing connections nor dials in the other direction.
func (n *Network) SetBlocked(from, to string, blocked bool) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.link(from, to).blocked = blocked
	n.wakeAll()
}

// SetDelay sets the one-way latency of later packets from one machine to another. They never overtake earlier packets
// of their connection.
func (n *Network) SetDelay(from, to string, d time.Duration) {
	n.mu.Lock()
	defer n.mu.Unlock()
	l := n.link(from, to)
	l.delay = d
	l.hasDelay = true
}

// SetDefaultDelay sets the one-way latency of the links for which SetDelay was never called.
func (n *Network) SetDefaultDelay(d time.Duration) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.defaultDelay = d
}

func (n *Network) link(from, to string) *link {
	l := n.links[route{from, to}]
	if l == nil {
		l = new(link)
		n.links[route{from, to}] = l
	}
	return l
}

// arrival returns the time at which a packet that is sent now arrives.
func (n *Network) arrival(l *link) time.Time {
	if l.hasDelay {
		return time.Now().Add(l.delay)
	}
	return time.Now().Add(n.defaultDelay)
}

// ephemeralAddress returns an address with the given IP that no listener has used.
func (n *Network) ephemeralAddress(ip netip.Addr) netip.AddrPort {
	const first, count = 32768, 32768
	for {
		address := netip.AddrPortFrom(ip, uint16(first+n.portsUsed%count))
		n.portsUsed++
		if n.listeners[address] == nil {
			return address
		}
	}
}

// wakeAll makes every blocked call check its condition again.
func (n *Network) wakeAll() {
	for c := range n.conns {
		c.wake()
	}
	for _, l := range n.listeners {
		l.changed.Broadcast()
	}
	for s := range n.dials {
		s.Broadcast()
	}
}

// signal is a condition variable on Network.mu whose waits can time out.
type signal struct {
	sync.Cond
	timer   *time.Timer
	waiters int
}

// waitUntil waits for a broadcast, or until t if t is not zero. The waiters share one timer, so a change that makes
// t earlier or later must be broadcast.
func (s *signal) waitUntil(t time.Time) {
	switch {
	case t.IsZero():
	case s.timer == nil:
		s.timer = time.AfterFunc(time.Until(t), s.lockAndBroadcast)
	default:
		s.timer.Reset(time.Until(t))
	}
	s.waiters++
	s.Wait()
	s.waiters--
	if s.waiters == 0 && s.timer != nil {
		s.timer.Stop()
	}
}

func (s *signal) lockAndBroadcast() {
	s.L.Lock()
	defer s.L.Unlock()
	s.Broadcast()
}
