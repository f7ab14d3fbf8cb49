package allocator

import (
	"cmp"
	"slices"
	"time"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
)

// departureSilence is the time after which a silent node is no longer expected to remove itself.
const departureSilence = 2 * probeTimeout

// Removable reports whether the decommission of a node lacks only its removal from the cluster record. The node then
// drains its clients and removes itself. The allocator removes it only if it is silent or takes too long.
func Removable(c *catalog.Cluster, name object.NodeID) bool {
	return emptied(c, name) && !c.Settings.AllocatorPaused
}

// emptied reports whether a node is being decommissioned and has no replicas.
func emptied(c *catalog.Cluster, name object.NodeID) bool {
	n := c.Node(name)
	return n != nil && n.State == catalog.NodeDecommissioning &&
		!slices.ContainsFunc(c.RaftGroups, func(g catalog.RaftGroup) bool { return g.Replica(name) != nil })
}

// departing computes State.Departing from the other fields of s.
func (r *Runner) departing(s State) map[object.NodeID]bool {
	since, departing := make(map[object.NodeID]time.Time), make(map[object.NodeID]bool)
	for _, name := range s.Cluster.Members() {
		if Removable(s.Cluster, name) {
			since[name] = cmp.Or(r.removableSince[name], s.Now)
			l := s.Liveness[name]
			departing[name] = (l.Live || s.Now.Sub(l.Since) < departureSilence) && s.Now.Sub(since[name]) < r.cfg.DepartureTimeout
		}
	}
	r.removableSince = since
	return departing
}
