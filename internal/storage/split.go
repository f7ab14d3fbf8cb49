package storage

import (
	"errors"
	"fmt"
	"maps"
	"slices"
)

// CommitSplit is like Commit(Sync), but also takes parts from the batch's space. If to is not nil, it is a batch of an
// empty space, which adopts the parts. Both batches and the change of ownership are then committed atomically, and no
// key is copied. If to is nil, the parts are deleted.
//
// Afterwards, the original space returns ErrPartMoved for the parts, but its open snapshots and iterators still see
// them. Neither space may have another batch or a Replacement in progress.
func (b *Batch) CommitSplit(parts []uint32, to *Batch) error {
	kept := *b.content.spaceLayout
	kept.exceptions, kept.obsolete = make(map[string]*generationPrefix), slices.Clone(kept.obsolete)
	maps.Copy(kept.exceptions, b.content.exceptions)
	moved := make(map[string]*generationPrefix)
	for _, number := range parts {
		part := encodePart(number)
		prefix, err := kept.prefixOf(part)
		if err != nil {
			return fmt.Errorf("%w: part %d", err, number)
		}
		moved[string(part)], kept.exceptions[string(part)] = prefix, nil
		if to == nil {
			kept.obsolete = append(kept.obsolete, storedPart{prefix, string(part)})
		}
	}
	if to == nil {
		if err := commitLayouts([]*Batch{b}, []*spaceLayout{&kept}); err != nil {
			return err
		}
		return b.space.dropObsolete()
	}
	if empty, err := to.space.IsEmpty(); err != nil {
		return err
	} else if !empty {
		return fmt.Errorf("storage: the space of Raft group %d is not empty", to.space.group)
	}
	adopting := *to.content.spaceLayout
	adopting.exceptions = moved
	return commitLayouts([]*Batch{b, to}, []*spaceLayout{&kept, &adopting})
}

// commitLayouts commits batches of different spaces atomically, and gives each space a new layout.
func commitLayouts(batches []*Batch, layouts []*spaceLayout) error {
	store := batches[0].space.store
	if err := store.enter(); err != nil {
		return err
	}
	defer store.leave()
	all := store.db.NewBatch()
	defer all.Close()
	for i, b := range batches {
		if err := b.checkCommittable(); err != nil {
			return err
		}
		// Draining the write buffer puts the parts' earlier writes where their new space finds them.
		if err := b.bypassBuffer(false); err != nil {
			return err
		}
		if err := errors.Join(all.Apply(b.b, nil), all.Set(keyLayout(b.space.group), layouts[i].encode(), nil)); err != nil {
			return translateError(err)
		}
	}
	if err := store.write(all, Sync); err != nil {
		return err
	}
	for i, b := range batches {
		b.space.current.Store(newBufferedContent(layouts[i]))
	}
	return nil
}

// IsEmpty reports whether the space has neither keys nor metadata, and has never taken part in a split since its
// content was last replaced. The caller must not write to the space concurrently.
func (sp *Space) IsEmpty() (bool, error) {
	c := sp.current.Load()
	c.mu.RLock()
	buffered := !c.recent.empty() || !c.draining.empty()
	c.mu.RUnlock()
	if buffered || len(c.exceptions) > 0 {
		return false, nil
	}
	return sp.store.spanIsEmpty(c.generationPrefix[:], c.end(kindUser, nil))
}

// ForEach calls f for the keys of all parts in ascending order, until f fails. The snapshot must be of a whole space,
// so each key begins with its part number, as Replacement.Add expects. The arguments of f are valid only during the
// call.
func (s *Snapshot) ForEach(f func(key, value []byte) error) error {
	for _, r := range s.layout.ranges() {
		it, err := s.iterateRange(r)
		if err != nil {
			return err
		}
		for ok := it.First(); ok && err == nil; ok = it.Next() {
			value := it.Value()
			if err = it.Err(); err == nil {
				err = f(it.Key(), value)
			}
		}
		if closeErr := it.Close(); err == nil {
			err = closeErr
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func (s *Snapshot) iterateRange(r keyRange) (*Iterator, error) {
	if err := s.space.store.enter(); err != nil {
		return nil, err
	}
	defer s.space.store.leave()
	return iterate(s.space.store, s.snap, noClock, s.layout.generationPrefix, nil, r)
}
