package oracle

import (
	"cmp"
	"maps"
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/pgerror"
)

// The directory has entries for groups as it has for objects; their ids have the group's number
// in the place of a table's. Such a number stands for the first table that has the groups
// (state.placed): its policy is that of the groups, and the rules of all these tables hold for them.

// inGroup reports whether an id is that of an object which lives where its group does: it has no location
// of its own, whatever a node believes.
func (s *state) inGroup(id object.ID) bool {
	t := s.tables[id.Table()]
	return t != nil && t.Grouped()
}

// regroup has the groups derived anew after a table with groups has changed: when somebody asks, or the
// command ends, which may change thousands of tables.
func (t *tx) regroup(d *catalog.Table) {
	t.regrouped = t.regrouped || d.Grouped()
}

// deriveGroups is for who has the state for himself. Between commands there is nothing to do.
func (s *state) deriveGroups() {
	if s.regrouped {
		s.groups, s.regrouped = catalog.GroupsOf(s.tables), false
	}
}

// joinGroup gives a new table the number of its groups: that of tables in its schema that name
// them alike. Where there are none it is 0, and is drawn with the table's own.
//
// The planner has checked the privileges on the groups whose number d arrives with. If the name means other groups by now,
// the table joins them only if all their tables have the same owner as d. Otherwise the statement is planned again.
func (t *tx) joinGroup(d *catalog.Table, owner object.RoleID) *pgerror.Error {
	g := &d.Placement.Group
	checked := g.ID
	if g.ID = 0; g.Columns == 0 {
		return nil
	}
	members := catalog.GroupNamed(t.tables, d.Schema, g.Name, 0)
	if members == nil {
		return nil
	}
	other := members[0]
	if other.Placement.Group.ID != checked && slices.ContainsFunc(members, func(m *catalog.Table) bool { return t.ownerOf(m.OID) != owner }) {
		return pgerror.New(pgerror.SerializationFailure, "placement groups \"%s\" were created by a concurrent statement", g.Name)
	}
	if !placedAlike(d, other) {
		return pgerror.New(pgerror.InvalidParameterValue, "table \"%s\" cannot share the groups \"%s\" with table \"%s\"", d.Name, g.Name, other.Name).
			WithHint("Tables that share groups have the same placement with the same options, and as many columns of the same types in option \"placement.group\".")
	}
	g.ID = other.Placement.Group.ID
	return nil
}

// staysAlike refuses another placement for one of the tables that share groups.
func (t *tx) staysAlike(base, next *catalog.Table) *pgerror.Error {
	p, q := &base.Placement, &next.Placement
	if !base.Grouped() || p.Policy == q.Policy && p.Program == q.Program && maps.Equal(p.Options, q.Options) {
		return nil
	}
	for _, other := range t.tables {
		if other.ID != base.ID && other.Placement.Group.ID == base.Placement.Group.ID {
			return pgerror.NotSupported("a change of the placement of a table that shares its groups with others")
		}
	}
	return nil
}

// placedAlike reports whether two tables can share groups.
func placedAlike(a, b *catalog.Table) bool {
	p, q := &a.Placement, &b.Placement
	n := p.Group.Columns
	return n == q.Group.Columns && p.Policy == q.Policy && p.Program == q.Program && p.Static == q.Static && maps.Equal(p.Options, q.Options) &&
		maps.Equal(a.Rules.Require, b.Rules.Require) && slices.Equal(a.KeyTypes()[:n], b.KeyTypes()[:n])
}

// groupsGone stands for the groups that no table has any more, after these were removed.
func (t *tx) groupsGone(removed []*catalog.Table) []*catalog.Table {
	var gone []*catalog.Table
	known := make(map[object.TableID]bool)
	for _, old := range removed {
		if id := old.Placement.Group.ID; old.Grouped() && !known[id] {
			known[id] = true
			if t.placed(id) == nil {
				gone = append(gone, groupsAlone(old))
			}
		}
	}
	return gone
}

// groupsAlone stands for the groups of a table that was the last to have them, among dropped
// tables: their entries and markers go as those of objects do.
func groupsAlone(last *catalog.Table) *catalog.Table {
	d := *last
	d.ID, d.OID, d.Placement.Group = last.Placement.Group.ID, 0, catalog.Group{}
	return &d
}

// members lists the tables that have objects in the groups of a number, those of index entries among them; ascending by id. An index
// that is being dropped counts for as long as that can be taken back.
func (s *state) members(group object.TableID) []*catalog.Table {
	list := catalog.Members(s.tables, group)
	for _, t := range list {
		list = append(list, t.EntryTablesInGroups()...)
	}
	for _, j := range s.jobs {
		if j.Kind == jobAlter && j.Phase < phaseInstall && j.Base.Placement.Group.ID == group {
			list = append(list, j.Base.EntryTablesInGroups()...)
		}
	}
	slices.SortFunc(list, func(a, b *catalog.Table) int { return cmp.Compare(a.ID, b.ID) })
	return slices.CompactFunc(list, func(a, b *catalog.Table) bool { return a.ID == b.ID })
}

// tablesOf lists the table of a number, or the members of its groups.
func (m *Machine) tablesOf(id object.TableID) []*catalog.Table {
	m.mu.RLock()
	defer m.mu.RUnlock()
	if t := m.st.tables[id]; t != nil {
		return []*catalog.Table{t}
	}
	return m.st.members(id)
}

// isGroup reports whether a number stands for groups, and not for a table.
func (m *Machine) isGroup(id object.TableID) bool {
	m.mu.RLock()
	defer m.mu.RUnlock()
	return m.st.tables[id] == nil && m.st.groups[id] != nil
}

// groupSpans are where the rows are of the groups that a batch moves; none where it moves objects.
func (m *Machine) groupSpans(b *batch) []command.Span {
	m.mu.RLock()
	defer m.mu.RUnlock()
	if m.st.tables[b.table] != nil {
		return nil
	}
	var spans []command.Span
	for _, t := range m.st.members(b.table) {
		for _, id := range b.ids {
			spans = append(spans, command.GroupSpan(t.ID, id))
		}
	}
	return spans
}
