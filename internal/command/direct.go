package command

import (
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/datum"
)

// DirectRead reads the latest state of one object from a leader on the caller's node. It is never encoded. The leader writes
// the response into it, and keeps no reference to it.
type DirectRead struct {
	Table  object.TableID
	Schema object.SchemaVersion
	Target [1]Target
	// Overlay has the transaction's own write of the object, if there is one.
	Overlay []OverlayObject
	// The object is locked for Owner before it is read, unless Mode is 0.
	Owner object.TransactionID
	Mode  RowLockMode
	// Columns selects the columns to decode into Row, which has room for the table's columns and the system columns.
	Columns datum.ColumnSet
	Row     []datum.Datum

	// Found is true if the object exists.
	Found bool
	// Grant is not zero if the lock was granted, even if the leader then declined the read.
	Grant LockGrant
}
