package execute

import (
	"context"
	"time"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/planner/plan"
)

// writing is what a statement writes: objects by their ids (the job's items), or
// key ranges in all partitions. It takes effect as a whole, or not at all: objects of
// one partition by one command there, others by a transaction (transact), and inside of a
// session's transaction when that commits (compute).
type writing struct {
	job
	cmd      command.Write // what is the same for all partitions
	lockTime time.Duration // that it may wait for locks
	ranges   keyRanges     // in place of items
	placer   placer        // of objects that are created and live nowhere; nil: their home is where the key says

	affected   int64
	output     output
	updates    updates
	evaluation evaluation
	single     singleWrite
}

// keyRanges are what a write searches for its objects.
type keyRanges struct {
	spans []command.Span     // nil: the objects are named
	home  object.PartitionID // of all objects in spans, where cmd.Home
}

// singleWrite is room for the write of one object, so that it allocates nothing.
type singleWrite struct {
	group  [1]group
	target [1]command.Target
}

// placer finds places for the objects of a create.
type placer interface {
	// assignPlaces gives the items that which selects, count of them, a location.
	assignPlaces(ctx context.Context, count int, which func(*item) bool) error
	// foundAtOnce tries to place and create all items at once. Where it has not done so nothing has happened.
	foundAtOnce(ctx context.Context) (done bool, err error)
}

// prepare makes the write of a table's objects ready, by their ids or, where the caller sets ranges, by these.
func (w *writing) prepare(ctx context.Context, e *Execution, t *catalog.Table, kind command.WriteKind, p *plan.Program, ids []object.ID) error {
	w.lockTime, w.output.held = e.settings.LockTimeout, &e.held
	w.cmd = command.Write{Kind: kind, Table: t.ID, Schema: t.Version, Program: p.Encoded, Context: e.context(p)}
	return w.begin(ctx, e.x, e.facts, e.tx, t, ids)
}

// finish does what comes behind a write that was carried out. others are rows that the statement has changed by
// other writes. c may be nil.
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

// run carries the write out.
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

// overItems carries out a write of named objects, in as many rounds as it takes to find them.
func (w *writing) overItems(ctx context.Context) error {
	var pinned []object.ID
	defer func() {
		if len(pinned) > 0 {
			w.x.deps.Directory.Release(pinned) // the oracle keeps what exists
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

// certain reports whether one partition's answer to a single command decides for all
// objects of the statement: there is one, or all are to be created, or their home tells.
// An object that is absent where the oracle said may have moved on since, and the
// others would be written then; as a part of a transaction it is refused.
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

// everywhere is a group for each partition: for key ranges.
func (w *writing) everywhere() []group {
	groups := make([]group, 0, len(w.snap.Partitions))
	for i := range w.snap.Partitions {
		groups = append(groups, group{part: w.snap.Partitions[i].ID})
	}
	w.f.asked(w.table, nil, groups)
	return groups
}

// place finds out where the items are to be written.
func (w *writing) place(ctx context.Context) error {
	if w.placer == nil {
		err := w.locate(ctx)
		if err == nil && w.cmd.Kind == command.Create {
			err = w.closedHome(ctx)
		}
		return err
	}
	// The items of a create that have no location are given one. What is in doubt
	// is asked for in the same way: the location that stands is the answer.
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

// confirmOld asks the oracle about items (by index) of a create whose cached location is
// older than the descriptor: it may be of a time when the table was static, and the
// directory have no entry. Those that it has one of exist, as a rule, and no policy is
// asked about them. It returns how many these are.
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

// pin gives ids that live nowhere a location, where the statement also means objects
// that do: all are to be seen at one instant, and the absence of an object can be seen
// only where it would be. It appends them to pinned, also where it fails: they are to be released.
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

// writePart has one partition execute the statement.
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

// part is the command for one partition of several, or for several objects.
func (w *writing) part(ctx context.Context, g group) (*command.Write, error) {
	part := w.cmd
	part.Context.Reseed(uint64(g.part))
	if part.Spans = w.ranges.spans; w.ranges.spans != nil {
		return &part, nil
	}
	part.Context.Reseed(uint64(g.at[0])) // a partition may be asked in pieces
	part.Targets = make([]command.Target, len(g.at))
	for n, i := range g.at {
		if err := look(ctx, n); err != nil {
			return nil, err
		}
		part.Targets[n] = w.items[i].Target
		// Nothing may be done to the others where one is not where it is believed to be.
		part.Targets[n].Unsure = w.cmd.Kind != command.Create && w.items[i].from == plan.FromCache && !w.items[i].own
	}
	return &part, nil
}

// take notes what a partition has executed.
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
