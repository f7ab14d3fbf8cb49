package publication

import (
	"github.com/ssmr/ssmr/internal/hlc"
	"github.com/ssmr/ssmr/internal/sql/datum"
)

// LSN is a position in a stream: the timestamp of a transaction, plus an offset below hlc.Tick. The transaction's last change has
// offset 0, and the earlier ones count back from there.
type LSN uint64

// The offsets leave gaps, because some clients confirm one more than the position that they have received.
const (
	commitOffset = 2
	endOffset    = 4
)

// End returns the position that follows all transactions up to a timestamp.
func End(t hlc.Timestamp) LSN { return LSN(t) + endOffset }

// firstChange returns the position of the first of a transaction's changes.
func firstChange(t hlc.Timestamp, changes int) LSN { return LSN(t) - LSN(changes-1) }

// covers returns the timestamp of the last possible transaction whose commit is before l.
func (l LSN) covers() hlc.Timestamp {
	if l <= commitOffset {
		return 0
	}
	return min(hlc.Timestamp(l-commitOffset-1), hlc.Max) &^ (hlc.Tick - 1)
}

// Datum returns l as a pg_lsn.
func (l LSN) Datum() datum.Datum { return datum.NewLSN(uint64(l)) }

// String returns l in the text format of pg_lsn.
func (l LSN) String() string { return datum.TextOf(l.Datum(), datum.LSN, nil) }
