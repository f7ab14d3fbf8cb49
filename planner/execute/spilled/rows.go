package spilled

import (
	"cmp"
	"context"
	"slices"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/resource/extsort"
	"github.com/ssmr/ssmr/internal/resource/spill"
)

// Rows is a set of rows in temporary files. Like its spill.TempFile, it is not safe for concurrent use.
type Rows struct {
	space     *spill.TempFile
	runs      []*sortedRun // by descending level, until Finish is called
	open      int          // number of runs, at the end of runs, that can be extended
	span      command.Span
	unordered bool   // see Ascending
	head      []byte // buffer for encoding the head of a row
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
	if s.unordered && s.canDistribute(rows) { // until then, Ascending depends on the sort to find duplicates
		return s.distribute(rows)
	}
	sortRows(rows)
	first, last := rows[0].ID, rows[len(rows)-1].ID
	s.unordered = s.unordered || first < s.span.End
	for i := range rows[1:] {
		s.unordered = s.unordered || rows[i].ID == rows[i+1].ID
	}
	s.span = coveringSpan(s.span, command.Span{Start: first, End: last + "\x00"})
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
		s.span = coveringSpan(s.span, command.Span{Start: first, End: r.last + "\x00"})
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
	if err := s.Finish(); err != nil {
		return err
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
	err := merge(ctx, from, false, func(rows []Row) error { return s.write(to, rows) })
	if err == nil {
		err = to.Finish()
	}
	if err != nil {
		to.Release()
		return err
	}
	for _, r := range from {
		r.release()
	}
	s.runs, s.open = append(keep, to), 0
	return nil
}

func (s *Rows) write(to *sortedRun, rows []Row) (err error) {
	for i := 0; i < len(rows) && err == nil; i++ {
		s.head, err = to.append(s.head, &rows[i])
	}
	return err
}

// Finish flushes and releases the write buffers. Add must not be called afterwards.
func (s *Rows) Finish() error {
	for ; s.open > 0; s.open-- {
		if err := s.runs[len(s.runs)-s.open].Finish(); err != nil {
			return err
		}
	}
	return nil
}

// Absorb moves the rows of another set to s. Both must be finished, and use the same file.
func (s *Rows) Absorb(other *Rows) {
	s.runs, s.span, s.unordered = append(s.runs, other.runs...), coveringSpan(s.span, other.span), true
	*other = Rows{space: other.space}
}

// MaxSeq returns an upper bound of Row.Seq.
func (s *Rows) MaxSeq() (seq uint64) {
	for _, r := range s.runs {
		seq = max(seq, r.maxSeq)
	}
	return seq
}

// RollBack removes the rows of a finished set whose Row.Seq is above seq. It reads and writes no file.
func (s *Rows) RollBack(seq uint64) {
	s.runs = slices.DeleteFunc(s.runs, func(r *sortedRun) bool {
		if r.maxSeq = min(r.maxSeq, seq); r.minSeq <= seq {
			return false
		}
		r.release()
		return true
	})
}

// Span returns a span that contains all rows. It is zero if there are no rows.
func (s *Rows) Span() command.Span { return s.span }

// coveringSpan returns the smallest span that contains a and b. Either may be zero.
func coveringSpan(a, b command.Span) command.Span {
	if a.End == "" || b.End == "" {
		return command.Span{Start: a.Start + b.Start, End: a.End + b.End}
	}
	return command.Span{Start: min(a.Start, b.Start), End: max(a.End, b.End)}
}

// Ascending reports whether all ids are distinct and every call of Add passed only ids greater than those of the
// earlier calls.
func (s *Rows) Ascending() bool { return !s.unordered }

// Count returns the number of rows. It may include some that were rolled back.
func (s *Rows) Count() (rows int64) {
	for _, r := range s.runs {
		rows += r.count
	}
	return rows
}

// Memory returns the approximate memory needed to hold and read the set, excluding the current batch.
func (s *Rows) Memory() int64 {
	bytes := int64(len(s.runs)+max(s.open, 1)) * spill.BufferBytes
	for _, r := range s.runs {
		bytes += r.index.bytes + 8*int64(len(r.filter))
	}
	return bytes
}

// Release discards the rows and frees their disk space.
func (s *Rows) Release() {
	for _, r := range s.runs {
		r.release()
	}
	*s = Rows{space: s.space}
}
