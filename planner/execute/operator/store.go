package operator

import (
	"context"
	"sort"

	"github.com/ssmr/ssmr/internal/datum"
	"github.com/ssmr/ssmr/internal/spill"
)

// store keeps rows in their order, of which each can be read at any time: the first ones in memory, and what
// does not fit into work_mem on disk.
type store struct {
	run    *Runtime
	memory *Memory
	count  int
	rows   [][]datum.Datum // the first ones
	room   arena

	disk   *spill.Run  // those behind; nil: none
	starts []pageStart // of its pages
	reader *spill.Reader
	pages  [storePages]storePage // some that were read last
	turn   int                   // the page that goes next
}

// storePage is some rows from disk.
type storePage struct {
	number int // one more than its place; 0: none
	rows   [][]datum.Datum
	bytes  int64 // that are held for them
}

// pageStart is the first row of a page, and where that begins on disk.
type pageStart struct {
	row int
	at  int64
}

const (
	storePages = 8 // a window function looks at a few places at a time
	// A page ends behind so many rows or bytes.
	pageRows  = 32
	pageBytes = 64 << 10
)

func (r *Runtime) store(memory *Memory) store { return store{run: r, memory: memory} }

// add keeps a copy of a row.
func (s *store) add(ctx context.Context, row []datum.Datum) error {
	if s.disk == nil {
		fits, err := s.memory.Fits(ctx, RowBytes(row))
		if err != nil {
			return err
		}
		if fits {
			s.rows = append(s.rows, s.room.clone(row))
			s.count++
			return nil
		}
		s.disk = s.run.newRun()
	}
	if n := len(s.starts); n == 0 || s.count-s.starts[n-1].row == pageRows || s.disk.Size()-s.starts[n-1].at >= pageBytes {
		s.starts = append(s.starts, pageStart{s.count, s.disk.Size()})
	} else {
		s.forget(n) // it grows
	}
	s.count++
	return s.run.write(s.disk, row)
}

func (s *store) forget(number int) {
	for i := range s.pages {
		if s.pages[i].number == number {
			s.pages[i].number = 0
		}
	}
}

// at returns a row, which stays as it is.
func (s *store) at(i int) ([]datum.Datum, error) {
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
	s.turn = (s.turn + 1) % min(storePages, s.run.fanIn()) // of large rows, fewer
	page := &s.pages[s.turn]
	if err := s.load(page, number); err != nil {
		return nil, err
	}
	return page.rows[i], nil
}

func (s *store) load(page *storePage, number int) error {
	if s.reader == nil {
		s.reader = s.disk.Reader()
	}
	start, end := s.starts[number-1], pageStart{s.count, s.disk.Size()}
	if number < len(s.starts) {
		end = s.starts[number]
	}
	page.number, page.rows = 0, nil // whoever has a row of the last one keeps it
	if err := s.memory.Need(s.run.Context(), end.at-start.at-page.bytes); err != nil {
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
func (s *store) clear() {
	if s.reader != nil {
		s.reader.Close()
	}
	if s.disk != nil {
		s.disk.Release()
	}
	*s = store{run: s.run, memory: s.memory}
	s.memory.Release()
}

// reuse is clear for a store that is filled again at once, as a rule with few rows.
func (s *store) reuse() {
	room, rows := s.room, s.rows
	s.clear()
	if clear(rows); cap(rows) <= pageRows {
		s.rows = rows[:0]
	}
	s.room = room
}

// storedRows gives out the rows of a store.
type storedRows struct {
	store
	next int
}

// Next implements Rows.
func (r *storedRows) Next(ctx context.Context) ([]datum.Datum, bool, error) {
	r.run.Env.Interrupt = ctx // the rows of a cursor outlive the statement that has gathered them
	if r.next == r.count {
		return nil, false, nil
	}
	row, err := r.at(r.next)
	r.next++
	return row, err == nil, err
}

// Close implements Rows.
func (r *storedRows) Close() { r.clear(); r.next = 0 }

// Gather reads a stream to its end, and keeps its rows.
func (r *Runtime) Gather(ctx context.Context, input Rows) (Rows, error) {
	defer input.Close()
	memory := r.Memory("The result")
	kept := &storedRows{store: r.store(&memory)}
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
