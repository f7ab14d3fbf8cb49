package pgcatalog

import (
	"cmp"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/ssmr/ssmr/internal/advisory"
	"github.com/ssmr/ssmr/internal/auth"
	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/datum"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/planner/statistics"
	"github.com/ssmr/ssmr/planner/usage"
)

// Source is what the relations are computed from: one snapshot of the catalog, as one session sees it.
type Source struct {
	*Index
	Session
}

// Session is what relations and functions tell of a session, and ask by it.
type Session struct {
	// Actor is whose privileges count; nil: who may do anything.
	Actor *catalog.Actor
	// User is what the session calls that role. A client that had to prove nothing may have come in under any name.
	User string
	// Guest is the name of a client that has come in without a role; empty for others.
	Guest string
	// Path are the schemas that names without one are looked up in, pg_catalog among them.
	Path     []object.OID
	Database string
	// FirstDatabase is the name of the one that nobody has made, for sessions of the others.
	FirstDatabase string
	// Access are the rules by which the node lets clients in, for pg_hba_file_rules.
	Access auth.Rules
	// Settings are the run-time parameters, for pg_settings.
	Settings func() []Setting
	// Cursors and Prepared are the session's own, for pg_cursors and pg_prepared_statements.
	Cursors  func() []Cursor
	Prepared func() []Prepared
	// Size counts the objects of a table, and their bytes, as far as partitions tell; nil: nobody does.
	Size func(object.TableID) (objects, bytes int64, err error)
	// Statistics are what is known of the values in a table; nil: nothing, and of no table where there is no function.
	Statistics func(*catalog.Table) *statistics.Table
	// LastValue is the last value that a sequence has given out; NULL: it has given out none. nil: nobody
	// knows.
	LastValue func(sequence object.OID) (datum.Datum, error)
	// Sessions are those of all nodes, for pg_stat_activity, and Locks the advisory ones, for pg_locks.
	Sessions func() ([]Activity, error)
	Locks    func() ([]advisory.Entry, error)
	// Contention tells of the locks of tables and rows; nil: nobody does.
	Contention func() (Contention, error)
	// Deparse writes the query of a view as PostgreSQL does for people, if it can; nil: nobody can.
	Deparse func(view *catalog.Table) (query string, ok bool)
	// Placements are those that the session is shown; nil: ChosenPlacements.
	Placements func() Placements
	// Now is the time that pg_timezone_names is about; nil: it is empty.
	Now func() time.Time
	// Usage is what the statements of this node have cost, for pg_stat_statements; nil: nobody counts.
	Usage *usage.Table
}

// Index finds what a snapshot of the catalog has by its numbers and names.
type Index struct {
	*catalog.Snapshot
	once         sync.Once
	classes      []*class // ascending by number
	byOID        map[uint32]*class
	byName       map[catalog.Name]*class
	byPart       map[uint32]*catalog.Table // by partOID of the first part
	byConstraint map[uint32]*catalog.Table
	// dependents are the tables that depend on something, or whose parts do, by its number; nil until dependentTables has
	// gone through all.
	dependents atomic.Pointer[map[uint32][]*catalog.Table]
}

// Indexes keeps the Index of the newest snapshot that was asked for.
type Indexes struct{ newest atomic.Pointer[Index] }

// Of is the index of a snapshot.
func (x *Indexes) Of(s *catalog.Snapshot) *Index {
	if newest := x.newest.Load(); newest != nil && newest.Snapshot == s {
		return newest
	}
	fresh := &Index{Snapshot: s}
	x.newest.Store(fresh)
	return fresh
}

// class is a row of pg_class: a table, an index, a sequence, or a relation of the system.
type class struct {
	oid        uint32
	schema     object.OID
	name       string
	kind       byte
	table      *catalog.Table      // that it is, or belongs to; nil for one of the system
	index      *catalog.Index      // nil: that of the primary key
	definition *catalog.Definition // of a sequence
	system     *relation
}

// The kinds of classes, as in pg_class.relkind.
const (
	tableKind    = 'r'
	viewKind     = 'v'
	matviewKind  = 'm'
	indexKind    = 'i'
	sequenceKind = 'S'
)

// part is what a table has that has no number in ssmr's catalog.
type part uint32

