package rwset

import (
	"slices"
	"sort"

	"github.com/ssmr/ssmr/internal/object"
)

// ReadMark is a position in the sequence of a transaction's reads.
type ReadMark struct{ objects, ranges int }

// Mark returns the current position, for use with Forget and ForgetObjects.
func (f *ReadWriteSet) Mark() ReadMark { return ReadMark{f.added, len(f.ranges)} }

// Forget removes the objects and ranges that were first read after a mark. The caller must ensure that the client
// has seen no result of those reads, and that no open scan will extend the removed ranges. Forget also marks all
// remaining reads for validation, because a validation request for them may have gone unanswered.
func (f *ReadWriteSet) Forget(since ReadMark) {
	f.ForgetObjects(since, func(object.ID) bool { return false })
	f.ForgetRanges(since)
	for _, in := range f.byPartition {
		in.changesUnknown = true
	}
}

// ForgetRanges removes the ranges that were first read after a mark. Their scans must have reached the end without an error.
func (f *ReadWriteSet) ForgetRanges(since ReadMark) {
	for _, r := range slices.Backward(f.ranges[since.ranges:]) { // each is the last of its lists
		f.countParams(r.Context.Params, -1)
		f.bytes -= r.size
		in := f.byPartition[r.Partition]
		in.ranges, in.rangesByTable[r.Table] = withoutLast(in.ranges), withoutLast(in.rangesByTable[r.Table])
		if in.rangesByQuery[r.query] = withoutLast(in.rangesByQuery[r.query]); len(in.rangesByQuery[r.query]) == 0 {
			delete(in.rangesByQuery, r.query)
		}
		r.pending = false
	}
	f.ranges = slices.Delete(f.ranges, since.ranges, len(f.ranges))
	for _, in := range f.byPartition {
		in.pendingRanges = slices.DeleteFunc(in.pendingRanges, func(r *TrackedRange) bool { return !r.pending })
	}
}

func withoutLast[T any](list []T) []T {
	return slices.Delete(list, len(list)-1, len(list))
}

// ForgetObjects removes the objects that were first read after a mark. An object stays if keep(id) is true or if the
// transaction has ever written it.
func (f *ReadWriteSet) ForgetObjects(since ReadMark, keep func(object.ID) bool) {
	first := sort.Search(len(f.order), func(i int) bool { return f.order[i].ordinal >= since.objects })
	kept := slices.DeleteFunc(f.order[first:], func(o *TrackedObject) bool {
		if o.listed || keep(o.ID) {
			return false
		}
		o.removeFromPartition()
		delete(f.objects, o.ID)
		f.bytes -= objectBytes + int64(len(o.ID))
		return true
	})
	f.order = f.order[:first+len(kept)]
}
