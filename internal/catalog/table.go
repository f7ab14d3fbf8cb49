package catalog

import (
	"cmp"

	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/datum"
)

// Table is one version of a table's descriptor. A published descriptor is immutable, so a schema change creates a
// new one.
//
// Expressions over a row refer to columns by their index in Columns. The SystemColumns follow after the last of
// these.
type Table struct {
	ID      object.TableID       `json:"id"`
	OID     object.OID           `json:"oid"`
	Schema  object.OID           `json:"schema"`
	Version object.SchemaVersion `json:"version"`
	Name    string               `json:"name"`
	// Columns lists the columns in order of creation. A dropped column keeps its position, because stored rows
	// identify columns by index.
	Columns []Column `json:"columns"`
	// PrimaryKey holds indexes into Columns, in key order. It is never empty: a table declared without a primary
	// key gets a hidden uuid column.
	PrimaryKey []int             `json:"primaryKey"`
	KeyName    string            `json:"keyName"` // primary key constraint name; "<table>_pkey" by default
	Checks     []CheckConstraint `json:"checks,omitempty"`
	// Indexes lists the secondary indexes, oldest first. If a row violates several of them, the error names the
	// first.
	Indexes []Index `json:"indexes,omitempty"`
	// ForeignKeys reference only tables of the same catalog version, because dropping a table removes the keys to it.
	ForeignKeys []ForeignKey `json:"foreignKeys,omitempty"`
	// Referrers lists the tables that have or once had a foreign key to this table, in ascending order. Adding a
	// referrer creates a new version of this descriptor. A statement that was planned before the foreign key existed
	// is then rejected, so it cannot change this table's rows unchecked.
	Referrers []object.OID `json:"referrers,omitempty"`
	// TriggersDisabled means that writes to the table neither check foreign keys nor run referential actions.
	// PostgreSQL implements both as triggers.
	TriggersDisabled bool `json:"triggersDisabled,omitempty"`
	// Triggers lists the user-defined triggers by name, which is the order in which they fire. TriggersDisabled does
	// not affect them.
	Triggers []Trigger `json:"triggers,omitempty"`
	// IndexEntries means that this is the hidden table of a global index. See EntryTable.
	IndexEntries bool `json:"indexEntries,omitempty"`
	// View is set if the table is a view or a materialized view.
	View *View `json:"view,omitempty"`
	// Security holds the row-level security settings and policies.
	Security  RowSecurity    `json:"security,omitzero"`
	Placement Placement      `json:"placement"`
	Rules     PlacementRules `json:"rules,omitzero"`
	// Fenced means that a schema change is in progress. Statements must wait until the next version is published,
	// unless Blocks says otherwise.
	Fenced bool `json:"fenced,omitempty"`
	// Holder is the transaction that is changing a fenced table. No other transaction can change the descriptor
	// until the holder ends. Holder is zero if the schema change is not part of a larger transaction.
	Holder object.TransactionID `json:"holder,omitzero"`
	// Compatible says which earlier versions statements may still use. The oracle sets it together with Version.
	Compatible Compatibility `json:"compatible,omitzero"`
	// ReplicaIdentity is set by ALTER TABLE ... REPLICA IDENTITY.
	ReplicaIdentity ReplicaIdentity `json:"replica_identity,omitempty"`
	// Rewrites changes in a transaction that rewrites the table and does nothing else to its rows. The change log has records of
	// such a transaction, but a replication stream omits them. Any other transaction that changes ID has emptied the table.
	Rewrites uint32 `json:"rewrites,omitempty"`
	// Spread is set if the server has chosen the table's placement, and no user has changed it since.
	Spread AutoSpread `json:"spread,omitzero"`
	// Shared is set by the option tenant = 'shared'. It needs format.SharedTables. See SharedByTenants.
	Shared bool `json:"shared,omitempty"`
	// Shadow marks the hidden copy that an online rewrite is building. It does not keep the objects that it uses from being dropped.
	Shadow bool `json:"shadow,omitempty"`
	// Database tells partitions, which know no schemas, whose resources the table uses. It is a result of DatabaseOrInitial, or 0 if
	// the descriptor predates format.DatabaseIsolation. The oracle sets it. A staged table names the database that will receive it.
	Database object.OID `json:"database,omitempty"`
	// Division is set for a table with PARTITION BY, and Subtable for one with PARTITION OF or INHERITS.
	Division *Division `json:"division,omitempty"`
	Subtable *Subtable `json:"subtable,omitempty"`
	// KeyOptions is like Index.Options for a declared primary key that is the storage key.
	KeyOptions []string `json:"key_options,omitempty"`
	// Unlogged keeps the table out of publications. Its rows are stored like any others.
	Unlogged bool `json:"unlogged,omitempty"`
}

