package backups

import (
	"fmt"
	"reflect"
	"slices"
	"strings"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/lib/persistent"
	"github.com/ssmr/ssmr/internal/object"
)

// catalogChange is the archived difference between two catalogs. Unlike an image it has unfinished builds and restores, because
// they may finish later. It omits temporary objects.
//
// It has the whole new value of each object and list. A series of changes can therefore be applied to a catalog that already has
// some of them.
type catalogChange struct {
	// Summary describes the change to users. It is empty if they would not notice the change.
	Summary string `json:"summary,omitempty"`

	// A nil value removes an object.
	Tables      map[object.OID]*catalog.Table      `json:"tables,omitempty"`
	Definitions map[object.OID]*catalog.Definition `json:"definitions,omitempty"`
	Entries     map[object.OID]*catalog.Entry      `json:"entries,omitempty"`

	// A nil list is unchanged.
	Schemas    []catalog.Schema          `json:"schemas,omitzero"`
	Roles      []catalog.Role            `json:"roles,omitzero"`
	Settings   []catalog.Setting         `json:"settings,omitzero"`
	Policies   []catalog.PlacementPolicy `json:"policies,omitzero"`
	Partitions []catalog.Partition       `json:"partitions,omitzero"` // only their IDs and limits
}

// diffCatalogs returns the change from before to after, without a summary. It returns nil if there is none.
func diffCatalogs(before, after *catalog.Snapshot) *catalogChange {
	c := &catalogChange{
		Tables: make(map[object.OID]*catalog.Table), Definitions: make(map[object.OID]*catalog.Definition), Entries: make(map[object.OID]*catalog.Entry),
		Schemas: changedSchemas(before, after), Partitions: changedList(partitionLimits(before), partitionLimits(after)),
		Roles: changedList(before.Roles, after.Roles), Settings: changedList(before.Settings, after.Settings), Policies: changedList(before.Policies, after.Policies),
	}
	for was, t := range persistent.Diff(before.TablesByOID, after.TablesByOID) {
		if t == nil && !before.Temporary(was) {
			c.Tables[was.OID] = nil
		} else if t != nil && !after.Temporary(t) && (was == nil || !sameTable(was, t)) {
			c.Tables[t.OID] = unfenced(t)
		}
	}
	for was, d := range persistent.Diff(before.Definitions, after.Definitions) {
		if d == nil && !before.TemporarySchema(was.Schema) {
			c.Definitions[was.OID] = nil
		} else if d != nil && !after.TemporarySchema(d.Schema) {
			c.Definitions[d.OID] = d
		}
	}
	for was, e := range persistent.Diff(before.Entries, after.Entries) {
		if e == nil && !before.TemporarySchema(before.SchemaOf(was)) {
			c.Entries[was.OID] = nil
		} else if e != nil && !after.TemporarySchema(after.SchemaOf(e)) {
			c.Entries[e.OID] = e
		}
	}
	if len(c.Tables)+len(c.Definitions)+len(c.Entries) == 0 && c.Schemas == nil && c.Roles == nil && c.Settings == nil && c.Policies == nil && c.Partitions == nil {
		return nil
	}
	return c
}

// changedList returns nil if two lists are equal, and otherwise a copy of after that is not nil.
func changedList[T any](before, after []T) []T {
	if len(before)+len(after) == 0 || reflect.DeepEqual(before, after) {
		return nil
	}
	return append([]T{}, after...)
}

// changedSchemas is like changedList for the schemas that are not temporary.
func changedSchemas(before, after *catalog.Snapshot) []catalog.Schema {
	changed, removed := catalog.DiffSchemas(before.Schemas, after.Schemas)
	isTemporary := func(s catalog.Schema) bool { return s.IsTemporary() }
	if len(slices.DeleteFunc(changed, isTemporary))+len(slices.DeleteFunc(removed, before.TemporarySchema)) == 0 {
		return nil
	}
	return slices.DeleteFunc(after.Schemas.Sorted(), isTemporary)
}

func partitionLimits(snap *catalog.Snapshot) (list []catalog.Partition) {
	for _, p := range snap.Partitions {
		list = append(list, catalog.Partition{ID: p.ID, PartitionLimits: p.PartitionLimits})
	}
	return list
}

// unfenced returns a copy of t without the traces of a schema change in progress.
func unfenced(t *catalog.Table) *catalog.Table {
	d := *t
	d.Fenced, d.Holder, d.Compatible = false, object.TransactionID{}, catalog.Compatibility{}
	return &d
}

// sameTable reports whether two descriptors differ only in their versions and fences.
func sameTable(a, b *catalog.Table) bool {
	a, b = unfenced(a), unfenced(b)
	a.Version = b.Version
	return reflect.DeepEqual(a, b)
}

