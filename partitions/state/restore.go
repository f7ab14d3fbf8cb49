package state

import (
	"encoding/binary"

	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/storage"
	"github.com/ssmr/ssmr/partitions/state/indexes"
	"github.com/ssmr/ssmr/partitions/state/schema"
	"github.com/ssmr/ssmr/partitions/state/stored"
)

// load rebuilds the machine's in-memory state from the store, after Open has reset it.
func (m *Machine) load(r storage.Reader) error {
	var err error
	if m.live, err = schema.Load(r, m.partition); err != nil {
		return err
	}
	if err := stored.Scan(r, stored.PrefixSizes, m.loadSize); err != nil {
		return err
	}
	m.groupSizes = groupSizes{growth: make(map[object.ID]stored.Size)}
	if m.groupSizes.upto, err = stored.ReadCountedUpto(r); err != nil {
		return err
	}
	m.groupsCounted.Store(m.groupSizes.upto == stored.LastID)
	if m.hasRowSummaries, err = indexes.TablesWithRowSummaries(r); err != nil {
		return err
	}
	if err := m.outcomes.Load(r); err != nil {
		return err
	}
	if m.copies, err = stored.ReadCopies(r); err != nil {
		return err
	}
	if m.split, err = stored.ReadSlotSplit(r); err != nil {
		return err
	}
	if err = m.loadChangeLog(r); err != nil {
		return err
	}
	m.capturing.Store(m.changeLog.Capturing())
	if m.hidden, err = stored.ReadHidden(r); err != nil {
		return err
	}
	outgoing := int64(0)
	m.movesInTransit = nil
	err = stored.Scan(r, stored.PrefixMoves, func(key, value []byte) error {
		kind, to, err := stored.DecodeMove(value)
		if err != nil || len(key) != 8 {
			return stored.Corrupt("move")
		}
		if stored.IsOutgoing(kind) {
			outgoing++
		}
		if kind == stored.MoveDeparted {
			m.addMoveInTransit(object.LocationVersion(binary.BigEndian.Uint64(key)), to)
		}
		return nil
	})
	m.outgoing.Store(outgoing)
	if err != nil {
		return err
	}
	return m.loadLocks(r)
}

func (m *Machine) loadSize(key, value []byte) error {
	id, err := stored.TableOfKey(key)
	if err != nil {
		return err
	}
	size, touched, err := stored.DecodeSize(value)
	if size != (stored.Size{}) {
		m.sizes.byTable[id] = size
	}
	m.sizes.touched[id] = touched
	return err
}