// Column describes one column.
type Column struct {
	Name    string     `json:"name"`
	Type    datum.Type `json:"type"`
	NotNull bool       `json:"notNull,omitempty"`
	// Collation is the name of the declared collation if it is predefined, and UserCollation is its OID otherwise.
	// Both are zero for the default collation.
	Collation     string     `json:"collation,omitempty"`
	UserCollation object.OID `json:"user_collation,omitempty"`
	// UsesCType is true if the collation also decides which characters are letters. It is false for a column that was
	// declared before format version 9, because its indexes may contain the results of lower under Unicode rules.
	UsesCType bool `json:"uses_ctype,omitempty"`
	// Domain is set if the column was declared with a domain type. Type is then the domain's base type.
	Domain  *ColumnDomain `json:"domain,omitempty"`
	Default *DefaultExpr  `json:"default,omitempty"`
	// Generated is the expression of a generated column (GENERATED ALWAYS AS ... STORED), or nil for other columns.
	Generated *DefaultExpr `json:"generated,omitempty"`
	// Serial is set for serial and identity columns, and for columns whose default is the next value of a sequence.
	// Sequence is the OID of that sequence.
	Serial   bool       `json:"serial,omitempty"`
	Sequence object.OID `json:"sequence,omitempty"`
	// NewSequence is the template from which the oracle creates the sequence of a new column. It is nil if the
	// column already has a sequence or gets one with default parameters.
	NewSequence *Definition `json:"newSequence,omitempty"`
	Always      bool        `json:"always,omitempty"`   // GENERATED ALWAYS AS IDENTITY
	Identity    bool        `json:"identity,omitempty"` // declared as identity, not as serial
	Hidden      bool        `json:"hidden,omitempty"`   // not in SELECT *
	Dropped     bool        `json:"dropped,omitempty"`
	// GroupCopy marks a following table's hidden copy of one of its parent's placement group columns. No statement can name
	// it. It is NULL in a row that was inserted without a parent, and in the descendants of such a row.
	GroupCopy bool `json:"group_copy,omitempty"`
	// IndexValue marks a hidden generated column that holds the value of an index expression. No statement can name it.
	IndexValue bool `json:"index_value,omitempty"`
	// Missing is the column's value in rows that were written before the column was added, encoded by
	// datum.AppendDatum. Nil means NULL.
	Missing []byte `json:"missing,omitempty"`
	// Redeclared marks a column that a table with INHERITS has declared itself. It stays if the parent drops its column.
	Redeclared bool `json:"redeclared,omitempty"`
}

// DefaultExpr is the default expression of a column or domain. Text is its SQL source, for display. Expr is its
// encoding (see expr.Append), for the planner.
type DefaultExpr struct {
	Text string `json:"text"`
	Expr []byte `json:"expr"`
	// Dependencies lists the tables, sequences and types that the expression referred to when it was created. See
	// Table.Dependencies.
	Dependencies []object.OID `json:"needs,omitempty"`
	// HasDomain means that the expression of a generated column has the column's domain, so its value is not checked again.
	HasDomain bool `json:"hasDomain,omitempty"`
	// NewSequences lists the sequences that the expression names, but that are created together with it. It maps each literal
	// to the name in a Column.NewSequence. The oracle replaces the literals by OIDs, and clears the map.
	NewSequences map[string]string `json:"new_sequences,omitempty"`
}

// Dependencies returns the objects that the table's collations, column defaults and row security policies
// refer to, and the routines that its expressions call. The oracle uses the list to keep a DROP of these objects from
// racing with the statement that adds the reference.
func (t *Table) Dependencies() (list []object.OID) {
	for i := range t.Columns {
		if d := t.Columns[i].Default; d != nil {
			list = append(list, d.Dependencies...)
		}
		if c := &t.Columns[i]; c.UserCollation != 0 && !c.Dropped {
			list = append(list, c.UserCollation)
		}
	}
	for i := range t.Indexes {
		for _, k := range t.Indexes[i].Keys {
			if k.UserCollation != 0 {
				list = append(list, k.UserCollation)
			}
		}
	}
	for i := range t.Security.Policies {
		list = append(list, t.Security.Policies[i].Dependencies...)
	}
	for i := range t.Triggers {
		list = append(list, t.Triggers[i].Dependencies...)
	}
	for _, call := range append(t.ownRowRoutines(), t.IndexRoutines()...) {
		list = append(list, object.OID(call.OID))
	}
	if t.View != nil {
		for _, use := range t.View.Uses {
			if id := cmp.Or(use.Routine, use.Collation); id != 0 {
				list = append(list, id)
			} else if row := (datum.Type{OID: uint32(use.Type)}); row.IsComposite() {
				list = append(list, UserTypeOID(row))
			}
		}
	}
	return list
}

