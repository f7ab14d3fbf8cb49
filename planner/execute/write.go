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
type writing struct {
	job
	cmd      command.Write // the fields of the command that are the same for all partitions
	lockTime time.Duration // limit for lock waits; 0 means no limit
	ranges   keyRanges     // used instead of items for a write by key range
	placer   placer        // places new objects; nil if their key determines their partition

	affected   int64
	output     output
	updates    updates
	evaluation evaluation
	single     singleWrite
}

// keyRanges holds the key ranges in which a write searches for its objects.
type keyRanges struct {
	spans []command.Span     // nil if the objects are addressed by id
	home  object.PartitionID // home partition of all objects in spans; valid if cmd.Home is set
}

// singleWriteBuffers provides backing arrays, so that a write of one object needs no allocation.
type singleWrite struct {
	group  [1]group
	target [1]command.Target
}

// objectPlacer assigns locations to objects that are being created.
type placer interface {
	// assignPlaces assigns a location to each item that satisfies which. count is the number of such items.
	assignPlaces(ctx context.Context, count int, which func(*item) bool) error
	// tryAtomicCreate tries to place and create all items in one step. If done is false, nothing was written.
	foundAtOnce(ctx context.Context) (done bool, err error)
}

// prepare initializes a write of the given ids, or of key ranges if the caller sets w.ranges.
func (w *writing) prepare(ctx context.Context, e *Execution, t *catalog.Table, kind command.WriteKind, p *plan.Program, ids []object.ID) error {
	w.lockTime, w.output.held = e.settings.LockTimeout, &e.held
	w.cmd = command.Write{Kind: kind, Table: t.ID, Schema: t.Version, Program: p.Encoded, Context: e.context(p)}
	return w.begin(ctx, e.x, e.facts, e.tx, t, ids)
}

// finish enforces constraints, sets the affected row count and queues relocations after a write. others lists rows
// that the statement changed through other writes. c may be nil.
func (w *writing) finish(ctx context.Context, e *Execution, c *constraints, others []rowChange) error {
	if c != nil {
		changes, err := c.changes(ctx, w)
		if err != nil {
			return err
		}
		if err := e.uphold(ctx, c, append(changes, others...)); err != nil {
			return err
		}
	}
	e.affected = w.affected + int64(len(others))
	e.x.replacer.add(w.updates.ids)
	return nil
}

// run executes the write, or buffers it if there is a transaction.
func (w *writing) run(ctx context.Context) error {
	if w.tx != nil {
		return w.compute(ctx)
	}
	ctx, stop := lockTime(ctx, w.lockTime)
	defer stop()
	if w.ranges.spans != nil {
		return w.overSpans(ctx)
	}
	return w.overItems(ctx)
}

// writeByIDs executes a write of objects addressed by id, in as many rounds as it takes to locate them.
func (w *writing) overItems(ctx context.Context) error {
	var pinned []object.ID
	defer func() {
		if len(pinned) > 0 {
			w.x.deps.Directory.Release(pinned) // the oracle keeps the entries of objects that exist
		}
	}()
	if w.placer != nil {
		if done, err := w.placer.foundAtOnce(ctx); done || err != nil {
			return err
		}
	}
	var groups []group
	for {
		if err := w.place(ctx); err != nil {
			return err
		}
		var err error
		if pinned, err = w.pin(ctx, pinned); err != nil {
			return err
		}
		if len(w.items) == 1 {
			if w.items[0].done {
				return nil
			}
			w.single.group[0] = group{part: w.items[0].part, at: zeroIndex[:]}
			groups = w.single.group[:]
		} else if groups, err = w.groups(ctx, groups, len(w.items)); len(groups) == 0 {
			return err
		}
		w.f.asked(w.table, w.items, groups)
		if len(groups) == 1 && w.certain() {
			err = w.writePart(ctx, groups[0])
		} else {
			err = w.transact(ctx, groups)
		}
		if err != nil || !w.unfinished() {
			return err
		}
		if err := w.next(ctx); err != nil {
			return err
		}
	}
}

