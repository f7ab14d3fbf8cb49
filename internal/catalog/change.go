package catalog

import "github.com/ssmr/ssmr/internal/object"

// TableSpec asks the oracle for a new table.
type TableSpec struct {
	// Table is the descriptor; its ID, Version and Fenced are given by the oracle.
	Table *Table
	// IfNotExists makes a table of that name that exists already a success.
	IfNotExists bool
	// Owner is whose it will be; 0 (logs of before): the bootstrap role's.
	Owner object.RoleID `json:",omitempty"`
	// Comments are those that its parts begin with.
	Comments []Comment `json:",omitempty"`
}

// TableRef names a table as of one version. The oracle refuses a change whose
// version is not current any more (40001): the statement is planned anew.
type TableRef struct {
	ID      object.TableID
	Version object.SchemaVersion
	Name    string
}

// Change asks the oracle to replace a table's descriptor.
type Change struct {
	// Base is the descriptor that the change was made from.
	Base TableRef
	// Table is the new descriptor; the oracle gives it its Version. Columns keep
	// their places, and the primary key stays unless the table is Rekeyed.
	Table *Table
	// Rekeyed says that the primary key changes, and that the new descriptor is that of an empty table, which
	// takes the place of the old one. That can only be a part of a transaction, which inserts the rows.
	Rekeyed bool `json:",omitempty"`
	// NotNull are indexes of columns that must hold no NULL in any object before
	// the descriptor may become public (23502 otherwise).
	NotNull []int
	// Checks are indexes into Table.Checks of constraints that all objects must
	// satisfy before the descriptor may become public (23514 otherwise).
	Checks []int
	// Empty are indexes of columns that were added NOT NULL without a default: the
	// table must hold no object (23502 otherwise).
	Empty []int
}

// Verifies reports whether objects that are there must be looked at before the descriptor may become public.
func (c *Change) Verifies() bool { return len(c.NotNull)+len(c.Checks)+len(c.Empty) > 0 }

// Drop asks the oracle to remove tables, schemas and definitions, all or none. What is in a schema has to go
// with it, or it is 40001.
type Drop struct {
	Tables  []TableRef
	Schemas []SchemaRef `json:",omitempty"`
	// Definitions go with it. What needs them, or the tables, has to go too, or it is 40001.
	Definitions []DefinitionRef `json:",omitempty"`
	// Entries are replaced with it, as by an EntryChange, and Roles as by a RoleChange.
	Entries []Entry `json:",omitempty"`
	Roles   []Role  `json:",omitempty"`
	// Early says that the defaults and policies which need what goes are taken away by later steps of the same draft.
	Early bool `json:",omitempty"`
}

// None reports whether nothing is asked for.
func (d *Drop) None() bool {
	return len(d.Tables)+len(d.Schemas)+len(d.Definitions)+len(d.Entries)+len(d.Roles) == 0
}

// Truncate asks the oracle to empty tables, all or none: each is given a new id,
// and the old id is dropped.
type Truncate struct {
	Tables          []TableRef
	RestartIdentity bool
}

// SequenceRestart sets where a sequence stands: setval.
type SequenceRestart struct {
	Sequence object.OID
	State    object.OID // see Sequence.State
	To       Position
}

// EntryChange asks the oracle to replace entries, all or none. Each has the Version that it was
// made from; another one than the oracle has is 40001. An entry that nobody has changed yet
// (Snapshot.Entry) has version 0.
type EntryChange struct {
	Set []Entry
}
