package changelist

import (
	"slices"
	"sync"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/planner/semantics/subtable"
)

// Name identifies a table to a subscriber.
type Name struct {
	OID           object.OID
	Schema, Table string
}

// Relation says how the publications of one catalog send the changes of a table.
type Relation struct {
	Name        Name // only the OID is set if there are no memberships
	Memberships []Membership
}

// Membership is the part of a Relation that concerns one publication. Columns are indexes into the table's own columns.
type Membership struct {
	Publication string
	Events      catalog.TriggerEvents
	Columns     []int
	// Root is nil unless the publication sends the changes as those of a divided table.
	Root *Root
}

// Root is a divided table that stands for one of its subtables.
type Root struct {
	Name    Name
	Height  int   // 1 for the subtable's parent
	Columns []int // the subtable's columns, in the order of the root's
}

// IsPublished reports whether any publication covers the table.
func (r Relation) IsPublished() bool { return len(r.Memberships) > 0 }

// HasPublicationBeyond reports whether r has a publication that other lacks.
func (r Relation) HasPublicationBeyond(other Relation) bool {
	return slices.ContainsFunc(r.Memberships, func(m Membership) bool {
		return !slices.ContainsFunc(other.Memberships, func(o Membership) bool { return o.Publication == m.Publication })
	})
}

// OldColumns returns the columns that a stream needs of the old rows of t, or nil if it needs all. They are the replica identity,
// and the inputs of the constraints that determine the order of the changes.
func (r Relation) OldColumns(t *catalog.Table) []int {
	key, _ := t.IdentityKey()
	sendsWholeRows := func(m Membership) bool { return !ContainsKey(m.Columns, key) }
	if key == nil || slices.ContainsFunc(r.Memberships, sendsWholeRows) {
		return nil
	}
	columns := slices.Concat(key, t.PrimaryKey)
	for i := range t.Indexes {
		if x := &t.Indexes[i]; x.Unique || x.IsExclusion() {
			columns = append(columns, x.Reads...)
		}
	}
	return columns
}

// ContainsKey reports whether a table has a replica identity key, and the columns include it.
func ContainsKey(columns, key []int) bool {
	return key != nil && !slices.ContainsFunc(key, func(c int) bool { return !slices.Contains(columns, c) })
}

// Publications computes and caches the relations of one catalog. It is safe for concurrent use.
type Publications struct {
	snap      *catalog.Snapshot
	exist     bool
	databases sync.Map // from object.OID to *databasePublications
}

// databasePublications holds the publications of one database.
type databasePublications struct {
	snap      *catalog.Snapshot // restricted to the database
	list      []*catalog.Definition
	relations sync.Map // from *catalog.Table to Relation; it has only the descriptors of snap
}

// NewPublications returns the publications of all databases of a catalog.
func NewPublications(snap *catalog.Snapshot) *Publications {
	exist := slices.ContainsFunc(snap.DefinitionsIn(0), func(d *catalog.Definition) bool { return d.Publication != nil })
	return &Publications{snap: snap, exist: exist}
}

// Catalog returns the argument of NewPublications.
func (p *Publications) Catalog() *catalog.Snapshot { return p.snap }

// Relation describes a table of the given database, which is 0 for the initial one. t may be a descriptor that the catalog lacks.
// The caller must not modify the result.
func (p *Publications) Relation(database object.OID, t *catalog.Table) Relation {
	if !p.exist {
		return Relation{Name: Name{OID: t.OID}}
	}
	d := p.of(database)
	if known, ok := d.relations.Load(t); ok {
		return known.(Relation)
	}
	r := d.describe(t)
	if p.snap.Tables.Get(t.ID) == t {
		d.relations.Store(t, r)
	}
	return r
}

func (p *Publications) of(database object.OID) *databasePublications {
	if known, ok := p.databases.Load(database); ok {
		return known.(*databasePublications)
	}
	snap := p.snap.ForDatabase(database)
	d := &databasePublications{snap: snap, list: snap.Publications()}
	p.databases.Store(database, d)
	return d
}

func (d *databasePublications) describe(t *catalog.Table) Relation {
	r := Relation{Name: Name{OID: t.OID}}
	for _, definition := range d.list {
		p := definition.Publication
		columns, ok := d.snap.Publishes(p, t)
		if !ok {
			continue
		}
		m := Membership{Publication: definition.Name, Events: p.Events, Columns: sentColumns(t, columns)}
		if root := d.snap.PublishedRoot(p, t); root != nil && p.ViaRoot {
			m.Root = &Root{
				Name: d.nameOf(root), Height: slices.Index(d.snap.Lineage(t), root),
				Columns: subtable.Renumber(sentColumns(root, nil), subtable.Columns(root, t)),
			}
		}
		r.Memberships = append(r.Memberships, m)
	}
	if r.IsPublished() {
		r.Name = d.nameOf(t)
	}
	return r
}

func (d *databasePublications) nameOf(t *catalog.Table) Name {
	return Name{OID: t.OID, Schema: d.snap.SchemaName(t.Schema), Table: t.Name}
}

// sentColumns returns the columns of a column list, or for nil all that are neither hidden nor generated.
func sentColumns(t *catalog.Table, list []int) (columns []int) {
	for i := range t.Columns {
		if c := &t.Columns[i]; !c.Hidden && !c.Dropped && c.Generated == nil && (list == nil || slices.Contains(list, i)) {
			columns = append(columns, i)
		}
	}
	return columns
}
