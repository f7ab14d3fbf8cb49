package placement

import (
	"context"
	"fmt"
)

// Policy chooses the partitions for new objects (rows). ssmr calls it in batches when objects are created, and
// never to serve a read or an update.
//
// Its methods must be safe for concurrent use. The server validates every placement. If the chosen partition does
// not exist or does not accept objects, the table's fallback policy places the object instead.
type Policy interface {
	// Name returns the name by which tables select the policy: WITH (placement = '<name>').
	Name() string
	// Version returns a human-readable version of the policy.
	Version() string
	// Place returns one placement for each object of the batch, in the same order. An error fails the whole batch.
	Place(ctx context.Context, batch *Batch) ([]Placement, error)
}

// Configurer is an optional interface of a Policy that accepts per-table options.
type Configurer interface {
	// Configure validates a table's options and returns the policy to use for that table. It should return an
	// *OptionError if an option is invalid.
	Configure(options Options, table Table) (Policy, error)
}

// Static is an optional interface of a Policy whose placement depends only on the primary key. Any node can compute
// the partition of a statically placed object, so the object needs no entry in the cluster's location directory and
// Place is not called.
type Static interface {
	// StaticColumns returns the primary key columns that are hashed to find an object's home partition. An empty
	// list means the whole key. ok is false if the table's placement is not static.
	StaticColumns(table Table) (columns []string, ok bool)
}

// Table describes a table to a policy.
type Table struct {
	Name    string
	Columns []Column
	// Key holds the names of the primary key's columns, in key order.
	Key []string
	// Schema is the name that the table's schema had when the table was last altered. It is empty if the server
	// predates schema support.
	Schema string
	// Group holds the names of the columns that identify a placement group: rows with equal values in these columns
	// are stored in the same partition. Tables with the same GroupName share their placement groups. If Group is
	// empty, each row is placed individually.
	Group     []string
	GroupName string
}

// Column describes a column of a table to a policy.
type Column struct {
	Name string
	Type string // as printed by format_type, for example "character varying(20)"
}

// Column returns the index of the named column, or -1 if the table has no such column.
func (t *Table) Column(name string) int {
	for i := range t.Columns {
		if t.Columns[i].Name == name {
			return i
		}
	}
	return -1
}

// InKey reports whether a column belongs to the primary key.
func (t *Table) InKey(name string) bool {
	for _, k := range t.Key {
		if k == name {
			return true
		}
	}
	return false
}

// Batch is the input of one Place call. Its objects all belong to one table. They are either new objects from one
// statement or a few concurrent statements, or existing objects that MOVE <table> TO POLICY is re-evaluating.
//
// A batch shares data with other batches. A policy may reorder or truncate the batch's slices, but must not modify
// the table's columns or the partitions' labels.
type Batch struct {
	Table *Table
	// Objects lists the objects to place. An object is new if its Current is 0.
	Objects []Object
	// DryRun is true if the call comes from EXPLAIN and nothing will be stored. The sizes in Partitions are then
	// adjusted as if the placements from earlier calls of the same dry run had been applied.
	DryRun bool
	// Partitions lists all partitions in ascending order of ID. It is never empty.
	Partitions []Partition
	// Hint is the value of the session setting ssmr.hint: free-form text that an application can pass to its
	// policy.
	Hint string
}

// Object is a row to place. If the table uses placement groups, the row stands for its whole group. For a new group,
// it is the group's first row. For an existing group, it is one of the group's rows, and Current is the group's
// partition.
type Object struct {
	// Values holds one value for each column of Batch.Table, in the same order. If the policy is a Reader, the
	// columns that it did not name are NULL.
	Values []Value
	// Home is the partition that static (hash) placement would choose for the object. If the table's requirements
	// exclude that partition, Home is an allowed one, chosen by the same key.
	Home uint32
	// Current is the partition that holds the object, or 0 if the object is new. Return this partition to leave the
	// object in place.
	Current uint32
	// Bytes is the size of this row (not of its placement group), or 0 if the row is new.
	Bytes int64
	// Near holds the partition of each related placement group, in the order of Neighbor.Near. An element is 0 if
	// that group does not exist.
	Near []uint32
}

// Value is a column value in PostgreSQL's text format, or NULL.
type Value struct {
	Text string
	Null bool
}

// Partition describes a partition to a policy.
type Partition struct {
	ID uint32
	// Objects and Bytes are the size that the partition last reported, which may be several seconds old. Both are 0
	// if the partition has not reported yet.
	Objects int64
	Bytes   int64
	// CommandsPerSecond is the partition's recent load.
	CommandsPerSecond float64
	Labels            map[string]string
	// Closed is true if the partition accepts no new objects.
	Closed bool
	// Leader is the name of the node that was last reported as the partition's Raft leader, or empty if unknown.
	Leader string
	// RaftGroup identifies the Raft group that replicates the partition; 0 is a valid ID. Partitions of one Raft
	// group commit a transaction with one log entry, while several Raft groups need two-phase commit.
	RaftGroup uint32
	// Capacity is the maximum for Bytes that an operator has set, or 0 if there is none.
	Capacity int64
}

// Placement is the policy's decision for one object.
type Placement struct {
	Partition uint32
	// Reason is a human-readable explanation, which SHOW PLACEMENT HISTORY displays.
	Reason string
}

// Options maps full option names, such as "list.map", to their values. A table's options do not include the option
// that selects the policy.
type Options map[string]string

// OptionError reports an invalid or missing option.
type OptionError struct {
	Option  string // the option's name
	Value   string // the rejected value; empty if the option is missing
	Allowed string // human-readable description of the allowed values
}

// Error returns a message with the option's name, its value and the allowed values.
func (e *OptionError) Error() string {
	if e.Value == "" {
		return fmt.Sprintf("placement option %q is missing: %s", e.Option, e.Allowed)
	}
	return fmt.Sprintf("placement option %q cannot be %q: %s", e.Option, e.Value, e.Allowed)
}

// SQLState returns 22023 (invalid_parameter_value).
func (e *OptionError) SQLState() string { return "22023" }
