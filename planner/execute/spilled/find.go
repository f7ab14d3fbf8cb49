package spilled

import (
	"bytes"
	"cmp"
	"context"
	"slices"

	"github.com/cespare/xxhash/v2"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/resource/extsort"
)

// Find appends the versions of an id to dst, newest first.
func (s *Rows) Find(dst []Row, id object.ID) ([]Row, error) {
	if !s.span.Has(id) {
		return dst, nil
	}
	return s.read(dst, command.ObjectSpan(id))
}

// ReadWindow returns the rows in the first part of the spans, or in the last part if reverse is set, and the remaining spans.
// That part ends once the rows take about the given memory. The versions of an id are adjacent, newest first. ReadWindow
// modifies the spans.
func (s *Rows) ReadWindow(ctx context.Context, spans command.SpanSet, bytes int64, reverse bool) (rows []Row, rest command.SpanSet, err error) {
	for left := bytes; len(spans) > 0 && left > 0; {
		if ctx.Err() != nil {
			return nil, nil, context.Cause(ctx)
		}
		span, others := &spans[0], spans[1:]
		if reverse {
			span, others = &spans[len(spans)-1], spans[:len(spans)-1]
		}
		part, before := s.clip(*span, bytes/diskRatio, reverse), len(rows)
		if rows, err = s.read(rows, part); err != nil {
			return nil, nil, err
		}
		for _, r := range rows[before:] {
			left -= rowOverhead + int64(len(r.ID)+len(r.Row))
		}
		switch {
		case part == *span:
			spans = others
		case reverse:
			span.End = part.Start
		default:
			span.Start = part.End
		}
	}
	return rows, spans, nil
}

const (
	// rowOverhead is the approximate memory of a Row, excluding its id and data.
	rowOverhead = 96
	// diskRatio is how many times larger a short row is in memory than on disk.
	diskRatio = 4
)

// isPoint reports whether a span has only one id.
func isPoint(s command.Span) bool {
	n := len(s.Start)
	return len(s.End) == n+1 && s.End[n] == 0 && s.End[:n] == s.Start
}

// clip is like sparseIndex.clip, for all runs together.
func (s *Rows) clip(span command.Span, bytes int64, reverse bool) command.Span {
	if !isPoint(span) {
		for _, r := range s.runs {
			span = r.index.clip(span, bytes/int64(len(s.runs)), reverse)
		}
	}
	return span
}

// read appends the rows in a span to dst, in the order of Compare.
func (s *Rows) read(dst []Row, span command.Span) (_ []Row, err error) {
	first, point, hash := len(dst), isPoint(span), xxhash.Sum64String(string(span.Start))
	for _, r := range s.runs {
		if !r.overlaps(span) || point && r.filter.excludes(hash) {
			continue
		}
		before := len(dst)
		if dst, err = r.read(dst, span); err != nil {
			return nil, err
		}
		if point && len(dst) == before {
			r.misses++
		}
	}
	slices.SortFunc(dst[first:], Compare)
	return dst, nil
}

// Compare orders rows by id, and the versions of an id from the newest to the oldest.
func Compare(a, b Row) int { return cmp.Or(cmp.Compare(a.ID, b.ID), cmp.Compare(b.Seq, a.Seq)) }

func (r *sortedRun) read(dst []Row, span command.Span) ([]Row, error) {
	if r.search == nil {
		r.search = r.newReader()
	}
	in, offset := r.search, r.index.offsetBefore(span.Start)
	if r.resume.id <= span.Start {
		offset = max(offset, r.resume.offset)
	}
	in.records.MoveTo(offset)
	for r.resume = (indexEntry{span.Start, offset}); ; {
		id, ok, err := in.Next()
		if !ok || string(id) >= string(span.End) {
			return dst, err
		}
		if string(id) < string(span.Start) {
			if err := in.skip(); err != nil {
				return dst, err
			}
			r.resume.offset = in.records.At()
			continue
		}
		if row, visible, err := in.row(); err != nil {
			return dst, err
		} else if visible {
			row.Row = bytes.Clone(row.Row)
			dst = append(dst, row)
		}
	}
}

// rowsPerMiss is the number of rows that can be added to a filter in the time that one search of a run takes.
const rowsPerMiss = 256

// Maintain keeps searches fast. It merges the smallest runs if there are many, and builds the filter of each run whose misses
// have cost as much as that does. The filters take at most filterBytes together. After an error the set is intact. Add must not
// be called afterwards.
func (s *Rows) Maintain(ctx context.Context, filterBytes int64) error {
	if len(s.runs) > fanIn {
		slices.SortFunc(s.runs, func(a, b *sortedRun) int { return cmp.Compare(b.Size(), a.Size()) })
		if err := s.mergeLast(ctx, len(s.runs)-fanIn/2); err != nil {
			return err
		}
	}
	words := filterBytes / 8
	for _, r := range s.runs {
		words -= int64(len(r.filter))
	}
	for _, r := range s.runs {
		if r.filter == nil && r.misses*rowsPerMiss > r.count && filterWords(r.count) <= words {
			if err := r.buildFilter(ctx); err != nil {
				return err
			}
			words -= int64(len(r.filter))
		}
	}
	return nil
}

func (r *sortedRun) buildFilter(ctx context.Context) error {
	in, filter := r.newReader(), make(bloomFilter, filterWords(r.count))
	defer in.records.Close()
	err := extsort.Merge(ctx, []*runReader{in}, func(*runReader) error {
		filter.add(xxhash.Sum64(in.id))
		return in.skip()
	})
	if err == nil {
		r.filter = filter
	}
	return err
}
