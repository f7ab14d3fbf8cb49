package reads

import (
	"cmp"
	"context"
	"sync"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/datum"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/pgerror"
	"github.com/ssmr/ssmr/internal/storage"
	"github.com/ssmr/ssmr/partitions/state/compute"
	"github.com/ssmr/ssmr/partitions/state/conflicts"
	"github.com/ssmr/ssmr/partitions/state/objects"
	"github.com/ssmr/ssmr/partitions/state/schema"
	"github.com/ssmr/ssmr/partitions/state/stored"
)

// Query is a read in progress. It is not safe for concurrent use.
//
// Pin fixes the state to read, and is the only step that runs under the leader's lease. Next computes the result
// chunks, unaffected by later log entries. Close releases the state.
type Query struct {
	moment // set by Pin
	read   *command.Read
	t      *schema.Table
	home   bool // all objects of the spans are known to be here, without checking the snapshot

	started   bool
	done      bool
	prog      *compute.Program
	loan      *compute.Loan // keeps prog alive
	desk      *desk
	worker    *compute.Worker // points into workspace
	*scope                    // points into workspace
	targets   []target        // targets not visited yet
	absent    []int           // indexes of missing targets, reported with the first chunk
	looked    []command.Span  // see Chunk.Looked
	spans     []command.Span
	tail      tailing
	scanned   int64
	reader    datum.RowReader // decodes the current object
	gather    compute.Gatherer
	joins     *joiner // nil if the read has no joins
	*columnar         // nil if the column cache is not used
}

// queryWorkspace holds the buffers that a query needs. Workspaces are pooled.
type desk struct {
	worker compute.Worker
	scope  scope
}

// queryScope holds the state that a query sees and the read set that it reports along with its rows.
type scope struct {
	visibleState stored.Visible
	metered      storage.Metered // wraps the Reader of visibleState
	overlay      overlay
	revisions    []object.Revision
	used         []command.Used // column checksums, parallel to revisions
	upto         object.ID      // the key up to which the current chunk has scanned
	print        conflicts.Fingerprint
}

// resolvedTarget is an object that the read lists by id and that exists in this partition.
type target struct {
	id     object.ID
	record objects.Record
	loaded bool
}

// maxChunkBytes limits the chunk size that a read may request.
const maxChunkBytes = 16 << 20

// maxResolvedRowBytes limits the rows of listed objects that are held in memory between looking them up and
// visiting them.
const keptBytes = 1 << 20

var desks = sync.Pool{New: func() any { return new(desk) }}

// getWorkspace returns a pooled workspace that charges the partition's memory budget. Return it with put.
func (m *Partition) desk() *desk {
	d := desks.Get().(*desk)
	d.worker.Open(m.Config.Memory, m.Config.Turns)
	return d
}

func (d *desk) put() {
	d.worker.Close()
	desks.Put(d)
}

// Begin creates a query on the latest state; call Pin next.
func (m *Partition) Begin(r *command.Read) *Query {
	q := spareQueries.Get().(*Query)
	q.m, q.read = m, r
	return q
}

var spareQueries = sync.Pool{New: func() any { return new(Query) }}

// Free closes q and recycles it. Do not use q afterwards. Chunks that it has returned remain valid.
func (q *Query) Free() {
	q.Close()
	*q = Query{}
	spareQueries.Put(q)
}

// Pin fixes the current state for the query. It may be called again before the first Next. It does nothing for a
// query on a PinnedState.
func (q *Query) Pin() error {
	if q.pinned != nil {
		return nil
	}
	return q.pinNewest(points(q.read.Targets, q.read.Spans, q.read.View.Checks))
}

