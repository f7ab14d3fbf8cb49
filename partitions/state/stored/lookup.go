package stored

import (
	"encoding/binary"

	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/storage"
	"github.com/ssmr/ssmr/partitions/state/objects"
)

// Lookup reads objects, markers, arrival records and table sizes from the store.
type Lookup struct{ objects.Store }

// NewLookup returns a Lookup that reads from r without a cache.
func NewLookup(r storage.Reader) Lookup { return Lookup{objects.Store{Reader: r}} }

// Marker returns the marker of an id, if it has one.
func (s Lookup) Marker(id object.ID) (Marker, bool, error) {
	s.CountLookup()
	var key [128]byte
	return foundMarker(s.Reader.Get(nil, AppendObjectKey(key[:0], PrefixMarkers, id)))
}

// PlacementGroupMarker is like Marker for a placement group id. It uses the Store's cache, which must be set.
func (s Lookup) PlacementGroupMarker(group object.ID) (Marker, bool, error) {
	s.CountLookup()
	return foundMarker(s.Value(group, func() []byte { return AppendObjectKey(nil, PrefixMarkers, group) }))
}

func foundMarker(b []byte, found bool, err error) (Marker, bool, error) {
	if err != nil || !found {
		return Marker{}, false, err
	}
	m, err := DecodeMarker(b)
	return m, err == nil, err
}

// Arrived reports whether an object has arrived with a move. With an empty id, it reports whether the move's batch
// has arrived.
func (s Lookup) Arrived(move object.LocationVersion, id object.ID) (bool, error) {
	s.CountLookup()
	var key [128]byte
	_, found, err := s.Reader.Get(nil, AppendVersionKey(key[:0], PrefixArrivals, move, id))
	return found, err
}

// Floor returns the version floor. All moves with a lower location version are complete.
func (s Lookup) Floor() (object.LocationVersion, error) {
	b, found, err := s.Reader.Get(nil, []byte{PrefixFloor})
	if err != nil || !found {
		return 0, err
	}
	if len(b) != 8 {
		return 0, Corrupt("floor")
	}
	return object.LocationVersion(binary.BigEndian.Uint64(b)), nil
}
