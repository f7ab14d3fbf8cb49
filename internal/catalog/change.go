package catalog

import "github.com/ssmr/ssmr/internal/object"

// TableSpec asks the oracle for a new table.
type TableSpec struct {
	// Table is the descriptor; its ID, Version and Fenced are given by the oracle.
	Table *Table `json:"table"`
	// IfNotExists makes a table of that name that exists already a success.
	IfNotExists bool `json:"if_not_exists"`
	// Owner is whose it will be; 0 (logs of before): the bootstrap role's.
	Owner object.RoleID `json:"owner,omitempty"`
	// Comments are those that its parts begin with.
	Comments []Comment `json:"comments,omitempty"`
}

// TableRef names a table as of one version. The oracle refuses a change whose
// version is not current any more (40001): the statement is planned anew.
type TableRef struct {
	ID      object.TableID       `json:"id"`
	Version object.SchemaVersion `json:"version"`
	Name    string               `json:"name"`
}

// Change asks the oracle to replace a table's descriptor.
type Change struct {
	// Base is the descriptor that the change was made from.
	Base TableRef `json:"base"`
	// Table is the new descriptor; the oracle gives it its Version. Columns keep
	// their places, and the primary key stays unless the table is Rekeyed.
	Table *Table `json:"table"`
	// Rekeyed says that the primary key changes, and that the new descriptor is that of an empty table, which
	// takes the place of the old one. That can only be a part of a transaction, which inserts the rows.
	Rekeyed bool `json:"rekeyed,omitempty"`
	// NotNull are indexes of columns that must hold no NULL in any object before
	// the descriptor may become public (23502 otherwise).
	NotNull []int `json:"not_null"`
	// Checks are indexes into Table.Checks of constraints that all objects must
	// satisfy before the descriptor may become public (23514 otherwise).
	Checks []int `json:"checks"`
	// Empty are indexes of columns that were added NOT NULL without a default: the
	// table must hold no object (23502 otherwise).
	Empty []int `json:"empty"`
}

// Verifies reports whether objects that are there must be looked at before the descriptor may become public.
func (c *Change) Verifies() bool { return len(c.NotNull)+len(c.Checks)+len(c.Empty) > 0 }

// Drop asks the oracle to remove tables, schemas and definitions, all or none. What is in a schema has to go
// with it, or it is 40001.
type Drop struct {
	Tables  []TableRef  `json:"tables"`
	Schemas []SchemaRef `json:"schemas,omitempty"`
	// Definitions go with it. What needs them, or the tables, has to go too, or it is 40001.
	Definitions []DefinitionRef `json:"definitions,omitempty"`
	// Entries are replaced with it, as by an EntryChange, and Roles as by a RoleChange.
	Entries []Entry `json:"entries,omitempty"`
	Roles   []Role  `json:"roles,omitempty"`
	// Early says that the defaults and policies which need what goes are taken away by later steps of the same draft.
	Early bool `json:"early,omitempty"`
}

// None reports whether nothing is asked for.
func (d *Drop) None() bool {
	return len(d.Tables)+len(d.Schemas)+len(d.Definitions)+len(d.Entries)+len(d.Roles) == 0
}

// Truncate asks the oracle to empty tables, all or none: each is given a new id,
// and the old id is dropped.
type Truncate struct {
	Tables          []TableRef `json:"tables"`
	RestartIdentity bool       `json:"restart_identity"`
}

// SequenceRestart sets where a sequence stands: setval.
type SequenceRestart struct {
	Sequence object.OID `json:"sequence"`
	State    object.OID `json:"state"` // see Sequence.State
	To       Position   `json:"to"`
}

// EntryChange asks the oracle to replace entries, all or none. Each has the Version that it was
// made from; another one than the oracle has is 40001. An entry that nobody has changed yet
// (Snapshot.Entry) has version 0.
type EntryChange struct {
	Set []Entry `json:"set"`
}
