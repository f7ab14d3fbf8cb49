package command

import (
	"github.com/ssmr/ssmr/internal/datum"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/pgerror"
)

// Read asks a partition for objects of one table, by Targets or by Spans. The
// leader answers it under its lease, outside the log.
type Read struct {
	Table   object.TableID
	Schema  object.SchemaVersion
	Targets []Target
	Spans   []Span
	Reverse bool // Spans from the last key to the first
	Program []byte
	Context Context
	// Limit is the number of rows after which the partition stops; negative
	// means none. With Program.OrderBy it is the number of first rows.
	Limit int64
	// MaxStaleness allows any replica to answer from a state at most this many
	// milliseconds old; 0 means linearizable.
	MaxStaleness int64
	// ChunkBytes bounds one Chunk; 0 means the partition's default.
	ChunkBytes int
	// View is the state that is read; zero: the newest. A read of the newest state waits
	// for the outcome of transactions that have staged changes of its objects.
	View View
	// Home is that of Write. A read of the newest state is also refused, instead of
	// waiting, where a transaction has staged a change of an object in Spans.
	Home bool
	// Lookup says where the objects can be found among Spans that the filter may accept; nil: anywhere.
	Lookup *Lookup
	// CheckIndexes asks, in place of objects, for what does not agree between all objects of the table that the
	// partition holds and the entries of its local indexes: a Mismatch in each row, and Limit of them at most.
	CheckIndexes bool
	// Received is the memory that the read takes where it has come from another node, whose client counts it only there. It is not sent.
	Received int64
}

// Mismatch is an object without the entry that it should have in a local index, or an entry without an object that
// should have it.
type Mismatch struct {
	Index   object.OID
	ID      object.ID
	Missing bool // the entry
}

// Append appends the mismatch as a row.
func (m Mismatch) Append(dst []byte) []byte {
	return datum.AppendTuple(dst, []datum.Datum{datum.NewInt(int64(m.Index)), datum.NewBytes([]byte(m.ID)), datum.NewBool(m.Missing)})
}

// DecodeMismatch is the inverse of Append.
func DecodeMismatch(row []byte) (m Mismatch, err error) {
	values, err := datum.DecodeTuple(row, nil)
	if err != nil || len(values) != 3 {
		return m, ErrMalformed
	}
	return Mismatch{Index: object.OID(values[0].Int()), ID: object.ID(values[1].Bytes()), Missing: values[2].Bool()}, nil
}

// Lookup names entries of a local index. The filter accepts none but objects that have entries in
// Spans, so it changes no answer, unless it is Exact: a partition that has not built the index, or finds too
// many entries, looks at all objects.
type Lookup struct {
	Index object.OID
	// Spans are ranges of keys, ascending and disjoint. In place of a table's id they begin with Index, or with another index:
	// the filter accepts an object then that has an entry in any of these. Those that begin with the table's own id are single
	// objects.
	Spans []Span
	// Order is how many keys of the index, from the first, are in the order of Program.OrderBy within Spans, or
	// with Reverse in the opposite one: the first rows can be found from their end then. 0: none.
	Order   int
	Reverse bool
	// Nulls, where it is not empty, is from where on in Spans a key is NULL whose NULLs are at the other end of
	// Program.OrderBy than they are in the index.
	Nulls object.ID
	// Exact, of a Range, says that only objects count that have an entry in Spans, or none that is known.
	Exact bool
}

// Chunk is a part of the answer to a Read.
type Chunk struct {
	Refusal *Refusal
	// Err is why the read fails. What that tells of the state counts as read: Revisions,
	// Print and Upto, where they are wanted, are there as well.
	Err  *pgerror.Error
	Rows [][]byte // each as EncodeRow
	// Absent lists the indexes into Read.Targets of objects that the partition
	// holds no value of (not those that the filter rejected).
	Absent []int
	// Cursor continues the read; zero after the last chunk.
	Cursor Cursor
	// Scanned counts the objects looked at for this chunk.
	Scanned int64
	// Conflict is set where View.Checks has found something changed. There is
	// nothing else then.
	Conflict *Conflict
	// Revisions, where View.Track wants them, are those of Read.Targets, in the
	// first chunk; 0 where there is no object. An object of the Overlay has the one
	// of the object that it replaces.
	Revisions []object.Revision
	// Used is what was used of the same objects; empty: all of them.
	Used []Used
	// Print, where View.Track wants it, is of the objects in Read.Spans that the
	// filter accepts, or fails at, as far as the read has come: all chunks so far
	// together, and without those of the Overlay. Upto is where that ends: the first key, or with
	// Reverse the last one, that was not looked at; empty where all were.
	Print Fingerprint
	Upto  object.ID
	// Looked is the part of Lookup.Spans that Print is about, where the first rows were found from an end of them;
	// empty: all.
	Looked []Span
	// Grant names the locks that View.Lock has got.
	Grant LockGrant
	// Changes, where View.Track wants them, are in the first chunk: what View.Since asks for; without it there
	// is an Index.
	Changes Changes
}

// Cursor names the rest of a read, which one node holds on a pinned snapshot.
type Cursor struct {
	Node object.NodeID
	ID   uint64
}

// IsZero reports whether there is nothing more.
func (c Cursor) IsZero() bool { return c == Cursor{} }

// Each calls fn with the look-up of each index, until it returns false.
func (l *Lookup) Each(fn func(*Lookup) bool) {
	spans := l.Spans
	if n := len(spans); n == 0 || object.OID(spans[0].Start.Table()) == l.Index && object.OID(spans[n-1].Start.Table()) == l.Index {
		fn(l)
		return
	}
	for len(spans) > 0 {
		n, table := 1, spans[0].Start.Table()
		for n < len(spans) && spans[n].Start.Table() == table {
			n++
		}
		if !fn(&Lookup{Index: object.OID(table), Spans: spans[:n]}) {
			return
		}
		spans = spans[n:]
	}
}
