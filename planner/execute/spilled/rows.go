package spilled

import (
	"cmp"
	"context"
	"encoding/binary"
	"slices"
	"strings"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/spill"
	"github.com/ssmr/ssmr/planner/execute/footprint"
)

// Row is an object that is to be created.
type Row = footprint.Created

// Rows are rows on disk. They belong to one goroutine, as their space does.
type Rows struct {
	space *spill.Space
	runs  []*run // by descending level
	span  command.Span
	count int64
	mixed bool   // see Ascending
	head  []byte // the last one that was written
}

// run is rows in the order of their ids. Each has two records, so that a merge holds ids only: the location with the id, and the row.
type run struct {
	*spill.Run
	last  object.ID
	level int // how often its rows were merged
}

// fanIn is how many runs of one level are merged into one of the next.
const fanIn = 32

// New makes rows of which there are none yet.
func New(space *spill.Space) *Rows { return &Rows{space: space} }

// Add sorts rows, and writes them. After an error there is only Release.
func (s *Rows) Add(ctx context.Context, rows []Row) error {
	if len(rows) == 0 {
		return nil
	}
	sortRows(rows)
	first, last := rows[0].ID, rows[len(rows)-1].ID
	s.mixed = s.mixed || first < s.span.End
	for i := range rows[1:] {
		s.mixed = s.mixed || rows[i].ID == rows[i+1].ID
	}
	s.span = Cover(s.span, command.Span{Start: first, End: last + "\x00"})
	s.count += int64(len(rows))
	if n := len(s.runs); n == 0 || first < s.runs[n-1].last {
		if err := s.nextRun(ctx); err != nil {
			return err
		}
	}
	return s.write(s.runs[len(s.runs)-1], rows)
}

// sortRows sorts by abbreviated keys, as PostgreSQL calls them: eight bytes behind those that all ids have in common.
func sortRows(rows []Row) {
	if slices.IsSortedFunc(rows, func(a, b Row) int { return cmp.Compare(a.ID, b.ID) }) {
		return
	}
	common := rows[0].ID
	for i := range rows {
		for !strings.HasPrefix(string(rows[i].ID), string(common)) {
			common = common[:len(common)-1]
		}
	}
	type key struct {
		abbreviated uint64
		row         int
	}
	keys := make([]key, len(rows))
	for i := range rows {
		var b [8]byte
		copy(b[:], rows[i].ID[len(common):])
		keys[i] = key{binary.BigEndian.Uint64(b[:]), i}
	}
	slices.SortFunc(keys, func(a, b key) int {
		if a.abbreviated != b.abbreviated {
			return cmp.Compare(a.abbreviated, b.abbreviated)
		}
		return cmp.Compare(rows[a.row].ID, rows[b.row].ID)
	})
	for i := range keys { // each cycle of the permutation
		at, first := i, rows[i]
		for keys[at].row != i {
			from := keys[at].row
			rows[at], keys[at].row, at = rows[from], at, from
		}
		rows[at], keys[at].row = first, at
	}
}

// nextRun begins a run, and merges those before it where they are many.
func (s *Rows) nextRun(ctx context.Context) error {
	for n := len(s.runs); n > 0; n = len(s.runs) {
		if err := s.runs[n-1].Finish(); err != nil {
			return err
		}
		if n < fanIn || s.runs[n-fanIn].level != s.runs[n-1].level {
			break
		}
		from, to := s.runs[n-fanIn:], &run{Run: s.space.Run(), level: s.runs[n-1].level + 1}
		if err := merge(ctx, from, func(rows []Row) error { return s.write(to, rows) }); err != nil {
			to.Release()
			return err
		}
		for _, r := range from {
			r.Release()
		}
		s.runs = append(s.runs[:n-fanIn], to)
	}
	s.runs = append(s.runs, &run{Run: s.space.Run()})
	return nil
}

func (s *Rows) write(to *run, rows []Row) error {
	for i := range rows {
		r := &rows[i]
		s.head = binary.AppendUvarint(binary.AppendUvarint(s.head[:0], uint64(r.At.Partition)), uint64(r.At.Version))
		s.head = append(s.head, r.ID...)
		if err := to.Append(s.head); err != nil {
			return err
		}
		if err := to.Append(r.Row); err != nil {
			return err
		}
	}
	to.last = rows[len(rows)-1].ID
	return nil
}

// Span is the least range that has all rows; zero where there are none.
func (s *Rows) Span() command.Span { return s.span }

// Cover is the least range that has two others, of which each may be zero.
func Cover(a, b command.Span) command.Span {
	if a.End == "" || b.End == "" {
		return command.Span{Start: a.Start + b.Start, End: a.End + b.End}
	}
	return command.Span{Start: min(a.Start, b.Start), End: max(a.End, b.End)}
}

// Ascending reports whether each Add has brought greater ids than those before, and none twice.
func (s *Rows) Ascending() bool { return !s.mixed }

// Count is how many rows there are.
func (s *Rows) Count() int64 { return s.count }

// Size is how many bytes they have on disk.
func (s *Rows) Size() (bytes int64) {
	for _, r := range s.runs {
		bytes += r.Size()
	}
	return bytes
}

// Memory is about what it takes to keep them, and to read them, beside a batch.
func (s *Rows) Memory() int64 { return int64(len(s.runs)+1) * spill.BufferBytes }

// Release gives the disk back to the space.
func (s *Rows) Release() {
	for _, r := range s.runs {
		r.Release()
	}
	*s = Rows{space: s.space}
}
