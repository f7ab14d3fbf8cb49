package backups

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/lib/backoff"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/planner/plans/plan"
)

// replicaPollInterval is the time between two checks of whether the replicas have reached their regions.
const replicaPollInterval = 100 * time.Millisecond

// checkRequirements fails if the cluster's nodes cannot satisfy the requirements that the restore gives its partitions.
func (t *target) checkRequirements(snap *catalog.Snapshot) error {
	for _, p := range t.partitions(snap) {
		var old catalog.PartitionLimits
		if now := snap.Partition(p.ID); now != nil {
			old = now.PartitionLimits
		}
		if err := snap.Cluster.CheckLimits(p.ID, &old, &p.PartitionLimits); err != nil {
			return err
		}
	}
	return nil
}

// placeReplicas gives the partitions their restored requirements, and waits until the partitions that will receive rows
// of a region are in that region. The requirements remain if the restore fails later.
func (r *restoreRun) placeReplicas(ctx context.Context) error {
	snap := r.deps.Oracle.Catalog()
	for _, p := range r.partitions(snap) {
		old := snap.Partition(p.ID)
		if old == nil || maps.Equal(old.Require, p.Require) {
			continue
		}
		limits := old.PartitionLimits
		limits.Require, limits.Labels = p.Require, p.Labels
		if err := r.deps.Oracle.ChangePartition(ctx, catalog.PartitionChange{Partition: p.ID, Base: &old.PartitionLimits, Limits: limits}); err != nil {
			return err
		}
	}
	for announced := false; ; announced = true {
		why := r.awaitedReplica(r.deps.Oracle.Catalog())
		if why == "" {
			return nil
		}
		if !announced {
			r.progress.begin("moving replicas", "", 0)
			r.session.Settings.Notice(plan.Notice{Code: pgerror.SuccessfulCompletion, Message: "waiting for replicas to move to their regions", Detail: fmt.Sprintf("For example, %s.", why)})
		}
		if !backoff.Sleep(ctx, replicaPollInterval) {
			return context.Cause(ctx)
		}
	}
}

// awaitedReplica describes a replica that must move before the rows can be loaded. It returns "" if there is none.
func (r *restoreRun) awaitedReplica(snap *catalog.Snapshot) string {
	for i := range snap.Partitions {
		p := &snap.Partitions[i]
		region := p.Require[catalog.RegionLabel]
		needed := func(t restoredTable) bool { return t.Rules.RequiresRegion() && t.partitions[region] != nil }
		if why, ok := snap.Cluster.Confines(p); !ok && region != "" && slices.ContainsFunc(r.tables, needed) {
			return why
		}
	}
	return ""
}

// destination returns the partition for an object of the table that was in partition p and requires the given region,
// which may be empty. It returns 0 if the backup has no partition p.
func (t *restoredTable) destination(region string, p object.PartitionID) (object.PartitionID, error) {
	m := t.partitions[region]
	if m == nil {
		return 0, errNoPartition(t.Table, fmt.Sprintf("no partition that accepts them is in region %q", region))
	}
	return m[p], nil
}
