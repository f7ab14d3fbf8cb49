package oracle

import (
	"cmp"
	"reflect"
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/lib/persistent"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/oracle/state"
)

// merge moves the transaction to a newer published catalog without replaying its steps, and reports whether it could. That
// requires that each difference is a table that the transaction has just claimed, or an unrelated change. Without this, a long
// migration would replay all of its steps for each statement.
func (d *CatalogTxn) merge(public *catalog.Snapshot) bool {
	if d.published == nil || d.failed != nil {
		return false
	}
	others := *public // without the new claims
	var held []*catalog.Table
	for old, t := range persistent.Diff(d.published.Tables, public.Tables) {
		if t == nil || t.Holder != d.id {
			if old != nil && d.ownTables[old.ID] != nil {
				return false
			}
			continue
		}
		if old == nil || old != d.snapshot.Tables.Get(t.ID) || !reflect.DeepEqual(unfenced(old, t), unfenced(t, t)) {
			return false
		}
		held = append(held, unfenced(t, t))
		others.PutTableVersion(old)
	}
	delta := state.DiffCatalogs(d.published, &others)
	if !delta.IsEmpty() && areRelated(scopeOf(d.published, d.snapshot), scopeOf(d.published, &others)) {
		return false
	}
	next, err := delta.Apply(d.snapshot)
	if err != nil {
		return false
	}
	for _, t := range held {
		next.PutTableVersion(t)
		d.ownTables[t.ID] = t
	}
	grouped := slices.ContainsFunc(held, (*catalog.Table).Grouped)
	if grouped {
		next.DeriveGroups(d.snapshot)
	}
	d.published, d.snapshot = public, next
	d.merged = d.merged || !delta.IsEmpty() || grouped
	return true
}

// replayed is like current, but the result does not rest on a merge with other transactions' changes. A commit therefore always
// follows the oracle's rules, including its cluster-wide limits.
func (d *CatalogTxn) replayed() (*catalog.Snapshot, error) {
	if _, err := d.current(); err == nil && d.merged {
		d.rebase(d.published)
	}
	return d.snapshot, d.failed
}

// changeScope summarizes the difference between two catalogs.
type changeScope struct {
	after       *catalog.Snapshot
	global      bool // it includes an object outside the users' schemas, such as a role
	schemaList  bool // its delta has the complete list of schemas
	schemaNames map[catalog.QualifiedName]bool
	names       map[catalog.QualifiedName]bool
	// changed has the changed objects. A schema also stands for its placement groups, and a database for the definitions whose users
	// are not all recorded, such as enums and extensions.
	changed map[object.OID]bool
	// needed has the schemas, the databases and the parent tables of the changed objects.
	needed map[object.OID]bool
}

func scopeOf(before, after *catalog.Snapshot) *changeScope {
	d := state.DiffCatalogs(before, after)
	c := &changeScope{
		after: after, schemaList: d.Schemas != nil,
		global:      d.Slots != nil || d.Cluster != nil || d.Policies != nil || d.Roles != nil || d.Settings != nil,
		schemaNames: make(map[catalog.QualifiedName]bool),
		names:       make(map[catalog.QualifiedName]bool), changed: make(map[object.OID]bool), needed: make(map[object.OID]bool),
	}
	c.addDifferences(before, after)
	c.addDifferences(after, before)
	for old := range persistent.Diff(before.Definitions, after.Definitions) {
		if old != nil && old.Sequence == nil && !c.global {
			c.changed[catalog.DatabaseOrInitial(before.SchemaByID(old.Schema).Database)] = true
		}
	}
	return c
}

// addDifferences adds the objects of snap that are absent or different in other.
func (c *changeScope) addDifferences(snap, other *catalog.Snapshot) {
	for t := range persistent.Diff(snap.Tables, other.Tables) {
		if t == nil {
			continue
		}
		c.addObject(snap, t.OID, t.Schema)
		c.names[t.FullName()] = true
		for i := range t.ForeignKeys {
			c.needed[t.ForeignKeys[i].Parent] = true
		}
		if t.Grouped() {
			c.changed[t.Schema] = true
		}
	}
	for x := range persistent.Diff(snap.Definitions, other.Definitions) {
		if x != nil {
			c.addObject(snap, x.OID, x.Schema)
			c.names[x.FullName()] = true
		}
	}
	for e := range persistent.Diff(snap.Entries, other.Entries) {
		if e != nil && !c.changed[e.OID] {
			c.addObject(snap, e.OID, snap.SchemaOf(e))
		}
	}
	schemas, _ := catalog.DiffSchemas(other.Schemas, snap.Schemas)
	for _, s := range schemas {
		c.addObject(snap, s.ID, s.ID)
		c.schemaNames[s.FullName()] = true
	}
}

