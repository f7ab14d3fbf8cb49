package indexes

import (
	"bytes"
	"cmp"
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/internal/sql/index"
	"github.com/ssmr/ssmr/partitions/state/objects"
	"github.com/ssmr/ssmr/partitions/state/schema"
)

// A read with a limit needs only the first objects of each span of its lookup, if the entries of the span are in the
// order of the read. An entry's key consists of parts: the index keys, followed by the primary key columns.
//
// Entries are stored in ascending order with NULLs last. A scan in one direction therefore orders only the leading parts
// that the read sorts in that direction. If many entries tie on those parts with the last object that is needed, the
// ties are scanned again in the direction of the next part.

const (
	// MaxTopNSpans limits the spans of a lookup that may stop early. Validation compares each object with each span.
	MaxTopNSpans = 256
	// fewTies is the number of ties that cost less to collect than to scan again.
	fewTies = 16
	// maxPrefixBytes limits the length of the leading parts within which the next part is searched. Longer keys may be
	// truncated.
	maxPrefixBytes = index.MaxBytes / 2
)

// TopN describes how to find the first objects of a read through its index lookup.
type TopN struct {
	// PerSpan applies the limit to each span, even if the read has no order.
	PerSpan bool
	// Offset is the number of leading objects that may be skipped, and Skipped the number that were. Skipped objects count
	// toward the limit. The caller must be sure that the index finds all objects of the read.
	Offset, Skipped int64
	// FilterColumns holds the columns that the callback needs in order to judge an object that may be skipped.
	FilterColumns datum.ColumnSet

	limit     int64
	unordered bool         // any objects will do
	types     []datum.Type // type of each part
	indexKeys int          // number of parts that are index keys
	spans     []orderedSpan
}

// orderedSpan is a span of index entries and the order in which to scan it.
type orderedSpan struct {
	command.Span
	prefix []byte            // the leading parts, which all entries share
	fixed  int               // number of parts in prefix
	order  []command.SortKey // direction of each following part; Column is unused
	// complete means that entries that tie under order also tie under the order of the read.
	complete bool
}

// NewTopN returns nil if the lookup cannot provide the first objects in the given order. Each sort key names a table
// column, or is -1 for a computed value. The limit must be positive. keyPrefix holds the leading primary key columns that all
// objects of the read share, such as their placement group, and may be empty.
func NewTopN(t *schema.Table, l *command.IndexLookup, keyPrefix []byte, order []command.SortKey, limit int64) *TopN {
	at := slices.IndexFunc(t.Desc.Indexes, func(x catalog.Index) bool { return x.OID == l.Index })
	if at < 0 || len(l.Terms) > 0 || len(l.Spans) == 0 {
		return nil
	}
	keys := t.Desc.Indexes[at].Keys
	n := &TopN{limit: limit, unordered: len(order) == 0, indexKeys: len(keys)}
	parts := make([]int, 0, len(keys)+len(t.Desc.PrimaryKey))
	for i, k := range keys {
		if k.SortKey {
			k.Column = sortKeyColumn(t, i)
		}
		parts, n.types = append(parts, k.Column), append(n.types, k.Type)
	}
	if t.Desc.ID.HoldsCopies() { // the key of a copy begins with its partition
		parts = append(parts, -1)
	} else {
		parts, n.types = append(parts, t.Desc.PrimaryKey...), append(n.types, t.KeyTypes...)
	}
	terms := make([]int, len(order))
	for i, o := range order {
		terms[i] = o.Column
	}
	for _, span := range l.Spans {
		s := n.withSharedPrefix(span)
		if len(keyPrefix) > 0 && s.fixed == n.indexKeys { // the entries are ordered by the primary key
			table, prefix := span.Start.Table(), slices.Concat(s.prefix, keyPrefix)
			within := command.Span{Start: max(s.Start, object.NewID(table, prefix)), End: min(s.End, object.NewID(table, datum.PrefixEnd(prefix)))}
			if within.Start < within.End {
				s = n.withSharedPrefix(within)
			}
		}
		if object.OID(span.Start.Table()) != l.Index || len(s.prefix) > maxPrefixBytes {
			return nil
		}
		directions, sorted := index.MatchOrder(parts, s.fixed, terms)
		for _, term := range directions {
			s.order = append(s.order, order[term])
		}
		s.complete = sorted == len(terms)
		if !s.complete && len(l.Spans) == 1 && s.fixed+len(s.order) < l.Order && l.Order <= len(keys) {
			s.order = n.declaredOrder(&s, l)
		}
		if !s.complete && len(s.order) == 0 {
			return nil
		}
		n.spans = append(n.spans, s)
	}
	return n
}

