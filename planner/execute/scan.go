package execute

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/datum"
	"github.com/ssmr/ssmr/internal/memory"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/planner/execute/footprint"
	"github.com/ssmr/ssmr/planner/execute/operator"
)

// fetched is a chunk of one stream.
type fetched struct {
	s     *stream
	chunk *command.Chunk
	err   error
}

// stream is one partition's share of a scan. At most one chunk is being fetched
// while another is given out.
type stream struct {
	part    object.PartitionID
	read    command.Read
	cursor  command.Cursor // of the next chunk; belongs to who fetches
	arrived chan fetched
	flying  bool // a chunk is being fetched, or waits in arrived
	chunk   *command.Chunk
	at      int
	size    int64            // of chunk
	large   memory.Hold      // by a large chunk that waits in arrived; belongs to who fetches
	told    bool             // the transaction was, by the first chunk
	noted   *footprint.Range // what the transaction knows of it
}

// scanRows reads key ranges from several partitions in parallel, all at one
// instant: from a snapshot, which is let go when the last partition has begun. Rows
// come as chunks arrive, or merged by order.
type scanRows struct {
	x       *Executor
	run     *operator.Runtime
	f       *facts
	tx      *Transaction // nil: none
	table   *catalog.Table
	width   int
	streams []*stream
	order   []command.Order // nil: as they come
	// draft says that the transaction is not told what was read until adopt is called.
	draft   bool
	drafts  *[]draftRead // where it is noted meanwhile; may be nil
	inPlace bool         // see DecodeInPlace
	// tellsPartition adds a column to each row: the partition that it comes from.
	tellsPartition bool
	// home, where all objects may have one, finds it for the only stream; everywhere makes the
	// streams of all partitions.
	home       func(context.Context) (at object.PartitionID, nowhere bool)
	everywhere func() error
	// short is the plan's hint; nil: none.
	short   *atomic.Bool
	scanned atomic.Int64 // objects that partitions have looked at

	begun  bool
	life   context.Context // of the fetches: from the first row to close
	cancel context.CancelFunc
	wait   sync.WaitGroup
	slots  chan struct{}
	shared chan fetched // where the order does not matter
	flying int
	pinned Snapshot     // nil: the newest state of the only partition, or stale ones
	kept   bool         // pinned is the transaction's
	unread atomic.Int32 // streams that have not read from it
	reads  uint64       // the transaction's, as far as they are of the scan or before it
	behind bool         // what the transaction has read is not known to have been so at the scan's instant
	now    *stream      // whose chunk is given out
	row    []datum.Datum
	merged operator.Rows // in order; nil: not begun
	held   *memory.Hold  // the execution's
	size   int64         // of what is held of it

	fetchers *memory.Account // holds nothing: who fetches opens one beside it
}

// scan makes the stream of a read of key ranges from the given partitions.
func (e *Execution) scan(t *catalog.Table, read command.Read, width int, order []command.Order, parts []object.PartitionID) *scanRows {
	r := &scanRows{x: e.x, run: &e.run, f: e.facts, tx: e.tx, table: t, width: width, order: order, held: &e.held}
	for _, p := range parts {
		s := &stream{part: p, read: read}
		s.read.Context.Reseed(uint64(p))
		r.streams = append(r.streams, s)
	}
	return r
}

// from has the scan read a snapshot that its statement, or its transaction, has taken; nil: one
// of its own.
func (r *scanRows) from(s *KeptSnapshot) {
	if s != nil {
		r.pinned, r.kept = s, !s.single
		if r.kept {
			r.tx = nil // it neither notes nor has written anything
		}
	}
}

// begin fixes the state that is read, and starts to fetch from all partitions.
func (r *scanRows) begin(ctx context.Context) error {
	r.begun = true
	if len(r.streams) == 0 {
		return nil
	}
	if r.everywhere != nil {
		if err := r.atHome(ctx); err != nil || len(r.streams) <= 1 {
			return err
		}
	}
	parts := make([]object.PartitionID, len(r.streams))
	for i, s := range r.streams {
		parts[i] = s.part
	}
	if len(parts) > 1 && r.streams[0].read.MaxStaleness == 0 && r.pinned == nil {
		var err error
		if r.pinned, err = r.x.snapshot(ctx, parts); err != nil {
			return err
		}
		r.unread.Store(int32(len(parts)))
	}
	if len(parts) > 1 { // chunks that are fetched ahead
		if err := r.hold(ctx, int64(len(parts)*r.x.cfg.ChunkBytes)); err != nil {
			return err
		}
		r.fetchers = r.held.Account.Beside()
	}
	r.life, r.cancel = context.WithCancel(context.WithoutCancel(ctx))
	r.slots = make(chan struct{}, r.x.cfg.Parallelism)
	r.shared = make(chan fetched, len(r.streams))
	for _, s := range r.streams {
		s.arrived = r.shared
		if r.order != nil {
			s.arrived = make(chan fetched, 1)
		}
		if r.tx != nil {
			var err error
			if s.read.View, err = r.tx.rangeView(ctx, s.part, r.table, s.read.Spans, false, false); err != nil {
				return err
			}
		}
	}
	if len(r.streams) == 1 { // fetched when it is wanted
		if r.tx == nil {
			return nil
		}
		if _, err := r.advance(ctx, r.streams[0]); err != nil {
			return err
		}
	} else {
		r.fetchAll(ctx)
		if err := r.gather(ctx); err != nil {
			return err
		}
	}
	if r.tx == nil {
		return nil
	}
	r.reads = r.tx.print.Reads()
	if r.draft {
		return nil
	}
	return r.finishBegin(ctx, parts)
}

