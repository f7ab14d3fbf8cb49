package command

import (
	"encoding/binary"

	"github.com/cespare/xxhash/v2"

	"github.com/ssmr/ssmr/internal/object"
)

// ChosenRevision returns a value for Transaction.Revision. The transactions of one incarnation of a node get different
// values, and any other two collide with a probability of 2^-62. object.NewRevision reaches this range only after 2^41 log
// entries.
func ChosenRevision(id object.TransactionID) object.Revision {
	origin := xxhash.Sum64(binary.BigEndian.AppendUint64([]byte(id.Node), id.Incarnation))
	return object.Revision(firstChosenRevision + (origin+id.Sequence)%firstChosenRevision)
}

const firstChosenRevision = 1 << 62

// IsChosenRevision reports whether r is a result of ChosenRevision.
func IsChosenRevision(r object.Revision) bool { return r >= firstChosenRevision }

// The system column xmin is FirstXID + revision % XIDModulus.
const (
	// FirstXID skips the values that have special meanings in PostgreSQL.
	FirstXID = 3
	// XIDModulus is a prime, so that every bit of a revision counts. It is far from a power of two, so that the partition
	// and the log index do not cancel out. It is below 2^31, because clients often cast xmin and xmax to integer.
	XIDModulus = 1_999_999_973
)

// XID returns the xmin of a row that has the given revision.
func XID(r object.Revision) uint32 { return FirstXID + uint32(r%XIDModulus) }
