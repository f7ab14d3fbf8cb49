package command

import (
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
)

// RowLockMode is the mode of a row lock that a transaction takes before it commits. The modes are the same as in
// PostgreSQL.
type RowLockMode uint8

// The row lock modes. The values are sent between nodes, so only append new ones.
const (
	ForKeyShare    RowLockMode = iota + 1 // blocks deletes by other transactions
	ForShare                              // blocks updates and deletes by other transactions
	ForNoKeyUpdate                        // taken by UPDATE and INSERT
	ForUpdate                             // taken by DELETE, and by an UPDATE of a unique key
	// ForUniqueCheck conflicts like ForNoKeyUpdate, except with locks that are marked LockOnly. An INSERT uses it to wait
	// for the writers of a key. A transaction does not keep it.
	ForUniqueCheck
	// BlockWrites is for key ranges. It is like ForShare, but conflicts with another transaction's locks only once that
	// transaction commits.
	BlockWrites
)

// LockOnly is a flag for ForShare, ForNoKeyUpdate and ForUpdate. It means that the holder has not written the row.
const LockOnly RowLockMode = 0x80

// Strength returns m without the flag LockOnly.
func (m RowLockMode) Strength() RowLockMode { return m &^ LockOnly }

func (m RowLockMode) valid() bool {
	return m >= ForKeyShare && m <= BlockWrites || m.Strength() >= ForShare && m.Strength() <= ForUpdate
}

// rowLockConflicts maps each mode to the bit set of the modes that conflict with it.
var rowLockConflicts = [...]uint8{
	ForUniqueCheck: 0, // see Conflicts
	ForKeyShare:    1 << ForUpdate,
	ForShare:       1<<ForUpdate | 1<<ForNoKeyUpdate,
	ForNoKeyUpdate: 1<<ForUpdate | 1<<ForNoKeyUpdate | 1<<ForShare | 1<<BlockWrites,
	ForUpdate:      1<<ForUpdate | 1<<ForNoKeyUpdate | 1<<ForShare | 1<<ForKeyShare | 1<<BlockWrites,
	BlockWrites:    1<<ForUpdate | 1<<ForNoKeyUpdate,
}

// Conflicts reports whether a row lock that one transaction holds in mode m prevents another transaction from
// locking the row in the other mode.
func (m RowLockMode) Conflicts(other RowLockMode) bool {
	if m == ForUniqueCheck || other == ForUniqueCheck {
		return m.blocksUniqueCheck() || other.blocksUniqueCheck()
	}
	return rowLockConflicts[m.Strength()]&(1<<other.Strength()) != 0
}

func (m RowLockMode) blocksUniqueCheck() bool {
	return m > ForKeyShare && m != ForUniqueCheck && m&LockOnly == 0
}

// Stronger returns the mode of a transaction that holds both m and other. Neither may be ForUniqueCheck.
func (m RowLockMode) Stronger(other RowLockMode) RowLockMode {
	if m.blocksUniqueCheck() || other.blocksUniqueCheck() {
		m, other = m.Strength(), other.Strength()
	}
	if both := rowLockConflicts[m.Strength()] | rowLockConflicts[other.Strength()]; both == rowLockConflicts[m.Strength()] {
		return m
	}
	return other
}

// String returns the SQL locking clause for the mode.
func (m RowLockMode) String() string {
	switch m.Strength() {
	case ForKeyShare:
		return "FOR KEY SHARE"
	case ForShare, ForUniqueCheck:
		return "FOR SHARE"
	case ForNoKeyUpdate:
		return "FOR NO KEY UPDATE"
	case ForUpdate:
		return "FOR UPDATE"
	case BlockWrites:
		return "BLOCK WRITES"
	}
	return "unknown"
}

// WriteLock returns the row lock mode that a write of this kind takes.
func (k WriteKind) WriteLock() RowLockMode {
	if k == Delete {
		return ForUpdate
	}
	return ForNoKeyUpdate
}

// TableRangeID returns the ID by which a transaction releases its lock on the whole key range of a table. No object has
// that ID.
func TableRangeID(table object.TableID, mode RowLockMode) object.ID {
	return object.NewID(0, []byte(object.NewID(table, []byte{byte(mode)})))
}

// LockRequest asks a partition's leader for row locks. The leader keeps them in memory until the transaction Owner
// ends. The commit fails if they were lost (see LockGrant).
type LockRequest struct {
	Owner object.TransactionID
	Mode  RowLockMode
	Wait  LockWaitPolicy
	// IDs and Spans are the objects and key ranges to lock. In a StateView both are empty, and the request applies
	// to the objects of the Read or Write.
	IDs   []object.ID
	Spans []Span
}

// RowLocks lists the objects and key ranges that a transaction has locked in one mode.
type RowLocks struct {
	Mode  RowLockMode
	IDs   []object.ID
	Spans []Span
}

// LockResponse is the response to a LockRequest.
type LockResponse struct {
	// Err is set if nothing was locked. It is 55P03 if there is a conflicting lock and Wait is LockFails, and 40P01
	// if waiting would cause a deadlock.
	Err *pgerror.Error
	// Skipped lists the indexes of the IDs that other transactions have locked. It is only set if Wait is
	// LockSkips. The response to a request without IDs and Spans stores the result of CopiedTo here.
	Skipped []int
	Grant   LockGrant
}

// NewGrantResponse returns the response to a request without IDs and Spans, which asks for the transaction's lock grant.
func NewGrantResponse(grant LockGrant, copiedTo []object.PartitionID) *LockResponse {
	a := &LockResponse{Grant: grant}
	for _, p := range copiedTo {
		a.Skipped = append(a.Skipped, int(p))
	}
	return a
}

// CopiedTo returns one partition on each side of every Raft group split that has copied the locks of a.Grant. It is only
// valid for the response to a request without IDs and Spans.
func (a *LockResponse) CopiedTo() (list []object.PartitionID) {
	for _, p := range a.Skipped {
		list = append(list, object.PartitionID(p))
	}
	return list
}

// LockGrant is a token that identifies the row locks that a transaction holds in one Raft group. If the transaction
// loses these locks, any lock that it acquires later comes with a different token, which reveals the loss. The zero
// value means that the transaction holds no locks.
type LockGrant struct {
	Term   uint64 // Raft term of the leader that keeps the locks
	Number uint64
}
