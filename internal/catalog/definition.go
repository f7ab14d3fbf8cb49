package catalog

import (
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/datum"
)

// Definition describes a catalog object that holds no rows and that partitions do not need to know about: a
// sequence, type, routine, operator, extension, publication, statistics object or database. Its owner and privileges are in
// its Entry. A published Definition is immutable, so a change creates a new one.
type Definition struct {
	OID    object.OID  `json:"oid"`
	Class  ObjectClass `json:"class"`
	Schema object.OID  `json:"schema"`
	Name   string      `json:"name"`
	// Version is the oracle's logical clock at the time the definition was created or last changed.
	Version uint64 `json:"version"`
	// At most one of these fields is set, depending on the kind of object.
	Sequence  *Sequence  `json:"sequence,omitempty"`
	Enum      *Enum      `json:"enum,omitempty"`
	Domain    *Domain    `json:"domain,omitempty"`
	Routine   *Routine   `json:"routine,omitempty"`
	Operator  *Operator  `json:"operator,omitempty"`
	Composite *Composite `json:"composite,omitempty"`
	// Collation is set for a collation, and for a database that was created with a locale.
	Collation *Collation `json:"collation,omitempty"`
	// Slot is the hash slot of a database, or 0 if none was chosen. See Snapshot.DatabaseSlot.
	Slot object.HashSlot `json:"slot,omitempty"`
	// Publication is set for a publication, whose Schema is 0.
	Publication *Publication `json:"publication,omitempty"`
	// Template is a database's option IS_TEMPLATE, or nil if it has the default. See IsTemplate.
	Template *bool `json:"template,omitempty"`
	// NoConnections is set for a database with ALLOW_CONNECTIONS false.
	NoConnections bool `json:"no_connections,omitempty"`
	// Statistics is set for a statistics object.
	Statistics *StatisticsObject `json:"statistics,omitempty"`
	// AllAccents is set for the extension unaccent if it was created with format.AllAccents. An older one keeps its rules, because
	// indexes may have stored their results.
	AllAccents bool `json:"all_accents,omitempty"`
}

// Dependencies returns the OIDs of the tables and definitions that a routine, an operator or a statistics object
// depends on, or of the functions that a domain calls.
func (d *Definition) Dependencies() (list []object.OID) {
	switch {
	case d.Routine != nil:
		return d.Routine.Dependencies
	case d.Operator != nil:
		return d.Operator.Dependencies
	case d.Statistics != nil:
		return []object.OID{d.Statistics.Table}
	case d.Domain != nil:
		for _, call := range d.Domain.Routines() {
			list = append(list, object.OID(call.OID))
		}
	}
	return list
}

// ColumnRef identifies a table column by its index in Table.Columns plus one. The zero value refers to no column.
type ColumnRef struct {
	Table  object.OID `json:"table"`
	Column int        `json:"column"`
}

// DefinitionChange asks the oracle to create and replace definitions atomically. A definition without an OID is
// created. A definition with an OID replaces the existing one, and must carry the Version that it was derived from.
// The change fails with 40001 if that version is no longer current, if a name has been taken, or if the column that
// should own a sequence has been dropped.
type DefinitionChange struct {
	Set   []Definition  `json:"set"`
	Owner object.RoleID `json:"owner"` // owner of the new definitions
}

// DefinitionRef identifies one version of a definition.
type DefinitionRef struct {
	OID     object.OID `json:"oid"`
	Version uint64     `json:"version"`
}

// Ref returns a reference to this version of the definition.
func (d *Definition) Ref() DefinitionRef { return DefinitionRef{d.OID, d.Version} }

// FullName returns the definition's qualified name, which is unique among definitions. Sequences also share their
// namespace with tables.
func (d *Definition) FullName() QualifiedName {
	if d.Publication != nil {
		return QualifiedName{Schema: d.Publication.Database, Name: d.Name, Space: PublicationNames}
	}
	return QualifiedName{Schema: d.Schema, Name: d.Name, Space: d.Class.Space()}
}

// NameKind selects a namespace within a schema. Names of different kinds do not conflict. The values are stored on
// disk, so only append new ones.
type NameKind uint8

// The kinds of names.
const (
	RelationNames NameKind = iota // tables and sequences
	TypeNames
	ExtensionNames // unique in the whole database, not just the schema
	DatabaseNames
	RoutineNames  // see Routine.Signature
	OperatorNames // see Operator.Signature
	CollationNames
	PublicationNames // unique in a database, whose OID takes the place of the schema
	StatisticsNames
)

// Space returns the kind of name that definitions of this class have.
func (c ObjectClass) Space() NameKind {
	switch c {
	case TypeClass:
		return TypeNames
	case ExtensionClass:
		return ExtensionNames
	case DatabaseClass:
		return DatabaseNames
	case RoutineClass:
		return RoutineNames
	case OperatorClass:
		return OperatorNames
	case CollationClass:
		return CollationNames
	case StatisticsClass:
		return StatisticsNames
	}
	return RelationNames
}

// Definition returns the definition with the given name, or nil if there is none.
func (s *Snapshot) Definition(n QualifiedName) *Definition {
	if n.Space == TypeNames {
		if t, ok := datum.ExtensionType(n.Name); ok {
			if d := s.extensionType(t); d != nil && d.Schema == n.Schema {
				return d
			}
		}
	}
	return s.Definitions.Get(s.DefinitionOIDs.Get(n))
}
