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
	race := lookupRace{rangeScan: q.rangeScan(), read: q, env: &q.evaluator.Env, view: &q.visibleState.LayeredView, planned: q.read.Lookup}
	if q.prog.VolatileFilter { // it must run for every object
		race.view.ClearRestriction()
		return nil
	}
	race.options.MaxBytes = q.m.Config.WorkMemBytes
	readsEntriesOnly := q.visibleState.HasNoLayers() && !q.read.View.Track && len(q.overlay) == 0 && len(q.prog.Joins) == 0
	if readsEntriesOnly {
		race.options.Needed = q.prog.Needed
	}
	if q.read.View.MaxMatches > 0 { // a failed attempt would have effects
		return race.try(race.planned, 0)
	}
	if readsEntriesOnly {
		race.options.Filter = q.prog.Filter
	}
	var limit int64
	if q.returnsObjects() {
		limit = q.read.Limit
	}
	return race.run(limit)
}

// probe implements racer.
func (q *Query) probe(r objects.Record) (bool, error) {
	q.discarded++
	return q.accepts(r)
}

// collectTopN implements racer.
func (q *Query) collectTopN(f *indexes.Scanner, n *indexes.TopN) (whole bool, err error) {
	if len(q.read.Lookup.Spans) == 1 && q.readsOnlyStoredObjects() {
		n.Offset, n.FilterColumns = q.read.Unneeded.Offset, q.prog.Early
	}
	var looked []command.Span
	var searchedLayers bool
	if !q.visibleState.HasNoLayers() && !q.read.View.Track && q.read.View.MaxMatches == 0 { // the read need not report what it has scanned
		searchedLayers, whole, err = f.CollectVisibleTopN(n, q.judge)
	}
	if !searchedLayers && err == nil {
		looked, whole, err = f.CollectTopN(n, q.prog.Filter != nil, q.judgeStored)
	}
	q.discarded += n.Skipped
	if whole && err == nil {
		q.looked, q.results.Skipped = looked, n.Skipped
	}
	return whole, err
}

// topN implements racer.
func (q *Query) topN() *indexes.TopN {
	tracksTooMany := q.read.View.Track && len(q.read.Lookup.Spans) > indexes.MaxTopNSpans
	if tracksTooMany || !q.returnsObjects() {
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
