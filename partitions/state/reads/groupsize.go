package reads

import (
	"context"

	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/storage"
	"github.com/ssmr/ssmr/partitions/state/stored"
)

// GroupSize counts the rows of a group that are stored here. Each takes one from room: where that is used
// up, or ctx ends, known is false. It may be called at any time.
func (m *Partition) GroupSize(ctx context.Context, group object.ID, room *int) (size stored.Size, known bool, err error) {
	space := m.Reading.Load()
	if space == nil {
		return stored.Size{}, false, storage.ErrClosed
	}
	state, err := m.lately(space)
	if err != nil {
		return stored.Size{}, false, err
	}
	schema := m.Published.Load()
	for _, span := range schema.GroupSpans(group) {
		if schema.Tables[span.Start.Table()].Desc.IndexEntries {
			continue
		}
		w, err := state.Walk(span, false)
		if err != nil {
			return stored.Size{}, false, err
		}
		more, err := w.Next()
		for ; more && err == nil && *room > 0 && ctx.Err() == nil; more, err = w.Next() {
			size.Objects++
			size.Bytes += w.Record.Size(object.ID(w.ID))
			*room--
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
