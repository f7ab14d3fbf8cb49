package reads

import (
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/partitions/state/schema"
)

// AwaitsArrival reports whether a Write would currently be rejected with command.NotArrived, because one of its
// objects is still moving here. The result is only a hint; Apply makes the real decision.
func (m *Partition) AwaitsArrival(w *command.Write) (bool, error) {
	v, space := m.PublishedSchema.Load(), m.ReadSpace.Load()
	if v == nil || space == nil {
		return false, nil
	}
	t := v.Tables.Get(w.Table)
	if t == nil {
		return false, nil
	}
	src, err := m.unpinnedState(space)
	if err != nil {
		return false, err
	}
	for i := range w.Targets {
		target := &w.Targets[i]
		if target.Version == 0 || !target.Arriving && !t.Desc.Placement.Static {
			continue
		}
		if _, found, err := src.Object(target.ID); err != nil {
			return false, err
		} else if found {
			continue
		}
		st, _, _, err := v.ResolveOwnership(t, &src, target, w.Kind == command.Create)
		if err != nil {
			return false, err
		}
		if st == schema.Awaited {
			return true, nil
		}
	}
	return false, nil
}
