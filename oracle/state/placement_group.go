package state

import (
	"cmp"
	"maps"
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/format"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
)

// The directory has entries for placement groups just as it has for objects. The id of such an entry starts with a
// placement group id where an object's id has a table id. state.placementDescriptor resolves a placement group id to
// the first table that uses it. The groups follow that table's placement policy, and must satisfy the placement
// rules of all tables that share them.

// inGroup reports whether id identifies an object in a placement group. Such an object has no location of its own,
// even if a node with a stale catalog requests one.
func (s *state) inGroup(id object.ID) bool {
	t := s.Tables.Get(id.Table())
	return t != nil && t.Grouped()
}

// deriveGroups updates placementGroups if grouped tables have changed. It is called before a lookup and at the end of a
// command, because one command may change thousands of tables. An update requires exclusive access to the state. Readers may
// nevertheless call deriveGroups, because they run between commands, when the map is never stale.
func (s *state) deriveGroups() {
	if s.groupsSource != s.GroupedTables {
		s.placementGroups, s.groupedEntries = s.UpdateGroups(s.groupsSource, s.placementGroups, s.groupedEntries)
		s.groupsSource = s.GroupedTables
	}
}

// joinGroup gives the new table d the placement group id of the tables in its schema that use the same group name.
// If there are no such tables, it sets the id to 0 and the caller allocates a new one.
//
// When joinGroup is called, d holds the placement group id for which the planner checked privileges. If the group
// name now refers to a different id, that check no longer applies. The table then joins the groups only if all their
// tables have the same owner as d. If any has a different owner, joinGroup fails with 40001, and the statement is
// planned again.
func (t *applyContext) joinGroup(d *catalog.Table, owner object.RoleID) *pgerror.Error {
	g := &d.Placement.Group
	checked := g.ID
	if g.ID = 0; g.Columns == 0 {
		return nil
	}
	if d.Follows() {
		return t.joinParent(d)
	}
	members := t.TablesByGroupName(d.Schema, g.Name, 0)
	if members == nil {
		return nil
	}
	other := members[0]
	if other.Placement.Group.ID != checked && slices.ContainsFunc(members, func(m *catalog.Table) bool { return t.ownerOf(m.OID) != owner }) {
		return pgerror.New(pgerror.SerializationFailure, "placement groups \"%s\" were created by a concurrent statement", g.Name)
	}
	if !canShareGroups(d, other) {
		return pgerror.New(pgerror.InvalidParameterValue, "table \"%s\" cannot share placement groups \"%s\" with table \"%s\"", d.Name, g.Name, other.Name).
			WithHint("Tables that share placement groups must have the same placement and options, and the same number and types of columns in option \"placement.group\".")
	}
	g.ID = other.Placement.Group.ID
	return nil
}

// groupNameArriving reports whether an unpublished job moves a table with d's placement group name into d's schema.
func (s *state) groupNameArriving(d *catalog.Table) bool {
	name := d.Placement.Group.Name
	if name == "" || !s.cluster.Has(format.OrderedSchemaJobs) {
		return false
	}
	for _, j := range s.jobs {
		changesSchema := j.Kind == JobAlter && j.Phase < PhaseInstall && j.Table.Schema != j.Base.Schema
		if changesSchema && j.Table.Schema == d.Schema && j.Table.Placement.Group.Name == name {
			return true
		}
	}
	return false
}

// groupNameTaken returns an error if other placement groups have the name of d's in the schema that d is moving to. It reports
// busy if a job may still give them that name.
func (s *state) groupNameTaken(d *catalog.Table) (err *pgerror.Error, busy bool) {
	g := d.Placement.Group
	if g.Name == "" || d.Follows() || !s.cluster.Has(format.OrderedSchemaJobs) {
		return nil, false
	}
	if others := s.TablesByGroupName(d.Schema, g.Name, d.ID); len(others) > 0 && others[0].Placement.Group.ID != g.ID {
		return pgerror.New(pgerror.SerializationFailure, "placement groups \"%s\" were created by a concurrent statement", g.Name), false
	}
	return nil, s.groupNameArriving(d)
}

