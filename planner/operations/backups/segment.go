package backups

import (
	"bufio"
	"context"
	"encoding/binary"
	"fmt"
	"io"
	"slices"

	"github.com/ssmr/ssmr/internal/backup"
	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/format"
	"github.com/ssmr/ssmr/internal/hlc"
	"github.com/ssmr/ssmr/internal/lib/wire"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/resource/memory"
)

// Both parts of a segment consist of records. A record has a kind of one byte, a timestamp of eight, a length of four, and that
// many bytes of payload. Numbers are big-endian.
const (
	// versionRecord begins each part. Its payload is contents in JSON.
	versionRecord = 'v'
	// rowRecord and deleteRecord are in backup.Rows. The payload is the partition as a uvarint, the object's ID with its length,
	// and the new row, if any, as datum.AppendRow encodes it.
	rowRecord    = 'r'
	deleteRecord = 'd'
	// sequencesRecord ends backup.Rows. Its payload is a list of changelog.SequenceVersion in JSON, for the whole segment.
	sequencesRecord = 's'
	// catalogRecord is in backup.Schema. Its payload is a catalogChange in JSON.
	catalogRecord = 'c'

	recordHeaderBytes = 13
)

// segmentRecord is a record of a segment. Its payload is valid until the next one is read.
type segmentRecord struct {
	kind      byte
	timestamp hlc.Timestamp
	payload   []byte
}

func appendRecordHeader(dst []byte, kind byte, at hlc.Timestamp, payloadBytes int) []byte {
	return binary.BigEndian.AppendUint32(binary.BigEndian.AppendUint64(append(dst, kind), uint64(at)), uint32(payloadBytes))
}

// appendChangeHead appends the payload of a deleteRecord, which is also the start of that of a rowRecord.
func appendChangeHead(dst []byte, p object.PartitionID, id object.ID) []byte {
	return wire.AppendBytes(binary.AppendUvarint(dst, uint64(p)), id)
}

// segmentReader reads the records of a series of segments.
type segmentReader struct {
	dest *backup.Destination
	// cluster must have the format version of the segments. If it is nil, only this program must support that version.
	cluster *catalog.Cluster
	account *memory.Account
	// done is called after each file with its stored size. It may be nil.
	done func(bytes int)
}

// read passes the records of one part to use, if their timestamps are in the interval. It omits those that an earlier segment
// had. Any sequencesRecord is passed too. Each file is read to its end, so that damage is never missed.
func (r *segmentReader) read(ctx context.Context, list []backup.Segment, p backup.Part, within backup.Interval, use func(*backup.Segment, segmentRecord) error) error {
	held := memory.Reservation{Account: r.account}
	defer held.Release()
	in := bufio.NewReaderSize(nil, 64<<10)
	var payload []byte
	return r.dest.ReadSegments(ctx, list, p, func(s *backup.Segment, file io.Reader) error {
		in.Reset(file)
		var header [recordHeaderBytes]byte
		for first := true; ; first = false {
			_, err := io.ReadFull(in, header[:])
			if err == io.EOF && !first {
				break
			}
			size := int(binary.BigEndian.Uint32(header[9:]))
			if err == nil && (size > maxPayloadBytes || first != (header[0] == versionRecord)) {
				return s.Damaged(p, "a record has an invalid header")
			}
			if err == nil && size > cap(payload) {
				err = held.Set(ctx, 3*int64(size))
			}
			if err == nil {
				payload = slices.Grow(payload[:0], size)[:size]
				_, err = io.ReadFull(in, payload)
			}
			switch record := (segmentRecord{header[0], hlc.Timestamp(binary.BigEndian.Uint64(header[1:])), payload}); {
			case err == io.EOF || err == io.ErrUnexpectedEOF:
				return s.Damaged(p, "a record is incomplete")
			case err != nil:
			case first:
				err = checkFormat("archive "+s.Archive, payload, r.cluster)
			case record.kind == sequencesRecord, record.timestamp > within.From && record.timestamp <= within.Until:
				err = use(s, record)
			}
			if err != nil {
				return err
			}
		}
		if within.From = max(within.From, s.Until); r.done != nil {
			r.done(int(s.Sizes[p]))
		}
		return nil
	})
}

// SchemaChange is an archived change of the catalog.
type SchemaChange struct {
	Timestamp hlc.Timestamp
	Summary   string
}

// SchemaChanges returns the last schema changes in the windows of an archive, oldest first. more means that there are over limit.
func SchemaChanges(ctx context.Context, dest *backup.Destination, a *backup.Archive, limit int) (list []SchemaChange, more bool, err error) {
	windows := a.Windows()
	if len(windows) == 0 {
		return nil, false, nil
	}
	unread := slices.DeleteFunc(slices.Clone(a.Segments), func(s backup.Segment) bool { return s.Sizes[backup.Schema] == 0 || s.Until <= windows[0].From })
	r, within := segmentReader{dest: dest}, backup.Interval{From: windows[0].From, Until: hlc.Max}
	for len(unread) > 0 && len(list) <= limit {
		var earlier []SchemaChange
		start := len(unread) - 1 - min(limit, len(unread)-1)
		err := r.read(ctx, unread[start:], backup.Schema, within, func(s *backup.Segment, record segmentRecord) error {
			c, err := decodeCatalogChange(record.payload)
			if err != nil {
				return s.Damaged(backup.Schema, "%.200v", err)
			}
			if c.Summary != "" {
				earlier = append(earlier, SchemaChange{record.timestamp, c.Summary})
			}
			return nil
		})
		if err != nil {
			return nil, false, err
		}
		list, within.Until, unread = append(earlier, list...), unread[start].From, unread[:start]
	}
	return list[max(len(list)-limit, 0):], len(list) > limit, nil
}

// decodeCatalogChange decodes the payload of a catalogRecord, or a baseFile.
func decodeCatalogChange(text []byte) (*catalogChange, error) {
	c := new(catalogChange)
	if err := format.Unmarshal(text, c); err != nil {
		return nil, err
	}
	for id, t := range c.Tables {
		if t != nil && (t.OID != id || !validTable(t)) {
			return nil, fmt.Errorf("the descriptor of table %q is invalid", t.Name)
		}
	}
	return c, nil
}
