package backups

import (
	"bufio"
	"context"
	"encoding/binary"
	"fmt"
	"io"
	"math"
	"slices"

	"github.com/ssmr/ssmr/internal/backup"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/resource/memory"
)

// A backup has one catalog file, which is an image in JSON. Its other files consist of records, and exist only if they
// have at least one. A record is a partition ID and a length, both uvarints, followed by that many bytes of payload.
const (
	catalogFile = "catalog"
	// placementsFile has a record for each catalog.ExplicitPlacement. The payload is a byte that is 1 for a pin and 0
	// otherwise, followed by the ID.
	placementsFile = "placements"
	// baseFile exists if the backup is the base of an archive. It is the catalogChange, in JSON, that creates the whole catalog.
	baseFile = "base"
)

// rowsFile names the file that has a record for each row of a table, or for each entry of one of its
// dml.CopiedIndexes. The payload is a datum.AppendTuple encoding.
func rowsFile(table object.OID) string { return fmt.Sprintf("table-%d", table) }

// contents is the value of backup.Manifest.Contents.
type contents struct {
	// Format is the format version of the cluster that was backed up. Its key never changes.
	Format int `json:"format"`
	// Base is set if the backup is the base of an archive. See backup.Manifest.Base.
	Base *backup.Base `json:"base,omitempty"`
}

// maxPayloadBytes limits the allocation that a damaged length can cause. It is larger than any row or catalog.
const maxPayloadBytes = 512 << 20

func errDamaged(r *backup.Reader, file, reason string, args ...any) error {
	return fmt.Errorf("file %q of backup %s is %w: %s", file+".zst", r.Manifest.ID, backup.ErrDamaged, fmt.Sprintf(reason, args...))
}

// recordWriter writes a file of records. It creates the file at the first record.
type recordWriter struct {
	backup *backup.Writer
	name   string
	file   *backup.FileWriter
	head   []byte
	count  int64
}

func (w *recordWriter) write(ctx context.Context, p object.PartitionID, payload []byte) (err error) {
	if w.file == nil {
		if w.file, err = w.backup.Create(ctx, w.name); err != nil {
			return err
		}
	}
	w.count++
	w.head = binary.AppendUvarint(binary.AppendUvarint(w.head[:0], uint64(p)), uint64(len(payload)))
	if _, err = w.file.Write(w.head); err == nil {
		_, err = w.file.Write(payload)
	}
	return err
}

func (w *recordWriter) close() error {
	if w.file == nil {
		return nil
	}
	return w.file.Close()
}

// useRecord receives a record. The payload is valid only during the call.
type useRecord func(p object.PartitionID, payload []byte) error

// fileSource is the recordSource of a backup.
type fileSource struct {
	reader  *backup.Reader
	img     *image
	account *memory.Account
}

func (s fileSource) rows(ctx context.Context, of object.OID, use useRecord) error {
	return readRecords(ctx, s.reader, rowsFile(of), s.img.Rows[of], s.account, use)
}

func (s fileSource) placements(ctx context.Context, use useRecord) error {
	return readRecords(ctx, s.reader, placementsFile, s.img.Placements, s.account, use)
}

func (s fileSource) errInvalid(file, reason string, args ...any) error {
	return errDamaged(s.reader, file, reason, args...)
}

func (s fileSource) reason() string { return "restored from backup " + s.reader.Manifest.ID }

// readRecords passes each record of a file to use, and fails unless there are exactly count.
func readRecords(ctx context.Context, r *backup.Reader, name string, count int64, account *memory.Account, use useRecord) error {
	if count == 0 {
		return nil
	}
	file, err := r.Open(ctx, name)
	if err != nil {
		return err
	}
	defer file.Close()
	held := memory.Reservation{Account: account}
	defer held.Release()
	in := bufio.NewReaderSize(file, 64<<10)
	var payload []byte
	for i := range count {
		p, err := binary.ReadUvarint(in)
		var size uint64
		if err == nil {
			size, err = binary.ReadUvarint(in)
		}
		if err == nil && (p == 0 || p > math.MaxUint32 || size > maxPayloadBytes) {
			return errDamaged(r, name, "record %d has an invalid header", i+1)
		}
		if err == nil && int(size) > cap(payload) {
			err = held.Set(ctx, 3*int64(size)) // the payload, its decoded values and their next encoding
		}
		if err == nil {
			payload = slices.Grow(payload[:0], int(size))[:size]
			_, err = io.ReadFull(in, payload)
		}
		if err == io.EOF || err == io.ErrUnexpectedEOF {
			return errDamaged(r, name, "it has %d records instead of %d", i, count)
		}
		if err == nil {
			err = use(object.PartitionID(p), payload)
		}
		if err != nil {
			return err
		}
	}
	switch _, err := in.ReadByte(); err {
	case io.EOF:
		return nil
	case nil:
		return errDamaged(r, name, "it has more than %d records", count)
	default:
		return err
	}
}
