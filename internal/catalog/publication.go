package catalog

import (
	"slices"

	"github.com/ssmr/ssmr/internal/object"
)

// Publication selects the changes that a replication stream sends. It belongs to a database and to no schema.
//
// Dropping a table, a column or a schema does not change a publication. Its lists may therefore name objects that no longer
// exist; Snapshot.LiveMembers removes those.
type Publication struct {
	Database  object.OID       `json:"database"` // as returned by DatabaseOrInitial
	AllTables bool             `json:"all_tables,omitempty"`
	Tables    []PublishedTable `json:"tables,omitempty"`
	Schemas   []object.OID     `json:"schemas,omitempty"`
	// Events has the kinds of changes that are published.
	Events TriggerEvents `json:"events"`
	// ViaRoot is publish_via_partition_root. It sends the changes of a subtable as those of its PublishedRoot.
	ViaRoot bool `json:"via_root,omitempty"`
}

// PublishedTable is a table that a publication names.
type PublishedTable struct {
	Table object.OID `json:"table"`
	// Columns is the column list, as ascending indexes into Table.Columns. It is nil for all columns.
	Columns []int `json:"columns,omitempty"`
}

// isLive reports whether the table of m, which is t or nil if it was dropped, still has all listed columns. As in PostgreSQL,
// dropping one of them removes the table from the publication.
func (m *PublishedTable) isLive(t *Table) bool {
	return t != nil && !slices.ContainsFunc(m.Columns, func(c int) bool { return c < 0 || c >= len(t.Columns) || t.Columns[c].Dropped })
}

// Publication returns the named publication of the snapshot's database, or nil if there is none.
func (s *Snapshot) Publication(name string) *Definition {
	return s.Definition(QualifiedName{Schema: s.DatabaseOID(), Name: name, Space: PublicationNames})
}

// Publications returns the publications of the snapshot's database, sorted by OID.
func (s *Snapshot) Publications() []*Definition {
	return slices.DeleteFunc(s.DefinitionsIn(0), func(d *Definition) bool { return !s.HasPublication(d) })
}

// HasPublication reports whether d is a publication of the snapshot's database. d may be nil.
func (s *Snapshot) HasPublication(d *Definition) bool {
	return d != nil && d.Publication != nil && d.Publication.Database == s.DatabaseOID()
}

// LiveMembers returns a copy of p without the tables and schemas that have been dropped.
func (s *Snapshot) LiveMembers(p *Publication) *Publication {
	live := *p
	live.Tables = slices.DeleteFunc(slices.Clone(p.Tables), func(m PublishedTable) bool { return !m.isLive(s.TableByOID(m.Table)) })
	live.Schemas = slices.DeleteFunc(slices.Clone(p.Schemas), func(id object.OID) bool { return s.SchemaByID(id) == nil })
	return &live
}

// Publishable reports whether t is a permanent table of the snapshot's database.
func (s *Snapshot) Publishable(t *Table) bool {
	return t.View == nil && !t.Unlogged && s.SchemaByID(t.Schema) != nil && !s.Temporary(t)
}

// Publishes reports whether p includes t, and returns the column list if there is one. A divided table stands for the
// subtables that hold its rows.
func (s *Snapshot) Publishes(p *Publication, t *Table) (columns []int, ok bool) {
	if t.Division != nil || t.Unlogged {
		return nil, false
	}
	if columns, ok = s.lists(p, t); ok {
		return columns, true
	}
	return nil, s.PublishedRoot(p, t) != nil
}

// PublishedRoot returns the highest divided table above t that p includes, or nil if there is none.
func (s *Snapshot) PublishedRoot(p *Publication, t *Table) (root *Table) {
	for _, above := range s.Lineage(t)[1:] {
		if _, ok := s.lists(p, above); ok {
			root = above
		}
	}
	return root
}

// lists is like Publishes, but treats a divided table like any other.
func (s *Snapshot) lists(p *Publication, t *Table) (columns []int, ok bool) {
	if p.AllTables || slices.Contains(p.Schemas, t.Schema) {
		return nil, s.Publishable(t)
	}
	for i := range p.Tables {
		if m := &p.Tables[i]; m.Table == t.OID && m.isLive(t) {
			return m.Columns, true
		}
	}
	return nil, false
}

// ReplicaIdentity selects the columns that identify a row in a replication stream. The values are stored.
type ReplicaIdentity string

// The replica identities.
const (
	DefaultIdentity ReplicaIdentity = ""
	FullIdentity    ReplicaIdentity = "full"
	NoIdentity      ReplicaIdentity = "nothing"
	// IndexIdentity stands for the index that has Index.ReplicaIdentity set. There is none after that index is dropped.
	IndexIdentity ReplicaIdentity = "index"
	// KeyIndexIdentity is USING INDEX with the index of the primary key, which need not be in Table.Indexes.
	KeyIndexIdentity ReplicaIdentity = "key_index"
)

// Code returns the value of pg_class.relreplident.
func (r ReplicaIdentity) Code() byte {
	switch r {
	case FullIdentity:
		return 'f'
	case NoIdentity:
		return 'n'
	case IndexIdentity, KeyIndexIdentity:
		return 'i'
	}
	return 'd'
}

// IdentityKey returns the columns of the unique key that is the table's replica identity, or nil if it has no such key. x is the
// key's index, or nil for the storage key.
func (t *Table) IdentityKey() (columns []int, x *Index) {
	switch t.ReplicaIdentity {
	case DefaultIdentity, KeyIndexIdentity:
		if x = t.PrimaryKeyIndex(); x == nil || !x.Deferrable {
			return t.DeclaredKey(), x
		}
	case IndexIdentity:
		if i := slices.IndexFunc(t.Indexes, func(x Index) bool { return x.ReplicaIdentity }); i >= 0 {
			return t.Indexes[i].Columns(), &t.Indexes[i]
		}
	}
	return nil, nil
}
