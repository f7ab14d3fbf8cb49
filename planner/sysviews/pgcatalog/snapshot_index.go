package pgcatalog

import (
	"cmp"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/datum"
)

// SnapshotIndex looks up the objects of a catalog snapshot by OID and by name. It is safe for concurrent use.
//
// Creating it costs nothing, because a migration may query each of its snapshots only once. Tables and definitions are
// found in the snapshot itself. Indexes and constraints are found through an ownerIndex, which the snapshots of a
// database share. Lists are built when a query first needs them.
type SnapshotIndex struct {
	*catalog.Snapshot
	owners *ownerIndexes

	schemas     func() []catalog.Schema // sorted by name
	bySchema    sync.Map                // caches classesIn
	classes     func() []*classRow      // all relations, in OID order
	definitions func() map[catalog.ObjectClass][]*catalog.Definition

	// partsIndexed and dependentsIndexed are true once the fields of owners cover this snapshot.
	partsIndexed, dependentsIndexed atomic.Bool

	serverOnce sync.Once
	server     []dependency // see serverDependencies
}

// NewSnapshotIndex returns an index that shares nothing with those of other snapshots.
func NewSnapshotIndex(s *catalog.Snapshot) *SnapshotIndex {
	return newSnapshotIndex(s, &ownerIndexes{})
}

func newSnapshotIndex(s *catalog.Snapshot, owners *ownerIndexes) *SnapshotIndex {
	x := &SnapshotIndex{Snapshot: s, owners: owners}
	x.schemas = sync.OnceValue(s.Schemas.Sorted)
	x.classes, x.definitions = sync.OnceValue(x.listClasses), sync.OnceValue(x.groupDefinitions)
	return x
}

// SnapshotIndexCache keeps the SnapshotIndex that was last requested for each database. The zero value is ready to use.
type SnapshotIndexCache struct {
	mu     sync.Mutex
	latest map[object.OID]*SnapshotIndex
}

// maxCachedDatabases bounds a SnapshotIndexCache, which does not learn of dropped databases.
const maxCachedDatabases = 32

// Of returns the index for a snapshot.
func (c *SnapshotIndexCache) Of(s *catalog.Snapshot) *SnapshotIndex {
	c.mu.Lock()
	defer c.mu.Unlock()
	x := c.latest[s.Database]
	switch {
	case x != nil && x.Snapshot == s:
		return x
	case x != nil && !x.owners.mostlyObsolete(s):
		x = newSnapshotIndex(s, x.owners)
	default:
		if c.latest == nil || len(c.latest) >= maxCachedDatabases {
			c.latest = make(map[object.OID]*SnapshotIndex)
		}
		x = NewSnapshotIndex(s)
	}
	c.latest[s.Database] = x
	return x
}

// table returns the table or view of the current database with the given OID, or nil if there is none.
func (x *SnapshotIndex) table(oid object.OID) *catalog.Table {
	if t := x.TableByOID(oid); t != nil && x.SchemaByID(t.Schema) != nil {
		return t
	}
	return nil
}

// definition returns the definition of the current database with the given OID, or nil if there is none.
func (x *SnapshotIndex) definition(oid object.OID) *catalog.Definition {
	if d := x.Definitions.Get(oid); d != nil && x.SchemaByID(d.Schema) != nil {
		return d
	}
	return nil
}

// classesIn returns the relations of a schema, in OID order. The caller must not change the list.
func (x *SnapshotIndex) classesIn(schema object.OID) (list []*classRow) {
	if known, ok := x.bySchema.Load(schema); ok {
		return known.([]*classRow)
	}
	for _, r := range relations().all {
		if r.class.schema == schema {
			list = append(list, &r.class)
		}
	}
	for _, t := range x.TablesIn(schema) {
		list = append(append(list, classOfTable(t)), indexesOf(t)...)
	}
	for _, d := range x.DefinitionsIn(schema) {
		if c := classOfDefinition(d); c != nil {
			list = append(list, c)
		}
	}
	list = sortClasses(list)
	x.bySchema.Store(schema, list)
	return list
}

func (x *SnapshotIndex) listClasses() (list []*classRow) {
	for _, schema := range x.schemas() {
		list = append(list, x.classesIn(schema.ID)...)
	}
	return sortClasses(list)
}

// sortClasses sorts list by OID and removes duplicates.
func sortClasses(list []*classRow) []*classRow {
	slices.SortFunc(list, func(a, b *classRow) int { return cmp.Compare(a.oid, b.oid) })
	return slices.CompactFunc(list, func(a, b *classRow) bool { return *a == *b })
}

// groupDefinitions leaves out the sequences, which are numerous and are listed as relations.
func (x *SnapshotIndex) groupDefinitions() map[catalog.ObjectClass][]*catalog.Definition {
	all := make(map[catalog.ObjectClass][]*catalog.Definition)
	for _, schema := range x.schemas() {
		for _, d := range x.DefinitionsIn(schema.ID) {
			if d.Sequence == nil {
				all[d.Class] = append(all[d.Class], d)
			}
		}
	}
	for _, d := range x.ExtensionTypes() {
		all[d.Class] = append(all[d.Class], d)
	}
	for _, list := range all {
		slices.SortFunc(list, func(a, b *catalog.Definition) int { return cmp.Compare(a.OID, b.OID) })
	}
	return all
}

