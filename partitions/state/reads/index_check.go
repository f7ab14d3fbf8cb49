package reads

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/storage"
	"github.com/ssmr/ssmr/partitions/state/compute"
	"github.com/ssmr/ssmr/partitions/state/indexes"
)

// CheckIndexes verifies the built parts of all local indexes, and the summaries of large rows, against the objects.
// No log entry may be applied during the check.
func (m *Partition) CheckIndexes() error {
	space := m.ReadSpace.Load()
	if space == nil {
		return storage.ErrClosed
	}
	snap, err := space.Snapshot()
	if err != nil {
		return err
	}
	defer snap.Close()
	published := m.PublishedSchema.Load()
	tables := published.Tables
	for _, id := range slices.Sorted(tables.Keys()) {
		if err := indexes.Check(context.Background(), tables.Get(id), snap, func(x command.IndexMismatch) error {
			what := "entry without object"
			if x.Missing {
				what = "object without entry"
			}
			return fmt.Errorf("partition %d, table %s, index %d: %s: %x", published.Partition, tables.Get(id).Desc.Name, x.Index, what, string(x.ID))
		}); err != nil {
			return err
		}
	}
	return indexes.CheckRowSummaries(published, snap)
}

// checkIndexes answers a read that asks for the mismatches between a table and its local indexes.
func (q *Query) checkIndexes(ctx context.Context) error {
	if err := q.results.Finish(); err != nil {
		return err
	}
	err := indexes.Check(ctx, q.t, q.visibleState.Reader, func(x command.IndexMismatch) error {
		if int64(len(q.results.Rows)) == q.read.Limit {
			return compute.ErrStopScan
		}
		q.results.Send(x.Append(nil))
		return nil
	})
	if errors.Is(err, compute.ErrStopScan) {
		return nil
	}
	return err
}
