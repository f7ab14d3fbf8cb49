package state

import (
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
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
		id := pin.Group.ID()
		if t.placementDescriptor(id.Table()) == nil {
			continue
		}
		entry, batch := t.directory.entry(id), t.activeBatch(id)
		inside := pin.Partition != 0 && entry.Partition == pin.Partition
		entering := pin.Partition != 0 && batch != nil && batch.To == pin.Partition
		arrived := inside && entry.pinned()
		hasLeft := pin.Arrived && !arrived
		if hasLeft || !arrived && begins && t.overrides(request, pin) {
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

// overrides reports whether a user wants the placement group of a pin to be unpinned, or in another partition. A request for
// another dedicated partition comes from an earlier pin.
func (s *state) overrides(c *BeginMoves, pin catalog.NodePin) bool {
	contradicts := c.Pin == catalog.Unpin || c.Pin == catalog.Pin && !s.cluster.IsDedicated(c.To)
	return contradicts && slices.Contains(c.IDs, pin.Group.ID())
}
