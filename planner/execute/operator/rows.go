package operator

import (
	"context"

	"github.com/ssmr/ssmr/internal/sql/datum"
)

// Rows is a pull-based stream of rows. It is not safe for concurrent use.
type Rows interface {
	// Next returns the next row, or false at the end. The row is valid until the next call of Next or Close. Next
	// must not be called again after an error or the end.
	Next(ctx context.Context) ([]datum.Datum, bool, error)
	// Close releases the stream, whether or not it was read to the end. It may be called more than once.
	Close()
}

// EmptyRows is a stream without rows.
type EmptyRows struct{}

// Next implements Rows.
func (EmptyRows) Next(context.Context) ([]datum.Datum, bool, error) { return nil, false, nil }

// Close implements Rows.
func (EmptyRows) Close() {}

// BufferedRows is a stream over a slice of rows. It drops its reference to each row as it returns the row.
type BufferedRows struct {
	Rows [][]datum.Datum
	at   int
}

// Next implements Rows.
func (r *BufferedRows) Next(context.Context) ([]datum.Datum, bool, error) {
	if r.at >= len(r.Rows) {
		return nil, false, nil
	}
	row := r.Rows[r.at]
	r.Rows[r.at] = nil
	r.at++
	return row, true, nil
}

// Close implements Rows.
func (r *BufferedRows) Close() { r.Rows, r.at = nil, 0 }

// RowBytes returns the approximate size of a row in memory.
func RowBytes(row []datum.Datum) int64 {
	n := int64(24)
	for i := range row {
		n += row[i].MemoryBytes()
	}
	return n
}

// Clone returns a shallow copy of a row that stays valid after the next call of Next.
func Clone(row []datum.Datum) []datum.Datum {
	return append(make([]datum.Datum, 0, len(row)), row...)
}

// rowArena copies rows into shared blocks to save allocations.
type rowArena struct {
	free []datum.Datum
	size int // size of the last block
}

// clone returns a shallow copy of a row that stays valid after the next call of Next. Rows in the same block are
// freed together.
func (a *rowArena) clone(row []datum.Datum) []datum.Datum {
	if len(row) > len(a.free) {
		a.size = max(min(4*a.size, 1024), len(row))
		a.free = make([]datum.Datum, a.size)
	}
	kept := a.free[:len(row):len(row)]
	a.free = a.free[len(row):]
	copy(kept, row)
	return kept
}

// InPlaceDecoder is implemented by streams that decode rows from received buffers. After DecodeInPlace, values
// point into those buffers instead of being copied.
type InPlaceDecoder interface{ DecodeInPlace() }

// AllowInPlaceDecoding enables in-place decoding if the stream supports it. Use it only if the consumer treats all
// rows alike: it sends them all to the client, copies them all, or retains them all. An operator that retained just
// some rows would keep their whole buffers alive.
func AllowInPlaceDecoding(rows Rows) {
	if r, ok := rows.(InPlaceDecoder); ok {
		r.DecodeInPlace()
	}
}
