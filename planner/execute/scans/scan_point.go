package scans

import (
	"context"
	"errors"
	"fmt"
	"sync"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/resource/memory"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/planner/execute/interrupt"
	"github.com/ssmr/ssmr/planner/execute/projection"
	"github.com/ssmr/ssmr/planner/execute/recording"
	"github.com/ssmr/ssmr/planner/execute/routing"
	"github.com/ssmr/ssmr/planner/execute/txn"
	"github.com/ssmr/ssmr/planner/plans/plan"
	"github.com/ssmr/ssmr/planner/sysviews/counters"
)

// pointReadRows reads objects by id, all at one instant. It reads the latest state if the objects are in one
// partition, and a snapshot otherwise. All objects are read again if one of them has moved, or if one seems to be
// missing and the oracle does not confirm that.
//
// A read of a single object starts no goroutine and allocates only for the read itself.
type pointReadRows struct {
	routing.Tracker
	svc   *Service
	tx    *txn.Transaction // nil outside a transaction
	read  command.Read
	width int
	held  *memory.Reservation // the statement's memory
	lock  *plan.Lock          // lock to take on the objects; nil for none

	inPlace bool // see DecodeInPlace
	guessed bool // the single object's placement group is a guess, so its absence gives errNotAtHome
	// mustMatch means that the single object is a guess, so the read gives errNotAtHome unless the object passes the filter.
	mustMatch bool

	existing int              // number of objects that exist, whether or not they pass the filter; set by the first call of Next
	examined counters.Counter // receives existing

	triedUnpinned bool // see sendAll
	begun         bool
	batches       []routing.Batch
	answers       []readResponse // responses whose rows have not all been returned yet

	row         []datum.Datum
	oneTarget   [1]command.Target
	oneBatch    [1]routing.Batch
	oneResponse [1]readResponse
}

// readResponse is a partition's response to one batch of a point read.
type readResponse struct {
	batch routing.Batch
	chunk *command.ReadChunk
	err   error
	at    int // number of rows already returned from chunk
}

// begin sets the objects to read. The read itself starts with the first call of Next.
func (r *pointReadRows) begin(stop expr.Interrupter, svc *Service, stats *routing.Stats, tx *txn.Transaction, t *catalog.Table, ids []object.ID) error {
	r.svc, r.tx = svc, tx
	return r.Begin(stop, svc.router, stats, tx.ReadWriteSet(), t, ids)
}

func (r *pointReadRows) Next(ctx context.Context) ([]datum.Datum, bool, error) {
	if !r.begun {
		r.begun = true
		if err := r.fetch(ctx); err != nil {
			return nil, false, err
		}
		for i := range r.answers {
			if a := &r.answers[i]; a.chunk != nil {
				r.existing += len(a.batch.Items) - len(a.chunk.Absent)
			}
		}
		r.examined.Add(int64(r.existing))
		if r.guessed && (r.Items[0].NoLocation || r.existing == 0) {
			return nil, false, errNotAtHome
		}
	}
	for len(r.answers) > 0 {
		a := &r.answers[0]
		if a.at < len(a.chunk.Rows) {
			var err error
			r.row, err = projection.Decode(ctx, a.chunk.Rows[a.at], r.row, r.width, r.inPlace)
			a.at++
			return r.row, err == nil, err
		}
		if a.chunk.Cursor.IsZero() {
			r.answers = r.answers[1:]
			continue
		}
		chunk, err := r.svc.deps.Partitions.Next(ctx, a.batch.Partition, a.chunk.Cursor)
		if err != nil {
			return nil, false, routing.ReadError(ctx, err)
		}
		if chunk.Err != nil { // the reads that caused it are already recorded
			return nil, false, chunk.Err
		}
		r.Stats.RecordChunk(chunk)
		a.chunk, a.at = chunk, 0
	}
	return nil, false, nil
}

// fetch repeats the read until all responses are final and from the same instant.
func (r *pointReadRows) fetch(ctx context.Context) error {
	if r.tx.Spilled(r.Table) {
		if err := r.tx.Buffer.EvictIfLarge(ctx); err != nil {
			return err
		}
	}
	for {
		again, err := r.readRound(r.Backoff.Attempt(ctx))
		if err != nil && !errors.Is(err, routing.ErrSnapshotTooOld) {
			return err
		}
		if err == nil && !again && len(r.Items) > 1 && r.read.MaxStaleness == 0 {
			if again, err = r.RecheckUnlocated(ctx); err != nil {
				return err
			}
		}
		if err == nil && !again {
			r.record()
			if r.mustMatch && (len(r.answers) == 0 || r.answers[0].chunk.Err != nil || len(r.answers[0].chunk.Rows) == 0) {
				return errNotAtHome
			}
			if err := r.hold(ctx); err != nil {
				return err
			}
			return r.note(ctx)
		}
		r.drop()
		r.Restart()
		if err := r.NextRound(ctx); err != nil {
			return err
		}
	}
}

