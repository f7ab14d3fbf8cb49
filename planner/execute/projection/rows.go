package projection

import (
	"context"
	"fmt"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/planner/execute/interrupt"
)

// Decode decodes a row from a partition, reusing buf. If inPlace is true, text values alias b.
func Decode(ctx context.Context, b []byte, buf []datum.Datum, width int, inPlace bool) ([]datum.Datum, error) {
	return DecodeTrimmed(ctx, b, buf, width, 0, inPlace)
}

// DecodeTrimmed is like Decode, but the row may lack the given number of columns (see command.ReadTrim).
func DecodeTrimmed(ctx context.Context, b []byte, buf []datum.Datum, width, trimmed int, inPlace bool) ([]datum.Datum, error) {
	decode := datum.DecodeTupleCancelable
	if inPlace {
		decode = datum.DecodeTupleInPlace
	}
	row, err := decode(ctx, b, buf[:0])
	if err != nil {
		return row, interrupt.Cause(ctx, fmt.Errorf("projection: invalid row from partition: %w", err))
	}
	if len(row) != width && len(row) != width-trimmed {
		return row, fmt.Errorf("projection: row from partition has %d columns, expected %d", len(row), width)
	}
	return row, nil
}

// Expand converts a row read with KeyAndColumns to a full-width row, with each value at its column's
// position.
func Expand(t *catalog.Table, columns []int, read []datum.Datum) []datum.Datum {
	row := make([]datum.Datum, len(t.Columns))
	for i, k := range t.PrimaryKey {
		row[k] = read[i]
	}
	for i, k := range columns {
		row[k] = read[len(t.PrimaryKey)+i]
	}
	return row
}

// Bytes returns the memory size of encoded rows, plus the memory needed to decode the arrays of the largest
// one.
func Bytes(rows [][]byte) int64 {
	n, elements := int64(0), 0
	for _, row := range rows {
		n, elements = n+int64(len(row))+24, max(elements, datum.TupleElements(row))
	}
	return n + int64(elements)*datum.SlotBytes
}
