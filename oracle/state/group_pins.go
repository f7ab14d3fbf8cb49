package state

import (
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
)

// updateGroupPins makes the pins of placement groups agree with the directory after a command. It runs in the command's log
// entry, so a dedicated partition is spare exactly if no placement group is in it or moving to it.
func (t *applyContext) updateGroupPins(c Command) {
	request, begins := c.(*BeginMoves)
	_, finishes := c.(*FinishBatch)
	if len(t.cluster.GroupPins) == 0 || !begins && !finishes && !t.catalogChanged {
		return
	}
	var pins []catalog.NodePin
	for _, pin := range t.cluster.GroupPins {
		id, known := t.pinnedGroups[pin.Group]
		if !known || t.placementDescriptor(id.Table()) == nil {
			continue
		}
		entry, batch := t.directory.entry(id), t.activeBatch(id)
		inside := pin.Partition != 0 && entry.Partition == pin.Partition
		entering := pin.Partition != 0 && batch != nil && batch.To == pin.Partition
		arrived := inside && entry.pinned()
		hasLeft := pin.Arrived && !arrived
		if hasLeft || !arrived && begins && t.overrides(request, id) {
			pin.Node, pin.Moving = "", false
		}
		pin.Arrived = arrived
		if pin.Node == "" && entering {
			t.cancel(id, batch)
		}
		if pin.Node != "" || inside || entering {
			pins = append(pins, pin)
		}
	}
	if !slices.Equal(pins, t.cluster.GroupPins) {
		next := t.cluster
		next.Revision++
		next.GroupPins = pins
		t.setCluster(next)
	}
}

// overrides reports whether a user wants a pinned placement group to be unpinned, or in another partition. A request for
// another dedicated partition comes from an earlier pin.
func (s *state) overrides(c *BeginMoves, group object.ID) bool {
	contradicts := c.Pin == catalog.Unpin || c.Pin == catalog.Pin && !s.cluster.IsDedicated(c.To)
	return contradicts && slices.Contains(c.IDs, group)
}

// separateKeys returns the pins of the next cluster record without their keys, because nodes outside the oracle's Raft group
// store that record too. It stores the keys of new pins, and deletes those of removed pins.
func (t *applyContext) separateKeys(pins []catalog.NodePin) []catalog.NodePin {
	pins = slices.Clone(pins)
	groups := make(map[catalog.PinnedGroup]object.ID, len(pins))
	for i := range pins {
		pin := &pins[i]
		if id, known := t.pinnedGroups[pin.Group]; known {
			groups[pin.Group] = id
		} else if id, ok := pin.GroupID(); ok {
			groups[pin.Group] = id
			t.store.set(t.store.key(keyPinnedGroup, id), nil)
		}
		pin.Key = ""
	}
	for group, id := range t.pinnedGroups { // the order does not matter
		if groups[group] == "" {
			t.store.delete(t.store.key(keyPinnedGroup, id))
		}
	}
	t.pinnedGroups = groups
	return pins
}

func (s *state) loadPinnedGroup(key, _ []byte) error {
	s.pinnedGroups[catalog.PinnedGroupOf(object.ID(key))] = object.ID(key)
	return nil
}

// PinnedGroup returns the ID of the placement group of a pin, or "" if this replica knows no such pin.
func (m *Machine) PinnedGroup(group catalog.PinnedGroup) object.ID {
	m.mu.RLock()
	defer m.mu.RUnlock()
	return m.st.pinnedGroups[group]
}
