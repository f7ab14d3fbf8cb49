package statistics

import (
	"encoding/binary"
	"encoding/json"
	"errors"
	"hash/crc32"
	"os"
	"path/filepath"
	"strconv"

	"github.com/ssmr/ssmr/internal/format"
	"github.com/ssmr/ssmr/internal/object"
)

// statsDirectory is a directory with one file per table, named after the table's OID. Each file contains a Table as
// JSON, followed by a checksum. Files are not synced, and a file that a crash has damaged is ignored. An empty path
// disables saving.
type statsDirectory string

func (f statsDirectory) path(table object.OID) string {
	return filepath.Join(string(f), strconv.FormatUint(uint64(table), 10))
}

func (f statsDirectory) write(table object.OID, t *Table) error {
	if f == "" {
		return nil
	}
	b, err := json.Marshal(t.pack())
	if err := errors.Join(err, os.MkdirAll(string(f), 0o700)); err != nil {
		return err
	}
	return os.WriteFile(f.path(table), binary.BigEndian.AppendUint32(b, crc32.ChecksumIEEE(b)), 0o600)
}

func (f statsDirectory) remove(table object.OID) {
	if f != "" {
		_ = os.Remove(f.path(table)) // on failure, the next startup removes it
	}
}

// list returns the tables that have a file.
func (f statsDirectory) list() (tables []object.OID) {
	files, _ := os.ReadDir(string(f)) // the directory does not exist before the first sample
	for _, file := range files {
		if oid, err := strconv.ParseUint(file.Name(), 10, 32); err == nil {
			tables = append(tables, object.OID(oid))
		}
	}
	return tables
}

// read returns the statistics of a table, or nil if its file is missing or damaged.
func (f statsDirectory) read(table object.OID) *Table {
	t := new(Table)
	b, _ := os.ReadFile(f.path(table))
	end := len(b) - crc32.Size
	if end < 0 || crc32.ChecksumIEEE(b[:end]) != binary.BigEndian.Uint32(b[end:]) || format.Unmarshal(b[:end], t) != nil || t.unpack() != nil {
		return nil
	}
	return t
}
