package server

import (
	"cmp"
	"context"
	"encoding/json"
	"slices"
	"sync"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/planner/execute/move"
	"github.com/ssmr/ssmr/planner/execute/traffic"
	"github.com/ssmr/ssmr/planner/status"
)

// methodGroupTraffic requests the placement groups that a node's clients use most. Method numbers are part of the
// wire format, so never change them.
const methodGroupTraffic uint16 = 0x030b

// maxReportedGroups limits the number of placement groups that ssmr.groups shows.
const maxReportedGroups = 512

// maxLocatedGroups limits the number of placement groups in one call to the oracle.
const maxLocatedGroups = 2048

func (n *Node) handleGroupTraffic(context.Context, object.NodeID, []byte) ([]byte, error) {
	return json.Marshal(n.executor.GroupTraffic())
}

// Groups returns the placement groups that receive the most commands across all nodes, busiest first.
func (m *clusterMonitor) Groups(ctx context.Context) ([]status.PlacementGroup, error) {
	groups, err := m.BusyGroups(ctx)
	if err != nil {
		return nil, err
	}
	if groups, err = m.LocateGroups(ctx, groups[:min(len(groups), maxReportedGroups)]); err != nil {
		return nil, err
	}
	m.MeasureGroups(ctx, groups)
	return groups, ctx.Err()
}

// BusyGroups returns the rates of all placement groups that the nodes have counted, busiest first.
func (m *clusterMonitor) BusyGroups(ctx context.Context) ([]status.PlacementGroup, error) {
	type nodeTraffic struct {
		traffic.Group
		node object.NodeID
	}
	own := func() (rates []nodeTraffic) {
		for _, g := range m.node.executor.GroupTraffic() {
			rates = append(rates, nodeTraffic{Group: g})
		}
		return rates
	}
	rates, err := gatherFromNodes(ctx, m, methodGroupTraffic, own, func(t *nodeTraffic, node object.NodeID) { t.node = node })
	if err != nil {
		return nil, err
	}
	var groups []status.PlacementGroup
	index, cluster := make(map[object.ID]int), m.node.clusterRecord()
	for _, t := range rates {
		id := object.ID(t.Group.Group)
		if _, ok := index[id]; !ok {
			index[id], groups = len(groups), append(groups, status.PlacementGroup{ID: id})
		}
		g := &groups[index[id]]
		g.CommandsPerSecond += t.CommandsPerSecond
		if n := cluster.Node(t.node); n != nil && n.Labels[catalog.RegionLabel] != "" {
			if g.Regions == nil {
				g.Regions = make(map[string]float64)
			}
			g.Regions[n.Labels[catalog.RegionLabel]] += t.CommandsPerSecond
		}
	}
	slices.SortFunc(groups, func(a, b status.PlacementGroup) int {
		return cmp.Or(cmp.Compare(b.CommandsPerSecond, a.CommandsPerSecond), cmp.Compare(a.ID, b.ID))
	})
	return groups, nil
}

// LocateGroups sets the location of each placement group, and returns only the groups that exist. The input
// may include others, because clients can send commands for a placement group that does not exist.
func (m *clusterMonitor) LocateGroups(ctx context.Context, groups []status.PlacementGroup) ([]status.PlacementGroup, error) {
	ids := make([]object.ID, len(groups))
	for i := range groups {
		ids[i] = groups[i].ID
	}
	var places []catalog.PlacementEvent
	for batch := range slices.Chunk(ids, maxLocatedGroups) {
		more, err := m.node.cache.Places(ctx, batch)
		if err != nil {
			return nil, err
		}
		places = append(places, more...)
	}
	snap := m.node.cache.Catalog()
	existing := groups[:0]
	for i, g := range groups {
		t := snap.Groups[g.ID.Table()]
		if t == nil {
			continue
		}
		if g.Placed = places[i]; g.Placed.To == 0 && t.Placement.Static {
			g.Placed = catalog.PlacementEvent{To: snap.Home(t, g.ID).Partition, PlacementOrigin: catalog.PlacementOrigin{Reason: move.HomeReason}}
		}
		if g.Placed.To != 0 {
			existing = append(existing, g)
		}
	}
	return existing, nil
}

// MeasureGroups sets the size of each placement group whose partition responds in time.
func (m *clusterMonitor) MeasureGroups(ctx context.Context, groups []status.PlacementGroup) {
	ctx, cancel := context.WithTimeout(ctx, peerQueryTimeout)
	defer cancel()
	in := make(map[object.PartitionID][]int)
	for i := range groups {
		p := groups[i].Placed.To
		in[p] = append(in[p], i)
	}
	var callCtx sync.WaitGroup
	for p, at := range in {
		callCtx.Go(func() {
			ids := make([]object.ID, len(at))
			for n, i := range at {
				ids[n] = groups[i].ID
			}
			sizes, err := m.node.client.PlacementGroupSizes(ctx, p, ids)
			if err != nil {
				return
			}
			for n, i := range at {
				groups[i].Size = (*status.Size)(sizes[n])
			}
		})
	}
	callCtx.Wait()
}

// locatePlacementGroups returns the partition of each placement group, or 0 if the placement group does not exist.
func (n *Node) locatePlacementGroups(ctx context.Context, groups []object.ID) ([]object.PartitionID, error) {
	located, err := n.cache.Locate(ctx, groups)
	if err != nil {
		return nil, err
	}
	snap := n.cache.Catalog()
	parts := make([]object.PartitionID, len(groups))
	for i, l := range located {
		if parts[i] = l.Partition; l.Partition != 0 {
			continue
		}
		if t := snap.Groups[groups[i].Table()]; t != nil && t.Placement.Static {
			parts[i] = snap.Home(t, groups[i]).Partition
		}
	}
	return parts, nil
}
