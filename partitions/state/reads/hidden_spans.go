package reads

import (
	"github.com/ssmr/ssmr/internal/storage"
	"github.com/ssmr/ssmr/partitions/state/objects"
	"github.com/ssmr/ssmr/partitions/state/schema"
	"github.com/ssmr/ssmr/partitions/state/stored"
)

// The hidden spans (objects.HiddenSpans) change a few times during a bulk load or the move of a large placement
// group. A reader must use the hidden spans of exactly the state that it reads. It therefore loads the pointer
// Partition.hidden both before and after it reads the store, and uses the value only if the pointer is the same and
// not nil.

// InvalidateHidden must be called before committing a batch that changes the hidden spans. Call PublishHidden after
// the commit.
func (m *Partition) InvalidateHidden() { m.hidden.Store(nil) }

// PublishHidden publishes the hidden spans to readers if they were invalidated.
func (m *Partition) PublishHidden(h objects.HiddenSpans) {
	if m.hidden.Load() == nil {
		changed := h
		m.hidden.Store(&changed)
	}
}

// hiddenIn returns the hidden spans of a snapshot. before is the value of Partition.hidden from before the snapshot
// was taken.
func (m *Partition) hiddenIn(snap storage.Reader, before *objects.HiddenSpans) (objects.HiddenSpans, error) {
	if before != nil && before == m.hidden.Load() {
		return *before, nil
	}
	return stored.ReadHidden(snap)
}

// unpinnedState returns a view of the latest state that is not a consistent snapshot. It is suitable only for
// hints.
func (m *Partition) unpinnedState(space *storage.Space) (stored.VisibleState, error) {
	hidden, err := m.hiddenIn(space, m.hidden.Load())
	return stored.NewVisibleState(space, hidden, nil, nil), err
}

// schemaOf returns the published schema, with the hash slots of exactly the given snapshot. Otherwise a reader could take
// a row that a slot split has hidden for one that does not exist. before is as for hiddenIn, and every change of the
// slots invalidates it until the schema is published.
func (m *Partition) schemaOf(snap storage.Reader, before *objects.HiddenSpans) (*schema.Schema, error) {
	published := m.PublishedSchema.Load()
	if before != nil && before == m.hidden.Load() {
		return published, nil
	}
	exact := *published
	var err error
	exact.Slots, err = schema.LoadSlots(snap)
	return &exact, err
}
