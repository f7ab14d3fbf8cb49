package status

import (
	"context"
	"time"

	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/datum"
)

// AllocatorStep is a row of ssmr.allocator.
type AllocatorStep struct {
	Action      string
	RaftGroup   *object.RaftGroupID // nil if the step does not concern one Raft group
	State       string
	Description string
	Reason      string
	Detail      string // may be empty
	Since       time.Time
}

func allocatorRows(ctx context.Context, in Source) ([][]datum.Datum, error) {
	steps, err := in.AllocatorSteps(ctx)
	if err != nil {
		return nil, err
	}
	out := make([][]datum.Datum, len(steps))
	for i, s := range steps {
		group := datum.Null
		if s.RaftGroup != nil {
			group = integer(*s.RaftGroup)
		}
		out[i] = []datum.Datum{group, text(s.Action), text(s.State), text(s.Description), text(s.Reason), textOrNull(s.Detail), datum.TimestampTZOf(s.Since)}
	}
	return out, nil
}
