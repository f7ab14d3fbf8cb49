package client

import (
	"context"
	"errors"
	"fmt"

	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
)

// NoResponseError is returned if a partition did not respond in time, because its leader was unreachable or could
// not replicate.
type NoResponseError struct {
	Partition object.PartitionID
	// Unknown means that the command may have been executed, or may still be executed.
	Unknown bool
	Cause   error
}

// Error returns a message that states whether the command may have taken effect.
func (e *NoResponseError) Error() string { return e.postgres().Message + ": " + e.Cause.Error() }

// SQLState returns 40003 if the command may have taken effect. Otherwise it returns 57P03 if the partition has been
// without a leader for longer than an election takes, and 40001 in all other cases.
func (e *NoResponseError) SQLState() string { return e.postgres().Code }

// Unwrap returns the PostgreSQL error for the client and the underlying cause.
func (e *NoResponseError) Unwrap() []error { return []error{e.postgres(), e.Cause} }

func (e *NoResponseError) postgres() *pgerror.Error {
	switch {
	case e.Unknown:
		unknown := pgerror.New(pgerror.StatementCompletionUnknown,
			"partition %d did not answer; it is not known whether the statement took effect there", e.Partition)
		if errors.Is(e.Cause, ErrLeaderTimeout) {
			unknown.Detail = pgerror.NoLeaderDetail
		}
		return unknown
	case errors.Is(e.Cause, ErrLeaderTimeout):
		return pgerror.Unavailable(fmt.Sprintf("partition %d", e.Partition))
	}
	return pgerror.New(pgerror.SerializationFailure, "partition %d did not answer; the statement took no effect there", e.Partition)
}

// ErrLeaderTimeout ends a call to a partition that has had no leader for Config.LeaderTimeout, regardless of
// the call's deadline.
var ErrLeaderTimeout = errors.New("timed out waiting for a leader")

// ErrOutcomeExpired means that a partition no longer remembers the outcome of a command.
var ErrOutcomeExpired = errors.New("partition no longer has the outcome of the command")

var errWaited = errors.New("the command waited for a lock")

// NotExecuted returns the error for a call whose context ended and that is guaranteed to have no effect. The
// SQLSTATE is 55P03 if a lock timeout ended the context, and 40001 otherwise.
func NotExecuted(ctx context.Context, p object.PartitionID) error {
	cause := context.Cause(ctx)
	if pgerror.HasCode(cause, pgerror.LockNotAvailable) {
		return cause
	}
	return &NoResponseError{Partition: p, Cause: errors.Join(cause, errWaited)}
}

// MayStillCommit reports whether an attempt that failed with err may nevertheless commit.
func MayStillCommit(err error) bool {
	var u *NoResponseError
	return errors.As(err, &u) && u.Unknown
}
