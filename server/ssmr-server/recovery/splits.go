package recovery

import (
	"errors"
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/replication"
)

// The surviving oracle and the surviving replicas of a Raft group may disagree about its splits. A split that either of
// them knows is completed in the other.

// listSplits adds the splits that the restored state of a Raft group has applied to the catalog.
func (r *rebuilder) listSplits(parent object.RaftGroupID) error {
	splits, err := r.Survivors[0].replica(parent).Splits()
	if err != nil {
		return err
	}
	for _, s := range splits {
		c := r.oracle.Snapshot().Cluster.Clone()
		if c.RaftGroup(s.Child) != nil {
			continue
		}
		g := c.RaftGroup(parent)
		g.Split = &catalog.RaftGroupSplit{Child: s.Child}
		for _, id := range s.Machines {
			g.Split.Partitions = append(g.Split.Partitions, object.PartitionID(id))
		}
		for i := range g.Replicas { // a split began only after any replica move had ended
			g.Replicas[i].State = catalog.ReplicaActive
		}
		completed := c.Clone()
		completed.CompleteSplit(parent, s.Child)
		if err := errors.Join(r.oracle.SetCluster(c), r.oracle.SetCluster(completed)); err != nil {
			return err
		}
	}
	return nil
}

// restoreChild is restoreGroup for a Raft group that was split off from parent, which is already restored. If the
// parent's state predates the split and no survivor has the child, the child gets its partitions from that state.
func (r *rebuilder) restoreChild(g, parent *Group) error {
	own := r.Survivors[0].replica(parent.ID)
	_, err := r.restoreGroup(g)
	splits, splitsErr := own.Splits()
	lost := errors.As(err, new(*NoSurvivorError))
	if splitsErr != nil || err != nil && !lost || slices.ContainsFunc(splits, func(s replication.Split) bool { return s.Child == g.ID }) {
		return errors.Join(err, splitsErr)
	}
	split := replication.Split{Child: g.ID}
	snap := r.oracle.Snapshot()
	for _, p := range snap.Partitions {
		if descendsFrom(&snap.Cluster, p.RaftGroup, g.ID) {
			split.Machines = append(split.Machines, p.ID.Machine())
		}
	}
	if lost {
		g.From, g.LogEnd = parent.From, parent.LogEnd
	}
	return own.ForceSplit(split, lost)
}

// descendsFrom reports whether a Raft group is the given ancestor, or came from it through splits.
func descendsFrom(c *catalog.Cluster, id, ancestor object.RaftGroupID) bool {
	parent := c.RaftGroup(id).Parent
	return id == ancestor || parent != nil && descendsFrom(c, *parent, ancestor)
}
