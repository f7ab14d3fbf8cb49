package state

import (
	"encoding/binary"
	"math/bits"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/lib/wire"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/oracle/codec"
)

// The directory stores the entries of adjacent ids under one key. A page holds the ids that differ only in their
// last four bits. Rows inserted together or consecutively usually have adjacent keys, and the store's cost per key
// barely depends on the value. The origin and timestamp that entries share are written only once.
//
// An encoded page consists of the origins of its entries (a uvarint count and four strings per origin), a two-byte
// occupancy bitmap, and the entries in ascending order. An entry consists of a flag byte, the partition, and the
// fields that differ from the previous entry.

// idsPerPage is the number of ids that one directory page covers.
const idsPerPage = 16

// Flags of an encoded directory entry.
const (
	entryHasPlacement   = 1 << iota // the entry has a placement record (time and origin)
	entryHasHistory                 // earlier placements are stored under a separate key
	entryPinned                     // the object is pinned
	entryMoved                      // from and to follow; unset if the object was created in place
	entrySameAsPrevious             // version, time and origin equal those of the previous entry
)

// directoryPage holds the directory entries of adjacent ids. Ids without an entry have a zero value.
type directoryPage struct {
	entries [idsPerPage]directoryEntry
}

// occupancy returns a bitmap of the ids in the page that have an entry.
func (p *directoryPage) occupancy() (bits uint16) {
	for at := range p.entries {
		if !p.entries[at].IsZero() {
			bits |= 1 << at
		}
	}
	return bits
}

// pageOf appends the storage key of the page that contains id, and returns the id's index in the page. An id with
// an empty primary key has a page to itself.
func pageOf(dst []byte, id object.ID) (key []byte, at int) {
	dst = append(append(dst, keyDirectory), id...)
	if len(id) <= tableBytes {
		return dst, 0
	}
	last := len(dst) - 1
	at = int(dst[last] % idsPerPage)
	dst[last] -= byte(at)
	return dst, at
}

// tableBytes is the length of the table id prefix of an object id.
const tableBytes = 4

// idAt is the inverse of pageOf. key must not include the keyDirectory prefix.
func idAt(key []byte, at int) object.ID {
	if len(key) <= tableBytes {
		return object.ID(key)
	}
	last := len(key) - 1
	return object.ID(key[:last]) + object.ID([]byte{key[last] + byte(at)})
}

func (p *directoryPage) append(dst []byte) []byte {
	var origins [idsPerPage]*catalog.PlacementOrigin
	var numbers [idsPerPage]int
	n := 0
	for at := range p.entries {
		r := &p.entries[at]
		if r.IsZero() || !r.hasPlacement {
			continue
		}
		number := 0
		for number < n && *origins[number] != r.newest.PlacementOrigin {
			number++
		}
		if number == n {
			origins[n] = &r.newest.PlacementOrigin
			n++
		}
		numbers[at] = number
	}
	dst = binary.AppendUvarint(dst, uint64(n))
	for _, o := range origins[:n] {
		for _, s := range codec.OriginStrings(o) {
			dst = wire.AppendBytes(dst, codec.TruncateOriginText(*s))
		}
	}
	dst = binary.BigEndian.AppendUint16(dst, p.occupancy())
	var before *directoryEntry
	for at := range p.entries {
		r := &p.entries[at]
		if r.IsZero() {
			continue
		}
		dst = r.append(dst, before, numbers[at])
		before = r
	}
	return dst
}

