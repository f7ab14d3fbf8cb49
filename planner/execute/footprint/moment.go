package footprint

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

// changeHistory lists the objects that changed in a partition between a state no later than the read view and the
// partition's last response.
type history struct {
	known   bool
	changed []uint64 // hashes of ids
}

const (
	// maxHistory limits the number of changes remembered for one partition.
	maxHistory = 256
	// maxCheckedObjects limits how many objects of one response are looked up in the change history. It also limits
	// how many rows are examined to prove that a placement group has not moved.
	maxJudged = 32
)

// add appends the changes since the previous response.
func (h *history) add(changes *command.Changes) {
	h.known = h.known && changes.Index != 0 && !changes.All && len(h.changed)+len(changes.Objects) <= maxHistory
	for _, id := range changes.Objects {
		if h.known = h.known && id.Key() != ""; !h.known {
			return
		}
		h.changed = append(h.changed, xxhash.Sum64String(string(id)))
	}
}

// unchanged reports whether the object is known not to have changed.
func (h *history) untouched(id object.ID) bool {
	return h.known && (len(h.changed) == 0 || !slices.Contains(h.changed, xxhash.Sum64String(string(id))))
}

// checkAgainstReadView clears f.consistent unless an object of the last response is known to have had the same
// value in the read view.
func (f *Footprint) judge(id object.ID, at Place, revision object.Revision) {
	in := f.answered
	f.judged++
	f.held = f.held && in != nil && in.partition == at.Partition && !at.Doubt && f.judged <= maxJudged &&
		in.history.untouched(id) && (revision != 0 || f.owned(in, id, at))
}

// ownedThroughout reports whether the partition has owned the id of a missing object ever since the read view, so
// that the object cannot have existed elsewhere. With static placement, the home partition reports a change when an
// object returns to it. A placement group has not moved if one of its rows has stayed unchanged.
func (f *Footprint) owned(in *reads, id object.ID, at Place) bool {
	t := f.tables[id.Table()]
	if t == nil {
		return false
	}
	if !t.Grouped() {
		return t.Placement.Static && at.Version == 0
	}
	start := t.GroupStart(id)
	return start != "" && slices.ContainsFunc(in.objects[:min(len(in.objects), maxJudged)], func(o *Object) bool {
		of := f.tables[o.ID.Table()]
		return o.Revision != 0 && !o.due && of != nil && of.Grouped() && of.Placement.Group.ID == t.Placement.Group.ID &&
			strings.HasPrefix(o.ID.Key(), start.Key()) && in.history.untouched(o.ID)
	})
}

// IsConsistent reports whether all reads are known to belong to the read view. Call it after RecordChanges and
// after recording the objects of the response. catalog is the newest catalog version. It is compared because a
// schema change commits together with rows, and the responding partition may not have seen that commit.
func (f *Footprint) Holds(catalog uint64) bool {
	f.answered = nil
	return f.held && catalog == f.catalog
}

// AdvanceReadView abandons the read view in favor of one that is no earlier than any response so far. Call
// MarkConsistent after the reads have been validated for the new read view.
func (f *Footprint) Advance() {
	f.held, f.answered = false, nil
	for _, p := range f.parts {
		in := f.in[p]
		in.history = history{known: in.since != 0, changed: in.history.changed[:0]}
	}
}

// MarkConsistent records that all reads were current at one point in time after AdvanceReadView. catalog is a
// catalog version that was published before that point.
func (f *Footprint) Proven(catalog uint64) { f.held, f.catalog = true, catalog }
