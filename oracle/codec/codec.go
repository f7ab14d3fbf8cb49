package codec

import (
	"encoding/binary"
	"errors"

	"github.com/ssmr/ssmr/internal/object"
)

// ErrMalformed is returned by decoders of log entries and messages.
var ErrMalformed = errors.New("oracle: malformed encoding")

// maxItems limits the number of items in one log command or message.
const maxItems = 1 << 16

// AppendString appends the length of s, followed by s. Decoder.Bytes reads the result.
func AppendString[S ~string | ~[]byte](dst []byte, s S) []byte {
	dst = binary.AppendUvarint(dst, uint64(len(s)))
	return append(dst, s...)
}

// AppendLocation appends a partition and a location version.
func AppendLocation(dst []byte, l object.Location) []byte {
	dst = binary.AppendUvarint(dst, uint64(l.Partition))
	return binary.AppendUvarint(dst, uint64(l.Version))
}

// AppendIDs appends a list of object ids.
func AppendIDs(dst []byte, ids []object.ID) []byte {
	dst = binary.AppendUvarint(dst, uint64(len(ids)))
	for _, id := range ids {
		dst = AppendString(dst, id)
	}
	return dst
}

// AppendBool appends 1 for true and 0 for false.
func AppendBool(dst []byte, b bool) []byte {
	if b {
		return append(dst, 1)
	}
	return append(dst, 0)
}

// Decoder reads the binary encodings. After the first error, all reads return zero values.
type Decoder struct {
	b   []byte
	err error
}

// NewDecoder returns a Decoder that reads b.
func NewDecoder(b []byte) Decoder { return Decoder{b: b} }

// Err returns the first decoding error.
func (d *Decoder) Err() error { return d.err }

// Len returns the number of unread bytes.
func (d *Decoder) Len() int { return len(d.b) }

// Fail records that the input is malformed.
func (d *Decoder) Fail() {
	d.b = nil
	d.err = ErrMalformed
}

// Uvarint reads the output of binary.AppendUvarint.
func (d *Decoder) Uvarint() uint64 {
	v, n := binary.Uvarint(d.b)
	if n <= 0 {
		d.Fail()
		return 0
	}
	d.b = d.b[n:]
	return v
}

// Varint reads the output of binary.AppendVarint.
func (d *Decoder) Varint() int64 {
	v, n := binary.Varint(d.b)
	if n <= 0 {
		d.Fail()
		return 0
	}
	d.b = d.b[n:]
	return v
}

// Uvarint32 reads a uvarint that must fit into 32 bits.
func (d *Decoder) Uvarint32() uint32 {
	v := d.Uvarint()
	if v > 1<<32-1 {
		d.Fail()
		return 0
	}
	return uint32(v)
}

// Fixed16 reads a two-byte big-endian integer.
func (d *Decoder) Fixed16() uint16 { return uint16(d.Byte())<<8 | uint16(d.Byte()) }

// Byte reads one byte.
func (d *Decoder) Byte() byte {
	if len(d.b) == 0 {
		d.Fail()
		return 0
	}
	c := d.b[0]
	d.b = d.b[1:]
	return c
}

// Bool reads the output of AppendBool.
func (d *Decoder) Bool() bool { return d.Byte() != 0 }

// Bytes reads a length-prefixed string. The result aliases the input buffer.
func (d *Decoder) Bytes() []byte {
	n := d.Uvarint()
	if n > uint64(len(d.b)) {
		d.Fail()
		return nil
	}
	s := d.b[:n:n]
	d.b = d.b[n:]
	return s
}

// ID reads an object id that AppendString wrote.
func (d *Decoder) ID() object.ID { return object.ID(d.Bytes()) }

// Location reads the output of AppendLocation.
func (d *Decoder) Location() object.Location {
	p := object.PartitionID(d.Uvarint32())
	return object.Location{Partition: p, Version: object.LocationVersion(d.Uvarint())}
}

// Count reads the number of items that follow, each at least one byte long.
func (d *Decoder) Count() int {
	n := d.Uvarint()
	if n > maxItems || n > uint64(len(d.b)) {
		d.Fail()
		return 0
	}
	return int(n)
}

// IDs reads the output of AppendIDs.
func (d *Decoder) IDs() []object.ID {
	ids := make([]object.ID, 0, d.Count())
	for range cap(ids) {
		ids = append(ids, d.ID())
	}
	return ids
}

// Done returns the first decoding error, or ErrMalformed if unread bytes remain.
func (d *Decoder) Done() error {
	if d.err == nil && len(d.b) != 0 {
		d.Fail()
	}
	return d.err
}
