package monitor

import (
	"cmp"
	"context"
	"slices"
	"sync"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/planner/execute/move"
	"github.com/ssmr/ssmr/planner/execute/traffic"
	"github.com/ssmr/ssmr/planner/sysviews/status"
	"github.com/ssmr/ssmr/server/node/rpc"
)

// maxLocatedGroups limits the number of placement groups in one call to the oracle.
const maxLocatedGroups = 2048

// BusyGroups returns the rates of all placement groups that the nodes have counted, busiest first.
func (m *Monitor) BusyGroups(ctx context.Context) ([]status.PlacementGroup, error) {
	return m.sumTraffic(ctx, rpc.MethodGroupTraffic)
}

func (m *Monitor) sumTraffic(ctx context.Context, method uint16) ([]status.PlacementGroup, error) {
	var groups []status.PlacementGroup
	index, cluster := make(map[object.ID]int), m.deps.View.Cluster()
	_, err := rpc.Gather(ctx, m.deps.Peers, method, func(t *traffic.Group, node object.NodeID) {
		id := object.ID(t.Group)
		if _, ok := index[id]; !ok {
			index[id], groups = len(groups), append(groups, status.PlacementGroup{ID: id})
		}
		g := &groups[index[id]]
		g.CommandsPerSecond += t.CommandsPerSecond
		g.RowLoad += t.RowLoad
		if n := cluster.Node(node); n != nil && n.Labels[catalog.RegionLabel] != "" {
			if g.Regions == nil {
				g.Regions = make(map[string]float64)
			}
			g.Regions[n.Labels[catalog.RegionLabel]] += t.CommandsPerSecond
		}
	})
	if err != nil {
		return nil, err
	}
	slices.SortFunc(groups, func(a, b status.PlacementGroup) int {
		return cmp.Or(cmp.Compare(b.CommandsPerSecond, a.CommandsPerSecond), cmp.Compare(a.ID, b.ID))
	})
	return groups, nil
}

// GroupWork returns the cumulative work of the reachable nodes for each placement group that has any.
func (m *Monitor) GroupWork(ctx context.Context) (map[object.ID]status.Work, error) {
	reports, err := rpc.Gather[traffic.Report](ctx, m.deps.Peers, rpc.MethodGroupWork, nil)
	sums := make(map[object.ID]status.Work)
	for i := 0; i < len(reports) && err == nil; i++ {
		err = reports[i].AddTo(sums)
	}
	return sums, err
}

// LocateGroups sets the location of each placement group, and returns only the groups that exist. The input
// may include others, because clients can send commands for a placement group that does not exist.
func (m *Monitor) LocateGroups(ctx context.Context, groups []status.PlacementGroup) ([]status.PlacementGroup, error) {
	ids := make([]object.ID, len(groups))
	for i := range groups {
		ids[i] = groups[i].ID
	}
	var places []catalog.PlacementEvent
	for batch := range slices.Chunk(ids, maxLocatedGroups) {
		more, err := m.deps.Catalog.Places(ctx, batch)
		if err != nil {
			return nil, err
		}
		places = append(places, more...)
	}
	snap := m.deps.Catalog.Catalog()
	existing := groups[:0]
	for i, g := range groups {
		t := snap.Groups.Get(g.ID.Table())
		if t == nil {
			continue
		}
		if g.Placed = places[i]; g.Placed.To == 0 && t.Placement.Static {
			g.Placed = catalog.PlacementEvent{To: snap.Home(t, g.ID).Partition, PlacementOrigin: catalog.PlacementOrigin{Reason: move.HomeReason(t)}}
		}
		if g.Placed.To != 0 {
			existing = append(existing, g)
		}
	}
	return existing, nil
}

// MeasureGroups sets the size of each located placement group that has none, if its partition responds in time.
func (m *Monitor) MeasureGroups(ctx context.Context, groups []status.PlacementGroup) {
	ctx, cancel := context.WithTimeout(ctx, rpc.QueryTimeout)
	defer cancel()
	in := make(map[object.PartitionID][]int)
	for i := range groups {
		if p := groups[i].Placed.To; groups[i].Size == nil {
			in[p] = append(in[p], i)
		}
	}
	var calls sync.WaitGroup
	for p, at := range in {
		calls.Go(func() {
			ids := make([]object.ID, len(at))
			for n, i := range at {
				ids[n] = groups[i].ID
			}
			sizes, err := m.deps.Partitions.PlacementGroupSizes(ctx, p, ids)
			if err != nil {
				return
			}
			for n, i := range at {
				groups[i].Size = (*status.Size)(sizes[n])
			}
		})
	}
	calls.Wait()
}

// GroupSizes implements traffic.Measurer. It asks the oracle only about the placement groups that have no rows at their cached
// locations.
func (m *Monitor) GroupSizes(ctx context.Context, ids []object.ID) map[object.ID]int64 {
	ctx, cancel := context.WithTimeout(ctx, rpc.QueryTimeout)
	defer cancel()
	parts, err := m.PartitionsOfGroups(ctx, ids)
	if err != nil {
		return nil
	}
	sizes := make(map[object.ID]int64, len(ids))
	var groups []status.PlacementGroup
	for i, id := range ids {
		if parts[i] == 0 {
			sizes[id] = 0
		} else {
			groups = append(groups, status.PlacementGroup{ID: id, Placed: catalog.PlacementEvent{To: parts[i]}})
		}
	}
	measure := func(groups []status.PlacementGroup) (notFound []status.PlacementGroup) {
		m.MeasureGroups(ctx, groups)
		for _, g := range groups {
			if g.Size != nil {
				sizes[g.ID] = g.Size.Bytes
			}
			if g.Size == nil || g.Size.Objects == 0 {
				notFound = append(notFound, status.PlacementGroup{ID: g.ID})
			}
		}
		return notFound
	}
	if relocated, err := m.LocateGroups(ctx, measure(groups)); err == nil {
		measure(relocated)
	}
	return sizes
}

// PartitionsOfGroups returns the partition of each placement group, or 0 if the placement group does not exist.
func (m *Monitor) PartitionsOfGroups(ctx context.Context, groups []object.ID) ([]object.PartitionID, error) {
	located, err := m.deps.Catalog.Locate(ctx, groups)
	if err != nil {
		return nil, err
	}
	snap := m.deps.Catalog.Catalog()
	parts := make([]object.PartitionID, len(groups))
	for i, l := range located {
		if parts[i] = l.Partition; l.Partition != 0 {
			continue
		}
		if t := snap.Groups.Get(groups[i].Table()); t != nil && t.Placement.Static {
			parts[i] = snap.Home(t, groups[i]).Partition
		}
	}
	return parts, nil
}
