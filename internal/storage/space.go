package storage

import (
	"cmp"
	"encoding/binary"
	"fmt"
	"sync"
	"sync/atomic"

	"github.com/cockroachdb/pebble/v2"

	"github.com/ssmr/ssmr/internal/object"
)

// A Pebble key consists of a prefix (6 bytes), the kind (1 byte), the part number (a uvarint, omitted for the whole
// space) and the caller's key. The prefix is the ID of the Raft group that created the part (4 bytes) and a generation
// (2 bytes), which changes when a Raft group's entire content is replaced. The prefix does not tell which Raft group
// owns the part now; see spaceLayout. IDs from firstReserved upward are reserved for the store itself.
const (
	prefixLen            = 4 + 2
	kindMeta        byte = 0
	kindUser        byte = 1
	firstReserved        = object.RaftGroupID(0xffff0000)
	maxKeyPrefixLen      = prefixLen + 1
)

var keyFormat = []byte{0xff, 0xff, 0xff, 0xff, 'v'}

// keyLayout returns the key that stores the spaceLayout of a Raft group.
func keyLayout(group object.RaftGroupID) []byte {
	return binary.BigEndian.AppendUint32([]byte{0xff, 0xff, 0xff, 0xff, 'g'}, uint32(group))
}

type generationPrefix [prefixLen]byte

func makePrefix(group object.RaftGroupID, generation uint16) *generationPrefix {
	p := new(generationPrefix)
	binary.BigEndian.PutUint32(p[:4], uint32(group))
	binary.BigEndian.PutUint16(p[4:], generation)
	return p
}

func (p *generationPrefix) group() object.RaftGroupID {
	return object.RaftGroupID(binary.BigEndian.Uint32(p[:]))
}

func (p *generationPrefix) generation() uint16 { return binary.BigEndian.Uint16(p[4:]) }

func (p *generationPrefix) key(dst []byte, kind byte, part, key []byte) []byte {
	dst = append(dst, p[:]...)
	dst = append(dst, kind)
	dst = append(dst, part...)
	return append(dst, key...)
}

// end returns the first key after all keys of a kind and part. Incrementing the last byte is enough, because no
// encoded part number is a prefix of another or ends with 0xff.
func (p *generationPrefix) end(kind byte, part []byte) []byte {
	end := p.key(make([]byte, 0, maxKeyPrefixLen+len(part)), kind, part, nil)
	end[len(end)-1]++
	return end
}

// Reader reads keys of one Space: a Space itself, a Snapshot or a Batch.
type Reader interface {
	// Get appends the value of a key to dst. If the key does not exist, found is false and dst is returned
	// unchanged.
	Get(dst, key []byte) (value []byte, found bool, err error)
	// NewIterator iterates over [lower, upper); nil means no bound. The caller
	// closes it.
	NewIterator(lower, upper []byte) (*Iterator, error)
}

// Space is the key space of one Raft group in a store, or a part of that key space (see Part). It is safe for
// concurrent use.
type Space struct {
	store   *Store
	group   object.RaftGroupID
	current *atomic.Pointer[bufferedContent] // shared by the whole space and its parts
	part    []byte                           // encoded part number; nil for the whole space
}

var keyBuffers = sync.Pool{New: func() any { b := make([]byte, 0, 256); return &b }}

