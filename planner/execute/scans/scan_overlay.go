package scans

import (
	"context"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
)

// This file sends a transaction's own writes along with its range reads, and repeats a read if the overlay has left
// out a write that mattered (see rwset.RangeOverlay).

// matchChunkBytes is the chunk size for each object that a read with a partial overlay may list. Such a read must
// finish in its first chunk.
const matchChunkBytes = 64

// setView prepares a stream for a read in a transaction. parts lists the partitions of the scan, unless it reads only the home.
func (r *scanRows) setView(ctx context.Context, s *partitionStream, parts []object.PartitionID) (err error) {
	if r.overlay == nil {
		if r.overlay, err = r.tx.ReadWriteSet().OverlayFor(ctx, r.table, &s.read); err != nil {
			return err
		}
	}
	r.overlay.SetPartitions(parts)
	if s.read.View, err = r.tx.Reads.RangeView(ctx, s.part, s.read.Home); err == nil {
		err = r.overlay.Fill(ctx, &s.read.View, s.part, s.read.Home, 1)
	}
	s.read.ChunkBytes = max(s.read.ChunkBytes, matchChunkBytes*s.read.View.MaxMatches)
	return err
}

// checkOverlay takes the first chunk of a stream. It returns that chunk if the overlay was sufficient, and otherwise
// reads it again.
func (r *scanRows) checkOverlay(ctx context.Context, s *partitionStream, chunk *command.ReadChunk) (_ *command.ReadChunk, err error) {
	for attempt := 2; s.read.View.MaxMatches > 0 && err == nil; attempt++ {
		if chunk.Rejection != nil || chunk.Conflict != nil || r.overlay.Accepts(s.part, &chunk.Matches) {
			r.releaseSnapshot()
			break
		}
		if !s.cursor.IsZero() {
			r.svc.deps.Partitions.CloseCursor(s.part, s.cursor)
			s.cursor = command.Cursor{}
		}
		if err = r.overlay.Fill(ctx, &s.read.View, s.part, s.read.Home, attempt); err == nil {
			chunk, err = r.chunk(ctx, s)
		}
	}
	return chunk, err
}

// checkedChunk is like chunk, followed by checkOverlay. It must run on the transaction's goroutine.
func (r *scanRows) checkedChunk(ctx context.Context, s *partitionStream) (*command.ReadChunk, error) {
	chunk, err := r.chunk(ctx, s)
	if err != nil {
		return nil, err
	}
	return r.checkOverlay(ctx, s, chunk)
}
