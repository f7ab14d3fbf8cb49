package delegation

import (
	"time"

	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
)

// Calls describes the session of a statement that runs routines. With the zero value, the statement stays on the
// session's node.
type Calls struct {
	// Portable means that the session has no cursor, temporary object or mode that the routines could notice.
	Portable bool
	// Alone means that the session's transaction is empty, and ends with the statement.
	Alone bool
	// MayRedirect means that the session restarts the statement after a Redirect.
	MayRedirect bool
	// Redirect is the error of the previous attempt, or nil.
	Redirect *Redirect
}

// Redirect is the error with which the first statement of a routine reveals where its rows are, before it has had any effect. The
// client's statement names no table itself, and must start again so that it can be delegated.
type Redirect struct {
	Partition object.PartitionID
	Locality  object.ID
}

func (*Redirect) Error() string { return "delegation: the rows of a routine are on another node" }

// FirstAccess asks the next statement that uses a table for a Redirect.
type FirstAccess struct {
	NeedsLeader bool
	// Until is the time after which another attempt would repeat too much work.
	Until time.Time
}

// IsFaithful reports whether the session's node would have raised the same error as a delegate. Neither the client nor an exception
// handler may see any other error of a delegate.
func IsFaithful(e *pgerror.Error) bool {
	switch e.Code[:2] {
	case "21", "22", "23", "44", "P0": // cardinality, data, constraints, check options and PL/pgSQL
		return true
	}
	return e.Code == pgerror.LockNotAvailable || e.Code == pgerror.DeadlockDetected // another attempt would wait again
}
