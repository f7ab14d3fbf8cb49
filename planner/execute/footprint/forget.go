package footprint

import (
	"slices"

	"github.com/ssmr/ssmr/internal/object"
)

// Mark is a moment between two reads.
type Mark struct{ objects, ranges int }

// Mark returns the present one.
func (f *Footprint) Mark() Mark { return Mark{len(f.order), len(f.ranges)} }

// Forget takes back what was first read since a mark, of which the client has learnt nothing. Nobody may read on in these ranges.
// All that stays is compared anew: a question about it may have been left without an answer.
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

// ForgetObjects takes back the objects that were first read since a mark, but for those that keep names or that were ever written.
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
