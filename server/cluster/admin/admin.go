package admin

import (
	"context"
	"reflect"
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/server/placement/allocator"
)

// Record stores the cluster record. See oracle.Cache.UpdateCluster.
type Record interface {
	Catalog() *catalog.Snapshot
	UpdateCluster(ctx context.Context, edit func(snap *catalog.Snapshot, next *catalog.Cluster) error) error
}

// Admin implements ClusterControl of package planner/operations/admin.
type Admin struct {
	Record Record
	// Finalize raises the cluster's version as far as all nodes support, and returns the old and the new version.
	Finalize func(context.Context) (from, to int, err error)
	// Ping fails if a node does not respond.
	Ping func(context.Context, object.NodeID) error
	// PinnedGroup returns the ID of the placement group of a pin. It returns "" unless this node has a replica of the oracle.
	PinnedGroup func(catalog.PinnedGroup) object.ID
}

// ChangeSettings stores the settings that derive returns for the latest catalog.
func (a *Admin) ChangeSettings(ctx context.Context, derive func(*catalog.Snapshot) (catalog.ClusterSettings, error)) (notices []*pgerror.Error, err error) {
	err = a.update(ctx, func(snap *catalog.Snapshot, next *catalog.Cluster) (err error) {
		if next.Settings, err = derive(snap); err != nil {
			return err
		}
		notices = settingsNotices(snap, next.Settings)
		return allocator.CheckReplicationFactor(&snap.Cluster, snap.Partitions, next.Settings.ReplicationFactor)
	})
	return notices, err
}

// settingsNotices describes the work that a change of the settings starts.
func settingsNotices(snap *catalog.Snapshot, s catalog.ClusterSettings) (notices []*pgerror.Error) {
	old := snap.Cluster.Settings
	if s.ReplicationFactor != old.ReplicationFactor {
		notices = append(notices, notice("changing the Raft groups to %d replicas in the background", s.ReplicationFactor).
			WithHint("Watch ssmr.raft_groups and ssmr.allocator. The change is complete when ssmr.cluster.settled is true."))
	}
	if s.Partitions != old.Partitions && s.Partitions > len(snap.Partitions) {
		notices = append(notices, notice("splitting %d partitions into %d in the background", len(snap.Partitions), s.Partitions).
			WithHint("Watch ssmr.partitions. The change is complete when ssmr.cluster.settled is true."))
		if has := len(snap.Partitions); has > 0 && s.Partitions%has != 0 && snap.Tables.Len() > 0 {
			notices = append(notices, notice("some partitions may get up to twice as many rows as others").
				WithHint("Each new partition takes its rows from one existing partition, so a multiple of %d gives an even spread.", has))
		}
	}
	splits := s.RaftGroups != old.RaftGroups && s.RaftGroups > len(snap.Cluster.RaftGroups)
	if splits {
		notices = append(notices, notice("splitting the Raft groups into %d in the background", s.RaftGroups).
			WithHint("Watch ssmr.raft_groups and ssmr.allocator. The change is complete when ssmr.cluster.settled is true."))
	}
	if s.AllocatorPaused && (!old.AllocatorPaused || splits || s.ReplicationFactor != old.ReplicationFactor) {
		notices = append(notices, pausedNotice())
	}
	return notices
}

// SetNodeState makes a node active, draining or decommissioning.
func (a *Admin) SetNodeState(ctx context.Context, name object.NodeID, state catalog.NodeState) (notices []*pgerror.Error, err error) {
	err = a.update(ctx, func(snap *catalog.Snapshot, next *catalog.Cluster) error {
		node := next.Node(name)
		switch {
		case node == nil:
			return errUnknownNode(name)
		case node.State == catalog.NodeRemoved && state == catalog.NodeDecommissioning:
			notices = []*pgerror.Error{notice("node %q has already been removed", name)}
			return nil
		case node.State != state:
			if err := checkTransition(snap, node, state); err != nil {
				return err
			}
		}
		notices = stateNotices(next, node, state)
		node.State = state
		return nil
	})
	return notices, err
}

