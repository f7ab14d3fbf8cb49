package testcluster

import (
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/ssmr/ssmr/internal/testhooks/memnet"
	"github.com/ssmr/ssmr/tests/lib/harness"
)

// The round trips of a healthy network.
const (
	nodeRoundTrip   = time.Millisecond
	clientRoundTrip = 2 * time.Millisecond
)

// Network connects the nodes of a cluster and their clients. Its methods take the names that the nodes were created with.
// They affect only existing nodes, so a node that joins later has healthy links.
type Network struct {
	t       harness.Reporter
	packets *memnet.Network
	clients *memnet.Host

	mu      sync.Mutex // guards the fields below
	names   []string
	ports   int // number of addresses in use
	cut     []link
	blocked []link
}

type link struct{ from, to string }

func newNetwork(t harness.Reporter) *Network {
	packets := memnet.New()
	n := &Network{t: t, packets: packets, clients: packets.Host("clients")}
	n.SetClientRoundTrip(clientRoundTrip)
	return n
}

func (n *Network) addNode(name string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.names = append(n.names, name)
	for _, other := range n.names {
		n.packets.SetDelay(name, other, nodeRoundTrip/2)
		n.packets.SetDelay(other, name, nodeRoundTrip/2)
	}
}

func (n *Network) nodeNames() []string {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.names
}

func (n *Network) requireNodes(names ...string) {
	for _, name := range names {
		if known := n.nodeNames(); !slices.Contains(known, name) {
			n.t.Fatalf("unknown node %q; the nodes are %v", name, known)
		}
	}
}

// Addresses returns addresses that no node has used.
func (n *Network) Addresses(count int) (addresses []string) {
	const firstPort = 10_000
	n.mu.Lock()
	defer n.mu.Unlock()
	for range count {
		addresses = append(addresses, fmt.Sprint("127.0.0.1:", firstPort+n.ports))
		n.ports++
	}
	return addresses
}

// Cut silently drops the packets from one node to another. They are retransmitted after Heal.
func (n *Network) Cut(from, to string) {
	n.requireNodes(from, to)
	n.mu.Lock()
	defer n.mu.Unlock()
	n.cut = append(n.cut, link{from, to})
	n.packets.Cut(from, to)
}

// Split cuts the given nodes off from all other nodes, in both directions. Clients still reach both sides.
func (n *Network) Split(side ...string) {
	for _, outside := range n.nodeNames() {
		if slices.Contains(side, outside) {
			continue
		}
		for _, inside := range side {
			n.Cut(inside, outside)
			n.Cut(outside, inside)
		}
	}
}

// Block breaks the connections that one node has opened to another, and makes its new ones hang, like a firewall. Connections
// in the other direction keep working.
func (n *Network) Block(from, to string) {
	n.requireNodes(from, to)
	n.mu.Lock()
	defer n.mu.Unlock()
	n.blocked = append(n.blocked, link{from, to})
	n.packets.SetBlocked(from, to, true)
	n.packets.Reset(from, to)
}

// Heal restores all links between nodes and removes their delays. If reset is true, it breaks the connections on links
// that were cut.
func (n *Network) Heal(reset bool) {
	n.SetRoundTrip(0)
	n.mu.Lock()
	defer n.mu.Unlock()
	for _, l := range n.cut {
		if reset {
			n.packets.Reset(l.from, l.to)
			n.packets.Reset(l.to, l.from)
		}
		n.packets.Heal(l.from, l.to)
	}
	n.cut = nil
	for _, l := range n.blocked {
		n.packets.SetBlocked(l.from, l.to, false)
	}
	n.blocked = nil
}

// Slow sets the delay from one node to another. It is never less than that of a healthy network.
func (n *Network) Slow(from, to string, delay time.Duration) {
	n.requireNodes(from, to)
	n.packets.SetDelay(from, to, max(delay, nodeRoundTrip/2))
}

// SetRoundTrip delays the traffic between all existing nodes by half of the given time in each direction.
func (n *Network) SetRoundTrip(d time.Duration) {
	names := n.nodeNames()
	for _, from := range names {
		for _, to := range names {
			n.Slow(from, to, d/2)
		}
	}
}

// SetClientRoundTrip sets the round trip between clients and nodes, which is 2 ms at first. With a longer one, a second of
// traffic costs less CPU time.
func (n *Network) SetClientRoundTrip(d time.Duration) { n.packets.SetDefaultDelay(d / 2) }
