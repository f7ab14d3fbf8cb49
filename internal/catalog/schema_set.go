package catalog

import (
	"cmp"
	"iter"
	"slices"
	"strings"

	"github.com/ssmr/ssmr/internal/lib/persistent"
	"github.com/ssmr/ssmr/internal/object"
)

// SchemaSet holds the schemas of a catalog. The zero value is empty. Like Objects, it is copied in constant time by an assignment.
// A set equals its copy until either is changed. The caller must not modify the schemas that the methods return.
type SchemaSet struct {
	byID       persistent.Map[object.OID, *Schema]
	byDatabase persistent.Map[object.OID, persistent.Map[string, *Schema]]
	// A restricted set shows only the schemas of one database, and the system schemas. See Snapshot.ForDatabase.
	restricted bool
	database   object.OID
}

// NewSchemaSet returns a set with the given schemas.
func NewSchemaSet(list ...Schema) (set SchemaSet) {
	for _, s := range list {
		set.Put(s)
	}
	return set
}

// Put adds a schema, replacing any schema with the same ID. Like Objects.PutTable, it takes over the name from any other schema.
func (set *SchemaSet) Put(s Schema) {
	set.Remove(s.ID)
	set.byID.Set(s.ID, &s)
	names := set.byDatabase.Get(s.Database)
	names.Set(s.Name, &s)
	set.byDatabase.Set(s.Database, names)
}

// Remove removes a schema, if it exists.
func (set *SchemaSet) Remove(id object.OID) {
	s := set.byID.Get(id)
	if s == nil {
		return
	}
	set.byID.Delete(id)
	names := set.byDatabase.Get(s.Database)
	if names.Get(s.Name) != s {
		return
	}
	names.Delete(s.Name)
	if names.Len() == 0 {
		set.byDatabase.Delete(s.Database)
	} else {
		set.byDatabase.Set(s.Database, names)
	}
}

// Len returns the number of schemas in all databases.
func (set *SchemaSet) Len() int { return set.byID.Len() }

// Get returns the schema with the given OID, or nil if there is none.
func (set *SchemaSet) Get(id object.OID) *Schema { return set.visible(set.byID.Get(id)) }

// Named returns the schema with the given Schema.FullName, or nil if there is none.
func (set *SchemaSet) Named(n QualifiedName) *Schema {
	return set.visible(set.byDatabase.Get(n.Schema).Get(n.Name))
}

// visible returns s, or nil if the set hides it. s may be nil.
func (set *SchemaSet) visible(s *Schema) *Schema {
	if s == nil || !set.restricted || s.Database == set.database {
		return s
	}
	if shared := s.Database == 0 && s.ID < FirstOID && s.ID != PublicSchema; shared {
		return s
	}
	return nil
}

// All returns the schemas in no particular order.
func (set *SchemaSet) All() iter.Seq[*Schema] {
	if !set.restricted {
		return set.byID.Values()
	}
	own := set.In(set.database)
	if set.database == 0 {
		return own
	}
	return func(yield func(*Schema) bool) {
		for _, system := range SystemSchemas() {
			if s := set.Get(system.ID); s != nil && !yield(s) {
				return
			}
		}
		own(yield)
	}
}

// In returns the schemas that have the given Schema.Database, in no particular order.
func (set *SchemaSet) In(database object.OID) iter.Seq[*Schema] {
	return set.byDatabase.Get(database).Values()
}

// Sorted returns copies of the schemas, sorted by name and then by database. The result is not nil.
func (set *SchemaSet) Sorted() []Schema {
	list := []Schema{}
	for _, s := range slices.SortedFunc(set.All(), compareSchemas) {
		list = append(list, *s)
	}
	return list
}

func compareSchemas(a, b *Schema) int {
	return cmp.Or(strings.Compare(a.Name, b.Name), cmp.Compare(a.Database, b.Database))
}

// DiffSchemas returns the schemas that are new or different in after, in the order of Sorted, and the sorted OIDs of those that after
// lacks. If both sets are derived from the same one, the cost depends only on the changes since then.
func DiffSchemas(before, after SchemaSet) (changed []Schema, removed []object.OID) {
	for old, s := range persistent.Diff(before.byID, after.byID) {
		if s == nil {
			removed = append(removed, old.ID)
		} else if old == nil || *old != *s {
			changed = append(changed, *s)
		}
	}
	slices.SortFunc(changed, func(a, b Schema) int { return compareSchemas(&a, &b) })
	slices.Sort(removed)
	return changed, removed
}

// Update is the inverse of DiffSchemas.
func (set *SchemaSet) Update(changed []Schema, removed []object.OID) {
	for _, id := range removed {
		set.Remove(id)
	}
	for _, s := range changed {
		set.Put(s)
	}
}
