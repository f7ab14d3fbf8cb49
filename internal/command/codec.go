package command

import (
	"encoding/binary"
	"errors"
	"math"
	"slices"

	"github.com/ssmr/ssmr/internal/lib/wire"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/resource/timeslice"
	"github.com/ssmr/ssmr/internal/sql/datum"
)

// ErrMalformed is wrapped by every decoding error in this package. It means that the input was not written by
// its encoders.
var ErrMalformed = errors.New("malformed command encoding")

// Encodings evolve by appending fields and kinds. Existing ones are never changed or removed. If the input ends
// where a newer field would start, the decoder leaves that field zero. The decoder rejects bytes that it does not
// understand, because a replica would diverge if it ignored something that other replicas execute.

func appendUint(dst []byte, v uint64) []byte { return binary.AppendUvarint(dst, v) }

// appendNullableBytes encodes b so that the decoder can distinguish nil from empty.
func appendNullableBytes(dst, b []byte) []byte {
	if b == nil {
		return append(dst, 0)
	}
	dst = binary.AppendUvarint(dst, uint64(len(b))+1)
	return append(dst, b...)
}

// reader adds this package's types to a wire.Reader.
type reader struct {
	wire.Reader
	d *Decoder // supplies reusable memory; if nil, memory is allocated
}

func newReader(b []byte) reader { return reader{Reader: wire.NewReader(b, ErrMalformed)} }

// int reads a non-negative index or count that fits in 31 bits.
func (r *reader) int() int { return int(r.UvarintAtMost(math.MaxInt32)) }

// internedString reads a string that has few distinct values, such as a node ID or a time zone. It reuses the
// Decoder's copy if there is one.
func (r *reader) internedString() string { return r.d.intern(r.Bytes()) }

// nullableBytes is the inverse of appendNullableBytes.
func (r *reader) nullableBytes() []byte {
	n := r.Uvarint()
	if n == 0 {
		return nil
	}
	v := r.Take(n - 1)
	if v == nil && r.Err() == nil {
		v = []byte{}
	}
	return v
}

// targetBytes is the approximate encoded size of a Target, excluding its ID and row.
const targetBytes = 16

func appendTargets(dst []byte, targets []Target) []byte {
	bytes := 0
	for i := range targets {
		bytes += len(targets[i].ID) + len(targets[i].Row) + targetBytes
	}
	dst = slices.Grow(dst, bytes+targetBytes)
	dst = appendUint(dst, uint64(len(targets)))
	for i := range targets {
		dst = appendTarget(dst, &targets[i])
	}
	return dst
}

// Flag bits of an encoded Target. Only append new ones.
const (
	targetArriving byte = 1 << iota
	targetUnsure
)

// flag returns bit if set is true, and 0 otherwise.
func flag(set bool, bit byte) byte {
	if set {
		return bit
	}
	return 0
}

func appendTarget(dst []byte, t *Target) []byte {
	dst = wire.AppendBytes(dst, t.ID)
	dst = appendUint(dst, uint64(t.Version))
	flags := flag(t.Arriving, targetArriving) | flag(t.MaybeStale, targetUnsure)
	return appendNullableBytes(append(dst, flags), t.Row)
}

// targets reads a list of targets, reusing the memory of into if it is large enough.
func (r *reader) targets(into []Target) []Target {
	n := r.Count(4)
	if n == 0 {
		return nil
	}
	targets := reuseSlice(into, n)
	for i := range targets {
		r.target(&targets[i])
	}
	return targets
}

// reuseSlice returns a slice of length n, reusing the memory of s if it is large enough. The caller must overwrite
// all elements.
func reuseSlice[T any](s []T, n int) []T {
	if n > cap(s) {
		return make([]T, n)
	}
	return s[:n]
}

func (r *reader) target(t *Target) {
	t.ID = object.ID(r.Text())
	t.Version = object.LocationVersion(r.Uvarint())
	flags := r.Byte()
	if flags > targetArriving|targetUnsure {
		r.Reject("unknown target flags")
	}
	t.Arriving, t.MaybeStale = flags&targetArriving != 0, flags&targetUnsure != 0
	t.Row = r.nullableBytes()
}

