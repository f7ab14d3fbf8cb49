package catalog

import (
	"errors"

	"github.com/ssmr/ssmr/internal/object"
)

// ErrNeedsTransaction accompanies the error of a change that is too large for one entry of the oracle's log. The change had no
// effect. A catalog transaction can make it, because that sends its changes in pieces.
var ErrNeedsTransaction = errors.New("the schema change needs a transaction")

// TableSpec asks the oracle to create a table.
type TableSpec struct {
	// Table is the descriptor. The oracle sets its ID, Version and Fenced fields.
	Table *Table `json:"table"`
	// IfNotExists makes the request succeed if a table with the same name already exists.
	IfNotExists bool `json:"if_not_exists"`
	// Owner is the owner of the new table. 0 means the bootstrap role.
	Owner object.RoleID `json:"owner,omitempty"`
	// Comments holds the initial comments on the table's columns, constraints and other parts.
	Comments []Comment `json:"comments,omitempty"`
}

// TableRef identifies one version of a table's descriptor. If that version is no longer current, the oracle rejects
// the change with a serialization failure (40001) and the statement is planned again.
type TableRef struct {
	ID      object.TableID       `json:"id"`
	Version object.SchemaVersion `json:"version"`
	Name    string               `json:"name"`
}

// TableChange asks the oracle to replace a table's descriptor.
type TableChange struct {
	// Base identifies the descriptor that the new one was derived from.
	Base TableRef `json:"base"`
	// Table is the new descriptor. The oracle sets its Version. Existing columns keep their positions, and the
	// primary key is unchanged unless Rekeyed is set.
	Table *Table `json:"table"`
	// Rekeyed means that the primary key changes. The new descriptor then describes an empty table that replaces
	// the old table. This is only allowed inside a transaction, which must reinsert the rows.
	Rekeyed bool `json:"rekeyed,omitempty"`
	// NotNull lists the columns, by index, that must contain no NULL before the descriptor is published. A NULL
	// fails the change with 23502.
	NotNull []int `json:"not_null"`
	// Checks lists the constraints, by index into Table.Checks, that all rows must satisfy before the descriptor is
	// published. A violation fails the change with 23514.
	Checks []int `json:"checks"`
	// Empty lists the columns, by index, that were added as NOT NULL without a default. If there are any, the table
	// must be empty, or the change fails with 23502.
	Empty []int `json:"empty"`
	// Keeps is the access that remains to statements that were planned with Base.
	Keeps Access `json:"keeps,omitempty"`
	// OldestWriter takes write access away from earlier versions, if Keeps is WriteAccess.
	OldestWriter object.SchemaVersion `json:"oldest_writer,omitempty"`
}

// NeedsValidation reports whether the existing rows must be checked before the descriptor is published.
func (c *TableChange) NeedsValidation() bool { return len(c.NotNull)+len(c.Checks)+len(c.Empty) > 0 }

// DropRequest asks the oracle to drop tables, schemas and definitions atomically. It must include the whole
// contents of each dropped schema, or it fails with a serialization failure (40001). The oracle removes the foreign
// keys that reference a dropped table from the remaining tables.
type DropRequest struct {
	Tables  []TableRef  `json:"tables"`
	Schemas []SchemaRef `json:"schemas,omitempty"`
	// Definitions lists the definitions to drop. The request must also include every object that depends on a
	// dropped definition or table, or it fails with 40001.
	Definitions []DefinitionRef `json:"definitions,omitempty"`
	// Entries and Roles hold new versions of catalog entries and roles. The oracle stores them atomically with the
	// drop, as it would for an EntryChange and a RoleChange.
	Entries []Entry `json:"entries,omitempty"`
	Roles   []Role  `json:"roles,omitempty"`
	// DependentsRemovedLater allows the drop even if column defaults or row security policies still depend on the
	// dropped objects. Later steps of the same catalog transaction must remove these dependencies.
	DependentsRemovedLater bool `json:"early,omitempty"`
}

// IsEmpty reports whether the request drops and changes nothing.
func (d *DropRequest) IsEmpty() bool {
	return len(d.Tables)+len(d.Schemas)+len(d.Definitions)+len(d.Entries)+len(d.Roles) == 0
}

// TruncateRequest asks the oracle to empty tables atomically. Each table gets a new ID, and the rows under its old
// ID are dropped.
type TruncateRequest struct {
	Tables          []TableRef `json:"tables"`
	RestartIdentity bool       `json:"restart_identity"`
}

// SequenceRestart sets the position of a sequence, for setval.
type SequenceRestart struct {
	Sequence object.OID       `json:"sequence"`
	State    object.OID       `json:"state"` // see Sequence.State
	To       SequencePosition `json:"to"`
}

// EntryChange asks the oracle to replace catalog entries atomically. Each entry carries the Version that it was
// derived from, and the change fails with 40001 if that version is no longer current. An entry that has never been
// changed has version 0 (see Snapshot.Entry).
type EntryChange struct {
	Set []Entry `json:"set"`
}

// PlacementGroupChange asks the oracle to replace the placement of all tables that share one set of placement groups.
// The change fails with 40001 unless Tables lists exactly those tables, at their current versions and sorted by ID.
type PlacementGroupChange struct {
	Tables []TablePlacement `json:"tables"`
}

// TablePlacement holds the new placement and rules of one table.
type TablePlacement struct {
	Base      TableRef       `json:"base"`
	Placement Placement      `json:"placement"`
	Rules     PlacementRules `json:"rules,omitzero"`
}
