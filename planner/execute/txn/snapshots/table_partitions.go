package snapshots

import (
	"cmp"
	"slices"
	"sync"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/catalog/occupancy"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/planner/execute/routing"
	"github.com/ssmr/ssmr/planner/execute/txn/txnstate"
)

// Scope returns the partitions that a snapshot must include, according to the node's catalog.
type Scope func(*catalog.Snapshot) []object.PartitionID

// partitionsOfRows returns the partitions of those tables that store rows, or all partitions if none does.
func partitionsOfRows(snap *catalog.Snapshot, tables []*catalog.Table) []object.PartitionID {
	if slices.ContainsFunc(tables, (*catalog.Table).IsView) {
		tables = slices.DeleteFunc(slices.Clone(tables), (*catalog.Table).IsView)
	}
	if len(tables) == 0 {
		return snap.PartitionIDs()
	}
	return snap.PartitionsOf(tables...)
}

// databasePartitions remembers the partitions of databases for one catalog.
type databasePartitions struct {
	tracker    occupancy.Tracker
	mu         sync.Mutex
	catalog    *catalog.Snapshot
	byDatabase map[object.OID][]object.PartitionID
}

// list is like partitionsOfRows for the tables of a database.
func (c *databasePartitions) list(snap *catalog.Snapshot, database object.OID) []object.PartitionID {
	if parts := c.tracker.OfDatabase(snap, database); len(parts) > 0 {
		return parts
	}
	return snap.PartitionIDs()
}

// partitions returns a list that the caller must not modify.
func (c *databasePartitions) partitions(snap *catalog.Snapshot, database object.OID) []object.PartitionID {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.catalog != snap {
		c.catalog, c.byDatabase = snap, make(map[object.OID][]object.PartitionID)
	}
	if c.byDatabase[database] == nil {
		c.byDatabase[database] = c.list(snap, database)
	}
	return c.byDatabase[database]
}

// PartitionsOf returns the partitions that have the rows of t in the snapshot, and the command.Read.Layout for a scan of them.
// It fails if the snapshot lacks one of them, because the table was created or spread later. HomeOnly must not be set.
func (s *Snapshot) PartitionsOf(t *catalog.Table) (parts []object.PartitionID, layout object.PartitionID, err error) {
	if owner := s.OwnerOf(t); owner != 0 {
		return []object.PartitionID{owner}, s.earlier.Layout(), nil
	}
	if !t.Placement.IsAuto() && len(s.Partitions) == len(s.earlier.Partitions) {
		return s.Partitions, s.earlier.Layout(), nil
	}
	parts = s.earlier.PartitionsOf(cmp.Or(s.beforeMoves(t), t))
	switch {
	case !slices.ContainsFunc(parts, func(p object.PartitionID) bool { return !slices.Contains(s.Partitions, p) }):
		return parts, s.earlier.Layout(), nil
	case s.PerStatement:
		return nil, 0, routing.MarkRestartable(routing.ErrSchemaChanged())
	}
	return nil, 0, txnstate.ErrTableChanged(t.Name)
}

// PartitionsOfDatabase returns the partitions that store the tables of a database in snap. If uncommitted is not nil, it includes
// the tables of that catalog. The caller must not modify the result.
func (mgr *Manager) PartitionsOfDatabase(snap, uncommitted *catalog.Snapshot, database object.OID) []object.PartitionID {
	parts := mgr.databases.partitions(snap, database)
	if uncommitted == nil {
		return parts
	}
	withOwn := *snap // the partitions and slots must be those of snap
	withOwn.Objects, withOwn.Schemas = uncommitted.Objects, uncommitted.Schemas
	own := mgr.databases.list(&withOwn, database)
	return slices.Compact(slices.Sorted(slices.Values(append(own, parts...))))
}
