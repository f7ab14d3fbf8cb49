package footprint

import (
	"slices"

	"github.com/ssmr/ssmr/internal/object"
)

// ReadMark is a position in the sequence of a transaction's reads.
type Mark struct{ objects, ranges int }

// Mark returns the current position, for use with Forget and ForgetObjects.
func (f *Footprint) Mark() Mark { return Mark{len(f.order), len(f.ranges)} }

// Forget removes the objects and ranges that were first read after a mark. The client must not have seen any result
// of those reads, and no scan may extend the removed ranges. All remaining reads are validated again, because a
// validation request for them may have gone unanswered.
func (f *Footprint) Forget(since Mark) {
	f.ForgetObjects(since, func(object.ID) bool { return false })
	gone := make(map[*Range]bool)
	for _, r := range f.ranges[since.ranges:] {
		f.countParams(r.Context.Params, -1)
		gone[r] = true
		f.bytes -= r.size
	}
	f.ranges = slices.Delete(f.ranges, since.ranges, len(f.ranges))
	isGone := func(r *Range) bool { return gone[r] }
	for _, in := range f.in {
		in.ranges, in.dueRanges = slices.DeleteFunc(in.ranges, isGone), slices.DeleteFunc(in.dueRanges, isGone)
		for question, list := range in.questions {
			in.questions[question] = slices.DeleteFunc(list, isGone)
		}
		in.lost = true
	}
}

// ForgetObjects removes the objects that were first read after a mark, unless keep returns true for them or they
// were ever written.
func (f *Footprint) ForgetObjects(since Mark, keep func(object.ID) bool) {
	kept := slices.DeleteFunc(f.order[since.objects:], func(o *Object) bool {
		if o.listed || keep(o.ID) {
			return false
		}
		o.leave()
		delete(f.objects, o.ID)
		f.bytes -= objectBytes + int64(len(o.ID))
		return true
	})
	f.order = f.order[:since.objects+len(kept)]
}