// SortColumn returns the table column whose order in the entries of a lookup is the order of x, or -1 if there is none.
func SortColumn(t *schema.Table, l *command.IndexLookup, x expr.Expr) int {
	if c, ok := x.(*expr.Column); ok {
		return c.Index
	}
	wanted, ok := expr.OfSortKey(x)
	if !ok || wanted.Column() < 0 {
		return -1
	}
	if at := slices.IndexFunc(t.Desc.Indexes, func(x catalog.Index) bool { return x.OID == l.Index }); at >= 0 {
		for i, k := range t.Desc.Indexes[at].Keys {
			if stored, ok := k.CollatedText(); ok && stored.Locale == wanted.Locale && stored.Column() == wanted.Column() {
				return sortKeyColumn(t, i)
			}
		}
	}
	return -1
}

// sortKeyColumn returns a number that no column of t has. It stands for the sort key at the given position of an index.
func sortKeyColumn(t *schema.Table, key int) int { return t.Width + key }

// withSharedPrefix finds the leading parts that have a single value in a span, and excludes the entries with unknown keys.
func (n *TopN) withSharedPrefix(span command.Span) orderedSpan {
	s := orderedSpan{Span: span}
	table, start := span.Start.Table(), []byte(span.Start.Key())
	s.End = min(s.End, object.NewID(table, []byte{index.Unknown}))
	for rest := start; s.fixed < len(n.types); s.fixed++ {
		var err error
		if _, rest, err = datum.DecodeKeyPart(rest, n.types[s.fixed]); err != nil {
			break
		}
		prefix := start[:len(start)-len(rest)]
		if span.End > object.NewID(table, datum.PrefixEnd(prefix)) {
			break
		}
		s.prefix = prefix
	}
	return s
}

// declaredOrder returns the order that the lookup states. Only the planner can match index keys that are expressions.
func (n *TopN) declaredOrder(s *orderedSpan, l *command.IndexLookup) []command.SortKey {
	order := slices.Repeat([]command.SortKey{{Descending: l.Reverse, NullsFirst: l.Reverse}}, l.Order-s.fixed)
	if l.Nulls != "" {
		if nulls, err := n.firstNull(s); err != nil || nulls != l.Nulls {
			return nil
		}
		order[0].NullsFirst = !l.Reverse
	}
	return order
}

// firstNull returns the key at which the entries with a NULL after the span's prefix begin.
func (n *TopN) firstNull(s *orderedSpan) (object.ID, error) {
	key, err := datum.AppendKey(slices.Clip(s.prefix), datum.Null, n.types[s.fixed])
	return object.NewID(s.Start.Table(), key), err
}

// reversesNulls reports whether the i-th sort key of a span wants NULLs at the opposite end from a scan in its direction.
func (n *TopN) reversesNulls(s *orderedSpan, i int) bool {
	return s.order[i].NullsFirst != s.order[i].Descending && s.fixed+i < n.indexKeys
}

// Verdict says what an object that an index entry points to contributes to a read.
type Verdict uint8

// The verdicts.
const (
	Rejected Verdict = iota // the read need not visit the object
	Replaced                // the read must visit the object, but may return another version or none
	Accepted                // the object counts toward the limit
)

