package stored

import (
	"encoding/binary"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/hlc"
	"github.com/ssmr/ssmr/internal/lib/wire"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/storage"
)

// ChangeLog is the state of a partition's change log. The invariant is: while the partition is capturing, it has a record of
// every applied change whose timestamp is after Floor.
type ChangeLog struct {
	Generation uint64
	MaxBytes   int64 // 0 unless the partition is capturing
	Floor      hlc.Timestamp
	// End counts the bytes of all records that were ever written, and Start is the value that it had when the first remaining
	// record was written. Records are written nearly in key order, so the difference is about their size.
	Start, End int64
}

// Capturing reports whether the partition records its changes.
func (l *ChangeLog) Capturing() bool { return l.MaxBytes > 0 }

// Append encodes l.
func (l *ChangeLog) Append(dst []byte) []byte {
	dst = binary.AppendUvarint(binary.AppendVarint(binary.AppendUvarint(dst, l.Generation), l.MaxBytes), uint64(l.Floor))
	return binary.AppendVarint(binary.AppendVarint(dst, l.Start), l.End)
}

// ReadChangeLog returns the zero value if the partition has never captured changes.
func ReadChangeLog(r storage.Reader) (ChangeLog, error) {
	b, found, err := r.Get(nil, []byte{PrefixChangeLog})
	if err != nil || !found {
		return ChangeLog{}, err
	}
	in := wire.NewReader(b, storage.ErrCorrupt)
	l := ChangeLog{Generation: in.Uvarint(), MaxBytes: in.Varint(), Floor: hlc.Timestamp(in.Uvarint()), Start: in.Varint(), End: in.Varint()}
	if in.Done() != nil {
		return l, Corrupt("change log")
	}
	return l, nil
}

// AppendChangeKey appends the key of a record. With an empty id, it precedes all records with that timestamp.
func AppendChangeKey(dst []byte, at hlc.Timestamp, id object.ID) []byte {
	return append(binary.BigEndian.AppendUint64(append(dst, PrefixChanges), uint64(at)), id...)
}

// AppendChangeHeader appends the part of a record's value that precedes the new row. offset is ChangeLog.End.
func AppendChangeHeader(dst []byte, offset int64, old []byte) []byte {
	return wire.AppendBytes(binary.AppendVarint(dst, offset), old)
}

// DecodeChange decodes a record. The rows alias value.
func DecodeChange(key, value []byte) (c command.Change, offset int64, err error) {
	k, v := wire.NewReader(key, storage.ErrCorrupt), wire.NewReader(value, storage.ErrCorrupt)
	k.Byte()
	c.Timestamp, offset = hlc.Timestamp(k.Fixed64()), v.Varint()
	if old := v.Bytes(); len(old) > 0 {
		c.Old = old
	}
	if k.Err() != nil || v.Err() != nil {
		return c, 0, Corrupt("change record")
	}
	if c.ID = object.ID(k.Rest()); v.Len() > 0 {
		c.New = v.Rest()
	}
	return c, offset, nil
}
