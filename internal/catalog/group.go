package catalog

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"github.com/ssmr/ssmr/internal/object"
)

// Group says which rows of a table live together: those with equal values in the first columns
// of the primary key. Tables that share a group's name share its groups. A group has one entry
// in the directory, one location version, and moves as a whole.
type Group struct {
	// ID stands in the place of a table in the ids of groups (Table.DirectoryID). It is drawn
	// with the oids, so no table has it. 0: rows have locations of their own.
	ID      object.TableID `json:"id,omitempty"`
	Name    string         `json:"name,omitempty"`
	Columns int            `json:"columns,omitempty"` // of the primary key, from the first
}

// The options of a table that put its rows into groups. They are not its policy's.
const (
	GroupOption     = "placement.group"      // columns, separated by commas
	GroupNameOption = "placement.group_name" // tables with the same one share groups
)

// Grouped reports whether the rows of the table live in groups.
func (t *Table) Grouped() bool { return t.Placement.Group.ID != 0 }

// DirectoryID is the id by which the directory knows where an object of the table lives: its
// own, or that of its group. The group's has Group.ID, and the first columns of the key. It takes
// every id that begins with these, also one of a group.
func (t *Table) DirectoryID(id object.ID) object.ID {
	if !t.Grouped() {
		return id
	}
	start := t.GroupStart(id)
	if start == "" {
		return id
	}
	return object.NewID(t.Placement.Group.ID, []byte(start.Key()))
}

// GroupStart is the beginning of an id that all rows of its group have in this table; empty where it has not all the group's columns.
func (t *Table) GroupStart(id object.ID) object.ID {
	var room [8]int
	ends := t.keyEnds(room[:0], []byte(id.Key()), t.Placement.Group.Columns)
	if ends == nil {
		return ""
	}
	return id[:len(id)-len(id.Key())+ends[len(ends)-1]]
}

// PlacementOptions are the options of the table's placement as they were given: the policy's own, and the
// group.
func (t *Table) PlacementOptions() map[string]string {
	g := &t.Placement.Group
	if g.Columns == 0 {
		return t.Placement.Options
	}
	names := make([]string, g.Columns)
	for i := range names {
		names[i] = t.Columns[t.PrimaryKey[i]].Name
	}
	options := map[string]string{GroupOption: strings.Join(names, ", "), GroupNameOption: g.Name}
	maps.Copy(options, t.Placement.Options)
	return options
}

// GroupsOf returns, by Group.ID, a descriptor for the ids of groups: that of the first table
// that has them, with the group's id. It is fenced while one of the tables is, and has a holder if all
// that are fenced have one. Its rules are those of all the tables together. nil: there are no groups.
func GroupsOf(tables map[object.TableID]*Table) map[object.TableID]*Table {
	var groups map[object.TableID]*Table
	var grouped []*Table
	for _, t := range tables {
		if t.Grouped() {
			grouped = append(grouped, t)
		}
	}
	slices.SortFunc(grouped, func(a, b *Table) int { return cmp.Compare(a.ID, b.ID) })
	for _, t := range grouped {
		if groups == nil {
			groups = make(map[object.TableID]*Table)
		}
		g := groups[t.Placement.Group.ID]
		if g == nil {
			described := *t
			described.ID = t.Placement.Group.ID
			groups[described.ID] = &described
			continue
		}
		if !g.Fenced || t.Fenced && !g.Holder.IsZero() {
			g.Fenced, g.Holder = t.Fenced, t.Holder
		}
		g.Rules.add(&t.Rules)
	}
	return groups
}

// GroupedEntriesOf returns the EntryTablesInGroups of all tables, by their ids; nil: there are none.
func GroupedEntriesOf(tables map[object.TableID]*Table) (all map[object.TableID]*Table) {
	for _, t := range tables {
		for _, e := range t.EntryTablesInGroups() {
			if all == nil {
				all = make(map[object.TableID]*Table)
			}
			all[e.ID] = e
		}
	}
	return all
}

// add has rules demand what others do, too. A label of which they require different values no partition has.
func (r *Rules) add(other *Rules) {
	if !maps.Equal(r.Require, other.Require) {
		both := make(map[string]string)
		maps.Copy(both, other.Require)
		for name, value := range r.Require {
			if second, found := both[name]; found && second != value {
				value += ", " + name + "=" + second
			}
			both[name] = value
		}
		r.Require = both
	}
	lower := func(a, b int64) int64 { return cmp.Or(min(a, b), a, b) } // 0 is no bound
	a, b := r.Budget, other.Budget
	r.Budget = Budget{Moves: lower(a.Moves, b.Moves), Bytes: lower(a.Bytes, b.Bytes), Cooldown: max(a.Cooldown, b.Cooldown)}
}

// Allows is Rules.Allows for a table, which a transaction may have changed, and for those that share its groups.
func (s *Snapshot) Allows(t *Table, p *Partition) (why string, ok bool) {
	why, ok = t.Rules.Allows(p.ID, &p.PartitionLimits)
	if g := s.Groups[t.Placement.Group.ID]; ok && g != nil {
		return g.Rules.Allows(p.ID, &p.PartitionLimits)
	}
	return why, ok
}

// Members lists the tables of a group, ascending by id.
func Members(tables map[object.TableID]*Table, group object.TableID) []*Table {
	var members []*Table
	for _, t := range tables {
		if t.Grouped() && t.Placement.Group.ID == group {
			members = append(members, t)
		}
	}
	slices.SortFunc(members, func(a, b *Table) int { return cmp.Compare(a.ID, b.ID) })
	return members
}

// GroupNamed lists the tables that have the placement groups which a name means in a schema, ascending by id. The table
// except is ignored. If concurrent transactions have given the name to different groups, those of the oldest table count.
func GroupNamed(tables map[object.TableID]*Table, schema object.OID, name string, except object.TableID) []*Table {
	var oldest *Table
	for _, t := range tables {
		if t.Grouped() && t.ID != except && t.Schema == schema && t.Placement.Group.Name == name && (oldest == nil || t.ID < oldest.ID) {
			oldest = t
		}
	}
	if oldest == nil {
		return nil
	}
	return slices.DeleteFunc(Members(tables, oldest.Placement.Group.ID), func(t *Table) bool { return t.ID == except })
}

// Placed returns the descriptor that says how ids of a table, or of a group, are placed; nil
// where there is neither.
func (s *Snapshot) Placed(id object.TableID) *Table {
	if t := s.Tables[id]; t != nil {
		return t
	}
	return cmp.Or(s.Groups[id], s.GroupedEntries[id])
}

// DirectoryID is that of Table, for ids of any table.
func (s *Snapshot) DirectoryID(id object.ID) object.ID {
	if s.Groups == nil {
		return id
	}
	if t := s.Tables[id.Table()]; t != nil {
		return t.DirectoryID(id)
	}
	if t := s.GroupedEntries[id.Table()]; t != nil {
		return t.DirectoryID(id)
	}
	return id
}