// append encodes a directory entry, omitting the fields that it shares with the previous entry in the page. The
// before argument is that entry, or nil if there is none. The origin argument is an index into the page's list of
// origins.
func (r *directoryEntry) append(dst []byte, before *directoryEntry, origin int) []byte {
	alike := before != nil && r.Version == before.Version && r.hasPlacement == before.hasPlacement &&
		(!r.hasPlacement || codec.ToMicro(r.newest.At) == codec.ToMicro(before.newest.At) && r.newest.PlacementOrigin == before.newest.PlacementOrigin)
	moved := r.hasPlacement && (r.newest.From != 0 || r.newest.To != r.Partition)
	var flags byte
	for _, f := range []struct {
		flag byte
		is   bool
	}{{entryHasPlacement, r.hasPlacement}, {entryHasHistory, r.hasHistory}, {entryPinned, r.pinned()}, {entryMoved, moved}, {entrySameAsPrevious, alike}} {
		if f.is {
			flags |= f.flag
		}
	}
	dst = binary.AppendUvarint(append(dst, flags), uint64(r.Partition))
	if moved {
		dst = binary.AppendUvarint(dst, uint64(r.newest.From))
		dst = binary.AppendUvarint(dst, uint64(r.newest.To))
	}
	if alike {
		return dst
	}
	dst = binary.AppendUvarint(dst, uint64(r.Version))
	if r.hasPlacement {
		dst = binary.AppendVarint(dst, codec.ToMicro(r.newest.At))
		dst = binary.AppendUvarint(dst, uint64(origin))
	}
	return dst
}

// decode decodes a page. Empty input yields an empty page.
func (p *directoryPage) decode(b []byte) error {
	*p = directoryPage{}
	if len(b) == 0 {
		return nil
	}
	d := codec.NewDecoder(b)
	origins := make([]catalog.PlacementOrigin, d.ItemCount())
	for i := range origins {
		for _, s := range codec.OriginStrings(&origins[i]) {
			*s = codec.TruncateOriginText(string(d.Bytes()))
		}
	}
	has := d.Fixed16()
	var one rawPageEntry
	for at := range p.entries {
		if has&(1<<at) == 0 {
			continue
		}
		one.decode(&d)
		if one.location.IsZero() || one.flags&entryHasPlacement != 0 && one.origin >= uint64(len(origins)) {
			d.Reject("invalid directory entry")
			break
		}
		r := &p.entries[at]
		if r.Location = one.location; one.flags&entryHasPlacement != 0 {
			r.hasPlacement, r.hasHistory = true, one.flags&entryHasHistory != 0
			r.newest = catalog.PlacementEvent{
				At: codec.FromMicro(one.at), From: one.from, To: one.to, PlacementOrigin: origins[one.origin], Pinned: one.flags&entryPinned != 0,
			}
		}
	}
	if err := d.Done(); err != nil {
		*p = directoryPage{}
		return err
	}
	return nil
}

// locationInPage decodes only the location at index at of an encoded page. It returns a zero location if there is
// no entry.
func locationInPage(b []byte, at int) (object.Location, error) {
	d := codec.NewDecoder(b)
	for range 4 * d.ItemCount() {
		d.Bytes()
	}
	has := d.Fixed16()
	if has&(1<<at) == 0 {
		return object.Location{}, d.Err()
	}
	var one rawPageEntry
	for range bits.OnesCount16(has & (2<<at - 1)) {
		one.decode(&d)
	}
	return one.location, d.Err()
}

// rawPageEntry is a decoded directory entry whose origin is still an index into the page's list of origins.
type rawPageEntry struct {
	flags    byte
	location object.Location
	from, to object.PartitionID
	at       int64
	origin   uint64
}

// decode overwrites the receiver with the next entry of a page. The receiver must hold the previous entry, or be
// zero if this is the page's first entry.
func (one *rawPageEntry) decode(d *codec.Decoder) {
	known := one.flags & entryHasPlacement
	one.flags = d.Byte()
	one.location.Partition = object.PartitionID(d.Uvarint32())
	one.from, one.to = 0, one.location.Partition
	if one.flags&entryMoved != 0 {
		one.from, one.to = object.PartitionID(d.Uvarint32()), object.PartitionID(d.Uvarint32())
	}
	switch {
	case one.flags&entrySameAsPrevious == 0:
		one.location.Version = object.LocationVersion(d.Uvarint())
		if one.flags&entryHasPlacement != 0 {
			one.at, one.origin = d.Varint(), d.Uvarint()
		}
	case one.flags&entryHasPlacement != known:
		d.Reject("previous directory entry does not have the same fields")
	}
}
