package reads

import (
	"cmp"
	"context"
	"slices"
	"sync"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/internal/storage"
	"github.com/ssmr/ssmr/partitions/state/compute"
	"github.com/ssmr/ssmr/partitions/state/conflicts"
	"github.com/ssmr/ssmr/partitions/state/objects"
	"github.com/ssmr/ssmr/partitions/state/schema"
	"github.com/ssmr/ssmr/partitions/state/stored"
	"github.com/ssmr/ssmr/partitions/state/writes"
)

// Query is a read in progress. It is not safe for concurrent use.
//
// Pin fixes the state to read, and is the only step that runs under the leader's lease. Next computes the result
// chunks, unaffected by later log entries. Close releases the state.
type Query struct {
	readView // set by Pin
	read     *command.Read
	t        *schema.Table
	home     bool // all objects of the spans are known to be here, without checking the snapshot

	started       bool
	done          bool
	prog          *compute.DecodedPushdownExpr
	exprHandle    *compute.ExprHandle // keeps prog alive
	workspace     *queryWorkspace
	evaluator     *compute.Evaluator // points into workspace
	*queryScope                      // points into workspace
	targets       []resolvedTarget   // targets not visited yet
	absent        []int              // indexes of missing targets, reported with the first chunk
	looked        []command.Span     // see ReadChunk.ScannedSpans
	spans         []command.Span
	scanned       int64
	reader        datum.RowReader // decodes the current object
	results       compute.ResultBuilder
	joins         *colocatedJoin // nil if the read has no joins
	*columnarScan                // nil if the column cache is not used

	discarded   int64 // objects that the index lookup has rejected or skipped, so that the scan does not count them
	unvisited   int64 // objects that the index lookup has found, less those that the scan has counted
	limitsSpans bool  // the scan applies command.UnneededRows.AfterInSpan
	rowsOfSpan  int64 // rows that the current span has returned
}

// queryWorkspace holds the buffers that a query or an evaluation needs. Workspaces are pooled.
type queryWorkspace struct {
	evaluator compute.Evaluator
	scope     queryScope
	scratch   scratchBuffer
	executor  writes.Executor
}

// queryScope holds the state that a query sees and the read set that it reports along with its rows.
type queryScope struct {
	visibleState stored.VisibleState
	overlay      writeOverlay
	matches      matchCollector
	revisions    []object.Revision
	used         []command.UsedColumns // column checksums, parallel to revisions
	upto         object.ID             // the key up to which the current chunk has scanned
	fingerprint  conflicts.Fingerprint
}

// resolvedTarget is an object that the read lists by id and that exists in this partition.
type resolvedTarget struct {
	id     object.ID
	record objects.Record
	loaded bool
}

// maxChunkBytes limits the chunk size that a read may request.
const maxChunkBytes = 16 << 20

// maxResolvedRowBytes applies to a read that lists objects by id. It limits the total size of the rows that are kept
// in memory after the initial lookup, until the query visits them.
const maxResolvedRowBytes = 1 << 20

var workspacePool = sync.Pool{New: func() any { return new(queryWorkspace) }}

// getWorkspace returns a pooled workspace that charges the partition's memory budget. Return it with put.
func (m *Partition) getWorkspace() *queryWorkspace {
	d := workspacePool.Get().(*queryWorkspace)
	d.evaluator.Open(m.Config.Memory, m.Config.TimeSlices)
	return d
}

func (d *queryWorkspace) put() {
	d.evaluator.Close()
	workspacePool.Put(d)
}

// Begin creates a query on the latest state; call Pin next.
func (m *Partition) Begin(r *command.Read) *Query {
	q := queryPool.Get().(*Query)
	q.m, q.read = m, r
	return q
}

var queryPool = sync.Pool{New: func() any { return new(Query) }}

// Free closes q and recycles it. Do not use q afterwards. Chunks that it has returned remain valid.
func (q *Query) Free() {
	q.Close()
	*q = Query{}
	queryPool.Put(q)
}

// Pin fixes the current state for the query. It may be called again before the first Next. It does nothing for a
// query on a PinnedState.
func (q *Query) Pin() error {
	if q.pinned != nil {
		return nil
	}
	return q.pinLatest(countPointLookups(q.read.Targets, q.read.Spans, q.read.View.Checks))
}

