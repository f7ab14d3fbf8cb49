package scans

import (
	"context"
	"slices"
	"sort"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/planner/execute/operator"
	"github.com/ssmr/ssmr/planner/execute/projection"
	"github.com/ssmr/ssmr/planner/execute/routing"
	"github.com/ssmr/ssmr/planner/execute/rwset"
	"github.com/ssmr/ssmr/planner/plans/plan"
)

// This file reads key ranges of a table for which the transaction has writes on disk. See "Large transactions" in ../DESIGN.md.

const (
	// firstWindowShare is the reciprocal of the share of a full window that a read with a limit loads first.
	firstWindowShare = 256
	// An index lookup loads only the spilled writes that can affect it, if those are at most 1/lookupShare of all. That number is
	// kept between minLookupRows and maxLookupRows.
	lookupShare                  = 4
	minLookupRows, maxLookupRows = 64, 1 << 16
)

// windowState is the part of a scanRows that only the reads of spilled tables use.
type windowState struct {
	isWindow     bool                  // the scan is part of another one, which has loaded the spilled writes
	windowRows   *operator.Buffer      // the rows of all windows; nil if the scan was not divided
	windowRanges []*rwset.TrackedRange // the ranges that the windows of a provisional scan have read
}

// windowedScan divides a scan into key ranges, each of which has a bounded number of spilled writes.
type windowedScan struct {
	scan   *scanRows
	read   command.Read    // its spans are those that remain
	toLoad command.SpanSet // covers the remaining spilled writes that can affect the read
	stored []object.ID     // the committed rows that match the lookup of read, if it has one
	bytes  int64           // size of the next window
	rows   int64           // number of result rows so far
}

// readSpilled loads the spilled writes that the scan needs. If they do not fit into one window, it also executes the whole scan,
// and sets r.windowRows.
func (r *scanRows) readSpilled(ctx context.Context) error {
	w := &windowedScan{scan: r, read: r.streams[0].read, bytes: r.windowBytes()}
	w.read.Spans = command.NewSpanSet(w.read.Spans)
	w.toLoad = slices.Clone(w.read.Spans)
	if w.read.Limit >= 0 {
		w.bytes /= firstWindowShare
	}
	err := w.findStoredMatches(ctx)
	if err == nil {
		err = w.load(ctx)
	}
	if err != nil || len(w.toLoad) == 0 {
		return err
	}
	return w.run(ctx)
}

func (r *scanRows) windowBytes() int64 { return r.svc.deps.Txns.BatchBytes() / 2 }

// load loads the spilled writes of the next window.
func (w *windowedScan) load(ctx context.Context) (err error) {
	r := w.scan
	if err := r.tx.Buffer.EvictIfLarge(ctx); err != nil {
		return err
	}
	if err := w.narrowToLookup(ctx); err != nil {
		return err
	}
	w.toLoad, err = r.tx.ReadWriteSet().LoadWindow(ctx, r.table.ID, w.toLoad, w.bytes, w.read.Reverse)
	w.bytes = min(4*w.bytes, r.windowBytes())
	return err
}

// run reads all windows, of which the first is loaded. It stores the rows, so that later writes cannot affect them.
func (w *windowedScan) run(ctx context.Context) error {
	r := w.scan
	p, _, err := command.DecodePushdownExprContext(ctx, w.read.PushdownExpr)
	if err != nil {
		return err
	}
	stopsEarly := w.read.Limit >= 0 && (p.KeyOrder || len(p.OrderBy) == 0) && !p.Distinct && len(p.Aggregates)+len(p.GroupBy) == 0
	if r.pinned == nil && r.tx.BelowSerializable() { // validation keeps the windows of a serializable transaction consistent
		s, err := r.svc.deps.Txns.Snapshots.ForStatement(ctx, r.tx.TablesToPin(r.table)...)
		if err != nil {
			return err
		}
		defer s.Release()
		if r.pinned = s; r.home == nil && slices.ContainsFunc(r.streams, func(p *partitionStream) bool { return !slices.Contains(s.Partitions, p.part) }) {
			return routing.ErrReplan // a slot split has just moved the table
		}
	}
	if err := r.leaveHome(); err != nil {
		return err
	}
	for r.windowRows = r.run.NewBuffer(); ; {
		if err := w.readWindow(ctx); err != nil || len(w.read.Spans) == 0 || stopsEarly && w.rows >= w.read.Limit {
			return err
		}
		if err := w.load(ctx); err != nil {
			return err
		}
	}
}

// readWindow reads the key ranges up to the first spilled write that is not loaded.
func (w *windowedScan) readWindow(ctx context.Context) error {
	w.read.Context.Reseed(0)
	r, read := w.scan, w.read
	switch last := len(w.toLoad) - 1; {
	case last < 0:
		w.read.Spans = nil
	case read.Reverse:
		w.read.Spans, read.Spans = splitSpans(read.Spans, w.toLoad[last].End)
	default:
		read.Spans, w.read.Spans = splitSpans(read.Spans, w.toLoad[0].Start)
	}
	if len(read.Spans) == 0 {
		return nil
	}
	part := r.derive(read, r.width)
	defer part.Close()
	part.tx, part.isWindow, part.order, part.addsPartition = r.tx, true, r.order, r.addsPartition
	part.provisional, part.provisionalReads = r.provisional, r.provisionalReads
	if part.mergeLimit = r.mergeLimit; r.provisional {
		defer r.keepRangesOf(part)
	}
	for ; ; w.rows++ {
		row, ok, err := part.Next(ctx)
		if !ok {
			return err
		}
		if err := r.windowRows.Add(ctx, row); err != nil {
			return err
		}
	}
}

