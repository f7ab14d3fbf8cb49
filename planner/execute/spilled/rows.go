package spilled

import (
	"cmp"
	"context"
	"encoding/binary"
	"slices"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/resource/extsort"
	"github.com/ssmr/ssmr/internal/resource/spill"
	"github.com/ssmr/ssmr/planner/execute/rwset"
)

// Row is an object that is to be created.
type Row = rwset.CreatedObject

// Rows is a set of rows in temporary files. Like its spill.TempFile, it is not safe for concurrent use.
type Rows struct {
	space     *spill.TempFile
	runs      []*sortedRun // by descending level
	open      int          // number of runs, at the end of runs, that can be extended
	span      command.Span
	count     int64
	unordered bool        // see Ascending
	index     sparseIndex // empty until Find is called
	head      []byte      // buffer for encoding a row's location and id
}

// sortedRun is a sequence of rows in id order. Each row takes two records, first its location and id and then its
// data, so that a merge has to hold only ids in memory.
type sortedRun struct {
	*spill.Run
	last  object.ID
	level int // number of merges that its rows went through
}

// fanIn is how many runs of one level are merged into one of the next.
const fanIn = 32

// maxOpenRuns limits the runs that are extended at the same time, because each needs a write buffer.
const maxOpenRuns = 16

// New returns an empty set that stores its rows in space.
func New(space *spill.TempFile) *Rows { return &Rows{space: space} }

// Add writes rows to disk, and may reorder the slice. After an error, only Release may be called.
func (s *Rows) Add(ctx context.Context, rows []Row) error {
	if len(rows) == 0 {
		return nil
	}
	s.count += int64(len(rows))
	if s.unordered && s.canDistribute(rows) { // until then, Ascending depends on the sort to find duplicates
		return s.distribute(rows)
	}
	sortRows(rows)
	first, last := rows[0].ID, rows[len(rows)-1].ID
	s.unordered = s.unordered || first < s.span.End
	for i := range rows[1:] {
		s.unordered = s.unordered || rows[i].ID == rows[i+1].ID
	}
	s.span = CoveringSpan(s.span, command.Span{Start: first, End: last + "\x00"})
	if n := len(s.runs); n == 0 || first < s.runs[n-1].last {
		if err := s.nextRun(ctx); err != nil {
			return err
		}
	}
	return s.write(s.runs[len(s.runs)-1], rows)
}

// canDistribute reports whether distribute can write rows without exceeding maxOpenRuns, or fanIn runs of level 0.
func (s *Rows) canDistribute(rows []Row) bool {
	merged := slices.IndexFunc(s.runs, func(r *sortedRun) bool { return r.level == 0 })
	limit := min(maxOpenRuns, s.open+fanIn-(len(s.runs)-merged))
	lasts := make([]object.ID, 0, maxOpenRuns)
	for _, r := range s.runs[len(s.runs)-s.open:] {
		lasts = append(lasts, r.last)
	}
	for i := range rows {
		id, at := rows[i].ID, 0
		for at < len(lasts) && id < lasts[at] {
			at++
		}
		if at == limit {
			return false
		}
		lasts = lasts[:max(len(lasts), at+1)]
		lasts[at] = id
	}
	return true
}

// distribute appends each row to the first open run that stays sorted, or else to a new run, as in patience sorting.
// Input that interleaves n sorted sequences, such as a scan of n partitions, needs at most n new runs.
func (s *Rows) distribute(rows []Row) error {
	first := rows[0].ID
	for i := range rows {
		id, at := rows[i].ID, len(s.runs)-s.open
		for at < len(s.runs) && id < s.runs[at].last {
			at++
		}
		if at == len(s.runs) {
			s.openRun()
			first = min(first, id)
		}
		if err := s.write(s.runs[at], rows[i:i+1]); err != nil {
			return err
		}
	}
	for _, r := range s.runs[len(s.runs)-s.open:] {
		s.span = CoveringSpan(s.span, command.Span{Start: first, End: r.last + "\x00"})
	}
	return nil
}

func sortRows(rows []Row) {
	if !slices.IsSortedFunc(rows, func(a, b Row) int { return cmp.Compare(a.ID, b.ID) }) {
		extsort.Sort(rows, func(r *Row) object.ID { return r.ID })
	}
}

// nextRun finishes the open runs and starts a new one. It first merges the preceding runs if fanIn of them have the
// same level.
func (s *Rows) nextRun(ctx context.Context) error {
	for ; s.open > 0; s.open-- {
		if err := s.runs[len(s.runs)-s.open].Finish(); err != nil {
			return err
		}
	}
	for n := len(s.runs); n >= fanIn && s.runs[n-fanIn].level == s.runs[n-1].level; n = len(s.runs) {
		if err := s.mergeLast(ctx, fanIn); err != nil {
			return err
		}
	}
	s.openRun()
	return nil
}

func (s *Rows) openRun() {
	s.runs, s.open = append(s.runs, &sortedRun{Run: s.space.Run()}), s.open+1
}

// mergeLast replaces the last n runs with one finished run. They must include all open runs.
func (s *Rows) mergeLast(ctx context.Context, n int) error {
	keep, from := s.runs[:len(s.runs)-n], s.runs[len(s.runs)-n:]
	to := &sortedRun{Run: s.space.Run(), level: from[0].level + 1}
	if err := merge(ctx, from, func(rows []Row) error { return s.write(to, rows) }); err != nil {
		to.Release()
		return err
	}
	for _, r := range from {
		r.Release()
	}
	s.runs, s.open = append(keep, to), 0
	return to.Finish()
}

func (s *Rows) write(to *sortedRun, rows []Row) error {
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

// Span returns the smallest span that contains all rows. It is zero if there are no rows.
func (s *Rows) Span() command.Span { return s.span }

// CoveringSpan returns the smallest span that contains a and b. Either may be zero.
func CoveringSpan(a, b command.Span) command.Span {
	if a.End == "" || b.End == "" {
		return command.Span{Start: a.Start + b.Start, End: a.End + b.End}
	}
	return command.Span{Start: min(a.Start, b.Start), End: max(a.End, b.End)}
}

// Ascending reports whether all ids are distinct and every call of Add passed only ids greater than those of the
// earlier calls.
func (s *Rows) Ascending() bool { return !s.unordered }

// Count returns the number of rows.
func (s *Rows) Count() int64 { return s.count }

// Size returns the size of the rows on disk, in bytes.
func (s *Rows) Size() (bytes int64) {
	for _, r := range s.runs {
		bytes += r.Size()
	}
	return bytes
}

// Memory returns the approximate memory needed to hold and read the set, excluding the current batch.
func (s *Rows) Memory() int64 {
	return int64(len(s.runs)+max(s.open, 1))*spill.BufferBytes + s.index.bytes
}

// Release discards the rows and frees their disk space.
func (s *Rows) Release() {
	for _, r := range s.runs {
		r.Release()
	}
	*s = Rows{space: s.space}
}
