package rwset

import (
	"context"
	"slices"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/resource/timeslice"
)

// partitionReads is the part of the read set that lives in one partition. Partition 0 holds the objects that are in
// doubt or have no location.
//
// Each new read must confirm that all earlier reads are still valid. A small read set is simply validated in full.
// For a larger one, the partition reports the objects that changed since a log index, and only those are validated.
// The cost of a statement therefore does not grow with the read set.
type partitionReads struct {
	partition     object.PartitionID
	objects       []*TrackedObject
	ranges        []*TrackedRange
	rangesByQuery map[uint64][]*TrackedRange // ranges, indexed by TrackedRange.query
	rangesByTable map[object.TableID][]*TrackedRange
	// since is a log index at which all reads were valid, except the pending ones. It is 0 if no such index is
	// known.
	since uint64
	// pending and pendingRanges are the reads that may have changed and have not been validated since.
	// changesUnknown means that any read may have changed.
	pending        []*TrackedObject
	pendingRanges  []*TrackedRange
	changesUnknown bool
	// inFlight is set while a validation request is in flight. askedRanges are the pendingRanges that the request
	// includes.
	inFlight    bool
	askedRanges []*TrackedRange
	// askedAll means that the request validates all reads. askedSince means that it asks for a list of changes.
	askedAll, askedSince bool

	history changeHistory
}

const (
	// maxDirectChecks is the largest number of objects for which validating them all is cheaper than asking the
	// partition for a list of changes. The limit is low because validating an object that does not exist is slow.
	maxDirectChecks = 4
	// maxDirectChecksForScan replaces maxDirectChecks before a range scan that may return objects that were read
	// earlier. If such an object has changed, the scan alone cannot determine whether the change affects the
	// columns that the transaction used.
	maxDirectChecksForScan = 16
	// extraChanges is how many changes a partition may report in addition to one for each object that was read.
	extraChanges = 64
)

// readsIn returns the reads in partition p, creating an empty set if needed.
func (f *ReadWriteSet) readsIn(p object.PartitionID) *partitionReads {
	in := f.byPartition[p]
	if in == nil {
		in = &partitionReads{partition: p}
		set(&f.byPartition, p, in)
		f.parts = append(f.parts, p)
	}
	return in
}

// locate sets the presumed location of o. If the argument due is true, it also marks o as pending, so that o will be
// validated at the new location.
func (f *ReadWriteSet) locate(o *TrackedObject, at Place, due bool) {
	o.Place = at
	p := at.Partition
	if at.InDoubt {
		p = 0
	}
	in := f.readsIn(p)
	if o.partitionSet != in {
		o.removeFromPartition()
		o.partitionSet, o.objectIndex = in, len(in.objects)
		in.objects = append(in.objects, o)
	}
	if due && p != 0 {
		in.markPending(o)
	}
}

// removeFromPartition removes o from its partitionReads.
func (o *TrackedObject) removeFromPartition() {
	was := o.partitionSet
	if was == nil {
		return
	}
	last := was.objects[len(was.objects)-1]
	was.objects[o.objectIndex], last.objectIndex = last, o.objectIndex
	was.objects = withoutLast(was.objects)
	if o.pending {
		last := was.pending[len(was.pending)-1]
		was.pending[o.pendingIndex], last.pendingIndex = last, o.pendingIndex
		was.pending = was.pending[:len(was.pending)-1]
		o.pending, o.requestedBy = false, nil
	}
}

func (in *partitionReads) markPending(o *TrackedObject) {
	if !o.pending {
		o.pending, o.pendingIndex = true, len(in.pending)
		in.pending = append(in.pending, o)
	}
}

// beginValidation returns the reads to validate in a partition, and the query that asks the partition for its
// changes. Pass the response to RecordChanges.
//
// The argument named here must be true only if the earlier reads will be validated against the same state that a new
// read sees. It then does not matter whether an object changed and changed back.
//
// Normally only the pending reads are returned. All reads are returned if the partition's changes are unknown. They
// are also returned if they consist of at most limit objects and no ranges, unless an object that changed and
// changed back could be missed. The query may ask for changes even if all reads are returned, because the answer can
// save requests to other partitions.
func (f *ReadWriteSet) beginValidation(in *partitionReads, here bool, limit int) (objects []*TrackedObject, ranges []*TrackedRange, since command.ChangeQuery) {
	in.inFlight, in.askedRanges = true, slices.Clone(in.pendingRanges)
	for _, o := range in.pending {
		o.requestedBy = in
	}
	few := len(in.ranges) == 0 && len(in.objects) <= limit
	in.askedAll = in.changesUnknown || in.since == 0 || few && (here || !slices.ContainsFunc(in.objects, (*TrackedObject).mayHaveReverted))
	if in.askedSince = !in.askedAll || in.since != 0 && in.history.known && len(f.parts) > 1; in.askedSince {
		since = command.ChangeQuery{Index: in.since, MaxObjects: len(in.objects) + extraChanges}
	}
	if in.askedAll {
		return in.objects, in.ranges, since
	}
	return in.pending, in.pendingRanges, since
}

