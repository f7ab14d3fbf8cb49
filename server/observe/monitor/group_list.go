package monitor

import (
	"cmp"
	"context"
	"slices"
	"sync"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	partitionrpc "github.com/ssmr/ssmr/partitions/rpc"
	"github.com/ssmr/ssmr/planner/sysviews/status"
)

// maxListingPartitions limits the partitions that are asked for a page of placement groups at a time.
const maxListingPartitions = 16

// groupList collects the rows of ssmr.groups.
type groupList struct {
	groups map[object.ID]*listedGroup
	admit  func(object.ID) error
}

type listedGroup struct {
	status.PlacementGroup
	listedBy object.PartitionID // the first partition that has reported rows
	moved    bool               // another one has reported rows too, so Size may count some twice
}

func (l *groupList) add(id object.ID) (*listedGroup, error) {
	if l.groups[id] == nil {
		if err := l.admit(id); err != nil {
			return nil, err
		}
		l.groups[id] = &listedGroup{PlacementGroup: status.PlacementGroup{ID: id}}
	}
	return l.groups[id], nil
}

// Groups implements status.Source. It returns the schema groups, and the other placement groups that have rows or have just
// received commands.
func (m *Monitor) Groups(ctx context.Context, snap *catalog.Snapshot, descriptors map[object.TableID]*catalog.Table, admit func(object.ID) error) ([]status.PlacementGroup, error) {
	l := &groupList{groups: make(map[object.ID]*listedGroup), admit: admit}
	if err := m.findGroups(ctx, l, snap, descriptors); err != nil {
		return nil, err
	}
	work, err := m.GroupWork(ctx)
	if err != nil {
		return nil, err
	}
	groups := make([]status.PlacementGroup, 0, len(l.groups))
	for _, g := range l.groups {
		if g.moved {
			g.Size = nil
		}
		if work != nil {
			g.Work = new(work[g.ID])
		}
		groups = append(groups, g.PlacementGroup)
	}
	// Ties stay in the map's random order, because the order of the ids would reveal keys that the viewer may not read.
	slices.SortFunc(groups, func(a, b status.PlacementGroup) int { return cmp.Compare(b.CommandsPerSecond, a.CommandsPerSecond) })
	if groups, err = m.LocateGroups(ctx, groups); err != nil {
		return nil, err
	}
	m.MeasureGroups(ctx, groups)
	return groups, ctx.Err()
}

// findGroups adds the placement groups that have the given descriptors to l.
func (m *Monitor) findGroups(ctx context.Context, l *groupList, snap *catalog.Snapshot, descriptors map[object.TableID]*catalog.Table) error {
	busy, err := m.BusyGroups(ctx)
	if err != nil {
		return err
	}
	for _, b := range busy {
		if descriptors[b.ID.Table()] != nil {
			g, err := l.add(b.ID)
			if err != nil {
				return err
			}
			g.PlacementGroup = b
		}
	}
	var tables []object.TableID
	for id, t := range snap.GroupedTables.All() {
		switch group := t.Placement.Group.ID; {
		case descriptors[group] == nil || t.Shadow:
		case t.InSchemaGroup():
			if _, err := l.add(object.NewID(group, nil)); err != nil {
				return err
			}
		default:
			tables = append(tables, id)
		}
	}
	if len(tables) == 0 {
		return nil
	}
	slices.Sort(tables)
	for parts := range slices.Chunk(m.deps.View.PartitionIDs(), maxListingPartitions) {
		if err := m.listGroups(ctx, l, parts, tables); err != nil {
			return err
		}
	}
	return nil
}

// listGroups adds the sizes that some partitions report for the given tables to l.
func (m *Monitor) listGroups(ctx context.Context, l *groupList, parts []object.PartitionID, tables []object.TableID) error {
	type listing struct {
		partition object.PartitionID
		page      partitionrpc.GroupPage
		err       error
	}
	var open []*listing
	for _, p := range parts {
		open = append(open, &listing{partition: p})
	}
	for len(open) > 0 {
		var calls sync.WaitGroup
		for _, one := range open {
			calls.Go(func() {
				one.page, one.err = m.deps.Partitions.ListPlacementGroups(ctx, one.partition, tables, one.page.Next)
			})
		}
		calls.Wait()
		for _, one := range open {
			if err := cmp.Or(one.err, ctx.Err()); err != nil {
				return err
			}
			if err := l.addPage(one.partition, one.page); err != nil {
				return err
			}
		}
		open = slices.DeleteFunc(open, func(one *listing) bool { return one.page.Next == "" })
	}
	return nil
}

func (l *groupList) addPage(p object.PartitionID, page partitionrpc.GroupPage) error {
	for id, size := range page.Sizes {
		g, err := l.add(id)
		if err != nil {
			return err
		}
		if g.Size == nil {
			g.Size, g.listedBy = new(status.Size), p
		}
		g.moved = g.moved || g.listedBy != p
		g.Size.Objects += size.Objects
		g.Size.Bytes += size.Bytes
	}
	return nil
}
