package command

import (
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/pgerror"
)

// RowLock is the mode of a lock that a transaction takes on an object before it commits:
// PostgreSQL's row locks.
type RowLock uint8

// The modes. They are on the wire: append only.
const (
	ForKeyShare    RowLock = iota + 1 // keeps others from deleting it
	ForShare                          // keeps others from changing it
	ForNoKeyUpdate                    // that of an UPDATE
	ForUpdate                         // that of a DELETE and of an INSERT
)

// rowLockConflicts has a bit for each mode that another transaction cannot have meanwhile.
var rowLockConflicts = [...]uint8{
	ForKeyShare:    1 << ForUpdate,
	ForShare:       1<<ForUpdate | 1<<ForNoKeyUpdate,
	ForNoKeyUpdate: 1<<ForUpdate | 1<<ForNoKeyUpdate | 1<<ForShare,
	ForUpdate:      1<<ForUpdate | 1<<ForNoKeyUpdate | 1<<ForShare | 1<<ForKeyShare,
}

// Conflicts reports whether two transactions cannot have these at a time.
func (m RowLock) Conflicts(other RowLock) bool { return rowLockConflicts[m]&(1<<other) != 0 }

// And returns the mode that keeps others from all that either does.
func (m RowLock) And(other RowLock) RowLock {
	if rowLockConflicts[m]&rowLockConflicts[other] == rowLockConflicts[other] {
		return m
	}
	return other
}

// String is how SQL asks for it.
func (m RowLock) String() string {
	switch m {
	case ForKeyShare:
		return "FOR KEY SHARE"
	case ForShare:
		return "FOR SHARE"
	case ForNoKeyUpdate:
		return "FOR NO KEY UPDATE"
	case ForUpdate:
		return "FOR UPDATE"
	}
	return "unknown"
}

// WriteLock is the mode that a write of this kind takes.
func (k WriteKind) WriteLock() RowLock {
	if k == Update {
		return ForNoKeyUpdate
	}
	return ForUpdate
}

// LockRequest asks the leader of a partition for locks, which it keeps in its memory until
// the transaction named Owner ends. They are a courtesy: what makes history right is what
// COMMIT checks.
type LockRequest struct {
	Owner object.TransactionID
	Mode  RowLock
	Wait  LockWait
	// IDs and Spans are what is to be locked. In a View there are none: it is what the Read
	// or Write names.
	IDs   []object.ID
	Spans []Span
}

// RowLocks are objects and ranges that a transaction has locked in one mode.
type RowLocks struct {
	Mode  RowLock
	IDs   []object.ID
	Spans []Span
}

// LockAnswer is the answer to a LockRequest.
type LockAnswer struct {
	// Err is set where nothing was locked: 55P03 where others have locks and Wait is
	// LockFails, 40P01 where the transaction would wait for itself.
	Err *pgerror.Error
	// Skipped are indexes of IDs that others have locked, where Wait is LockSkips.
	Skipped []int
	Grant   LockGrant
}

// LockGrant names all that a transaction has locked in one group of partitions: who has lost
// locks there, and gets others, has another one. Zero: nothing is locked.
type LockGrant struct {
	Term   uint64 // of the leader that keeps them
	Number uint64
}
