package storage

import (
	"bytes"
	"errors"
)

// replaceTableBytes is the size at which a Replacement finishes a table file and ingests it.
const replaceTableBytes = 32 << 20

// Replacement builds new content for a space. The old content stays visible until Finish switches to the new
// content. A space has at most one Replacement at a time, and it is not safe for concurrent use.
type Replacement struct {
	space *Space
	next  *bufferedContent
	meta  *Batch

	file *tableFile // nil if no table file is open
	key  []byte
	last []byte
	done bool
}

// Replace starts replacing the entire content of the space, which must not be a part. The caller must call Finish
// or Abort. A crash before Finish leaves the old content.
func (sp *Space) Replace() (*Replacement, error) {
	if err := sp.dropObsolete(); err != nil {
		return nil, err
	}
	p, err := sp.unusedPrefix()
	if err != nil {
		return nil, err
	}
	next := newBufferedContent(&spaceLayout{generationPrefix: p, obsolete: sp.current.Load().adopted()})
	r := &Replacement{space: sp, next: next, meta: sp.NewWriteBatch()}
	r.meta.content, r.meta.prefix = next, p
	return r, r.meta.err
}

// Add adds a key, which must be greater than all that were added before.
func (r *Replacement) Add(key, value []byte) error {
	r.key = r.next.key(r.key[:0], kindUser, nil, key)
	if r.last != nil && bytes.Compare(r.key, r.last) <= 0 {
		return errors.New("storage: keys of a replacement are out of order")
	}
	r.last = append(r.last[:0], r.key...)
	if r.file == nil {
		if err := r.open(); err != nil {
			return err
		}
	}
	if err := r.file.add(r.key, value); err != nil || r.file.bytes < replaceTableBytes {
		return err
	}
	return r.ingest()
}

// SetMeta sets a metadata key (see Space.Meta) in the new content.
func (r *Replacement) SetMeta(key, value []byte) { r.meta.SetMeta(key, value) }

func (r *Replacement) open() (err error) {
	s := r.space.store
	if err := s.enter(); err != nil {
		return err
	}
	defer s.leave()
	r.file, err = s.newTableFile()
	return err
}

// ingest finishes the current table file and ingests it into the store.
func (r *Replacement) ingest() error {
	s := r.space.store
	if err := s.enter(); err != nil {
		return err
	}
	defer s.leave()
	if err := s.ingest(r.file); err != nil {
		return err
	}
	r.file = nil
	return nil
}

// Finish durably switches the space to the new content and deletes the old content. Open batches can no longer be
// committed. Open snapshots and iterators continue to see the old content.
func (r *Replacement) Finish() error {
	if r.done {
		return errors.New("storage: replacement is already finished")
	}
	if r.file != nil {
		if err := r.ingest(); err != nil {
			return err
		}
	}
	if err := r.meta.b.Set(keyLayout(r.space.group), r.next.encode(), nil); err != nil {
		return translateError(err)
	}
	if err := r.space.store.commit(r.meta.b, Sync); err != nil {
		return err
	}
	r.done = true
	old := r.space.current.Swap(r.next)
	old.drop()
	r.meta.Close()
	return r.space.dropObsolete()
}

// Abort discards the new content. It does nothing if the Replacement has already been finished or aborted.
func (r *Replacement) Abort() {
	if r.done {
		return
	}
	r.done = true
	if r.file != nil {
		r.file.discard()
	}
	r.meta.Close()
	if err := r.space.dropObsolete(); err != nil && r.space.store.Err() == nil && !errors.Is(err, ErrClosed) {
		r.space.store.opts.Logger.Warn("could not delete the data of an aborted state transfer; it will be deleted at the next start", "group", r.space.group, "error", err)
	}
}

// Clear durably deletes the keys and metadata of the space, which must not be a part. It leaves the parts that the
// space has passed to other spaces. The rules of Replace apply.
func (sp *Space) Clear() error {
	empty, err := sp.Replace()
	if err != nil {
		return err
	}
	defer empty.Abort()
	return empty.Finish()
}