func (q *Query) pinLatest(points int) error {
	q.unpin()
	q.rejection = nil
	space := q.m.ReadSpace.Load()
	if space == nil {
		return storage.ErrClosed
	}
	q.schema = q.m.PublishedSchema.Load()
	if q.t, q.rejection = q.schema.TableAtVersion(q.read.Table, q.read.Schema, catalog.ReadAccess); q.rejection != nil {
		return nil
	}
	v := &q.read.View
	q.latest.begin(q.m)
	if q.read.MaxStaleness > 0 {
		q.latest.stale = true
	} else if q.latest.hasIntents(q.read.Targets, q.read.Spans) || q.latest.partHasIntents(v.Checks) || q.joinHasIntents() {
		q.rejection = &command.Rejection{Reason: command.NotArrived}
		if q.read.Home && len(q.read.Spans) > 0 && v.Checks == nil {
			q.rejection.Reason = command.WrongPartition
		}
		return nil
	}
	before := q.placementGroupVersion(space)
	if err := q.pinState(space, points); err != nil {
		return err
	}
	q.home = before != 0 && before == q.placementGroupVersion(space) // a placement group that left and returned would have a new version
	q.t, q.rejection = q.schema.TableAtVersion(q.read.Table, q.read.Schema, catalog.ReadAccess)
	return nil
}

// placementGroupVersion returns the current location version of the single placement group that the query reads. It
// returns 0 if this partition does not own the placement group, or if ownership cannot be determined. It reads the
// marker through the cache, which is much faster than finding it in a snapshot.
func (q *Query) placementGroupVersion(space *storage.Space) object.LocationVersion {
	if d := q.t.Desc; !q.read.Home || len(q.read.Spans) != 1 || !d.Grouped() || d.Placement.Static || q.read.Spans[0].Start.Table() != d.ID {
		return 0
	}
	group := q.t.Desc.DirectoryID(q.read.Spans[0].Start)
	if group.Table() != q.t.Desc.Placement.Group.ID { // the span is not within one placement group
		return 0
	}
	state := stored.Lookup{Store: objects.Store{Reader: space, Cache: &q.m.Cache}}
	if m, found, _ := state.PlacementGroupMarker(group); found && m.Kind == stored.Vacant {
		return m.Version
	}
	return 0
}

// Close releases the pinned state. It may be called more than once.
func (q *Query) Close() {
	q.unpin()
	q.done = true
	if q.workspace != nil {
		q.workspace.evaluator.Release()
		q.workspace.scope = queryScope{fingerprint: conflicts.Fingerprint{Buf: q.workspace.scope.fingerprint.Buf}}
		q.workspace.put()
		q.workspace, q.evaluator, q.queryScope = nil, nil, nil
	}
	if q.joins != nil {
		q.joins.close()
	}
	q.exprHandle.Return()
	q.results, q.joins, q.targets, q.columnarScan, q.exprHandle = compute.ResultBuilder{}, nil, nil, nil, nil
}

// MemoryBytes estimates the memory that the query retains until its next chunk: unsent rows, aggregation and sort
// state, and the request if it came from another node. The scan position takes almost no memory.
func (q *Query) MemoryBytes() int64 {
	return q.results.MemoryBytes() + q.read.ReceivedBytes
}

// Done reports whether the last chunk has been returned.
func (q *Query) Done() bool { return q.done }

// Next computes the next chunk. A rejection or a statement error is reported in the chunk, which is then the last
// one. On the latest state, a rejection with command.NotArrived means that an object is still moving here or has a
// staged change. The caller should then retry the read after Events.Arrived. The returned error is ctx's error or a
// storage error.
func (q *Query) Next(ctx context.Context) (*command.ReadChunk, error) {
	if q.done {
		return &command.ReadChunk{}, nil
	}
	chunk := new(command.ReadChunk)
	err := q.next(ctx, chunk)
	if q.evaluator != nil {
		q.evaluator.Suspend()
	}
	if q.snap != nil && q.pinned == nil && !q.done { // the client may not ask for the next chunk soon
		q.snap.ReleaseIdleIterator()
	}
	if err == nil {
		return q.withMatches(chunk), nil
	}
	q.done = true
	e := pgerror.As(err)
	if e == nil {
		return nil, err
	}
	failed := &command.ReadChunk{Err: e, Revisions: chunk.Revisions, Changes: chunk.Changes, Scanned: q.scanned + q.discarded}
	if q.read.View.Track && q.queryScope != nil {
		q.reportReadSet(failed)
	}
	return q.withMatches(failed), nil
}

