package advisory

import (
	"encoding/binary"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/coordination/rowlocks"
	"github.com/ssmr/ssmr/internal/object"
)

// Key identifies an advisory lock. Class and Object correspond to classid and objid in pg_locks.
type Key struct {
	Class  uint32 `json:"class"`
	Object uint32 `json:"object"`
	// Pair means that the key was given as two 32-bit numbers. Such keys never conflict with keys given as one
	// 64-bit number.
	Pair bool `json:"pair"`
	// Database is the database that the lock belongs to, or 0 for the initial database.
	Database object.OID `json:"database,omitempty"`
}

// Mode is the set of modes in which a session holds an advisory lock: shared, exclusive or both.
type Mode uint8

// The modes of advisory locks.
const (
	Shared Mode = 1 << iota
	Exclusive
)

// Lock is the key of an advisory lock together with a mode.
type Lock struct {
	Key  Key  `json:"key"`
	Mode Mode `json:"mode"`
}

// objectID returns the object that stands for k in the lock table, which holds no rows.
func (k Key) objectID() object.ID {
	b := make([]byte, 0, 13)
	for _, n := range []uint32{uint32(k.Database), k.Class, k.Object} {
		b = binary.BigEndian.AppendUint32(b, n)
	}
	if k.Pair {
		b = append(b, 1)
	}
	return object.NewID(1, b)
}

// request returns the lock table's request for l.
func (l Lock) request(session object.TransactionID) *rowlocks.Request {
	r := &rowlocks.Request{Owner: session, Mode: command.ForShare, IDs: []object.ID{l.Key.objectID()}, InOrder: true}
	if l.Mode&Exclusive != 0 {
		r.Mode = command.ForUpdate
	}
	return r
}
