package publication

import (
	"time"

	"github.com/ssmr/ssmr/internal/hlc"
	"github.com/ssmr/ssmr/internal/sql/datum"
)

// LSN is a position in a stream: the timestamp of a transaction, plus an offset below hlc.Tick. The transaction's last change has
// offset -1, and the earlier ones count back from there.
type LSN uint64

// The offsets leave gaps, because some clients confirm one more than the position that they have received.
const (
	commitOffset = 2
	endOffset    = 4
)

// changeStep is the distance between the changes of a transaction. They can reach back beyond the end of an earlier transaction.
// Their positions are odd, so that a client that searches for that end cannot take a change for it and skip the changes before.
const changeStep = 2

// restartMargin is how far the changes of a transaction of 500 million rows reach back.
const restartMargin = LSN(time.Second)

// End returns the position that follows all transactions up to a timestamp.
func End(t hlc.Timestamp) LSN { return LSN(t) + endOffset }

// firstChange returns the position of the first of a transaction's changes.
func firstChange(t hlc.Timestamp, changes int) LSN { return LSN(t) + 1 - changeStep*LSN(changes) }

// restartAfter returns a position before all changes of the transactions that follow a timestamp. Clients compare it with the position
// of their last change, to find out whether they can resume.
func restartAfter(t hlc.Timestamp) LSN { return max(End(t), restartMargin+1) - restartMargin }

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
