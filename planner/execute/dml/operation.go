package dml

import (
	"context"
	"fmt"
	"time"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/observe/workload"
	"github.com/ssmr/ssmr/planner/execute/constraint"
	"github.com/ssmr/ssmr/planner/execute/interrupt"
	"github.com/ssmr/ssmr/planner/execute/recording"
	"github.com/ssmr/ssmr/planner/execute/routing"
	"github.com/ssmr/ssmr/planner/execute/stmt"
	"github.com/ssmr/ssmr/planner/execute/txn"
	"github.com/ssmr/ssmr/planner/plans/plan"
	"github.com/ssmr/ssmr/planner/plans/rule"
	"github.com/ssmr/ssmr/planner/sysviews/counters"
)

// writeOperation is an atomic write to one table, addressed by object ids (Tracker.Items) or by key ranges. It
// is a single command if it affects one partition, and otherwise a distributed transaction (transact). Inside a
// Transaction it is buffered until commit (evaluateInTxn).
type writeOperation struct {
	routing.Tracker
	svc         *Service
	tx          *txn.Transaction // nil outside a transaction
	cmd         command.Write    // the fields of the command that are the same for all partitions
	lockTimeout time.Duration    // limit for lock waits; 0 means no limit
	ranges      keyRanges        // used instead of items for a write by key range
	placer      objectPlacer     // places new objects; nil if their key determines their partition
	isUpdate    bool             // the command is an upsert of rows that are known to exist

	affected   int64
	replaced   int64 // number of the affected rows that ON CONFLICT has updated; known only in a transaction
	existing   int64 // number of the items that exist, whether or not they pass the filter
	output     writeOutput
	sink       rowSink // receives the changed rows for AFTER triggers; may be nil
	updates    relocationCandidates
	evaluation evaluationState
	snapshot   snapshotCheck
	single     singleWriteBuffers
}

// keyRanges holds the key ranges in which a write searches for its objects.
type keyRanges struct {
	spans []command.Span     // nil if the objects are addressed by id
	home  object.PartitionID // home partition of all objects in spans; valid if cmd.Home is set
	waits bool               // outside a transaction, wait for all row locks in spans instead of returning errRangeLocked
}

// singleWriteBuffers provides backing arrays, so that a write of one object needs no allocation.
type singleWriteBuffers struct {
	batch  [1]routing.Batch
	target [1]command.Target
}

// objectPlacer assigns locations to objects that are being created.
type objectPlacer interface {
	// assignPlaces assigns a location to each item for which the predicate returns true. The count argument is the
	// number of those items.
	assignPlaces(ctx context.Context, count int, which func(*routing.Item) bool) error
	// tryAtomicCreate tries to place and create all items in one step. If done is false, nothing was written.
	tryAtomicCreate(ctx context.Context) (done bool, err error)
}

// prepare initializes a write of the given ids, or of key ranges if the caller sets w.ranges.
func (w *writeOperation) prepare(ctx context.Context, wr *Writer, t *catalog.Table, kind command.WriteKind, p *plan.PushdownExpr, ids []object.ID) error {
	evalContext, err := wr.WriteContext(t, p)
	if err != nil {
		return err
	}
	w.lockTimeout, w.output.held = wr.Settings.LockTimeout, &wr.Held
	w.cmd = command.Write{Kind: kind, Table: t.ID, Schema: t.Version, PushdownExpr: p.Encoded, Context: evalContext}
	w.svc, w.tx, w.evaluation.wait = wr.svc, wr.Tx, wr.lockWait
	w.replaced = 0
	w.evaluation.direct = wr.Settings.Rules.Enabled(rule.DirectExecution)
	if wr.Scanner.ChecksConcurrentUpdates(t) && wr.Catalog().Tables.Get(t.ID) != nil { // an index entry changes only with its row
		w.snapshot.scanner = &wr.Scanner
	}
	return w.Begin(ctx, wr.svc.router, wr.Stats, wr.Tx.ReadWriteSet(), t, ids)
}

// finish runs after a write. It enforces constraints, sets the affected row count and queues relocations. The others
// argument lists the rows that the statement changed through other writes. c may be nil.
func (w *writeOperation) finish(ctx context.Context, wr *Writer, c *constraint.Set, others []constraint.RowChange) error {
	if wr.Tx != nil && (c == nil || !c.Published) && wr.Purpose != stmt.TableRewrite && wr.Tx.Changes.Tracks(w.Table) {
		return errPublishedMeanwhile(w.Table)
	}
	if c != nil {
		changes, err := w.changes(ctx, c)
		if err != nil {
			return err
		}
		if w.sink != nil || c.Published || w.cmd.Kind == command.Create && len(c.Keys) > 0 && len(changes) > 1 { // parents are locked in this order
			if changes, err = inStatementOrder(ctx, c.Table, changes, w.output.rows); err != nil {
				return err
			}
		}
		changes = append(changes, others...)
		if err := wr.Constraints.AfterWrite(ctx, c, changes); err != nil {
			return err
		}
		wr.lockWait = command.LockWaits // the write can no longer be repeated
		if c.Published {
			if err := wr.publishRows(ctx, c.Table, changes); err != nil {
				return err
			}
		}
		if w.sink != nil {
			if err := w.sink(ctx, changes); err != nil {
				return err
			}
		}
	}
	wr.Affected = w.affected + int64(len(others))
	w.count(wr.CountersOf(w.Table), wr.Affected)
	wr.CountChanges(w.Table, wr.Affected)
	wr.svc.deps.Moves.Relocate(w.updates.ids)
	return nil
}

