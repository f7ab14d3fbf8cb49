package reads

import (
	"github.com/ssmr/ssmr/internal/storage"
	"github.com/ssmr/ssmr/partitions/state/objects"
	"github.com/ssmr/ssmr/partitions/state/stored"
)

// What is hidden (objects.Hidden) changes a few times in a load or the move of a large group, and each reader has to know it for the very
// state that it sees. It loads Partition.hidden before it looks at the store: where that is still the same afterwards, it holds.

// HiddenChanges is called before the batch is committed that changes what is hidden. ShowHidden follows the commit.
func (m *Partition) HiddenChanges() { m.hidden.Store(nil) }

// ShowHidden tells readers what is hidden, if it has changed.
func (m *Partition) ShowHidden(h objects.Hidden) {
	if m.hidden.Load() == nil {
		changed := h
		m.hidden.Store(&changed)
	}
}

// hiddenIn returns what is hidden in a snapshot. before is Partition.hidden as it was before that was taken.
func (m *Partition) hiddenIn(snap storage.Reader, before *objects.Hidden) (objects.Hidden, error) {
	if before != nil && before == m.hidden.Load() {
		return *before, nil
	}
	return stored.ReadHidden(snap)
}

// lately is the newest state for who gives advice only: it is of no one moment.
func (m *Partition) lately(space *storage.Space) (stored.Visible, error) {
	hidden, err := m.hiddenIn(space, m.hidden.Load())
	return stored.NewVisible(space, hidden, nil, nil), err
}
