package footprint

import (
	"context"
	"slices"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/turns"
)

// partitionReads is the part of the read set that lives in one partition. Partition 0 holds the objects that are in
// doubt or have no location.
//
// Each new read must confirm that all earlier reads are still valid. A small read set is simply validated in full.
// For a larger one, the partition reports the objects that changed since a log index, and only those are validated.
// The cost of a statement therefore does not grow with the read set.
type reads struct {
	partition object.PartitionID
	objects   []*Object
	ranges    []*Range
	questions map[uint64][]*Range // ranges, indexed by TrackedRange.queryHash
	// since is a log index at which all reads were valid, except the pending ones. It is 0 if no such index is
	// known.
	since uint64
	// pending and pendingRanges are the reads that may have changed and have not been validated since.
	// changesUnknown means that any read may have changed.
	due       []*Object
	dueRanges []*Range
	lost      bool
	// inFlight is set while a validation request is in flight. askedRanges are the pendingRanges that the request
	// includes.
	asking      bool
	askedRanges []*Range
	// askedAll means that the request validates all reads. askedSince means that it asks for a list of changes.
	askedAll, askedSince bool

	history history
}

const (
	// maxDirectChecks is the number of objects up to which validating all of them is cheaper than asking for
	// changes. It is small because validating missing objects is slow.
	fewReads = 4
	// maxDirectChecksForScan replaces maxDirectChecks before a range scan that may return objects that were read
	// earlier. If such an object has changed, the scan alone cannot determine whether the change affects the
	// columns that the transaction used.
	rangeReads = 16
	// extraChanges is how many changes a partition may report in addition to one for each object that was read.
	moreChanges = 64
)

// readsIn returns the reads in partition p, creating an empty set if needed.
func (f *Footprint) readsIn(p object.PartitionID) *reads {
	in := f.in[p]
	if in == nil {
		in = &reads{partition: p}
		set(&f.in, p, in)
		f.parts = append(f.parts, p)
	}
	return in
}

// locate sets the believed location of o. If due is true, o still has to be validated at that location.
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

// removeFromPartition removes o from its partitionReads.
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

// beginValidation returns the reads to validate in a partition and the query for its changes. Pass the response to
// RecordChanges.
//
// here means that the reads are validated against the same state that the new read sees, so it does not matter
// whether they changed and changed back. A read set of up to most objects is validated in full. Changes are then
// requested as well if they may save requests to other partitions.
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

// mayHaveReverted reports whether o could pass validation although it changed and changed back. This applies to
// missing objects and to objects that are validated by their used columns.
func (o *Object) fleeting() bool { return o.Revision == 0 || o.checkedFor().Sum != 0 }

// RecordChanges records a partition's response to a successful validation request. A response may arrive in several
// chunks, with one call for each.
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
	if changes.All { // Read must not treat the objects as validated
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

// markChanged marks the reads affected by a change of id as pending. An id without a key stands for a whole table
// or for all tables that share placement groups.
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

// mayContain reports whether id may be in the range. An id without a key stands for a whole table or group of
// tables and always matches.
func (r *Range) meets(id object.ID) bool {
	if id.Key() == "" {
		return true
	}
	return slices.ContainsFunc(r.Spans, func(s command.Span) bool { return s.Start <= id && id < s.End })
}

// ChecksForObjects returns the checks and the change query to send with a point read of targets in partition p. The
// partition validates the checks against the state that the read sees. It fails only if ctx is done.
func (f *Footprint) ViewOf(ctx context.Context, p object.PartitionID, targets []command.Target) (*command.Part, command.Since, error) {
	f.Due(p, targets)
	return f.view(ctx, f.readsIn(p), fewReads)
}

// MarkPending makes the next request to partition p validate those targets that were read before.
func (f *Footprint) Due(p object.PartitionID, targets []command.Target) {
	in := f.readsIn(p)
	for i := range targets {
		if o := f.objects[targets[i].ID]; o != nil && o.in == in {
			in.objectDue(o)
		}
	}
}

// ChecksForRanges is like ChecksForObjects, for a range read. objects means that the caller will pass the objects
// in the ranges to Read.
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

// PendingValidation lists the validation that is needed to prove that all reads belong to one read view.
type Unproven struct {
	Objects []*Object
	Ranges  []*Range
	// Partitions are the partitions to ask, each with its change query in Since. They must be asked even if they
	// have no reads to validate.
	Partitions []object.PartitionID
	Since      []command.Since
	// MayHaveReverted are the Partitions with a read to validate that may have changed and changed back since the
	// read view.
	Fleeting []object.PartitionID
}

// PendingValidation returns the validation that is still needed. held are the partitions whose reads are already
// known to be valid, except for pending ones. If doubt is true, the result includes the objects that only the
// oracle can locate.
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

// MarkLocked records that an object was locked. If it was read earlier, it may have changed before the lock was
// granted. It is marked as pending because the statement may fail before it rereads the object.
func (f *Footprint) Locked(id object.ID) {
	if o := f.objects[id]; o != nil && o.in != nil && o.in.partition != 0 {
		o.in.objectDue(o)
	}
}

// AllReadsLocked reports whether the reads in partition p consist of a few validated objects, all of which are
// locked.
func (f *Footprint) Guarded(p object.PartitionID, locked func(object.ID) bool) bool {
	in := f.in[p]
	return in != nil && !in.lost && len(in.ranges)+len(in.due) == 0 && len(in.objects) <= rangeReads &&
		!slices.ContainsFunc(in.objects, func(o *Object) bool { return !locked(o.ID) })
}

// InDoubt reports whether the read set has objects that only the oracle can locate.
func (f *Footprint) InDoubt() bool {
	in := f.in[0]
	return in != nil && len(in.objects) > 0
}