// apply changes snap in place. It does not modify the memory that snap shares with a copy.
func (c *catalogChange) apply(snap *catalog.Snapshot) {
	for id, t := range c.Tables {
		if t != nil {
			snap.PutTable(t)
		} else if old := snap.TableByOID(id); old != nil {
			snap.RemoveTable(old)
		}
	}
	for id, d := range c.Definitions {
		if snap.RemoveDefinition(id); d != nil {
			snap.PutDefinition(d)
		}
	}
	for id, e := range c.Entries {
		if snap.RemoveEntry(id); e != nil {
			snap.PutEntry(e)
		}
	}
	if c.Schemas != nil {
		snap.Schemas = catalog.NewSchemaSet(c.Schemas...)
	}
	replaceList(&snap.Roles, c.Roles)
	replaceList(&snap.Settings, c.Settings)
	replaceList(&snap.Policies, c.Policies)
	replaceList(&snap.Partitions, c.Partitions)
}

func replaceList[T any](list *[]T, changed []T) {
	if changed != nil {
		*list = changed
	}
}

// maxSummaryItems limits the objects that the summary of a catalog change names.
const maxSummaryItems = 5

// summarize describes c, which is the change from before to after. It names databases first, then tables, and then the rest.
func (c *catalogChange) summarize(before, after *catalog.Snapshot, initialDatabase string) string {
	// nameIn returns the qualified name of a schema's object, or "" if its database is not in both catalogs.
	nameIn := func(schema object.OID, name ...string) string {
		s := after.SchemaByID(schema)
		if s == nil {
			s = before.SchemaByID(schema)
		}
		if s == nil {
			return ""
		}
		database := initialDatabase
		if d := after.Definitions.Get(s.Database); d != nil && before.Definitions.Get(s.Database) != nil {
			database = d.Name
		} else if s.Database != 0 {
			return ""
		}
		return strings.Join(append([]string{database, s.Name}, name...), ".")
	}
	var databases, tables, others []string
	add := func(list *[]string, verb string, kind any, name string) {
		if name != "" {
			*list = append(*list, fmt.Sprint(verb, " ", kind, " ", name))
		}
	}
	for id, t := range c.Tables {
		switch was := before.TableByOID(id); {
		case was == nil:
			add(&tables, "create", t.Kind(), nameIn(t.Schema, t.Name))
		case t == nil:
			add(&tables, "drop", was.Kind(), nameIn(was.Schema, was.Name))
		case was.ID != t.ID && was.Rewrites == t.Rewrites:
			add(&tables, "truncate or rewrite", t.Kind(), nameIn(was.Schema, was.Name))
		default:
			add(&tables, "alter", t.Kind(), nameIn(was.Schema, was.Name+droppedColumns(was, t)))
		}
	}
	for id, d := range c.Definitions {
		verb, was := "alter", before.Definitions.Get(id)
		if was == nil {
			verb = "create"
		} else if d == nil {
			verb, d = "drop", was
		}
		if d.Class == catalog.DatabaseClass {
			add(&databases, verb, d.Class, d.Name)
		} else if d.Sequence == nil || d.Sequence.Owner.Table == 0 {
			add(&others, verb, d.Class, nameIn(d.Schema, d.SQLName()))
		}
	}
	for id, e := range c.Entries {
		if had, has := before.SchemaByID(id) != nil, after.SchemaByID(id) != nil; had && !has {
			add(&others, "drop", "schema", nameIn(id))
		} else if has && !had {
			add(&others, "create", "schema", nameIn(id))
		} else if e != nil && before.Entries.Get(id) != nil && len(c.Tables)+len(c.Definitions) == 0 {
			others = append(others, "change owners, privileges or comments")
		}
	}
	if c.Roles != nil && len(databases) == 0 {
		others = append(others, "change roles")
	}
	for _, list := range [][]string{databases, tables, others} {
		slices.Sort(list)
	}
	items := slices.Compact(slices.Concat(databases, tables, others))
	if more := len(items) - maxSummaryItems; more > 0 {
		items = append(items[:maxSummaryItems], fmt.Sprintf("and %d more", more))
	}
	return strings.Join(items, "; ")
}

// droppedColumns names the columns that a change of a table has dropped, in parentheses. It returns "" if there are none.
func droppedColumns(before, after *catalog.Table) string {
	var names []string
	for i, c := range before.Columns {
		if !c.Hidden && !c.Dropped && i < len(after.Columns) && after.Columns[i].Dropped {
			names = append(names, c.Name)
		}
	}
	if len(names) == 0 {
		return ""
	}
	return " (drop column " + strings.Join(names, ", ") + ")"
}