func (c *changeScope) addObject(snap *catalog.Snapshot, id, schema object.OID) {
	c.changed[id] = true
	if schema != 0 && c.needed[schema] {
		return
	}
	if s := snap.SchemaByID(schema); s == nil || schema == catalog.CatalogSchema {
		c.global = true
	} else {
		c.needed[schema] = true
		c.needed[catalog.DatabaseOrInitial(s.Database)] = true
	}
}

// areRelated reports whether the combination of two changes of the same catalog may be inconsistent.
func areRelated(a, b *changeScope) bool {
	for name := range b.names {
		if a.names[name] {
			return true
		}
	}
	for name := range b.schemaNames {
		if a.schemaNames[name] {
			return true
		}
	}
	return a.global || b.global || a.schemaList && b.schemaList || a.dependsOn(b) || b.dependsOn(a)
}

// dependsOn reports whether c changes or uses an object that other changes.
func (c *changeScope) dependsOn(other *changeScope) bool {
	for id := range other.changed {
		if c.changed[id] || c.needed[id] ||
			slices.ContainsFunc(c.after.TablesUsing(id), func(t *catalog.Table) bool { return c.changed[t.OID] }) ||
			slices.ContainsFunc(c.after.DefinitionsUsing(id), func(x *catalog.Definition) bool { return c.changed[x.OID] }) {
			return true
		}
	}
	return false
}

// conflictsWithTypeChange reports whether a table or domain could be left with a stored label that no longer exists, or with
// composite values that lack fields which it needs. A change of a type rewrites only what its transaction can see. next is public with the steps applied.
func (d *CatalogTxn) conflictsWithTypeChange(public, next *catalog.Snapshot) bool {
	return d.mayUseChangedValues(d.published, public, public, next) || d.mayUseChangedValues(public, next, d.published, public)
}

// mayUseChangedValues reports whether the changes from before to after may use a type whose stored values differ between original and renamed.
func (d *CatalogTxn) mayUseChangedValues(original, renamed, before, after *catalog.Snapshot) bool {
	if !renamed.StoredValuesChanged(original) {
		return false
	}
	databaseOf := after.ForDatabase(0).DatabaseOf
	users, databases := make(map[object.OID]bool), make(map[object.OID]bool)
	for old := range persistent.Diff(original.Definitions, renamed.Definitions) {
		if old != nil && (old.Enum != nil || old.Composite != nil) {
			databases[original.ForDatabase(0).DatabaseOf(old.Schema)] = true
			addUsers(users, after, old.OID)
		}
	}
	for old, t := range persistent.Diff(before.TablesByOID, after.TablesByOID) {
		if t == nil || t.Shadow || t.Holder == d.id || old != nil && old.Version == t.Version {
			continue
		}
		if users[t.OID] || databases[databaseOf(t.Schema)] && !sameQueries(cmp.Or(old, new(catalog.Table)), t) {
			return true
		}
	}
	for old, x := range persistent.Diff(before.Definitions, after.Definitions) {
		if x != nil && users[x.OID] && (old == nil || old.Version != x.Version) {
			return true
		}
	}
	return false
}

// addUsers adds an object to a set, with all tables and definitions that use it directly or indirectly.
func addUsers(users map[object.OID]bool, snap *catalog.Snapshot, id object.OID) {
	if users[id] {
		return
	}
	users[id] = true
	for _, t := range snap.TablesUsing(id) {
		addUsers(users, snap, t.OID)
	}
	for _, x := range snap.DefinitionsUsing(id) {
		addUsers(users, snap, x.OID)
	}
}

// sameQueries compares the parts of two descriptors that may have SQL text, which can use an enum label without naming its type.
func sameQueries(a, b *catalog.Table) bool {
	return reflect.DeepEqual(a.View, b.View) && reflect.DeepEqual(a.Security, b.Security) && reflect.DeepEqual(a.Triggers, b.Triggers)
}
