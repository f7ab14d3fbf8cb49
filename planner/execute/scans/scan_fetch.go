package scans

import (
	"cmp"
	"context"
	"errors"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/lib/fanout"
	"github.com/ssmr/ssmr/internal/resource/memory"
	"github.com/ssmr/ssmr/planner/execute/projection"
	"github.com/ssmr/ssmr/planner/execute/routing"
)

// fetchResult is the result of fetching one chunk of a partitionStream.
type fetchResult struct {
	s     *partitionStream
	chunk *command.ReadChunk
	err   error
}

// prepareFetches creates the context and the channels of background fetches.
func (r *scanRows) prepareFetches(ctx context.Context) {
	r.fetchCtx, r.cancel = context.WithCancel(context.WithoutCancel(ctx))
	r.slots = make(chan struct{}, r.svc.cfg.Parallelism)
	r.shared = make(chan fetchResult, len(r.streams))
	for _, s := range r.streams {
		s.arrived = r.shared
		if r.order != nil {
			s.arrived = make(chan fetchResult, 1)
		}
	}
}

// shortScan is the number of objects that can be scanned in less time than it takes to start other goroutines.
const shortScan = 512

// fetchAll fetches the first chunk of every stream. It fetches in parallel and with one message per node, except for
// short scans of local partitions.
func (r *scanRows) fetchAll(ctx context.Context) {
	var round fanout.Round
	last := len(r.streams) - 1
	for _, s := range r.streams[:last] {
		if r.short != nil && r.short.Load() && r.scanned.Load() <= shortScan && r.svc.deps.Partitions.LeadsLocally(s.part) {
			r.fetchInline(ctx, s)
		} else {
			r.fetchWith(round.Join().Attach(r.fetchCtx), s)
		}
	}
	ctx = round.Join().Attach(ctx)
	round.Seal()
	r.fetchInline(ctx, r.streams[last]) // the caller would only wait otherwise
}

