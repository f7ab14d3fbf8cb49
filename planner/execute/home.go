package execute

import (
	"context"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/planner/plan"
)

// home is the partition whose answer to a statement over key ranges is as a rule the whole
// one: where the group of all their objects lives, or their static home. It knows whether that is so. Zero: all
// partitions are asked at once, because the objects have several homes, or there is one partition.
//
// What a transaction has read so is compared at its COMMIT there, and that it is their home still.
func (e *Execution) home(ctx context.Context, t *catalog.Table, o *plan.Objects) object.PartitionID {
	if !e.hasHome(o) {
		return 0
	}
	if t.Grouped() {
		home, _ := e.x.groupAt(ctx, t, o.Spans[0].Start)
		return home
	}
	return e.x.deps.Catalog.Catalog().Home(t, o.Spans[0].Start).Partition
}

// hasHome reports whether home is worth to be asked for.
func (e *Execution) hasHome(o *plan.Objects) bool {
	return o.Home && len(e.x.deps.Catalog.Catalog().Partitions) > 1
}

// groupAt is where the group of an object lives, as far as is known. nowhere says that there is no
// such group, and has been none at a moment since the call.
func (x *Executor) groupAt(ctx context.Context, t *catalog.Table, id object.ID) (at object.PartitionID, nowhere bool) {
	if l, ok := x.deps.Directory.Lookup(id); ok {
		return l.Partition, false
	}
	if t.Placement.Static {
		return x.deps.Catalog.Catalog().Home(t, id).Partition, false
	}
	located, err := x.deps.Directory.Locate(ctx, []object.ID{id})
	if err != nil || len(located) != 1 {
		return 0, false
	}
	return located[0].Partition, located[0].Partition == 0 && !located[0].Cached
}

// groupLeft has the directory's cache learn where a group is that was not where it was asked for.
func (x *Executor) groupLeft(ctx context.Context, t *catalog.Table, id object.ID) {
	if t.Grouped() {
		_, _ = x.deps.Directory.Confirm(ctx, []object.ID{id}) // without it the next one asks all partitions, too
	}
}

// scanHome is scan in the home of all objects, if they have one; in all partitions where it
// does not hold them all.
func (e *Execution) scanHome(t *catalog.Table, read command.Read, width int, order []command.Order, o *plan.Objects) (*scanRows, error) {
	if !e.hasHome(o) {
		parts, err := e.readable(t)
		if err != nil {
			return nil, err
		}
		return e.scan(t, read, width, order, parts), nil
	}
	r := e.scan(t, read, width, order, []object.PartitionID{0}) // atHome says which
	r.streams[0].read.Home = true
	r.home = func(ctx context.Context) (object.PartitionID, bool) {
		if t.Grouped() && e.tx == nil && e.snapshot == nil {
			return e.x.groupAt(ctx, t, o.Spans[0].Start)
		}
		return e.home(ctx, t, o), false
	}
	r.everywhere = func() error {
		parts, err := e.readable(t)
		if err == nil {
			r.streams = e.scan(t, read, width, order, parts).streams
		}
		return err
	}
	return r, nil
}

// atHome reads the first chunk from the home of all objects, or prepares the scan of all
// partitions.
func (r *scanRows) atHome(ctx context.Context) error {
	s := r.streams[0]
	part, nowhere := r.home(ctx)
	switch s.part = part; {
	case nowhere:
		r.streams = nil
		return nil
	case part == 0:
		return r.everywhere()
	}
	r.f.prefix(s.part)
	if r.tx != nil {
		var err error
		if s.read.View, err = r.tx.rangeView(ctx, s.part, r.table, s.read.Spans, true, true); err != nil {
			return err
		}
		r.reads = r.tx.print.Reads()
	}
	chunk, err := r.chunk(ctx, s)
	switch {
	case err != nil:
		return err
	case chunk.Refusal != nil && chunk.Refusal.Reason == command.Elsewhere:
		r.x.groupLeft(ctx, r.table, s.read.Spans[0].Start)
		return r.everywhere()
	}
	if err := r.show(ctx, s, chunk); err != nil {
		return err
	}
	if err := r.note(ctx, s, chunk); err != nil || r.tx == nil || r.draft {
		return err
	}
	r.reads = r.tx.print.Reads()
	return r.finishBegin(ctx, []object.PartitionID{s.part})
}

// leftHome takes a refusal of what was asked as the home of all objects in the spans: all partitions are asked next.
func (w *writing) leftHome(ctx context.Context, refusal *command.Refusal) bool {
	if !w.cmd.Home || refusal.Reason != command.Elsewhere {
		return false
	}
	w.cmd.Home = false
	w.x.groupLeft(ctx, w.table, w.ranges.spans[0].Start)
	return true
}

// overSpans carries out a write of key ranges: in the home of all objects, where it has one
// and holds them all, or else in all partitions.
func (w *writing) overSpans(ctx context.Context) error {
	if w.cmd.Home {
		groups := []group{{part: w.ranges.home}}
		if err := w.transact(ctx, groups); err != nil || w.cmd.Home {
			return err
		}
		w.x.groupLeft(ctx, w.table, w.ranges.spans[0].Start)
	}
	return w.transact(ctx, w.everywhere())
}

// prefix notes that one partition is asked, as the home of all objects.
func (f *facts) prefix(home object.PartitionID) {
	f.takesPart([]object.PartitionID{home})
	if !f.explains() {
		return
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	f.f.Prefix = true
}
