package operator

import (
	"github.com/ssmr/ssmr/planner/plans/plan"
)

// lookahead is the part of a window partition after the current row that the window's functions may read.
type lookahead struct {
	rows  int64 // number of following rows
	peers bool  // all peers of the current row
	all   bool  // the whole partition
}

// measureLookahead sets r.needs. The offsets of the frames must have been evaluated.
func (r *windowRows) measureLookahead() {
	r.needs.all = r.plan.NeedsWholePartitions()
	for i := 0; i < len(r.plan.Functions) && !r.needs.all; i++ {
		f := &r.plan.Functions[i]
		if offset, sign := f.RowOffset(); sign != 0 {
			rows := int64(1)
			if offset != nil {
				v, err := offset.Eval(r.run.Env)
				if rows = 0; err == nil && !v.IsNull() { // the function itself reports an error
					rows = v.Int()
				}
			}
			r.needs.rows = max(r.needs.rows, rows*sign)
		} else if f.UsesFrame() {
			r.needs.peers = r.needs.peers || f.Frame.Mode != plan.RowsFrame || f.Frame.Exclude > plan.ExcludeCurrentRow
			if f.Frame.End.Kind == plan.OffsetFollowing {
				r.needs.rows = max(r.needs.rows, r.frames[i].endOffset.Int())
			}
		}
	}
}

// canCompute reports whether enough of an incomplete partition has been read to compute the current row. A partition that
// has spilled is read to its end, because alternating writes and reads would be slow.
func (r *windowRows) canCompute() bool {
	p := &r.part
	return !r.needs.all && p.rows.disk == nil && int64(p.rows.count-r.at) > r.needs.rows &&
		(!r.needs.peers || p.peers.of(r.at) < p.peers.groups-1)
}
