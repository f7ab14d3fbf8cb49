package state

import (
	"cmp"
	"reflect"
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/format"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
)

// SwapCluster is the log command that replaces the cluster record, if the revision of Next follows the current one.
// Schema changes do not block it, because they may be waiting for the repair that it starts.
//
// If Next no longer has the split of a Raft group but lists its child, the split's partitions are assigned to the child.
// Settings.Partitions is never set below the actual number of partitions.
type SwapCluster struct {
	Next catalog.Cluster `json:"next"`
}

// SwapClusterResult is the result of SwapCluster. If it is not swapped and Err is nil, the revision was outdated.
type SwapClusterResult struct {
	Swapped bool           `json:"swapped"`
	Err     *pgerror.Error `json:"error,omitempty"`
}

func (c *SwapCluster) append(dst []byte) []byte { return appendJSON(dst, kindSwapCluster, c) }

func (t *applyContext) swapCluster(c *SwapCluster) SwapClusterResult {
	if !t.Initialised || c.Next.Revision != t.cluster.Revision+1 {
		return SwapClusterResult{}
	}
	if err := cmp.Or(checkCluster(&c.Next), t.checkClusterChange(&c.Next), t.checkRegionsKept(&c.Next)); err != nil {
		return SwapClusterResult{Err: err}
	}
	next := c.Next
	if next.Settings.Partitions != t.cluster.Settings.Partitions {
		next.Settings.Partitions = min(max(next.Settings.Partitions, t.leastPartitions()), maxPartitions)
	}
	t.setCluster(next)
	return SwapClusterResult{Swapped: true}
}

// leastPartitions returns the number of partitions, including one that is being added.
func (s *state) leastPartitions() int {
	if split := s.cluster.SlotSplit; split != nil && s.partition(split.New) == nil {
		return len(s.partitions) + 1
	}
	return len(s.partitions)
}

// setCluster publishes and stores the cluster record, and updates the Raft groups and replicas of the partitions.
func (t *applyContext) setCluster(next catalog.Cluster) {
	partitions, changed := slices.Clone(t.partitions), false
	for i := range partitions {
		p := &partitions[i]
		if old := t.cluster.RaftGroup(p.RaftGroup); old != nil && old.Split != nil &&
			next.RaftGroup(old.Split.Child) != nil && slices.Contains(old.Split.Partitions, p.ID) {
			p.RaftGroup, changed = old.Split.Child, true
		}
		if g := next.RaftGroup(p.RaftGroup); g != nil && !slices.Equal(p.Replicas, g.Nodes()) {
			p.Replicas, changed = g.Nodes(), true
		}
	}
	if changed {
		t.setLayout(partitions, t.slots)
	}
	next.GroupPins = t.separateKeys(next.GroupPins)
	t.cluster, t.catalogChanged, t.changed = next, true, true
	t.store.setJSON([]byte{keyClusterRecord}, &next)
}

func (s *state) loadCluster(_, v []byte) error { return format.Unmarshal(v, &s.cluster) }

func errInvalidCluster(format string, args ...any) *pgerror.Error {
	return pgerror.New(pgerror.InternalError, "invalid cluster record: "+format, args...)
}

// checkCluster rejects a cluster record that contradicts itself.
func checkCluster(c *catalog.Cluster) *pgerror.Error {
	for i := 1; i < len(c.Nodes); i++ {
		if c.Nodes[i-1].Name >= c.Nodes[i].Name {
			return errInvalidCluster("nodes are not sorted by name")
		}
	}
	for i := range c.RaftGroups {
		g := &c.RaftGroups[i]
		switch {
		case i > 0 && c.RaftGroups[i-1].ID >= g.ID:
			return errInvalidCluster("Raft groups are not sorted by ID")
		case !slices.ContainsFunc(g.Replicas, func(r catalog.Replica) bool { return r.State != catalog.ReplicaRemoving }):
			return errInvalidCluster("Raft group %d would have no replica", g.ID)
		case g.Split != nil && c.RaftGroup(g.Split.Child) != nil:
			return errInvalidCluster("Raft group %d already exists", g.Split.Child)
		case g.Split != nil && !isExecutableSplit(c, g):
			return errInvalidCluster("the split of Raft group %d needs distinct partitions, and a higher ID that no other split uses", g.ID)
		}
		for j, r := range g.Replicas {
			switch n := c.Node(r.Node); {
			case n == nil || n.State == catalog.NodeRemoved:
				return errInvalidCluster("Raft group %d has a replica on node %q, which is not a member", g.ID, r.Node)
			case g.Replica(r.Node) != &g.Replicas[j]:
				return errInvalidCluster("Raft group %d has two replicas on node %q", g.ID, r.Node)
			case r.ID > c.LastReplicaID:
				return errInvalidCluster("replica ID %d was not allocated", r.ID)
			case g.Split != nil && r.State != catalog.ReplicaActive:
				return errInvalidCluster("Raft group %d has two operations", g.ID)
			}
		}
	}
	return nil
}

