package rwset

import (
	"context"
	"math"
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/internal/sql/index"
)

// candidateSearch finds the buffered rows that may be in the result of a range read. It may find too many, because
// the partitions apply the filter, the order and the limit again. The limit counts the rows of all partitions together.
type candidateSearch struct {
	ctx     context.Context
	f       *ReadWriteSet
	table   *catalog.Table
	read    *command.Read
	spans   command.SpanSet
	program *command.PushdownExpr
	limit   int64 // negative if the search cannot stop early
	env     expr.Env
	reads   datum.ColumnSet // the columns of the filter
	found   map[*TrackedObject]bool
}

// maxFilterWork limits the work of evaluating the filter on one row. If it is exceeded, the row is a candidate.
const maxFilterWork = 1 << 20

// findCandidates returns the objects whose buffered rows may be in the result of a read. The error may be errNoIndex.
func (f *ReadWriteSet) findCandidates(ctx context.Context, t *catalog.Table, read *command.Read) (map[*TrackedObject]bool, error) {
	p, _, err := command.DecodePushdownExprContext(ctx, read.PushdownExpr)
	if err != nil {
		return nil, err
	}
	if len(p.Joins) > 0 || expr.VolatilityOf(p.Filter) == expr.Volatile {
		return nil, errNoIndex
	}
	s := &candidateSearch{ctx: ctx, f: f, table: t, read: read, spans: command.NewSpanSet(read.Spans), program: p, limit: -1, found: map[*TrackedObject]bool{}}
	if err := s.useLimit(); err != nil {
		return nil, err
	}
	if read.Lookup != nil {
		err = s.searchLookup(read.Lookup)
	} else {
		err = s.searchPrimaryKey()
	}
	if err != nil {
		return nil, err
	}
	if snapshot := f.stmtSnapshot; snapshot.visible && snapshot.images != nil { // the indexes lack these versions
		for _, o := range snapshot.images.puts {
			if s.spans.Has(o.ID) {
				s.found[o] = true
			}
		}
	}
	return s.found, context.Cause(ctx)
}

// useLimit sets s.limit if each row that passes the filter counts towards the read's limit, and this node can tell
// which rows do.
func (s *candidateSearch) useLimit() (err error) {
	p, filter := s.program, command.PushdownExpr{Filter: s.program.Filter}
	if s.read.Limit < 0 || p.Distinct || len(p.Aggregates)+len(p.GroupBy) > 0 || filter.ReadsSystemColumns(s.table, 0) {
		return nil
	}
	s.limit, s.reads = s.read.Limit, filter.Reads()
	s.env.Row, s.env.Params, s.env.Interrupt = make([]datum.Datum, len(s.table.Columns)), s.read.Context.Params, s.ctx
	if text := s.read.Context.Format; text != "" && text != "UTC" && p.Filter != nil {
		s.env.Format, err = datum.ParseFormat(text)
	}
	return err
}

// isCandidate reports whether the read sees the latest buffered row of o.
func (s *candidateSearch) isCandidate(o *TrackedObject) bool {
	_, earlier := s.f.visibleBeforeImage(o)
	return !earlier && o.Kind == command.EffectPut && s.spans.Has(o.ID)
}

// add adds a row that may be in the result, and reports whether it is certain to count towards the limit.
func (s *candidateSearch) add(o *TrackedObject) (counts bool) {
	if !s.isCandidate(o) {
		return false
	}
	if counts = s.limit >= 0; counts && s.program.Filter != nil {
		s.env.LimitWork(maxFilterWork)
		err := datum.DecodeRow(o.Row, s.env.Row, s.reads, s.f.written[s.table.ID].missing)
		if err == nil {
			counts, err = expr.EvalFilter(s.program.Filter, &s.env)
		}
		if err == nil && !counts {
			return false
		}
		counts = err == nil // otherwise the partition raises the error, if it gets that far
	}
	repeated := s.found[o]
	s.found[o] = true
	return counts && !repeated && o.Partition != 0
}

