package command

import (
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
)

// Read requests objects of one table from a partition, selected by Targets or by Spans. The leader answers it under
// its lease, without going through the log.
type Read struct {
	Table        object.TableID
	Schema       object.SchemaVersion
	Targets      []Target
	Spans        []Span
	Reverse      bool // scan Spans in descending key order
	PushdownExpr []byte
	Context      EvalContext
	// Limit is the maximum number of rows to return. A negative value means no limit. With PushdownExpr.OrderBy,
	// the partition returns the first Limit rows in that order.
	Limit int64
	// MaxStaleness allows any replica to answer from a state that is at most this many milliseconds old. If it is
	// 0, the read is linearizable.
	MaxStaleness int64
	// ChunkBytes limits the size of each ReadChunk. If it is 0, the partition's default applies.
	ChunkBytes int
	// View selects the state to read. The zero value selects the latest state. A read of the latest state waits for
	// the outcome of prepared transactions that have staged changes to its objects.
	View StateView
	// Home has the same meaning as Write.Home. In addition, a read of the latest state is rejected instead of
	// waiting if a transaction has staged a change to an object in Spans.
	Home bool
	// Layout has the same meaning as Write.Layout.
	Layout object.PartitionID
	// Lookup selects entries of a local index, so that the partition can find the objects without scanning Spans.
	// The entries must cover every object in Spans that can pass the filter. If Lookup is nil, the partition scans
	// Spans.
	Lookup *IndexLookup
	// CheckIndexes requests a consistency check instead of objects. The partition compares all its rows of the
	// table with the entries of its local indexes. It returns one IndexMismatch per result row, up to Limit.
	CheckIndexes bool
	// Trim lets the partition omit columns that the caller needs only in the first rows.
	Trim ReadTrim
	// Unneeded describes rows that the partition may omit.
	Unneeded UnneededRows
	// Descriptor, if not empty, is a result of EncodeTable. A pinned state that has another version of the table decodes the
	// rows with it. The sender must know that no schema change has committed in between.
	Descriptor []byte
	// ReceivedBytes is the memory that the request occupies on the serving node if it came from another node. The
	// serving node must count this memory, because the client's memory account covers only the sender's copy. The
	// field is not encoded.
	ReceivedBytes int64
}

// ReadTrim omits the last Columns columns of PushdownExpr.Project from the rows that follow the first After rows. It
// does not apply to a read that sorts, aggregates, joins or removes duplicates.
type ReadTrim struct{ After, Columns int }

// UnneededRows describes the rows of a Read that the caller would discard. A partition omits them if that is cheap. Neither
// field applies to a read that aggregates, joins or removes duplicates.
type UnneededRows struct {
	// Offset is a number of leading rows in the order of PushdownExpr.OrderBy. ReadChunk.Skipped reports how many of them
	// were omitted. They count toward Read.Limit.
	Offset int64
	// AfterInSpan, if positive, is the number of rows that the caller needs from each span, in the order of
	// PushdownExpr.OrderBy. It refers to the spans of Read.Lookup if there is one, and to Read.Spans otherwise.
	AfterInSpan int64
}

// IndexMismatch is an inconsistency in a local index: either an object lacks its index entry, or an index entry has
// no matching object.
type IndexMismatch struct {
	Index   object.OID
	ID      object.ID
	Missing bool // true if the index entry is missing, false if it is spurious
}

// Append appends the mismatch to dst, encoded as a result row.
func (m IndexMismatch) Append(dst []byte) []byte {
	return datum.AppendTuple(dst, []datum.Datum{datum.NewInt(int64(m.Index)), datum.NewBytes([]byte(m.ID)), datum.NewBool(m.Missing)})
}

// DecodeMismatch is the inverse of IndexMismatch.Append.
func DecodeMismatch(row []byte) (m IndexMismatch, err error) {
	values, err := datum.DecodeTuple(row, nil)
	if err != nil || len(values) != 3 {
		return m, ErrMalformed
	}
	return IndexMismatch{Index: object.OID(values[0].Int()), ID: object.ID(values[1].Bytes()), Missing: values[2].Bool()}, nil
}

