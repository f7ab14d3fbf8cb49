package command

import (
	"encoding/binary"
	"errors"
	"fmt"
	"slices"

	"github.com/ssmr/ssmr/internal/datum"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/timeslice"
)

// ErrMalformed is wrapped by every decoding error in this package. It means that the input was not written by the
// encoder of this version or of an older one.
var ErrMalformed = errors.New("malformed command encoding")

// Encodings evolve by appending fields and kinds. Existing ones are never changed or removed. If the input ends
// where a newer field would start, the decoder leaves that field zero. The decoder rejects bytes that it does not
// understand, because a replica would diverge if it ignored something that other replicas execute.

func appendUint(dst []byte, v uint64) []byte { return binary.AppendUvarint(dst, v) }

func appendString[S ~string | ~[]byte](dst []byte, s S) []byte {
	dst = binary.AppendUvarint(dst, uint64(len(s)))
	return append(dst, s...)
}

// appendBytes encodes b so that the decoder can distinguish nil from empty.
func appendBytes(dst, b []byte) []byte {
	if b == nil {
		return append(dst, 0)
	}
	dst = binary.AppendUvarint(dst, uint64(len(b))+1)
	return append(dst, b...)
}

func appendBool(dst []byte, b bool) []byte {
	if b {
		return append(dst, 1)
	}
	return append(dst, 0)
}

// reader decodes values from a buffer. After the first error its methods return zero values, so callers only need
// to check the result of done.
type reader struct {
	b   []byte
	err error
	d   *Decoder // supplies reusable memory; if nil, memory is allocated
}

func (r *reader) fail(what string) {
	if r.err == nil {
		r.err = fmt.Errorf("%w: %s", ErrMalformed, what)
	}
	r.b = nil
}

// done returns the first decoding error. Unread input also counts as an error.
func (r *reader) done() error {
	if r.err == nil && len(r.b) > 0 {
		r.fail("unexpected trailing bytes, possibly from a newer version")
	}
	return r.err
}

func (r *reader) more() bool { return len(r.b) > 0 }

func (r *reader) byte() byte {
	if len(r.b) == 0 {
		r.fail("too short")
		return 0
	}
	v := r.b[0]
	r.b = r.b[1:]
	return v
}

func (r *reader) bool() bool {
	switch r.byte() {
	case 0:
		return false
	case 1:
		return true
	}
	r.fail("not a boolean")
	return false
}

func (r *reader) uint() uint64 {
	v, n := binary.Uvarint(r.b)
	if n <= 0 {
		r.fail("not a number")
		return 0
	}
	r.b = r.b[n:]
	return v
}

func (r *reader) uint32() uint32 {
	v := r.uint()
	if v > 1<<32-1 {
		r.fail("number is out of range")
		return 0
	}
	return uint32(v)
}

// int reads a non-negative index or count that fits in 31 bits.
func (r *reader) int() int {
	v := r.uint()
	if v > 1<<31-1 {
		r.fail("number is out of range")
		return 0
	}
	return int(v)
}

func (r *reader) varint() int64 {
	v, n := binary.Varint(r.b)
	if n <= 0 {
		r.fail("not a number")
		return 0
	}
	r.b = r.b[n:]
	return v
}

// count reads the length of a list whose elements each take at least size bytes. It fails if the remaining input is
// too short for them, so corrupt input cannot cause a huge allocation.
func (r *reader) count(size int) int {
	v := r.uint()
	if v > uint64(len(r.b)/size) {
		r.fail("element count exceeds input length")
		return 0
	}
	return int(v)
}

// take returns the next n bytes. The result aliases the input.
func (r *reader) take(n uint64) []byte {
	if n > uint64(len(r.b)) {
		r.fail("too short")
		return nil
	}
	v := r.b[:n:n]
	r.b = r.b[n:]
	return v
}

func (r *reader) string() string { return string(r.take(r.uint())) }

