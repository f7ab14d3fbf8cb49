package execute

import (
	"context"

	"github.com/ssmr/ssmr/internal/datum"
)

// encodedRows is a stream of rows as partitions send them.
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

// decodeRow decodes a row that a partition sent into the room of the last one. In place, its texts are part of what
// was sent.
func decodeRow(ctx context.Context, b []byte, room []datum.Datum, width int, inPlace bool) ([]datum.Datum, error) {
	decode := datum.DecodeTupleLong
	if inPlace {
		decode = datum.DecodeTupleInPlace
	}
	row, err := decode(ctx, b, room[:0])
	if err != nil {
		return row, interrupted(ctx, internalError("a partition's row: %w", err))
	}
	if len(row) != width {
		return row, internalError("a partition's row has %d columns, not %d", len(row), width)
	}
	return row, nil
}