// hold charges the memory of the responses.
func (r *pointReadRows) hold(ctx context.Context) error {
	size := int64(0)
	for i := range r.answers {
		if c := r.answers[i].chunk; c != nil {
			size += chunkBytes(c)
		}
	}
	return r.held.Add(ctx, size)
}

// readRound sends one round of reads and processes the responses. again is true if another round is needed.
func (r *pointReadRows) readRound(ctx context.Context) (again bool, err error) {
	if err := r.Locate(ctx); err != nil {
		return false, err
	}
	if len(r.Items) == 1 {
		if r.Items[0].Done {
			return false, nil
		}
		r.oneBatch[0] = routing.FirstItemBatch(r.Items[0].Partition)
		r.batches = r.oneBatch[:]
		r.answers = r.oneResponse[:1]
	} else {
		limit := routing.MaxReadTargets()
		if r.lock != nil {
			limit = routing.MaxLockTargets()
		}
		if r.batches, err = r.Batches(ctx, r.batches, limit); err != nil {
			return false, err
		}
		r.answers = make([]readResponse, len(r.batches))
	}
	r.Stats.RecordRound(r.Table, r.Items, r.batches)
	if err := r.send(ctx); err != nil {
		return false, err
	}
	for i := range r.answers {
		a := &r.answers[i]
		switch {
		case a.err != nil:
			return false, a.err
		case i > 0 && ctx.Err() != nil:
			return false, context.Cause(ctx)
		case a.chunk.Conflict != nil:
			return false, r.tx.Buffer.FailWithConflict(a.chunk.Conflict)
		case a.chunk.Rejection != nil:
			r.HandleRejection(a.batch, a.chunk.Rejection)
			again = true
		case len(a.chunk.Absent) > 0:
			elsewhere, err := r.HandleAbsent(ctx, a.batch, a.chunk.Absent)
			if err != nil {
				return false, err
			}
			again = again || elsewhere
		}
	}
	return again, nil
}

// send sends the batches and stores the responses. A single batch is sent inline, and several in parallel.
func (r *pointReadRows) send(ctx context.Context) error {
	switch len(r.batches) {
	case 0:
	case 1:
		buf := r.oneTarget[:0]
		if len(r.Items) > 1 {
			buf = make([]command.Target, 0, len(r.Items))
		}
		r.read.Targets = r.Targets(buf, r.batches[0])
		a := readResponse{batch: r.batches[0]}
		if r.tx != nil {
			if r.read.View, a.err = r.tx.Reads.ViewOf(ctx, a.batch, r.read.Targets); a.err != nil {
				return a.err
			}
		}
		if r.lock != nil {
			return r.sendLocking(ctx, a)
		}
		a.chunk, a.err = r.svc.router.Read(ctx, nil, a.batch.Partition, r.Table, &r.read, r.Stats)
		r.answers[0] = a
	default:
		return r.sendAll(ctx)
	}
	return nil
}

// sendLocking locks and reads the objects of one partition in a single call.
func (r *pointReadRows) sendLocking(ctx context.Context, a readResponse) error {
	r.read.View.Lock = r.tx.Locks.Request(r.lock.Mode, r.lock.Wait)
	ctx, stop := r.tx.Locks.WithTimeout(ctx)
	defer stop()
	a.chunk, a.err = r.svc.router.Read(ctx, nil, a.batch.Partition, r.Table, &r.read, r.Stats)
	r.answers[0] = a
	if a.err != nil {
		return nil
	}
	if a.chunk.Err != nil && a.chunk.Grant == (command.LockGrant{}) {
		return a.chunk.Err // nothing was locked or read
	}
	return r.tx.Locks.Record(a.batch, r.Items, r.lock.Mode, a.chunk.Grant)
}

// sendAll reads several batches from one snapshot, or, with MaxStaleness, from the current state of each replica. For a few
// keys, it first tries unpinnedReads.
func (r *pointReadRows) sendAll(ctx context.Context) error {
	if !r.triedUnpinned && len(r.Items) <= maxUnpinnedKeys && r.lock == nil && r.read.MaxStaleness == 0 && !r.tx.ValidatesReads() &&
		hasKeyedHomes(r.Table) && spansRaftGroups(r.Catalog, routing.PartitionsOf(r.batches)) {
		r.triedUnpinned = true
		reads := &unpinnedReads{partitions: r.svc.deps.Partitions}
		if err := r.readBatches(ctx, reads); err != nil || reads.unchanged(ctx) {
			return err
		}
		r.drop()
		r.answers = make([]readResponse, len(r.batches))
	}
	var from routing.Snapshot
	if r.lock != nil {
		if _, err := r.tx.Locks.LockBatches(ctx, r.Items, r.batches, r.lock.Mode, r.lock.Wait); err != nil {
			return err
		}
	}
	if r.read.MaxStaleness == 0 {
		var err error
		if from, err = r.svc.router.Snapshot(ctx, routing.PartitionsOf(r.batches), r.tx.TablesToPin(r.Table)...); err != nil {
			return err
		}
		defer from.Close()
	}
	return r.readBatches(ctx, from)
}