// Space returns the key space of a Raft group. Repeated calls for one Raft group return the same Space.
func (s *Store) Space(group object.RaftGroupID) (*Space, error) {
	if group >= firstReserved {
		return nil, fmt.Errorf("storage: Raft group ID %d is reserved", group)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if sp := s.spaces[group]; sp != nil {
		return sp, nil
	}
	layout, err := s.readLayout(group)
	if err != nil {
		return nil, err
	}
	sp := &Space{store: s, group: group, current: new(atomic.Pointer[bufferedContent])}
	sp.current.Store(newBufferedContent(layout))
	if err := sp.dropObsolete(); err != nil {
		return nil, err
	}
	s.spaces[group] = sp
	return sp, nil
}

// keyNodeRecord returns the key of a record that belongs to the node and not to a Raft group.
func keyNodeRecord(name string) []byte { return append([]byte{0xff, 0xff, 0xff, 0xff, 'n'}, name...) }

// NodeRecord reads a value that belongs to the node and not to a Raft group.
func (s *Store) NodeRecord(name string) (value []byte, found bool, err error) {
	return s.get(nil, keyNodeRecord(name))
}

// SetNodeRecord durably writes a value for NodeRecord. It appends an empty record to the write-ahead log after the
// value. If the value were the final record, recovery would mistake damage to it for a torn write and silently
// discard it.
func (s *Store) SetNodeRecord(name string, value []byte) error {
	if err := s.enter(); err != nil {
		return err
	}
	defer s.leave()
	b := s.db.NewBatch()
	defer b.Close()
	if err := b.Set(keyNodeRecord(name), value, nil); err != nil {
		return err
	}
	if err := s.write(b, NoSync); err != nil {
		return err
	}
	return s.syncLog()
}

// RaftGroups lists, in ascending order, the Raft groups whose spaces have keys on disk.
func (s *Store) RaftGroups() (groups []object.RaftGroupID, err error) {
	candidates, err := s.prefixGroups()
	if err != nil {
		return nil, err
	}
	for _, group := range candidates {
		l, err := s.readLayout(group)
		if err != nil {
			return nil, err
		}
		if empty, err := s.spanIsEmpty(l.generationPrefix[:], l.end(kindUser, nil)); err != nil {
			return nil, err
		} else if !empty { // otherwise, its keys are obsolete or belong to other spaces
			groups = append(groups, group)
		}
	}
	return groups, nil
}

// prefixGroups lists, in ascending order, the Raft groups that occur in the prefixes of keys.
func (s *Store) prefixGroups() ([]object.RaftGroupID, error) {
	if err := s.enter(); err != nil {
		return nil, err
	}
	defer s.leave()
	it, err := s.db.NewIter(&pebble.IterOptions{UpperBound: makePrefix(firstReserved, 0)[:]})
	if err != nil {
		return nil, translateError(err)
	}
	var groups []object.RaftGroupID
	for ok := it.First(); ok; ok = it.SeekGE(makePrefix(groups[len(groups)-1]+1, 0)[:]) {
		groups = append(groups, object.RaftGroupID(binary.BigEndian.Uint32(it.Key())))
	}
	return groups, translateError(it.Close())
}

// Group returns the ID of the Raft group that owns the space.
func (sp *Space) Group() object.RaftGroupID { return sp.group }

// Part returns a subspace with its own keys. Seen through the parent space, those keys are prefixed with the part
// number. A caller that uses parts must not write to the parent space directly.
// A part can move to another space; see Batch.CommitSplit.
func (sp *Space) Part(number uint32) *Space {
	return &Space{store: sp.store, group: sp.group, current: sp.current, part: encodePart(number)}
}

// Get reads the newest committed value of a key; see Reader.
func (sp *Space) Get(dst, key []byte) (value []byte, found bool, err error) {
	return sp.get(dst, kindUser, key)
}

// Meta reads a metadata key. Metadata keys are separate from ordinary keys and are invisible to iterators. Replace
// discards them with the old content.
func (sp *Space) Meta(key []byte) (value []byte, found bool, err error) {
	return sp.get(nil, kindMeta, key)
}

func (sp *Space) get(dst []byte, kind byte, key []byte) (value []byte, found bool, err error) {
	if err := sp.store.enter(); err != nil {
		return dst, false, err
	}
	defer sp.store.leave()
	buf := keyBuffers.Get().(*[]byte)
	defer keyBuffers.Put(buf)
	for {
		c := sp.current.Load()
		prefix, err := c.prefixOf(sp.part)
		if err != nil {
			return dst, false, err
		}
		*buf = prefix.key((*buf)[:0], kind, sp.part, key)
		value, found, err = c.lookup(sp.store, dst, *buf, sp.store.getStored)
		if sp.current.Load() == c {
			return value, found, err
		}
		// The content was replaced during the read, and may have been partly deleted. Retry.
	}
}

// NewIterator returns an iterator over the data as of the call. See Reader.
func (sp *Space) NewIterator(lower, upper []byte) (*Iterator, error) {
	if err := sp.store.enter(); err != nil {
		return nil, err
	}
	defer sp.store.leave()
	for {
		c := sp.current.Load()
		prefix, err := c.prefixOf(sp.part)
		if err := cmp.Or(err, c.checkIterable(sp.part), c.drainForRead(sp.store)); err != nil {
			return nil, err
		}
		it, err := newIterator(sp.store, sp.store.db, sp.store.empty.now(), prefix, sp.part, lower, upper)
		if err != nil {
			return nil, err
		}
		if sp.current.Load() == c {
			return it, nil
		}
		_ = it.Close()
	}
}

// Snapshot is a point-in-time view of a space. It is safe for concurrent use. Close it promptly, because it
// prevents old data from being reclaimed.
type Snapshot struct {
	space  *Space
	layout *spaceLayout
	prefix *generationPrefix // of the part
	snap   *pebble.Snapshot
	clock  uint64          // see Iterator.clock
	shared *sharedSnapshot // nil if snap is not shared
	close  sync.Once
}

// Snapshot returns a view of the current data. The caller must close it.
func (sp *Space) Snapshot() (*Snapshot, error) {
	if err := sp.store.enter(); err != nil {
		return nil, err
	}
	defer sp.store.leave()
	for {
		c := sp.current.Load()
		prefix, err := c.prefixOf(sp.part)
		if err := cmp.Or(err, c.drainForRead(sp.store)); err != nil {
			return nil, err
		}
		clock := sp.store.empty.now()
		snap := sp.store.db.NewSnapshot()
		if sp.current.Load() == c {
			sp.store.handles.Add(1)
			return &Snapshot{space: sp, layout: c.spaceLayout, prefix: prefix, snap: snap, clock: clock}, nil
		}
		if err := snap.Close(); err != nil {
			return nil, translateError(err)
		}
	}
}

// Get reads a key; see Reader.
func (s *Snapshot) Get(dst, key []byte) (value []byte, found bool, err error) {
	return s.get(dst, kindUser, key)
}

// Meta reads a metadata key (see Space.Meta).
func (s *Snapshot) Meta(key []byte) (value []byte, found bool, err error) {
	return s.get(nil, kindMeta, key)
}

func (s *Snapshot) get(dst []byte, kind byte, key []byte) (value []byte, found bool, err error) {
	if err := s.space.store.enter(); err != nil {
		return dst, false, err
	}
	defer s.space.store.leave()
	buf := keyBuffers.Get().(*[]byte)
	defer keyBuffers.Put(buf)
	*buf = s.prefix.key((*buf)[:0], kind, s.space.part, key)
	return getFrom(s.snap, dst, *buf)
}

// NewIterator returns an iterator over the snapshot. Close the iterator before the snapshot. See Reader.
func (s *Snapshot) NewIterator(lower, upper []byte) (*Iterator, error) {
	if err := s.space.store.enter(); err != nil {
		return nil, err
	}
	defer s.space.store.leave()
	if err := s.layout.checkIterable(s.space.part); err != nil {
		return nil, err
	}
	if s.shared != nil {
		return s.shared.newIterator(s, lower, upper)
	}
	return newIterator(s.space.store, s.snap, s.clock, s.prefix, s.space.part, lower, upper)
}

// Close releases the snapshot. It is idempotent.
func (s *Snapshot) Close() error {
	var err error
	s.close.Do(func() {
		if s.shared != nil {
			err = s.shared.release()
		} else {
			err = s.snap.Close()
		}
		s.space.store.handles.Add(-1)
	})
	return err
}