// addFirst adds the rows of a key range until limit of them count, and returns their number. A negative limit adds all.
func (s *candidateSearch) addFirst(x *writeIndex, r keyRange, reverse bool, limit int64) (count int64) {
	for e := range x.entries.in(r, reverse) {
		if count == limit || s.ctx.Err() != nil {
			break
		}
		if s.add(e.TrackedObject) {
			count++
		}
	}
	return count
}

// searchPrimaryKey searches for a read that has no index lookup.
func (s *candidateSearch) searchPrimaryKey() error {
	reverse, ordered := s.orderAmongEqualKeys(nil)
	if s.limit < 0 || !ordered {
		return errNoIndex
	}
	x, err := s.f.indexOf(s.ctx, s.table, primaryKey)
	if err != nil {
		return err
	}
	spans := slices.All(s.spans)
	if reverse {
		spans = slices.Backward(s.spans)
	}
	left := s.limit
	for _, span := range spans {
		left -= s.addFirst(x, keysOfSpan(span), reverse, left)
	}
	return nil
}

// orderAmongEqualKeys reports whether the read wants rows in primary key order, or in its reverse, if they are equal
// in the given columns.
func (s *candidateSearch) orderAmongEqualKeys(equal []int) (reverse, ordered bool) {
	p, key := s.program, s.table.PrimaryKey
	if p.KeyOrder || len(p.OrderBy) == 0 {
		return s.read.Reverse, true
	}
	key = slices.DeleteFunc(slices.Clone(key), func(c int) bool { return slices.Contains(equal, c) })
	matched := 0
	for _, o := range p.OrderBy {
		c, plain := p.Project[o.Column].(*expr.Column)
		switch {
		case plain && slices.Contains(equal, c.Index):
		case matched == len(key):
			return reverse, true
		case plain && c.Index == key[matched] && (matched == 0 || o.Descending == reverse):
			matched, reverse = matched+1, o.Descending
		default:
			return false, false
		}
	}
	return reverse, true
}

// searchLookup searches the indexes that a lookup names.
func (s *candidateSearch) searchLookup(l *command.IndexLookup) (err error) {
	if len(l.Spans) != 1 || len(l.Terms) > 0 { // as in a partition, only a single span is read in order
		l = &command.IndexLookup{Index: l.Index, Spans: l.Spans, Terms: l.Terms}
	}
	if len(l.Terms) > 0 || len(l.Spans) > 0 && l.Spans[0].Start.Table() != l.Spans[len(l.Spans)-1].Start.Table() {
		s.limit = -1 // a row may be found twice
	}
	l.Each(func(one *command.IndexLookup) bool {
		err = s.searchSpans(one)
		return err == nil
	})
	for i := 0; i < len(l.Terms) && err == nil; i++ {
		err = s.searchTerms(&l.Terms[i])
	}
	return err
}

// unknownKeys is the range of the entries whose keys could not be computed. Every lookup includes them.
var unknownKeys = keyRange{from: string([]byte{index.Unknown})}

// searchSpans searches the spans of one index.
func (s *candidateSearch) searchSpans(l *command.IndexLookup) error {
	if object.TableID(l.Index) == s.table.ID { // each span names an object
		for _, span := range l.Spans {
			if o := s.f.objects[span.Start]; o != nil && s.isCandidate(o) {
				s.found[o] = true
			}
		}
		return nil
	}
	x, err := s.f.indexOf(s.ctx, s.table, l.Index)
	if err != nil {
		return err
	}
	if x.def == nil || x.def.Inverted() {
		s.limit = -1
	}
	s.addFirst(x, unknownKeys, false, -1)
	spans := l.Spans
	if l.Order > 0 && l.Nulls != "" { // the NULLs may sort first, so both parts must have enough rows
		spans = []command.Span{{Start: spans[0].Start, End: min(spans[0].End, l.Nulls)}, {Start: max(spans[0].Start, l.Nulls), End: spans[0].End}}
	}
	for _, span := range spans {
		r := keysOfSpan(span)
		r.from, r.to = index.Range(r.from, r.to)
		if r = r.intersect(keyRange{to: unknownKeys.from}); s.limit < 0 {
			s.addFirst(x, r, false, -1)
		} else {
			s.addFirstByKeys(x, l, r)
		}
	}
	return nil
}

