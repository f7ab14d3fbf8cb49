package execute

import (
	"context"
	"time"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/planner/plan"
)

// writeOperation is an atomic write to one table, addressed by object ids (the router's items) or by key ranges. It
// is a single command if it affects one partition, and otherwise a distributed transaction (transact). Inside a
// Transaction it is buffered until commit (evaluateInTxn).
type writeOperation struct {
	objectRouter
	cmd         command.Write // the fields of the command that are the same for all partitions
	lockTimeout time.Duration // limit for lock waits; 0 means no limit
	ranges      keyRanges     // used instead of items for a write by key range
	placer      objectPlacer  // places new objects; nil if their key determines their partition

	affected   int64
	output     writeOutput
	updates    relocationCandidates
	evaluation evaluationState
	single     singleWriteBuffers
}

// keyRanges holds the key ranges in which a write searches for its objects.
type keyRanges struct {
	spans []command.Span     // nil if the objects are addressed by id
	home  object.PartitionID // home partition of all objects in spans; valid if cmd.Home is set
}

// singleWriteBuffers provides backing arrays, so that a write of one object needs no allocation.
type singleWriteBuffers struct {
	group  [1]partitionBatch
	target [1]command.Target
}

// objectPlacer assigns locations to objects that are being created.
type objectPlacer interface {
	// assignPlaces assigns a location to each item that satisfies which. count is the number of such items.
	assignPlaces(ctx context.Context, count int, which func(*targetObject) bool) error
	// tryAtomicCreate tries to place and create all items in one step. If done is false, nothing was written.
	tryAtomicCreate(ctx context.Context) (done bool, err error)
}

// prepare initializes a write of the given ids, or of key ranges if the caller sets w.ranges.
func (w *writeOperation) prepare(ctx context.Context, e *Execution, t *catalog.Table, kind command.WriteKind, p *plan.PushdownExpr, ids []object.ID) error {
	w.lockTimeout, w.output.held = e.settings.LockTimeout, &e.held
	w.cmd = command.Write{Kind: kind, Table: t.ID, Schema: t.Version, PushdownExpr: p.Encoded, Context: e.context(p)}
	return w.begin(ctx, e.x, e.stats, e.tx, t, ids)
}

// finish enforces constraints, sets the affected row count and queues relocations after a write. others lists rows
// that the statement changed through other writes. c may be nil.
func (w *writeOperation) finish(ctx context.Context, e *Execution, c *multiRowConstraints, others []rowChange) error {
	if c != nil {
		changes, err := c.changes(ctx, w)
		if err != nil {
			return err
		}
		if err := e.enforceConstraints(ctx, c, append(changes, others...)); err != nil {
			return err
		}
	}
	e.affected = w.affected + int64(len(others))
	e.x.relocator.add(w.updates.ids)
	return nil
}

// run executes the write, or buffers it if there is a transaction.
func (w *writeOperation) run(ctx context.Context) error {
	if w.tx != nil {
		return w.evaluateInTxn(ctx)
	}
	ctx, stop := withLockTimeout(ctx, w.lockTimeout)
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
			w.x.deps.Directory.Release(pinned) // the oracle keeps the entries of objects that exist
		}
	}()
	if w.placer != nil {
		if done, err := w.placer.tryAtomicCreate(ctx); done || err != nil {
			return err
		}
	}
	var groups []partitionBatch
	for {
		if err := w.place(ctx); err != nil {
			return err
		}
		var err error
		if pinned, err = w.assignTemporaryLocations(ctx, pinned); err != nil {
			return err
		}
		if len(w.items) == 1 {
			if w.items[0].done {
				return nil
			}
			w.single.group[0] = partitionBatch{part: w.items[0].part, at: zeroIndex[:]}
			groups = w.single.group[:]
		} else if groups, err = w.partitionBatches(ctx, groups, len(w.items)); len(groups) == 0 {
			return err
		}
		w.f.recordRound(w.table, w.items, groups)
		if len(groups) == 1 && w.singleCommandSuffices() {
			err = w.writePart(ctx, groups[0])
		} else {
			err = w.transact(ctx, groups)
		}
		if err != nil || !w.unfinished() {
			return err
		}
		if err := w.nextRound(ctx); err != nil {
			return err
		}
	}
}

// singleCommandSuffices reports whether a plain command to one partition is atomic for all objects of the write.
// That holds for a single object, for creates, and for objects that are addressed at their home partition.
// Otherwise an object may have moved since the oracle located it, and a plain command would still write the others.
// A transaction is rejected as a whole in that case.
func (w *writeOperation) singleCommandSuffices() bool {
	if len(w.items) == 1 || w.cmd.Kind == command.Create {
		return true
	}
	for i := range w.items {
		if it := &w.items[i]; !it.done && it.from != plan.FromHome {
			return false
		}
	}
	return true
}

// allPartitionBatches returns one batch without items for each partition, for a write by key range.
func (w *writeOperation) allPartitionBatches() []partitionBatch {
	groups := make([]partitionBatch, 0, len(w.snap.Partitions))
	for i := range w.snap.Partitions {
		groups = append(groups, partitionBatch{part: w.snap.Partitions[i].ID})
	}
	w.f.recordRound(w.table, nil, groups)
	return groups
}

