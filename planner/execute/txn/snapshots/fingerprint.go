package snapshots

import (
	"context"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/planner/execute/interrupt"
	"github.com/ssmr/ssmr/planner/execute/routing"
)

// Fingerprint summarizes the ids and revisions of a table's rows in a snapshot. It reads no column, so it can use whichever
// descriptor version each partition has. Its errors do not restart the statement, which would read the same snapshot again.
func (mgr *Manager) Fingerprint(ctx context.Context, s *Snapshot, table object.TableID) (total command.Fingerprint, _ error) {
	for _, p := range s.Partitions {
		read := command.Read{Table: table, Spans: []command.Span{command.TableSpan(table)}, Limit: -1, View: command.StateView{Track: true}}
		chunk, err := s.Read(ctx, p, &read)
		if err == nil && chunk.Rejection != nil {
			read.Schema = chunk.Rejection.Schema
			if read.Schema == 0 { // the partition does not know the table
				continue
			}
			chunk, err = s.Read(ctx, p, &read)
		}
		for err == nil && !chunk.Cursor.IsZero() {
			cursor := chunk.Cursor
			if chunk, err = mgr.partitions.Next(ctx, p, cursor); err != nil {
				mgr.partitions.CloseCursor(p, cursor)
			}
		}
		switch {
		case err != nil:
			return total, interrupt.Cause(ctx, err)
		case chunk.Err != nil:
			return total, chunk.Err
		case chunk.Rejection != nil:
			return total, routing.ErrSchemaChanged()
		}
		total.Count += chunk.Fingerprint.Count
		total.Sum += chunk.Fingerprint.Sum
	}
	return total, nil
}
