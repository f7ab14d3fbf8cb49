package advisory

import (
	"time"

	"github.com/ssmr/ssmr/internal/object"
)

// Methods on the wire: append only.
const (
	methodAsk    uint16 = 0x0501
	methodReport uint16 = 0x0502
	methodRecall uint16 = 0x0503
	methodList   uint16 = 0x0504
	methodWaits  uint16 = 0x0505
)

// Wish says what a session wants of the leader.
type wish uint8

const (
	waits    wish = iota // for a lock
	tries                // to have it at once
	releases             // some, and waits for none
	ends                 // and gives up all
)

// Session is who has advisory locks.
type Session struct {
	ID  object.TransactionID `json:"id"`
	PID uint32               `json:"pid"`
	// Role is whose share its locks are of; 0: there is none.
	Role object.RoleID `json:"role,omitempty"`
	// Transaction is the one that it is in: others wait for its rows and tables.
	Transaction object.TransactionID `json:"transaction"`
	// Last counts what the session has asked for.
	Last uint64 `json:"last"`
}

// question is what a session asks the leader.
type question struct {
	Session  Session       `json:"session"`
	Lock     Lock          `json:"lock"` // that is waited for, or tried
	Released []Lock        `json:"released"`
	Wish     wish          `json:"wish"`
	Patience time.Duration `json:"patience"` // of one that waits; see waitFor
}

type answer struct {
	Term    uint64 `json:"term"` // of the leader
	Granted bool   `json:"granted"`
	// Again says that the leader does not know yet who holds what, or that others look for deadlocks now.
	Again bool `json:"again"`
	// Waits are all that there are, where the lock was waited for in vain.
	Waits []Wait `json:"waits"`
}

// report is what all sessions of a node hold.
type report struct {
	Incarnation uint64         `json:"incarnation"`
	Number      uint64         `json:"number"`
	Opened      uint64         `json:"opened"` // sessions until then: those that are not in Sessions are over
	Sessions    []sessionLocks `json:"sessions"`
}

// sessionLocks is what a session holds. Busy says that its last question was not answered yet.
type sessionLocks struct {
	Session Session `json:"session"`
	Busy    bool    `json:"busy"`
	Held    []Lock  `json:"held"`
}

// Entry is a lock that a session has, or waits for.
type Entry struct {
	Lock    Lock    `json:"lock"`
	Session Session `json:"session"`
	Granted bool    `json:"granted"`
}