// mayHaveReverted reports whether o could pass validation although it changed and changed back. This applies to
// missing objects and to objects that are validated by their used columns.
func (o *TrackedObject) mayHaveReverted() bool { return o.Revision == 0 || o.columnsToCheck().Sum != 0 }

// RecordChanges records a partition's response to a successful validation request. A response may arrive in several
// chunks, with one call for each.
func (f *ReadWriteSet) RecordChanges(p object.PartitionID, changes *command.ChangeList) {
	in := f.readsIn(p)
	in.history.known = in.history.known && in.inFlight && in.askedSince
	in.history.add(changes)
	f.responder, f.responseObjects = in, 0
	if in.inFlight && in.askedAll {
		changes = &command.ChangeList{Index: changes.Index}
	}
	if in.inFlight {
		in.inFlight, in.since, in.changesUnknown = false, changes.Index, changes.All
	} else {
		in.since, in.changesUnknown = min(in.since, changes.Index), in.changesUnknown || changes.All
	}
	if changes.All { // Read must not treat the objects as validated
		for _, o := range in.objects {
			in.markPending(o)
		}
	}
	for _, id := range changes.Objects {
		f.markChanged(in, id)
	}
	still := in.pending[:0]
	for _, o := range in.pending {
		if o.requestedBy == in {
			o.pending, o.requestedBy = false, nil
			continue
		}
		o.pendingIndex = len(still)
		still = append(still, o)
	}
	clear(in.pending[len(still):])
	in.pending = still
	for _, r := range in.askedRanges {
		r.pending = false
	}
	in.pendingRanges = slices.DeleteFunc(in.pendingRanges, func(r *TrackedRange) bool { return !r.pending })
	in.askedRanges = nil
}

// markChanged marks the reads affected by a change of id as pending. An id without a key stands for a whole table,
// or for all tables that share one set of placement groups.
func (f *ReadWriteSet) markChanged(in *partitionReads, id object.ID) {
	ranges := in.rangesByTable[id.Table()]
	if id.Key() == "" {
		ranges = in.ranges
		for _, o := range in.objects {
			if t := f.tables[o.ID.Table()]; o.ID.Table() == id.Table() || t != nil && t.Grouped() && t.Placement.Group.ID == id.Table() {
				in.markPending(o)
			}
		}
	} else if o := f.objects[id]; o != nil && o.partitionSet == in {
		in.markPending(o)
	}
	for _, r := range ranges {
		if !r.pending && r.mayContain(id) {
			r.pending = true
			in.pendingRanges = append(in.pendingRanges, r)
		}
	}
}

// mayContain reports whether id may be in the range. An id without a key stands for a whole table or group of
// tables and always matches.
func (r *TrackedRange) mayContain(id object.ID) bool {
	if id.Key() == "" {
		return true
	}
	return slices.ContainsFunc(r.Spans, func(s command.Span) bool { return s.Start <= id && id < s.End })
}

// ChecksForObjects returns the checks and the change query to send with a point read of targets in partition p. The
// partition validates the checks against the state that the read sees. ChecksForObjects fails only if ctx is done.
func (f *ReadWriteSet) ChecksForObjects(ctx context.Context, p object.PartitionID, targets []command.Target) (*command.TransactionPart, command.ChangeQuery, error) {
	f.MarkPending(p, targets)
	return f.buildChecks(ctx, f.readsIn(p), maxDirectChecks)
}

// MarkPending marks the targets that the transaction has read before, so that the next request to partition p
// validates them.
func (f *ReadWriteSet) MarkPending(p object.PartitionID, targets []command.Target) {
	in := f.readsIn(p)
	for i := range targets {
		if o := f.objects[targets[i].ID]; o != nil && o.partitionSet == in {
			in.markPending(o)
		}
	}
}

