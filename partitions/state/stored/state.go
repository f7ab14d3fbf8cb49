package stored

import (
	"encoding/binary"

	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/storage"
	"github.com/ssmr/ssmr/partitions/state/objects"
)

// State looks things up in what is stored.
type State struct{ objects.Store }

// In is the state that a reader has.
func In(r storage.Reader) State { return State{objects.Store{Reader: r}} }

// Marker returns what is remembered of an id.
func (s State) Marker(id object.ID) (Marker, bool, error) {
	s.Look()
	var key [128]byte
	return foundMarker(s.Reader.Get(nil, AppendObjectKey(key[:0], PrefixMarkers, id)))
}

// GroupMarker is Marker of a group, by the Store's cache, which has to be set.
func (s State) GroupMarker(group object.ID) (Marker, bool, error) {
	s.Look()
	return foundMarker(s.Value(group, func() []byte { return AppendObjectKey(nil, PrefixMarkers, group) }))
}

func foundMarker(b []byte, found bool, err error) (Marker, bool, error) {
	if err != nil || !found {
		return Marker{}, false, err
	}
	m, err := DecodeMarker(b)
	return m, err == nil, err
}

// Arrived reports whether an object has arrived with a move; with an empty id, whether anything has.
func (s State) Arrived(move object.LocationVersion, id object.ID) (bool, error) {
	s.Look()
	var key [128]byte
	_, found, err := s.Reader.Get(nil, AppendVersionKey(key[:0], PrefixArrivals, move, id))
	return found, err
}

// Floor returns the floor of location versions.
func (s State) Floor() (object.LocationVersion, error) {
	b, found, err := s.Reader.Get(nil, []byte{PrefixFloor})
	if err != nil || !found {
		return 0, err
	}
	if len(b) != 8 {
		return 0, Corrupt("floor")
	}
	return object.LocationVersion(binary.BigEndian.Uint64(b)), nil
}
