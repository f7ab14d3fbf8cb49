package objects

import (
	"encoding/binary"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
)

// Limits on a SpanTail. It must stay small, because every write to one of its objects copies it.
const (
	MaxTailObjects = 255
	MaxTailBytes   = 32 << 10
	// maxTailWrites is the number of writes after which a tail is dropped, so that a tail that is no longer read
	// stops costing time.
	maxTailWrites = 255
)

// SpanTail holds the last objects of a key span in descending order. It is immutable.
//
// The encoding is a tailHeader followed by two length-prefixed fields per object: its id without the span's start
// prefix, and its record.
type SpanTail []byte

type tailHeader struct {
	wanted, count, writes byte
	whole                 bool // the tail contains all objects of the span
}

const tailHeaderBytes = 4

// tailID returns the Cache key for the tail of a span. The key belongs to no table.
func tailID(start object.ID) object.ID { return "\x00\x00\x00\x00" + start }

func (t SpanTail) head() tailHeader { return tailHeader{t[0], t[1], t[2], t[3] != 0} }

func (t SpanTail) setHead(h tailHeader) {
	if t[0], t[1], t[2], t[3] = h.wanted, h.count, h.writes, 0; h.whole {
		t[3] = 1
	}
}

// Objects returns an iterator over the tail's objects.
func (t SpanTail) Objects() TailIterator { return TailIterator(t[tailHeaderBytes:]) }

// TailIterator holds the objects of a SpanTail that have not been consumed yet.
type TailIterator []byte

// Next consumes and returns the next object. The iterator must not be empty.
func (o *TailIterator) Next() (Record, error) {
	_, value := o.take()
	return Decode(value)
}

func (o *TailIterator) take() (suffix, value []byte) { return o.part(), o.part() }

func (o *TailIterator) part() []byte {
	end := 2 + int(binary.LittleEndian.Uint16(*o))
	b := (*o)[2:end:end]
	*o = (*o)[end:]
	return b
}

// appendTailObject appends an object, unless the tail would exceed MaxTailBytes.
func appendTailObject[S ~string | ~[]byte](t SpanTail, suffix S, r Record) (_ SpanTail, fits bool) {
	var room [2 * binary.MaxVarintLen64]byte
	head := AppendRecordHeader(room[:0], r)
	if len(t)+4+len(suffix)+len(head)+r.RowBytes() > MaxTailBytes {
		return t, false
	}
	t = append(binary.LittleEndian.AppendUint16(t, uint16(len(suffix))), suffix...)
	t = binary.LittleEndian.AppendUint16(t, uint16(len(head)+len(r.Row)))
	return append(append(t, head...), r.Row...), true
}

// Tail returns the cached tail of the span that begins at start, if it has at least n objects or covers the whole
// span. Otherwise it returns nil and a ticket. Pass the ticket to LayeredView.ReadTail on a state that is pinned
// after this call.
func (c *Cache) Tail(start object.ID, n int) (_ SpanTail, ticket uint64) {
	id := tailID(start)
	s := c.shard(id)
	s.mu.Lock()
	defer s.mu.Unlock()
	if _, writes := s.writing[id]; writes || s.paused {
		return nil, noTicket
	}
	if r, found := s.objects.get(id); found && r.OmittedBytes == 0 {
		if h := SpanTail(r.Row).head(); h.whole || int(h.count) >= n {
			return r.Row, noTicket
		}
	}
	return nil, s.writes
}

// ReadTail reads the last n objects of a span and caches them. n must not exceed MaxTailObjects. It returns nil if
// the objects are too large. The view must have no layers, and no part of the span may be hidden.
func (s *LayeredView) ReadTail(c *Cache, span command.Span, n int, ticket uint64) (SpanTail, error) {
	w, err := s.Walk(span, true)
	if err != nil {
		return nil, err
	}
	defer w.Close()
	t, h := make(SpanTail, tailHeaderBytes, 4<<10), tailHeader{wanted: byte(n)}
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

// maxTailCopies limits the tails that are updated per commit. Further tails are dropped from the cache instead.
const maxTailCopies = 128

// WriteTail updates the cached tail, if any, of the span that begins at start when a log entry writes one of the
// span's objects. It may be called only on the apply goroutine.
func (c *Cache) WriteTail(start, id object.ID, r Record, present bool) {
	key := tailID(start)
	old, kept := c.GetUncommitted(key)
	if kept = kept && old.OmittedBytes == 0 && c.tailCopies < maxTailCopies; kept {
		c.tailCopies++
		c.tail, kept = SpanTail(old.Row).withWrite(c.tail[:0], id[len(start):], r, present)
	}
	c.Write(key, Record{Row: c.tail}, kept, true)
}

// withWrite builds in dst the tail that results from writing one object. It reports whether the new tail should
// stay cached.
func (t SpanTail) withWrite(dst SpanTail, suffix object.ID, r Record, present bool) (_ SpanTail, kept bool) {
	h := t.head()
	if h.writes++; h.writes == maxTailWrites {
		return dst, false
	}
	rest, count := t.Objects(), int(h.count)
	from, to := len(t), len(t) // the bytes that the object replaces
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
	if present && (from < len(t) || h.whole) { // otherwise uncached objects may lie in between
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
