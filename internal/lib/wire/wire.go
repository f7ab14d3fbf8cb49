package wire

import (
	"encoding/binary"
	"fmt"
	"math"
)

// AppendBytes appends the length of s as a uvarint, followed by s. Reader.Bytes and Reader.Text read the result.
func AppendBytes[S ~string | ~[]byte](dst []byte, s S) []byte {
	return append(binary.AppendUvarint(dst, uint64(len(s))), s...)
}

// AppendBool appends 1 for true and 0 for false.
func AppendBool(dst []byte, b bool) []byte {
	if b {
		return append(dst, 1)
	}
	return append(dst, 0)
}

// AppendUvarints appends the number of elements in list, followed by each element as a uvarint.
func AppendUvarints[N ~int | ~uint16 | ~uint32 | ~uint64](dst []byte, list []N) []byte {
	dst = binary.AppendUvarint(dst, uint64(len(list)))
	for _, n := range list {
		dst = binary.AppendUvarint(dst, uint64(n))
	}
	return dst
}

// AppendStrings appends the number of elements in list, followed by each element as AppendBytes writes it.
func AppendStrings[S ~string | ~[]byte](dst []byte, list []S) []byte {
	dst = binary.AppendUvarint(dst, uint64(len(list)))
	for _, s := range list {
		dst = AppendBytes(dst, s)
	}
	return dst
}

// Reader decodes values from a byte slice. The slices that it returns alias the input.
type Reader struct {
	b         []byte // unread input; nil after an error
	err       error
	malformed error
}

// NewReader returns a Reader for b. Every error that the Reader reports for invalid input wraps the given error.
func NewReader(b []byte, malformed error) Reader { return Reader{b: b, malformed: malformed} }

// Err returns the first error.
func (r *Reader) Err() error { return r.err }

// Done returns the first error. Unread input also counts as an error.
func (r *Reader) Done() error {
	if len(r.b) > 0 {
		r.Reject("unexpected trailing bytes, possibly from a newer version")
	}
	return r.err
}

// Reject records that the input is malformed, unless there is an earlier error. It discards the unread input.
func (r *Reader) Reject(reason string) {
	if r.err == nil {
		r.Fail(fmt.Errorf("%w: %s", r.malformed, reason))
	}
}

// Fail is like Reject, but records err unchanged. It does nothing if err is nil.
func (r *Reader) Fail(err error) {
	if r.err == nil && err != nil {
		r.b, r.err = nil, err
	}
}

// Len returns the number of unread bytes, which is 0 after an error.
func (r *Reader) Len() int { return len(r.b) }

// Rest returns the unread input without consuming it.
func (r *Reader) Rest() []byte { return r.b }

// SkipTo advances the reader so that only rest remains unread. Call it after another decoder has read a value from
// r.Rest(), and pass the bytes that the decoder left over. They must be a suffix of r.Rest().
func (r *Reader) SkipTo(rest []byte) { r.Take(uint64(len(r.b) - len(rest))) }

// Take reads n bytes. Appending to the result does not overwrite the input.
func (r *Reader) Take(n uint64) []byte {
	if n > uint64(len(r.b)) {
		r.Reject("too short")
		return nil
	}
	v := r.b[:n:n]
	r.b = r.b[n:]
	return v
}

// Bytes reads the output of AppendBytes.
func (r *Reader) Bytes() []byte { return r.Take(r.Uvarint()) }

// Text is like Bytes, but returns a copy as a string.
func (r *Reader) Text() string { return string(r.Bytes()) }

// Byte reads one byte.
func (r *Reader) Byte() byte {
	if len(r.b) == 0 {
		r.Reject("too short")
		return 0
	}
	v := r.b[0]
	r.b = r.b[1:]
	return v
}

// Bool reads a byte that must be 0 or 1.
func (r *Reader) Bool() bool {
	v := r.Byte()
	if v > 1 {
		r.Reject("not a boolean")
	}
	return v == 1
}

// Fixed32 reads a big-endian number of 4 bytes.
func (r *Reader) Fixed32() uint32 {
	if b := r.Take(4); b != nil {
		return binary.BigEndian.Uint32(b)
	}
	return 0
}

// Fixed64 reads a big-endian number of 8 bytes.
func (r *Reader) Fixed64() uint64 {
	if b := r.Take(8); b != nil {
		return binary.BigEndian.Uint64(b)
	}
	return 0
}

// Varint reads the output of binary.AppendVarint.
func (r *Reader) Varint() int64 {
	v, n := binary.Varint(r.b)
	if n <= 0 {
		r.Reject("not a number")
		return 0
	}
	r.b = r.b[n:]
	return v
}

// Uvarint reads the output of binary.AppendUvarint.
func (r *Reader) Uvarint() uint64 {
	v, n := binary.Uvarint(r.b)
	if n <= 0 {
		r.Reject("not a number")
		return 0
	}
	r.b = r.b[n:]
	return v
}

// UvarintAtMost reads a uvarint that must not exceed limit.
func (r *Reader) UvarintAtMost(limit uint64) uint64 {
	v := r.Uvarint()
	if v > limit {
		r.Reject("number is out of range")
		return 0
	}
	return v
}

// Uvarint32 reads a uvarint that must fit in 32 bits.
func (r *Reader) Uvarint32() uint32 { return uint32(r.UvarintAtMost(math.MaxUint32)) }

// Count reads the length of a list, as a uvarint. Each element takes at least size bytes, and the unread input must
// be long enough for all of them.
func (r *Reader) Count(size int) int {
	v := r.Uvarint()
	if v > uint64(len(r.b)/size) {
		r.Reject("element count exceeds input length")
		return 0
	}
	return int(v)
}

// CountAtMost is like Count(1), but also rejects more than limit elements.
func (r *Reader) CountAtMost(limit int) int {
	n := r.Count(1)
	if n > limit {
		r.Reject("too many elements")
		return 0
	}
	return n
}
