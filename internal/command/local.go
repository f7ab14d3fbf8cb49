package command

import (
	"errors"

	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
)

// ErrDeclined means that a direct read or a local scan must be repeated as a Read.
var ErrDeclined = errors.New("command: the request cannot run directly")

// LocalState is a snapshot of a partition's replica on the caller's node. It includes every write that was acknowledged before
// it was pinned. It never waits for a transaction or a move, and is not safe for concurrent use.
type LocalState interface {
	// Scan executes s. It fails with ErrDeclined if a Read would wait or be rejected, or if the scans of the state have read too much.
	// s.Visit and the filter may call Scan with another request.
	Scan(s *LocalScan) error
	// Close releases the state, which must not be used afterwards.
	Close()
}

// LocalScan is a read of a LocalState. It is never encoded, and can be reused for other objects.
type LocalScan struct {
	LocalObjects

	// Expr has the filter, and the order to which the limits refer. The state evaluates only the filter, in Env.
	Expr    *PushdownExpr
	Env     *expr.Env
	Reverse bool
	// Row has room for the table's columns and the system columns. Columns selects those to decode, and FilterColumns are the
	// ones among them that the filter reads.
	Row                    []datum.Datum
	Columns, FilterColumns datum.ColumnSet
	// Visit is called for each object that passes the filter, in the order of the IDs. The values in Row stay valid afterwards.
	// An error ends the scan, which returns that error unchanged.
	Visit func() error

	// ID is the object that Visit is called for. It is set only if the request lists IDs.
	ID object.ID
	// Scanned is set to the number of objects that the scan has examined.
	Scanned int64
}

// LocalObjects selects the objects of a LocalScan, by IDs or by Spans. Both lists are ascending and disjoint. The other fields have
// the meaning that they have in a Read, but the limits only permit the state to omit objects.
type LocalObjects struct {
	Table              object.TableID
	Schema             object.SchemaVersion
	IDs                []object.ID
	Spans              []Span
	Lookup             *IndexLookup
	Home               bool
	Layout             object.PartitionID
	ColocatedKey       object.OID
	Limit, AfterInSpan int64
}
