package reads

import (
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/partitions/state/conflicts"
	"github.com/ssmr/ssmr/partitions/state/indexes"
	"github.com/ssmr/ssmr/partitions/state/objects"
)

// applyIndexLookup restricts the read to the objects that its index lookup finds.
func (q *Query) applyIndexLookup() error {
	if q.prog.VolatileFilter || q.read.View.MaxMatches > 0 { // an attempt would have effects
		return q.tryLookup(q.read.Lookup, 0)
	}
	var limit int64
	if q.returnsObjects() {
		limit = q.read.Limit
	}
	return q.rangeScan().raceLookup(q, &q.visibleState.LayeredView, q.read.Lookup, limit)
}

// probe implements racer.
func (q *Query) probe(r objects.Record) (bool, error) {
	q.discarded++
	return q.accepts(r)
}

// tryLookup implements racer.
func (q *Query) tryLookup(l *command.IndexLookup, maxEntries int) error {
	env := &q.evaluator.Env
	o := indexes.Options{MaxBytes: q.m.Config.WorkMemBytes, MaxEntries: maxEntries}
	if q.visibleState.HasNoLayers() && !q.read.View.Track && len(q.overlay) == 0 && len(q.prog.Joins) == 0 {
		o.Needed = q.prog.Needed
		if q.read.View.MaxMatches == 0 {
			o.Filter = q.prog.Filter
		}
	}
	var first *indexes.TopN
	if l == q.read.Lookup { // ReadChunk.ScannedSpans cannot refer to a rival
		first = q.topN()
	}
	if first == nil {
		return indexes.RestrictScan(env, &q.visibleState.LayeredView, q.t, l, q.prog.VolatileFilter, o)
	}
	if len(l.Rivals) == 0 { // the entries are in the order of the read, so the key ranges cannot compete
		o.MaxEntries = 0
	}
	f, err := indexes.NewScanner(env, &q.visibleState.LayeredView, q.t, l, o)
	if f == nil || err != nil {
		return err
	}
	if len(l.Spans) == 1 && q.readsOnlyStoredObjects() {
		first.Offset, first.FilterColumns = q.read.Unneeded.Offset, q.prog.Early
	}
	looked, whole, err := q.collectTopN(f, first)
	q.discarded += first.Skipped
	if err != nil || !whole {
		return err
	}
	q.looked, q.results.Skipped = looked, first.Skipped
	return f.Restrict()
}

// collectTopN calls indexes.Scanner.CollectTopN. It also searches the staged entries, unless the read must report what it has
// scanned.
func (q *Query) collectTopN(f *indexes.Scanner, n *indexes.TopN) (looked []command.Span, whole bool, _ error) {
	if !q.visibleState.HasNoLayers() && !q.read.View.Track && q.read.View.MaxMatches == 0 {
		if used, whole, err := f.CollectVisibleTopN(n, q.judge); used || err != nil {
			return nil, whole, err
		}
	}
	return f.CollectTopN(n, q.prog.Filter != nil, q.judgeStored)
}

// topN returns how the lookup provides the first objects of a read with a limit, or nil if it does not.
func (q *Query) topN() *indexes.TopN {
	tracksTooMany := q.read.View.Track && len(q.read.Lookup.Spans) > indexes.MaxTopNSpans
	if tracksTooMany || !q.returnsObjects() || q.prog.VolatileFilter {
		return nil
	}
	return q.rangeScan().topN(q.read.Lookup, q.read.Limit, q.read.Unneeded.AfterInSpan)
}

func (q *Query) rangeScan() rangeScan {
	return rangeScan{t: q.t, expr: &q.prog.PushdownExpr, spans: q.spans, reverse: q.read.Reverse}
}

// returnsObjects reports whether each object that passes the filter becomes one result row.
func (q *Query) returnsObjects() bool {
	p := q.prog
	return !p.Distinct && len(p.GroupBy)+len(p.Aggregates)+len(p.Joins) == 0
}

// judgeStored is like judge, for a stored version that may not be the visible one.
func (q *Query) judgeStored(id object.ID, r objects.Record) (indexes.Verdict, error) {
	if overridden, err := q.visibleState.IsOverridden(id); overridden || err != nil {
		return indexes.Replaced, err // the index entry is outdated, and the scan visits the layer's object anyway
	}
	return q.judge(id, r)
}

// judge decides what an object that the index has found contributes to the read. It uses r only if there is a filter.
func (q *Query) judge(id object.ID, r objects.Record) (indexes.Verdict, error) {
	if !q.rangeScan().has(id) {
		return indexes.Rejected, nil
	}
	if q.prog.Filter != nil {
		if accepted, err := q.accepts(r); !conflicts.InReadSet(accepted, err) {
			q.discarded++
			return indexes.Rejected, err
		}
	}
	if q.overlay.find(id) != nil {
		return indexes.Replaced, nil
	}
	q.matches.add([]byte(id))
	return indexes.Accepted, nil
}

// beyondScannedSpans reports whether a tracked read must ignore an object. The scan visits all objects of the layers, but
// its fingerprint may cover only those with an index entry in q.looked. Enough other objects sort before the rest.
func (q *Query) beyondScannedSpans(w *objects.Iterator) (bool, error) {
	if q.looked == nil || !q.read.View.Track || q.visibleState.HasNoLayers() {
		return false, nil
	}
	n := q.t.Maintained(q.read.Lookup.Index)
	if n == nil {
		return false, nil
	}
	if err := q.t.Decode(q.evaluator, w.Record, q.evaluator.Row, n.Columns, q.schema.Partition); err != nil {
		return false, err
	}
	return !indexes.MatchesLookup(n, &command.IndexLookup{Index: n.OID, Spans: q.looked}, object.ID(w.ID), &q.evaluator.Env), nil
}