// internedString reads a string that has few distinct values, such as a node ID or a time zone. It reuses the
// Decoder's copy if there is one.
func (r *reader) internedString() string { return r.d.intern(r.take(r.uint())) }

// bytes is the inverse of appendBytes.
func (r *reader) bytes() []byte {
	n := r.uint()
	if n == 0 {
		return nil
	}
	v := r.take(n - 1)
	if v == nil && r.err == nil {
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
	dst = appendString(dst, t.ID)
	dst = appendUint(dst, uint64(t.Version))
	flags := flag(t.Arriving, targetArriving) | flag(t.MaybeStale, targetUnsure)
	return appendBytes(append(dst, flags), t.Row)
}

// targets reads a list of targets, reusing the memory of into if it is large enough.
func (r *reader) targets(into []Target) []Target {
	n := r.count(4)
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
	t.ID = object.ID(r.string())
	t.Version = object.LocationVersion(r.uint())
	flags := r.byte()
	if flags > targetArriving|targetUnsure {
		r.fail("unknown target flags")
	}
	t.Arriving, t.MaybeStale = flags&targetArriving != 0, flags&targetUnsure != 0
	t.Row = r.bytes()
}

func appendSpans(dst []byte, spans []Span) []byte {
	dst = appendUint(dst, uint64(len(spans)))
	for _, s := range spans {
		dst = appendString(dst, s.Start)
		dst = appendString(dst, s.End)
	}
	return dst
}

func (r *reader) spans() []Span {
	n := r.count(2)
	if n == 0 {
		return nil
	}
	spans := make([]Span, n)
	for i := range spans {
		spans[i] = Span{Start: object.ID(r.string()), End: object.ID(r.string())}
	}
	return spans
}

// appendContext encodes an EvalContext. stop may be nil. If stop reports an error, the result is invalid.
func appendContext(stop timeslice.Stopper, dst []byte, c *EvalContext) []byte {
	dst, _ = datum.AppendTupleCancelable(stop, dst, c.Params)
	dst = appendString(dst, c.Format)
	return appendUint(dst, c.Seed)
}

// context reads an EvalContext, reusing the memory of params if it is large enough.
func (r *reader) context(params []datum.Datum) EvalContext {
	var c EvalContext
	if n := r.count(1); n > 0 {
		c.Params = reuseSlice(params, n)
		for i := range c.Params {
			if r.err != nil {
				break
			}
			d, rest, err := datum.DecodeDatum(r.b)
			if err != nil {
				r.fail(err.Error())
				break
			}
			c.Params[i], r.b = d, rest
		}
	}
	c.Format = r.internedString()
	c.Seed = r.uint()
	return c
}

func appendIDs(dst []byte, ids []object.ID) []byte {
	dst = appendUint(dst, uint64(len(ids)))
	for _, id := range ids {
		dst = appendString(dst, id)
	}
	return dst
}

func (r *reader) ids() []object.ID {
	n := r.count(1)
	if n == 0 {
		return nil
	}
	ids := make([]object.ID, n)
	for i := range ids {
		ids[i] = object.ID(r.string())
	}
	return ids
}

func appendRevisions(dst []byte, revisions []object.Revision) []byte {
	dst = appendUint(dst, uint64(len(revisions)))
	for _, v := range revisions {
		dst = appendUint(dst, uint64(v))
	}
	return dst
}

func (r *reader) revisions() []object.Revision {
	n := r.count(1)
	if n == 0 {
		return nil
	}
	revisions := make([]object.Revision, n)
	for i := range revisions {
		revisions[i] = object.Revision(r.uint())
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
func (r *reader) nested() reader { return reader{b: r.take(r.uint()), d: r.d} }

// closeNested finishes a nested reader and propagates its error to r.
func (r *reader) closeNested(inner *reader) {
	if err := inner.done(); err != nil && r.err == nil {
		r.err, r.b = err, nil
	}
}
