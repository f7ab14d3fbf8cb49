package codec

import (
	"encoding/binary"
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/lib/wire"
	"github.com/ssmr/ssmr/internal/object"
)

// AppendAssignments appends the ids and partitions of assignments, without their origins.
func AppendAssignments(dst []byte, items []catalog.LocationAssignment) []byte {
	dst = binary.AppendUvarint(dst, uint64(len(items)))
	for _, it := range items {
		dst = wire.AppendBytes(dst, it.ID)
		dst = binary.AppendUvarint(dst, uint64(it.Partition))
	}
	return dst
}

// Assignments reads the output of AppendAssignments.
func (d *Decoder) Assignments() []catalog.LocationAssignment {
	items := make([]catalog.LocationAssignment, 0, d.ItemCount())
	for range cap(items) {
		items = append(items, catalog.LocationAssignment{ID: d.ID(), Partition: object.PartitionID(d.Uvarint32())})
	}
	return items
}

// AppendOrigins encodes the origins of assignments, followed by the objects' previous ids if any object has one. It
// must be the last part of a message.
func AppendOrigins(dst []byte, items []catalog.LocationAssignment) []byte {
	var t stringDictEncoder
	for i := range items {
		dst = t.appendOrigin(dst, &items[i].Origin)
	}
	if slices.ContainsFunc(items, func(a catalog.LocationAssignment) bool { return a.PreviousID != "" }) {
		for i := range items {
			dst = wire.AppendBytes(dst, items[i].PreviousID)
		}
	}
	return dst
}

// Origins reads the output of AppendOrigins into items.
func (d *Decoder) Origins(items []catalog.LocationAssignment) {
	t := stringDictDecoder{Decoder: d}
	for i := range items {
		items[i].Origin = t.origin()
	}
	if d.Len() > 0 {
		for i := range items {
			items[i].PreviousID = d.ID()
		}
	}
}
