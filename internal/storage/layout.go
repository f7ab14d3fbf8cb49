package storage

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/cockroachdb/pebble/v2"

	"github.com/ssmr/ssmr/internal/lib/wire"
	"github.com/ssmr/ssmr/internal/object"
)

var (
	// ErrPartMoved is returned for an access to a part that Batch.CommitSplit has taken from its space.
	ErrPartMoved = errors.New("storage: part belongs to another Raft group")

	errNoCommonPrefix = errors.New("storage: the parts of a split space have no common key range; use Snapshot.ForEach")
)

// spaceLayout records the key prefix of each part of a space. A part keeps its prefix when it moves to another space,
// so a split rewrites two layouts and no keys. A spaceLayout is immutable.
type spaceLayout struct {
	// generationPrefix is the prefix of the metadata, and of all parts that are not in exceptions.
	*generationPrefix
	// exceptions is indexed by encoded part number. It has the prefix of each part that was adopted from another
	// space, and nil for each part that has moved to another space.
	exceptions map[string]*generationPrefix
	// obsolete lists the parts of earlier layouts whose keys may not have been deleted yet.
	obsolete []storedPart
}

// storedPart identifies the key range of a part.
type storedPart struct {
	prefix *generationPrefix
	part   string
}

func (p storedPart) keys() keyRange {
	return keyRange{p.prefix.key(nil, kindUser, []byte(p.part), nil), p.prefix.end(kindUser, []byte(p.part))}
}

// prefixOf returns the prefix of a part's keys, or of the whole space if part is nil.
func (l *spaceLayout) prefixOf(part []byte) (*generationPrefix, error) {
	p, found := l.exceptions[string(part)]
	switch {
	case !found:
		return l.generationPrefix, nil
	case p == nil:
		return nil, ErrPartMoved
	}
	return p, nil
}

// checkIterable rejects an iterator over a whole space whose parts are not one range of keys.
func (l *spaceLayout) checkIterable(part []byte) error {
	if part == nil && len(l.exceptions) > 0 {
		return errNoCommonPrefix
	}
	return nil
}

// adopted returns the parts that came from other spaces.
func (l *spaceLayout) adopted() (parts []storedPart) {
	for _, part := range slices.Sorted(maps.Keys(l.exceptions)) {
		if p := l.exceptions[part]; p != nil {
			parts = append(parts, storedPart{p, part})
		}
	}
	return parts
}

// ranges returns the Pebble keys of all parts, ordered by encoded part number.
func (l *spaceLayout) ranges() (ranges []keyRange) {
	from := l.key(nil, kindUser, nil, nil)
	for _, part := range slices.Sorted(maps.Keys(l.exceptions)) {
		gap := storedPart{l.generationPrefix, part}.keys()
		ranges, from = append(ranges, keyRange{from, gap.from}), gap.to
		if p := l.exceptions[part]; p != nil {
			ranges = append(ranges, storedPart{p, part}.keys())
		}
	}
	return append(ranges, keyRange{from, l.end(kindUser, nil)})
}

// A stored layout is the generation (2 bytes) and a list of entries. An entry is one of these kinds, a part number
// (uvarint) and, unless the kind is layoutMoved, a key prefix.
const (
	layoutAdopted  byte = 1
	layoutMoved    byte = 2
	layoutObsolete byte = 3
)

func (l *spaceLayout) encode() []byte {
	b := binary.BigEndian.AppendUint16(nil, l.generation())
	for _, part := range slices.Sorted(maps.Keys(l.exceptions)) {
		if p := l.exceptions[part]; p != nil {
			b = slices.Concat(b, []byte{layoutAdopted}, []byte(part), p[:])
		} else {
			b = append(append(b, layoutMoved), part...)
		}
	}
	for _, p := range l.obsolete {
		b = slices.Concat(b, []byte{layoutObsolete}, []byte(p.part), p.prefix[:])
	}
	return b
}