// CheckConstraint is a CHECK constraint.
type CheckConstraint struct {
	Name string `json:"name"`
	Text string `json:"text"`
	Expr []byte `json:"expr"`
	// NotValid means that rows that existed before the constraint may violate it.
	NotValid bool `json:"notValid,omitempty"`
	// NoInherit means that subtables do not get the constraint.
	NoInherit bool `json:"noInherit,omitempty"`
	// Untested marks a domain's NOT VALID constraint that stored values may violate. Before format version 13, they
	// had to satisfy even such a constraint.
	Untested bool `json:"untested,omitempty"`
	// Redeclared means the same as Column.Redeclared.
	Redeclared bool `json:"redeclared,omitempty"`
}

// Placement specifies the placement policy that chooses the partition for a table's new rows.
type Placement struct {
	Policy  string            `json:"policy"`
	Options map[string]string `json:"options,omitempty"`
	// IsPlugin means that the policy is a plugin (see Snapshot.Policies). Such a policy cannot be dropped while a
	// table uses it.
	IsPlugin bool `json:"program,omitempty"`
	// Static means that the home partition of every object is computed from its key. The directory then only lists
	// objects that were moved or pinned.
	//
	// Columns selects the key columns that are hashed to compute the home partition, by their positions in
	// Table.PrimaryKey. If Columns is empty, the whole object ID is hashed.
	Static  bool  `json:"static,omitempty"`
	Columns []int `json:"columns,omitempty"`
	// Group is set if the table has placement groups. Columns then lists the group's columns.
	Group PlacementGroup `json:"group,omitzero"`
	// Follow is the foreign key along which each row joins the placement group of its parent row, or 0. The group
	// columns are then hidden copies of the parent's.
	Follow object.OID `json:"follow,omitempty"`
	// AwaitedKey is the name of a foreign key that the table will follow once that is possible. A schema change also uses
	// it for a key that has no OID yet (see Table.ResolveFollowedKey).
	AwaitedKey string `json:"awaited_key,omitempty"`
	// AwaitedColumns holds the columns of the followed key that was dropped. A new key on these columns becomes the awaited one.
	AwaitedColumns []int `json:"awaited_columns,omitempty"`
	// Replicated means that every partition has a copy of the table's rows. See Table.CopyTable.
	Replicated bool `json:"replicated,omitempty"`
	// Slot is the hash slot of all rows of a table with AutoPolicy. MovedTo lists the partitions to which single rows of
	// such a table may have been moved, in ascending order.
	Slot    object.HashSlot      `json:"slot,omitempty"`
	MovedTo []object.PartitionID `json:"moved_to,omitempty"`
	// OverridesDefault means that the user has named AutoPolicy, or has chosen HashPolicy while that was not the default. A dump
	// names these policies only in that case, so that PostgreSQL can restore the dumps of ordinary tables.
	OverridesDefault bool `json:"overrides_default,omitempty"`
	// Schema is a copy of Schema.Placement. If it is set, Group has neither columns nor a name.
	Schema SchemaPlacement `json:"schema,omitzero"`
}

// The system columns, which are hidden but can be selected by name. In a row they follow the table's own columns,
// in this order.
const (
	PartitionColumn = iota // _partition, integer
	LocationColumn         // _location_version, bigint
	RevisionColumn         // _revision, bigint
	systemColumns
)

// SystemColumns describes the hidden columns of every table. SystemColumns[i] has the index len(table.Columns)+i in
// a row.
var SystemColumns = [systemColumns]Column{
	PartitionColumn: {Name: "_partition", Type: datum.Int4, NotNull: true, Hidden: true},
	LocationColumn:  {Name: "_location_version", Type: datum.Int8, NotNull: true, Hidden: true},
	RevisionColumn:  {Name: "_revision", Type: datum.Int8, NotNull: true, Hidden: true},
}

// Partition describes a partition and the nodes that hold its replicas.
type Partition struct {
	ID       object.PartitionID `json:"id"`
	Replicas []object.NodeID    `json:"replicas"`
	// RaftGroup is the Raft group that orders the partition's commands. Other partitions and the oracle may share
	// it, in which case they have the same replicas and the same leader.
	RaftGroup object.RaftGroupID `json:"group"`
	PartitionLimits
}

// Snapshot is the whole catalog as of one entry in the oracle's log. It is immutable.
type Snapshot struct {
	Version uint64
	Objects
	Schemas SchemaSet
	// Database is the database that Schemas is restricted to (see ForDatabase). It is 0 for the initial database
	// and for an unrestricted snapshot.
	Database     object.OID
	unrestricted *Snapshot         // source of a ForDatabase snapshot; otherwise nil
	Cluster      Cluster           // nodes, Raft groups and cluster settings
	Partitions   []Partition       // sorted by ID
	Policies     []PlacementPolicy // placement policy plugins, sorted by name
	Roles        []Role            // sorted by name
	Settings     []Setting         // session defaults of roles and databases
	// Slots maps each hash slot to its partition and the version of that assignment.
	Slots []object.Location // the length is object.NumHashSlots
	// Groups has a descriptor for each PlacementGroup.ID (see describeGroups).
	Groups TableMap
	// GroupedEntries holds the EntryTablesInGroups of all tables.
	GroupedEntries TableMap
}
