package catalog

import (
	"cmp"
	"iter"
	"maps"
	"slices"

	"github.com/ssmr/ssmr/internal/lib/persistent"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/datum"
)

// TableMap holds descriptors by their IDs.
type TableMap = persistent.Map[object.TableID, *Table]

// Objects holds the tables, definitions and entries of a catalog, with indexes over them. The zero value is empty.
//
// Assigning an Objects copies it in constant time, and changing the copy does not affect the original. Read the maps
// directly, but change them only through the methods, which maintain the indexes.
type Objects struct {
	Tables       TableMap
	TablesByName persistent.Map[QualifiedName, *Table]
	TablesByOID  persistent.Map[object.OID, *Table] // the OID is stable, unlike the ID
	// GroupedTables holds the tables that have placement groups, and FencedTables those that are fenced.
	GroupedTables TableMap
	FencedTables  TableMap
	Entries       persistent.Map[object.OID, *Entry] // see Snapshot.Entry
	// Definitions holds the sequences, types, routines, extensions and databases by OID. DefinitionOIDs maps their
	// names to these OIDs.
	Definitions    persistent.Map[object.OID, *Definition]
	DefinitionOIDs persistent.Map[QualifiedName, object.OID]

	tableIndex      termIndex[object.TableID]
	definitionIndex termIndex[object.OID]
	overloads       persistent.Map[QualifiedName, []*Definition] // in OID order
	renamedValues   persistent.Map[object.OID, []datum.Datum]    // see RenamedValues
	extendedFields  persistent.Map[object.OID, *datum.RowType]   // see ExtendedFields
}

// TableByOID returns the table with the given OID, or nil if there is none.
func (o *Objects) TableByOID(id object.OID) *Table { return o.TablesByOID.Get(id) }

// PutTable adds a table, replacing any table with the same ID or OID. It takes over the name from any other table, so
// that tables can swap their names one at a time.
func (o *Objects) PutTable(t *Table) {
	if old := o.TableByOID(t.OID); old != nil && old.ID != t.ID && t.OID != 0 {
		o.RemoveTable(old)
	}
	if old := o.Tables.Get(t.ID); old != nil && (old.FullName() != t.FullName() || old.OID != t.OID || old.Grouped() != t.Grouped()) {
		o.unlistTable(old)
	}
	o.tableIndex.set(t.ID, t.terms())
	o.PutTableVersion(t)
}

// PutTableVersion is a cheaper PutTable for a descriptor that differs from the current one only in Version, Fenced,
// Holder and Compatible.
func (o *Objects) PutTableVersion(t *Table) {
	o.Tables.Set(t.ID, t)
	o.TablesByName.Set(t.FullName(), t)
	o.TablesByOID.Set(t.OID, t)
	if t.Grouped() {
		o.GroupedTables.Set(t.ID, t)
	}
	if t.Fenced {
		o.FencedTables.Set(t.ID, t)
	} else {
		o.FencedTables.Delete(t.ID)
	}
}

// RemoveTable removes the table that has the ID of t, if there is one.
func (o *Objects) RemoveTable(t *Table) {
	if t = o.Tables.Get(t.ID); t == nil {
		return
	}
	o.unlistTable(t)
	o.Tables.Delete(t.ID)
	o.tableIndex.set(t.ID, nil)
}

// unlistTable removes t from the maps other than Tables.
func (o *Objects) unlistTable(t *Table) {
	if o.TablesByName.Get(t.FullName()) == t {
		o.TablesByName.Delete(t.FullName())
	}
	o.TablesByOID.Delete(t.OID)
	o.GroupedTables.Delete(t.ID)
	o.FencedTables.Delete(t.ID)
}

// SetTables replaces all tables.
func (o *Objects) SetTables(tables map[object.TableID]*Table) {
	for t := range o.Tables.Values() {
		o.RemoveTable(t)
	}
	for _, id := range slices.Sorted(maps.Keys(tables)) {
		o.PutTable(tables[id])
	}
}

// PutDefinition adds or replaces a definition. Like PutTable, it takes over the name from any other definition.
func (o *Objects) PutDefinition(d *Definition) {
	if old := o.Definitions.Get(d.OID); old != nil {
		o.unlistDefinition(old)
	}
	o.Definitions.Set(d.OID, d)
	o.DefinitionOIDs.Set(d.FullName(), d.OID)
	o.definitionIndex.set(d.OID, d.terms())
	o.listRenamedValues(d)
	o.listExtendedFields(d)
	if name, ok := d.overloadedName(); ok {
		list := append(o.Overloads(name), d)
		slices.SortFunc(list, compareDefinitions)
		o.overloads.Set(name, list)
	}
}

// RemoveDefinition removes a definition, if it exists.
func (o *Objects) RemoveDefinition(id object.OID) {
	if d := o.Definitions.Get(id); d != nil {
		o.unlistDefinition(d)
		o.Definitions.Delete(id)
		o.definitionIndex.set(id, nil)
	}
}

