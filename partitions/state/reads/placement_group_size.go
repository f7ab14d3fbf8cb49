package reads

import (
	"context"

	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/storage"
	"github.com/ssmr/ssmr/partitions/state/stored"
)

// PlacementGroupSize counts the rows of a placement group that are stored here. It decrements *budget for each row.
// known is false if *budget reaches zero or ctx is cancelled first. It may be called at any time.
func (m *Partition) PlacementGroupSize(ctx context.Context, group object.ID, budget *int) (size stored.Size, known bool, err error) {
	space := m.ReadSpace.Load()
	if space == nil {
		return stored.Size{}, false, storage.ErrClosed
	}
	state, err := m.unpinnedState(space)
	if err != nil {
		return stored.Size{}, false, err
	}
	schema := m.PublishedSchema.Load()
	for _, span := range schema.PlacementGroupSpans(group) {
		if schema.Tables.Get(span.Start.Table()).Desc.IndexEntries {
			continue
		}
		w, err := state.Walk(span, false)
		if err != nil {
			return stored.Size{}, false, err
		}
		more, err := w.Next()
		for ; more && err == nil && *budget > 0 && ctx.Err() == nil; more, err = w.Next() {
			size.Objects++
			size.Bytes += w.Record.Size(object.ID(w.ID))
			*budget--
		}
		if closeErr := w.Close(); err == nil {
			err = closeErr
		}
		if err != nil || more {
			return stored.Size{}, false, err
		}
	}
	return size, true, nil
}
