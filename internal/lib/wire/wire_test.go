package wire

import (
	"bytes"
	"encoding/binary"
	"errors"
	"math"
	"reflect"
	"testing"
)

var errMalformed = errors.New("malformed")

// reads has one entry for each method that reads a value, with a valid input and inputs that it must reject.
var reads = []struct {
	name    string
	read    func(*Reader) any
	valid   []byte
	want    any
	invalid [][]byte // in addition to the prefixes of valid
}{
	{"Byte", func(r *Reader) any { return r.Byte() }, []byte{7}, byte(7), nil},
	{"Bool", func(r *Reader) any { return r.Bool() }, AppendBool(nil, true), true, [][]byte{{2}}},
	{"Take", func(r *Reader) any { return r.Take(2) }, []byte("ab"), []byte("ab"), nil},
	{"Bytes", func(r *Reader) any { return r.Bytes() }, AppendBytes(nil, "ab"), []byte("ab"), [][]byte{uvarint(math.MaxUint64)}},
	{"Text", func(r *Reader) any { return r.Text() }, AppendBytes(nil, "ab"), "ab", nil},
	{"Fixed32", func(r *Reader) any { return r.Fixed32() }, []byte{0, 0, 1, 2}, uint32(258), nil},
	{"Fixed64", func(r *Reader) any { return r.Fixed64() }, []byte{0, 0, 0, 0, 0, 0, 1, 2}, uint64(258), nil},
	{"Varint", func(r *Reader) any { return r.Varint() }, binary.AppendVarint(nil, -300), int64(-300), [][]byte{overflow}},
	{"Uvarint", func(r *Reader) any { return r.Uvarint() }, uvarint(math.MaxUint64), uint64(math.MaxUint64), [][]byte{overflow}},
	{"UvarintAtMost", func(r *Reader) any { return r.UvarintAtMost(9) }, uvarint(9), uint64(9), [][]byte{uvarint(10)}},
	{"Uvarint32", func(r *Reader) any { return r.Uvarint32() }, uvarint(math.MaxUint32), uint32(math.MaxUint32), [][]byte{uvarint(1 << 32)}},
	{"Count", func(r *Reader) any { return skip(r, r.Count(2), 2) }, []byte{2, 0, 0, 0, 0}, 2, [][]byte{uvarint(1 << 63)}},
	{"CountAtMost", func(r *Reader) any { return skip(r, r.CountAtMost(2), 1) }, []byte{2, 0, 0}, 2, [][]byte{{3, 0, 0, 0}}},
}

var overflow = append(bytes.Repeat([]byte{0xff}, 9), 2)

func uvarint(v uint64) []byte { return binary.AppendUvarint(nil, v) }

// skip consumes n elements of the given size, and returns n. It panics if the input is too short for them.
func skip(r *Reader, n, size int) int {
	r.SkipTo(r.Rest()[n*size:])
	return n
}

func TestReads(t *testing.T) {
	for _, c := range reads {
		r := NewReader(c.valid, errMalformed)
		if got := c.read(&r); !reflect.DeepEqual(got, c.want) || r.Done() != nil {
			t.Errorf("%s returned %v and %v, want %v", c.name, got, r.Err(), c.want)
		}
		r = NewReader(append(bytes.Clone(c.valid), 0), errMalformed)
		if c.read(&r); r.Err() != nil || !errors.Is(r.Done(), errMalformed) {
			t.Errorf("%s with a trailing byte: %v", c.name, r.Err())
		}
		invalid := c.invalid
		for n := range c.valid {
			invalid = append(invalid, c.valid[:n])
		}
		for _, b := range invalid {
			r := NewReader(b, errMalformed)
			if got := c.read(&r); !reflect.ValueOf(got).IsZero() || !errors.Is(r.Err(), errMalformed) {
				t.Errorf("%s of %x returned %v and %v", c.name, b, got, r.Err())
			}
		}
	}
}

func TestFirstErrorIsKept(t *testing.T) {
	first := errors.New("first")
	r := NewReader([]byte{1}, errMalformed)
	if r.Fail(nil); r.Len() != 1 {
		t.Error("Fail(nil) discarded the input")
	}
	r.Fail(first)
	r.Reject("second")
	r.Fail(errors.New("third"))
	if r.Byte() != 0 || r.Done() != first {
		t.Errorf("error is %v, want the first", r.Err())
	}
}

func TestAppendingToResultKeepsInput(t *testing.T) {
	r := NewReader([]byte{1, 2}, errMalformed)
	if grown := append(r.Take(1), 9); r.Byte() != 2 {
		t.Errorf("%v overwrote the input", grown)
	}
}

func TestReadingDoesNotAllocate(t *testing.T) {
	b := AppendBytes([]byte{1, 1, 0, 0, 0, 1}, "ab")
	allocations := testing.AllocsPerRun(10, func() {
		r := NewReader(b, errMalformed)
		if r.Count(1) != 1 || !r.Bool() || r.Fixed32() != 1 || len(r.Bytes()) != 2 || r.Done() != nil {
			t.Error("wrong values")
		}
	})
	if allocations > 0 {
		t.Errorf("%v allocations", allocations)
	}
}

// FuzzReader applies an arbitrary sequence of reads to arbitrary input.
func FuzzReader(f *testing.F) {
	for i, c := range reads {
		f.Add([]byte{byte(i), byte(i), 0}, c.valid)
	}
	f.Fuzz(func(t *testing.T, steps, input []byte) {
		r := NewReader(input, errMalformed)
		for _, step := range steps {
			c, before := reads[int(step)%len(reads)], r
			got := c.read(&r)
			switch {
			case r.Err() == nil:
				if r.Len() >= before.Len() || !bytes.HasSuffix(input, r.Rest()) {
					t.Fatalf("%s of %x left %x", c.name, before.Rest(), r.Rest())
				}
			case before.Err() != nil && r.Err() != before.Err():
				t.Fatalf("%s replaced error %v with %v", c.name, before.Err(), r.Err())
			case !errors.Is(r.Err(), errMalformed) || r.Len() > 0 || !reflect.ValueOf(got).IsZero():
				t.Fatalf("%s returned %v and %v, and left %d bytes", c.name, got, r.Err(), r.Len())
			}
		}
	})
}