// place determines the partition in which each item is written.
func (w *writeOperation) place(ctx context.Context) error {
	if w.placer == nil {
		err := w.locate(ctx)
		if err == nil && w.cmd.Kind == command.Create {
			err = w.rejectClosedHome(ctx)
		}
		return err
	}
	// Assign a location to each new object that has none. Items with an unconfirmed location are included, because
	// the oracle returns the existing location if there is one.
	missing := 0
	var old []int
	for i := range w.items {
		if err := pollCancel(ctx, i); err != nil {
			return err
		}
		it := &w.items[i]
		if it.done || it.part != 0 && !it.needsConfirm {
			continue
		}
		missing++
		if it.needsConfirm {
			continue
		}
		if l, ok := w.x.deps.Directory.Lookup(it.ID); ok && l.Partition != 0 {
			if uint64(l.Version) <= uint64(w.table.Version) && !w.table.Grouped() {
				old = append(old, i)
				continue
			}
			it.setLocation(l.Location, plan.FromCache, l.Arriving)
			missing--
		}
	}
	if len(old) > 0 {
		found, err := w.confirmOld(ctx, old)
		if err != nil {
			return err
		}
		missing -= found
	}
	if missing == 0 {
		return nil
	}
	return w.placer.assignPlaces(ctx, missing, func(it *targetObject) bool { return it.part == 0 || it.needsConfirm })
}

// confirmOld asks the oracle about the items at the given indexes, whose cached location is older than the table's
// descriptor. Such a location may date from when the table was static, so the directory may have no entry. Items
// that do have an entry usually exist, and the policy is not asked about them. It returns the number of these
// items.
func (w *writeOperation) confirmOld(ctx context.Context, at []int) (found int, err error) {
	ids := make([]object.ID, len(at))
	for n, i := range at {
		ids[n] = w.items[i].ID
	}
	located, err := w.askOracleLeader(ctx, ids)
	if err != nil {
		return 0, err
	}
	for n, i := range at {
		if l := located[n]; l.Partition != 0 {
			w.items[i].setLocation(l.Location, plan.FromOracle, l.Arriving)
			found++
		}
	}
	return found, nil
}

// assignTemporaryLocations assigns a location to ids that have none, if the write also addresses objects that do.
// All objects must be seen at one instant, and only a partition can verify that an object is absent. The ids are
// appended to pinned even on failure, and the caller must release them.
func (w *writeOperation) assignTemporaryLocations(ctx context.Context, pinned []object.ID) ([]object.ID, error) {
	var nowhere []int
	live := false
	for i := range w.items {
		if err := pollCancel(ctx, i); err != nil {
			return pinned, err
		}
		if w.items[i].noLocation {
			nowhere = append(nowhere, i)
		} else if !w.items[i].done {
			live = true
		}
	}
	if !live || len(nowhere) == 0 {
		return pinned, nil
	}
	at, _, err := w.assign(ctx, w.tx, func(int) (assignments []catalog.LocationAssignment, _ []int, err error) {
		assignments = make([]catalog.LocationAssignment, len(nowhere))
		for n, i := range nowhere {
			if assignments[n], err = temporaryAssignment(w.snap, w.table, w.items[i].ID); err != nil {
				return nil, nil, err
			}
		}
		return assignments, nowhere, nil
	})
	for _, i := range at {
		w.items[i].done = false
		pinned = append(pinned, w.items[i].ID)
	}
	return pinned, err
}

// writePart executes the write as a single command in one partition.
func (w *writeOperation) writePart(ctx context.Context, g partitionBatch) error {
	cmd := &w.cmd
	if len(w.items) == 1 {
		w.single.target[0] = w.items[0].Target
		cmd.Targets = w.single.target[:]
	} else {
		part, err := w.commandFor(ctx, g)
		if err != nil {
			return err
		}
		cmd = part
	}
	result, err := w.x.write(ctx, g.part, w.table, cmd, w.f)
	switch {
	case err != nil:
		return err
	case result.Rejection != nil:
		w.handleRejection(g, result.Rejection)
		return nil
	}
	if len(result.Absent) > 0 {
		if _, err := w.handleAbsent(ctx, g, result.Absent); err != nil {
			return err
		}
	}
	return w.recordResult(ctx, g, result)
}

// commandFor builds the command for one batch.
func (w *writeOperation) commandFor(ctx context.Context, g partitionBatch) (*command.Write, error) {
	part := w.cmd
	part.Context.Reseed(uint64(g.part))
	if part.Spans = w.ranges.spans; w.ranges.spans != nil {
		return &part, nil
	}
	part.Context.Reseed(uint64(g.at[0])) // a partition may receive several batches
	part.Targets = make([]command.Target, len(g.at))
	for n, i := range g.at {
		if err := pollCancel(ctx, n); err != nil {
			return nil, err
		}
		part.Targets[n] = w.items[i].Target
		// If one object is not at its cached location, the others must not be written.
		part.Targets[n].MaybeStale = w.cmd.Kind != command.Create && w.items[i].from == plan.FromCache && !w.items[i].ownWrite
	}
	return &part, nil
}

// recordResult records the result of a write that a partition has executed.
func (w *writeOperation) recordResult(ctx context.Context, g partitionBatch, result *command.Result) error {
	w.f.recordWrite(g, result)
	w.release(g, result)
	w.noteUpdates(g, result)
	for _, i := range g.at {
		it := &w.items[i]
		it.done, it.retry = !it.retry, false
	}
	return w.collectOutput(ctx, g, result)
}
