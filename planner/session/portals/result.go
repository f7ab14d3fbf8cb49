package portals

import (
	"context"

	"github.com/ssmr/ssmr/internal/sql/datum"
)

// Result is the row stream of an executing statement.
type Result interface {
	Next(ctx context.Context) (row []datum.Datum, ok bool, err error)
	// Tag returns the command tag and is called after the last row. rows is the number of rows returned since the
	// client last requested rows.
	Tag(rows int64) string
	Close()
}

// StaticResult is a result that is held entirely in memory. It is used for statements that the session executes
// itself.
type StaticResult struct {
	CommandTag string
	Rows       [][]datum.Datum
	// Width is the number of leading columns to return. Zero means all columns.
	Width int
}

// Next returns the next row.
func (k *StaticResult) Next(context.Context) ([]datum.Datum, bool, error) {
	if len(k.Rows) == 0 {
		return nil, false, nil
	}
	row := k.Rows[0]
	k.Rows = k.Rows[1:]
	if k.Width > 0 {
		row = row[:k.Width]
	}
	return row, true, nil
}

// Tag returns the command tag.
func (k *StaticResult) Tag(int64) string { return k.CommandTag }

// Close discards the rows.
func (k *StaticResult) Close() { k.Rows = nil }
