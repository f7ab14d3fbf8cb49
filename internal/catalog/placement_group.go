package catalog

import (
	"cmp"
	"crypto/sha256"
	"encoding/base64"
	"maps"
	"slices"
	"strings"

	"github.com/ssmr/ssmr/internal/lib/persistent"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/datum"
)

// PlacementGroup specifies which rows of a table are stored together. Rows with equal values in the leading primary
// key columns form one placement group. Tables with the same group name share their placement groups. Each
// placement group has one directory entry and one location version, and moves as a unit.
type PlacementGroup struct {
	// ID takes the place of the table ID in the object IDs of placement groups (see Table.DirectoryID). It is
	// allocated from the OID counter, so it never equals a table's ID. It is 0 if each row is placed individually.
	ID      object.TableID `json:"id,omitempty"`
	Name    string         `json:"name,omitempty"`
	Columns int            `json:"columns,omitempty"` // number of leading primary key columns
}

// KeyDigest stands for the key of a placement group in the catalog. Every node stores the catalog, so it must not contain keys.
type KeyDigest string

// DigestOf returns the digest of a result of Table.DirectoryID. It ignores the PlacementGroup.ID, which a restore changes.
func DigestOf(group object.ID) KeyDigest {
	sum := sha256.Sum256([]byte(group.Key()))
	return KeyDigest(base64.RawURLEncoding.EncodeToString(sum[:12]))
}

// The table options that define placement groups. They are not passed to the table's placement policy.
const (
	GroupOption     = "placement.group"      // comma-separated column names
	GroupNameOption = "placement.group_name" // tables with the same name share placement groups
)

// Grouped reports whether the table's rows are stored in placement groups.
func (t *Table) Grouped() bool { return t.Placement.Group.ID != 0 }

// DefaultGroup returns the values of the placement group that holds the rows without a parent.
func (t *Table) DefaultGroup() []datum.Datum {
	return slices.Repeat([]datum.Datum{datum.Null}, t.Placement.Group.Columns)
}

// DirectoryID returns the ID under which the directory records the location of a row. That is the ID of the row's
// placement group if the table has groups, and otherwise the row's own ID. A group's ID consists of
// PlacementGroup.ID and the leading key columns. The argument may be any ID whose key starts with those columns,
// including a group's ID.
func (t *Table) DirectoryID(id object.ID) object.ID {
	if !t.Grouped() {
		return id
	}
	start := t.GroupPrefix(id)
	if start == "" {
		return id
	}
	return object.NewID(t.Placement.Group.ID, []byte(start.Key()))
}

// GroupPrefix returns the prefix of id that all rows of its placement group share in this table. It returns "" if
// id does not contain all of the group's columns.
func (t *Table) GroupPrefix(id object.ID) object.ID {
	var buf [8]int
	ends := t.keyEnds(buf[:0], []byte(id.Key()), t.Placement.Group.Columns)
	if ends == nil {
		return ""
	}
	return id[:len(id)-len(id.Key())+ends[len(ends)-1]]
}

