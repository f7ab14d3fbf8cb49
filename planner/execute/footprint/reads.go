package footprint

import (
	"context"
	"slices"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/turns"
)

// reads is what was read in one partition; in that of number 0 are objects that are in doubt, or live nowhere.
//
// All of it is to be as it was read each time that the transaction reads something else. To compare little is
// easily done. Of more the partition only tells what has changed since an entry of its log, and no more than that
// is compared: so a statement costs the same however much was read before it.
type reads struct {
	partition object.PartitionID
	objects   []*Object
	ranges    []*Range
	questions map[uint64][]*Range // the same, by Range.question
	// since is an entry at which all but what is due was as it was read; 0: it is not known.
	since uint64
	// due is what may have changed and was not compared since. lost says that this may be anything.
	due       []*Object
	dueRanges []*Range
	lost      bool
	// asking says that a question is under way, and askedRanges what of dueRanges is in it.
	asking      bool
	askedRanges []*Range
	// askedAll says that all is compared by it, and askedSince that it asks for changes.
	askedAll, askedSince bool

	history history
}

const (
	// fewReads are so few that comparing them costs less than hearing of changes: objects that are not there take long.
	fewReads = 4
	// rangeReads is the same for who is about to read objects in ranges, which may be those: of one that has changed he
	// could not say whether the transaction had used what is another now.
	rangeReads = 16
	// moreChanges are told at most beside as many as there are objects.
	moreChanges = 64
)

// readsIn returns what was read in a partition.
func (f *Footprint) readsIn(p object.PartitionID) *reads {
	in := f.in[p]
	if in == nil {
		in = &reads{partition: p}
		set(&f.in, p, in)
		f.parts = append(f.parts, p)
	}
	return in
}

// locate notes where an object is believed to live. With due it was not found there yet.
func (f *Footprint) locate(o *Object, at Place, due bool) {
	o.Place = at
	p := at.Partition
	if at.Doubt {
		p = 0
	}
	in := f.readsIn(p)
	if o.in != in {
		o.leave()
		o.in, o.at = in, len(in.objects)
		in.objects = append(in.objects, o)
	}
	if due && p != 0 {
		in.objectDue(o)
	}
}

// leave takes an object out of what was read in a partition.
func (o *Object) leave() {
	was := o.in
	if was == nil {
		return
	}
	last := was.objects[len(was.objects)-1]
	was.objects[o.at], last.at = last, o.at
	was.objects = was.objects[:len(was.objects)-1]
	if o.due {
		last := was.due[len(was.due)-1]
		was.due[o.dueAt], last.dueAt = last, o.dueAt
		was.due = was.due[:len(was.due)-1]
		o.due, o.asked = false, nil
	}
}

func (in *reads) objectDue(o *Object) {
	if !o.due {
		o.due, o.dueAt = true, len(in.due)
		in.due = append(in.due, o)
	}
}

// question is what of it is to be compared, and since when changes are asked for; Told takes the answer. here
// says that it is compared in the state that is read, and not later: then it does not matter whether it was
// different in between. Up to most objects are compared by all means; changes are asked for beside that where they may save asking other partitions.
func (f *Footprint) question(in *reads, here bool, most int) (objects []*Object, ranges []*Range, since command.Since) {
	in.asking, in.askedRanges = true, slices.Clone(in.dueRanges)
	for _, o := range in.due {
		o.asked = in
	}
	few := len(in.ranges) == 0 && len(in.objects) <= most
	in.askedAll = in.lost || in.since == 0 || few && (here || !slices.ContainsFunc(in.objects, (*Object).fleeting))
	if in.askedSince = !in.askedAll || in.since != 0 && in.history.known && len(f.parts) > 1; in.askedSince {
		since = command.Since{Index: in.since, Most: len(in.objects) + moreChanges}
	}
	if in.askedAll {
		return in.objects, in.ranges, since
	}
	return in.due, in.dueRanges, since
}

// fleeting reports whether an object that is found as it was read may have been different in between.
func (o *Object) fleeting() bool { return o.Revision == 0 || o.checkedFor().Sum != 0 }

// Told takes a partition's answer to the question: what was to be compared is as it was read. It may come in
// several parts.
func (f *Footprint) Told(p object.PartitionID, changes *command.Changes) {
	in := f.readsIn(p)
	in.history.known = in.history.known && in.asking && in.askedSince
	in.history.add(changes)
	f.answered, f.judged = in, 0
	if in.asking && in.askedAll {
		changes = &command.Changes{Index: changes.Index}
	}
	if in.asking {
		in.asking, in.since, in.lost = false, changes.Index, changes.All
	} else {
		in.since, in.lost = min(in.since, changes.Index), in.lost || changes.All
	}
	if changes.All { // Read must not take them for compared
		for _, o := range in.objects {
			in.objectDue(o)
		}
	}
	for _, id := range changes.Objects {
		f.changed(in, id)
	}
	still := in.due[:0]
	for _, o := range in.due {
		if o.asked == in {
			o.due, o.asked = false, nil
			continue
		}
		o.dueAt = len(still)
		still = append(still, o)
	}
	clear(in.due[len(still):])
	in.due = still
	for _, r := range in.askedRanges {
		r.due = false
	}
	in.dueRanges = slices.DeleteFunc(in.dueRanges, func(r *Range) bool { return !r.due })
	in.askedRanges = nil
}

