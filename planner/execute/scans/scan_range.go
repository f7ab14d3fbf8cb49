package scans

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/resource/memory"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/planner/execute/operator"
	"github.com/ssmr/ssmr/planner/execute/projection"
	"github.com/ssmr/ssmr/planner/execute/routing"
	"github.com/ssmr/ssmr/planner/execute/rwset"
	"github.com/ssmr/ssmr/planner/execute/txn"
	"github.com/ssmr/ssmr/planner/execute/txn/snapshots"
	"github.com/ssmr/ssmr/planner/sysviews/counters"
)

// partitionStream is the part of a scan that reads one partition. At most one chunk is prefetched while another is
// being returned.
type partitionStream struct {
	part            object.PartitionID
	read            command.Read
	cursor          command.Cursor // cursor for the next chunk; owned by the fetching goroutine
	arrived         chan fetchResult
	inFlight        bool // a chunk is being fetched or is waiting in arrived
	chunk           *command.ReadChunk
	at              int
	chunks          int                 // number of chunks that were fetched on demand
	peeked          bool                // the merge holds the row before at
	size            int64               // memory size of chunk
	large           memory.Reservation  // memory of an oversized prefetched chunk; owned by the fetching goroutine
	changesReported bool                // the first chunk's change report was passed to the transaction
	readRange       *rwset.TrackedRange // the range read so far, for the transaction's read set
}

// scanRows reads key ranges from several partitions in parallel, all from one snapshot. The snapshot is released
// once the last partition has started. Rows are returned as chunks arrive, or merged in the given order.
type scanRows struct {
	svc     *Service
	run     *operator.Runtime
	stats   *routing.Stats
	tx      *txn.Transaction    // nil outside a transaction
	overlay *rwset.RangeOverlay // the writes of tx; set when the scan begins
	table   *catalog.Table
	width   int
	streams []*partitionStream
	order   []command.SortKey // merge order; nil to return rows as they arrive
	// mergeLimit, if positive, is the number of rows to merge. The others are returned as they arrive.
	mergeLimit int
	// provisional keeps the scan's reads out of the transaction's read set until addToReadSet is called.
	provisional      bool
	provisionalReads *[]provisionalRead // collects the provisional reads; may be nil
	inPlace          bool               // see DecodeInPlace
	// addsPartition appends a column with the source partition to each row.
	addsPartition bool
	only          []object.PartitionID // see partitionBatch
	// The home and useAllPartitions callbacks are set if the objects may share a home partition. The scan then
	// starts with a single stream, and calls home to find its partition. If that does not work, useAllPartitions
	// replaces the stream with one stream per partition.
	home             func(context.Context) (at object.PartitionID, nowhere bool)
	useAllPartitions func() error
	homeConfirmed    bool // the scan reads a snapshot that knows the table's partition; see snapshots.Snapshot.OwnerOf
	// short points to plan.Scan.RecentlyShort, a hint that the previous execution of this scan examined few objects.
	// It may be nil.
	short    *atomic.Bool
	scanned  atomic.Int64     // number of objects that partitions have examined
	examined counters.Counter // counts the same objects
	skipped  int64            // see command.ReadChunk.Skipped

	begun           bool
	fetchCtx        context.Context // context of background fetches, from the first row until Close
	cancel          context.CancelFunc
	wait            sync.WaitGroup
	slots           chan struct{}
	shared          chan fetchResult // receives the chunks of all streams if order is nil
	inFlight        int
	pinned          routing.Snapshot // nil for the latest state of a single partition, and for stale reads
	txnSnapshot     bool             // true if pinned is the transaction's snapshot
	unread          atomic.Int32     // number of streams that have not yet read from pinned
	reads           uint64           // the transaction's read counter after this scan's latest read
	needsValidation bool             // the transaction's other reads may not be valid at the scan's instant
	current         *partitionStream // the stream whose chunk is being returned
	row             []datum.Datum
	merged          operator.Rows       // merges the streams in order; nil until first used
	mergedRows      int                 // number of rows that merged has returned
	unfinished      []*partitionStream  // streams whose current chunks may have rows left after endMerge
	held            *memory.Reservation // the statement's memory
	size            int64               // bytes that this scan has charged to held

	windowState

	reservedChunk int             // bytes that are reserved for each stream; see limitChunks
	fetchers      *memory.Account // always empty; fetching goroutines open their own accounts from it
}