// topNCollector is the state of CollectTopN.
type topNCollector struct {
	*Scanner
	*TopN
	judge   func(object.ID, objects.Record) (Verdict, error)
	filters bool  // whether judge needs the records
	left    int64 // number of objects that are still needed
	looked  []command.Span
	stopped bool // some entries of the lookup were not scanned
	full    bool // the scanner's limits were exceeded
	// filterRows builds rows with the FilterColumns from index entries. It is nil if the entries lack one of them.
	filterRows *index.RowDecoder
}

// CollectTopN collects objects of each span in order, until the callback has accepted as many as the limit. If the index
// provides only a prefix of the order, it also collects the objects that tie with the last one on that prefix.
//
// If filters is false, the callback gets no records. The read then fetches the objects later in id order, which is cheaper.
//
// The first result holds the index spans whose objects were collected or rejected, or is nil if that is the entire
// lookup. The second result is false if the collected objects exceeded the scanner's limits.
func (f *Scanner) CollectTopN(n *TopN, filters bool, judge func(object.ID, objects.Record) (Verdict, error)) (looked []command.Span, whole bool, err error) {
	c := &topNCollector{Scanner: f, TopN: n, judge: judge, filters: filters, left: n.limit}
	if n.Offset > 0 && filters {
		c.filterRows = index.NewRowDecoder(f.table.Desc, f.index(), n.FilterColumns)
	}
	shared := n.unordered && !n.PerSpan                                                                 // the limit applies to all spans together
	f.objectsLeft = max(f.objectsLeft, int(min(2*min(n.limit, maxMatches/2), int64(f.tableObjects/2)))) // they spare the read a sort
	err = f.scanUnknown(func(e indexEntry, id object.ID) (bool, error) {
		c.full = !f.add(e, id)
		return !c.full, nil
	})
	for i := 0; i < len(n.spans) && err == nil && !c.full && (c.left > 0 || !shared); i++ {
		short := false
		if (f.lookup.Order == 0 || len(n.spans) > 1) && !(n.PerSpan && n.unordered) {
			short, err = c.collectIfShort(n.spans[i].Span)
		}
		if !shared {
			c.left = n.limit
		}
		if !short && err == nil && !c.full {
			err = c.collect(&n.spans[i])
		}
	}
	if !c.stopped {
		return nil, !c.full, err
	}
	c.looked = slices.DeleteFunc(c.looked, func(s command.Span) bool { return s.Start >= s.End })
	slices.SortFunc(c.looked, func(a, b command.Span) int { return cmp.Compare(a.Start, b.Start) })
	return c.looked, !c.full, err
}

// collectIfShort collects a whole span without reading its objects, if it has no more entries than the limit.
func (c *topNCollector) collectIfShort(s command.Span) (short bool, err error) {
	if s.Start >= s.End {
		return true, nil
	}
	before := *c.Scanner
	short = true
	err = c.scanEntries(s, false, func(e indexEntry, id object.ID) (bool, error) {
		short = int64(len(c.Matches)-len(before.Matches)) < c.limit && c.add(e, id)
		return short, nil
	})
	if short {
		c.looked = append(c.looked, s)
	} else {
		*c.Scanner = before
	}
	return short, err
}

// collect collects the objects that are still needed from one span.
func (c *topNCollector) collect(s *orderedSpan) error {
	pieces := []command.Span{s.Span}
	if len(s.order) > 0 && c.reversesNulls(s, 0) {
		nulls, err := c.firstNull(s)
		if err != nil {
			return err
		}
		pieces = []command.Span{{Start: s.Start, End: min(s.End, nulls)}, {Start: max(s.Start, nulls), End: s.End}}
		if s.order[0].NullsFirst {
			slices.Reverse(pieces)
		}
	}
	run := min(1, len(s.order))
	for run < len(s.order) && s.order[run].Descending == s.order[0].Descending && !c.reversesNulls(s, run) {
		run++
	}
	for _, piece := range pieces {
		if c.left == 0 || c.full || piece.Start >= piece.End {
			continue
		}
		ties := orderedSpan{Span: piece, fixed: s.fixed + run, order: s.order[run:], complete: s.complete}
		if err := c.scanRun(ties, run > 0 && s.order[0].Descending); err != nil {
			return err
		}
	}
	return nil
}

