package reads

import (
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/partitions/state/objects"
)

// The last rows of a group are what a chat, a feed or a history reads again and again. The cache keeps them
// (objects.Tail), and a read that finds them there needs no snapshot.

// tailing is what a read of the last rows of a group has.
type tailing struct {
	wanted bool
	found  bool
	ticket uint64              // where it was not found in the cache
	left   objects.TailObjects // to be visited
}

// wantsTail reports whether the read means the last objects of the one group that it reads, whatever they are, and tells nothing of
// them beside its answer.
func (q *Query) wantsTail() bool {
	r, v := q.read, &q.read.View
	if !r.Reverse || r.Limit <= 0 || r.Limit > objects.MaxTailObjects || r.Lookup != nil || r.CheckIndexes || len(r.Targets) > 0 ||
		v.Track || len(v.Overlay) > 0 || v.Checks != nil {
		return false
	}
	if start := q.t.TailStart(r.Spans[0].Start); start == "" || r.Spans[0] != command.GroupSpan(r.Table, start) {
		return false
	}
	p := q.m.Programs.Known(r.Program)
	return p != nil && p.KeyOrder && p.Filter == nil && !p.Distinct && len(p.Joins)+len(p.Aggregates)+len(p.GroupBy) == 0
}

// findTail looks for the tail in the cache, before a snapshot is taken.
func (q *Query) findTail() {
	if q.tail.wanted = q.wantsTail(); !q.tail.wanted {
		return
	}
	partial := q.newest.partial() // also before the look: a transaction that it sees in part may end right after it
	tail, ticket := q.m.Cache.Tail(q.read.Spans[0].Start, int(q.read.Limit))
	if q.tail.ticket = ticket; tail != nil && !partial && !q.newest.partial() {
		q.tail.found, q.tail.left = true, tail.Objects()
	}
}

// readTail reads a tail that was not found from the snapshot, if it is likely to be small enough.
func (q *Query) readTail() error {
	if !q.tail.wanted || q.tail.found || !q.home || !q.visibleState.Plain() ||
		q.m.Average(q.read.Table)*int(q.read.Limit) > objects.MaxTailBytes/2 {
		return nil
	}
	tail, err := q.visibleState.ReadTail(&q.m.Cache, q.read.Spans[0], int(q.read.Limit), q.tail.ticket)
	if tail != nil {
		q.tail.found, q.tail.left = true, tail.Objects()
	}
	return err
}

func (q *Query) visitTail() error {
	for len(q.tail.left) > 0 {
		r, err := q.tail.left.Next()
		if err == nil {
			err = q.look(r)
		}
		if err != nil {
			return err
		}
	}
	return nil
}
