package codec

import (
	"encoding/binary"
	"errors"

	"github.com/ssmr/ssmr/internal/lib/wire"
	"github.com/ssmr/ssmr/internal/object"
)

// ErrMalformed is wrapped by the errors of decoders of log entries and messages.
var ErrMalformed = errors.New("oracle: malformed encoding")

// maxItems limits the number of items in one log command or message.
const maxItems = 1 << 16

// AppendLocation appends a partition and a location version.
func AppendLocation(dst []byte, l object.Location) []byte {
	dst = binary.AppendUvarint(dst, uint64(l.Partition))
	return binary.AppendUvarint(dst, uint64(l.Version))
}

// Decoder adds the oracle's types to a wire.Reader.
type Decoder struct{ wire.Reader }

// NewDecoder returns a Decoder that reads b.
func NewDecoder(b []byte) Decoder { return Decoder{wire.NewReader(b, ErrMalformed)} }

// Fixed16 reads a two-byte big-endian integer.
func (d *Decoder) Fixed16() uint16 { return uint16(d.Byte())<<8 | uint16(d.Byte()) }

// Flag reads the output of wire.AppendBool. Unlike Bool, it takes every nonzero byte for true.
func (d *Decoder) Flag() bool { return d.Byte() != 0 }

// ID reads an object id that wire.AppendBytes wrote.
func (d *Decoder) ID() object.ID { return object.ID(d.Bytes()) }

// Location reads the output of AppendLocation.
func (d *Decoder) Location() object.Location {
	p := object.PartitionID(d.Uvarint32())
	return object.Location{Partition: p, Version: object.LocationVersion(d.Uvarint())}
}

// ItemCount reads the number of items that follow, each at least one byte long.
func (d *Decoder) ItemCount() int { return d.CountAtMost(maxItems) }

// IDs reads the output of wire.AppendStrings.
func (d *Decoder) IDs() []object.ID {
	ids := make([]object.ID, 0, d.ItemCount())
	for range cap(ids) {
		ids = append(ids, d.ID())
	}
	return ids
}
