package routing

import (
	"context"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/planner/execute/rwset"
	"github.com/ssmr/ssmr/planner/plans/plan"
)

// LocateCached returns the location that a Tracker would try first. Its partition is 0 if the oracle must be asked. writes is
// nil outside a transaction.
func (rt *Router) LocateCached(writes *rwset.ReadWriteSet, t *catalog.Table, id object.ID) Item {
	it := Item{Target: command.Target{ID: id}}
	if !it.locateOwnWrite(writes) && !it.locateInCache(rt.directory) && t.Placement.Static {
		it.SetLocation(object.Location{Partition: rt.catalog.Catalog().Home(t, id).Partition}, plan.FromHome, false)
	}
	return it
}

// ReadDirect calls Partitions.ReadDirect.
func (rt *Router) ReadDirect(ctx context.Context, p object.PartitionID, d *command.DirectRead) bool {
	answered := rt.partitions.ReadDirect(ctx, p, d)
	if answered {
		rt.direct.Add(1)
	}
	return answered
}

// EvaluateDirect calls Partitions.EvaluateDirect.
func (rt *Router) EvaluateDirect(ctx context.Context, p object.PartitionID, e *command.EvaluateRequest) (*command.EvaluateResult, command.LockGrant) {
	got, grant := rt.partitions.EvaluateDirect(ctx, p, e)
	if got != nil {
		rt.direct.Add(1)
	}
	return got, grant
}

// DirectRequests returns the number of direct requests that were answered.
func (rt *Router) DirectRequests() int64 { return rt.direct.Load() }
