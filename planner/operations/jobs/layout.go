package jobs

import (
	"context"
	"fmt"
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/planner/sysviews/pgcatalog"
	"github.com/ssmr/ssmr/planner/sysviews/status"
)

// The allocator and the oracle's driver change the layout of the cluster without a session, so these jobs have no owner.

// databaseMoves lists the unfinished requests of MOVE DATABASE.
func (d *Dependencies) databaseMoves(context.Context) (list []Job, _ error) {
	snap := d.Catalog.Catalog()
	for _, pin := range snap.Cluster.DatabasePins {
		name := status.DatabaseName(snap, pin.Database, d.InitialDatabase)
		if !pin.Moving || name == "" {
			continue
		}
		list = append(list, Job{
			Key: fmt.Sprint(pin.Database, " ", pin.Node), Database: pin.Database, Role: catalog.Admin,
			Progress: pgcatalog.JobProgress{Command: "MOVE DATABASE", ID: fmt.Sprintf("%s to node %s", name, pin.Node), Phase: movePhase(snap, pin)},
			Abort: func(ctx context.Context, s Session) error {
				return s.Query(ctx, "MOVE DATABASE "+expr.QuoteIdent(name)+" TO POLICY")
			},
		})
	}
	return list, nil
}

// GroupMoves returns the kind that lists the unfinished requests of MOVE GROUP ... TO NODE. cancel withdraws one.
func GroupMoves(latest func() *catalog.Snapshot, cancel func(context.Context, catalog.NodePin) error) Kind {
	return Kind{Name: "group move", List: func(context.Context) (list []Job, _ error) {
		snap := latest()
		for _, pin := range snap.Cluster.GroupPins {
			t := snap.Groups.Get(pin.Group.Kind())
			if t == nil || !pin.Pending() {
				continue
			}
			j := tableJob(snap, t, 0, "MOVE GROUP", fmt.Sprintf("%s to node %s", t.ForPolicy().Placement.Group.Name, pin.Node))
			j.Key = fmt.Sprintf("%x %s", pin.Group, pin.Node)
			j.Role, j.Table = catalog.Admin, nil
			j.Progress.Phase = movePhase(snap, pin)
			j.Abort = func(ctx context.Context, _ Session) error { return cancel(ctx, pin) }
			list = append(list, j)
		}
		return list, nil
	}}
}

func movePhase(snap *catalog.Snapshot, pin catalog.NodePin) string {
	c, slot, partition := &snap.Cluster, snap.DatabaseSlot(pin.Database), pin.Partition
	if pin.Group == "" {
		partition = snap.SlotPartition(slot)
	}
	if partition == 0 || pin.Group == "" && c.SlotRequest != nil && slices.Contains(c.SlotRequest.Slots, slot) {
		return "adding a partition"
	}
	switch g := c.RaftGroup(snap.Partition(partition).RaftGroup); {
	case pin.AwaitsRows():
		return "moving rows"
	case g.Split != nil:
		return "splitting the Raft group"
	case g.Busy():
		return "moving a replica"
	case g.LeaderPinned && g.PreferredLeader == pin.Node:
		return "transferring leadership"
	}
	return "waiting"
}

// partitionSplits lists one job if partitions are being added. A split that has begun is completed even if the job is canceled.
func (d *Dependencies) partitionSplits(context.Context) ([]Job, error) {
	snap := d.Catalog.Catalog()
	has, wants := len(snap.Partitions), snap.Cluster.Settings.Partitions
	progress := pgcatalog.JobProgress{Command: "ADD PARTITIONS", Phase: "waiting"}
	if s := snap.Cluster.SlotSplit; s != nil {
		progress.ID = fmt.Sprintf("partition %d from partition %d", s.New, s.Source)
		progress.Phase = string(s.Phase)
	} else if has >= wants {
		return nil, nil
	}
	abort := func(ctx context.Context, s Session) error { return s.Query(ctx, "ALTER CLUSTER RESET (partitions)") }
	return []Job{{Key: wants, Progress: progress, Partitions: wants, PartitionsDone: &has, Abort: abort}}, nil
}
