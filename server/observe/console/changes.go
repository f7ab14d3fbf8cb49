package console

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
)

// maxChanges is the number of changes that the console keeps.
const maxChanges = 100

// change is an event in the life of the cluster. It reveals only what every role may read in the system views.
type change struct {
	At   int64  `json:"at"` // when this node learned of it, in milliseconds since 1970
	Text string `json:"text"`
}

// changeHistory holds the latest changes. The zero value is empty and ready to use.
type changeHistory struct {
	mu      sync.Mutex
	changes []change // oldest first
}

// RecordChanges records the changes of nodes, replicas and partitions until ctx is done. The page could not find them by
// polling, because many operations begin and end between two refreshes. changed returns a channel that is closed at the
// next change of the catalog.
func (c *Console) RecordChanges(ctx context.Context, current func() *catalog.Snapshot, changed func() <-chan struct{}) {
	for before := current(); ; {
		next := changed()
		after := current()
		c.changes.add(c.cfg.Now(), describeChanges(before, after))
		before = after
		select {
		case <-next:
		case <-ctx.Done():
			return
		}
	}
}

func (h *changeHistory) add(now time.Time, changes []change) {
	h.mu.Lock()
	defer h.mu.Unlock()
	for _, c := range changes {
		c.At = now.UnixMilli()
		h.changes = append(h.changes, c)
	}
	h.changes = slices.Delete(h.changes, 0, max(0, len(h.changes)-maxChanges))
}

// latest returns the changes, newest first.
func (h *changeHistory) latest() []change {
	h.mu.Lock()
	defer h.mu.Unlock()
	list := append([]change{}, h.changes...)
	slices.Reverse(list)
	return list
}

// describeChanges compares two catalogs, which need not be consecutive.
func describeChanges(before, after *catalog.Snapshot) (changes []change) {
	old, c := &before.Cluster, &after.Cluster
	if old.Revision == 0 {
		return nil
	}
	add := func(format string, args ...any) {
		changes = append(changes, change{Text: fmt.Sprintf(format, args...)})
	}
	for _, n := range c.Nodes {
		switch was := old.Node(n.Name); {
		case was == nil || was.State == catalog.NodeRemoved && n.State != catalog.NodeRemoved:
			add("Node %s joined%s", n.Name, inParentheses(catalog.FormatLabels(n.Labels)))
		case was.State != n.State && n.State == catalog.NodeRemoved:
			add("Node %s left the cluster", n.Name)
		case was.State != n.State:
			add("Node %s is %s", n.Name, n.State)
		case was.Generation != n.Generation:
			add("Node %s has a new data directory", n.Name)
		}
	}
	if from, to := old.Settings.ReplicationFactor, c.Settings.ReplicationFactor; from != to {
		add("The replication factor changed from %d to %d", from, to)
	}
	if old.Version != c.Version {
		add("The cluster was upgraded to version %d", c.Version)
	}
	for i := range c.RaftGroups {
		g := &c.RaftGroups[i]
		switch was := old.RaftGroup(g.ID); {
		case was == nil && g.Parent != nil:
			add("Raft group %d was split from Raft group %d", g.ID, *g.Parent)
		case was != nil:
			if text := describeReplicaChange(was, g); text != "" {
				add("Raft group %d %s%s", g.ID, text, inParentheses(was.Reason))
			}
		}
	}
	for _, p := range after.Partitions {
		if before.Partition(p.ID) == nil {
			add("Partition %d was added to Raft group %d", p.ID, p.RaftGroup)
		}
	}
	return changes
}

// describeReplicaChange describes the completed changes of a Raft group's replicas, or returns "" if there are none.
func describeReplicaChange(before, after *catalog.RaftGroup) string {
	to, from := voterNodesOnlyIn(after, before), voterNodesOnlyIn(before, after)
	switch {
	case to != "" && from != "":
		return "moved a replica from " + from + " to " + to
	case to != "":
		return "added a replica on " + to
	case from != "":
		return "removed the replica on " + from
	}
	return ""
}

// voterNodesOnlyIn lists the nodes that have a complete replica in a, but not in b.
func voterNodesOnlyIn(a, b *catalog.RaftGroup) string {
	votes := func(g *catalog.RaftGroup, node object.NodeID) bool {
		r := g.Replica(node)
		return r != nil && r.State != catalog.ReplicaAdding
	}
	var names []string
	for _, node := range a.Nodes() {
		if votes(a, node) && !votes(b, node) {
			names = append(names, string(node))
		}
	}
	return strings.Join(names, ", ")
}

func inParentheses(text string) string {
	if text == "" {
		return ""
	}
	return " (" + text + ")"
}
