package execute

import (
	"context"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/planner/execute/footprint"
)

// This file adds the ranges that a scan reads to the transaction's read set, and passes on the partitions' reports
// about earlier reads.

// finishBegin validates the transaction's reads once all partitions have sent their first chunk. Chunks that are
// recorded later belong to the same instant.
func (r *scanRows) finishBegin(ctx context.Context, parts []object.PartitionID) error {
	later, err := r.tx.findMoment(ctx, r.f, parts)
	r.behind = r.behind || later
	return err
}

// reportChanges passes the change report in a stream's first chunk to the transaction, which uses it to validate
// earlier reads.
func (r *scanRows) tell(s *stream, chunk *command.Chunk) {
	if r.tx != nil && !s.told {
		s.told = true
		r.tx.told(s.part, &chunk.Changes)
	}
}

// note adds a chunk's range to the read set. If the chunk carries a statement error, note returns it after
// validating that the chunk is consistent with all earlier reads.
func (r *scanRows) note(ctx context.Context, s *stream, chunk *command.Chunk) error {
	if err := r.noteChunk(ctx, s, chunk); err != nil || chunk.Err == nil {
		return err
	}
	if r.tx != nil && !r.draft {
		if err := r.tx.finishRead(ctx, r.f, nil); err != nil {
			return err
		}
	}
	return chunk.Err
}

func (r *scanRows) noteChunk(ctx context.Context, s *stream, chunk *command.Chunk) error {
	switch {
	case chunk.Conflict != nil:
		return r.tx.conflict(chunk.Conflict)
	case chunk.Refusal != nil && chunk.Refusal.Reason == command.Apart:
		return errApart
	case chunk.Refusal != nil: // the rejection concerns objects that are being validated
		if r.tx != nil {
			r.tx.learn(chunk.Refusal.Objects)
		}
		return restarts(errImpatient("it is waiting for an object"))
	case r.tx == nil || !s.read.View.Track:
		return nil
	}
	r.tell(s, chunk)
	if r.draft {
		if s.noted == nil && r.drafts != nil {
			*r.drafts = append(*r.drafts, draftRead{r.table, s})
		}
		s.noted = r.rangeOf(s, chunk)
		return nil
	}
	r.behind = r.behind || r.tx.print.Reads() != r.reads
	if s.noted == nil {
		s.noted = r.rangeOf(s, chunk)
		if !r.tx.noteRange(r.table, s.noted, chunk.Cursor.IsZero()) {
			return r.tx.conflict(&command.Conflict{Table: r.table.ID})
		}
	} else {
		r.tx.print.Extend(s.noted, readSpans(s.read.Spans, chunk.Upto, s.read.Reverse), chunk.Print)
	}
	if r.behind {
		if err := r.tx.finishRead(ctx, r.f, nil); err != nil {
			return err
		}
	}
	r.reads = r.tx.print.Reads()
	return r.tx.keep(ctx)
}

// rangeOf returns the range that a stream has read up to and including chunk.
func (r *scanRows) rangeOf(s *stream, chunk *command.Chunk) *footprint.Range {
	lookup := s.read.Lookup
	if len(chunk.Looked) > 0 {
		lookup = &command.Lookup{Index: lookup.Index, Spans: chunk.Looked, Exact: true}
	}
	return &footprint.Range{Partition: s.part, Range: command.Range{
		Table: r.table.ID, Spans: readSpans(s.read.Spans, chunk.Upto, s.read.Reverse), Program: s.read.Program,
		Context: s.read.Context, Print: chunk.Print, Home: s.read.Home, Lookup: lookup,
	}}
}

// addToReadSet adds the ranges that a provisional scan has read so far to the read set, and validates them. last is
// true if the transaction has read nothing else since the scan began.
func (r *scanRows) adopt(ctx context.Context, last bool) error {
	var parts []object.PartitionID
	for _, s := range r.streams {
		if last {
			parts = append(parts, s.part)
		}
		if s.noted != nil && !r.tx.noteRange(r.table, s.noted, true) {
			return r.tx.conflict(&command.Conflict{Table: r.table.ID})
		}
	}
	if err := r.tx.keep(ctx); err != nil {
		return err
	}
	return r.tx.finishRead(ctx, r.f, parts)
}

// readSpans returns the part of spans that a read has covered. upto is the first key that was not examined, or
// empty if the read is complete.
func readSpans(spans []command.Span, upto object.ID, reverse bool) []command.Span {
	if upto == "" {
		return spans
	}
	var out []command.Span
	for _, s := range spans {
		if reverse {
			s.Start = max(s.Start, upto+"\x00")
		} else {
			s.End = min(s.End, upto)
		}
		if s.Start < s.End {
			out = append(out, s)
		}
	}
	return out
}
