package operator

import (
	"context"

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

	disk   *spill.Run // those behind; nil: none
	starts []int64    // where every pageRows-th one of them begins
	reader *spill.Reader
	pages  [storePages]storePage // some that were read last
	turn   int                   // the page that goes next
}

// storePage is some rows from disk.
type storePage struct {
	number int // one more than its place; 0: none
	rows   [][]datum.Datum
}

const (
	storePages = 8 // a window function looks at a few places at a time
	pageRows   = 32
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
	if at := s.count - len(s.rows); at%pageRows == 0 {
		s.starts = append(s.starts, s.disk.Size())
	} else {
		s.forget(at/pageRows + 1) // it grows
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
	i -= len(s.rows)
	number := i/pageRows + 1
	for p := range s.pages {
		if s.pages[p].number == number {
			return s.pages[p].rows[i%pageRows], nil
		}
	}
	s.turn = (s.turn + 1) % storePages
	page := &s.pages[s.turn]
	if err := s.load(page, number); err != nil {
		return nil, err
	}
	return page.rows[i%pageRows], nil
}

func (s *store) load(page *storePage, number int) error {
	if s.reader == nil {
		s.reader = s.disk.Reader()
	}
	s.reader.MoveTo(s.starts[number-1])
	page.number, page.rows = 0, nil // whoever has a row of the last one keeps it
	for range min(pageRows, s.count-len(s.rows)-(number-1)*pageRows) {
		var row []datum.Datum
		if _, err := decodeNext(s.reader, &row); err != nil {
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
func (r *storedRows) Next(context.Context) ([]datum.Datum, bool, error) {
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
