package execute

import (
	"context"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/planner/execute/routing"
)

// DatabaseLeader returns the node that leads the auto tables of a database.
func (x *Executor) DatabaseLeader(ctx context.Context, database object.OID) (object.NodeID, error) {
	snap := x.deps.Catalog.Catalog()
	return x.leaderOf(ctx, snap.SlotPartition(snap.DatabaseSlot(database)))
}

// KeyLeader returns the node that leads a row or placement group of t, or "" if the key has no location. See
// routing.ParsePlacementKey for the key. The caller must check the privileges.
func (x *Executor) KeyLeader(ctx context.Context, t *catalog.Table, key []string, f *datum.Format) (object.NodeID, error) {
	id, err := routing.ParsePlacementKey(t, key, f)
	if err != nil {
		return "", err
	}
	located, err := x.deps.Directory.Confirm(ctx, []object.ID{id})
	if err != nil {
		return "", x.router.OracleError(ctx, err)
	}
	p := located[0].Partition
	if p == 0 && t.Placement.Static {
		p = x.deps.Catalog.Catalog().Home(t, id).Partition
	}
	return x.leaderOf(ctx, p)
}

func (x *Executor) leaderOf(ctx context.Context, p object.PartitionID) (object.NodeID, error) {
	if p == 0 || x.deps.Leader == nil {
		return "", nil
	}
	node, err := x.deps.Leader(ctx, p)
	if err != nil {
		return "", routing.ReadError(ctx, err)
	}
	return node, nil
}