// gather waits for the first chunk of every partition. No row is returned before that, so the statement can be
// restarted if a partition's pinned state is gone or is older than the table's descriptor.
func (r *scanRows) gather(ctx context.Context) error {
	all := make([]fetchResult, 0, len(r.streams))
	for _, s := range r.streams {
		select {
		case got := <-s.arrived:
			all = append(all, got)
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
	for i := range all {
		got := &all[i]
		if got.err == nil && got.s.read.View.MaxMatches > 0 {
			got.s.release()
			if got.chunk, got.err = r.checkOverlay(ctx, got.s, got.chunk); got.err == nil {
				got.err = r.holdLarge(ctx, got.s, got.chunk)
			}
		}
		switch {
		case got.err != nil:
			return got.err
		case got.chunk.Rejection != nil || got.chunk.Conflict != nil:
			return r.note(ctx, got.s, got.chunk)
		}
	}
	for _, got := range all {
		r.reportChanges(got.s, got.chunk)
	}
	for _, got := range all { // an error counts only if earlier reads are still valid
		if got.chunk.Err != nil {
			return r.note(ctx, got.s, got.chunk)
		}
	}
	for _, got := range all {
		got.s.arrived <- got // cannot block: each stream has only one chunk in flight
	}
	if short := r.scanned.Load() <= shortScan; r.short != nil && r.short.Load() != short {
		r.short.Store(short)
	}
	return nil
}

// fetch fetches a stream's next chunk in the background. The stream's channel must have space for the result.
func (r *scanRows) fetch(s *partitionStream) { r.fetchWith(r.fetchCtx, s) }

func (r *scanRows) fetchWith(ctx context.Context, s *partitionStream) {
	r.wait.Add(1)
	s.inFlight = true
	r.inFlight++
	go func() {
		defer r.wait.Done()
		r.get(ctx, s)
	}()
}

// fetchInline is like fetch, but runs on the caller's goroutine.
func (r *scanRows) fetchInline(ctx context.Context, s *partitionStream) {
	s.inFlight = true
	r.inFlight++
	r.get(ctx, s)
}

func (r *scanRows) get(ctx context.Context, s *partitionStream) {
	if len(r.slots) == cap(r.slots) { // the streams that have the slots must not wait for this one
		fanout.From(ctx).Leave()
	}
	select {
	case r.slots <- struct{}{}:
		defer func() { <-r.slots }()
	case <-ctx.Done():
		s.arrived <- fetchResult{s: s, err: context.Cause(ctx)}
		return
	}
	chunk, err := r.chunk(ctx, s)
	if err == nil {
		err = r.holdLarge(ctx, s, chunk)
	}
	s.arrived <- fetchResult{s, chunk, err}
}

// fullChunkStreams is the number of streams from which a scan asks for smaller chunks instead of using more memory.
const fullChunkStreams = 32

// limitChunks chooses the size of the streams' chunks, and returns the memory for one chunk of each.
func (r *scanRows) limitChunks() int64 {
	r.reservedChunk = r.svc.cfg.ChunkBytes
	if len(r.streams) > fullChunkStreams {
		r.reservedChunk = max(1, r.reservedChunk*fullChunkStreams/len(r.streams))
		for _, s := range r.streams {
			s.read.ChunkBytes = r.reservedChunk
		}
	}
	return int64(len(r.streams) * r.reservedChunk)
}

// holdLarge charges the memory of a prefetched chunk if large rows make it exceed the scan's reservation.
func (r *scanRows) holdLarge(ctx context.Context, s *partitionStream, chunk *command.ReadChunk) error {
	size := chunkBytes(chunk)
	if size <= max(2*int64(cmp.Or(r.reservedChunk, r.svc.cfg.ChunkBytes)), memory.SmallBytes) {
		return nil
	}
	s.large.Account = r.fetchers.OpenSibling()
	return s.large.Add(ctx, size)
}

// release releases the memory that holdLarge charged.
func (s *partitionStream) release() {
	s.large.Release()
	s.large.Account.Close()
}

// chunk asks a partition for a stream's next chunk.
func (r *scanRows) chunk(ctx context.Context, s *partitionStream) (chunk *command.ReadChunk, err error) {
	defer r.svc.router.RecoverPanic(&err)
	if s.cursor.IsZero() {
		chunk, err = r.svc.router.Read(ctx, r.pinned, s.part, r.table, &s.read, r.stats)
		if s.read.View.MaxMatches == 0 { // otherwise checkOverlay may read again
			r.releaseSnapshot()
		}
	} else {
		if chunk, err = r.svc.deps.Partitions.Next(ctx, s.part, s.cursor); err == nil {
			r.stats.RecordChunk(chunk)
		}
	}
	switch {
	case err != nil && r.txnSnapshot:
		return nil, r.lostSnapshot(ctx, s.part, err)
	case errors.Is(err, routing.ErrSnapshotTooOld):
		return nil, routing.MarkRestartable(routing.ErrRetryBudgetExhausted("it has not received the table's descriptor"))
	case err != nil:
		return nil, routing.ReadError(ctx, err)
	}
	s.cursor = chunk.Cursor
	r.scanned.Add(chunk.Scanned)
	r.examined.Add(chunk.Scanned)
	return chunk, nil
}

// releaseSnapshot is called once for each stream, when it no longer needs r.pinned.
func (r *scanRows) releaseSnapshot() {
	if r.pinned != nil && r.unread.Add(-1) == 0 {
		r.pinned.Close() // open cursors remain valid
	}
}

// receive waits for a chunk of s, or of any stream if s is nil.
func (r *scanRows) receive(ctx context.Context, s *partitionStream) (*partitionStream, error) {
	from := r.shared
	if s != nil {
		from = s.arrived
	}
	select {
	case got := <-from:
		got.s.inFlight = false
		r.inFlight--
		got.s.release()
		if got.err != nil {
			return nil, got.err
		}
		if err := r.note(ctx, got.s, got.chunk); err != nil {
			return nil, err
		}
		suffices := r.mergeLimit > 0 && got.s.chunk == nil // a limited merge rarely needs more than the first chunks
		if err := r.setChunk(ctx, got.s, got.chunk); err != nil {
			return nil, err
		}
		if !got.s.cursor.IsZero() && !suffices {
			r.fetch(got.s) // prefetch the next chunk while this one is returned
		}
		return got.s, nil
	case <-ctx.Done():
		return nil, context.Cause(ctx)
	}
}

// setChunk replaces a stream's current chunk and adjusts the charged memory.
func (r *scanRows) setChunk(ctx context.Context, s *partitionStream, chunk *command.ReadChunk) error {
	size := chunkBytes(chunk)
	err := r.hold(ctx, size-s.size)
	if err == nil {
		s.chunk, s.at, s.size = chunk, 0, size
		r.skipped += chunk.Skipped
	}
	return err
}

func (r *scanRows) hold(ctx context.Context, bytes int64) error {
	err := r.held.Add(ctx, bytes)
	if err == nil {
		r.size += bytes
	}
	return err
}

// chunkBytes returns the memory size of a chunk's rows.
func chunkBytes(c *command.ReadChunk) int64 { return projection.Bytes(c.Rows) }

// chunksOnDemand is the number of chunks after which the only stream of a scan is prefetched too. The partition then works on a long
// scan while the statement processes its rows.
const chunksOnDemand = 3

// startPrefetching fetches the next chunk of the scan's only stream in the background.
func (r *scanRows) startPrefetching(ctx context.Context, s *partitionStream) error {
	if err := r.hold(ctx, r.limitChunks()); err != nil {
		return err
	}
	r.fetchers = r.held.Account.OpenSibling()
	if r.fetchCtx == nil {
		r.prepareFetches(ctx)
	}
	r.fetch(s)
	return nil
}
