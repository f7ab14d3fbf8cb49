package command

import (
	"github.com/ssmr/ssmr/internal/datum"
	"github.com/ssmr/ssmr/internal/pgerror"
	"github.com/ssmr/ssmr/internal/turns"
)

// MaxRowBytes bounds a stored row; a larger one is refused with 54000. It is part of the meaning of logs.
const MaxRowBytes = 8 << 20

// RowTooBig refuses a row.
func RowTooBig(bytes int) *pgerror.Error {
	return pgerror.New(pgerror.ProgramLimitExceeded, "row is too big: size %d, maximum size %d", bytes, MaxRowBytes)
}

// AppendRow is datum.AppendRowLong for a row that is to be stored. One that is far too big is refused before it is made.
func AppendRow(stop turns.Stopper, dst []byte, values []datum.Datum) ([]byte, error) {
	if bytes := datum.TupleBytes(values); bytes > 2*MaxRowBytes {
		return nil, RowTooBig(int(bytes))
	}
	return datum.AppendRowLong(stop, dst, values)
}
