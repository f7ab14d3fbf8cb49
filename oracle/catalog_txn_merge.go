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
		if old == nil || t.Grouped() || old != d.snapshot.Tables.Get(t.ID) || !reflect.DeepEqual(unfenced(old, t), unfenced(t, t)) {
			return false
		}
		held = append(held, unfenced(t, t))
		others.PutTableVersion(old)
	}
	delta := state.DiffCatalogs(d.published, &others)
	if !delta.IsEmpty() && !scopeOf(d.published, d.snapshot).isUnaffectedBy(scopeOf(d.published, &others)) {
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
	d.published, d.snapshot = public, next
	d.merged = d.merged || !delta.IsEmpty()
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
	global     bool                // it includes an object outside all schemas, such as a role
	schemaList bool                // it includes a schema's descriptor
	schemas    map[object.OID]bool // of the changed objects
	// databases has the databases of those schemas. The value is true if a permanent object that existed was changed or dropped.
	databases map[object.OID]bool
	drops     bool // an object was dropped, or a definition was replaced
}

func scopeOf(before, after *catalog.Snapshot) *changeScope {
	d := state.DiffCatalogs(before, after)
	c := &changeScope{
		global:     d.Slots != nil || d.Cluster != nil || d.Policies != nil || d.Roles != nil || d.Settings != nil,
		schemaList: d.Schemas != nil, schemas: make(map[object.OID]bool), databases: make(map[object.OID]bool),
		drops: len(d.Removed)+len(d.RemovedDefinitions)+len(d.RemovedEntries) > 0,
	}
	for _, side := range [][2]*catalog.Snapshot{{before, after}, {after, before}} {
		snap := side[0]
		for id := range schemasThatDiffer(snap, side[1]) {
			s := snap.SchemaByID(id)
			if s == nil || id == catalog.CatalogSchema {
				c.global = true
				continue
			}
			c.schemas[id] = true
			c.databases[s.Database] = c.databases[s.Database] || snap == before && !snap.TemporarySchema(id)
		}
	}
	for _, x := range d.Definitions {
		c.drops = c.drops || before.Definitions.Get(x.OID) != nil
	}
	return c
}

// schemasThatDiffer returns the schemas of the objects of snap that are absent or different in other. 0 stands for no schema.
func schemasThatDiffer(snap, other *catalog.Snapshot) map[object.OID]bool {
	ids := make(map[object.OID]bool)
	for t := range persistent.Diff(snap.Tables, other.Tables) {
		if t != nil {
			ids[t.Schema] = true
		}
	}
	for x := range persistent.Diff(snap.Definitions, other.Definitions) {
		if x != nil {
			ids[x.Schema] = true
		}
	}
	for e := range persistent.Diff(snap.Entries, other.Entries) {
		if e != nil {
			ids[snap.SchemaOf(e)] = true
		}
	}
	if !slices.Equal(snap.Schemas, other.Schemas) {
		same := make(map[catalog.Schema]bool, len(other.Schemas))
		for _, s := range other.Schemas {
			same[s] = true
		}
		for _, s := range snap.Schemas {
			if !same[s] {
				ids[s.ID] = true
			}
		}
	}
	return ids
}

// isUnaffectedBy reports whether the committed changes of others can neither replace an object that c uses, nor use one that c drops.
func (c *changeScope) isUnaffectedBy(others *changeScope) bool {
	if c.global || others.global || c.schemaList && others.schemaList {
		return false
	}
	for id := range others.schemas {
		if c.schemas[id] {
			return false
		}
	}
	for database, replaces := range others.databases {
		if _, shared := c.databases[database]; shared && (replaces || c.drops) {
			return false
		}
	}
	return true
}

// conflictsWithEnumRename reports whether a table or domain could be left with an enum label that no longer exists. Renaming a
// label rewrites only the tables and domains that the renaming transaction can see. next is public with the steps applied.
func (d *CatalogTxn) conflictsWithEnumRename(public, next *catalog.Snapshot) bool {
	return d.mayUseRenamedLabel(d.published, public, public, next) || d.mayUseRenamedLabel(public, next, d.published, public)
}

// mayUseRenamedLabel reports whether the changes from before to after may use a label that differs between original and renamed.
func (d *CatalogTxn) mayUseRenamedLabel(original, renamed, before, after *catalog.Snapshot) bool {
	if !renamed.Relabelled(original) {
		return false
	}
	databaseOf := after.ForDatabase(0).DatabaseOf
	users, databases := make(map[object.OID]bool), make(map[object.OID]bool)
	for old := range persistent.Diff(original.Definitions, renamed.Definitions) {
		if old != nil && old.Enum != nil {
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