// joinSchemaGroup gives d the placement group id of the tables in its schema that have the same placement, or else a new one.
// It does nothing unless d is in a schema group. If d replaces a table that was in the group, pass that table, so that
// a schema with one table keeps its location.
func (t *applyContext) joinSchemaGroup(d, replaced *catalog.Table) {
	if !d.InSchemaGroup() {
		return
	}
	isMember := func(m *catalog.Table) bool { return m != nil && m.Placement.Schema == d.Placement.Schema }
	if m := cmp.Or(t.OldestStoredTable(d.Schema, isMember), replaced); isMember(m) {
		d.Placement.Group = m.Placement.Group
		return
	}
	d.Placement.Group.ID = object.TableID(t.newOID())
}

// joinParent gives the new following table d the placement group id of its parent table.
func (t *applyContext) joinParent(d *catalog.Table) *pgerror.Error {
	k := d.FollowedKey()
	if k != nil {
		if parent := t.TableByOID(k.Parent); parent != nil && parent.Grouped() && canShareGroups(d, parent) {
			d.Placement.Group = parent.Placement.Group
			return nil
		}
	}
	return pgerror.New(pgerror.SerializationFailure, "the table that \"%s\" follows was changed by another statement", d.Name)
}

// checkSharedPlacement rejects a change of placement policy for a table that shares its placement groups with other
// tables. Following tables are exempt, because they change in the same catalog transaction as their parents. So are all
// steps of a catalog transaction, in which the planner changes the tables one by one.
func (t *applyContext) checkSharedPlacement(base, next *catalog.Table) *pgerror.Error {
	p, q := &base.Placement, &next.Placement
	if t.store.b == nil || !base.Grouped() || base.Follows() || p.Policy == q.Policy && p.IsPlugin == q.IsPlugin && maps.Equal(p.Options, q.Options) {
		return nil
	}
	for _, other := range t.GroupTables(base.Placement.Group.ID) {
		if other.ID != base.ID && !other.Follows() {
			return pgerror.NotSupported("changing the placement of a table that shares its placement groups with other tables")
		}
	}
	return nil
}

// canShareGroups reports whether two tables have compatible placement and key types, so that they can share
// placement groups.
func canShareGroups(a, b *catalog.Table) bool {
	p, q := &a.Placement, &b.Placement
	n := p.Group.Columns
	return n == q.Group.Columns && p.Policy == q.Policy && p.IsPlugin == q.IsPlugin && p.Static == q.Static && maps.Equal(p.Options, q.Options) &&
		maps.Equal(a.Rules.Require, b.Rules.Require) && a.Rules.RegionKey == b.Rules.RegionKey && slices.Equal(a.KeyTypes()[:n], b.KeyTypes()[:n])
}

// orphanedGroups returns a groupDescriptor for each placement group id that no table uses after the given tables
// were removed.
func (t *applyContext) orphanedGroups(removed []*catalog.Table) []*catalog.Table {
	var gone []*catalog.Table
	known := make(map[object.TableID]bool)
	for _, old := range removed {
		if id := old.Placement.Group.ID; old.Grouped() && !known[id] {
			known[id] = true
			if t.placementDescriptor(id) == nil {
				gone = append(gone, groupDescriptor(old))
			}
		}
	}
	return gone
}

// groupDescriptor returns a pseudo table descriptor that stands for the placement groups of the given table. A
// caller adds the descriptor to a list of dropped tables in order to remove the groups' directory entries and move
// markers, in the same way as those of a dropped table's objects.
func groupDescriptor(last *catalog.Table) *catalog.Table {
	d := *last
	d.ID, d.OID, d.Placement.Group = last.Placement.Group.ID, 0, catalog.PlacementGroup{}
	return &d
}

// groupTables returns the tables that store objects in the given placement groups, including index entry tables,
// sorted by id. An index that is being dropped is included for as long as the drop can be rolled back.
func (s *state) groupTables(group object.TableID) []*catalog.Table {
	list := s.GroupTables(group)
	for _, t := range list {
		list = append(list, t.EntryTablesInGroups()...)
	}
	for _, j := range s.jobs {
		if j.Kind == JobAlter && j.Phase < PhaseInstall && j.Base.Placement.Group.ID == group {
			list = append(list, j.Base.EntryTablesInGroups()...)
		}
	}
	slices.SortFunc(list, func(a, b *catalog.Table) int { return cmp.Compare(a.ID, b.ID) })
	return slices.CompactFunc(list, func(a, b *catalog.Table) bool { return a.ID == b.ID })
}
