package reads

import (
	"slices"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/partitions/state/conflicts"
	"github.com/ssmr/ssmr/partitions/state/indexes"
	"github.com/ssmr/ssmr/partitions/state/objects"
)

// A transaction that deletes or updates the first rows of a query again and again would make each read pass all the
// stored rows that it has replaced so far. A read with a limit and a partial overlay therefore first skips the leading
// objects that cannot be in its result, and tells the sender how far it got (command.ResumePoint).

// restrictScan narrows the objects that a read of key ranges visits.
func (q *Query) restrictScan() (err error) {
	l := q.read.Lookup
	resumable := q.read.View.MaxMatches > 0 && q.read.Limit > 0 && !q.prog.VolatileFilter &&
		q.visibleState.HasNoLayers() && len(q.visibleState.Hidden) == 0
	switch {
	case l == nil && resumable && len(q.spans) == 1:
		return q.skipLeadingObjects()
	case l == nil:
		return nil
	case resumable && len(l.Spans) == 1 && len(l.Terms) == 0 && object.OID(l.Spans[0].Start.Table()) == l.Index &&
		object.TableID(l.Index) != q.read.Table && (!q.read.View.Track || q.visitsAllMatches()):
		return q.skipLeadingEntries()
	}
	if err := q.applyIndexLookup(); err != nil {
		return err
	}
	q.unvisited = int64(len(q.visibleState.Matches()))
	return q.keepFirstByOwnKey()
}

// visitsAllMatches reports whether the scan cannot stop before the end of its spans. Only then does its fingerprint
// cover all objects of the skipped index entries.
func (q *Query) visitsAllMatches() bool {
	return len(q.prog.OrderBy) > 0 && !q.prog.KeyOrder && q.presortedTerms() == 0
}

// skippedPrefix is the part of a span that a read does not scan.
type skippedPrefix struct {
	q       *Query
	rest    command.Span
	reverse bool
	version uint64
	found   conflicts.Fingerprint
}

// resume returns the prefix that the sender's resume point allows to skip.
func (q *Query) resume(span command.Span, reverse bool) (p *skippedPrefix, err error) {
	p = &skippedPrefix{q: q, rest: span, reverse: reverse}
	if p.version, err = q.visibleState.Stored().LastTouched(q.read.Table); err != nil {
		return nil, err
	}
	if from := &q.read.View.Resume; from.Key != "" && from.Fingerprint.Index == p.version && span.Start <= from.Key && from.Key <= span.End {
		*p.boundary() = from.Key
		p.found.Merge(from.Fingerprint)
	}
	return p, nil
}

// boundary returns the end of p.rest at which the scan begins.
func (p *skippedPrefix) boundary() *object.ID {
	if p.reverse {
		return &p.rest.End
	}
	return &p.rest.Start
}

// of returns the skipped part of the original span.
func (p *skippedPrefix) of(span command.Span) command.Span {
	if p.reverse {
		return command.Span{Start: p.rest.End, End: span.End}
	}
	return command.Span{Start: span.Start, End: p.rest.Start}
}

// extend skips the next stored object, whose key in the span is given. It returns false if the object may be in the
// result.
func (p *skippedPrefix) extend(key, id object.ID, r objects.Record) (bool, error) {
	q := p.q
	if command.SpanSet(q.spans).Has(id) {
		accepted, err := q.accepts(r)
		switch matched := conflicts.InReadSet(accepted, err); {
		case !matched && err != nil:
			return false, err
		case matched && q.overlay.find(id) == nil:
			return false, nil
		case matched:
			p.found.Add([]byte(id), r.Revision)
		}
	}
	if *p.boundary() = key; !p.reverse {
		p.rest.Start += "\x00"
	}
	q.matches.skipped++
	return true, nil
}

// report puts the end of the prefix into the response.
func (p *skippedPrefix) report() {
	p.q.matches.resume = command.ResumePoint{Key: *p.boundary(), Fingerprint: p.found.Summary(p.version)}
}

// skipLeadingObjects narrows the only span of a read without an index lookup.
func (q *Query) skipLeadingObjects() error {
	span := q.spans[0]
	p, err := q.resume(span, q.read.Reverse)
	if err != nil {
		return err
	}
	open := span // the part that precedes all new rows of the overlay, which the scan must visit
	for _, o := range q.overlay.in(span) {
		if o.Row != nil && p.reverse {
			open.Start = o.ID + "\x00"
		} else if o.Row != nil {
			open.End = min(open.End, o.ID)
		}
	}
	if open.Start, open.End = max(open.Start, p.rest.Start), min(open.End, p.rest.End); open.Start > open.End {
		return nil
	}
	w, err := q.visibleState.Walk(open, p.reverse)
	if err != nil {
		return err
	}
	for more := true; more && err == nil; {
		if more, err = w.Next(); more && err == nil {
			id := object.ID(w.ID)
			more, err = p.extend(id, id, w.Record)
		}
	}
	if closeErr := w.Close(); err == nil {
		err = closeErr
	}
	p.report()
	q.spans[0] = p.rest
	q.fingerprint.Merge(q.matches.resume.Fingerprint)
	return err
}

// skipLeadingEntries narrows the only span of the read's index lookup, and then applies the lookup.
func (q *Query) skipLeadingEntries() error {
	l := q.read.Lookup
	f, err := indexes.NewScanner(&q.evaluator.Env, &q.visibleState.LayeredView, q.t, l, indexes.Options{MaxBytes: q.m.Config.WorkMemBytes})
	if f == nil || err != nil {
		return err
	}
	p, err := q.resume(l.Spans[0], l.Reverse || l.Order == 0 && q.read.Reverse)
	if err == nil {
		err = f.VisitLeading(p.rest, p.reverse, p.extend)
	}
	if err != nil {
		return err
	}
	p.report()
	read, narrowed := *q.read, *l
	narrowed.Spans, read.Lookup = []command.Span{p.rest}, &narrowed
	q.read = &read
	if err := q.applyIndexLookup(); err != nil || !q.visibleState.IsRestricted() { // a full scan visits the prefix again
		return err
	}
	q.fingerprint.Merge(q.matches.resume.Fingerprint)
	if q.looked != nil {
		q.looked = command.NewSpanSet(append(slices.Clip(q.looked), p.of(l.Spans[0])))
	}
	return nil
}
