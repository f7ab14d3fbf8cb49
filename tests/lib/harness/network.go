package harness

import (
	"bytes"
	"context"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/ssmr/ssmr/internal/lib/backoff"
)

// Network routes the traffic between nodes through proxies, one in front of each node's cluster port. A proxy
// identifies the calling node from the connection's handshake, so it can block or delay each direction between two
// nodes separately.
type Network struct {
	ctx     context.Context
	stop    context.CancelFunc
	running sync.WaitGroup
	links   map[string]map[string]*link // keyed by sender, then by receiver
}

// link is one direction of the network between two nodes.
type link struct {
	delay atomic.Int64 // nanoseconds

	mu    sync.Mutex // guards the fields below
	open  chan struct{}
	isCut bool
	conns map[net.Conn]bool
}

// Interpose makes nodes that have not been started yet reach each other through proxies. The first nodes are the
// founders of the cluster, and the others join it. The proxies stop when the test ends.
func Interpose(t Reporter, nodes []*Node, founders int) *Network {
	t.Helper()
	var names, addresses, entries []string
	for _, n := range nodes {
		names, addresses = append(names, n.Name), append(addresses, n.ClusterAddress())
	}
	network := newNetwork(names)
	t.Cleanup(network.close)
	proxies, err := network.startProxies(names, addresses)
	if err != nil {
		t.Fatal(err)
	}
	for i := range founders {
		entries = append(entries, names[i]+"="+proxies[i])
	}
	for i, n := range nodes {
		n.Configure("--cluster-listen", addresses[i])
		if i < founders && founders > 1 {
			n.Configure("--cluster-nodes", strings.Join(entries, ","))
		} else {
			n.Configure("--cluster-advertise", proxies[i])
		}
		if i >= founders {
			n.Unconfigure("--join")
			n.Configure("--join", strings.Join(proxies[:i], ","))
		}
	}
	return network
}

func newNetwork(names []string) *Network {
	n := &Network{links: make(map[string]map[string]*link)}
	n.ctx, n.stop = context.WithCancel(context.Background())
	for _, from := range names {
		n.links[from] = make(map[string]*link)
		for _, to := range names {
			l := &link{open: make(chan struct{}), conns: make(map[net.Conn]bool)}
			close(l.open)
			n.links[from][to] = l
		}
	}
	return n
}

// serve accepts connections on l and forwards them to the node with the given name and address.
func (n *Network) serve(l net.Listener, to, address string) {
	n.running.Go(func() {
		defer context.AfterFunc(n.ctx, func() { _ = l.Close() })()
		for {
			conn, err := l.Accept()
			if err != nil {
				return
			}
			n.running.Go(func() { n.forward(conn, to, address) })
		}
	})
}

// forward proxies one connection.
func (n *Network) forward(conn net.Conn, to, address string) {
	defer conn.Close()
	g, err := readGreeting(conn)
	if err != nil || n.links[g.dialer] == nil {
		return
	}
	if g.asksForRelay {
		conn = &relayRequest{Conn: conn, relay: to}
	}
	out, back := n.links[g.dialer][to], n.links[to][g.dialer]
	if !out.wait(n.ctx) {
		return
	}
	peer, err := (&net.Dialer{Timeout: 2 * time.Second}).DialContext(n.ctx, "tcp", address)
	if err != nil {
		return
	}
	defer peer.Close()
	for _, c := range []net.Conn{conn, peer} {
		for _, l := range []*link{out, back} {
			l.track(c, true)
			defer l.track(c, false)
		}
		defer context.AfterFunc(n.ctx, func() { _ = c.Close() })()
	}
	if _, err := peer.Write(g.raw); err != nil {
		return
	}
	var both sync.WaitGroup
	both.Go(func() { n.relay(peer, conn, out) })
	both.Go(func() { n.relay(conn, peer, back) })
	both.Wait()
}

// chunk is the data from one read, with the time at which to deliver it.
type chunk struct {
	due  time.Time
	data []byte
}

const (
	chunkBytes  = 64 << 10
	chunksAhead = 64
)

// relay copies one direction of a connection, applying the link's delay, until either side closes.
func (n *Network) relay(to, from net.Conn, l *link) {
	chunks := make(chan chunk, chunksAhead)
	n.running.Go(func() {
		defer close(chunks)
		buf := make([]byte, chunkBytes)
		for {
			k, err := from.Read(buf)
			if k > 0 {
				select {
				case chunks <- chunk{time.Now().Add(time.Duration(l.delay.Load())), bytes.Clone(buf[:k])}:
				case <-n.ctx.Done():
					return
				}
			}
			if err != nil {
				return
			}
		}
	})
	for c := range chunks {
		if wait := time.Until(c.due); wait > 0 {
			backoff.Sleep(n.ctx, wait)
		}
		if !l.wait(n.ctx) {
			break
		}
		if _, err := to.Write(c.data); err != nil {
			break
		}
	}
	l.wait(n.ctx) // a cut link also delays the close
	_, _ = to.Close(), from.Close()
	for range chunks {
	}
}

// wait blocks while the link is cut. It returns false if the run has ended.
func (l *link) wait(ctx context.Context) bool {
	for {
		l.mu.Lock()
		open, isCut := l.open, l.isCut
		l.mu.Unlock()
		if !isCut {
			return ctx.Err() == nil
		}
		select {
		case <-open:
		case <-ctx.Done():
			return false
		}
	}
}

func (l *link) track(c net.Conn, open bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if open {
		l.conns[c] = true
	} else {
		delete(l.conns, c)
	}
}

// Cut blocks the traffic from one node to another. The blocked data is delivered after the link heals, as TCP's
// retransmission would do.
func (n *Network) Cut(from, to string) {
	l := n.links[from][to]
	l.mu.Lock()
	defer l.mu.Unlock()
	if !l.isCut {
		l.isCut, l.open = true, make(chan struct{})
	}
}

// Heal restores all links and removes their delays. If reset is true, it closes the connections on links that were
// cut.
func (n *Network) Heal(reset bool) {
	for _, to := range n.links {
		for _, l := range to {
			l.delay.Store(0)
			l.mu.Lock()
			if l.isCut {
				if reset {
					for c := range l.conns {
						_ = c.Close()
					}
				}
				l.isCut = false
				close(l.open)
			}
			l.mu.Unlock()
		}
	}
}

// Slow delays the traffic from one node to another.
func (n *Network) Slow(from, to string, delay time.Duration) {
	n.links[from][to].delay.Store(int64(delay))
}

// SetRoundTrip delays the traffic between all nodes by half of the given time in each direction.
func (n *Network) SetRoundTrip(d time.Duration) {
	for from, links := range n.links {
		for to := range links {
			n.Slow(from, to, d/2)
		}
	}
}

func (n *Network) close() {
	n.stop()
	n.Heal(true)
	n.running.Wait()
}

// startProxies starts a proxy for each node. It returns their addresses.
func (n *Network) startProxies(names, addresses []string) ([]string, error) {
	var out []string
	for i, name := range names {
		l, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			return nil, err
		}
		n.serve(l, name, addresses[i])
		out = append(out, l.Addr().String())
	}
	return out, nil
}
