package stored

import (
	"encoding/binary"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/hlc"
	"github.com/ssmr/ssmr/internal/lib/wire"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/storage"
)

// ChangeLog is the state of a partition's change log.
type ChangeLog struct {
	Generation uint64
	MaxBytes   int64 // 0 unless the partition is capturing
	ByDatabase bool  // see command.RetainChanges
	// ChangeStream is the shared stream, for records without a known database. Its floor applies to all streams.
	ChangeStream
}

// ChangeStream describes records that are trimmed together. The invariant is: while the partition is capturing, the stream has a
// record of each of its applied changes whose timestamp is after Floor and after ChangeLog.Floor.
type ChangeStream struct {
	Database      object.OID // 0 for the shared stream
	Floor         hlc.Timestamp
	EntryTooLarge bool // see command.DatabaseChanges; not stored for the shared stream
	// End counts the bytes of all records that were ever written, and Start is the value that it had when the first remaining
	// record was written. Records are written nearly in key order, so the difference is about their size.
	Start, End int64
}

// Capturing reports whether the partition records its changes.
func (l *ChangeLog) Capturing() bool { return l.MaxBytes > 0 }

// Append encodes l.
func (l *ChangeLog) Append(dst []byte) []byte {
	dst = binary.AppendUvarint(binary.AppendVarint(binary.AppendUvarint(dst, l.Generation), l.MaxBytes), uint64(l.Floor))
	dst = binary.AppendVarint(binary.AppendVarint(dst, l.Start), l.End)
	if l.ByDatabase {
		dst = wire.AppendBool(dst, true)
	}
	return dst
}

// Bytes returns the approximate size of the stream's records.
func (s *ChangeStream) Bytes() int64 { return s.End - s.Start }

// AppendChangeStreamKey appends the key of the state of a database's stream.
func AppendChangeStreamKey(dst []byte, database object.OID) []byte {
	return binary.BigEndian.AppendUint32(append(dst, PrefixChangeLog), uint32(database))
}

// AppendChangeStream encodes the state of a database's stream.
func AppendChangeStream(dst []byte, s *ChangeStream) []byte {
	dst = wire.AppendBool(binary.AppendUvarint(dst, uint64(s.Floor)), s.EntryTooLarge)
	return binary.AppendVarint(binary.AppendVarint(dst, s.Start), s.End)
}

// ReadChangeStreams returns the stream of a database if it has one, or those of all databases if database is 0.
func ReadChangeStreams(r storage.Reader, database object.OID) (list []ChangeStream, err error) {
	lower, upper := AppendChangeStreamKey(nil, database), []byte{PrefixChangeLog + 1}
	if database != 0 {
		upper = KeyEnd(lower)
	}
	err = ScanRange(r, lower, upper, func(key, value []byte) error {
		in := wire.NewReader(value, storage.ErrCorrupt)
		s := ChangeStream{Floor: hlc.Timestamp(in.Uvarint()), EntryTooLarge: in.Bool(), Start: in.Varint(), End: in.Varint()}
		if in.Done() != nil || len(key) != len(lower) {
			return Corrupt("change stream")
		}
		s.Database = object.OID(binary.BigEndian.Uint32(key[1:]))
		list = append(list, s)
		return nil
	})
	return list, err
}

// ReadChangeLog returns the zero value if the partition has never captured changes.
func ReadChangeLog(r storage.Reader) (ChangeLog, error) {
	b, found, err := r.Get(nil, []byte{PrefixChangeLog})
	if err != nil || !found {
		return ChangeLog{}, err
	}
	in := wire.NewReader(b, storage.ErrCorrupt)
	l := ChangeLog{Generation: in.Uvarint(), MaxBytes: in.Varint()}
	l.ChangeStream = ChangeStream{Floor: hlc.Timestamp(in.Uvarint()), Start: in.Varint(), End: in.Varint()}
	l.ByDatabase = in.Len() > 0 && in.Bool()
	if in.Done() != nil {
		return l, Corrupt("change log")
	}
	return l, nil
}

// AppendPrefix appends the common prefix of the keys of the stream's records.
func (s *ChangeStream) AppendPrefix(dst []byte) []byte {
	if s.Database == 0 {
		return append(dst, PrefixChanges)
	}
	return binary.BigEndian.AppendUint32(append(dst, PrefixDatabaseChanges), uint32(s.Database))
}

// AppendKey appends the key of a record. With an empty id, it precedes all records with that timestamp.
func (s *ChangeStream) AppendKey(dst []byte, at hlc.Timestamp, id object.ID) []byte {
	return append(binary.BigEndian.AppendUint64(s.AppendPrefix(dst), uint64(at)), id...)
}

// AppendChangeHeader appends the part of a record's value that precedes the new row. offset is ChangeStream.End. It is
// stored as its complement, which is negative, if command.Change.Order follows.
func AppendChangeHeader(dst []byte, offset int64, order uint32, old []byte) []byte {
	if order == 0 {
		return wire.AppendBytes(binary.AppendVarint(dst, offset), old)
	}
	return wire.AppendBytes(binary.AppendUvarint(binary.AppendVarint(dst, ^offset), uint64(order)), old)
}

// DecodeChange decodes a record. The rows alias value.
func DecodeChange(key, value []byte) (c command.Change, offset int64, err error) {
	k, v := wire.NewReader(key, storage.ErrCorrupt), wire.NewReader(value, storage.ErrCorrupt)
	if k.Byte() == PrefixDatabaseChanges {
		k.Take(4)
	}
	c.Timestamp, offset = hlc.Timestamp(k.Fixed64()), v.Varint()
	if offset < 0 {
		offset = ^offset
		c.Order = v.Uvarint32()
	}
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
