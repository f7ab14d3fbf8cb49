package status

import (
	"context"
	"slices"
	"time"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/datum"
)

// Node is the status of a node that responds. The remaining columns of ssmr.nodes come from the cluster record.
type Node struct {
	Version string // ssmr version
	Started time.Time
	// Leads maps the Raft groups that the node believes to lead to its terms in them.
	Leads map[object.RaftGroupID]uint64
	// DiskStalled means that the node's disk does not answer. Such a node tells other nodes nothing else.
	DiskStalled bool
	// DiskFull means that writes to the node's replicas are rejected, or that one of them cannot catch up.
	DiskFull bool
}

// raftLeaders returns the leader of each Raft group that has one. A deposed leader may not have noticed yet, so the
// highest term wins.
func raftLeaders(nodes map[object.NodeID]Node) map[object.RaftGroupID]object.NodeID {
	leaders := make(map[object.RaftGroupID]object.NodeID)
	for name, n := range nodes {
		for id, term := range n.Leads {
			if other, ok := leaders[id]; !ok || term > nodes[other].Leads[id] {
				leaders[id] = name
			}
		}
	}
	return leaders
}

func nodeRows(ctx context.Context, in Source, snap *catalog.Snapshot) ([][]datum.Datum, error) {
	live, err := in.Nodes(ctx)
	if err != nil {
		return nil, err
	}
	leaders := raftLeaders(live)
	out := make([][]datum.Datum, len(snap.Cluster.Nodes))
	for i, n := range snap.Cluster.Nodes {
		var partitions, ledPartitions, groups, ledGroups int
		for _, p := range snap.Partitions {
			partitions += oneIf(slices.Contains(p.Replicas, n.Name))
			ledPartitions += oneIf(leaders[p.RaftGroup] == n.Name)
		}
		for _, g := range snap.Cluster.RaftGroups {
			groups += oneIf(g.Replica(n.Name) != nil)
			ledGroups += oneIf(leaders[g.ID] == n.Name)
		}
		s, responds := live[n.Name]
		alive := datum.NewBool(responds && (!s.DiskStalled || n.Name == in.Self()))
		if n.State == catalog.NodeRemoved { // a check for nodes that are down must not find it
			alive = datum.Null
		}
		out[i] = []datum.Datum{
			text(n.Name), textOrNull(n.Address), alive, datum.NewBool(n.Name == in.Self()),
			integer(partitions), integer(ledPartitions), datum.NewBool(leaders[object.OracleRaftGroup] == n.Name),
			textOrNull(s.Version), datum.TimestampTZOf(s.Started),
			text(n.State), textOrNull(catalog.FormatLabels(n.Labels)), integer(groups), integer(ledGroups),
			integer(n.MinVersion), integer(n.MaxVersion), timestampOrNull(n.Joined), datum.NewBool(s.DiskStalled), datum.NewBool(s.DiskFull),
		}
	}
	return out, nil
}

func raftGroupRows(ctx context.Context, in Source, snap *catalog.Snapshot) ([][]datum.Datum, error) {
	live, err := in.Nodes(ctx)
	if err != nil {
		return nil, err
	}
	leaders := raftLeaders(live)
	partitions := make(map[object.RaftGroupID][]datum.Datum)
	for _, p := range snap.Partitions {
		partitions[p.RaftGroup] = append(partitions[p.RaftGroup], integer(p.ID))
	}
	out := make([][]datum.Datum, len(snap.Cluster.RaftGroups))
	for i, g := range snap.Cluster.RaftGroups {
		byState := make(map[catalog.ReplicaState][]object.NodeID)
		for _, r := range g.Replicas {
			byState[r.State] = append(byState[r.State], r.Node)
		}
		adding, removing := byState[catalog.ReplicaAdding], byState[catalog.ReplicaRemoving]
		operation, reason, started, parent, child := datum.Null, datum.Null, datum.Null, datum.Null, datum.Null
		switch {
		case g.Split != nil:
			operation, child = text("split"), integer(g.Split.Child)
		case adding != nil && removing != nil:
			operation = text("move replica")
		case adding != nil:
			operation = text("add replica")
		case removing != nil:
			operation = text("remove replica")
		}
		if g.Busy() {
			reason, started = textOrNull(g.Reason), timestampOrNull(g.Started)
		}
		if g.Parent != nil {
			parent = integer(*g.Parent)
		}
		out[i] = []datum.Datum{
			integer(g.ID), texts(slices.Sorted(slices.Values(g.Nodes()))), textOrNull(leaders[g.ID]), textOrNull(g.PreferredLeader),
			datum.NewArray(datum.Int4, partitions[g.ID]), operation, texts(adding), texts(removing), child, reason, started, parent,
		}
	}
	return out, nil
}

// clusterRow returns the only row of ssmr.cluster.
func clusterRow(ctx context.Context, in Source, snap *catalog.Snapshot) []datum.Datum {
	s, allocator := snap.Cluster.Settings, "on"
	if s.AllocatorPaused {
		allocator = "paused"
	}
	return []datum.Datum{
		integer(snap.Cluster.Version), integer(s.ReplicationFactor), integer(max(s.Partitions, len(snap.Partitions))), text(allocator),
		integer(s.MaxReplicaMoves), interval(s.DeadNodeTimeout), datum.NewBool(s.AutoSplit), interval(s.AutoSplitDelay),
		integer(len(snap.Partitions)), datum.NewBool(settled(snap) && !in.IsRebuilding(ctx, &snap.Cluster)),
		integer(max(s.RaftGroups, len(snap.Cluster.RaftGroups))), datum.NewInt(snap.Cluster.SplitThreshold().Bytes), datum.NewInt(snap.Cluster.SplitThreshold().Load),
		datum.NewBool(!s.NoAutoSpread), datum.NewBool(!s.NoAutoBalance),
	}
}

// settled reports whether the cluster has done all that an operator has asked for, and has no operation in progress.
// It depends only on the catalog, so it is false as soon as a statement that starts work has returned.
func settled(snap *catalog.Snapshot) bool {
	c := &snap.Cluster
	if len(snap.Partitions) < c.Settings.Partitions || len(c.RaftGroups) < c.Settings.RaftGroups ||
		slices.ContainsFunc(c.NodePins(), catalog.NodePin.Pending) ||
		slices.ContainsFunc(c.Nodes, func(n catalog.Node) bool { return n.State == catalog.NodeDecommissioning }) {
		return false
	}
	target := TargetReplicas(c)
	return !slices.ContainsFunc(c.RaftGroups, func(g catalog.RaftGroup) bool {
		return g.Busy() || len(g.Replicas) < target || len(g.Replicas) > c.Settings.ReplicationFactor
	})
}

// TargetReplicas returns the number of replicas that each Raft group should at least have. With too few nodes for the
// replication factor, Raft groups grow only to an odd size.
func TargetReplicas(c *catalog.Cluster) int {
	n := min(c.Settings.ReplicationFactor, len(c.Members()))
	return n - (n+1)%2
}

// timestampOrNull converts Unix microseconds. It returns NULL for 0.
func timestampOrNull(micros int64) datum.Datum {
	if micros == 0 {
		return datum.Null
	}
	return datum.TimestampTZOf(time.UnixMicro(micros))
}

func interval(d time.Duration) datum.Datum {
	return datum.NewInterval(datum.IntervalValue{Micros: d.Microseconds()})
}

func oneIf(b bool) int {
	if b {
		return 1
	}
	return 0
}