// unlistDefinition removes the names, labels and fields of d.
func (o *Objects) unlistDefinition(d *Definition) {
	o.renamedValues.Delete(d.OID)
	o.extendedFields.Delete(d.OID)
	if o.DefinitionOIDs.Get(d.FullName()) == d.OID {
		o.DefinitionOIDs.Delete(d.FullName())
	}
	if name, ok := d.overloadedName(); ok {
		if list := slices.DeleteFunc(slices.Clone(o.Overloads(name)), func(x *Definition) bool { return x == d }); len(list) > 0 {
			o.overloads.Set(name, list)
		} else {
			o.overloads.Delete(name)
		}
	}
}

// PutEntry adds or replaces an entry.
func (o *Objects) PutEntry(e *Entry) { o.Entries.Set(e.OID, e) }

// RemoveEntry removes an entry, if it exists.
func (o *Objects) RemoveEntry(id object.OID) { o.Entries.Delete(id) }

// IsShadow reports whether e belongs to a shadow table or its schema. Such an entry is a copy that an online rewrite will
// discard, so it does not keep a role from being dropped.
func (o *Objects) IsShadow(e *Entry) bool {
	if t := o.TableByOID(e.OID); t != nil {
		return t.Shadow
	}
	return e.Class == SchemaClass && slices.ContainsFunc(o.TablesIn(e.OID), func(t *Table) bool { return t.Shadow })
}

// TablesIn returns the tables and views of a schema, sorted by OID.
func (o *Objects) TablesIn(schema object.OID) []*Table {
	return o.tablesWith(term{kind: inSchema, oid: schema})
}

// CountTablesIn returns the length of TablesIn in constant time.
func (o *Objects) CountTablesIn(schema object.OID) int {
	return o.tableIndex.ids.Get(term{kind: inSchema, oid: schema}).Len()
}

// DefinitionsIn returns the definitions of a schema, sorted by OID.
func (o *Objects) DefinitionsIn(schema object.OID) []*Definition {
	return o.definitionsWith(term{kind: inSchema, oid: schema})
}

// TablesUsing returns the tables and views whose descriptors refer to a table or a definition, sorted by OID. That
// covers column types, sequences, collations, stored expressions, queries and triggers. It does not cover foreign keys,
// or an extension whose types or operator classes a table uses.
func (o *Objects) TablesUsing(id object.OID) []*Table { return o.tablesWith(term{kind: uses, oid: id}) }

// DefinitionsUsing is like TablesUsing, for definitions. A sequence uses the table that owns it.
func (o *Objects) DefinitionsUsing(id object.OID) []*Definition {
	return o.definitionsWith(term{kind: uses, oid: id})
}

// TablesWithIndex returns the tables that have an index with the given name, including that of a primary key. There are
// several only if concurrent transactions have chosen the same name.
func (o *Objects) TablesWithIndex(n QualifiedName) []*Table {
	return o.tablesWith(term{kind: hasIndex, oid: n.Schema, name: n.Name})
}

// TablesWithConstraint returns the tables of a schema that have a constraint, an index or a trigger with the given name.
func (o *Objects) TablesWithConstraint(n QualifiedName) []*Table {
	list := append(o.TablesWithIndex(n), o.tablesWith(term{kind: hasConstraint, oid: n.Schema, name: n.Name})...)
	slices.SortFunc(list, compareTables)
	return slices.Compact(list)
}

// HasTableNamed reports whether any schema has a table or a view with the given name.
func (o *Objects) HasTableNamed(name string) bool {
	return o.tableIndex.ids.Get(term{kind: isNamed, name: name}).Len() > 0
}

// OverloadsNamed returns the routines and operators of all schemas that have the given SQL name.
func (o *Objects) OverloadsNamed(name string) []*Definition {
	return o.definitionsWith(term{kind: isNamed, name: name})
}

func (o *Objects) tablesWith(x term) []*Table {
	return slices.SortedFunc(o.eachTableWith(x), compareTables)
}

// eachTableWith is like tablesWith, but has no particular order.
func (o *Objects) eachTableWith(x term) iter.Seq[*Table] {
	return func(yield func(*Table) bool) {
		for id := range o.tableIndex.ids.Get(x).Keys() {
			if !yield(o.Tables.Get(id)) {
				return
			}
		}
	}
}

func (o *Objects) definitionsWith(x term) (list []*Definition) {
	for id := range o.definitionIndex.ids.Get(x).Keys() {
		list = append(list, o.Definitions.Get(id))
	}
	slices.SortFunc(list, compareDefinitions)
	return list
}

func compareTables(a, b *Table) int           { return cmp.Compare(a.OID, b.OID) }
func compareDefinitions(a, b *Definition) int { return cmp.Compare(a.OID, b.OID) }