func appendSpans(dst []byte, spans []Span) []byte {
	dst = appendUint(dst, uint64(len(spans)))
	for _, s := range spans {
		dst = wire.AppendBytes(dst, s.Start)
		dst = wire.AppendBytes(dst, s.End)
	}
	return dst
}

func (r *reader) spans() []Span {
	n := r.Count(2)
	if n == 0 {
		return nil
	}
	spans := make([]Span, n)
	for i := range spans {
		spans[i] = Span{Start: object.ID(r.Text()), End: object.ID(r.Text())}
	}
	return spans
}

// colocatedKeyTag is encoded in place of EvalContext.Format if EvalContext.ColocatedKey and the real format follow.
const colocatedKeyTag = "\x00"

// ownRevisionTag is like colocatedKeyTag for EvalContext.OwnRevision, which comes second.
const ownRevisionTag = "\x01"

// appendContext encodes an EvalContext. stop may be nil. If stop reports an error, the result is invalid.
func appendContext(stop timeslice.Stopper, dst []byte, c *EvalContext) []byte {
	dst, _ = datum.AppendTupleCancelable(stop, dst, c.Params)
	if c.ColocatedKey != 0 {
		dst = appendUint(wire.AppendBytes(dst, colocatedKeyTag), uint64(c.ColocatedKey))
	}
	if c.OwnRevision != 0 {
		dst = appendUint(wire.AppendBytes(dst, ownRevisionTag), uint64(c.OwnRevision))
	}
	dst = wire.AppendBytes(dst, c.Format)
	return appendUint(dst, c.Seed)
}

// context reads an EvalContext, reusing the memory of params if it is large enough.
func (r *reader) context(params []datum.Datum) EvalContext {
	var c EvalContext
	if n := r.Count(1); n > 0 {
		c.Params = reuseSlice(params, n)
		for i := range c.Params {
			if r.Err() != nil {
				break
			}
			d, rest, err := datum.DecodeDatum(r.Rest())
			if err != nil {
				r.Reject(err.Error())
				break
			}
			c.Params[i] = d
			r.SkipTo(rest)
		}
	}
	if c.Format = r.internedString(); c.Format == colocatedKeyTag {
		if c.ColocatedKey = object.OID(r.Uvarint32()); c.ColocatedKey == 0 {
			r.Reject("colocated key is zero")
		}
		c.Format = r.internedString()
	}
	if c.Format == ownRevisionTag {
		c.OwnRevision = r.chosenRevision()
		c.Format = r.internedString()
	}
	if c.Format == colocatedKeyTag || c.Format == ownRevisionTag {
		r.Reject("context tags are out of order")
	}
	c.Seed = r.Uvarint()
	return c
}

func (r *reader) chosenRevision() object.Revision {
	revision := object.Revision(r.Uvarint())
	if revision == 0 {
		r.Reject("chosen revision is zero")
	}
	return revision
}

func (r *reader) ids() []object.ID {
	n := r.Count(1)
	if n == 0 {
		return nil
	}
	ids := make([]object.ID, n)
	for i := range ids {
		ids[i] = object.ID(r.Text())
	}
	return ids
}

func (r *reader) revisions() []object.Revision {
	n := r.Count(1)
	if n == 0 {
		return nil
	}
	revisions := make([]object.Revision, n)
	for i := range revisions {
		revisions[i] = object.Revision(r.Uvarint())
	}
	return revisions
}

// prefixLength inserts the length of dst[start:] at offset start. The length prefix allows later versions to append
// fields to the nested message.
func prefixLength(dst []byte, start int) []byte {
	var head [binary.MaxVarintLen64]byte
	n := len(dst) - start
	h := binary.PutUvarint(head[:], uint64(n))
	dst = append(dst, head[:h]...)
	copy(dst[start+h:], dst[start:start+n])
	copy(dst[start:], head[:h])
	return dst
}

// nested returns a reader for a message that was framed by prefixLength. The caller must pass that reader to
// closeNested when it has finished.
func (r *reader) nested() reader { return reader{wire.NewReader(r.Bytes(), ErrMalformed), r.d} }

// closeNested finishes a nested reader and propagates its error to r.
func (r *reader) closeNested(inner *reader) { r.Fail(inner.Done()) }