func (q *Query) pinNewest(points int) error {
	q.unpin()
	q.refusal, q.tail = nil, tailing{}
	space := q.m.Reading.Load()
	if space == nil {
		return storage.ErrClosed
	}
	q.schema = q.m.Published.Load()
	if q.t, q.refusal = q.schema.Planned(q.read.Table, q.read.Schema); q.refusal != nil {
		return nil
	}
	v := &q.read.View
	q.newest.begin(q.m)
	if q.read.MaxStaleness > 0 {
		q.newest.stale = true
	} else if q.newest.hasIntents(q.read.Targets, q.read.Spans) || q.newest.partHasIntents(v.Checks) || q.joinsIntents() {
		q.refusal = &command.Refusal{Reason: command.Awaited}
		if q.read.Home && len(q.read.Spans) > 0 && v.Checks == nil {
			q.refusal.Reason = command.Elsewhere
		}
		return nil
	}
	before := q.groupVersion(space)
	if before != 0 {
		q.findTail()
	}
	if q.tail.found {
		if q.home = before == q.groupVersion(space) && q.m.Published.Load() == q.schema; q.home {
			return nil
		}
		q.tail = tailing{}
	}
	if err := q.fix(space, points); err != nil {
		return err
	}
	q.home = before != 0 && before == q.groupVersion(space) // a placement group that left and returned would have a new version
	q.t, q.refusal = q.schema.Planned(q.read.Table, q.read.Schema)
	return nil
}

// placementGroupVersion returns the current location version of the single placement group that the query reads. It
// returns 0 if the placement group is not here or that is unknown. It uses the cache, which is much faster than
// finding the marker in a snapshot.
func (q *Query) groupVersion(space *storage.Space) object.LocationVersion {
	if d := q.t.Desc; !q.read.Home || len(q.read.Spans) != 1 || !d.Grouped() || d.Placement.Static || q.read.Spans[0].Start.Table() != d.ID {
		return 0
	}
	group := q.t.Desc.DirectoryID(q.read.Spans[0].Start)
	if group.Table() != q.t.Desc.Placement.Group.ID { // the span is not within one placement group
		return 0
	}
	state := stored.State{Store: objects.Store{Reader: space, Cache: &q.m.Cache}}
	if m, found, _ := state.GroupMarker(group); found && m.Kind == stored.Vacant {
		return m.Version
	}
	return 0
}

// Close releases the pinned state. It may be called more than once.
func (q *Query) Close() {
	q.unpin()
	q.done = true
	if q.desk != nil {
		q.desk.worker.Release()
		q.desk.scope = scope{print: conflicts.Fingerprint{Buf: q.desk.scope.print.Buf}}
		q.desk.put()
		q.desk, q.worker, q.scope = nil, nil, nil
	}
	if q.joins != nil {
		q.joins.close()
	}
	q.loan.Return()
	q.gather, q.joins, q.targets, q.columnar, q.loan = compute.Gatherer{}, nil, nil, nil, nil
}

// MemoryBytes estimates the memory that the query retains until its next chunk: unsent rows, aggregation and sort
// state, and the request if it came from another node. The scan position takes almost no memory.
func (q *Query) Held() int64 { return q.gather.Held() + int64(len(q.tail.left)) + q.read.Received }

// Done reports whether the last chunk has been returned.
func (q *Query) Done() bool { return q.done }

// Next computes the next chunk. A rejection or a statement error is reported in the chunk, which is then the last
// one. On the latest state, a rejection with command.Awaited means that an object is still moving here or has a
// staged change. The caller should then retry the read after Events.Arrived. The returned error is ctx's error or a
// storage error.
func (q *Query) Next(ctx context.Context) (*command.Chunk, error) {
	if q.done {
		return &command.Chunk{}, nil
	}
	chunk := new(command.Chunk)
	err := q.next(ctx, chunk)
	if q.worker != nil {
		q.worker.Rest()
	}
	if err == nil {
		return chunk, nil
	}
	q.done = true
	e := pgerror.As(err)
	if e == nil {
		return nil, err
	}
	failed := &command.Chunk{Err: e, Revisions: chunk.Revisions, Changes: chunk.Changes}
	if q.read.View.Track && q.scope != nil {
		q.tell(failed)
	}
	return failed, nil
}

