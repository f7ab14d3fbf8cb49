package reads

import (
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/partitions/state/objects"
)

// Chats, feeds and histories read the last rows of a placement group over and over. The cache holds these rows
// (objects.SpanTail), and a read that finds them there needs no snapshot.

// tailRead is the state of a query that reads the last rows of a placement group.
type tailRead struct {
	wanted bool
	found  bool
	ticket uint64               // cache ticket, if the tail was not cached
	left   objects.TailIterator // objects not visited yet
}

// wantsTail reports whether the read asks for the last rows of a single placement group, with no filter and no read
// set tracking.
func (q *Query) wantsTail() bool {
	r, v := q.read, &q.read.View
	if !r.Reverse || r.Limit <= 0 || r.Limit > objects.MaxTailObjects || r.Lookup != nil || r.CheckIndexes || len(r.Targets) > 0 ||
		v.Track || len(v.Overlay) > 0 || v.Checks != nil {
		return false
	}
	if start := q.t.TailStart(r.Spans[0].Start); start == "" || r.Spans[0] != command.GroupSpan(r.Table, start) {
		return false
	}
	p := q.m.ExprCache.Peek(r.PushdownExpr)
	return p != nil && p.KeyOrder && p.Filter == nil && !p.Distinct && len(p.Joins)+len(p.Aggregates)+len(p.GroupBy) == 0
}

// findTail looks for the tail in the cache. It is called before a snapshot is taken.
func (q *Query) findTail() {
	if q.tail.wanted = q.wantsTail(); !q.tail.wanted {
		return
	}
	partial := q.latest.mayBePartial() // check before the lookup as well: a partly applied transaction may finish right after it
	tail, ticket := q.m.Cache.Tail(q.read.Spans[0].Start, int(q.read.Limit))
	if q.tail.ticket = ticket; tail != nil && !partial && !q.latest.mayBePartial() {
		q.tail.found, q.tail.left = true, tail.Objects()
	}
}

// readTail reads an uncached tail from the snapshot and caches it, if it is likely to be small enough.
func (q *Query) readTail() error {
	if !q.tail.wanted || q.tail.found || !q.home || !q.visibleState.HasNoLayers() ||
		q.m.AverageRowBytes(q.read.Table)*int(q.read.Limit) > objects.MaxTailBytes/2 {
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
			err = q.processRecord(r)
		}
		if err != nil {
			return err
		}
	}
	return nil
}
