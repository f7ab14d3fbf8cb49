package status

import (
	"context"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/changelog"
	"github.com/ssmr/ssmr/internal/sql/datum"
)

// changeLogRows returns the row of ssmr.change_log.
func changeLogRows(ctx context.Context, in Source) ([][]datum.Datum, error) {
	s, err := in.ChangeLog(ctx)
	if err != nil {
		return nil, err
	}
	return [][]datum.Datum{{datum.NewInt(s.Bytes), datum.NewInt(s.Limits.Bytes), textOrNull(s.Limits.FullestNode), interval(s.Limits.Age)}}, nil
}

// consumerRows returns the rows of ssmr.change_log_consumers. Every role may read them, as it may pg_replication_slots.
func consumerRows(ctx context.Context, in Source, snap *catalog.Snapshot, viewer Viewer) ([][]datum.Datum, error) {
	s, err := in.ChangeLog(ctx)
	if err != nil {
		return nil, err
	}
	out := make([][]datum.Datum, len(s.Consumers))
	for i, c := range s.Consumers {
		database, node, pid, confirmed, lag, heldBack := datum.Null, datum.Null, datum.Null, datum.Null, datum.Null, datum.Null
		if c.Kind != changelog.Archive {
			database = textOrNull(DatabaseName(snap, c.Database, viewer.InitialDatabase))
		}
		active := c.Active(s.Now)
		if active {
			node, heldBack = text(c.Holder.Node), textOrNull(c.HeldBack)
		}
		if active && c.Holder.PID != 0 {
			pid = integer(c.Holder.PID)
		}
		if c.Start != 0 {
			confirmed = datum.TimestampTZOf(c.Position.Time())
		}
		if behind, ok := c.Lag(s.Now); ok {
			lag = interval(behind)
		}
		out[i] = []datum.Datum{text(c.Kind), text(c.Name), database, datum.NewBool(active), node, pid, confirmed, lag, heldBack, textOrNull(c.Lost)}
	}
	return out, nil
}
