package registry

import (
	"cmp"
	"context"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/planner/execute/routing"
)

// regionBatch identifies the rows of a request that a policy is asked about together.
type regionBatch struct {
	region string
	// exists is false for new rows, and for rows that are outside their region and therefore cannot stay in place.
	exists bool
}

// chooseByRegion places the rows of a table that requires regions. It calls the policy once for each region, and shows
// all other partitions as closed. regional is the result of catalog.Snapshot.RegionTable.
func (r *Registry) chooseByRegion(ctx context.Context, snap *catalog.Snapshot, regional *catalog.Table, request *routing.PlacementRequest, replace bool) (routing.PlacementResult, error) {
	var order []regionBatch
	rows := make(map[regionBatch][]int)
	for i, row := range request.Rows {
		b := regionBatch{region: regional.RegionOf("")}
		if n := regional.Rules.RegionKey; n != 0 {
			b.region = row[request.Table.PrimaryKey[n-1]].Text()
		}
		if request.Current != nil {
			p := snap.Partition(request.Current[i])
			b.exists = p != nil && p.Region() == b.region
		}
		if rows[b] == nil {
			order = append(order, b)
		}
		rows[b] = append(rows[b], i)
	}
	out := routing.PlacementResult{Partitions: make([]object.PartitionID, len(request.Rows)), Reasons: make([]string, len(request.Rows))}
	for _, b := range order {
		part := subset(request, rows[b], b.exists)
		view := r.partitionViewFor(snap, part)
		view.restrictTo(b.region)
		placed, err := r.chooseIn(ctx, view, part, replace && b.exists)
		if err != nil {
			return routing.PlacementResult{}, err
		}
		reason := regionReason(b.region)
		for n, i := range rows[b] {
			out.Partitions[i], out.Reasons[i] = placed.Partitions[n], reason
		}
		if out.Policy != request.Table.Placement.Policy { // the fallback is named only if it placed all rows
			out.Policy, out.Version = placed.Policy, placed.Version
		}
		out.Notice = cmp.Or(out.Notice, placed.Notice)
	}
	return out, nil
}

// regionReason replaces a policy's reason for a placement. That reason may quote values, and the oracle would store it
// in all regions.
func regionReason(region string) string { return "requires region " + region }

// subset returns a request for the rows at the given indexes. Unless exists is set, it presents them as new rows.
func subset(request *routing.PlacementRequest, at []int, exists bool) *routing.PlacementRequest {
	part := *request
	part.Rows, part.Homes, part.Current, part.Bytes = nil, nil, nil, nil
	for _, i := range at {
		part.Rows, part.Homes = append(part.Rows, request.Rows[i]), append(part.Homes, request.Homes[i])
		if exists {
			part.Current, part.Bytes = append(part.Current, request.Current[i]), append(part.Bytes, request.Bytes[i])
		}
	}
	return &part
}
