package routing

import (
	"context"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/resource/memory"
	"github.com/ssmr/ssmr/internal/sql/datum"
)

// PlacementRequest asks a placement policy to choose partitions for objects of one table.
type PlacementRequest struct {
	Table *catalog.Table
	// Rows has one row per object, with a value for each of Table.Columns.
	Rows [][]datum.Datum
	// Labels has the current labels of the enum values in Rows. ChoosePlaces sets it.
	Labels datum.Labels
	// Homes are the partitions that static placement would choose.
	Homes []object.PartitionID
	// Current are the partitions that store the objects now. It is nil for new objects.
	Current []object.PartitionID
	// Bytes are the sizes of the objects. It is nil for new objects.
	Bytes []int64
	// DryRun is true if the answer will not be acted on. Shifts is the number of bytes by which each partition
	// would grow as a result of earlier answers in the same dry run.
	DryRun bool
	Shifts map[object.PartitionID]int64
	// Hint is the session's setting ssmr.hint.
	Hint string
	// Memory is charged for the data sent to the policy during the call. If it is nil, there is no limit.
	Memory *memory.Reservation
}

// PlacementResult is a placement policy's answer to a PlacementRequest.
type PlacementResult struct {
	Partitions []object.PartitionID // one per object, in request order
	Reasons    []string             // one per object; nil if the policy gave no reasons
	// Policy and Version identify the policy that chose: the table's own or its fallback.
	Policy  string
	Version string
	// Notice explains to the client why the fallback policy was used. It is empty if it was not used.
	Notice string
}

// Origin returns the user, policy and reason behind the placement of object n of the request.
func (p *PlacementResult) Origin(user string, n int) catalog.PlacementOrigin {
	o := catalog.PlacementOrigin{User: user, Policy: p.Policy, Version: p.Version}
	if p.Reasons != nil {
		o.Reason = p.Reasons[n]
	}
	return o
}

// ChoosePlaces calls a placement policy and checks the answer. A partition that is missing from the latest catalog is
// an internal error. The statement's snapshot may lack it, because the policy sees partitions as soon as they are added.
func ChoosePlaces(ctx context.Context, latest func() *catalog.Snapshot, ask func(context.Context, PlacementRequest) (PlacementResult, error), request PlacementRequest) (PlacementResult, error) {
	request.Labels = latest()
	places, err := ask(ctx, request)
	if ctx.Err() != nil {
		return PlacementResult{}, context.Cause(ctx)
	}
	if err != nil {
		return PlacementResult{}, err
	}
	if n := len(request.Homes); len(places.Partitions) != n || places.Reasons != nil && len(places.Reasons) != n {
		return PlacementResult{}, internalError("a policy answered %d of %d objects", len(places.Partitions), n)
	}
	snap := latest()
	for _, p := range places.Partitions {
		if snap.Partition(p) == nil {
			return PlacementResult{}, internalError("a policy chose partition %d, which does not exist", p)
		}
	}
	return places, nil
}
