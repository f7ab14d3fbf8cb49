package indexes

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"fmt"
	"slices"

	"github.com/ssmr/ssmr/internal/lib/wire"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/storage"
	"github.com/ssmr/ssmr/partitions/state/objects"
	"github.com/ssmr/ssmr/partitions/state/schema"
	"github.com/ssmr/ssmr/partitions/state/stored"
)

// A large row has a separately stored summary that holds its version, revision, size, local index entries and first
// bytes. That is all that is needed to delete or overwrite the row. The apply goroutine can therefore avoid reading
// the row, which takes 10 ms of CPU time for 8 MB.

const (
	// MinSummarizedRowBytes is the size from which a row gets a summary. It equals the store's block size; smaller
	// rows share blocks.
	MinSummarizedRowBytes = 8 << 10
	// summaryPrefixBytes is the number of leading row bytes in a summary. They usually cover all columns except the
	// large ones.
	summaryPrefixBytes = 512
)

// RowSummary is the decoded summary of a large row.
type RowSummary struct {
	Record  objects.Record
	entries map[object.OID][]byte // by index OID; encoded as in AppendEntries
}

// DecodeRowSummary decodes a row summary. The result aliases b.
func DecodeRowSummary(b []byte) (h RowSummary, err error) {
	if h.Record, err = objects.Decode(b); err != nil {
		return h, err
	}
	c := wire.NewReader(h.Record.Row, storage.ErrCorrupt)
	size, count := c.Uvarint(), c.Uvarint()
	h.entries = make(map[object.OID][]byte, min(count, uint64(c.Len())))
	for ; count > 0 && c.Err() == nil; count-- {
		id := object.OID(c.Uvarint())
		_, rest := cutEntry(c.Rest())
		h.entries[id] = c.Take(uint64(c.Len() - len(rest)))
	}
	if c.Err() != nil || uint64(c.Len()) > size {
		return h, stored.Corrupt("row summary")
	}
	h.Record.Row, h.Record.OmittedBytes = c.Rest(), int(size)-c.Len()
	return h, nil
}

// IndexEntries returns the row's entries for the indexes that t maintains. For an index that is still being built,
// the entry may be missing or stale. The backfill writes it when it reaches the row.
func (h *RowSummary) IndexEntries(t *schema.Table) (entries []byte) {
	if t == nil {
		return nil
	}
	for _, n := range t.Indexes {
		if one := h.entries[n.OID]; one != nil {
			entries = append(entries, one...)
		} else {
			entries = append(entries, 0)
		}
	}
	return entries
}

// EncodeRowSummary encodes the summary of a row. entries must cover all indexes that t maintains.
func EncodeRowSummary(t *schema.Table, r objects.Record, entries []byte) []byte {
	b := binary.AppendUvarint(objects.AppendRecordHeader(nil, r), uint64(len(r.Row)))
	b = binary.AppendUvarint(b, uint64(len(t.Indexes)))
	for _, n := range t.Indexes {
		_, rest := cutEntry(entries)
		b = append(binary.AppendUvarint(b, uint64(n.OID)), entries[:len(entries)-len(rest)]...)
		entries = rest
	}
	return append(b, r.Row[:summaryPrefixBytes]...)
}

// TablesWithRowSummaries returns the tables that may have row summaries.
func TablesWithRowSummaries(r storage.Reader) (map[object.TableID]bool, error) {
	headed := make(map[object.TableID]bool)
	it, err := r.NewIterator([]byte{stored.PrefixRowSummaries}, []byte{stored.PrefixRowSummaries + 1})
	if err != nil {
		return nil, err
	}
	for ok := it.First(); ok; {
		id := object.ID(slices.Clone(it.Key()[1:])).Table()
		headed[id] = true
		_, next := stored.TableRange(stored.PrefixRowSummaries, id)
		ok = it.SeekGE(next)
	}
	if err = it.Err(); err != nil {
		_ = it.Close()
		return nil, err
	}
	return headed, it.Close()
}

// CheckRowSummaries verifies that every summary matches its row and that every large row has a summary.
func CheckRowSummaries(s *schema.Schema, r storage.Reader) error {
	d := Writer{}
	wrong := func(id object.ID, what string) error {
		return fmt.Errorf("partition %d: row %x: %s", s.Partition, string(id), what)
	}
	if err := stored.Scan(r, stored.PrefixRowSummaries, func(key, value []byte) error {
		id := object.ID(key)
		h, err := DecodeRowSummary(value)
		if err != nil {
			return err
		}
		row, found, err := objects.Store{Reader: r}.Read(id)
		if err != nil || !found || row.Version != h.Record.Version || row.Revision != h.Record.Revision ||
			len(row.Row) != h.Record.RowBytes() || !bytes.HasPrefix(row.Row, h.Record.Row) {
			return cmp.Or(err, wrong(id, "summary does not match the row"))
		}
		t := s.Tables.Get(id.Table())
		if t == nil {
			return nil
		}
		has, should := h.IndexEntries(t), d.EntriesOf(t, row.Row)
		for _, n := range t.Indexes {
			var one, other indexEntry
			one, has = cutEntry(has)
			other, should = cutEntry(should)
			if !one.equal(other) && !slices.Contains(t.Unbuilt, n.OID) {
				return wrong(id, "summary has wrong index entries")
			}
		}
		return nil
	}); err != nil {
		return err
	}
	return stored.Scan(r, objects.Prefix, func(key, value []byte) error {
		if row, err := objects.Decode(value); err != nil || len(row.Row) < MinSummarizedRowBytes {
			return err
		}
		if _, found, err := r.Get(nil, stored.AppendObjectKey(nil, stored.PrefixRowSummaries, object.ID(key))); err != nil || !found {
			return cmp.Or(err, wrong(object.ID(key), "summary is missing"))
		}
		return nil
	})
}