// scan returns a scan of key ranges in the given partitions.
func (sc *Scanner) scan(t *catalog.Table, read command.Read, width int, order []command.SortKey, parts []object.PartitionID) *scanRows {
	r := &scanRows{svc: sc.svc, run: &sc.Run, stats: sc.Stats, tx: sc.Tx, table: t, width: width, order: order, held: &sc.Held}
	for _, p := range parts {
		r.addStream(p, read)
	}
	return r
}

func (r *scanRows) addStream(p object.PartitionID, read command.Read) {
	read.Context.Reseed(uint64(p))
	r.streams = append(r.streams, &partitionStream{part: p, read: read})
}

// useSnapshot makes the scan read a snapshot of its statement or transaction. If s is nil, the scan takes its own.
func (r *scanRows) useSnapshot(s *snapshots.Snapshot) {
	if s != nil {
		r.pinned, r.txnSnapshot = s.ForTable(r.table), !s.PerStatement
		r.homeConfirmed = s.OwnerOf(r.table) != 0
		if r.txnSnapshot && !r.tx.RepeatableRead() {
			r.tx = nil // a READ ONLY transaction records no reads and has no writes
		}
	}
}

// begin pins the state to read and starts fetching from all partitions.
func (r *scanRows) begin(ctx context.Context) error {
	r.begun = true
	if len(r.streams) == 0 {
		return nil
	}
	if r.tx.Spilled(r.table) && !r.isWindow {
		if err := r.readSpilled(ctx); err != nil || r.windowRows != nil {
			return err
		}
	}
	defer r.record()
	if r.useAllPartitions != nil {
		if err := r.atHome(ctx); err != nil || len(r.streams) <= 1 {
			return err
		}
	}
	if r.only != nil {
		r.streams = slices.DeleteFunc(r.streams, func(s *partitionStream) bool { return !slices.Contains(r.only, s.part) })
		if len(r.streams) != len(r.only) {
			return fmt.Errorf("scans: the snapshot lacks one of the partitions %v", r.only)
		}
	}
	parts := make([]object.PartitionID, len(r.streams))
	for i, s := range r.streams {
		parts[i] = s.part
	}
	if len(parts) > 1 && r.streams[0].read.MaxStaleness == 0 && r.pinned == nil {
		var err error
		if r.pinned, err = r.svc.router.Snapshot(ctx, parts, r.tx.TablesToPin(r.table)...); err != nil {
			return err
		}
		r.unread.Store(int32(len(parts)))
	}
	if len(parts) > 1 { // reserve memory for prefetched chunks
		if err := r.hold(ctx, r.limitChunks()); err != nil {
			return err
		}
		r.fetchers = r.held.Account.OpenSibling()
	}
	r.prepareFetches(ctx)
	for _, s := range r.streams {
		if r.tx != nil {
			if err := r.setView(ctx, s, parts); err != nil {
				return err
			}
		}
	}
	if len(r.streams) == 1 { // a single stream is fetched on demand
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
	r.reads = r.tx.ReadWriteSet().Reads()
	if r.provisional {
		return nil
	}
	return r.finishBegin(ctx, parts)
}

// advance ensures that a stream has an unread row, fetching chunks as needed. It returns false at the end of the
// stream.
func (r *scanRows) advance(ctx context.Context, s *partitionStream) (bool, error) {
	for {
		if s.chunk != nil && s.at < len(s.chunk.Rows) {
			return true, nil
		}
		switch {
		case s.inFlight:
			if _, err := r.receive(ctx, s); err != nil {
				return false, err
			}
		case s.chunk != nil && s.cursor.IsZero():
			return false, nil
		case len(r.streams) > 1:
			r.fetch(s)
		case s.chunks == chunksOnDemand && !r.isWindow:
			if err := r.startPrefetching(ctx, s); err != nil {
				return false, err
			}
		default: // this is the scan's only stream
			s.chunks++
			chunk, err := r.checkedChunk(ctx, s)
			if err == nil {
				err = r.note(ctx, s, chunk)
			}
			if err == nil {
				err = r.setChunk(ctx, s, chunk)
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
	case r.windowRows != nil:
		return r.windowRows.Next(ctx)
	case len(r.streams) == 1:
		r.current = r.streams[0]
		if ok, err := r.advance(ctx, r.current); !ok {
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
		row, ok, err := r.merged.Next(ctx)
		if r.mergedRows++; !ok || r.mergeLimit == 0 || r.mergedRows <= r.mergeLimit {
			return row, ok, err
		}
		if err := r.endMerge(ctx); err != nil {
			return nil, false, err
		}
	}
	for r.current == nil || r.current.at >= len(r.current.chunk.Rows) {
		if len(r.unfinished) > 0 {
			r.current, r.unfinished = r.unfinished[0], r.unfinished[1:]
			continue
		}
		if r.inFlight == 0 {
			return nil, false, nil
		}
		var err error
		if r.current, err = r.receive(ctx, nil); err != nil {
			return nil, false, err
		}
	}
	return r.take(ctx)
}

// endMerge switches to returning rows as they arrive. It puts back the rows that the merge holds, including the one that
// it has just returned.
func (r *scanRows) endMerge(ctx context.Context) error {
	for _, s := range r.streams {
		if s.peeked {
			s.at--
		}
		if s.inFlight {
			select {
			case got := <-s.arrived:
				r.shared <- got // cannot block: each stream has only one chunk in flight
			case <-ctx.Done():
				return context.Cause(ctx)
			}
		}
		if s.arrived = r.shared; !s.inFlight && !s.cursor.IsZero() {
			r.fetch(s)
		}
	}
	r.order, r.merged, r.unfinished = nil, nil, r.streams
	return nil
}

// DecodeInPlace implements operator.InPlaceDecoder.
func (r *scanRows) DecodeInPlace() { r.inPlace = true }

// take decodes the next row of the current stream.
func (r *scanRows) take(ctx context.Context) ([]datum.Datum, bool, error) {
	var err error
	r.row, err = r.decode(ctx, r.current, r.row)
	return r.row, err == nil, err
}

// decode decodes the next row of a stream, reusing buf.
func (r *scanRows) decode(ctx context.Context, s *partitionStream, buf []datum.Datum) ([]datum.Datum, error) {
	row, err := projection.DecodeTrimmed(ctx, s.chunk.Rows[s.at], buf, r.width, s.read.Trim.Columns, r.inPlace)
	s.at++
	if r.addsPartition {
		row = append(row, datum.NewInt(int64(s.part)))
	}
	return row, err
}

// streamRows adapts one partitionStream as an input of an ordered merge.
type streamRows struct {
	scan   *scanRows
	stream *partitionStream
	row    []datum.Datum
}

// Next implements operator.Rows.
func (r *streamRows) Next(ctx context.Context) ([]datum.Datum, bool, error) {
	s := r.stream
	var err error
	if s.peeked, err = r.scan.advance(ctx, s); !s.peeked {
		return nil, false, err
	}
	r.row, err = r.scan.decode(ctx, s, r.row)
	return r.row, err == nil, err
}

// Close implements operator.Rows.
func (r *streamRows) Close() {}

// Close cancels the fetches, waits for them, and closes the open cursors.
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
			r.svc.deps.Partitions.CloseCursor(s.part, s.cursor)
		}
	}
	if r.windowRows != nil {
		r.windowRows.Close()
	}
	r.streams, r.inFlight, r.current, r.begun = nil, 0, nil, true
	_ = r.hold(context.Background(), -r.size) // releasing memory cannot fail
}
