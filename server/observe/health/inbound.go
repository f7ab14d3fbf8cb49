package health

import (
	"log/slog"
	"sync"
	"sync/atomic"

	"github.com/ssmr/ssmr/internal/object"
)

const (
	// minOneWayPings is how many pings in a row a peer must have answered while this node received none. Unlike a duration,
	// the count does not grow while this node is paused or disconnected.
	minOneWayPings = 5
	// minOneWayPeers is how many peers must have done so. With a single peer, the fault may as well be on its side.
	minOneWayPeers = 2
)

// inboundMonitor detects that the other nodes cannot connect to this node, although it can connect to them.
//
// Raft does not notice this failure, because a leader opens the connections to its followers. The node would keep its
// leadership, while no other node could send it a command.
//
// A node that answers pings also sends them, at the same rate. If peers keep answering and no ping arrives, their
// connections to this node must be failing.
type inboundMonitor struct {
	log *slog.Logger

	mu          sync.Mutex // guards the fields below
	unreachable *atomic.Bool
	answers     map[object.NodeID]int // each peer's consecutive answers since the last ping from any peer
	logged      bool                  // the value of unreachable that was last logged
}

// newInboundMonitor returns a monitor that stores its verdict in unreachable.
func newInboundMonitor(unreachable *atomic.Bool, log *slog.Logger) *inboundMonitor {
	return &inboundMonitor{log: log, unreachable: unreachable, answers: make(map[object.NodeID]int)}
}

// pingReceived records a ping from any peer. It does not block, and therefore leaves the logging to pingSent.
func (m *inboundMonitor) pingReceived() {
	m.mu.Lock()
	defer m.mu.Unlock()
	clear(m.answers)
	m.unreachable.Store(false)
}

// pingSent records the result of a ping to a peer.
func (m *inboundMonitor) pingSent(node object.NodeID, answered bool) {
	switch unreachable, changed := m.record(node, answered); {
	case changed && unreachable:
		m.log.Error("the other nodes cannot connect to this node; check its firewall and its cluster address")
	case changed:
		m.log.Info("the other nodes can connect to this node again")
	}
}

// record counts the result of a ping. It returns the verdict, and whether it differs from the previous call's.
func (m *inboundMonitor) record(node object.NodeID, answered bool) (unreachable, changed bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if answered {
		m.answers[node]++
	} else {
		delete(m.answers, node)
	}
	oneWayPeers := 0
	for _, n := range m.answers {
		if n >= minOneWayPings {
			oneWayPeers++
		}
	}
	if oneWayPeers >= minOneWayPeers {
		m.unreachable.Store(true)
	}
	unreachable = m.unreachable.Load()
	changed = unreachable != m.logged
	m.logged = unreachable
	return unreachable, changed
}

// forget discards the answers of a node that is no longer a peer.
func (m *inboundMonitor) forget(node object.NodeID) {
	m.mu.Lock()
	defer m.mu.Unlock()
	delete(m.answers, node)
}