// count adds the written rows to the cumulative statistics of the table.
func (w *writeOperation) count(table *counters.Set, rows int64) {
	switch {
	case w.cmd.Kind == command.Delete:
		table.Add(counters.Deleted, rows)
	case w.cmd.Kind == command.Update || w.isUpdate:
		table.Add(counters.Updated, rows)
	default:
		table.Add(counters.Inserted, rows-w.replaced)
		table.Add(counters.Updated, w.replaced)
	}
}

// run executes the write, or buffers it if there is a transaction.
func (w *writeOperation) run(ctx context.Context) error {
	defer w.record()
	if w.tx != nil {
		return w.evaluateInTxn(ctx)
	}
	if w.Table.Placement.Replicated {
		return fmt.Errorf("dml: cannot write reference table %q outside a transaction", w.Table.Name)
	}
	ctx, stop := routing.WithLockTimeout(ctx, w.lockTimeout)
	defer stop()
	if w.ranges.spans != nil {
		return w.writeRanges(ctx)
	}
	return w.writeByIDs(ctx)
}

// writeByIDs executes a write of objects addressed by id, in as many rounds as it takes to locate them.
func (w *writeOperation) writeByIDs(ctx context.Context) error {
	var pinned []object.ID
	defer func() {
		if len(pinned) > 0 {
			w.svc.deps.Directory.Release(pinned) // the oracle keeps the entries of objects that exist
		}
	}()
	if w.placer != nil {
		if done, err := w.placer.tryAtomicCreate(ctx); done || err != nil {
			return err
		}
	}
	batches := w.single.batch[:]
	for {
		ctx := w.Backoff.Attempt(ctx)
		if err := w.place(ctx); err != nil {
			return err
		}
		var err error
		if pinned, err = w.AssignTemporaryLocations(ctx, w.tx.OwnedTable(w.Table.ID), pinned); err != nil {
			return err
		}
		if batches, err = w.Batches(ctx, batches, len(w.Items)); len(batches) == 0 {
			return err
		}
		w.Stats.RecordRound(w.Table, w.Items, batches)
		if len(batches) == 1 && w.singleCommandSuffices() {
			err = w.writePart(ctx, batches[0])
		} else {
			err = w.transact(ctx, batches)
		}
		if err != nil || !w.Unfinished() {
			return err
		}
		if err := w.NextRound(ctx); err != nil {
			return err
		}
	}
}

// singleCommandSuffices reports whether a plain command to one partition is atomic for all objects of the write. It
// is atomic for a single object, for creates, and for objects that are addressed at their home partition. In any
// other case, one object may have moved since the oracle located it, and a plain command would still write the rest.
// The write then needs a transaction, which the partition rejects as a whole if an object has moved.
func (w *writeOperation) singleCommandSuffices() bool {
	if len(w.Items) == 1 || w.cmd.Kind == command.Create {
		return true
	}
	for i := range w.Items {
		if it := &w.Items[i]; !it.Done && it.From != plan.FromHome {
			return false
		}
	}
	return true
}

// allPartitionBatches returns one batch without items for each partition of the table, for a write by key range.
func (w *writeOperation) allPartitionBatches() []routing.Batch {
	parts := w.Catalog.PartitionsOf(w.Table)
	batches := make([]routing.Batch, len(parts))
	for i, p := range parts {
		batches[i].Partition = p
	}
	w.cmd.Layout = w.Catalog.Layout()
	w.Stats.RecordRound(w.Table, nil, batches)
	return batches
}

// place determines the partition in which each item is written.
func (w *writeOperation) place(ctx context.Context) error {
	if w.placer == nil {
		err := w.Locate(ctx)
		if err == nil && w.cmd.Kind == command.Create {
			err = w.rejectClosedHome(ctx)
		}
		return err
	}
	missing, err := w.LocateExisting(ctx)
	if missing == 0 || err != nil {
		return err
	}
	return w.placer.assignPlaces(ctx, missing, func(it *routing.Item) bool { return it.Partition == 0 || it.NeedsConfirm })
}

