package catalog

import (
	"github.com/ssmr/ssmr/internal/datum"
	"github.com/ssmr/ssmr/internal/format"
	"github.com/ssmr/ssmr/internal/object"
)

// Table describes a table as of one schema version. A descriptor that others
// can see is never changed: a schema change makes a new one.
//
// Expressions over a row of the table address columns by their index in
// Columns; the hidden columns follow behind (SystemColumns).
type Table struct {
	ID      object.TableID       `json:"id"`
	OID     object.OID           `json:"oid"`
	Schema  object.OID           `json:"schema"`
	Version object.SchemaVersion `json:"version"`
	Name    string               `json:"name"`
	// Columns in the order of their creation. A dropped column keeps its place,
	// because a row names its columns by index.
	Columns []Column `json:"columns"`
	// PrimaryKey holds indexes into Columns, in key order. Never empty: a table
	// declared without one has a hidden uuid column.
	PrimaryKey []int   `json:"primaryKey"`
	KeyName    string  `json:"keyName"` // the constraint's name, "<table>_pkey" unless given
	Checks     []Check `json:"checks,omitempty"`
	// Indexes are those beside the primary key's, oldest first: of several that a row breaks, the first is named.
	Indexes     []Index      `json:"indexes,omitempty"`
	ForeignKeys []ForeignKey `json:"foreignKeys,omitempty"`
	// Referrers are the tables that have, or had, foreign keys to this one, ascending. A table gets a new
	// version with each, so that nobody changes its rows who does not know.
	Referrers []object.OID `json:"referrers,omitempty"`
	// TriggersDisabled says that writes of the table neither check foreign keys nor take their actions, which are
	// triggers in PostgreSQL.
	TriggersDisabled bool `json:"triggersDisabled,omitempty"`
	// IndexEntries says that the objects are the entries of a global index; see EntryTable.
	IndexEntries bool `json:"indexEntries,omitempty"`
	// View is set where the table is a view.
	View *View `json:"view,omitempty"`
	// Security says who may see and write which of the rows.
	Security  RowSecurity `json:"security,omitzero"`
	Placement Placement   `json:"placement"`
	Rules     Rules       `json:"rules,omitzero"`
	// Fenced says that a schema change is under way: no statement may start on
	// this descriptor until the next one is public.
	Fenced bool `json:"fenced,omitempty"`
	// Holder is the transaction that changes a fenced table, and has it for itself until it ends;
	// zero where the change is a transaction of its own.
	Holder object.TransactionID `json:"holder,omitzero"`
}

// UnmarshalJSON reads a descriptor. One that was written before there were schemas is of public,
// and of a table that has its first id.
func (t *Table) UnmarshalJSON(b []byte) error {
	type plain Table
	if err := format.Unmarshal(b, (*plain)(t)); err != nil {
		return err
	}
	if t.Schema == 0 {
		t.Schema = PublicSchema
	}
	if t.OID == 0 {
		t.OID = object.OID(t.ID)
	}
	return nil
}

// Column describes one column.
type Column struct {
	Name    string     `json:"name"`
	Type    datum.Type `json:"type"`
	NotNull bool       `json:"notNull,omitempty"`
	// Collation is the one that the column was declared with; empty: the default.
	Collation string `json:"collation,omitempty"`
	// Domain is set where the column was declared with one; Type is the type below it then.
	Domain  *ColumnDomain `json:"domain,omitempty"`
	Default *Default      `json:"default,omitempty"`
	// Generated computes the column from the others (GENERATED ALWAYS AS ... STORED); nil: it is no such one.
	Generated *Default `json:"generated,omitempty"`
	// Serial is set for serial and identity columns, and where the default is the next value of a
	// sequence. Sequence is its number.
	Serial   bool       `json:"serial,omitempty"`
	Sequence object.OID `json:"sequence,omitempty"`
	// NewSequence is what the oracle makes the sequence of a new column from; nil where it has one, or gets
	// the usual one.
	NewSequence *Definition `json:"newSequence,omitempty"`
	Always      bool        `json:"always,omitempty"`   // GENERATED ALWAYS AS IDENTITY
	Identity    bool        `json:"identity,omitempty"` // declared as identity, not as serial
	Hidden      bool        `json:"hidden,omitempty"`   // not in SELECT *
	Dropped     bool        `json:"dropped,omitempty"`
	// Missing is the value of the column in rows written before the column was
	// added, as datum.AppendDatum; nil means NULL.
	Missing []byte `json:"missing,omitempty"`
}

// Default is a column's default: its text for people, its encoding (expr.Append)
// for the planner.
type Default struct {
	Text string `json:"text"`
	Expr []byte `json:"expr"`
	// Needs are the tables, sequences and types that a default named when it was made: see Table.Needs.
	Needs []object.OID `json:"needs,omitempty"`
}

