package testcluster

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/ssmr/ssmr/internal/testhooks/interleave"
	"github.com/ssmr/ssmr/internal/testhooks/poll"
	"github.com/ssmr/ssmr/server"
	"github.com/ssmr/ssmr/tests/lib/harness"
)

// Cluster is a set of nodes in virtual time.
type Cluster struct {
	*harness.Cluster
	Network *Network
	// Schedule, if it is set before the nodes start, pauses their goroutines at the steps of package crashpoint and at the points
	// of replication.PauseHook.
	Schedule *interleave.Schedule
	// TornPages, if it is set before the nodes start, chooses unsynced pages that survive a power failure. Otherwise none does.
	TornPages *rand.Rand
	// LeaksOnPurpose turns off the final check for leftovers, for a planted bug that causes them.
	LeaksOnPurpose bool

	t        harness.Reporter
	launches atomic.Int64 // processes so far

	mu     sync.Mutex
	pauses []*Pause // guarded by mu
}

// discardTime is enough for the goroutines of a dead server to end.
const discardTime = 30 * time.Second

// Start starts a cluster of n nodes and waits until it is ready. It must be called inside Run. The nodes have default
// settings, except for the given command-line arguments. They are killed when the test ends.
func Start(t harness.Reporter, n int, args ...string) *Cluster {
	t.Helper()
	c := Prepare(t, n, args...)
	c.Start()
	return c
}

// Prepare configures a cluster like Start, but starts no node.
func Prepare(t harness.Reporter, n int, args ...string) *Cluster {
	t.Helper()
	if oneBubble.TryLock() {
		oneBubble.Unlock()
		t.Fatalf("a cluster in virtual time must be created inside testcluster.Run")
	}
	c := &Cluster{t: t, Network: newNetwork(t)}
	dir := t.TempDir()
	t.Cleanup(func() { // runs after the nodes are killed, and before their files are removed
		c.Network.clients.Close()
		time.Sleep(discardTime)
	})
	c.Cluster = harness.PrepareOn(platform{c}, t, dir, n, args...)
	t.Cleanup(c.checkLeftovers) // runs before the nodes are killed
	return c
}

// platform implements harness.Platform.
type platform struct{ c *Cluster }

func (p platform) Addresses(n int) []string { return p.c.Network.Addresses(n) }

func (p platform) NewMachine(n *harness.Node) harness.Machine {
	p.c.Network.addNode(n.Name)
	m := &machine{cluster: p.c, node: n, name: n.Name}
	m.changed.L = &m.mu
	return m
}

// Server returns the server of a node in virtual time. It returns nil unless the node runs and serves clients.
func Server(n *harness.Node) *server.Node {
	m := n.Machine.(*machine)
	m.mu.Lock()
	defer m.mu.Unlock()
	if p := m.process; p != nil && p.state == running {
		return p.server
	}
	return nil
}

// Leader waits until exactly one running node leads a partition, and returns that node.
func (c *Cluster) Leader(partition int) *harness.Node {
	c.t.Helper()
	var leaders []*harness.Node
	poll.Until(c.t, fmt.Sprintf("partition %d has one leader", partition), func() bool {
		leaders = slices.DeleteFunc(slices.Clone(c.Nodes), func(n *harness.Node) bool { return !leads(n, partition) })
		return len(leaders) == 1
	})
	return leaders[0]
}

func leads(n *harness.Node, partition int) bool {
	if s := Server(n); s != nil {
		for _, status := range s.Partitions() {
			if int(status.Partition) == partition {
				return status.Leading
			}
		}
	}
	return false
}

// Others returns the nodes other than n.
func (c *Cluster) Others(n *harness.Node) []*harness.Node {
	return slices.DeleteFunc(slices.Clone(c.Nodes), func(other *harness.Node) bool { return other == n })
}