// checkTransition fails if a node may not change to a different state.
func checkTransition(snap *catalog.Snapshot, node *catalog.Node, to catalog.NodeState) error {
	switch {
	case node.State == catalog.NodeRemoved:
		return pgerror.New(pgerror.ObjectNotInPrerequisiteState, "node %q has been removed from the cluster", node.Name).
			WithHint("To use its machine again, start a node with --join and an empty data directory.")
	case node.State == catalog.NodeDecommissioning && to == catalog.NodeDraining:
		return pgerror.New(pgerror.ObjectNotInPrerequisiteState, "node %q is being decommissioned", node.Name).
			WithHint("Use ALTER NODE ... RESUME to cancel the decommission.")
	case to == catalog.NodeDraining:
		return checkDrain(&snap.Cluster, node.Name)
	case to == catalog.NodeDecommissioning:
		return allocator.CheckDecommission(&snap.Cluster, snap.Partitions, node.Name)
	}
	return nil
}

// checkDrain fails unless each Raft group of a node has another replica that may lead it.
func checkDrain(c *catalog.Cluster, name object.NodeID) error {
	mayLead := func(r catalog.Replica) bool {
		return r.Node != name && r.State != catalog.ReplicaRemoving && c.Node(r.Node).State == catalog.NodeActive
	}
	for i := range c.RaftGroups {
		if g := &c.RaftGroups[i]; g.Replica(name) != nil && !slices.ContainsFunc(g.Replicas, mayLead) {
			return pgerror.New(pgerror.ObjectNotInPrerequisiteState, "cannot drain node %q", name).
				WithDetail("Raft group %d has no replica on another active node.", g.ID).
				WithHint("Resume or add another node first.")
		}
	}
	return nil
}

// stateNotices describes the work that starts when a node gets a state.
func stateNotices(c *catalog.Cluster, node *catalog.Node, to catalog.NodeState) []*pgerror.Error {
	var n *pgerror.Error
	switch {
	case to == catalog.NodeDraining:
		n = notice("node %q is draining", node.Name).
			WithHint("Stop it when ssmr.nodes.leads_raft_groups is 0. It stays drained, even after a restart, until ALTER NODE ... RESUME.")
	case to == catalog.NodeDecommissioning:
		n = notice("moving the replicas of node %q to other nodes in the background", node.Name).
			WithHint("Watch ssmr.nodes and ssmr.allocator. Keep the node running until its state is \"removed\".")
		if c.Settings.AllocatorPaused {
			return []*pgerror.Error{n, pausedNotice()}
		}
	case node.State == catalog.NodeDecommissioning:
		n = notice("the decommission of node %q is canceled", node.Name).WithDetail("Replica moves that have started still finish.")
	default:
		return nil
	}
	return []*pgerror.Error{n}
}

// FinalizeUpgrade raises the cluster's version to the highest one that all nodes support.
func (a *Admin) FinalizeUpgrade(ctx context.Context) ([]*pgerror.Error, error) {
	switch from, to, err := a.Finalize(ctx); {
	case err != nil:
		return nil, err
	case from == to:
		return []*pgerror.Error{notice("the cluster already has version %d", to)}, nil
	default:
		return []*pgerror.Error{notice("raised the cluster's version from %d to %d", from, to)}, nil
	}
}

// update edits the record. Once a change may have reached the oracle, every error is reported as an unknown outcome.
func (a *Admin) update(ctx context.Context, edit func(*catalog.Snapshot, *catalog.Cluster) error) error {
	inDoubt := false
	err := a.Record.UpdateCluster(ctx, func(snap *catalog.Snapshot, next *catalog.Cluster) error {
		err := edit(snap, next)
		inDoubt = err == nil && !reflect.DeepEqual(next, &snap.Cluster)
		return err
	})
	if err != nil && inDoubt {
		return pgerror.New(pgerror.StatementCompletionUnknown, "the change of the cluster may or may not have been recorded").
			WithDetail("The request to the oracle failed: %s.", pgerror.From(err).Message).WithHint("It is safe to repeat the statement.")
	}
	return err
}

func errUnknownNode(name object.NodeID) error {
	return pgerror.New(pgerror.UndefinedObject, "node %q does not exist", name).WithHint("Use SELECT node FROM ssmr.nodes to list the nodes.")
}

func pausedNotice() *pgerror.Error {
	return notice("the allocator is paused, so it will not move or repair replicas").
		WithHint("Use ALTER CLUSTER SET (allocator = 'on') to let it continue.")
}

func notice(format string, args ...any) *pgerror.Error {
	return pgerror.New(pgerror.SuccessfulCompletion, format, args...)
}
