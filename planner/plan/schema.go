package plan

import (
	"context"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/datum"
	"github.com/ssmr/ssmr/internal/object"
)

// CreateTable makes a table. With Spec.IfNotExists a table of that name that
// exists is a notice (ExistsNotice), also where the oracle says so.
type CreateTable struct {
	Spec catalog.TableSpec
	// Exists says that the catalog that the plan was made from has the table, and
	// that IF NOT EXISTS excuses it: there is nothing to do but the notice.
	Exists bool
	// Notices are told to the client when it is done.
	Notices []Notice
}

// Drop drops tables and schemas, all or none.
type Drop struct {
	Spec catalog.Drop
	// Altered are tables that change with it, before: their policies lose roles.
	Altered []catalog.Change
	// Reduced are tables that lose columns or other parts, before. One that loses its key is written anew.
	Reduced []*AlterTable
	// Settings are those of a database, which go with it.
	Settings []catalog.SettingChange
	// Notices are told to the client when it is done: what goes with what was named, and what IF
	// EXISTS excuses.
	Notices []Notice
}

// ChangeSchema makes a schema, or renames one.
type ChangeSchema struct {
	Change catalog.SchemaChange
	// Notices, where there are some, say that there is nothing to do.
	Notices []Notice
}

// ChangeEntries changes owners and privileges.
type ChangeEntries struct {
	Change  catalog.EntryChange
	Notices []Notice
}

// LockTable locks tables until the end of the transaction.
type LockTable struct {
	Tables []*catalog.Table
	Mode   command.RowLock // of all their objects; 0: nobody is kept out
	NoWait bool
}

// Truncate empties tables, all or none.
type Truncate struct {
	Spec    catalog.Truncate
	Notices []Notice // of what goes with what was named
}

// AlterTable replaces a table's descriptor.
type AlterTable struct {
	// Atomic says that the statement has to be a transaction: what it builds may fail, and it changes more than
	// is taken back with that; or it may wait for a name.
	Atomic bool
	Spec   catalog.Change
	// Drop are views that go with a column, before, and comments that follow a new name.
	Drop catalog.Drop
	// Altered are tables that lose foreign keys or defaults before, as what these need goes.
	Altered []catalog.Change
	// Refill plans what gives the rows which there are what the change makes of them: an UPDATE, or where
	// Spec.Rekeyed an INSERT of what is in the old table. t is the new descriptor. nil: they stay as they are.
	Refill func(ctx context.Context, t, old *catalog.Table) (*Plan, error)
	// Validate are foreign keys that become valid, if all rows have their parents.
	Validate []object.OID
	// Recheck are foreign keys from or to the table whose columns Refill gives other values. Of those that are
	// NOT VALID only what the transaction has deferred is checked.
	Recheck []object.OID
	// Definitions change after the table.
	Definitions catalog.DefinitionChange
	// None says that the table stays as it is (IF EXISTS, IF NOT EXISTS, a name
	// that stays).
	None bool
	// Notices are told to the client when the change is done.
	Notices []Notice
}

// ChangeDefinitions makes or replaces sequences and their like.
type ChangeDefinitions struct {
	Change     catalog.DefinitionChange
	Altered    []AlteredTable          // that change with it, before
	Relabelled *Relabelled             // nil: no value of an enum gets another label
	Settings   []catalog.SettingChange // of a database, which follow its name
	Notices    []Notice
}

// Relabelled is what has a value of an enum whose label changes, and changes behind that.
type Relabelled struct {
	Catalog uint64 // the version in which that is all
	Tables  []*AlterTable
	Domains catalog.DefinitionChange
	Keys    []object.OID // foreign keys over columns of the enum
}

// AlteredTable is a change of a table, and what none of its objects may be then.
type AlteredTable struct {
	catalog.Change
	Violations []command.Violation
}

// CreatesDatabase reports whether it makes a database, which begins with a schema.
func (c *ChangeDefinitions) CreatesDatabase() bool {
	return len(c.Change.Set) == 1 && c.Change.Set[0].Class == catalog.DatabaseClass && c.Change.Set[0].OID == 0
}

// Notice is a message that a schema change tells the client.
type Notice struct {
	Code    string
	Message string
	Detail  string
	Hint    string
}

// ExistsNotice is what CREATE TABLE IF NOT EXISTS says of a table that exists.
func ExistsNotice(table string) Notice {
	return Notice{Code: "42P07", Message: `relation "` + table + `" already exists, skipping`}
}

// VirtualTable is a table in schema ssmr, or of the system, or a sequence, whose rows the executor supplies.
type VirtualTable struct {
	Kind   VirtualKind
	Schema string
	Name   string // without the schema
	// Guarded says that it tells keys of rows, or costs the cluster much: it is for members of
	// pg_monitor.
	Guarded bool
	// Secret is set if only superusers may read it. It is the relation's kind as errors name it: "table" or "view".
	Secret  string
	Columns []VirtualColumn
	// Sequence is the number of the sequence that it is (SequenceRelation).
	Sequence object.OID
}

// VirtualColumn is a column of a VirtualTable.
type VirtualColumn struct {
	Name   string
	Type   datum.Type
	Hidden bool // not in SELECT *
}
