package snapshots

import (
	"context"
	"maps"
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
)

// ForSchemaGroups is like ForStatement, but pins only one partition for each schema group. It confirms that the pinned
// states own those placement groups, so the statement never has to start again. It returns nil if they do not, or if the
// tables need all partitions anyway.
func (mgr *Manager) ForSchemaGroups(ctx context.Context, tables []*catalog.Table) (*Snapshot, error) {
	if !slices.ContainsFunc(tables, (*catalog.Table).InSchemaGroup) {
		return nil, nil
	}
	owners := make(map[object.TableID]object.PartitionID)
	var members, others []*catalog.Table // members has one table of each schema group
	for _, t := range tables {
		switch group := t.Placement.Group.ID; {
		case t.IsView(), owners[group] != 0:
		case !t.InSchemaGroup():
			others = append(others, t)
		default:
			owners[group], _ = mgr.router.LocatePlacementGroup(ctx, t, object.NewID(t.ID, nil))
			if mgr.catalog.Catalog().Partition(owners[group]) == nil {
				return nil, nil
			}
			members = append(members, t)
		}
	}
	scope := func(snap *catalog.Snapshot) []object.PartitionID {
		parts := slices.AppendSeq(snap.PartitionsOf(others...), maps.Values(owners))
		slices.Sort(parts)
		return slices.Compact(parts)
	}
	if snap := mgr.catalog.Catalog(); len(scope(snap)) == len(snap.Partitions) {
		return nil, nil
	}
	s, err := mgr.ForStatementIn(ctx, scope, tables...)
	if err != nil {
		return nil, err
	}
	// Ownership is checked in the pinned states, because a placement group may have moved since it was located.
	for _, t := range members {
		if !mgr.ownsSchemaGroup(ctx, s, owners[t.Placement.Group.ID], t) {
			s.Release()
			mgr.router.RefreshGroupLocation(ctx, t, object.NewID(t.ID, nil))
			return nil, nil
		}
	}
	s.owners = owners
	return s, nil
}

// ownsSchemaGroup reports whether partition p is known to own the schema group of t in a snapshot. It reads a range that
// cannot contain a row.
func (mgr *Manager) ownsSchemaGroup(ctx context.Context, s *Snapshot, p object.PartitionID, t *catalog.Table) bool {
	start := object.NewID(t.ID, nil)
	read := command.Read{Table: t.ID, Schema: t.Version, Spans: []command.Span{command.ObjectSpan(start)}, Limit: -1, Home: true}
	chunk, err := mgr.router.Read(ctx, s.ForTable(t), p, t, &read, nil)
	return err == nil && chunk.Rejection == nil && chunk.Err == nil
}

// OwnerOf returns the partition that has all rows of t, if ForSchemaGroups has confirmed one. Otherwise it returns 0. s
// may be nil.
func (s *Snapshot) OwnerOf(t *catalog.Table) object.PartitionID {
	if s == nil {
		return 0
	}
	return s.owners[t.Placement.Group.ID]
}