// scanRun scans a span in one direction, which orders the entries by their first s.fixed parts. Among entries that tie on
// those parts, s.order applies.
func (c *topNCollector) scanRun(s orderedSpan, reverse bool) error {
	var entry, last []byte // last holds the sorted parts of the last entry
	first, needed, ties, rescan := len(c.Matches), c.left, 0, false
	err := c.scanEntries(s.Span, reverse, func(e indexEntry, id object.ID) (bool, error) {
		entry = append(append(entry[:0], e.keys...), id.Key()...)
		entry = entry[:min(len(entry), index.MaxBytes)]
		if sorted := datum.LeadingKeyParts(entry, c.types[:s.fixed]); !bytes.Equal(sorted, last) {
			if c.left == 0 {
				return false, nil
			}
			last, first, needed = append(last[:0], sorted...), len(c.Matches), c.left
		}
		if c.left == 0 {
			ties++
		}
		if rescan = ties > fewTies && len(s.order) > 0 && len(last) <= maxPrefixBytes; rescan {
			return false, nil
		}
		inFinalOrder := s.complete && len(s.order) == 0 && len(entry) < index.MaxBytes
		if inFinalOrder && c.Skipped < c.Offset && len(c.Matches) == 0 && c.left > 1 {
			return true, c.skip(e, id)
		}
		if err := c.visit(e, id); err != nil || c.full {
			return false, err
		}
		if c.left == 0 && inFinalOrder {
			last = entry
			return false, nil
		}
		return true, nil
	})
	if err != nil || c.full || c.left > 0 {
		c.looked = append(c.looked, s.Span)
		return err
	}
	c.stopped = true
	table, scanned := s.Start.Table(), s.Span
	if len(last) > 0 { // otherwise all entries tie
		s.Start, s.End = max(s.Start, object.NewID(table, last)), min(s.End, object.NewID(table, datum.PrefixEnd(last)))
	}
	switch {
	case rescan && reverse:
		scanned.Start = s.End
	case rescan:
		scanned.End = s.Start
	case reverse:
		scanned.Start = s.Start
	default:
		scanned.End = s.End
	}
	if c.looked = append(c.looked, scanned); !rescan {
		return nil
	}
	c.Matches, c.left, s.prefix = c.Matches[:first], needed, last
	return c.collect(&s)
}

// visit collects the object of an entry. While objects are needed, it drops the object if the callback rejects it.
func (c *topNCollector) visit(e indexEntry, id object.ID) error {
	if c.full = !c.add(e, id); c.full || c.left == 0 {
		return nil
	}
	at, verdict := len(c.Matches)-1, Replaced
	r, found, err := objects.Record{}, true, error(nil)
	if c.verifier != nil {
		verdict = Rejected
		r, found, err = c.visibleObject(e, id)
	} else if c.filters {
		r, found, err = c.object(&c.Matches[at])
	}
	if found && err == nil {
		verdict, err = c.judge(id, r)
	}
	switch verdict {
	case Rejected:
		c.Matches = c.Matches[:at]
	case Accepted:
		c.left--
		if m := &c.Matches[at]; c.filters && c.keepsRows && m.Row == nil && len(r.Row) < c.bytesLeft/2 { // saves the scan a second lookup
			m.Row, c.bytesLeft = bytes.Clone(r.Row), c.bytesLeft-len(r.Row)
		}
	}
	return err
}

// skip counts the object of an entry as skipped, unless the callback rejects it. It reads the object only if the entry lacks
// a column of the filter.
func (c *topNCollector) skip(e indexEntry, id object.ID) (err error) {
	var r objects.Record
	if c.filters {
		match, found := objects.IndexMatch{ID: id}, false
		if c.filterRows != nil {
			match.Row = c.filterRows.Row(e.keys, []byte(id.Key()), e.included)
		}
		if r, found, err = c.object(&match); !found || err != nil {
			return err
		}
	}
	verdict, err := c.judge(id, r)
	if verdict == Accepted {
		c.Skipped++
		c.left--
	}
	return err
}
