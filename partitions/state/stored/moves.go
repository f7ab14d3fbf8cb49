package stored

import (
	"encoding/binary"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/storage"
	"github.com/ssmr/ssmr/partitions/state/objects"
)

// States of a move at its source, stored as the first byte of the move's value under PrefixMoves. In every state but
// MoveCleanedUp, the id of the destination partition follows that byte. The values are stored on disk, so only
// append new ones.
const (
	MoveDeparted byte = iota + 1 // the objects are in outgoing markers
	MoveCleanedUp
	MoveArrived   // like MoveDeparted, and known to have arrived
	MoveNoTransit // arrived in the same log entry, or only copied; outgoing markers hold no rows
)

// IsOutgoing reports whether a move in this state has its rows in outgoing markers.
func IsOutgoing(state byte) bool { return state == MoveDeparted || state == MoveArrived }

// The result of a Depart for one object, stored as the first byte of its outgoing marker. The values are stored on
// disk, so only append new ones.
const (
	outgoingStays byte = iota + 1
	outgoingGone
	outgoingDeferred
	outgoingRow    // the object left; its revision and row follow
	outgoingCopy   // a command.CopyState follows; also used for copied rows
	outgoingLocked // a command.CopyState follows
)

// DecodeMove decodes a value stored under PrefixMoves.
func DecodeMove(b []byte) (state byte, to object.PartitionID, err error) {
	if len(b) == 0 || b[0] < MoveDeparted || b[0] > MoveNoTransit {
		return 0, 0, Corrupt("move")
	}
	if len(b) == 1 {
		return b[0], 0, nil
	}
	v, n := binary.Uvarint(b[1:])
	if n != len(b)-1 || v > 1<<32-1 {
		return 0, 0, Corrupt("move")
	}
	return b[0], object.PartitionID(v), nil
}

// AppendDeparture encodes an outgoing marker.
func AppendDeparture(dst []byte, d *command.DepartedObject) []byte {
	return append(AppendDepartureHeader(dst, d), d.Row...)
}

// AppendDepartureHeader is like AppendDeparture but omits the row, which must follow.
func AppendDepartureHeader(dst []byte, d *command.DepartedObject) []byte {
	switch {
	case d.Locked:
		return append(dst, outgoingLocked, byte(d.Copy))
	case d.Copy != command.NotCopied:
		return append(dst, outgoingCopy, byte(d.Copy))
	case d.Gone && d.Row != nil:
		return binary.AppendUvarint(append(dst, outgoingRow), uint64(d.Revision))
	case d.Gone:
		return append(dst, outgoingGone)
	case d.Deferred:
		return append(dst, outgoingDeferred)
	}
	return append(dst, outgoingStays)
}

// DecodeDeparture decodes an outgoing marker. The row aliases b.
func DecodeDeparture(b []byte) (d command.DepartedObject, err error) {
	if len(b) == 0 || b[0] < outgoingStays || b[0] > outgoingLocked || b[0] >= outgoingCopy && (len(b) != 2 || b[1] > byte(command.Stalled)) {
		return d, Corrupt("outgoing marker")
	}
	if b[0] >= outgoingCopy {
		state := command.CopyState(b[1])
		return command.DepartedObject{Gone: state == command.Switched, Locked: b[0] == outgoingLocked, Copy: state}, nil
	}
	d.Gone, d.Deferred = b[0] == outgoingGone || b[0] == outgoingRow, b[0] == outgoingDeferred
	row := b[1:]
	if b[0] == outgoingRow {
		revision, n := binary.Uvarint(row)
		if n <= 0 {
			return d, Corrupt("outgoing marker")
		}
		d.Revision, d.Row = object.Revision(revision), row[n:]
	} else if len(row) > 0 {
		d.Row = row
	}
	return d, nil
}

// DecodeOutgoing returns the object in an outgoing marker. The result gone is true if an object has left with the
// move, and false if the marker holds no object. The record's Version is not set, because it equals the move's
// version. The row aliases b.
func DecodeOutgoing(b []byte) (r objects.Record, gone bool, err error) {
	d, err := DecodeDeparture(b)
	if err != nil || !d.Gone || d.Row == nil {
		return r, false, err
	}
	return objects.Record{Revision: d.Revision, Row: d.Row}, true, nil
}

// ReadOutgoing passes to the callback, in ascending order, the moves that have departed and are not cleaned up yet.
// The destination partition is 0 for a move that only releases ids and carries no rows.
func ReadOutgoing(r storage.Reader, each func(move object.LocationVersion, to object.PartitionID) error) error {
	return Scan(r, PrefixMoves, func(key, value []byte) error {
		state, to, err := DecodeMove(value)
		if err != nil || len(key) != 8 {
			return Corrupt("move")
		}
		if !IsOutgoing(state) {
			return nil
		}
		return each(object.LocationVersion(binary.BigEndian.Uint64(key)), to)
	})
}
