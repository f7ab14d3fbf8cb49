package catalog

import (
	"cmp"
	"slices"

	"github.com/ssmr/ssmr/internal/object"
)

// CompleteSplit ends the split of a Raft group and lists its child, with the same replicas. It does nothing if the child
// is already listed. The oracle assigns the split's partitions to the child when it stores the record.
func (c *Cluster) CompleteSplit(parent, child object.RaftGroupID) {
	at, listed := slices.BinarySearchFunc(c.RaftGroups, child, func(g RaftGroup, id object.RaftGroupID) int { return cmp.Compare(g.ID, id) })
	if listed {
		return
	}
	g := c.RaftGroup(parent)
	g.Epoch, g.Split, g.Reason, g.Started = g.Epoch+1, nil, "", 0
	c.RaftGroups = slices.Insert(c.RaftGroups, at, RaftGroup{ID: child, Epoch: 1, Replicas: slices.Clone(g.Replicas), Parent: &parent})
}