// definitionsOf returns the definitions of one class in the schemas of the current database, in OID order.
func (x *SnapshotIndex) definitionsOf(class catalog.ObjectClass) []*catalog.Definition {
	return slices.Clone(x.definitions()[class])
}

func classOfTable(t *catalog.Table) *classRow {
	c := &classRow{oid: uint32(t.OID), schema: t.Schema, name: t.Name, kind: tableKind, table: t}
	if t.View != nil {
		if c.kind = viewKind; t.View.Materialized {
			c.kind = matviewKind
		}
	}
	return c
}

// classOfDefinition returns the pg_class row of a sequence or a composite type. It returns nil for other definitions
// and for nil.
func classOfDefinition(d *catalog.Definition) *classRow {
	switch {
	case d == nil:
	case d.Composite != nil:
		return &classRow{oid: datum.CatalogNumber(uint32(d.OID)), schema: d.Schema, name: d.Name, kind: compositeKind, definition: d}
	case d.Sequence != nil:
		return &classRow{oid: uint32(d.OID), schema: d.Schema, name: d.Name, kind: sequenceKind, definition: d}
	}
	return nil
}

// indexesOf returns the pg_class rows of a table's indexes, starting with the primary key.
func indexesOf(t *catalog.Table) (list []*classRow) {
	if !t.HiddenKey() {
		list = append(list, &classRow{oid: partOID(t, keyIndex), schema: t.Schema, name: t.KeyName, kind: indexKind, table: t})
	}
	for i := range t.Indexes {
		x := &t.Indexes[i]
		if x.IsCompanion() {
			continue
		}
		list = append(list, &classRow{oid: uint32(x.OID), schema: t.Schema, name: x.Name, kind: indexKind, table: t, index: x})
	}
	return list
}

// class returns the relation with the given OID, or nil if there is none.
func (x *SnapshotIndex) class(oid uint32) *classRow {
	if r := relations().byOID[oid]; r != nil {
		return &r.class
	}
	if oid == 0 {
		return nil
	}
	if t := x.table(object.OID(oid)); t != nil {
		return classOfTable(t)
	}
	for _, id := range [...]uint32{oid, datum.CompositeOID(oid)} {
		if c := classOfDefinition(x.definition(object.OID(id))); c != nil && c.oid == oid {
			return c
		}
	}
	return x.indexWith(partKey{oid: oid}, func(c *classRow) bool { return c.oid == oid })
}

// classNamed returns the relation with the given schema and name, or nil if there is none.
func (x *SnapshotIndex) classNamed(n catalog.QualifiedName) *classRow {
	if r := relations().byClassName[n]; r != nil {
		return &r.class
	}
	if t := x.TablesByName.Get(n); t != nil {
		return classOfTable(t)
	}
	for _, space := range [...]catalog.NameKind{catalog.RelationNames, catalog.TypeNames} {
		if c := classOfDefinition(x.Definition(catalog.QualifiedName{Schema: n.Schema, Name: n.Name, Space: space})); c != nil {
			return c
		}
	}
	if n.Schema == catalog.CatalogSchema { // it is on every search path, and has no indexes
		return nil
	}
	return x.indexWith(partKey{uint32(n.Schema), n.Name}, func(c *classRow) bool { return c.schema == n.Schema && c.name == n.Name })
}

// indexWith returns the index for which matches is true among those of the tables with a key, or nil.
func (x *SnapshotIndex) indexWith(key partKey, matches func(*classRow) bool) *classRow {
	for _, t := range x.tablesWith(key) {
		list := indexesOf(t)
		if i := slices.IndexFunc(list, matches); i >= 0 {
			return list[i]
		}
	}
	return nil
}

// tableOfPart returns the table that a part OID belongs to, or nil if there is none.
func (x *SnapshotIndex) tableOfPart(oid uint32) *catalog.Table {
	if oid>>30 != 1 {
		return nil
	}
	return x.firstTableWith(oid &^ (1<<partBits - 1))
}

// tableOfConstraint returns the table that has the given constraint, or nil if there is none.
func (x *SnapshotIndex) tableOfConstraint(oid uint32) *catalog.Table {
	t := x.tableOfObject(oid)
	if t != nil {
		for id := range constraintsOf(x.Snapshot, t) {
			if id == oid {
				return t
			}
		}
	}
	return nil
}

// tableOfObject returns the table that has, or once had, an index, a constraint or another part with the given OID.
// It returns nil if there is none.
func (x *SnapshotIndex) tableOfObject(oid uint32) *catalog.Table {
	if t := x.tableOfPart(oid); t != nil {
		return t
	}
	return x.firstTableWith(oid)
}

func (x *SnapshotIndex) firstTableWith(part uint32) *catalog.Table {
	if list := x.tablesWith(partKey{oid: part}); len(list) > 0 {
		return list[0]
	}
	return nil
}
