package schema

import (
	"maps"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
)

// Schema is what a partition knows beside its objects. Immutable once published;
// the maps are copied before they change.
type Schema struct {
	Partition object.PartitionID
	Tables    map[object.TableID]*Table
	Members   map[object.TableID][]object.TableID // the tables of each group, ascending; the lists are not changed
	Dropped   TableSet
	Slots     *Slots
	Floor     object.LocationVersion
	Indexed   int // tables that maintain local indexes
	Unbuilt   int // tables with some that are not built
}

// OwnMaps gives a copy of a published schema maps of its own, which may be changed.
func (v *Schema) OwnMaps() {
	v.Tables, v.Dropped, v.Members = maps.Clone(v.Tables), maps.Clone(v.Dropped), maps.Clone(v.Members)
}

// SetTable puts a table in place of the one that was there; nil: it is gone. The maps are the caller's.
func (v *Schema) SetTable(id object.TableID, t *Table) {
	v.leaveGroup(id)
	v.count(v.Tables[id], -1)
	delete(v.Tables, id)
	if t != nil {
		v.Tables[id] = t
		v.joinGroup(t.Desc)
		v.count(t, 1)
	}
}

// count counts a table among those with local indexes.
func (v *Schema) count(t *Table, n int) {
	if t != nil && len(t.Indexes) > 0 {
		v.Indexed += n
	}
	if t != nil && len(t.Unbuilt) > 0 {
		v.Unbuilt += n
	}
}

// Planned finds the descriptor that a command was planned against, or says why the
// command cannot be executed.
func (v *Schema) Planned(id object.TableID, version object.SchemaVersion) (*Table, *command.Refusal) {
	t := v.Tables[id]
	switch {
	case v.Dropped.Has(id):
		return nil, &command.Refusal{Reason: command.SchemaOld}
	case t == nil:
		return nil, &command.Refusal{Reason: command.SchemaNew}
	case version < t.Desc.Version:
		return nil, &command.Refusal{Reason: command.SchemaOld, Schema: t.Desc.Version}
	case version > t.Desc.Version:
		return nil, &command.Refusal{Reason: command.SchemaNew, Schema: t.Desc.Version}
	}
	return t, nil
}

// Home reports whether the static rule puts the object here.
func (v *Schema) Home(t *Table, id object.ID) bool {
	return t.Desc.Placement.Static && v.Slots.owns(t.Desc.Slot(id))
}
