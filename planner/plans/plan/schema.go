package plan

import (
	"context"
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/format"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/lockmode"
)

// CreateTable creates a table. If Spec.IfNotExists is set and the table exists, the client gets an ExistsNotice
// instead of an error. That also holds if the table was unknown at planning time and the oracle reports the
// duplicate.
type CreateTable struct {
	Spec catalog.TableSpec
	// Exists means that the table already existed at planning time and the statement has IF NOT EXISTS. Execution
	// then only sends the notice.
	Exists bool
	// Parent is the change of the table that gains the new one as a subtable, or nil. It is executed first.
	Parent *AlterTable
	// Notices are sent to the client after the table is created.
	Notices []Notice
}

// Drop drops tables and schemas atomically.
type Drop struct {
	Spec catalog.DropRequest
	// Altered lists the changes that remove a role from the row security policies of tables. They are applied before
	// the drop.
	Altered []catalog.TableChange
	// Reduced lists tables that lose columns or other parts before the drop. A table that loses its primary key is
	// rewritten.
	Reduced []*AlterTable
	// Referencing lists the tables that lose a foreign key because the table that it references is dropped. The oracle
	// changes their descriptors, so they are locked together with the dropped tables.
	Referencing []catalog.TableRef
	// Settings removes the settings of a dropped database.
	Settings []catalog.SettingChange
	// Notices are sent to the client after the drop. They report cascaded drops and missing objects that IF EXISTS
	// skips.
	Notices []Notice
}

// ChangeSchema creates or renames a schema, or changes its placement.
type ChangeSchema struct {
	Change catalog.SchemaChange
	// ChangesPlacement is true if an existing schema gets another placement. Tables then adapts all of its tables.
	ChangesPlacement bool
	Tables           []*AlterTable
	// Notices, if not empty, explain why there is nothing to do.
	Notices []Notice
}

// ChangePrivileges changes the owners and privileges of catalog objects.
type ChangePrivileges struct {
	Change  catalog.EntryChange
	Notices []Notice
}

// LockTable locks tables until the end of the transaction.
type LockTable struct {
	Tables []*catalog.Table
	Mode   lockmode.Mode
	NoWait bool
}

// Truncate empties tables atomically.
type Truncate struct {
	Spec    catalog.TruncateRequest
	Cascade bool
	Notices []Notice // report the tables that CASCADE adds
	// Released holds the changes of the tables that must first stop following a dropped key to a truncated table.
	Released []*AlterTable
}

// AlterTable replaces a table's descriptor.
type AlterTable struct {
	// Atomic means that the statement must run in a transaction. One case is a statement that combines other changes
	// with an index or constraint build that may fail. Outside a transaction, a failure would undo only the build
	// and leave the other changes in place. Another case is a rename, which may have to wait until the new name is
	// free.
	Atomic bool
	// Concurrently forbids an index build to block writers.
	Concurrently bool
	// DetachesConcurrently makes the statement wait for its locks without blocking other sessions. It must be alone in its
	// transaction.
	DetachesConcurrently bool
	Spec                 catalog.TableChange
	// Drop is executed before the table is changed. It drops the views that depend on a dropped column, and updates
	// the comments on renamed objects.
	Drop catalog.DropRequest
	// Altered lists the tables that lose foreign keys or defaults because these depend on something that is being
	// dropped. They are changed before this table.
	Altered []catalog.TableChange
	// PlanRewrite plans the table rewrite that converts the existing rows to the new descriptor t. The plan is an
	// UPDATE or, if Spec.Rekeyed is set, an INSERT from the old table. PlanRewrite is nil if the rows do not
	// change.
	PlanRewrite func(ctx context.Context, t, old *catalog.Table) (*Plan, error)
	// Validate lists foreign keys to mark as valid after checking that every row has its referenced row.
	Validate []object.OID
	// Recheck lists the foreign keys, from or to the table, that must be validated again because the rewrite changes
	// the values in their columns. For a NOT VALID key, only the transaction's deferred checks are run.
	Recheck []object.OID
	// ValidatesFollowedKey means that the rewrite must find the parent of each row, in place of Validate or Recheck.
	ValidatesFollowedKey bool
	// Following lists the changes of the tables that follow this one, and of its subtables. They are executed after this change.
	Following []*AlterTable
	// InTransaction, if not nil, is executed instead of this change inside a transaction. It rewrites the table.
	InTransaction *AlterTable
	// Definitions are changed after the table.
	Definitions catalog.DefinitionChange
	// NoOp means that the table does not change, because of IF EXISTS, IF NOT EXISTS or a rename to the same name.
	NoOp bool
	// Notices are sent to the client after the change.
	Notices []Notice
}