// keepRangesOf keeps the ranges that a window of a provisional scan has read, for addToReadSet.
func (r *scanRows) keepRangesOf(window *scanRows) {
	streams := window.streams
	window.Close() // waits for the fetches
	for _, s := range streams {
		if s.chunk, s.read.View.Overlay = nil, nil; s.readRange != nil {
			r.windowRanges = append(r.windowRanges, s.readRange)
		}
	}
}

// splitSpans divides sorted spans at an id, which belongs to the second result.
func splitSpans(spans []command.Span, at object.ID) (below, rest []command.Span) {
	i := sort.Search(len(spans), func(i int) bool { return spans[i].End > at })
	if i == len(spans) || spans[i].Start >= at {
		return spans[:i:i], spans[i:]
	}
	below, rest = slices.Clone(spans[:i+1]), slices.Clone(spans[i:])
	below[i].End, rest[0].Start = at, at
	return below, rest
}

// leaveHome makes a scan that has not started read all partitions.
func (r *scanRows) leaveHome() (err error) {
	if r.useAllPartitions != nil {
		err, r.useAllPartitions = r.useAllPartitions(), nil
	}
	return err
}

// derive returns a scan of the same partitions and snapshot, outside the transaction. It must be called after leaveHome.
func (r *scanRows) derive(read command.Read, width int) *scanRows {
	d := &scanRows{svc: r.svc, run: r.run, stats: r.stats, table: r.table, width: width, held: r.held, pinned: r.pinned, txnSnapshot: r.txnSnapshot, examined: r.examined}
	for _, s := range r.streams {
		read.Home, read.Layout = false, s.read.Layout
		d.addStream(s.part, read)
	}
	return d
}

// lookupLimit returns the number of stored or spilled rows above which the read does not use its lookup.
func (w *windowedScan) lookupLimit() int64 {
	return min(max(w.scan.tx.ReadWriteSet().SpilledCount(w.scan.table.ID)/lookupShare, minLookupRows), maxLookupRows)
}

// dropLookup makes the remaining windows load all spilled writes. Each of them would otherwise search the whole index range.
func (w *windowedScan) dropLookup() {
	w.read.Lookup, w.toLoad = nil, slices.Clone(w.read.Spans)
	w.read.Unneeded.AfterInSpan = 0 // it referred to the spans of the lookup
}

// findStoredMatches sets w.stored, or drops the read's lookup.
func (w *windowedScan) findStoredMatches(ctx context.Context) (err error) {
	if w.read.Lookup == nil {
		return nil
	}
	ok := false
	if w.stored, ok, err = w.storedMatches(ctx, w.lookupLimit()); !ok {
		w.dropLookup()
	}
	return err
}

// narrowToLookup sets w.toLoad to the remaining objects whose stored or spilled rows may match the read's lookup, or drops the
// lookup. It must be called after every eviction, because that may have spilled further rows that match.
func (w *windowedScan) narrowToLookup(ctx context.Context) error {
	r := w.scan
	if w.read.Lookup == nil {
		return nil
	}
	written, ok, err := r.tx.ReadWriteSet().SpilledCandidates(ctx, r.table, w.read.Lookup, w.lookupLimit())
	if !ok {
		w.dropLookup()
		return err
	}
	var points []command.Span
	for _, id := range append(written, w.stored...) {
		if command.SpanSet(w.read.Spans).Has(id) {
			points = append(points, command.ObjectSpan(id))
		}
	}
	w.toLoad, w.bytes = command.NewSpanSet(points), r.windowBytes()
	return nil
}

// storedMatches returns the committed rows that pass the read's filter. Those that the transaction has written are locked, so
// they still match when the read runs. ok is false if there are more than limit, or if the filter fails on one.
func (w *windowedScan) storedMatches(ctx context.Context, limit int64) (ids []object.ID, ok bool, err error) {
	r, read := w.scan, w.read
	p, _, err := command.DecodePushdownExprContext(ctx, read.PushdownExpr)
	if err != nil {
		return nil, false, err
	}
	keys := projection.KeyAndColumns(r.table, nil)
	if keys.Filter, err = projection.WithoutVolatile(p.Filter); err == nil {
		err = r.leaveHome()
	}
	if err != nil {
		return nil, false, err
	}
	read.PushdownExpr, read.Limit, read.Trim, read.Reverse = command.EncodePushdownExpr(&keys), limit+1, command.ReadTrim{}, false
	read.Lookup = &command.IndexLookup{Index: read.Lookup.Index, Spans: read.Lookup.Spans, Terms: read.Lookup.Terms}
	stored := r.derive(read, len(keys.Project))
	defer stored.Close()
	for int64(len(ids)) <= limit {
		row, more, err := stored.Next(ctx)
		if !more { // the read itself reports an error that persists
			return ids, err == nil, context.Cause(ctx)
		}
		id, err := plan.KeyOf(r.table, row)
		if err != nil {
			return nil, false, err
		}
		ids = append(ids, id)
	}
	return nil, false, nil
}
