package storage

import (
	"sync/atomic"

	"github.com/cockroachdb/pebble/v2"
)

// sharedSnapshot is one Pebble snapshot that several parts of a space share. A caller that reads the parts in
// sequence reuses one iterator, because creating an iterator costs as much as reading about ten keys.
type sharedSnapshot struct {
	snap  *pebble.Snapshot
	users atomic.Int32
	idle  atomic.Pointer[meteredCursor]
}

// Snapshots takes a snapshot of each space. The spaces that belong to the same Raft group as spaces[0] share one
// Pebble snapshot, so they are captured at the same instant.
func Snapshots(spaces []*Space) ([]*Snapshot, error) {
	out := make([]*Snapshot, len(spaces))
	for i, sp := range spaces {
		var err error
		if i > 0 && sp.current == spaces[0].current {
			out[i], err = out[0].shareWith(sp)
		} else {
			out[i], err = sp.Snapshot()
		}
		if err != nil {
			for _, s := range out[:i] {
				_ = s.Close()
			}
			return nil, err
		}
	}
	return out, nil
}

// shareWith returns a snapshot of another part of the same space, backed by the same Pebble snapshot. s must not
// have been read yet.
func (s *Snapshot) shareWith(part *Space) (*Snapshot, error) {
	prefix, err := s.layout.prefixOf(part.part)
	if err != nil {
		return nil, err
	}
	s.ReuseIterators()
	s.shared.users.Add(1)
	s.space.store.handles.Add(1)
	return &Snapshot{space: part, layout: s.layout, prefix: prefix, snap: s.snap, clock: s.clock, shared: s.shared}, nil
}

// ReuseIterators makes the snapshot keep a closed iterator for the next one. s must not have been read yet. See also
// ReleaseIdleIterator.
func (s *Snapshot) ReuseIterators() {
	if s.shared == nil {
		s.shared = &sharedSnapshot{snap: s.snap}
		s.shared.users.Store(1)
	}
}

func (h *sharedSnapshot) newIterator(s *Snapshot, lower, upper []byte) (*Iterator, error) {
	it := h.idle.Swap(nil)
	if it == nil {
		i, err := newIterator(s.space.store, h.snap, s.clock, s.prefix, s.space.part, lower, upper)
		if err == nil {
			i.shared = h
		}
		return i, err
	}
	from, to := iteratorBounds(s.prefix, s.space.part, lower, upper)
	it.SetBounds(from, to)
	i := wrapCursor(s.space.store, it, s.clock, s.prefix, s.space.part, keyRange{from, to})
	i.shared = h
	return i, nil
}

// cacheIterator keeps an iterator for reuse, and reports whether it did.
func (h *sharedSnapshot) cacheIterator(it *meteredCursor) bool {
	return it.Error() == nil && h.idle.CompareAndSwap(nil, it)
}

// closeIdleIterator closes the cached iterator, if there is one.
func (h *sharedSnapshot) closeIdleIterator() error {
	if it := h.idle.Swap(nil); it != nil {
		return it.Close()
	}
	return nil
}

func (h *sharedSnapshot) release() error {
	if h.users.Add(-1) > 0 {
		return nil
	}
	err := h.closeIdleIterator()
	if closeErr := h.snap.Close(); err == nil {
		err = closeErr
	}
	return err
}

// ReleaseIdleIterator closes the snapshot's cached iterator. A cached iterator speeds up the next read but pins
// memory, so call ReleaseIdleIterator if the snapshot will not be read for a while.
func (s *Snapshot) ReleaseIdleIterator() {
	if s.shared != nil {
		_ = s.shared.closeIdleIterator() // its reads have already succeeded
	}
}