func (q *Query) next(ctx context.Context, chunk *command.Chunk) (err error) {
	defer q.m.caught(&err)
	if !q.started {
		if q.refusal == nil {
			if err := q.startSteady(ctx, chunk); err != nil {
				return err
			}
		}
		if q.refusal != nil || chunk.Conflict != nil {
			q.done = true
			chunk.Refusal = q.refusal
			return nil
		}
		chunk.Absent, chunk.Revisions, chunk.Used = q.absent, q.revisions, q.used
		if q.read.View.Track {
			chunk.Changes = q.changes(&q.read.View)
		}
	}
	q.scanned = 0
	q.worker.Env.Interrupt = ctx
	if q.gather.Wants() {
		if err := cmp.Or(q.visit(), ctx.Err(), q.worker.Env.Spend(1)); err != nil { // an interrupted comparison does not return an error itself
			return err
		}
	}
	chunk.Scanned = q.scanned
	if q.read.View.Track {
		q.tell(chunk)
	}
	chunk.Rows = q.gather.Take()
	q.done = q.gather.Done()
	return nil
}

// reportReadSet records in chunk the fingerprint and the extent of the key ranges read so far.
func (q *Query) tell(chunk *command.Chunk) {
	chunk.Print, chunk.Upto, chunk.Looked = q.print.Print(q.index()), q.upto, q.looked
}

// startConsistent calls start, and retries it if an optimistic read was torn.
func (q *Query) startSteady(ctx context.Context, chunk *command.Chunk) error {
	err := q.start(ctx, chunk)
	for points := q.points; q.torn(); points = 0 {
		*chunk, q.absent, q.looked = command.Chunk{}, nil, nil
		if err := q.pinNewest(points); err != nil || q.refusal != nil {
			return err
		}
		err = q.start(ctx, chunk)
	}
	return err
}

// start decodes the pushed-down expressions, validates the transaction's earlier reads, and looks up the objects
// that the read lists.
func (q *Query) start(ctx context.Context, chunk *command.Chunk) error {
	q.started = true
	if q.loan == nil {
		var err error
		if q.loan, err = q.m.Programs.Borrow(ctx, q.read.Program); err != nil {
			return err
		}
	}
	prog, failure := q.m.Programs.Get(q.read.Program)
	if failure != nil {
		return failure
	}
	q.prog = prog
	if q.desk == nil {
		q.desk = q.m.desk()
		q.worker, q.scope, q.reader.Arrays = &q.desk.worker, &q.desk.scope, &q.desk.worker
	}
	q.worker.Env.Interrupt = ctx
	if !q.tail.found {
		var err error
		if q.visibleState, err = q.visibleStateOf(&q.read.View); err != nil {
			return err
		}
		q.metered = storage.Metered{Reader: q.visibleState.Reader, Meter: &q.worker.Env}
		q.visibleState.Reader = &q.metered
	}
	if q.read.Home && len(q.read.Spans) > 0 && !q.home {
		home, err := q.schema.HasAll(&q.worker.Env, q.visibleState.Reader, q.t, q.read.Spans)
		if err != nil || !home {
			q.refusal = &command.Refusal{Reason: command.Elsewhere}
			return err
		}
	}
	if q.read.CheckIndexes {
		return q.checkIndexes(ctx)
	}
	if v := &q.read.View; len(v.Overlay) > 0 || v.Checks != nil {
		if err := q.applyView(ctx, chunk); err != nil || q.refusal != nil || chunk.Conflict != nil {
			return err
		}
	}
	if failure := q.worker.Start(q.m.Programs, &q.read.Context, q.t.Width); failure != nil {
		return failure
	}
	q.worker.Env.Interrupt = ctx
	size := q.read.ChunkBytes
	if size <= 0 {
		size = q.m.Config.ChunkBytes
	}
	q.gather.Start(prog, q.worker, q.read.Limit, min(size, maxChunkBytes), q.m.Config.GroupBytes)
	if q.gather.SortsFirst() {
		q.gather.DecodeBy(q.decodeRest)
	}
	if len(q.prog.Joins) > 0 {
		if err := q.startJoins(); err != nil || q.refusal != nil {
			return err
		}
	}
	if len(q.read.Targets) > 0 {
		return q.resolve()
	}
	if err := q.readTail(); err != nil || q.tail.found {
		return err
	}
	var err error
	if q.spans, err = command.OrderSpansLong(ctx, q.read.Spans, q.read.Table); err != nil {
		return err
	}
	if q.read.Lookup != nil {
		if err := q.lookUp(); err != nil {
			return err
		}
	}
	if err := q.takeSize(); err != nil {
		return err
	}
	presorted := q.presorted()
	q.gather.Presort(presorted)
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
