package storage

import (
	"sync/atomic"

	"github.com/cockroachdb/pebble/v2"
)

// sharedSnapshot is one snapshot of Pebble for several parts of a space. Who reads them one after another has one
// iterator: to make another one costs as much as to read some ten keys.
type sharedSnapshot struct {
	snap  *pebble.Snapshot
	users atomic.Int32
	idle  atomic.Pointer[cursor]
}

// Snapshots pins the content of several spaces. Those that are parts of one are pinned at one moment.
func Snapshots(spaces []*Space) ([]*Snapshot, error) {
	out := make([]*Snapshot, len(spaces))
	for i, sp := range spaces {
		var err error
		if i > 0 && sp.current == spaces[0].current {
			out[i] = out[0].beside(sp)
		} else if out[i], err = sp.Snapshot(); err != nil {
			for _, s := range out[:i] {
				_ = s.Close()
			}
			return nil, err
		}
	}
	return out, nil
}

// beside is the snapshot of another part of the same space. Nobody has read from s yet.
func (s *Snapshot) beside(part *Space) *Snapshot {
	if s.shared == nil {
		s.shared = &sharedSnapshot{snap: s.snap}
		s.shared.users.Store(1)
	}
	s.shared.users.Add(1)
	s.space.store.handles.Add(1)
	return &Snapshot{space: part, prefix: s.prefix, snap: s.snap, shared: s.shared}
}

func (h *sharedSnapshot) newIterator(s *Snapshot, lower, upper []byte) (*Iterator, error) {
	it := h.idle.Swap(nil)
	if it == nil {
		i, err := newIterator(s.space.store, h.snap, s.prefix, s.space.part, lower, upper)
		if err == nil {
			i.shared = h
		}
		return i, err
	}
	it.SetBounds(bounds(s.prefix, s.space.part, lower, upper))
	s.space.store.handles.Add(1)
	return &Iterator{store: s.space.store, it: it, prefix: s.prefix, part: s.space.part, shared: h}, nil
}

// keep keeps an iterator for the next one who wants one. It reports whether it does.
func (h *sharedSnapshot) keep(it *cursor) bool {
	return it.Error() == nil && h.idle.CompareAndSwap(nil, it)
}

// rest lets the iterator go.
func (h *sharedSnapshot) rest() error {
	if it := h.idle.Swap(nil); it != nil {
		return it.Close()
	}
	return nil
}

func (h *sharedSnapshot) release() error {
	if h.users.Add(-1) > 0 {
		return nil
	}
	err := h.rest()
	if closeErr := h.snap.Close(); err == nil {
		err = closeErr
	}
	return err
}

// Rest gives back what only makes the next read faster: an iterator keeps memory from being freed. It is for the owner of a
// snapshot that nobody reads for long.
func (s *Snapshot) Rest() {
	if s.shared != nil {
		_ = s.shared.rest() // it has read what it was to read
	}
}
