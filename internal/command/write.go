package command

import (
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
)

// WriteKind specifies whether a Write creates, updates or deletes objects.
type WriteKind uint8

// The commands create, update and delete. The values are stored in logs, so only append new ones.
const (
	Create WriteKind = iota + 1
	Update
	Delete
)

// String returns the corresponding SQL command.
func (k WriteKind) String() string {
	switch k {
	case Create:
		return "INSERT"
	case Update:
		return "UPDATE"
	case Delete:
		return "DELETE"
	}
	return "unknown"
}

// OnConflict specifies what a Create does if the object already exists.
type OnConflict uint8

// The conflict actions. The values are stored in logs, so only append new ones.
const (
	ConflictFails   OnConflict = iota // unique violation (23505)
	ConflictSkips                     // DO NOTHING
	ConflictUpdates                   // DO UPDATE: apply PushdownExpr.Set if its ConflictFilter is true
)

// Write atomically creates, updates or deletes objects of one table.
//
// It selects objects either by Targets or, for Update and Delete, by Spans. With Spans it applies to the objects in
// those key ranges that the partition owns at execution time and that pass PushdownExpr.Filter.
type Write struct {
	Kind         WriteKind
	Conflict     OnConflict
	Table        object.TableID
	Schema       object.SchemaVersion
	Targets      []Target
	Spans        []Span
	PushdownExpr []byte // encoded by EncodePushdownExpr; may be empty
	Context      EvalContext
	// Home means that static placement maps all objects in Spans to one partition, and that the sender expects the
	// receiver to be that partition. If the receiver is not, or if an object in Spans has moved away, it rejects the
	// command with WrongPartition and leaves Rejection.Objects empty.
	Home bool
	// Layout must be set if the sender covers Spans by sending the command to all partitions. It is the
	// catalog.Snapshot.Layout from which the sender listed them. A partition that has given hash slots to a newer
	// partition rejects the command with LayoutOld.
	Layout object.PartitionID
	// Lookup has the same meaning as Read.Lookup.
	Lookup *IndexLookup
	// CountsFiltered asks for Result.Filtered.
	CountsFiltered bool
	// NoGrowth makes the Write fail with GroupFull if it would create or enlarge a row.
	NoGrowth bool
	// NoWait makes the leader reject the Write with RowLocked, instead of waiting for a row lock.
	NoWait bool
}

// Result is the response to a Write.
type Result struct {
	// Rejection is set if the partition did not execute the command. Nothing was changed.
	Rejection *Rejection
	// Err is set if execution failed with a SQL error. Nothing was changed.
	Err *pgerror.Error
	// Affected counts the objects created, updated or deleted.
	Affected int64
	// Rows holds the encoded RETURNING rows, as computed by PushdownExpr.Project.
	Rows [][]byte
	// Absent lists the indexes of the Targets that the partition does not have. If a target's location came from a
	// cache, the sender must confirm the location with the oracle before it concludes that the object does not
	// exist.
	Absent []int
	// Rest is set if a Write with Spans reached the work limit of one log entry. It holds the key ranges that were
	// not processed, for which the sender issues another command. Each command is atomic, but the series as a whole
	// is not.
	Rest []Span
	// Filtered counts the objects in Write.Spans that were examined but not changed. See Write.CountsFiltered.
	Filtered int64
}

func (*Write) body() {}
