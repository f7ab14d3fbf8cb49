package state

import (
	"fmt"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/storage"
	"github.com/ssmr/ssmr/oracle/codec"
)

// Clock returns the logical clock of the directory that the read methods see.
func (m *Machine) Clock() uint64 { return m.clock.Load() }

// Updates returns the feed of this replica's location updates.
func (m *Machine) Updates() *UpdateFeed { return m.feed }

// Floor returns the version floor.
func (m *Machine) Floor() object.LocationVersion {
	m.mu.RLock()
	defer m.mu.RUnlock()
	return m.st.Floor
}

// Locate reads locations from the directory. An id without an entry has a zero location. The locations come from a
// state at least as new as the returned clock.
func (m *Machine) Locate(ids []object.ID) (locations []object.Location, clock uint64, err error) {
	space := m.space.Load()
	if space == nil {
		return nil, 0, fmt.Errorf("oracle: cannot locate objects before the state machine is opened")
	}
	clock = m.clock.Load()
	locations = make([]object.Location, len(ids))
	var key, v []byte
	for i, id := range ids {
		var at int
		key, at = pageOf(key[:0], id)
		var found bool
		v, found, err = space.Get(v[:0], key)
		if err != nil {
			return nil, 0, err
		}
		if !found {
			continue
		}
		if locations[i], err = locationInPage(v, at); err != nil {
			return nil, 0, fmt.Errorf("oracle: directory entry: %w", err)
		}
	}
	return locations, clock, nil
}

// Home returns the partition that static placement computes for an object, or 0 if the table is not static.
func (m *Machine) Home(id object.ID) object.PartitionID {
	m.mu.RLock()
	defer m.mu.RUnlock()
	return m.st.home(id)
}

// History returns the placement history of an object, oldest first, or nil if the directory has no entry. For an
// entry without a history it returns only the current location.
func (m *Machine) History(id object.ID) ([]catalog.PlacementEvent, error) {
	space := m.space.Load()
	newest, past, err := currentPlacement(space, id)
	if err != nil || newest.To == 0 {
		return nil, err
	}
	var places []catalog.PlacementEvent
	if past {
		if v, found, err := space.Get(nil, append([]byte{keyPlacementHistory}, id...)); err != nil {
			return nil, err
		} else if found {
			if places, err = codec.DecodePlacements(v); err != nil {
				return nil, fmt.Errorf("oracle: could not decode placement history: %w", err)
			}
		}
	}
	return append(places, newest), nil
}

// CurrentPlacement returns the last event of History, or a zero event if the directory has no entry.
func (m *Machine) CurrentPlacement(id object.ID) (catalog.PlacementEvent, error) {
	newest, _, err := currentPlacement(m.space.Load(), id)
	return newest, err
}

// currentPlacement returns the latest placement record of an object, or a zero record if the directory has no entry.
// The boolean result is true if earlier placements are also stored.
func currentPlacement(space *storage.Space, id object.ID) (newest catalog.PlacementEvent, past bool, err error) {
	if space == nil {
		return catalog.PlacementEvent{}, false, nil
	}
	key, at := pageOf(nil, id)
	v, found, err := space.Get(nil, key)
	if err != nil || !found {
		return catalog.PlacementEvent{}, false, err
	}
	var p directoryPage
	if err := p.decode(v); err != nil {
		return catalog.PlacementEvent{}, false, fmt.Errorf("oracle: directory entry: %w", err)
	}
	r := &p.entries[at]
	if !r.hasPlacement { // an entry without a placement record has no earlier ones either
		return catalog.PlacementEvent{To: r.Partition}, false, nil
	}
	return r.newest, r.hasHistory, nil
}

// DirectoryItem is an id and its location, as returned by a directory scan.
type DirectoryItem struct {
	ID       object.ID
	Location object.Location
}

// ScanDirectory reads directory entries starting at from. It may exceed limit by up to one page. next is the
// starting point for the following call, or "" at the end.
func (m *Machine) ScanDirectory(from object.ID, limit int) (list []DirectoryItem, next object.ID, err error) {
	space := m.space.Load()
	if space == nil {
		return nil, "", nil
	}
	it, err := space.NewIterator(append([]byte{keyDirectory}, from...), []byte{keyDirectory + 1})
	if err != nil {
		return nil, "", err
	}
	defer it.Close()
	var p directoryPage
	for ok := it.First(); ok; ok = it.Next() {
		key := it.Key()[1:]
		if len(list) >= limit {
			return list, object.ID(key), nil
		}
		if err := p.decode(it.Value()); err != nil {
			return nil, "", err
		}
		for at := range p.entries {
			if !p.entries[at].IsZero() {
				list = append(list, DirectoryItem{idAt(key, at), p.entries[at].Location})
			}
		}
	}
	return list, "", it.Err()
}