// singleCommandSuffices reports whether a plain command to one partition is atomic for all objects of the write.
// That holds for a single object, for creates, and for objects that are addressed at their home partition.
// Otherwise an object may have moved since the oracle located it, and a plain command would still write the others.
// A transaction is rejected as a whole in that case.
func (w *writing) certain() bool {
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
func (w *writing) everywhere() []group {
	groups := make([]group, 0, len(w.snap.Partitions))
	for i := range w.snap.Partitions {
		groups = append(groups, group{part: w.snap.Partitions[i].ID})
	}
	w.f.asked(w.table, nil, groups)
	return groups
}

// place determines the partition in which each item is written.
func (w *writing) place(ctx context.Context) error {
	if w.placer == nil {
		err := w.locate(ctx)
		if err == nil && w.cmd.Kind == command.Create {
			err = w.closedHome(ctx)
		}
		return err
	}
	// Assign a location to each new object that has none. Items with an unconfirmed location are included, because
	// the oracle returns the existing location if there is one.
	missing := 0
	var old []int
	for i := range w.items {
		if err := look(ctx, i); err != nil {
			return err
		}
		it := &w.items[i]
		if it.done || it.part != 0 && !it.doubt {
			continue
		}
		missing++
		if it.doubt {
			continue
		}
		if l, ok := w.x.deps.Directory.Lookup(it.ID); ok && l.Partition != 0 {
			if uint64(l.Version) <= uint64(w.table.Version) && !w.table.Grouped() {
				old = append(old, i)
				continue
			}
			it.follow(l.Location, plan.FromCache, l.Arriving)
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
	return w.placer.assignPlaces(ctx, missing, func(it *item) bool { return it.part == 0 || it.doubt })
}

// confirmOld asks the oracle about the items at the given indexes, whose cached location is older than the table's
// descriptor. Such a location may date from when the table was static, so the directory may have no entry. Items
// that do have an entry usually exist, and the policy is not asked about them. It returns the number of these
// items.
func (w *writing) confirmOld(ctx context.Context, at []int) (found int, err error) {
	ids := make([]object.ID, len(at))
	for n, i := range at {
		ids[n] = w.items[i].ID
	}
	located, err := w.leader(ctx, ids)
	if err != nil {
		return 0, err
	}
	for n, i := range at {
		if l := located[n]; l.Partition != 0 {
			w.items[i].follow(l.Location, plan.FromOracle, l.Arriving)
			found++
		}
	}
	return found, nil
}

// assignTemporaryLocations assigns a location to ids that have none, if the write also addresses objects that do.
// All objects must be seen at one instant, and only a partition can verify that an object is absent. The ids are
// appended to pinned even on failure, and the caller must release them.
func (w *writing) pin(ctx context.Context, pinned []object.ID) ([]object.ID, error) {
	var nowhere []int
	live := false
	for i := range w.items {
		if err := look(ctx, i); err != nil {
			return pinned, err
		}
		if w.items[i].nowhere {
			nowhere = append(nowhere, i)
		} else if !w.items[i].done {
			live = true
		}
	}
	if !live || len(nowhere) == 0 {
		return pinned, nil
	}
	at, _, err := w.assign(ctx, w.tx, func(int) (assignments []catalog.Assignment, _ []int, err error) {
		assignments = make([]catalog.Assignment, len(nowhere))
		for n, i := range nowhere {
			if assignments[n], err = shelter(w.snap, w.table, w.items[i].ID); err != nil {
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
func (w *writing) writePart(ctx context.Context, g group) error {
	cmd := &w.cmd
	if len(w.items) == 1 {
		w.single.target[0] = w.items[0].Target
		cmd.Targets = w.single.target[:]
	} else {
		part, err := w.part(ctx, g)
		if err != nil {
			return err
		}
		cmd = part
	}
	result, err := w.x.write(ctx, g.part, w.table, cmd, w.f)
	switch {
	case err != nil:
		return err
	case result.Refusal != nil:
		w.refused(g, result.Refusal)
		return nil
	}
	if len(result.Absent) > 0 {
		if _, err := w.absent(ctx, g, result.Absent); err != nil {
			return err
		}
	}
	return w.take(ctx, g, result)
}

// commandFor builds the command for one batch.
func (w *writing) part(ctx context.Context, g group) (*command.Write, error) {
	part := w.cmd
	part.Context.Reseed(uint64(g.part))
	if part.Spans = w.ranges.spans; w.ranges.spans != nil {
		return &part, nil
	}
	part.Context.Reseed(uint64(g.at[0])) // a partition may receive several batches
	part.Targets = make([]command.Target, len(g.at))
	for n, i := range g.at {
		if err := look(ctx, n); err != nil {
			return nil, err
		}
		part.Targets[n] = w.items[i].Target
		// If one object is not at its cached location, the others must not be written.
		part.Targets[n].Unsure = w.cmd.Kind != command.Create && w.items[i].from == plan.FromCache && !w.items[i].own
	}
	return &part, nil
}

// recordResult records the result of a write that a partition has executed.
func (w *writing) take(ctx context.Context, g group, result *command.Result) error {
	w.f.wrote(g, result)
	w.release(g, result)
	w.noteUpdates(g, result)
	for _, i := range g.at {
		it := &w.items[i]
		it.done, it.retry = !it.retry, false
	}
	return w.keep(ctx, g, result)
}
