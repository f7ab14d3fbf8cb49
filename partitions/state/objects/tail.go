package objects

import (
	"encoding/binary"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
)

// Bounds of a Tail: each write of one of its objects copies it.
const (
	MaxTailObjects = 255
	MaxTailBytes   = 32 << 10
	// maxTailWrites end a tail, so that one which is not read any more costs nothing.
	maxTailWrites = 255
)

// Tail is the last objects of a span, from the last one on. It is never changed.
//
// A tailHead is followed, for each object, by its id without the start of the span, and by its record; each behind its length.
type Tail []byte

type tailHead struct {
	wanted, count, writes byte
	whole                 bool // the span has no other objects
}

const tailHeadBytes = 4

// tailID is what the Cache keeps the tail of a span under. It is of no table.
func tailID(start object.ID) object.ID { return "\x00\x00\x00\x00" + start }

func (t Tail) head() tailHead { return tailHead{t[0], t[1], t[2], t[3] != 0} }

func (t Tail) setHead(h tailHead) {
	if t[0], t[1], t[2], t[3] = h.wanted, h.count, h.writes, 0; h.whole {
		t[3] = 1
	}
}

// Objects returns the objects of the tail.
func (t Tail) Objects() TailObjects { return TailObjects(t[tailHeadBytes:]) }

// TailObjects is what is left of the objects of a Tail.
type TailObjects []byte

// Next takes the first one of them. There has to be one.
func (o *TailObjects) Next() (Record, error) {
	_, value := o.take()
	return Decode(value)
}

func (o *TailObjects) take() (suffix, value []byte) { return o.part(), o.part() }

func (o *TailObjects) part() []byte {
	end := 2 + int(binary.LittleEndian.Uint16(*o))
	b := (*o)[2:end:end]
	*o = (*o)[end:]
	return b
}

// appendTailObject appends an object, unless the tail would become too large.
func appendTailObject[S ~string | ~[]byte](t Tail, suffix S, r Record) (_ Tail, fits bool) {
	var room [2 * binary.MaxVarintLen64]byte
	head := AppendHead(room[:0], r)
	if len(t)+4+len(suffix)+len(head)+r.RowBytes() > MaxTailBytes {
		return t, false
	}
	t = append(binary.LittleEndian.AppendUint16(t, uint16(len(suffix))), suffix...)
	t = binary.LittleEndian.AppendUint16(t, uint16(len(head)+len(r.Row)))
	return append(append(t, head...), r.Row...), true
}

// Tail returns the last n objects of the span that begins at start, or more, or all; nil where they are not kept. The ticket
// is for State.ReadTail then, of a state that is pinned afterwards.
func (c *Cache) Tail(start object.ID, n int) (_ Tail, ticket uint64) {
	id := tailID(start)
	s := c.shard(id)
	s.mu.Lock()
	defer s.mu.Unlock()
	if _, writes := s.writing[id]; writes || s.paused {
		return nil, noTicket
	}
	if r, found := s.objects.get(id); found && r.More == 0 {
		if h := Tail(r.Row).head(); h.whole || int(h.count) >= n {
			return r.Row, noTicket
		}
	}
	return nil, s.writes
}

// ReadTail reads the last n objects of a span, MaxTailObjects at most, and has the cache keep them. It returns nil where they
// are too large. Nothing may count in the state but what is stored, and nothing of the span may be hidden.
func (s *State) ReadTail(c *Cache, span command.Span, n int, ticket uint64) (Tail, error) {
	w, err := s.Walk(span, true)
	if err != nil {
		return nil, err
	}
	defer w.Close()
	t, h := make(Tail, tailHeadBytes, 4<<10), tailHead{wanted: byte(n)}
	for ; h.count < h.wanted; h.count++ {
		ok, err := w.Next()
		if err != nil {
			return nil, err
		}
		if h.whole = !ok; h.whole {
			break
		}
		if t, ok = appendTailObject(t, w.ID[len(span.Start):], w.Record); !ok {
			return nil, nil
		}
	}
	t.setHead(h)
	c.put(tailID(span.Start), Record{Row: t}, ticket)
	return t, nil
}

// maxTailCopies bounds the tails that are copied for one commit. Others are dropped.
const maxTailCopies = 128

// WriteTail says that an entry writes an object of the span that begins at start, which may have a tail. It belongs to
// the goroutine that applies.
func (c *Cache) WriteTail(start, id object.ID, r Record, present bool) {
	key := tailID(start)
	old, kept := c.Newest(key)
	if kept = kept && old.More == 0 && c.tailCopies < maxTailCopies; kept {
		c.tailCopies++
		c.tail, kept = Tail(old.Row).with(c.tail[:0], id[len(start):], r, present)
	}
	c.Write(key, Record{Row: c.tail}, kept, true)
}

// with makes, in dst, the tail as it is when an object is written. It reports whether that is to be kept.
func (t Tail) with(dst Tail, suffix object.ID, r Record, present bool) (_ Tail, kept bool) {
	h := t.head()
	if h.writes++; h.writes == maxTailWrites {
		return dst, false
	}
	rest, count := t.Objects(), int(h.count)
	from, to := len(t), len(t) // what the object takes the place of
	for len(rest) > 0 {
		at := len(t) - len(rest)
		if other, _ := rest.take(); string(other) == string(suffix) {
			from, to, count = at, len(t)-len(rest), count-1
			break
		} else if string(other) < string(suffix) {
			from, to = at, at
			break
		}
	}
	dst = append(dst, t[:from]...)
	if present && (from < len(t) || h.whole) { // else others may lie between
		if dst, kept = appendTailObject(dst, suffix, r); !kept {
			return dst, false
		}
		count++
	}
	dst = append(dst, t[to:]...)
	if count > int(h.wanted) {
		rest = dst.Objects()
		for range h.wanted {
			rest.take()
		}
		dst, count, h.whole = dst[:len(dst)-len(rest)], int(h.wanted), false
	}
	h.count = byte(count)
	dst.setHead(h)
	return dst, len(dst) <= MaxTailBytes
}
