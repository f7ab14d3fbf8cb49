package rpc

import (
	"errors"

	"github.com/ssmr/ssmr/internal/sql/pgerror"
)

// ErrMalformed is returned for a request that cannot be decoded. The request had no effect.
var ErrMalformed = errors.New("malformed call to a partition")

// ErrSeparated reports that a split has put the participants of a single-entry commit into different Raft groups. This
// attempt had no effect. Between nodes, it is an empty response to MethodSingleEntry.
var ErrSeparated = errors.New("the participants are not in one Raft group")

// CursorLostError returns the error for a read that cannot be continued. The read changed nothing, so the statement
// can be retried.
func CursorLostError() *pgerror.Error {
	return pgerror.New(pgerror.SerializationFailure, "snapshot of a read is no longer available").
		WithHint("The statement changed nothing and can be retried.")
}

// PinLostError returns the error for a snapshot whose pinned state can no longer be read.
func PinLostError() *pgerror.Error {
	return pgerror.New(pgerror.SerializationFailure, "multi-partition snapshot is no longer available").
		WithHint("The statement changed nothing and can be retried.")
}
