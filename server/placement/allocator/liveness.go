package allocator

import (
	"time"

	"github.com/ssmr/ssmr/internal/object"
)

const (
	// silenceThreshold is how long a node may leave probes unanswered and still count as live.
	silenceThreshold = 5 * time.Second
	// maxRoundGap is the longest time between two rounds of probes. After a longer gap this node has stalled, and cannot
	// tell what the others did meanwhile.
	maxRoundGap = 15 * time.Second
)

// livenessTracker derives the liveness of the nodes from rounds of probes. It counts only the time that it has observed,
// so a new tracker can delay a repair or a split but never hasten one. The zero value is ready to use.
type livenessTracker struct {
	lastRound time.Time
	nodes     map[object.NodeID]observedNode
}

type observedNode struct {
	Liveness
	lastResponse time.Time
}

// observe records a round of probes, and returns the liveness of the nodes in it. It forgets all other nodes.
func (t *livenessTracker) observe(now time.Time, responded map[object.NodeID]bool) map[object.NodeID]Liveness {
	previous := t.nodes
	if now.Sub(t.lastRound) > maxRoundGap {
		previous = nil
	}
	t.lastRound, t.nodes = now, make(map[object.NodeID]observedNode, len(responded))
	result := make(map[object.NodeID]Liveness, len(responded))
	for name, ok := range responded {
		n, known := previous[name]
		switch {
		case !known, ok && !n.Live:
			n.Liveness = Liveness{Live: ok, Since: now}
		case !ok && n.Live && now.Sub(n.lastResponse) >= silenceThreshold:
			n.Liveness = Liveness{Since: n.lastResponse}
		}
		if ok {
			n.lastResponse = now
		}
		t.nodes[name], result[name] = n, n.Liveness
	}
	return result
}
