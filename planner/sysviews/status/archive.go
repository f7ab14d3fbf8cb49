package status

import (
	"time"

	"github.com/ssmr/ssmr/internal/hlc"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/datum"
)

// Archive is the row of ssmr.archive.
type Archive struct {
	Node object.NodeID // the node that last archived, or tried to
	// From and Until are the restorable window. Both are 0 if there is none yet.
	From, Until hlc.Timestamp
	Lag         time.Duration
	Failures    uint32 // in a row
	Error       string
}

func archiveRows(a *Archive) [][]datum.Datum {
	if a == nil {
		return nil
	}
	from, until := datum.Null, datum.Null
	if a.From != 0 { // both are rounded towards the inside of the window
		from, until = datum.TimestampTZOf(a.From.Time().Truncate(time.Microsecond).Add(time.Microsecond)), datum.TimestampTZOf(a.Until.Time().Truncate(time.Microsecond))
	}
	return [][]datum.Datum{{textOrNull(a.Node), from, until, interval(a.Lag), integer(a.Failures), textOrNull(a.Error)}}
}