// withMatches answers command.StateView.MaxMatches. If it cannot, it ends the query and returns an empty chunk.
func (q *Query) withMatches(chunk *command.ReadChunk) *command.ReadChunk {
	if q.read.View.MaxMatches == 0 || chunk.Rejection != nil || chunk.Conflict != nil || q.queryScope == nil {
		return chunk
	}
	chunk.Scanned += q.matches.skipped
	if chunk.Matches = q.matches.list(); q.done && chunk.Matches.Complete {
		return chunk
	}
	q.done = true
	return &command.ReadChunk{Scanned: chunk.Scanned}
}

func (q *Query) next(ctx context.Context, chunk *command.ReadChunk) (err error) {
	defer q.m.recoverPanic(&err)
	if !q.started {
		if q.rejection == nil {
			if err := q.startConsistent(ctx, chunk); err != nil {
				return err
			}
		}
		if q.rejection != nil || chunk.Conflict != nil {
			q.done = true
			chunk.Rejection = q.rejection
			return nil
		}
		chunk.Absent, chunk.Revisions, chunk.Used = q.absent, q.revisions, q.used
		if q.read.View.Track {
			chunk.Changes = q.changes(&q.read.View)
		}
	}
	q.scanned = 0
	q.evaluator.Env.Interrupt = ctx
	if q.results.NeedsInput() {
		if err := cmp.Or(q.visit(), ctx.Err(), q.evaluator.Env.Spend(1)); err != nil { // an interrupted comparison does not return an error itself
			return err
		}
	}
	chunk.Scanned, chunk.Skipped = q.scanned+q.discarded, q.results.Skipped
	q.discarded, q.results.Skipped = 0, 0
	if q.read.View.Track {
		q.reportReadSet(chunk)
	}
	chunk.Rows = q.results.Take()
	q.done = q.results.Done()
	q.unvisited -= q.scanned
	if q.done && q.unvisited > 0 { // their index entries were read
		chunk.Scanned += q.unvisited
	}
	return nil
}

// reportReadSet records in chunk the fingerprint and the extent of the key ranges read so far.
func (q *Query) reportReadSet(chunk *command.ReadChunk) {
	chunk.Fingerprint, chunk.StoppedAt, chunk.ScannedSpans = q.fingerprint.Summary(q.index()), q.upto, q.looked
}

// startConsistent calls start, and retries it if an optimistic read was torn.
func (q *Query) startConsistent(ctx context.Context, chunk *command.ReadChunk) error {
	err := q.start(ctx, chunk)
	for points := q.pointCount; q.torn(); points = 0 {
		*chunk, q.absent, q.looked = command.ReadChunk{}, nil, nil
		if err := q.pinLatest(points); err != nil || q.rejection != nil {
			return err
		}
		err = q.start(ctx, chunk)
	}
	return err
}