// The parts. Checks and defaults follow behind the first, by their places in the table.
const (
	keyIndex part = iota
	keyConstraint
	viewRule
	rowType
	firstCheck part = 16
	// firstDefault is behind as many checks as a table can sensibly have.
	firstDefault part = 2048
	// firstPolicy is behind the defaults of as many columns as a table can have.
	firstPolicy part = 3700
)

// partBits is the number of bits that a part takes.
const partBits = 12

// partOID is the number of a part of a table. It follows from the table's: numbers above 2^30 are
// never given to anything else. (Tables whose numbers are 2^18 apart share them: nothing but look-ups
// by these numbers would notice.)
func partOID(t *catalog.Table, p part) uint32 { return p.of(uint32(t.OID)) }

// of is partOID for the class of a number.
func (p part) of(class uint32) uint32 { return 1<<30 | (class<<partBits|uint32(p))&(1<<30-1) }

// build makes the index, when it is first used.
func (x *Index) build() {
	x.once.Do(func() {
		for _, r := range relations().all {
			schema := x.Schema(r.Schema)
			if schema != nil {
				x.classes = append(x.classes, &class{oid: r.oid, schema: schema.ID, name: r.Name, kind: r.kind, system: r})
			}
		}
		own := make(map[object.OID]bool, len(x.Schemas)) // others are of other databases
		for _, schema := range x.Schemas {
			own[schema.ID] = true
		}
		x.byPart, x.byConstraint = make(map[uint32]*catalog.Table, len(x.Tables)), make(map[uint32]*catalog.Table)
		for _, t := range x.Tables {
			if !own[t.Schema] {
				continue
			}
			x.byPart[partOID(t, 0)] = t
			for oid := range constraintsOf(t) {
				x.byConstraint[oid] = t
			}
			kind := map[string]byte{"table": tableKind, "view": viewKind, "materialized view": matviewKind}[t.Kind()]
			x.classes = append(x.classes, &class{oid: uint32(t.OID), schema: t.Schema, name: t.Name, kind: kind, table: t})
			if !t.HiddenKey() {
				x.classes = append(x.classes, &class{oid: partOID(t, keyIndex), schema: t.Schema, name: t.KeyName, kind: indexKind, table: t})
			}
			for i := range t.Indexes {
				ix := &t.Indexes[i]
				x.classes = append(x.classes, &class{oid: uint32(ix.OID), schema: t.Schema, name: ix.Name, kind: indexKind, table: t, index: ix})
			}
		}
		for _, d := range x.Definitions {
			if d.Sequence != nil && own[d.Schema] {
				x.classes = append(x.classes, &class{oid: uint32(d.OID), schema: d.Schema, name: d.Name, kind: sequenceKind, definition: d})
			}
		}
		slices.SortFunc(x.classes, func(a, b *class) int { return cmp.Compare(a.oid, b.oid) })
		x.byOID, x.byName = make(map[uint32]*class, len(x.classes)), make(map[catalog.Name]*class, len(x.classes))
		for _, c := range x.classes {
			x.byOID[c.oid] = c
			x.byName[catalog.Name{Schema: c.schema, Name: c.name}] = c
		}
	})
}

// class finds a class by its number; nil if there is none.
func (x *Index) class(oid uint32) *class {
	x.build()
	return x.byOID[oid]
}

// tableOfPart finds the table that a part belongs to; nil if there is none.
func (x *Index) tableOfPart(oid uint32) *catalog.Table {
	x.build()
	return x.byPart[oid&^(1<<partBits-1)]
}

// tableOfConstraint finds the table that has a constraint; nil if there is none.
func (x *Index) tableOfConstraint(oid uint32) *catalog.Table {
	x.build()
	return x.byConstraint[oid]
}

// classNamed finds a class by its name in a schema; nil if there is none.
func (x *Index) classNamed(n catalog.Name) *class {
	x.build()
	return x.byName[n]
}

// classesOf are all classes, or the one whose number is wanted.
func (r *rows) classesOf(column string) []*class {
	r.build()
	oid, ok := r.wanted(column)
	if !ok {
		return r.classes
	}
	if c := r.byOID[oid]; c != nil {
		return []*class{c}
	}
	return nil
}
