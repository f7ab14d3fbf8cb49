package advisory

import (
	"time"

	"github.com/ssmr/ssmr/internal/coordination/deadlock"
	"github.com/ssmr/ssmr/internal/object"
)

// RPC method IDs. They are sent between nodes, so only append new ones.
const (
	methodAsk     uint16 = 0x0501
	methodReport  uint16 = 0x0502
	methodCollect uint16 = 0x0503
	methodList    uint16 = 0x0504
	methodWaits   uint16 = 0x0505
)

// lockAction is the operation that a lockRequest asks for.
type lockAction uint8

const (
	actionLock       lockAction = iota // acquire a lock, waiting if necessary
	actionTryLock                      // acquire a lock without waiting
	actionRelease                      // release some locks and stop waiting
	actionEndSession                   // release all locks and forget the session
)

// Session identifies a session that holds or waits for advisory locks.
type Session struct {
	ID  object.TransactionID `json:"id"`
	PID uint32               `json:"pid"`
	// Role is the role whose quota the session's locks count against, or 0 for no quota.
	Role object.RoleID `json:"role,omitempty"`
	// Transaction is the session's current transaction. Waits for the session's row and table locks refer to this
	// ID.
	Transaction object.TransactionID `json:"transaction"`
	// LastRequest is the sequence number of the session's latest request.
	LastRequest uint64 `json:"last"`
}

// lockRequest is a request from a session to the leader.
type lockRequest struct {
	Session  Session       `json:"session"`
	Lock     Lock          `json:"lock"` // the lock to acquire
	Released []Lock        `json:"released"`
	Action   lockAction    `json:"wish"`
	Timeout  time.Duration `json:"patience"` // how long to wait; capped at maxRequestWait
}

type lockResponse struct {
	Term    uint64 `json:"term"` // the leader's Raft term
	Granted bool   `json:"granted"`
	// Retry asks the session to repeat the request without running deadlock detection. The leader sets it if it has
	// not collected all nodes' locks yet, or if so many sessions are waiting that only a sample of them runs
	// deadlock detection.
	Retry bool `json:"again"`
	// Waits lists all current waits, for deadlock detection. It is set if the request timed out.
	Waits []deadlock.Wait `json:"waits"`
}

// nodeReport lists the locks that all sessions of one node hold.
type nodeReport struct {
	Incarnation uint64         `json:"incarnation"`
	Number      uint64         `json:"number"`
	Opened      uint64         `json:"opened"` // latest session number; sessions up to it that are not listed have ended
	Sessions    []sessionLocks `json:"sessions"`
}

// sessionLocks lists the locks that one session holds. Busy means that the session has a request in flight.
type sessionLocks struct {
	Session Session `json:"session"`
	Busy    bool    `json:"busy"`
	Held    []Lock  `json:"held"`
}

// LockInfo describes a lock that a session holds or waits for.
type LockInfo struct {
	Lock    Lock    `json:"lock"`
	Session Session `json:"session"`
	Granted bool    `json:"granted"`
}
