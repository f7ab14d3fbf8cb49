package objects

import (
	"bytes"
	"container/heap"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/storage"
)

// mergeIterator merges the same span of ids from several layers, forwards or backwards. It uses a single storage
// iterator and remembers only the next id of each layer.
type mergeIterator struct {
	it           *storage.Iterator
	reverse      bool
	heads        []*mergeInput // heap of the inputs that have ids left
	positionedOn *mergeInput   // the input whose next id the iterator is at, or nil
	key          []byte
}

type mergeInput struct {
	*Layer
	lower []byte // lower bound of the input's keys
	upper []byte
	rank  int    // for equal ids, the lowest rank comes first
	id    []byte // the input's next id
}

// start positions each layer at its first id in span.
func (s *mergeIterator) start(r storage.Reader, layers []Layer, span command.Span, reverse bool) (err error) {
	s.reverse = reverse
	if len(layers) == 0 {
		return nil
	}
	kind := layers[0].Prefix[0]
	if s.it, err = r.NewIterator([]byte{kind}, []byte{kind + 1}); err != nil {
		return err
	}
	for rank := range layers {
		t := &mergeInput{Layer: &layers[rank], rank: rank}
		t.lower = append(bytes.Clone(t.Prefix), span.Start...)
		t.upper = append(bytes.Clone(t.Prefix), span.End...)
		ok := false
		if reverse {
			ok = s.it.SeekLT(t.upper)
		} else {
			ok = s.it.SeekGE(t.lower)
		}
		if s.loadHead(t, ok) {
			s.heads = append(s.heads, t)
		}
		if err := s.it.Err(); err != nil {
			return err
		}
	}
	heap.Init(s)
	return nil
}

// loadHead records the storage iterator's current key as the next id of the input t. ok tells whether the iterator
// is valid. loadHead returns false if it is not, or if the key is outside t's bounds.
func (s *mergeIterator) loadHead(t *mergeInput, ok bool) bool {
	s.positionedOn = nil
	if !ok {
		return false
	}
	key := s.it.Key()
	if bytes.Compare(key, t.lower) < 0 || bytes.Compare(key, t.upper) >= 0 {
		return false
	}
	t.id = append(t.id[:0], key[len(t.Prefix):]...)
	s.positionedOn = t
	return true
}

// at reports whether id is the next id in the merged order.
func (s *mergeIterator) at(id []byte) bool { return len(s.heads) > 0 && bytes.Equal(s.heads[0].id, id) }

// record returns the record for the next id. It is valid until advance is called.
func (s *mergeIterator) record() (r Record, present bool, err error) {
	if err := s.seekFirst(); err != nil {
		return r, false, err
	}
	value := s.it.Value()
	if err := s.it.Err(); err != nil {
		return r, false, err
	}
	return s.heads[0].Decode(value)
}

// seekFirst positions the storage iterator at the next id in the merged order.
func (s *mergeIterator) seekFirst() error {
	t := s.heads[0]
	if s.positionedOn == t {
		return nil
	}
	s.key = append(append(s.key[:0], t.Prefix...), t.id...)
	if !s.it.SeekGE(s.key) || !bytes.Equal(s.it.Key(), s.key) {
		if err := s.it.Err(); err != nil {
			return err
		}
		return errCorrupt
	}
	s.positionedOn = t
	return nil
}

// advance consumes the next id.
func (s *mergeIterator) advance() error {
	if err := s.seekFirst(); err != nil {
		return err
	}
	ok := false
	if s.reverse {
		ok = s.it.Prev()
	} else {
		ok = s.it.Next()
	}
	if s.loadHead(s.heads[0], ok) {
		heap.Fix(s, 0)
	} else {
		heap.Pop(s)
	}
	return s.it.Err()
}

func (s *mergeIterator) close() error {
	if s.it == nil {
		return nil
	}
	return s.it.Close()
}

// Len implements heap.Interface.
func (s *mergeIterator) Len() int { return len(s.heads) }

// Less implements heap.Interface. The next id in scan direction is on top.
func (s *mergeIterator) Less(i, j int) bool {
	c := bytes.Compare(s.heads[i].id, s.heads[j].id)
	if c == 0 {
		return s.heads[i].rank < s.heads[j].rank
	}
	return (c < 0) != s.reverse
}

// Swap implements heap.Interface.
func (s *mergeIterator) Swap(i, j int) { s.heads[i], s.heads[j] = s.heads[j], s.heads[i] }

// Push implements heap.Interface.
func (s *mergeIterator) Push(x any) { s.heads = append(s.heads, x.(*mergeInput)) }

// Pop implements heap.Interface.
func (s *mergeIterator) Pop() any {
	last := len(s.heads) - 1
	t := s.heads[last]
	s.heads[last] = nil
	s.heads = s.heads[:last]
	return t
}