// start decodes the pushed-down expressions, validates the transaction's earlier reads, and looks up the objects
// that the read lists.
func (q *Query) start(ctx context.Context, chunk *command.ReadChunk) error {
	q.started = true
	if q.rejection = q.schema.CheckCoverage(q.t, q.read.Schema, q.read.Layout, &q.read.Context); q.rejection != nil {
		return nil
	}
	if q.exprHandle == nil {
		var err error
		if q.exprHandle, err = q.m.ExprCache.Borrow(ctx, q.read.PushdownExpr); err != nil {
			return err
		}
	}
	prog, failure := q.m.ExprCache.Get(q.read.PushdownExpr)
	if failure != nil {
		return failure
	}
	q.prog = prog
	if q.workspace == nil {
		q.workspace = q.m.getWorkspace()
		q.evaluator, q.queryScope, q.reader.Arrays = &q.workspace.evaluator, &q.workspace.scope, &q.workspace.evaluator
	}
	q.evaluator.Env.Interrupt, q.matches = ctx, matchCollector{max: q.read.View.MaxMatches}
	var err error
	if q.visibleState, err = q.visibleStateOf(&q.read.View); err != nil {
		return err
	}
	q.meter(&q.visibleState, &q.evaluator.Env)
	if q.read.Home && len(q.read.Spans) > 0 && !q.home {
		home, err := q.schema.HoldsAllObjects(&q.evaluator.Env, q.visibleState.Reader, q.t, q.read.Spans)
		if err != nil || !home {
			q.rejection = &command.Rejection{Reason: command.WrongPartition}
			return err
		}
	}
	if q.read.CheckIndexes {
		return q.checkIndexes(ctx)
	}
	if v := &q.read.View; len(v.Overlay) > 0 || v.Checks != nil {
		if err := q.applyView(ctx, chunk); err != nil || q.rejection != nil || chunk.Conflict != nil {
			return err
		}
	}
	if failure := q.evaluator.Start(q.m.ExprCache, &q.read.Context, q.t.Width); failure != nil {
		return failure
	}
	q.evaluator.Env.Interrupt = ctx
	size := q.read.ChunkBytes
	if size <= 0 {
		size = q.m.Config.ChunkBytes
	}
	q.results.Start(prog, q.evaluator, q.read.Limit, min(size, maxChunkBytes), q.m.Config.WorkMemBytes)
	if q.results.FiltersBySortKey() {
		q.results.SetLateDecoder(q.decodeRest)
	}
	if q.read.Trim.Columns > 0 {
		q.results.TrimAfter(q.read.Trim.After, q.trim)
	}
	if len(q.prog.Joins) > 0 {
		if err := q.startJoins(); err != nil || q.rejection != nil {
			return err
		}
	}
	if len(q.read.Targets) > 0 {
		return q.resolveTargets()
	}
	if q.spans, err = command.NormalizeSpansLong(ctx, q.read.Spans, q.read.Table); err != nil {
		return err
	}
	if err := q.restrictScan(); err != nil {
		return err
	}
	if err := q.countFromTableSize(); err != nil {
		return err
	}
	q.omitUnneededRows()
	presorted := q.presortedTerms()
	q.results.SetPresorted(presorted)
	if err := q.startColumns(presorted); err != nil {
		return err
	}
	if len(q.spans) > 0 { // nothing has been scanned yet
		q.upto = q.spans[0].Start
		if q.read.Reverse {
			q.upto = q.spans[len(q.spans)-1].End
		}
	}
	return nil
}

// omitUnneededRows applies command.Read.Unneeded to the scan of objects, as far as an index lookup has not.
func (q *Query) omitUnneededRows() {
	if !q.returnsObjects() || q.read.View.Track || q.read.View.MaxMatches > 0 {
		return
	}
	q.results.Skip(q.read.Unneeded.Offset - q.results.Skipped)
	inOrder := q.prog.KeyOrder || len(q.prog.OrderBy) == 0
	if q.read.Unneeded.AfterInSpan > 0 && q.read.Lookup == nil && inOrder && areDisjointWithin(q.read.Spans, command.TableSpan(q.read.Table)) {
		q.limitsSpans, q.spans = true, slices.Clone(q.read.Spans) // normalizing them has merged those of adjacent keys
	}
}

// areDisjointWithin reports whether spans ascend without overlap, and lie within bounds.
func areDisjointWithin(spans []command.Span, bounds command.Span) bool {
	for _, s := range spans {
		if s.Start < bounds.Start || s.End <= s.Start || s.End > bounds.End {
			return false
		}
		bounds.Start = s.End
	}
	return true
}

// trim stops reading the columns that command.Read.Trim omits, and returns the remaining expressions.
func (q *Query) trim() *compute.DecodedPushdownExpr {
	if q.prog = q.prog.Trimmed(q.read.Trim.Columns); q.columnarScan != nil {
		q.fromKey = nil
		q.wantColumns(q.prog.Needed)
	}
	return q.prog
}
