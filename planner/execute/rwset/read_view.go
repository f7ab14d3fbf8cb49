package rwset

import (
	"slices"
	"strings"

	"github.com/cespare/xxhash/v2"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
)

// All reads of a transaction were current at one point in time, its read view. Moving the read view forward takes a
// request to every partition that the transaction has read from. That is unnecessary if a newly read object had the
// same value in the existing read view, which is the case if the object is not among the changes that its partition
// has reported since then. (The lazy snapshot algorithm of Riegel, Felber and Fetzer, 2006, likewise extends a
// snapshot only when it meets a newer version.)

// changeHistory lists the objects that changed in a partition during an interval. The interval starts at or before
// the read view and ends at the partition's last response.
type changeHistory struct {
	known   bool
	changed []uint64 // hashes of ids
}

const (
	// maxHistory limits the number of changes remembered for one partition.
	maxHistory = 256
	// maxCheckedObjects limits how many objects of one response are looked up in the change history. It also limits
	// how many rows are examined to prove that a placement group has not moved.
	maxCheckedObjects = 32
)

// add appends the changes since the previous response.
func (h *changeHistory) add(changes *command.ChangeList) {
	h.known = h.known && changes.Index != 0 && !changes.All && len(h.changed)+len(changes.Objects) <= maxHistory
	for _, id := range changes.Objects {
		if h.known = h.known && id.Key() != ""; !h.known {
			return
		}
		h.changed = append(h.changed, xxhash.Sum64String(string(id)))
	}
}

// unchanged reports whether the object is known not to have changed.
func (h *changeHistory) unchanged(id object.ID) bool {
	return h.known && (len(h.changed) == 0 || !slices.Contains(h.changed, xxhash.Sum64String(string(id))))
}

// checkAgainstReadView is called for each object in the last response. It clears f.consistent unless the object is
// known to have had the same value in the read view.
func (f *ReadWriteSet) checkAgainstReadView(id object.ID, at Place, revision object.Revision) {
	in := f.responder
	f.responseObjects++
	f.consistent = f.consistent && in != nil && in.partition == at.Partition && !at.InDoubt && f.responseObjects <= maxCheckedObjects &&
		in.history.unchanged(id) && (revision != 0 || f.ownedThroughout(in, id, at))
}

// ownedThroughout reports whether the partition has owned the id of a missing object ever since the read view, so
// that the object cannot have existed elsewhere.
//
// With static placement, it is enough that the partition is the id's home: if the object had been elsewhere and then
// moved back, it would appear in the change history. With placement groups, the transaction must have read another
// row of the same group in this partition, and that row must be unchanged. This proves that the group has not moved.
func (f *ReadWriteSet) ownedThroughout(in *partitionReads, id object.ID, at Place) bool {
	t := f.tables[id.Table()]
	if t == nil {
		return false
	}
	if !t.Grouped() {
		return t.Placement.Static && at.Version == 0
	}
	start := t.GroupPrefix(id)
	return start != "" && slices.ContainsFunc(in.objects[:min(len(in.objects), maxCheckedObjects)], func(o *TrackedObject) bool {
		of := f.tables[o.ID.Table()]
		return o.Revision != 0 && !o.pending && of != nil && of.Grouped() && of.Placement.Group.ID == t.Placement.Group.ID &&
			strings.HasPrefix(o.ID.Key(), start.Key()) && in.history.unchanged(o.ID)
	})
}

// IsConsistent reports whether all reads are known to belong to the read view. Call it after RecordChanges and after
// recording the objects of the response.
//
// The catalog argument is the newest catalog version. The result is false if it differs from the version passed to
// MarkConsistent, because a schema change commits together with rows, and the responding partition may not have seen
// that commit.
func (f *ReadWriteSet) IsConsistent(catalog uint64) bool {
	f.responder = nil
	return f.consistent && catalog == f.catalog
}

// AdvanceReadView starts a new read view, at or after the time of every response received so far. Call
// MarkConsistent after the reads have been validated for the new read view.
func (f *ReadWriteSet) AdvanceReadView() {
	f.consistent, f.responder = false, nil
	for _, p := range f.parts {
		in := f.byPartition[p]
		in.history = changeHistory{known: in.since != 0, changed: in.history.changed[:0]}
	}
}

// MarkConsistent records that all reads were current at one point in time after AdvanceReadView. catalog is a
// catalog version that was published before that point.
func (f *ReadWriteSet) MarkConsistent(catalog uint64) { f.consistent, f.catalog = true, catalog }