// IndexLookup selects entries of a local index. The request's filter must only accept objects that have an index
// entry in Spans. The lookup is therefore just an optimization and does not affect the result, unless Exact is set.
// A partition scans all objects instead if it has not built the index or finds too many entries.
type IndexLookup struct {
	Index object.OID
	// Spans holds ranges of index keys, sorted and disjoint. Each key starts with an index OID in place of a table
	// ID. If the spans refer to several indexes, the lookup is their union. A span that starts with the table's own
	// ID selects a single object.
	Spans []Span
	// Order, if not 0, means that a scan of Spans returns objects in the order of PushdownExpr.OrderBy, so the
	// partition can find the first rows by scanning from one end. Its value is the number of leading index keys that
	// determine this order. If Reverse is set, the scan must run backwards.
	Order   int
	Reverse bool
	// Nulls is set if PushdownExpr.OrderBy wants the NULLs of a sort key at the opposite end from where the index
	// scan returns them. It is the index key at which the entries with a NULL start. The partition splits the span
	// at this key, and scans the two parts in swapped order.
	Nulls object.ID
	// Exact is only used in a ReadRange. It restricts the range to objects that have an index entry in Spans or
	// whose index keys are unknown (see index.Unknown).
	Exact bool
	// Terms lists lookups in inverted indexes, whose objects are added to those of Spans.
	Terms []TermLookup
	// Rivals has the form of Spans, and lists lookups in other indexes. Each of them also finds all objects that the filter
	// accepts. A read uses a rival if it has far fewer entries. It needs format.RivalLookups.
	Rivals []Span
}

// ReadChunk is one batch of the response to a Read.
type ReadChunk struct {
	Rejection *Rejection
	// Err is set if the read failed with a SQL error. The error reveals something about the data, so it counts as a
	// read: Revisions, Fingerprint and StoppedAt are still set if they were requested.
	Err  *pgerror.Error
	Rows [][]byte // encoded result rows
	// Absent lists the indexes of the Read.Targets that the partition does not have. It does not include objects
	// that the filter rejected.
	Absent []int
	// Cursor is the handle for fetching the next chunk. It is zero in the last chunk.
	Cursor Cursor
	// Scanned is the number of objects that were examined for this chunk.
	Scanned int64
	// Skipped is the result of UnneededRows.Offset. It is only set in the first chunk.
	Skipped int64
	// Conflict is set if the validation of StateView.Checks failed. The other fields are then empty.
	Conflict *Conflict
	// Revisions holds the revision of each of Read.Targets, or 0 for an object that does not exist. It is only set
	// in the first chunk, and only if StateView.Track is set. For an object in StateView.Overlay, it is the
	// revision of the stored object.
	Revisions []object.Revision
	// Used holds, for each element of Read.Targets, the columns that the read used. If Used is empty, the read used
	// all columns.
	Used []UsedColumns
	// Fingerprint is set if StateView.Track is set. It covers the objects in Read.Spans for which the filter was
	// true or raised an error, in this chunk and all earlier ones. It excludes the objects in StateView.Overlay.
	// StoppedAt is the first key in scan order that was not examined, or empty if the scan is complete.
	Fingerprint Fingerprint
	StoppedAt   object.ID
	// ScannedSpans is the part of IndexLookup.Spans that Fingerprint covers, if an ordered index scan stopped
	// early. If it is empty, Fingerprint covers all of the spans.
	ScannedSpans []Span
	// Grant identifies the locks that were acquired for StateView.Lock.
	Grant LockGrant
	// Changes is the result of StateView.Since. It is only set in the first chunk, and only if StateView.Track is
	// set. If Since is zero, only ChangeList.Index is set.
	Changes ChangeList
	// Matches is the result of StateView.MaxMatches.
	Matches MatchList
}

// Cursor identifies an unfinished read, which one node keeps open on a pinned snapshot.
type Cursor struct {
	Node object.NodeID
	ID   uint64
}

// IsZero reports whether c is the zero Cursor, which means that the read is complete.
func (c Cursor) IsZero() bool { return c == Cursor{} }

// Each splits l.Spans into one lookup per index and calls fn for each, until fn returns false.
func (l *IndexLookup) Each(fn func(*IndexLookup) bool) {
	spans := l.Spans
	if len(spans) == 0 && len(l.Terms) > 0 {
		return
	}
	if n := len(spans); n == 0 || object.OID(spans[0].Start.Table()) == l.Index && object.OID(spans[n-1].Start.Table()) == l.Index {
		fn(l)
		return
	}
	for len(spans) > 0 {
		n, table := 1, spans[0].Start.Table()
		for n < len(spans) && spans[n].Start.Table() == table {
			n++
		}
		if !fn(&IndexLookup{Index: object.OID(table), Spans: spans[:n]}) {
			return
		}
		spans = spans[n:]
	}
}