// addFirstByKeys adds the rows of an index range that may be within the limit. It visits the distinct index keys in the
// lookup's order. The rows that share their keys are in primary key order, so it may need only the first of them.
func (s *candidateSearch) addFirstByKeys(x *writeIndex, l *command.IndexLookup, r keyRange) {
	d := descriptorOf(s.table, x.oid)
	reverse, ordered := s.orderAmongEqualKeys(d.Columns())
	ordered = ordered || d.Columns() == nil && l.Order == len(d.Keys) && len(s.program.OrderBy) == 1 // its only sort key is an expression of the index
	anyOrder := len(s.program.OrderBy) == 0 && !s.program.KeyOrder
	ids := keysOfSpan(command.Span{Start: s.spans[0].Start, End: s.spans[len(s.spans)-1].End})
	lastSortKey, sortTypes := "", make([]datum.Type, min(l.Order, len(d.Keys)))
	for i := range sortTypes {
		sortTypes[i] = d.Keys[i].Type
	}
	for left := s.limit; s.ctx.Err() == nil; {
		keys, found := firstKeys(x, r, l.Reverse)
		sortKey := string(datum.LeadingKeyParts([]byte(keys), sortTypes))
		if !found || left <= 0 && (anyOrder || l.Order > 0 && sortKey != lastSortKey) {
			return
		}
		end := string(datum.PrefixEnd([]byte(keys)))
		same, limit := r.intersect(keyRange{keys + ids.from, end}), s.limit
		if ids.to != "" {
			same = same.intersect(keyRange{to: keys + ids.to})
		}
		if !ordered || len(keys) >= index.MaxBytes { // truncated keys may stand for different values
			limit = -1
		}
		left, lastSortKey = left-s.addFirst(x, same, reverse, limit), sortKey
		if l.Reverse {
			r.to = keys
		} else {
			r.from = end
		}
	}
}

// firstKeys returns the index keys of the first entry in a range.
func firstKeys(x *writeIndex, r keyRange, reverse bool) (keys string, found bool) {
	for e := range x.entries.in(r, reverse) {
		return e.key[:len(e.key)-len(e.ID.Key())], true
	}
	return "", false
}

// searchTerms searches an inverted index. It uses only the clause with the fewest entries, which it finds by reading
// more and more entries of each.
func (s *candidateSearch) searchTerms(l *command.TermLookup) error {
	if len(l.Clauses) == 0 {
		return errNoIndex
	}
	x, err := s.f.indexOf(s.ctx, s.table, l.Index)
	if err != nil {
		return err
	}
	s.addFirst(x, unknownKeys, false, -1)
	for budget := 4; budget < math.MaxInt/4; budget *= 4 {
		for _, c := range l.Clauses {
			if s.ctx.Err() != nil {
				return context.Cause(s.ctx)
			}
			if hasAtMost(x, c.Terms, budget) {
				for _, t := range c.Terms {
					s.addFirst(x, entriesOf(t), false, -1)
				}
				return nil
			}
		}
	}
	return errNoIndex
}

func entriesOf(t command.Term) keyRange {
	return keyRange{t.Key, string(datum.PrefixEnd([]byte(t.Key)))}
}

// hasAtMost reports whether the terms together have at most the given number of entries.
func hasAtMost(x *writeIndex, terms []command.Term, entries int) bool {
	for _, t := range terms {
		for range x.entries.in(entriesOf(t), false) {
			if entries--; entries < 0 {
				return false
			}
		}
	}
	return true
}