// readBatches reads all batches in parallel, and stores the responses.
func (r *pointReadRows) readBatches(ctx context.Context, from routing.Snapshot) error {
	reads := routing.NewParallel(r.svc.cfg.Parallelism)
	come := responseMemory{held: r.held}
	defer come.release() // hold charges it again once the responses are final
	for i, batch := range r.batches {
		if ctx.Err() != nil {
			break
		}
		read := r.read
		read.Targets = r.Targets(make([]command.Target, 0, len(batch.Items)), batch)
		read.Context.Reseed(uint64(i))
		if r.tx != nil {
			var ended error
			if read.View, ended = r.tx.Reads.ViewOf(ctx, batch, read.Targets); ended != nil {
				break
			}
		}
		reads.Go(ctx, func(ctx context.Context) {
			a := readResponse{batch: batch}
			a.chunk, a.err = r.svc.router.Read(ctx, from, batch.Partition, r.Table, &read, r.Stats)
			if a.err == nil {
				if a.err = come.add(ctx, chunkBytes(a.chunk)); a.err != nil {
					a.chunk = &command.ReadChunk{Cursor: a.chunk.Cursor} // keep the cursor so that drop can close it
				}
			}
			r.answers[i] = a
		})
	}
	reads.Wait()
	if ctx.Err() != nil {
		return interrupt.Cause(ctx, ctx.Err())
	}
	return nil
}

// responseMemory charges the memory of responses as they arrive. There may be hundreds of them, each with a large
// row.
type responseMemory struct {
	mu    sync.Mutex // guards the fields below and held's account
	held  *memory.Reservation
	bytes int64
	err   error // the first allocation failure, also returned by all later calls
}

func (a *responseMemory) add(ctx context.Context, bytes int64) error {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.err == nil {
		if a.err = a.held.Add(ctx, bytes); a.err == nil {
			a.bytes += bytes
		}
	}
	return a.err
}

func (a *responseMemory) release() {
	_ = a.held.Add(context.Background(), -a.bytes) // releasing memory cannot fail
}

// note adds the reads to the transaction's read set and validates that they are consistent with earlier reads. It
// then returns the statement's own error, if any.
func (r *pointReadRows) note(ctx context.Context) error {
	if r.tx.ValidatesReads() {
		if err := r.noteReads(ctx); err != nil {
			return err
		}
	}
	for i := range r.answers {
		if failure := r.answers[i].chunk.Err; failure != nil {
			return failure
		}
	}
	return nil
}

func (r *pointReadRows) noteReads(ctx context.Context) error {
	for i := range r.answers {
		a := &r.answers[i]
		if a.chunk.Err != nil && a.chunk.Revisions == nil { // the partition failed before reading anything
			continue
		}
		if len(a.chunk.Revisions) != len(a.batch.Items) {
			return fmt.Errorf("scans: partition %d returned %d revisions for %d objects", a.batch.Partition, len(a.chunk.Revisions), len(a.batch.Items))
		}
		if !a.batch.More {
			r.tx.Reads.RecordChanges(a.batch.Partition, &a.chunk.Changes)
		}
		for n, k := range a.batch.Items {
			if err := interrupt.Poll(ctx, n); err != nil {
				return err
			}
			used := command.UsedColumns{}
			if n < len(a.chunk.Used) {
				used = a.chunk.Used[n]
			}
			if err := r.tx.Reads.NoteRead(r.Table, &r.Items[k], a.chunk.Revisions[n], used); err != nil {
				return err
			}
		}
	}
	return r.tx.Reads.FinishPointRead(ctx, &r.Tracker, r.batches, command.LockGrant{})
}

// drop discards the responses of a round and closes their cursors.
func (r *pointReadRows) drop() {
	for i := range r.answers {
		if a := &r.answers[i]; a.chunk != nil && !a.chunk.Cursor.IsZero() {
			r.svc.deps.Partitions.CloseCursor(a.batch.Partition, a.chunk.Cursor)
		}
	}
	r.answers = nil
}

func (r *pointReadRows) Close() {
	r.drop()
	r.begun = true
}

// DecodeInPlace implements operator.InPlaceDecoder.
func (r *pointReadRows) DecodeInPlace() { r.inPlace = true }

// record reports the objects that were read.
func (r *pointReadRows) record() {
	st := r.Stats.Recording()
	if st == nil {
		return
	}
	op := st.Begin(recording.Command{Table: r.Table, PushdownExpr: r.read.PushdownExpr, Params: r.read.Context.Params, Unbound: r.lock == nil && !r.tx.ValidatesReads()})
	for i := range r.Items {
		op.Object(r.Items[i].ID, nil, r.Items[i].Partition)
	}
}
