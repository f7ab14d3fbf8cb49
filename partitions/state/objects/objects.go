package objects

import (
	"cmp"
	"fmt"

	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/storage"
)

// Prefix is the first byte of every object key. It is part of the on-disk format.
const Prefix byte = 12

// AppendKey appends the key of a stored object.
func AppendKey(dst []byte, id object.ID) []byte { return append(append(dst, Prefix), id...) }

// errCorrupt reports a malformed key or value.
var errCorrupt = fmt.Errorf("objects: %w", storage.ErrCorrupt)

// Store looks up stored objects.
type Store struct {
	Reader storage.Reader
	// Cache, if not nil, is consulted before Reader. If Reader is a snapshot, AsOf must be a result of Cache.Now from before the
	// snapshot was taken. It is 0 for the latest state.
	Cache *Cache
	AsOf  Instant
	// Lookups, if not nil, counts the lookups.
	Lookups *int
}

func (s Store) cached(id object.ID) (r Record, found bool, ticket uint64) {
	return s.Cache.Get(id, cmp.Or(s.AsOf, Latest))
}

// CountLookup increments Lookups if it is set.
func (s Store) CountLookup() {
	if s.Lookups != nil {
		*s.Lookups++
	}
}

// Object looks up an object, using the cache if there is one.
func (s Store) Object(id object.ID) (Record, bool, error) {
	if s.Cache == nil {
		return s.Read(id)
	}
	s.CountLookup()
	r, found, ticket := s.cached(id)
	if found {
		return r, true, nil
	}
	r, found, err := s.Read(id)
	if found {
		s.Cache.put(id, r, ticket)
	}
	return r, found, err
}

// Value looks up an arbitrary store key and caches its value under id. It is used for placement group markers. The
// caller must not modify the value.
func (s Store) Value(id object.ID, key func() []byte) (value []byte, found bool, err error) {
	r, found, ticket := s.cached(id)
	if found {
		return r.Row, true, nil
	}
	if value, found, err = s.Reader.Get(nil, key()); found {
		s.Cache.put(id, Record{Row: value}, ticket)
	}
	return value, found, err
}

// Read looks up an object without using the cache.
func (s Store) Read(id object.ID) (Record, bool, error) {
	var key [128]byte
	b, found, err := s.Reader.Get(nil, AppendKey(key[:0], id))
	if err != nil || !found {
		return Record{}, false, err
	}
	r, err := Decode(b)
	return r, err == nil, err
}

// LayeredView is the set of objects that a read sees: the stored objects, with layers over and under them.
type LayeredView struct {
	Store
	// An object in an Over layer overrides the stored object, even if the layer records a deletion. An object in an
	// Under layer is used only if it is found nowhere else. Within each slice, the first layer wins.
	Over, Under []Layer
	Hidden      HiddenSpans
	// MatchesSchema means that the reader's schema is exactly that of the stored objects, and not a newer one.
	MatchesSchema bool
	// Sizes, if not nil, estimates the sizes of tables without a lookup. It is nil while the log is applied.
	Sizes interface{ ObjectCount(object.TableID) int64 }
	// If restrictMeter is set, iterators visit only the stored objects in matches, which is sorted by id.
	restrictMeter datum.WorkMeter
	matches       []IndexMatch
	searched      []int // positions of the Over layers to which that restriction also applies
}

// Layer is a key range that holds objects separately from the main object keys. Each key is Prefix followed by an
// object id. All layers in one slice must have the same first prefix byte.
type Layer struct {
	Prefix []byte
	Decode func(value []byte) (r Record, present bool, err error)
}

// HasNoLayers reports whether the view consists only of stored objects. Some of them may be hidden.
func (s *LayeredView) HasNoLayers() bool { return len(s.Over) == 0 && len(s.Under) == 0 }

// IsOverridden reports whether an Over layer replaces or deletes the stored object.
func (s *LayeredView) IsOverridden(id object.ID) (bool, error) {
	_, known, _, err := s.find(s.Over, id, false)
	return known, err
}

// Object looks up an object in the view.
func (s *LayeredView) Object(id object.ID) (Record, bool, error) {
	if s.Hidden.Has(id) {
		return Record{}, false, nil
	}
	if s.HasNoLayers() {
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

// find looks up an object in layers. The result known is true if a layer has a record for the object, and the result
// present is false if that record says that the object is absent. If the parameter mustBe is true, find skips such
// records and continues with the next layer.
func (s *LayeredView) find(layers []Layer, id object.ID, mustBe bool) (r Record, known, present bool, err error) {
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
