package catalog

import "github.com/ssmr/ssmr/internal/object"

// Definition describes something that holds no rows and that partitions need not know of: a sequence, a
// type, an extension. Its owner and privileges are in its Entry. A definition that others can see is
// never changed: a change makes a new one.
type Definition struct {
	OID    object.OID `json:"oid"`
	Class  Class      `json:"class"`
	Schema object.OID `json:"schema"`
	Name   string     `json:"name"`
	// Version is the oracle's clock when the definition was made, or changed last.
	Version uint64 `json:"version"`
	// What follows is of one class each.
	Sequence *Sequence `json:"sequence,omitempty"`
	Enum     *Enum     `json:"enum,omitempty"`
	Domain   *Domain   `json:"domain,omitempty"`
}

// ColumnRef is a column of a table, as 1 + its index in Table.Columns. The zero value is none.
type ColumnRef struct {
	Table  object.OID `json:"table"`
	Column int        `json:"column"`
}

// DefinitionChange asks the oracle to make and to replace definitions, all or none. One without an OID
// is new. Any other replaces the one in the Version that it was made from; another one there is 40001,
// as is a name that was taken, and a column that is gone and was to have a sequence.
type DefinitionChange struct {
	Set   []Definition  `json:"set"`
	Owner object.RoleID `json:"owner"` // of new ones
}

// DefinitionRef names a definition as of one version.
type DefinitionRef struct {
	OID     object.OID `json:"oid"`
	Version uint64     `json:"version"`
}

// Ref names the definition as it is.
func (d *Definition) Ref() DefinitionRef { return DefinitionRef{d.OID, d.Version} }

// FullName is what the definition is called: no two have the same, and no table has that of a
// sequence.
func (d *Definition) FullName() Name {
	return Name{Schema: d.Schema, Name: d.Name, Space: d.Class.Space()}
}

// Space tells apart names that may be the same in one schema. On disk: append only.
type Space uint8

// The spaces.
const (
	Relations Space = iota // tables and sequences
	Types
	ExtensionNames // a database has one of a name, in whichever schema
	DatabaseNames
)

// Space is the space of names that a definition of the class is in.
func (c Class) Space() Space {
	switch c {
	case TypeClass:
		return Types
	case ExtensionClass:
		return ExtensionNames
	case DatabaseClass:
		return DatabaseNames
	}
	return Relations
}

// Definition finds a definition by its name; nil if there is none.
func (s *Snapshot) Definition(n Name) *Definition {
	if n.Space == Types && n.Name == citext {
		if d := s.citext(); d != nil && d.Schema == n.Schema {
			return d
		}
	}
	return s.Definitions[s.Defined[n]]
}