// Needs are the tables, sequences and types that the table's defaults and policies name. The oracle keeps a drop of these from
// crossing the statement that names them; what older versions have made is not among them.
func (t *Table) Needs() (list []object.OID) {
	for i := range t.Columns {
		if d := t.Columns[i].Default; d != nil {
			list = append(list, d.Needs...)
		}
	}
	for i := range t.Security.Policies {
		list = append(list, t.Security.Policies[i].Needs...)
	}
	return list
}

// Check is a CHECK constraint over one row.
type Check struct {
	Name string `json:"name"`
	Text string `json:"text"`
	Expr []byte `json:"expr"`
	// NotValid says that rows which were there before it may break it.
	NotValid bool `json:"notValid,omitempty"`
	// NoInherit is kept to be shown: no table inherits from another.
	NoInherit bool `json:"noInherit,omitempty"`
}

// Placement names the policy that chooses where new objects of the table live.
type Placement struct {
	Policy  string            `json:"policy"`
	Options map[string]string `json:"options,omitempty"`
	// Program says that the policy is a program of its own (Snapshot.Policies), which
	// cannot be dropped while a table has it.
	Program bool `json:"program,omitempty"`
	// Static is set where the home of every object follows from its key alone,
	// so that the directory holds only objects that were moved or pinned. Columns are then
	// the indexes into PrimaryKey whose values are hashed; empty means the whole
	// object id.
	Static  bool  `json:"static,omitempty"`
	Columns []int `json:"columns,omitempty"`
	// Group is set where rows live together by their first key columns. Columns are these then.
	Group Group `json:"group,omitzero"`
}

// Hidden columns that any SELECT can name, in the order in which they follow
// the table's own columns in a row.
const (
	PartitionColumn = iota // _partition, integer
	LocationColumn         // _location_version, bigint
	RevisionColumn         // _revision, bigint
	systemColumns
)

// SystemColumns are the hidden columns of every table: column i of these has
// the row index len(table.Columns)+i.
var SystemColumns = [systemColumns]Column{
	PartitionColumn: {Name: "_partition", Type: datum.Int4, NotNull: true, Hidden: true},
	LocationColumn:  {Name: "_location_version", Type: datum.Int8, NotNull: true, Hidden: true},
	RevisionColumn:  {Name: "_revision", Type: datum.Int8, NotNull: true, Hidden: true},
}

// Partition describes a partition: where its replicas are.
type Partition struct {
	ID       object.PartitionID `json:"id"`
	Replicas []object.NodeID    `json:"replicas"`
	// Group orders the partition's commands; others may be in it, the oracle too. All
	// that are in one have the same replicas and the same leader.
	Group object.GroupID `json:"group"`
	PartitionLimits
}

// Snapshot is the whole catalog as of one entry of the oracle's log. Immutable.
type Snapshot struct {
	Version uint64
	Tables  map[object.TableID]*Table
	Names   map[Name]*Table       // of Tables
	Numbers map[object.OID]*Table // of Tables, by the numbers that these keep
	Schemas []Schema              // ascending by name
	// Database is the one whose schemas these are (see In); 0: the first one, or all.
	Database object.OID
	whole    *Snapshot             // that this one is a part of; nil: itself
	Entries  map[object.OID]*Entry // see Snapshot.Entry
	// Definitions are those of what is neither table nor schema, and Defined their numbers by name.
	Definitions map[object.OID]*Definition
	Defined     map[Name]object.OID
	Partitions  []Partition // ascending by id
	Policies    []Policy    // programs, ascending by name
	Roles       []Role      // ascending by name
	Settings    []Setting   // of roles and databases
	// Slots says which partition each slot belongs to, and since when.
	Slots []object.Location // object.Slots long
	// Groups are the groups of Tables, as GroupsOf gives them; nil: there are none.
	Groups map[object.TableID]*Table
	// GroupedEntries are the tables of index entries that live in these, as GroupedEntriesOf gives them.
	GroupedEntries map[object.TableID]*Table
}

// TableByOID finds a table by the number that it keeps; nil if there is none.
func (s *Snapshot) TableByOID(id object.OID) *Table { return s.Numbers[id] }

// SetTables has a snapshot that is being made know these tables, which are its own from then on.
func (s *Snapshot) SetTables(tables map[object.TableID]*Table) {
	s.Tables, s.Names, s.Numbers = tables, make(map[Name]*Table, len(tables)), make(map[object.OID]*Table, len(tables))
	for _, t := range tables {
		s.Names[t.FullName()], s.Numbers[t.OID] = t, t
	}
}

// PutTable adds a table to a snapshot that is being made, or puts it in the place of the one that has its number.
func (s *Snapshot) PutTable(t *Table) {
	if old := s.Numbers[t.OID]; old != nil {
		s.RemoveTable(old)
	}
	s.Tables[t.ID], s.Names[t.FullName()], s.Numbers[t.OID] = t, t, t
}

// RemoveTable takes a table out of a snapshot that is being made.
func (s *Snapshot) RemoveTable(t *Table) {
	delete(s.Tables, t.ID)
	delete(s.Names, t.FullName())
	delete(s.Numbers, t.OID)
}
