package schema

import (
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/partitions/state/stored"
)

// updateMembers moves a table to the Members of its new descriptor. Either version may be nil. A schema group may have thousands of
// tables, so the list is not copied for a new version of a member, or if members are dropped in ascending order.
func (v *Schema) updateMembers(id object.TableID, old, next *Table) {
	from, to := placementGroupOf(old), placementGroupOf(next)
	if from == to {
		return
	}
	if from != 0 {
		members := v.Members.Get(from)
		switch at, _ := slices.BinarySearch(members, id); {
		case len(members) == 1:
			v.Members.Delete(from)
		case at == 0:
			v.Members.Set(from, members[1:])
		default:
			v.Members.Set(from, slices.Concat(members[:at], members[at+1:]))
		}
	}
	if to != 0 {
		members := v.Members.Get(to)
		at, _ := slices.BinarySearch(members, id)
		v.Members.Set(to, slices.Concat(members[:at], []object.TableID{id}, members[at:]))
	}
}

// placementGroupOf returns the key of t in Members, or 0 if t is nil or does not use placement groups.
func placementGroupOf(t *Table) object.TableID {
	if t == nil || !t.Desc.Grouped() {
		return 0
	}
	return t.Desc.Placement.Group.ID
}

// Knows reports whether the schema recognizes id. That is the case for the id of a current or dropped table, and for
// the id of a set of placement groups that a current table uses.
func (v *Schema) Knows(id object.TableID) bool {
	return v.Tables.Get(id) != nil || v.Dropped.Has(id) || v.Members.Get(id) != nil
}

// PlacementTable returns a table whose descriptor defines the placement of id, which may be an object id or a
// placement group id. It returns nil if there is none.
//
// After placement groups have stopped being static, the partition may still know a static member table that is
// uncommitted or being dropped. Such a table does not count.
func (v *Schema) PlacementTable(id object.ID) *Table {
	if t := v.Tables.Get(id.Table()); t != nil {
		return t
	}
	members := v.Members.Get(id.Table())
	if members == nil {
		return nil
	}
	dynamic := slices.IndexFunc(members, func(m object.TableID) bool { return !v.Tables.Get(m).Desc.Placement.Static })
	return v.Tables.Get(members[max(dynamic, 0)])
}

// OwnsPlacementGroup reports whether this partition owns a placement group. id is the id of the placement group or
// of one of its rows.
func (v *Schema) OwnsPlacementGroup(src MarkerSource, t *Table, id object.ID) (bool, error) {
	group := id
	if id.Table() == t.Desc.ID {
		group = t.Desc.DirectoryID(id)
	}
	m, found, err := src.Marker(group)
	if err != nil || found && !m.Expired(v.Floor) {
		return m.Kind == stored.Vacant, err
	}
	return v.IsHome(t, id), nil
}

// PlacementGroupSpans returns the key spans of a placement group's rows, one per member table.
func (v *Schema) PlacementGroupSpans(group object.ID) []command.Span {
	var spans []command.Span
	for _, t := range v.Members.Get(group.Table()) {
		spans = append(spans, command.GroupSpan(t, group))
	}
	return spans
}

// DepartCoversAllTables reports whether a Depart of placement groups lists every span that may contain their rows.
// A table may have joined the placement groups since the command was sent.
func (v *Schema) DepartCoversAllTables(b *command.Depart) bool {
	named := make(map[command.Span]bool, len(b.Spans))
	for _, s := range b.Spans {
		named[s] = true
	}
	for _, id := range b.Objects {
		for _, s := range v.PlacementGroupSpans(id) {
			if !named[s] {
				return false
			}
		}
	}
	return true
}

// PlacementGroupRange finds the placement groups that span s of table t touches. It returns a span of another table,
// identified by the parameter other, that covers those placement groups in full. The parameter may also be the id of
// the set of placement groups, in which case the result is a span of the directory.
func PlacementGroupRange(t *catalog.Table, s command.Span, other object.TableID) command.Span {
	edge := func(id object.ID) (key []byte, whole bool) {
		if group := t.DirectoryID(id); group.Table() == t.Placement.Group.ID {
			return []byte(group.Key()), true
		}
		return []byte(id.Key()), false
	}
	start, _ := edge(s.Start)
	out := command.Span{Start: object.NewID(other, start), End: object.NewID(other+1, nil)}
	if s.End.Table() == t.ID {
		end, whole := edge(s.End)
		if out.End = object.NewID(other, end); whole {
			out.End = object.ID(datum.PrefixEnd([]byte(out.End)))
		}
	}
	return out
}
