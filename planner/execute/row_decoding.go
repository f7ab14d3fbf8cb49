package execute

import (
	"context"

	"github.com/ssmr/ssmr/internal/datum"
	"github.com/ssmr/ssmr/planner/execute/interrupt"
)

// encodedRows decodes a list of rows in the encoding that partitions send.
type encodedRows struct {
	rows  [][]byte
	width int
	row   []datum.Datum
}

func (r *encodedRows) Next(ctx context.Context) ([]datum.Datum, bool, error) {
	if len(r.rows) == 0 {
		return nil, false, nil
	}
	var err error
	r.row, err = decodeRow(ctx, r.rows[0], r.row, r.width, false)
	r.rows = r.rows[1:]
	return r.row, err == nil, err
}

func (r *encodedRows) Close() { r.rows = nil }

// decodeRow decodes a row from a partition, reusing buf. If inPlace is true, text values alias b.
func decodeRow(ctx context.Context, b []byte, buf []datum.Datum, width int, inPlace bool) ([]datum.Datum, error) {
	return decodeTrimmedRow(ctx, b, buf, width, 0, inPlace)
}

// decodeTrimmedRow is like decodeRow, but the row may lack the given number of columns (see command.ReadTrim).
func decodeTrimmedRow(ctx context.Context, b []byte, buf []datum.Datum, width, trimmed int, inPlace bool) ([]datum.Datum, error) {
	decode := datum.DecodeTupleCancelable
	if inPlace {
		decode = datum.DecodeTupleInPlace
	}
	row, err := decode(ctx, b, buf[:0])
	if err != nil {
		return row, interrupt.Cause(ctx, internalError("invalid row from partition: %w", err))
	}
	if len(row) != width && len(row) != width-trimmed {
		return row, internalError("row from partition has %d columns, expected %d", len(row), width)
	}
	return row, nil
}