// writePart executes the write as a single command in one partition.
func (w *writeOperation) writePart(ctx context.Context, batch routing.Batch) error {
	cmd := &w.cmd
	if len(w.Items) == 1 {
		w.single.target[0] = w.target(0)
		cmd.Targets = w.single.target[:]
	} else {
		part, err := w.commandFor(ctx, batch)
		if err != nil {
			return err
		}
		cmd = part
	}
	result, err := w.svc.router.Write(ctx, batch.Partition, w.Table, cmd, w.Stats)
	switch {
	case err != nil:
		return err
	case result.Rejection != nil:
		w.HandleRejection(batch, result.Rejection)
		return nil
	}
	if len(result.Absent) > 0 {
		if _, err := w.HandleAbsent(ctx, batch, result.Absent); err != nil {
			return err
		}
	}
	return w.recordResult(ctx, batch, result)
}

// target returns the target of item i. A create never reports an object as absent, so it needs no proof of that.
func (w *writeOperation) target(i int) command.Target {
	if w.cmd.Kind != command.Create {
		return w.Target(i)
	}
	target := w.Items[i].Target
	target.MaybeStale = w.MayLackEntry(i)
	return target
}

// commandFor builds the command for one batch.
func (w *writeOperation) commandFor(ctx context.Context, batch routing.Batch) (*command.Write, error) {
	part := w.cmd
	part.Context.Reseed(uint64(batch.Partition))
	if part.Spans = w.ranges.spans; w.ranges.spans != nil {
		return &part, nil
	}
	part.Context.Reseed(uint64(batch.Items[0])) // a partition may receive several batches
	part.Targets = make([]command.Target, len(batch.Items))
	for n, i := range batch.Items {
		if err := interrupt.Poll(ctx, n); err != nil {
			return nil, err
		}
		part.Targets[n] = w.target(i)
		if w.cmd.Kind != command.Create {
			// If one object is not at its cached location, the others must not be written.
			part.Targets[n].MaybeStale = w.Items[i].From == plan.FromCache && !w.Items[i].OwnWrite
		}
	}
	return &part, nil
}

// recordResult records the result of a write that a partition has executed.
func (w *writeOperation) recordResult(ctx context.Context, batch routing.Batch, result *command.Result) error {
	w.Stats.RecordWrite(batch, result)
	w.release(batch, result)
	w.noteUpdates(batch, result)
	for _, i := range batch.Items {
		it := &w.Items[i]
		it.Done, it.Retry = !it.Retry, false
	}
	return w.collectOutput(ctx, batch, result)
}

// handleHomeRejection reports whether a request to the home partition was rejected because objects are elsewhere.
// If so, the next attempt goes to all partitions.
func (w *writeOperation) handleHomeRejection(ctx context.Context, rejection *command.Rejection) bool {
	if !w.cmd.Home || rejection.Reason != command.WrongPartition {
		return false
	}
	w.cmd.Home = false
	w.svc.router.RefreshGroupLocation(ctx, w.Table, w.ranges.spans[0].Start)
	return true
}

// writeRanges executes a write over key ranges: in the home partition if that stores all the objects, and otherwise
// in all partitions.
func (w *writeOperation) writeRanges(ctx context.Context) error {
	if w.cmd.Home {
		batches := []routing.Batch{{Partition: w.ranges.home}}
		if err := w.transact(ctx, batches); err != nil || w.cmd.Home {
			return err
		}
		w.svc.router.RefreshGroupLocation(ctx, w.Table, w.ranges.spans[0].Start)
	}
	return w.transact(ctx, w.allPartitionBatches())
}

// record reports the objects or key ranges that were written.
func (w *writeOperation) record() {
	st := w.Stats.Recording()
	if st == nil {
		return
	}
	c := recording.Command{Table: w.Table, Kind: workload.Create, PushdownExpr: w.cmd.PushdownExpr, Params: w.cmd.Context.Params}
	if w.cmd.Kind == command.Update || w.isUpdate {
		c.Kind = workload.Update
	} else if w.cmd.Kind == command.Delete {
		c.Kind = workload.Delete
	}
	op := st.Begin(c)
	switch {
	case w.ranges.spans == nil:
		for i := range w.Items {
			op.Object(w.Items[i].ID, w.Items[i].Row, w.Items[i].Partition)
		}
	case w.cmd.Home:
		op.Search(w.ranges.spans, w.cmd.Lookup, []object.PartitionID{w.ranges.home})
	default:
		op.Search(w.ranges.spans, w.cmd.Lookup, w.Catalog.PartitionsOf(w.Table))
	}
}

// observedBy sets the sink of a write to t, which may be nil, and returns the constraints that the write affects. The result
// is nil unless the sink, a constraint or the change list needs the changed rows.
func (w *writeOperation) observedBy(sink rowSink, wr *Writer, t *catalog.Table, kind command.WriteKind, set []command.Assignment) *constraint.Set {
	c, published := wr.Constraints.AffectedBy(t, kind, set), wr.publishes(t)
	w.sink = sink
	if sink != nil || published {
		c = c.WithAllColumns(t)
		c.Published = published
	}
	return c
}
