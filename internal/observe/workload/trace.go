package workload

import (
	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/datum"
)

// Tracer records all transactions, for simulating placement policies.
type Tracer interface {
	// Trace is called once for each committed transaction or standalone statement that accessed a user table. It
	// takes ownership of the argument, and must not block.
	Trace(*Trace)
}

// Trace is like a Sample, but has more details and room for 65,536 accesses.
type Trace struct {
	Accesses   []TracedAccess
	Truncated  bool
	Partitions []object.PartitionID
}

// TracedAccess is an Access with the details that a simulation needs. A row of INSERT ... ON CONFLICT is reported as
// created even if it existed. An access by key may name an object that did not exist.
type TracedAccess struct {
	Access
	// Descriptor describes Access.Table.
	Descriptor *catalog.Table
	// Span is the key range of a search. The zero value means the whole table.
	Span command.Span
	// For a created row, Values has one value for each of Descriptor.Columns. For an updated row, it has the new
	// values of the columns in Set. Set lists only the columns whose new value does not depend on the row.
	Values []datum.Datum
	Set    []int
}