// ChecksForRanges is like ChecksForObjects, for a range read. The argument objects must be true if the caller will
// call ReadWriteSet.Read for each object found in the ranges.
func (f *ReadWriteSet) ChecksForRanges(ctx context.Context, p object.PartitionID, objects bool) (*command.TransactionPart, command.ChangeQuery, error) {
	if objects {
		return f.buildChecks(ctx, f.readsIn(p), maxDirectChecksForScan)
	}
	return f.buildChecks(ctx, f.readsIn(p), 0)
}

func (f *ReadWriteSet) buildChecks(ctx context.Context, in *partitionReads, limit int) (_ *command.TransactionPart, _ command.ChangeQuery, err error) {
	objects, ranges, since := f.beginValidation(in, true, limit)
	b := partBuilder{f: f}
	for _, r := range ranges {
		b.add(r)
	}
	if b.part.Effects, err = timeslice.Grow(ctx, b.part.Effects, len(objects)); err != nil {
		return nil, since, context.Cause(ctx)
	}
	for i, o := range objects {
		if pollCancel(ctx, i) {
			return nil, since, context.Cause(ctx)
		}
		b.effect(command.Effect{Target: command.Target{ID: o.ID, Version: o.Version, Arriving: o.Arriving}, Revision: o.Revision, Used: o.columnsToCheck()})
	}
	return b.done(), since, nil
}

// PendingValidation lists the validation that is needed to prove that all reads belong to one read view.
type PendingValidation struct {
	Objects []*TrackedObject
	Ranges  []*TrackedRange
	// Partitions are the partitions to ask, each with its change query in Since. They must be asked even if they
	// have no reads to validate.
	Partitions []object.PartitionID
	Since      []command.ChangeQuery
	// MayHaveReverted is the subset of Partitions in which validation cannot rule out that data changed and then
	// changed back since the read view.
	MayHaveReverted []object.PartitionID
}

// PendingValidation returns the validation that is still needed. The held argument lists the partitions whose reads
// are already known to be valid, except for pending reads. If inDoubt is true, the result includes the objects that
// only the oracle can locate.
func (f *ReadWriteSet) PendingValidation(held []object.PartitionID, inDoubt bool) (u PendingValidation) {
	for _, p := range f.parts {
		in := f.byPartition[p]
		switch {
		case p == 0 && inDoubt:
			u.Objects = append(u.Objects, in.objects...)
			continue
		case p == 0, len(in.objects)+len(in.ranges) == 0,
			!in.changesUnknown && len(in.pending)+len(in.pendingRanges) == 0 && slices.Contains(held, p):
			continue
		}
		objects, ranges, since := f.beginValidation(in, false, maxDirectChecks)
		u.Objects, u.Ranges = append(u.Objects, objects...), append(u.Ranges, ranges...)
		u.Partitions, u.Since = append(u.Partitions, p), append(u.Since, since)
		if len(ranges) > 0 || slices.ContainsFunc(objects, (*TrackedObject).mayHaveReverted) {
			u.MayHaveReverted = append(u.MayHaveReverted, p)
		}
	}
	return u
}

// MarkLocked records that an object was locked. If it was read earlier, it may have changed before the lock was
// granted. It is marked as pending because the statement may fail before it rereads the object.
func (f *ReadWriteSet) MarkLocked(id object.ID) {
	if o := f.objects[id]; o != nil && o.partitionSet != nil && o.partitionSet.partition != 0 {
		o.partitionSet.markPending(o)
	}
}

// AllReadsLocked reports whether the transaction has read only a few objects and no ranges in partition p, none of
// those objects awaits validation, and the locked callback returns true for each of them.
func (f *ReadWriteSet) AllReadsLocked(p object.PartitionID, locked func(object.ID) bool) bool {
	in := f.byPartition[p]
	return in != nil && !in.changesUnknown && len(in.ranges)+len(in.pending) == 0 && len(in.objects) <= maxDirectChecksForScan &&
		!slices.ContainsFunc(in.objects, func(o *TrackedObject) bool { return !locked(o.ID) })
}

// InDoubt reports whether the read set has objects that only the oracle can locate.
func (f *ReadWriteSet) InDoubt() bool {
	in := f.byPartition[0]
	return in != nil && len(in.objects) > 0
}