// changed notes that an object, or all of a table, may have changed in a partition.
func (f *Footprint) changed(in *reads, id object.ID) {
	if id.Key() == "" {
		for _, o := range in.objects {
			if t := f.tables[o.ID.Table()]; o.ID.Table() == id.Table() || t != nil && t.Grouped() && t.Placement.Group.ID == id.Table() {
				in.objectDue(o)
			}
		}
	} else if o := f.objects[id]; o != nil && o.in == in {
		in.objectDue(o)
	}
	for _, r := range in.ranges {
		if !r.due && r.meets(id) {
			r.due = true
			in.dueRanges = append(in.dueRanges, r)
		}
	}
}

// meets reports whether an object, or one of a table or group, may be in the range.
func (r *Range) meets(id object.ID) bool {
	if id.Key() == "" {
		return true
	}
	return slices.ContainsFunc(r.Spans, func(s command.Span) bool { return s.Start <= id && id < s.End })
}

// ViewOf is what a read of single objects in a partition has compared in the state that it sees, and since when it asks for
// changes. It fails where ctx ends.
func (f *Footprint) ViewOf(ctx context.Context, p object.PartitionID, targets []command.Target) (*command.Part, command.Since, error) {
	f.Due(p, targets)
	return f.view(ctx, f.readsIn(p), fewReads)
}

// Due has the next view of a partition compare those of some objects that were read before.
func (f *Footprint) Due(p object.PartitionID, targets []command.Target) {
	in := f.readsIn(p)
	for i := range targets {
		if o := f.objects[targets[i].ID]; o != nil && o.in == in {
			in.objectDue(o)
		}
	}
}

// RangeView is ViewOf for a read of ranges. objects says that Read will be told of those in them.
func (f *Footprint) RangeView(ctx context.Context, p object.PartitionID, objects bool) (*command.Part, command.Since, error) {
	if objects {
		return f.view(ctx, f.readsIn(p), rangeReads)
	}
	return f.view(ctx, f.readsIn(p), 0)
}

func (f *Footprint) view(ctx context.Context, in *reads, most int) (_ *command.Part, _ command.Since, err error) {
	objects, ranges, since := f.question(in, true, most)
	b := builder{f: f}
	for _, r := range ranges {
		b.add(r)
	}
	if b.part.Effects, err = turns.Grow(ctx, b.part.Effects, len(objects)); err != nil {
		return nil, since, context.Cause(ctx)
	}
	for i, o := range objects {
		if ended(ctx, i) {
			return nil, since, context.Cause(ctx)
		}
		b.effect(command.Effect{Target: command.Target{ID: o.ID, Version: o.Version, Arriving: o.Arriving}, Revision: o.Revision, Used: o.checkedFor()})
	}
	return b.done(), since, nil
}

// Unproven is what is to be asked so that all that was read is known to have held at one moment.
type Unproven struct {
	Objects []*Object
	Ranges  []*Range
	// Partitions are those to ask, with Since, also where nothing is compared.
	Partitions []object.PartitionID
	Since      []command.Since
	// Fleeting are those of them where something is compared that may have been different since the moment.
	Fleeting []object.PartitionID
}

// Unproven returns that. held are partitions of which it is known already, but for what is due; doubt has those
// objects in it that only the oracle can tell of.
func (f *Footprint) Unproven(held []object.PartitionID, doubt bool) (u Unproven) {
	for _, p := range f.parts {
		in := f.in[p]
		switch {
		case p == 0 && doubt:
			u.Objects = append(u.Objects, in.objects...)
			continue
		case p == 0, len(in.objects)+len(in.ranges) == 0,
			!in.lost && len(in.due)+len(in.dueRanges) == 0 && slices.Contains(held, p):
			continue
		}
		objects, ranges, since := f.question(in, false, fewReads)
		u.Objects, u.Ranges = append(u.Objects, objects...), append(u.Ranges, ranges...)
		u.Partitions, u.Since = append(u.Partitions, p), append(u.Since, since)
		if len(ranges) > 0 || slices.ContainsFunc(objects, (*Object).fleeting) {
			u.Fleeting = append(u.Fleeting, p)
		}
	}
	return u
}

// Locked notes that an object was locked. If it was read before it may have changed until then, and is due: the statement may fail
// before it reads it again.
func (f *Footprint) Locked(id object.ID) {
	if o := f.objects[id]; o != nil && o.in != nil && o.in.partition != 0 {
		o.in.objectDue(o)
	}
}

// Guarded reports whether all that was read in a partition is few objects, which are all locked.
func (f *Footprint) Guarded(p object.PartitionID, locked func(object.ID) bool) bool {
	in := f.in[p]
	return in != nil && !in.lost && len(in.ranges)+len(in.due) == 0 && len(in.objects) <= rangeReads &&
		!slices.ContainsFunc(in.objects, func(o *Object) bool { return !locked(o.ID) })
}

// InDoubt reports whether there are objects that only the oracle can tell of.
func (f *Footprint) InDoubt() bool {
	in := f.in[0]
	return in != nil && len(in.objects) > 0
}
