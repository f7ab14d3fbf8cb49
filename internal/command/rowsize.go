package command

import (
	"github.com/ssmr/ssmr/internal/resource/timeslice"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
)

// MaxRowBytes is the maximum size of a stored row. Larger rows are rejected with 54000. Changing it would change
// the outcome of replaying existing logs.
const MaxRowBytes = 8 << 20

// RowTooBig returns the error for a row that exceeds MaxRowBytes.
func RowTooBig(bytes int) *pgerror.Error {
	return pgerror.New(pgerror.ProgramLimitExceeded, "row is too big: size %d, maximum size %d", bytes, MaxRowBytes)
}

// GroupFull returns the error for a write to a table that the size limit of a placement group forbids.
func GroupFull(table string) *pgerror.Error {
	return pgerror.New(pgerror.ConfigurationLimitExceeded, "size limit of the placement group exceeded").
		WithDetail("The statement would add or enlarge a row of table %q.", table).
		WithHint("Delete rows of the placement group, or raise its size_limit with LIMIT GROUP or LIMIT SCHEMA.")
}

// AppendRow encodes a row for storage with datum.AppendRowCancelable. It rejects a row that is far above MaxRowBytes
// without encoding it.
func AppendRow(stop timeslice.Stopper, dst []byte, values []datum.Datum) ([]byte, error) {
	if bytes := datum.TupleBytes(values); bytes > 2*MaxRowBytes {
		return nil, RowTooBig(int(bytes))
	}
	return datum.AppendRowCancelable(stop, dst, values)
}
