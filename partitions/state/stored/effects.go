package stored

import (
	"encoding/binary"
	"math"

	"github.com/ssmr/ssmr/internal/storage"
	"github.com/ssmr/ssmr/partitions/state/objects"
)

// Effect is the change that committing a transaction makes to one object. It is stored under PrefixStaged between
// the two phases of two-phase commit. It is fully computed at prepare time, because the locks keep everything that
// it depends on from changing.
type Effect struct {
	Present bool           // the object exists afterwards, with the value in Record
	Record  objects.Record // if Present is false, Version is the marker's version
	Unmark  bool           // the id's marker is deleted
	Vacant  bool           // the id gets a vacant marker
	Order   uint32         // see command.Change
}

// Creates reports whether the effect only writes a row: it changes no marker, and the row is smaller than
// storage.LargeValue. If the object is new, the caller can then copy the row directly to the batch.
func (e *Effect) Creates() bool {
	return e.Present && !e.Unmark && !e.Vacant && len(e.Record.Row) < storage.LargeValue
}

// Flags in the first byte of a staged effect. They are stored on disk, so only append new ones.
const (
	stagedPresent byte = 1 << iota
	stagedUnmark
	stagedVacant
	stagedOrdered // Order follows
)

// AppendEffectHeader appends the part of an encoded effect that precedes the row.
func AppendEffectHeader(dst []byte, e *Effect) []byte {
	var flags byte
	if e.Present {
		flags |= stagedPresent
	}
	if e.Unmark {
		flags |= stagedUnmark
	}
	if e.Vacant {
		flags |= stagedVacant
	}
	if e.Order != 0 {
		return objects.AppendRecordHeader(binary.AppendUvarint(append(dst, flags|stagedOrdered), uint64(e.Order)), e.Record)
	}
	return objects.AppendRecordHeader(append(dst, flags), e.Record)
}

// DecodeEffect decodes a staged effect. The row aliases b.
func DecodeEffect(b []byte) (e Effect, err error) {
	if len(b) == 0 || b[0] > stagedPresent|stagedUnmark|stagedVacant|stagedOrdered {
		return e, Corrupt("staged effect")
	}
	e.Present, e.Unmark, e.Vacant = b[0]&stagedPresent != 0, b[0]&stagedUnmark != 0, b[0]&stagedVacant != 0
	record := b[1:]
	if b[0]&stagedOrdered != 0 {
		order, n := binary.Uvarint(record)
		if n <= 0 || order == 0 || order > math.MaxUint32 {
			return e, Corrupt("staged effect")
		}
		e.Order, record = uint32(order), record[n:]
	}
	e.Record, err = objects.Decode(record)
	return e, err
}

// DecodeStaged returns the object that a staged effect produces. present is false if the effect deletes the object.
// The row aliases b.
func DecodeStaged(b []byte) (r objects.Record, present bool, err error) {
	e, err := DecodeEffect(b)
	return e.Record, e.Present && err == nil, err
}
