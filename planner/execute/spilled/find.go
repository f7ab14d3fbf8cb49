package spilled

import (
	"context"
	"sort"

	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/resource/spill"
)

// sparseIndex holds the positions of some rows of a run, in id order. It starts with the first row.
type sparseIndex struct {
	entries []indexEntry
	bytes   int64
}

type indexEntry struct {
	id     object.ID
	offset int64
}

const (
	// indexEntryBytes is the size of an indexEntry, excluding its id.
	indexEntryBytes = 24
	// A sparseIndex takes at most 1/minIndexRatio of its run's size, and at most about maxIndexBytes.
	minIndexRatio = 32
	maxIndexBytes = 1 << 20
)

// Find calls use for each row that has one of the given ids, which must be ascending and distinct. The row's data is
// valid until use returns.
//
// The first call merges and indexes all rows, which changes Memory. Add must not be called afterwards.
func (s *Rows) Find(ctx context.Context, ids []object.ID, use func(id object.ID, row []byte) error) error {
	if s.count == 0 {
		return nil
	}
	if s.index.entries == nil {
		if err := s.buildIndex(ctx); err != nil {
			return err
		}
	}
	reader := s.runs[0].Reader()
	defer reader.Close()
	for _, id := range ids {
		if ctx.Err() != nil {
			return context.Cause(ctx)
		}
		reader.MoveTo(max(reader.At(), s.index.offsetBefore(id)))
		if err := readThrough(reader, id, use); err != nil {
			return err
		}
	}
	return nil
}

// readThrough advances the reader to the first row after wanted, and calls use for the rows with that id.
func readThrough(reader *spill.Reader, wanted object.ID, use func(object.ID, []byte) error) error {
	for {
		offset := reader.At()
		_, id, ok, err := readHead(reader)
		if !ok || string(id) > string(wanted) {
			reader.MoveTo(offset)
			return err
		}
		found := string(id) == string(wanted)
		row, err := readData(reader)
		if err == nil && found {
			err = use(wanted, row)
		}
		if err != nil {
			return err
		}
	}
}

// offsetBefore returns the offset of a row that is not after the first row with the given id.
func (x *sparseIndex) offsetBefore(id object.ID) int64 {
	n := sort.Search(len(x.entries), func(i int) bool { return x.entries[i].id >= id })
	return x.entries[max(n-1, 0)].offset
}

// buildIndex merges all runs into one, and sets s.index.
func (s *Rows) buildIndex(ctx context.Context) error {
	if len(s.runs) > 1 {
		if err := s.mergeLast(ctx, len(s.runs)); err != nil {
			return err
		}
	}
	reader := s.runs[0].Reader()
	defer reader.Close()
	var x sparseIndex
	ratio := max(minIndexRatio, s.Size()/maxIndexBytes)
	for {
		offset := reader.At()
		_, id, ok, err := readHead(reader)
		if err != nil {
			return err
		}
		if !ok {
			s.index = x
			return nil
		}
		if offset >= x.bytes*ratio {
			if ctx.Err() != nil {
				return context.Cause(ctx)
			}
			x.entries, x.bytes = append(x.entries, indexEntry{object.ID(id), offset}), x.bytes+indexEntryBytes+int64(len(id))
		}
		if _, err := readData(reader); err != nil {
			return err
		}
	}
}
