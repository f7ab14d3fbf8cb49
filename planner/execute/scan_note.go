package execute

import (
	"context"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/planner/execute/footprint"
)

// A scan tells its transaction which ranges it has read, and what partitions say of earlier reads.

// finishBegin is called when all partitions have begun to answer. Chunks that are not noted yet are of the scan's instant, too.
func (r *scanRows) finishBegin(ctx context.Context, parts []object.PartitionID) error {
	later, err := r.tx.findMoment(ctx, r.f, parts)
	r.behind = r.behind || later
	return err
}

// tell tells the transaction what a stream's first chunk says of what was read before.
func (r *scanRows) tell(s *stream, chunk *command.Chunk) {
	if r.tx != nil && !s.told {
		s.told = true
		r.tx.told(s.part, &chunk.Changes)
	}
}

// note tells the transaction what a chunk is of. A chunk that says why the statement fails
// is an error, once it is known that this is of one state with all that was read.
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
	case chunk.Refusal != nil: // of what is checked
		if r.tx != nil {
			r.tx.learn(chunk.Refusal.Objects)
		}
		return restarts(errImpatient("it waits for an object"))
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

// rangeOf is what a stream has read when it has come to a chunk.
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

// adopt tells the transaction what a draft has read so far. last says that it has read nothing else since the draft began.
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

// readSpans is the part of spans that a read has come through: up to a key that
// it has not looked at, or where that is empty all of them.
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