func decodeLayout(group object.RaftGroupID, b []byte) (*spaceLayout, error) {
	r := wire.NewReader(b, fmt.Errorf("%w: invalid layout of Raft group %d", ErrCorrupt, group))
	generation := func() uint16 { return uint16(r.Byte())<<8 | uint16(r.Byte()) }
	prefix := func() *generationPrefix { return makePrefix(object.RaftGroupID(r.Fixed32()), generation()) }
	l := &spaceLayout{generationPrefix: makePrefix(group, generation()), exceptions: make(map[string]*generationPrefix)}
	for r.Len() > 0 && r.Err() == nil {
		switch kind, part := r.Byte(), string(encodePart(r.Uvarint32())); kind {
		case layoutAdopted:
			l.exceptions[part] = prefix()
		case layoutMoved:
			l.exceptions[part] = nil
		case layoutObsolete:
			l.obsolete = append(l.obsolete, storedPart{prefix(), part})
		default:
			r.Reject("unknown kind of entry")
		}
	}
	return l, r.Done()
}

func encodePart(number uint32) []byte { return binary.AppendUvarint(nil, uint64(number)) }

// readLayout returns the stored layout of a Raft group's space.
func (s *Store) readLayout(group object.RaftGroupID) (*spaceLayout, error) {
	value, found, err := s.get(nil, keyLayout(group))
	if err != nil || !found {
		return &spaceLayout{generationPrefix: makePrefix(group, 0)}, err
	}
	return decodeLayout(group, value)
}

// partsLentBy returns the parts that have one of a Raft group's prefixes, but that a layout lists as adopted or
// obsolete. They are sorted by key.
func (s *Store) partsLentBy(group object.RaftGroupID) (lent []storedPart, err error) {
	if err := s.enter(); err != nil {
		return nil, err
	}
	defer s.leave()
	it, err := s.db.NewIter(&pebble.IterOptions{LowerBound: keyLayout(0), UpperBound: keyLayout(firstReserved)})
	if err != nil {
		return nil, translateError(err)
	}
	defer it.Close()
	for ok := it.First(); ok; ok = it.Next() {
		l, err := decodeLayout(object.RaftGroupID(binary.BigEndian.Uint32(it.Key()[len(it.Key())-4:])), it.Value())
		if err != nil {
			return nil, err
		}
		for _, p := range append(l.adopted(), l.obsolete...) {
			if p.prefix.group() == group {
				lent = append(lent, p)
			}
		}
	}
	slices.SortFunc(lent, func(a, b storedPart) int { return bytes.Compare(a.keys().from, b.keys().from) })
	return lent, translateError(it.Error())
}

// unusedPrefix returns the prefix of the space's next generation. It skips the generations in which other spaces
// have parts, which matters after the number has wrapped around.
func (sp *Space) unusedPrefix() (*generationPrefix, error) {
	lent, err := sp.store.partsLentBy(sp.group)
	for generation := sp.current.Load().generation() + 1; ; generation++ {
		if !slices.ContainsFunc(lent, func(p storedPart) bool { return p.prefix.generation() == generation }) {
			return makePrefix(sp.group, generation), err
		}
	}
}

// dropObsolete deletes the obsolete parts of the space, and its other generations except for the parts that other
// spaces have adopted.
func (sp *Space) dropObsolete() error {
	l := sp.current.Load().spaceLayout
	lent, err := sp.store.partsLentBy(sp.group)
	if err != nil {
		return err
	}
	var garbage []keyRange
	for _, p := range l.obsolete {
		garbage = append(garbage, p.keys())
	}
	first, end := makePrefix(sp.group, 0)[:], makePrefix(sp.group+1, 0)[:]
	for _, rest := range []keyRange{{first, l.generationPrefix[:]}, {l.end(0xfe, nil), end}} {
		for _, p := range lent {
			if kept := p.keys(); rest.has(kept.from) {
				garbage, rest.from = append(garbage, keyRange{rest.from, kept.from}), kept.to
			}
		}
		garbage = append(garbage, rest)
	}
	for _, r := range garbage {
		if bytes.Compare(r.from, r.to) >= 0 {
			continue
		}
		if err := sp.store.deleteSpan(r.from, r.to); err != nil {
			return err
		}
	}
	return nil
}