// shortScan bounds the objects that are looked at in less time than other goroutines need to begin.
const shortScan = 512

// fetchAll gets the first chunk of all streams, in parallel unless that is done at once.
func (r *scanRows) fetchAll(ctx context.Context) {
	last := len(r.streams) - 1
	for _, s := range r.streams[:last] {
		if r.short != nil && r.short.Load() && r.scanned.Load() <= shortScan && r.x.deps.Partitions.Near(s.part) {
			r.fetchHere(ctx, s)
		} else {
			r.fetch(s)
		}
	}
	r.fetchHere(ctx, r.streams[last]) // all are waited for
}

// gather waits until all partitions have begun to answer. Before that no row is given
// out, so that the statement can be started again where one cannot answer: where its
// pinned state is gone, or older than the table's descriptor.
func (r *scanRows) gather(ctx context.Context) error {
	all := make([]fetched, 0, len(r.streams))
	for _, s := range r.streams {
		select {
		case got := <-s.arrived:
			all = append(all, got)
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
	for _, got := range all {
		switch {
		case got.err != nil:
			return got.err
		case got.chunk.Refusal != nil || got.chunk.Conflict != nil:
			return r.note(ctx, got.s, got.chunk)
		}
	}
	for _, got := range all {
		r.tell(got.s, got.chunk)
	}
	for _, got := range all { // an error counts only where nothing has changed
		if got.chunk.Err != nil {
			return r.note(ctx, got.s, got.chunk)
		}
	}
	for _, got := range all {
		got.s.arrived <- got // there is room: each stream has one chunk under way
	}
	if short := r.scanned.Load() <= shortScan; r.short != nil && r.short.Load() != short {
		r.short.Store(short)
	}
	return nil
}

// fetch gets a stream's next chunk in the background. The channel has room.
func (r *scanRows) fetch(s *stream) {
	r.wait.Add(1)
	s.flying = true
	r.flying++
	go func() {
		defer r.wait.Done()
		growStack()
		r.get(r.life, s)
	}()
}

// fetchHere is fetch by the caller's own goroutine.
func (r *scanRows) fetchHere(ctx context.Context, s *stream) {
	s.flying = true
	r.flying++
	r.get(ctx, s)
}

func (r *scanRows) get(ctx context.Context, s *stream) {
	select {
	case r.slots <- struct{}{}:
		defer func() { <-r.slots }()
	case <-ctx.Done():
		s.arrived <- fetched{s: s, err: context.Cause(ctx)}
		return
	}
	chunk, err := r.chunk(ctx, s)
	if err == nil {
		err = r.holdLarge(ctx, s, chunk)
	}
	s.arrived <- fetched{s, chunk, err}
}

// holdLarge takes the memory of a chunk that waits, where large rows make it more than the scan has taken for it.
func (r *scanRows) holdLarge(ctx context.Context, s *stream, chunk *command.Chunk) error {
	size := chunkBytes(chunk)
	if size <= max(2*int64(r.x.cfg.ChunkBytes), memory.SmallBytes) {
		return nil
	}
	s.large.Account = r.fetchers.Beside()
	return s.large.Add(ctx, size)
}

// release gives back what holdLarge has taken.
func (s *stream) release() {
	s.large.Release()
	s.large.Account.Close()
}

// chunk asks a partition for a stream's next chunk.
func (r *scanRows) chunk(ctx context.Context, s *stream) (chunk *command.Chunk, err error) {
	defer r.x.caught(&err)
	if s.cursor.IsZero() {
		chunk, err = r.x.read(ctx, r.pinned, s.part, r.table, &s.read, r.f)
		if r.pinned != nil && r.unread.Add(-1) == 0 {
			r.pinned.Close() // cursors stay
		}
	} else {
		if chunk, err = r.x.deps.Partitions.Next(ctx, s.part, s.cursor); err == nil {
			r.f.chunk(chunk)
		}
	}
	switch {
	case err != nil && r.kept:
		return nil, r.lostSnapshot(ctx, s.part, err)
	case errors.Is(err, errPinned):
		return nil, restarts(errImpatient("it has not had the table's descriptor"))
	case err != nil:
		return nil, lost(ctx, err)
	}
	s.cursor = chunk.Cursor
	r.scanned.Add(chunk.Scanned)
	return chunk, nil
}

// receive waits for a chunk of s, or of any stream where s is nil.
func (r *scanRows) receive(ctx context.Context, s *stream) (*stream, error) {
	from := r.shared
	if s != nil {
		from = s.arrived
	}
	select {
	case got := <-from:
		got.s.flying = false
		r.flying--
		got.s.release()
		if got.err != nil {
			return nil, got.err
		}
		if err := r.note(ctx, got.s, got.chunk); err != nil {
			return nil, err
		}
		if err := r.show(ctx, got.s, got.chunk); err != nil {
			return nil, err
		}
		if !got.s.cursor.IsZero() {
			r.fetch(got.s) // the next one while this one is given out
		}
		return got.s, nil
	case <-ctx.Done():
		return nil, context.Cause(ctx)
	}
}

// show has a stream's rows come from a chunk, in place of the last one.
func (r *scanRows) show(ctx context.Context, s *stream, chunk *command.Chunk) error {
	size := chunkBytes(chunk)
	err := r.hold(ctx, size-s.size)
	if err == nil {
		s.chunk, s.at, s.size = chunk, 0, size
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

// chunkBytes is what the rows of a chunk take.
func chunkBytes(c *command.Chunk) int64 { return rowsBytes(c.Rows) }

// rowsBytes is what encoded rows take, and the arrays of one of them when it is decoded.
func rowsBytes(rows [][]byte) int64 {
	n, elements := int64(0), 0
	for _, row := range rows {
		n, elements = n+int64(len(row))+24, max(elements, datum.TupleElements(row))
	}
	return n + int64(elements)*datum.SlotBytes
}

// advance gives a stream that has no chunk its next one; false at its end.
func (r *scanRows) advance(ctx context.Context, s *stream) (bool, error) {
	for {
		if s.chunk != nil && s.at < len(s.chunk.Rows) {
			return true, nil
		}
		switch {
		case s.flying:
			if _, err := r.receive(ctx, s); err != nil {
				return false, err
			}
		case s.chunk != nil && s.cursor.IsZero():
			return false, nil
		default: // the only stream
			chunk, err := r.chunk(ctx, s)
			if err == nil {
				err = r.note(ctx, s, chunk)
			}
			if err == nil {
				err = r.show(ctx, s, chunk)
			}
			if err != nil {
				return false, err
			}
		}
	}
}

func (r *scanRows) Next(ctx context.Context) ([]datum.Datum, bool, error) {
	if !r.begun {
		if err := r.begin(ctx); err != nil {
			return nil, false, err
		}
	}
	switch {
	case len(r.streams) == 0:
		return nil, false, nil
	case len(r.streams) == 1:
		r.now = r.streams[0]
		if ok, err := r.advance(ctx, r.now); !ok {
			return nil, false, err
		}
		return r.take(ctx)
	case r.order != nil:
		if r.merged == nil {
			inputs := make([]operator.Rows, len(r.streams))
			for i, s := range r.streams {
				inputs[i] = &streamRows{scan: r, stream: s}
			}
			r.merged = r.run.Merge(inputs, r.order)
		}
		return r.merged.Next(ctx)
	}
	for r.now == nil || r.now.at >= len(r.now.chunk.Rows) {
		if r.flying == 0 {
			return nil, false, nil
		}
		var err error
		if r.now, err = r.receive(ctx, nil); err != nil {
			return nil, false, err
		}
	}
	return r.take(ctx)
}

// DecodeInPlace implements operator.Encoded.
func (r *scanRows) DecodeInPlace() { r.inPlace = true }

// take decodes the next row of the stream whose turn it is.
func (r *scanRows) take(ctx context.Context) ([]datum.Datum, bool, error) {
	var err error
	r.row, err = r.decode(ctx, r.now, r.row)
	return r.row, err == nil, err
}

// decode decodes the next row of a stream into room.
func (r *scanRows) decode(ctx context.Context, s *stream, room []datum.Datum) ([]datum.Datum, error) {
	row, err := decodeRow(ctx, s.chunk.Rows[s.at], room, r.width, r.inPlace)
	s.at++
	if r.tellsPartition {
		row = append(row, datum.NewInt(int64(s.part)))
	}
	return row, err
}

// streamRows are the rows of one of the streams that are merged.
type streamRows struct {
	scan   *scanRows
	stream *stream
	row    []datum.Datum
}

// Next implements operator.Rows.
func (r *streamRows) Next(ctx context.Context) ([]datum.Datum, bool, error) {
	s := r.stream
	if ok, err := r.scan.advance(ctx, s); !ok {
		return nil, false, err
	}
	var err error
	r.row, err = r.scan.decode(ctx, s, r.row)
	return r.row, err == nil, err
}

// Close implements operator.Rows.
func (r *streamRows) Close() {}

// close ends the fetches, waits for them, and closes the cursors that are open.
func (r *scanRows) Close() {
	if r.cancel != nil {
		r.cancel()
		r.wait.Wait()
		r.cancel = nil
	}
	if r.pinned != nil {
		r.pinned.Close()
	}
	for _, s := range r.streams {
		s.release()
		if !s.cursor.IsZero() {
			r.x.deps.Partitions.CloseCursor(s.part, s.cursor)
		}
	}
	r.streams, r.flying, r.now, r.begun = nil, 0, nil, true
	_ = r.hold(context.Background(), -r.size) // what is given back is not refused
}
