package schema

import (
	"maps"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/lib/persistent"
	"github.com/ssmr/ssmr/internal/object"
)

// Schema holds a partition's metadata: tables, hash slots and the version floor. It is immutable once published, so
// the maps must be copied before they are changed.
type Schema struct {
	Partition object.PartitionID
	Tables    persistent.Map[object.TableID, *Table]
	Members   persistent.Map[object.TableID, []object.TableID] // sorted member tables of each placement group set; the slices are immutable
	Dropped   TableSet
	Slots     *Slots
	Floor     object.LocationVersion
	Indexed   int // number of tables that maintain local indexes
	Unbuilt   int // number of tables with local indexes that are not fully built
	Copied    int // number of copy tables of reference tables
}

// CloneMaps replaces the schema's maps with copies. Call it on a shallow copy of a published schema before modifying
// the maps.
func (v *Schema) CloneMaps() {
	v.Dropped = maps.Clone(v.Dropped)
}

// SetTable adds or replaces a table, or removes it if t is nil. The caller must own the schema's maps, and must not modify t
// afterwards.
func (v *Schema) SetTable(id object.TableID, t *Table) {
	v.updateMembers(id, v.Tables.Get(id), t)
	v.count(v.Tables.Get(id), -1)
	if t == nil {
		v.Tables.Delete(id)
	} else {
		v.Tables.Set(id, share(t))
		v.count(t, 1)
	}
}

// count adds n to each of Schema.Indexed, Schema.Unbuilt and Schema.Copied that counts t. t may be nil.
func (v *Schema) count(t *Table, n int) {
	if t != nil && len(t.Indexes) > 0 {
		v.Indexed += n
	}
	if t != nil && len(t.Unbuilt) > 0 {
		v.Unbuilt += n
	}
	if t != nil && t.Desc.ID.HoldsCopies() {
		v.Copied += n
	}
}

// TableAtVersion returns the table that a command was planned against. It returns a rejection if the table is
// unknown, dropped or at a version that does not allow the command's access.
func (v *Schema) TableAtVersion(id object.TableID, version object.SchemaVersion, access catalog.Access) (*Table, *command.Rejection) {
	t := v.Tables.Get(id)
	switch {
	case v.Slots.Pending != 0 && v.Slots.Pending == v.Partition: // a stale read on a replica whose copy is incomplete
		return nil, &command.Rejection{Reason: command.Busy}
	case v.Dropped.Has(id.Original()):
		return nil, &command.Rejection{Reason: command.SchemaOld}
	case t == nil:
		return nil, &command.Rejection{Reason: command.SchemaNew}
	case version < t.Desc.Version && t.Desc.Allows(version) < access:
		return nil, &command.Rejection{Reason: command.SchemaOld, Schema: t.Desc.Version}
	case version > t.Desc.Version:
		return nil, &command.Rejection{Reason: command.SchemaNew, Schema: t.Desc.Version}
	}
	return t.AsOf(version), nil
}

// IsHome reports whether static placement assigns the object to this partition.
func (v *Schema) IsHome(t *Table, id object.ID) bool {
	if t.Desc.ID.HoldsCopies() {
		return id.CopyPartition() == v.Partition
	}
	if p := catalog.MessagePartition(id); p != 0 {
		return p == v.Partition
	}
	return t.Desc.Placement.Static && v.Slots.owns(t.Desc.Slot(id))
}

// LacksColocatedKey reports whether a request relies on a foreign key whose rows may have left their parents' placement groups.
func (t *Table) LacksColocatedKey(c *command.EvalContext) bool {
	if c.ColocatedKey == 0 {
		return false
	}
	k := t.Desc.ForeignKeyByOID(c.ColocatedKey)
	return k == nil || !k.RoutesSearches()
}

// CheckCoverage rejects a request for key ranges whose sender may have left out a partition that has rows of t. version, layout
// and c are those of the request.
func (v *Schema) CheckCoverage(t *Table, version object.SchemaVersion, layout object.PartitionID, c *command.EvalContext) *command.Rejection {
	if layout != 0 && version < t.Desc.Compatible.Ranges || t.LacksColocatedKey(c) {
		return &command.Rejection{Reason: command.SchemaOld, Schema: t.Desc.Version}
	}
	return v.Slots.CheckLayout(layout)
}
