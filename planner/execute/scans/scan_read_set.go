package scans

import (
	"context"
	"slices"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/planner/execute/recording"
	"github.com/ssmr/ssmr/planner/execute/routing"
	"github.com/ssmr/ssmr/planner/execute/rwset"
)

// This file adds the ranges that a scan reads to the transaction's read set, and passes on the partitions' reports
// about earlier reads.

// finishBegin validates the transaction's reads once all partitions have sent their first chunk. Chunks that are
// recorded later belong to the same instant.
func (r *scanRows) finishBegin(ctx context.Context, parts []object.PartitionID) error {
	later, err := r.tx.Reads.Advance(ctx, r.stats, parts)
	r.needsValidation = r.needsValidation || later
	return err
}

// reportChanges passes the change report in a stream's first chunk to the transaction, which uses it to validate
// earlier reads.
func (r *scanRows) reportChanges(s *partitionStream, chunk *command.ReadChunk) {
	if r.tx != nil && !s.changesReported {
		s.changesReported = true
		r.tx.Reads.RecordChanges(s.part, &chunk.Changes)
	}
}

// note adds a chunk's range to the read set. If the chunk carries a statement error, note returns it after
// validating that the chunk is consistent with all earlier reads.
func (r *scanRows) note(ctx context.Context, s *partitionStream, chunk *command.ReadChunk) error {
	if err := r.noteChunk(ctx, s, chunk); err != nil || chunk.Err == nil {
		return err
	}
	if r.tx != nil && !r.provisional {
		if err := r.tx.Reads.FinishRead(ctx, r.stats, nil); err != nil {
			return err
		}
	}
	return chunk.Err
}

func (r *scanRows) noteChunk(ctx context.Context, s *partitionStream, chunk *command.ReadChunk) error {
	switch {
	case chunk.Conflict != nil:
		return r.tx.Buffer.FailWithConflict(chunk.Conflict)
	case chunk.Rejection != nil && chunk.Rejection.Reason == command.GroupsMoving:
		return errNotColocated
	case chunk.Rejection != nil: // the rejection concerns objects that are being validated
		if r.tx != nil {
			r.tx.ReadWriteSet().Learn(chunk.Rejection.Objects)
		}
		return routing.MarkRestartable(routing.ErrRetryBudgetExhausted("it is waiting for an object"))
	case r.tx == nil || !s.read.View.Track:
		return nil
	}
	r.reportChanges(s, chunk)
	if r.provisional {
		if s.readRange == nil && r.provisionalReads != nil {
			*r.provisionalReads = append(*r.provisionalReads, provisionalRead{r.table, s})
		}
		s.readRange = r.rangeOf(s, chunk)
		return nil
	}
	r.needsValidation = r.needsValidation || r.tx.ReadWriteSet().Reads() != r.reads
	if s.readRange == nil {
		s.readRange = r.rangeOf(s, chunk)
		if !r.tx.Reads.NoteRange(r.table, s.readRange, chunk.Cursor.IsZero()) {
			return r.tx.Buffer.FailWithConflict(&command.Conflict{Table: r.table.ID})
		}
	} else {
		r.tx.ReadWriteSet().Extend(s.readRange, SpansBefore(s.read.Spans, chunk.StoppedAt, s.read.Reverse), chunk.Fingerprint)
	}
	if r.needsValidation {
		if err := r.tx.Reads.FinishRead(ctx, r.stats, nil); err != nil {
			return err
		}
	}
	r.reads = r.tx.ReadWriteSet().Reads()
	return r.tx.Memory.Charge(ctx)
}

// rangeOf returns the range that a stream has read up to and including chunk.
func (r *scanRows) rangeOf(s *partitionStream, chunk *command.ReadChunk) *rwset.TrackedRange {
	lookup := s.read.Lookup
	if len(chunk.ScannedSpans) > 0 {
		lookup = &command.IndexLookup{Index: lookup.Index, Spans: chunk.ScannedSpans, Exact: true}
	}
	return &rwset.TrackedRange{Partition: s.part, ReadRange: command.ReadRange{
		Table: r.table.ID, Spans: SpansBefore(s.read.Spans, chunk.StoppedAt, s.read.Reverse), PushdownExpr: s.read.PushdownExpr,
		Context: s.read.Context, Fingerprint: chunk.Fingerprint, Home: s.read.Home, Lookup: lookup,
	}}
}

// addToReadSet adds the ranges that a provisional scan has read so far to the read set, and validates them. The
// argument last should be true if this scan is the transaction's most recent read. The scan's partitions are then
// not asked for their changes again.
func (r *scanRows) addToReadSet(ctx context.Context, last bool) error {
	var parts []object.PartitionID
	ranges := slices.Clip(r.windowRanges)
	for _, s := range r.streams {
		if last && r.windowRows == nil {
			parts = append(parts, s.part)
		}
		ranges = append(ranges, s.readRange)
	}
	for _, read := range ranges {
		if read != nil && !r.tx.Reads.NoteRange(r.table, read, true) {
			return r.tx.Buffer.FailWithConflict(&command.Conflict{Table: r.table.ID})
		}
	}
	if err := r.tx.Memory.Charge(ctx); err != nil {
		return err
	}
	return r.tx.Reads.FinishRead(ctx, r.stats, parts)
}

// SpansBefore returns the part of spans that a read has covered. upto is the first key that was not examined, or
// empty if the read is complete.
func SpansBefore(spans []command.Span, upto object.ID, reverse bool) []command.Span {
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

// record reports the key ranges that are being read.
func (r *scanRows) record() {
	st := r.stats.Recording()
	if st == nil || len(r.streams) == 0 || r.streams[0].part == 0 {
		return
	}
	parts := make([]object.PartitionID, len(r.streams))
	for i, s := range r.streams {
		parts[i] = s.part
	}
	read := &r.streams[0].read
	c := recording.Command{Table: r.table, PushdownExpr: read.PushdownExpr, Params: read.Context.Params, Unbound: !r.tx.ValidatesReads()}
	st.Begin(c).Search(read.Spans, read.Lookup, parts)
}
