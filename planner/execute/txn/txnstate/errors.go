package txnstate

import (
	"github.com/ssmr/ssmr/internal/sql/pgerror"
)

// RetryHint is the hint of a serialization failure.
const RetryHint = "The transaction might succeed if retried."

// ErrTableChanged returns the serialization failure for a transaction whose table was altered concurrently.
func ErrTableChanged(name string) *pgerror.Error {
	return pgerror.New(pgerror.SerializationFailure, "could not serialize access due to a concurrent change of the definition of table %q", name).
		WithDetail("The transaction did not take effect.").WithHint(RetryHint)
}

// ErrTooLarge returns the 54000 error for data that exceeds a limit, which is given in bytes.
func ErrTooLarge(what string, limit int64) *pgerror.Error {
	return pgerror.New(pgerror.ProgramLimitExceeded, "%s is too large", what).
		WithDetail("The data that a transaction must keep in memory is limited to %d kB.", limit/1024).
		WithHint("Split the work into smaller transactions, or raise limits.transaction in the server's configuration.")
}
