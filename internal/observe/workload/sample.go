package workload

import (
	"context"
	"time"

	"github.com/ssmr/ssmr/internal/object"
)

// Sample describes one committed transaction or standalone statement that accessed a user table. It is immutable.
type Sample struct {
	At   time.Time     `json:"at"`
	Node object.NodeID `json:"node"` // the node of the client's session
	// Weight is the number of transactions that the sample stands for. It is at least 1.
	Weight float64 `json:"weight"`
	// Statements has the transaction's distinct statements, in the order of their first execution.
	Statements []Statement `json:"statements"`
	// Accesses has the distinct accesses, in the order in which they first happened.
	Accesses []Access `json:"accesses"`
	// Truncated means that the transaction made more accesses than a sample can hold. Partitions is still complete.
	Truncated bool `json:"truncated,omitempty"`
	// Partitions lists the partitions in which the transaction read, locked or wrote, in ascending order. It omits
	// partitions that only redirected a request, or that a snapshot included although nothing was read from them. A
	// read of a reference table adds a partition only if it is locked or validated, or if there is no other.
	Partitions []object.PartitionID `json:"partitions"`
}

// Statement identifies a statement without its constants.
type Statement struct {
	Text     string        `json:"text"` // as in ssmr.statements
	Role     object.RoleID `json:"role"`
	Database object.OID    `json:"database,omitempty"`
}

// Access describes a statement's use of one row, of one global index entry, or of the rows that a search finds.
type Access struct {
	Statement int `json:"statement"` // index into Sample.Statements
	// Table is the user table. For an index entry it is the indexed table, and for a foreign key check the table in
	// which the check looks.
	Table object.OID `json:"table"`
	// Storage and Version identify the table's descriptor at the time of the access. If they differ from the current
	// catalog.Table.ID and Version, the placement may have changed since.
	Storage object.TableID       `json:"storage,omitempty"`
	Version object.SchemaVersion `json:"version,omitempty"`
	Kind    Kind                 `json:"kind"`
	// Index is the global index if the object is an index entry, and otherwise 0.
	Index object.OID `json:"index,omitempty"`
	// ForeignKey is the constraint whose check or action made the access, or 0.
	ForeignKey object.OID `json:"foreign_key,omitempty"`
	// ID is the object's ID. For a search it is the common prefix of the keys searched, or empty if there is none.
	ID     []byte `json:"id,omitempty"`
	Search bool   `json:"search,omitempty"`
	// Keys has those values of the row's primary key, unique key and foreign key columns that the statement knew. For a
	// search, these are the values that it required, and a list of alternatives gives one access each. The values
	// that an UPDATE assigns, NULLs and long values are omitted. The storage key counts as the primary key.
	//
	// A search also lists the other columns that it required to equal one value, but withholds that value.
	Keys []ColumnValue `json:"keys,omitempty"`
	// Joined lists the other tables of the statement whose rows a join reaches from these along a foreign key, in
	// either direction.
	Joined []object.OID `json:"joined,omitempty"`
	// Partition is the partition that served the access, or 0 if all partitions were asked.
	Partition object.PartitionID `json:"partition"`
}

// ColumnValue is the value of one column.
type ColumnValue struct {
	Column int    `json:"column"` // index into catalog.Table.Columns
	Value  []byte `json:"value"`  // encoded by datum.AppendDatum; empty if it is withheld
}

// Withheld reports whether only the column is known.
func (v ColumnValue) Withheld() bool { return len(v.Value) == 0 }

// Kind is the operation of an Access.
type Kind uint8

// The values are sent between nodes, so only append new ones.
const (
	Read Kind = iota
	Create
	Update
	Delete
)

// Source provides the samples of the whole cluster.
type Source interface {
	// Samples returns the matching samples of the reachable nodes, oldest first. If they exceed a limit of the query,
	// it returns a uniform subset with correspondingly greater weights.
	Samples(ctx context.Context, q Query) ([]Sample, error)
}

// Filter selects samples. The zero value selects all.
type Filter struct {
	Since    time.Time  `json:"since"`
	Database object.OID `json:"database,omitempty"` // as in Statement; 0 selects all databases
}

// Query is a request to a Source.
type Query struct {
	Filter
	// MaxSamples limits the result, and MaxBytes roughly limits its encoded size. Both default to the capacity of one
	// node.
	MaxSamples, MaxBytes int
	// Reserve is called with the estimated memory of the result, before any sample is transferred. It may be nil.
	Reserve func(bytes int64) error
}

// MigrationApplication is the application_name of "ssmr-server migrate". Its statements are not sampled, because they say nothing
// about the workload that will follow.
const MigrationApplication = "ssmr_migration"
