package operator

import (
	"context"
	"sort"

	"github.com/ssmr/ssmr/internal/resource/spill"
	"github.com/ssmr/ssmr/internal/sql/datum"
)

// rowStore stores rows in insertion order and allows random access, like PostgreSQL's tuplestore. Rows stay in
// memory up to work_mem, and later rows go to disk.
type rowStore struct {
	run       *Runtime
	memory    *Memory
	count     int
	rows      [][]datum.Datum // the leading rows, which fit into memory
	rowCopies rowArena

	disk       *spill.Run  // the remaining rows; nil if none spilled
	starts     []pageStart // start of each page on disk
	reader     *spill.Reader
	pages      [storePages]storePage // cache of recently read pages
	evictIndex int                   // round-robin position for replacing pages
}

// storePage is a cached page of rows from disk.
type storePage struct {
	number int // 1-based page number; 0 if the slot is empty
	rows   [][]datum.Datum
	bytes  int64 // memory reserved for rows
}

// pageStart is the index of a page's first row and its offset on disk.
type pageStart struct {
	row int
	at  int64
}

const (
	storePages = 8 // a window function reads only a few positions at a time
	// A page ends when it reaches either of these limits.
	pageRows  = 32
	pageBytes = 64 << 10
)

func (r *Runtime) newRowStore(memory *Memory) rowStore { return rowStore{run: r, memory: memory} }

// add appends a copy of row.
func (s *rowStore) add(ctx context.Context, row []datum.Datum) error {
	if s.disk == nil {
		fits, err := s.memory.TryReserve(ctx, RowBytes(row))
		if err != nil {
			return err
		}
		if fits {
			s.rows = append(s.rows, s.rowCopies.clone(row))
			s.count++
			return nil
		}
		s.disk = s.run.newRun()
	}
	if n := len(s.starts); n == 0 || s.count-s.starts[n-1].row == pageRows || s.disk.Size()-s.starts[n-1].at >= pageBytes {
		s.starts = append(s.starts, pageStart{s.count, s.disk.Size()})
	} else {
		s.invalidatePage(n) // the last page grows, so its cached copy is stale
	}
	s.count++
	return s.run.write(s.disk, row)
}

func (s *rowStore) invalidatePage(number int) {
	for i := range s.pages {
		if s.pages[i].number == number {
			s.pages[i].number = 0
		}
	}
}

// at returns row i. Later calls do not overwrite the returned row.
func (s *rowStore) at(i int) ([]datum.Datum, error) {
	if i < len(s.rows) {
		return s.rows[i], nil
	}
	number := sort.Search(len(s.starts), func(n int) bool { return s.starts[n].row > i })
	i -= s.starts[number-1].row
	for p := range s.pages {
		if s.pages[p].number == number {
			return s.pages[p].rows[i], nil
		}
	}
	s.evictIndex = (s.evictIndex + 1) % min(storePages, s.run.fanIn()) // cache fewer pages if rows are large
	page := &s.pages[s.evictIndex]
	if err := s.load(page, number); err != nil {
		return nil, err
	}
	return page.rows[i], nil
}

func (s *rowStore) load(page *storePage, number int) error {
	if s.reader == nil {
		s.reader = s.disk.Reader()
	}
	start, end := s.starts[number-1], pageStart{s.count, s.disk.Size()}
	if number < len(s.starts) {
		end = s.starts[number]
	}
	page.number, page.rows = 0, nil // callers may still hold rows of the evicted page
	if err := s.memory.Reserve(s.run.Context(), end.at-start.at-page.bytes); err != nil {
		return err
	}
	page.bytes = end.at - start.at
	s.reader.MoveTo(start.at)
	for range end.row - start.row {
		var row []datum.Datum
		if _, err := decodeNext(s.run.Context(), s.reader, &row); err != nil {
			return err
		}
		page.rows = append(page.rows, row)
	}
	page.number = number
	return nil
}

// clear drops all rows.
func (s *rowStore) clear() {
	if s.reader != nil {
		s.reader.Close()
	}
	if s.disk != nil {
		s.disk.Release()
	}
	*s = rowStore{run: s.run, memory: s.memory}
	s.memory.Release()
}

// reuse is like clear, but keeps small allocations. It is for a store that is refilled immediately, usually with
// few rows.
func (s *rowStore) reuse() {
	arena, rows := s.rowCopies, s.rows
	s.clear()
	if clear(rows); cap(rows) <= pageRows {
		s.rows = rows[:0]
	}
	s.rowCopies = arena
}

// storedRows is a stream over the rows of a rowStore.
type storedRows struct {
	rowStore
	next int
}

// Next implements Rows.
func (r *storedRows) Next(ctx context.Context) ([]datum.Datum, bool, error) {
	r.run.Env.Interrupt = ctx // a cursor's rows outlive the statement that stored them
	if r.next == r.count {
		return nil, false, nil
	}
	row, err := r.at(r.next)
	r.next++
	return row, err == nil, err
}

// Close implements Rows.
func (r *storedRows) Close() { r.clear(); r.next = 0 }

// Materialize reads input to its end, closes it, and returns a stream of the stored rows.
func (r *Runtime) Materialize(ctx context.Context, input Rows) (Rows, error) {
	defer input.Close()
	memory := r.Memory("The result")
	kept := &storedRows{rowStore: r.newRowStore(&memory)}
	for {
		row, ok, err := input.Next(ctx)
		if err == nil && !ok {
			return kept, nil
		}
		if err == nil {
			err = kept.add(ctx, row)
		}
		if err != nil {
			kept.Close()
			return nil, err
		}
	}
}

// Buffer is a stream of the rows that were added to it. Add all rows before reading the first one.
type Buffer struct {
	storedRows
	account Memory
}

// NewBuffer returns an empty buffer.
func (r *Runtime) NewBuffer() *Buffer {
	b := &Buffer{account: r.Memory("The result")}
	b.rowStore = r.newRowStore(&b.account)
	return b
}

// Add appends a copy of row.
func (b *Buffer) Add(ctx context.Context, row []datum.Datum) error { return b.add(ctx, row) }