// PlacementOptions returns the table's placement options as the user specified them: the options of the placement
// policy and those that define placement groups. A following table has only FollowOption.
func (t *Table) PlacementOptions() map[string]string {
	if key := t.FollowOptionValue(); key != "" {
		return map[string]string{FollowOption: key}
	}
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

// describeGroups returns the synthetic table descriptor for a PlacementGroup.ID, or nil if no table has that ID.
//
// The tables that share a PlacementGroup.ID are called its member tables. The synthetic descriptor is a copy of the
// descriptor of the first member table (see GroupTables), with three changes. Its ID is the PlacementGroup.ID. Its
// Rules combine the rules of all member tables. It is fenced if any member table is fenced, and then has a Holder only
// if every fenced member table has one.
func (o *Objects) describeGroups(id object.TableID) *Table {
	members := o.eachTableWith(term{kind: inPlacementGroups, oid: object.OID(id)})
	var first *Table
	for t := range members {
		if first == nil || compareMembers(t, first) < 0 {
			first = t
		}
	}
	if first == nil {
		return nil
	}
	var different []*Table // usually none, even among the thousands of tables of a schema group
	for t := range members {
		if t != first && (t.Fenced || !t.Rules.mergesLike(&first.Rules)) {
			different = append(different, t)
		}
	}
	slices.SortFunc(different, compareMembers)
	g := *first
	g.ID = id
	for _, t := range different {
		if t.Fenced && (!g.Fenced || !g.BlocksAssignments()) {
			g.Fenced, g.Holder, g.Compatible = t.Fenced, t.Holder, t.Compatible
		}
		g.Rules.merge(&t.Rules)
	}
	return &g
}

// DeriveGroups sets Groups and GroupedEntries. It reuses the unchanged descriptors of another snapshot, which may be empty.
func (s *Snapshot) DeriveGroups(old *Snapshot) {
	s.Groups, s.GroupedEntries = s.UpdateGroups(old.GroupedTables, old.Groups, old.GroupedEntries)
}

// UpdateGroups returns Snapshot.Groups and Snapshot.GroupedEntries for o, given their values for the grouped tables before. It
// derives only the descriptors that have changed, because schema groups may have thousands of tables.
func (o *Objects) UpdateGroups(before, groups, entries TableMap) (newGroups, newEntries TableMap) {
	changed := make(map[object.TableID]bool)
	var added []*Table
	for old, t := range persistent.Diff(before, o.GroupedTables) {
		if old != nil {
			changed[old.Placement.Group.ID] = true
			for i := range old.Indexes {
				entries.Delete(old.Indexes[i].Entries)
			}
		}
		if t != nil {
			changed[t.Placement.Group.ID] = true
			added = append(added, t.EntryTablesInGroups()...)
		}
	}
	for _, e := range added {
		entries.Set(e.ID, e)
	}
	for id := range changed {
		if g := o.describeGroups(id); g != nil {
			groups.Set(id, g)
		} else {
			groups.Delete(id)
		}
	}
	return groups, entries
}

// mergesLike reports whether two sets of rules are equal in all that merge considers.
func (r *PlacementRules) mergesLike(other *PlacementRules) bool {
	return r.RegionKey == other.RegionKey && r.Budget == other.Budget && maps.Equal(r.Require, other.Require)
}

// merge tightens r so that it also enforces the other set of rules. If the two sets require different values for the
// same label, the merged rules require a value that no partition has.
func (r *PlacementRules) merge(other *PlacementRules) {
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
	r.RegionKey = cmp.Or(r.RegionKey, other.RegionKey)
	lower := func(a, b int64) int64 { return cmp.Or(min(a, b), a, b) } // 0 means unlimited
	a, b := r.Budget, other.Budget
	r.Budget = MoveBudget{Moves: lower(a.Moves, b.Moves), Bytes: lower(a.Bytes, b.Bytes), Cooldown: max(a.Cooldown, b.Cooldown)}
}

// Allows is like Cluster.Allows, but checks the rules of t and of all tables that share its placement
// groups. t may contain uncommitted changes that are not in s.
func (s *Snapshot) Allows(t *Table, id object.ID, p *Partition) (why string, ok bool) {
	why, ok = s.Cluster.Allows(t, id, p)
	if g := s.Groups.Get(t.Placement.Group.ID); ok && g != nil {
		return s.Cluster.Allows(g, id, p)
	}
	return why, ok
}

// GroupTables returns the tables that have the given PlacementGroup.ID, sorted by ID. The tables that the placement policy
// cannot read come last: first those that lack its column, and then the following tables.
func (o *Objects) GroupTables(group object.TableID) []*Table {
	members := o.tablesWith(term{kind: inPlacementGroups, oid: object.OID(group)})
	slices.SortFunc(members, compareMembers)
	return members
}

func compareMembers(a, b *Table) int {
	rank := func(t *Table) int {
		switch {
		case t.Placement.Follow != 0:
			return 2
		case t.LacksColumnOf(&t.Placement):
			return 1
		}
		return 0
	}
	return cmp.Or(cmp.Compare(rank(a), rank(b)), cmp.Compare(a.ID, b.ID))
}

// TenantTable returns the table that has one row for each placement group, given all tables that share the groups. If there are
// several, it prefers the one that most tables refer to. It returns nil if there is none.
func TenantTable(members []*Table) (tenant *Table) {
	for _, t := range members {
		onePerGroup := !t.Follows() && len(t.PrimaryKey) == t.Placement.Group.Columns
		if onePerGroup && (tenant == nil || len(t.Referrers) > len(tenant.Referrers)) {
			tenant = t
		}
	}
	return tenant
}

// PolicyColumn returns the name of the column that the built-in policy list or range reads, or "" for other policies.
func (p *Placement) PolicyColumn() string {
	if p.IsPlugin || p.Policy != "list" && p.Policy != "range" {
		return ""
	}
	return p.Options[p.Policy+".column"]
}

// LacksColumnOf reports whether p has a PolicyColumn that t does not have. Only one of the tables that share placement
// groups needs that column.
func (t *Table) LacksColumnOf(p *Placement) bool {
	name := p.PolicyColumn()
	return name != "" && !slices.ContainsFunc(t.Columns, func(c Column) bool { return c.HasName(name) })
}

// TablesWithGroupName returns the tables of a schema that have the given PlacementGroup.Name, sorted by OID.
func (o *Objects) TablesWithGroupName(n QualifiedName) []*Table {
	return o.tablesWith(term{kind: hasGroupName, oid: n.Schema, name: n.Name})
}

// TablesByGroupName returns the GroupTables of the placement groups that have the given name in a schema. The last
// argument is the ID of a table to ignore. Following tables alone do not keep a name in use.
//
// In release 0.2.0 and earlier, concurrent statements may have created tables with the same group name but different values of
// PlacementGroup.ID. The result then includes only the tables that have the same PlacementGroup.ID as the oldest
// one.
func (o *Objects) TablesByGroupName(schema object.OID, name string, except object.TableID) []*Table {
	var oldest *Table
	for _, t := range o.TablesWithGroupName(QualifiedName{Schema: schema, Name: name}) {
		if t.Placement.Follow == 0 && t.ID != except && (oldest == nil || t.ID < oldest.ID) {
			oldest = t
		}
	}
	if oldest == nil {
		return nil
	}
	return slices.DeleteFunc(o.GroupTables(oldest.Placement.Group.ID), func(t *Table) bool { return t.ID == except })
}

// PlacementDescriptor returns the descriptor that governs the placement of objects with the given table ID or
// PlacementGroup.ID. It returns nil if the ID is unknown.
func (s *Snapshot) PlacementDescriptor(id object.TableID) *Table {
	if t := s.Tables.Get(id); t != nil {
		return t
	}
	return cmp.Or(s.Groups.Get(id), s.GroupedEntries.Get(id))
}

// DirectoryID is like Table.DirectoryID, for an object of any table.
func (s *Snapshot) DirectoryID(id object.ID) object.ID {
	if s.Groups.Len() == 0 {
		return id
	}
	if t := s.Tables.Get(id.Table()); t != nil {
		return t.DirectoryID(id)
	}
	if t := s.GroupedEntries.Get(id.Table()); t != nil {
		return t.DirectoryID(id)
	}
	return id
}
