package replicas

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/replication"
)

// split makes one attempt to execute the split that the record has for a Raft group, if this replica leads it. A split
// cannot be cancelled and both steps are idempotent, so a stale catalog is harmless and any leader can resume it.
func (m *Manager) split(ctx context.Context, g *replication.RaftGroup) error {
	listed := m.cfg.Catalog.Catalog().Cluster.RaftGroup(g.ID())
	if !g.IsLeader() || listed == nil || listed.Split == nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, convergeTimeout)
	defer cancel()
	if err := m.cfg.Services.Split(ctx, g, listed.Split); errors.Is(err, context.DeadlineExceeded) {
		return errors.New("waiting for a majority of the Raft group")
	} else if err != nil {
		return err
	}
	// The record lists the child only after the split is committed, because that ends the retries. After a crash before this
	// step, the child already serves its partitions. The next leader finds the split applied, and only updates the record.
	err := m.cfg.Catalog.UpdateCluster(ctx, func(_ *catalog.Snapshot, next *catalog.Cluster) error {
		next.CompleteSplit(g.ID(), listed.Split.Child)
		return nil
	})
	if err != nil {
		return fmt.Errorf("waiting for the oracle: %w", err)
	}
	return nil
}

// startChildren starts the replicas that splits have created on this node. They need not wait for the record to list
// them, so their partitions are available even if the oracle is not.
func (m *Manager) startChildren() (err error) {
	for id, member := range m.cfg.Host.StoredMembers() {
		err = cmp.Or(err, m.start(id, member, nil))
	}
	return err
}

// AwaitsSplit reports whether a node will get its replica of a Raft group by applying a split to its replica of the
// parent. The node must not start an empty replica meanwhile. It would discard its own copy of the partitions, which may
// be one of the majority that has the latest writes, and fetch them again.
func AwaitsSplit(host *replication.Host, c *catalog.Cluster, g *catalog.RaftGroup, node object.NodeID) bool {
	if g.Parent == nil {
		return false
	}
	inherited := slices.ContainsFunc(c.RaftGroup(*g.Parent).Replicas, func(r catalog.Replica) bool {
		return r.Node == node && r.ID == g.Replica(node).ID
	})
	parent := host.RaftGroup(*g.Parent) // nil if the parent itself awaits a split
	return inherited && (parent == nil || !parent.HasSplit(g.ID))
}
