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

// AppendRow encodes a row for storage with datum.AppendRowCancelable. It rejects a row that is far above MaxRowBytes
// without encoding it.
func AppendRow(stop timeslice.Stopper, dst []byte, values []datum.Datum) ([]byte, error) {
	if bytes := datum.TupleBytes(values); bytes > 2*MaxRowBytes {
		return nil, RowTooBig(int(bytes))
	}
	return datum.AppendRowCancelable(stop, dst, values)
}