// ChangeDefinitions creates or replaces catalog definitions, such as sequences and types.
type ChangeDefinitions struct {
	Change      catalog.DefinitionChange
	Altered     []AlteredTable          // dependent tables, which are changed first
	TypeRewrite *TypeRewrite            // nil unless an enum value is renamed or attributes change
	Settings    []catalog.SettingChange // database settings that follow a rename
	// Template is the database that CREATE DATABASE copies, or 0. The session executes such a plan itself.
	Template object.OID
	Notices  []Notice
}

// TypeRewrite lists the tables and domains that contain a renamed enum value, or values of a composite type whose
// attributes change. They are changed after the type itself.
type TypeRewrite struct {
	Catalog uint64 // the catalog version for which the lists are complete
	Tables  []*AlterTable
	Domains catalog.DefinitionChange // and routines
	Keys    []object.OID             // foreign keys on columns of the enum type
}

// AlteredTable is a table change, together with the queries that find existing rows that violate the new descriptor.
// The statement fails if one of the queries finds a row.
type AlteredTable struct {
	catalog.TableChange
	Violations []command.ViolationQuery
	Mode       lockmode.Mode // of the table's lock
}

// CreatesDatabase reports whether the change creates a database, which also needs an initial schema.
func (c *ChangeDefinitions) CreatesDatabase() bool {
	return len(c.Change.Set) == 1 && c.Change.Set[0].Class == catalog.DatabaseClass && c.Change.Set[0].OID == 0
}

// Notice is a message that DDL sends to the client.
type Notice struct {
	Code    string
	Message string
	Detail  string
	Hint    string
}

// ExistsNotice returns the notice that CREATE TABLE IF NOT EXISTS sends if the table exists.
func ExistsNotice(table string) Notice {
	return Notice{Code: "42P07", Message: `relation "` + table + `" already exists, skipping`}
}

// VirtualTable is a relation whose rows the executor computes: a table in schema ssmr, a system catalog or a
// sequence.
type VirtualTable struct {
	Kind   VirtualKind
	Schema string
	Name   string // without the schema
	// Feature is the feature that added the table. It is zero if the baseline has the table.
	Feature format.Feature
	// MonitorOnly restricts the table to members of pg_monitor, because it reveals row keys or is expensive for the
	// cluster to compute.
	MonitorOnly bool
	// SuperuserOnlyKind is set if only superusers may read the relation. It is the relation's kind as errors name
	// it: "table" or "view".
	SuperuserOnlyKind string
	Columns           []VirtualColumn
	// Sequence is the sequence's OID if Kind is SequenceRelation.
	Sequence object.OID
	// Rows is the estimated number of rows if Kind is CatalogRelation.
	Rows float64
	// ListsColumns is true if the rows describe the columns of tables or keys, in their order. Clients rely on that
	// order without ORDER BY.
	ListsColumns bool
}

// VirtualColumn is a column of a VirtualTable.
type VirtualColumn struct {
	Name   string
	Type   datum.Type
	Hidden bool // not in SELECT *
	// Matches is the estimated number of rows with one value, if a VirtualScan can look rows up by the column.
	// Otherwise it is 0.
	Matches float64
	// Narrow is true if such a lookup finds the rows of about one object, unlike a lookup by schema.
	Narrow bool
}

// WithoutBuilds returns a change in which the indexes and foreign keys that need a build are already valid.
func WithoutBuilds(change catalog.TableChange) catalog.TableChange {
	t := *change.Table
	t.Indexes, t.ForeignKeys = slices.Clone(t.Indexes), slices.Clone(t.ForeignKeys)
	for i := range t.Indexes {
		t.Indexes[i].Building = false
	}
	for i := range t.ForeignKeys {
		t.ForeignKeys[i].Building = false
	}
	change.Table = &t
	return change
}
