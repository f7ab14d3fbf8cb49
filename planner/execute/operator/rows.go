package operator

import (
	"context"

	"github.com/ssmr/ssmr/internal/datum"
	"github.com/ssmr/ssmr/internal/expr"
)

// Rows is a stream of rows that is pulled. It belongs to one goroutine.
type Rows interface {
	// Next returns the next row, which is valid until Next or Close is called;
	// false at the end. After an error or the end it is not called again.
	Next(ctx context.Context) ([]datum.Datum, bool, error)
	// Close ends the stream early, or confirms its end. It may be called again.
	Close()
}

// Selective is a stream that can leave out rows of which a condition is not true. It does not have to.
type Selective interface {
	// Where is called before the first row is asked for.
	Where(cond expr.Expr)
}

// None is an empty stream.
type None struct{}

// Next implements Rows.
func (None) Next(context.Context) ([]datum.Datum, bool, error) { return nil, false, nil }

// Close implements Rows.
func (None) Close() {}

// Kept is a stream of rows that are held. It lets go of those that it has given out.
type Kept struct {
	Rows [][]datum.Datum
	at   int
}

// Next implements Rows.
func (r *Kept) Next(context.Context) ([]datum.Datum, bool, error) {
	if r.at >= len(r.Rows) {
		return nil, false, nil
	}
	row := r.Rows[r.at]
	r.Rows[r.at] = nil
	r.at++
	return row, true, nil
}

// Given is the number of rows that were given out.
func (r *Kept) Given() int { return r.at }

// Close implements Rows.
func (r *Kept) Close() { r.Rows, r.at = nil, 0 }

// RowBytes is about what a row takes in memory.
func RowBytes(row []datum.Datum) int64 {
	n := int64(24)
	for i := range row {
		n += row[i].MemoryBytes()
	}
	return n
}

// Clone copies a row that is to outlive the next call.
func Clone(row []datum.Datum) []datum.Datum {
	return append(make([]datum.Datum, 0, len(row)), row...)
}

// arena makes copies of rows, for many of which it asks for memory at once.
type arena struct {
	free []datum.Datum
	size int // of the last piece
}

// clone copies a row that is to outlive the next call. Rows of an arena are let go of together.
func (a *arena) clone(row []datum.Datum) []datum.Datum {
	if len(row) > len(a.free) {
		a.size = max(min(max(2*a.size, 16), 1024), len(row))
		a.free = make([]datum.Datum, a.size)
	}
	kept := a.free[:len(row):len(row)]
	a.free = a.free[len(row):]
	copy(kept, row)
	return kept
}

// Encoded are Rows that are decoded from what was sent. After DecodeInPlace their values refer to that, and are not copied.
type Encoded interface{ DecodeInPlace() }

// PassOn says that all rows of a stream go to the client, are copied, or are all kept: they can be decoded in place. An operator that kept some
// of them would keep all that was sent with these.
func PassOn(rows Rows) {
	if r, ok := rows.(Encoded); ok {
		r.DecodeInPlace()
	}
}
