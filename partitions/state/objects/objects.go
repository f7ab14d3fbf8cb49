package objects

import (
	"fmt"

	"github.com/ssmr/ssmr/internal/datum"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/storage"
)

// Prefix begins the keys of stored objects. It is on disk.
const Prefix byte = 12

// AppendKey appends the key of a stored object.
func AppendKey(dst []byte, id object.ID) []byte { return append(append(dst, Prefix), id...) }

// errCorrupt is a key or value that nobody writes.
var errCorrupt = fmt.Errorf("objects: %w", storage.ErrCorrupt)

// Store looks up objects in what is stored.
type Store struct {
	Reader storage.Reader
	// Where Reader is the newest state: what is kept of it, and how often it was looked at.
	Cache *Cache
	Looks *int
}

// Look counts a look at the state.
func (s Store) Look() {
	if s.Looks != nil {
		*s.Looks++
	}
}

// Object looks an object up.
func (s Store) Object(id object.ID) (Record, bool, error) {
	if s.Cache == nil {
		return s.Read(id)
	}
	s.Look()
	r, found, ticket := s.Cache.Get(id)
	if found {
		return r, true, nil
	}
	r, found, err := s.Read(id)
	if found {
		s.Cache.put(id, r, ticket)
	}
	return r, found, err
}

// Value looks up a key that is kept in the cache under an id, as that of a group's marker is. The value must not be changed.
func (s Store) Value(id object.ID, key func() []byte) (value []byte, found bool, err error) {
	r, found, ticket := s.Cache.Get(id)
	if found {
		return r.Row, true, nil
	}
	if value, found, err = s.Reader.Get(nil, key()); found {
		s.Cache.put(id, Record{Row: value}, ticket)
	}
	return value, found, err
}

// Read looks an object up, and keeps nothing.
func (s Store) Read(id object.ID) (Record, bool, error) {
	var key [128]byte
	b, found, err := s.Reader.Get(nil, AppendKey(key[:0], id))
	if err != nil || !found {
		return Record{}, false, err
	}
	r, err := Decode(b)
	return r, err == nil, err
}

// State is the objects that a read sees: those that are stored, with others over and under them.
type State struct {
	Store
	// An object of a layer that is over stands for what is stored, also where it is gone. One that is under counts where
	// there is nothing else. Of several the first counts.
	Over, Under []Layer
	Hidden      Hidden
	// named, where narrowed is set, are those of the stored objects that are looked at, ascending.
	narrowed datum.Meter
	named    []Named
}

// Layer is a place of objects beside the one where they are stored. All its keys begin with Prefix, and an id follows.
// Layers of one slice have the same first byte.
type Layer struct {
	Prefix []byte
	Decode func(value []byte) (r Record, present bool, err error)
}

// Plain reports whether nothing counts but what is stored. Some of that may be hidden.
func (s *State) Plain() bool { return len(s.Over) == 0 && len(s.Under) == 0 }

// Object looks an object up.
func (s *State) Object(id object.ID) (Record, bool, error) {
	if s.Hidden.Has(id) {
		return Record{}, false, nil
	}
	if s.Plain() {
		return s.Store.Object(id)
	}
	if r, known, present, err := s.find(s.Over, id, false); err != nil || known {
		return r, present, err
	}
	if r, found, err := s.Store.Object(id); err != nil || found {
		return r, found, err
	}
	r, _, present, err := s.find(s.Under, id, true)
	return r, present, err
}

// find looks an object up in layers. known says that one has it; where it must be present, others do not count.
func (s *State) find(layers []Layer, id object.ID, mustBe bool) (r Record, known, present bool, err error) {
	var key []byte
	for i := range layers {
		key = append(append(key[:0], layers[i].Prefix...), id...)
		b, found, err := s.Reader.Get(nil, key)
		if err != nil {
			return Record{}, false, false, err
		}
		if !found {
			continue
		}
		if r, present, err = layers[i].Decode(b); err != nil || present {
			return r, true, present, err
		}
		if !mustBe {
			return Record{}, true, false, nil
		}
	}
	return Record{}, false, false, nil
}