// isExecutableSplit reports whether the leader of a Raft group would accept its split, which cannot be cancelled.
func isExecutableSplit(c *catalog.Cluster, g *catalog.RaftGroup) bool {
	distinct := slices.Compact(slices.Sorted(slices.Values(g.Split.Partitions)))
	return g.Split.Child > g.ID && len(distinct) > 0 && len(distinct) == len(g.Split.Partitions) &&
		!slices.ContainsFunc(c.RaftGroups, func(other catalog.RaftGroup) bool {
			return other.ID != g.ID && other.Split != nil && other.Split.Child == g.Split.Child
		})
}

// checkClusterChange rejects a cluster record that cannot follow the current one.
func (s *state) checkClusterChange(next *catalog.Cluster) *pgerror.Error {
	if next.Version < s.cluster.Version || next.LastReplicaID < s.cluster.LastReplicaID {
		return errInvalidCluster("the version or the last replica ID would decrease")
	}
	for _, n := range next.Nodes {
		if n.State != catalog.NodeRemoved && n.MaxVersion != 0 && n.MaxVersion < next.Version {
			return pgerror.New(pgerror.ObjectNotInPrerequisiteState, "node %q does not support format version %d", n.Name, next.Version).
				WithHint("Upgrade ssmr-server on that node.")
		}
	}
	if !reflect.DeepEqual(next.SlotSplit, s.cluster.SlotSplit) {
		return errInvalidCluster("the slot split would change")
	}
	if !slices.Equal(next.Dedicated, s.cluster.Dedicated) {
		return errInvalidCluster("the dedicated partitions would change")
	}
	for i := range s.cluster.RaftGroups {
		old := &s.cluster.RaftGroups[i]
		g := next.RaftGroup(old.ID)
		switch {
		case g == nil:
			return errInvalidCluster("Raft group %d would be lost", old.ID)
		case g.Epoch < old.Epoch, g.Epoch == old.Epoch && (!slices.Equal(g.Replicas, old.Replicas) || (g.Split == nil) != (old.Split == nil)):
			return errInvalidCluster("Raft group %d would change without a new epoch", g.ID)
		case old.Split != nil && next.RaftGroup(old.Split.Child) == nil && !sameSplit(old.Split, g.Split):
			return errInvalidCluster("the split of Raft group %d would be cancelled", g.ID)
		case g.Split != nil && next.AddsPartitionTo(g.ID):
			return errInvalidCluster("Raft group %d would be split while a partition is being added to it", g.ID)
		case g.Split != nil && slices.ContainsFunc(g.Split.Partitions, func(id object.PartitionID) bool {
			p := s.partition(id)
			return p == nil || p.RaftGroup != g.ID
		}):
			return errInvalidCluster("the split of Raft group %d names a partition of another Raft group", g.ID)
		}
		for _, r := range g.Replicas {
			if was := old.Replica(r.Node); (was == nil || was.ID != r.ID) && r.ID <= s.cluster.LastReplicaID {
				return errInvalidCluster("replica ID %d would be reused", r.ID)
			}
		}
		for _, was := range old.Replicas { // a node deletes its replica as soon as it is not listed
			if r := g.Replica(was.Node); (r == nil || r.ID != was.ID) && was.State != catalog.ReplicaRemoving {
				return errInvalidCluster("the replica of Raft group %d on node %q would be dropped before its removal", g.ID, was.Node)
			}
		}
	}
	return nil
}

func sameSplit(a, b *catalog.RaftGroupSplit) bool {
	return b != nil && a.Child == b.Child && slices.Equal(a.Partitions, b.Partitions)
}
