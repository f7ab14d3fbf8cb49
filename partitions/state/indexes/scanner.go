package indexes

import (
	"bytes"
	"cmp"
	"errors"
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/internal/sql/index"
	"github.com/ssmr/ssmr/internal/storage"
	"github.com/ssmr/ssmr/internal/testhooks/inject"
	"github.com/ssmr/ssmr/partitions/state/compute"
	"github.com/ssmr/ssmr/partitions/state/objects"
	"github.com/ssmr/ssmr/partitions/state/schema"
	"github.com/ssmr/ssmr/partitions/state/stored"
)

// A range read may carry an index lookup that finds its objects. The matching ids are collected first, from the
// same state. The scan then visits only those objects, in id order as usual. An index therefore affects only
// performance: all outgoing objects are visited, and so are the staged ones that have no staged entries. Every object is
// still filtered.

// One point lookup costs as much as reading lookupCost objects sequentially. A read therefore abandons the index for
// a full scan if the number of matches exceeds (objects in the table)/lookupCost + minMatchBudget, or exceeds
// maxMatches.
const (
	lookupCost     = 8
	minMatchBudget = 64
	maxMatches     = 1 << 17
)

// entryWork is the fixed cost of reading one index entry, in the units of expr.Env.Spend. The entry's size is
// charged separately.
const entryWork = 64

// Options says what a read needs from its index lookup.
type Options struct {
	// MaxBytes limits the IDs and rows of the matches. A lookup that exceeds it restricts nothing.
	MaxBytes int
	// MaxEntries, if positive, makes the scan of an index fail with ErrTooManyEntries after that many entries.
	MaxEntries int
	// Needed holds the columns that the read uses, and enables an index-only scan if the index covers them. If it is nil, the
	// objects are always read.
	Needed datum.ColumnSet
	// Filter, if not nil, lets the lookup omit objects for which it is not true. It must not be volatile.
	Filter expr.Expr
}

// ErrTooManyEntries reports that a lookup has exceeded Options.MaxEntries.
var ErrTooManyEntries = errors.New("indexes: the lookup has too many entries")

// Scanner scans the entries of one local index and collects the objects that they point to.
type Scanner struct {
	env          *expr.Env // is charged for the work
	state        *objects.LayeredView
	table        *schema.Table
	lookup       *command.IndexLookup
	options      Options
	entries      int                  // number of entries read so far
	filter       *entryFilter         // may be nil
	keyPrefix    []byte               // prefix of all store keys of the index
	rows         *index.RowDecoder    // builds rows for an index-only scan; nil if objects must be read
	keepsRows    bool                 // a match may carry the row without the rest of its record
	tableObjects int                  // number of objects in the table
	objectsLeft  int                  // number of objects that may still be collected
	bytesLeft    int                  // bytes of ids and rows that may still be collected
	Matches      []objects.IndexMatch // the objects collected so far
	searched     []int                // positions of the Over layers whose matches are in Matches
	verifier     *entryVerifier       // set by CollectVisibleTopN
}

// NewScanner returns a Scanner, or nil if the index is not fully built in this state.
func NewScanner(env *expr.Env, s *objects.LayeredView, t *schema.Table, l *command.IndexLookup, o Options) (*Scanner, error) {
	if built, err := isBuilt(s, t, l.Index); !built || err != nil {
		return nil, err
	}
	count, err := countObjects(s, t)
	if err != nil {
		return nil, err
	}
	f := &Scanner{
		env: env, state: s, table: t, lookup: l, options: o, keyPrefix: stored.AppendIndexKey(nil, stored.PrefixIndexEntries, t.Desc.ID, l.Index),
		tableObjects: count, objectsLeft: min(count/lookupCost+minMatchBudget, maxMatches), bytesLeft: o.MaxBytes,
	}
	if o.Needed != nil {
		f.keepsRows = o.Needed.End() <= t.Columns
		if f.rows = index.NewRowDecoder(t.Desc, f.index(), o.Needed); f.rows != nil {
			f.objectsLeft = maxMatches
		}
	}
	return f, nil
}

// isBuilt reports whether an index of t has all its entries in the state s.
func isBuilt(s *objects.LayeredView, t *schema.Table, id object.OID) (bool, error) {
	if s.MatchesSchema {
		return t.Maintained(id) != nil && !slices.Contains(t.Unbuilt, id), nil
	}
	built, found, err := s.Reader.Get(nil, stored.AppendIndexKey(nil, stored.PrefixIndexes, t.Desc.ID, id))
	return found && built[0] == stored.IndexBuilt, err
}

// countObjects returns the number of objects of t, which only decides whether an index pays off.
func countObjects(s *objects.LayeredView, t *schema.Table) (int, error) {
	if s.Sizes != nil {
		return int(s.Sizes.ObjectCount(t.Desc.ID)), nil
	}
	size, _, err := (stored.Lookup{Store: s.Store}).Size(t.Desc.ID)
	return int(size.Objects), err
}

// index returns the descriptor of the scanned index.
func (f *Scanner) index() *catalog.Index {
	at := slices.IndexFunc(f.table.Desc.Indexes, func(x catalog.Index) bool { return x.OID == f.lookup.Index })
	return &f.table.Desc.Indexes[at]
}

// RestrictScan makes the iterators of s skip stored objects that the index lookup does not match. If l is nil or
// using the index would not pay off, they skip nothing.
func RestrictScan(env *expr.Env, s *objects.LayeredView, t *schema.Table, l *command.IndexLookup, volatileFilter bool, o Options) error {
	s.ClearRestriction()
	if l == nil || volatileFilter {
		return nil
	}
	var all []objects.IndexMatch
	whole := true
	var err error
	l.Each(func(one *command.IndexLookup) bool {
		if object.TableID(one.Index) == t.Desc.ID { // a lookup by object id, whether or not the objects are here
			if len(one.Spans) > maxMatches {
				whole = false
				return false
			}
			for _, s := range one.Spans {
				all, o.MaxBytes = append(all, objects.IndexMatch{ID: s.Start}), o.MaxBytes-len(s.Start)
			}
			whole = o.MaxBytes >= 0
			return whole
		}
		var f *Scanner
		if f, err = NewScanner(env, s, t, one, o); f == nil || err != nil {
			whole = false
			return false
		}
		f.Matches = all
		whole, err = f.collectMatches()
		all, o.MaxBytes = f.Matches, f.bytesLeft
		return whole && err == nil
	})
	for i := 0; i < len(l.Terms) && whole && err == nil; i++ {
		var f *Scanner
		if f, err = NewScanner(env, s, t, &command.IndexLookup{Index: l.Terms[i].Index}, Options{MaxBytes: o.MaxBytes}); f == nil || err != nil {
			return err
		}
		f.Matches = all
		whole, err = f.collectTerms(l.Terms[i].Clauses)
		all, o.MaxBytes = f.Matches, f.bytesLeft
	}
	if !whole || err != nil {
		return err
	}
	f := Scanner{env: env, state: s, table: t, lookup: l, objectsLeft: maxMatches, bytesLeft: o.MaxBytes, Matches: all}
	if err := f.collectStaged(); err != nil {
		return err
	}
	return f.Restrict()
}

// Restrict makes the iterators of the scanner's view skip the objects that it has searched but not collected.
func (f *Scanner) Restrict() error { return f.state.RestrictTo(f.env, f.Matches, f.searched) }

// collectMatches collects the objects that the lookup matches, and reports whether all of them fit within the
// limits.
func (f *Scanner) collectMatches() (whole bool, err error) {
	partial := f.index().Where != nil
	for i := range f.lookup.Spans {
		if err := f.env.Spend(compute.RowWork); err != nil {
			return false, err
		}
		if !partial && coversIndex(f.lookup.Spans[i]) {
			return false, nil // the lookup matches every object
		}
	}
	whole = true
	collect := func(e indexEntry, id object.ID) (bool, error) {
		whole = f.add(e, id)
		return whole, nil
	}
	spans := f.lookup.Spans
	if len(spans) >= inject.Shrink(inject.RequestTargets, minMergedSpans, 3) {
		spans, err = nil, f.scanMerged(spans, collect)
	}
	for i := 0; i < len(spans) && whole && err == nil; i++ {
		err = f.scanEntries(spans[i], false, collect)
	}
	if whole && err == nil {
		err = f.scanUnknown(collect)
	}
	return whole, err
}

// minMergedSpans is the number of spans from which a lookup uses scanMerged. Fewer spans get an iterator each, which cannot
// be delayed by the tombstones between them.
const minMergedSpans = 128

// scanMerged is like scanEntries for each of many spans, but uses one iterator. If the spans ascend, it seeks only to skip
// entries, so a span without entries usually costs a comparison.
func (f *Scanner) scanMerged(spans []command.Span, each func(indexEntry, object.ID) (bool, error)) (err error) {
	first, last := f.keyBounds(spans[0])
	for _, s := range spans[1:] {
		if err := f.env.Spend(compute.RowWork); err != nil {
			return err
		}
		lower, upper := f.keyBounds(s)
		if bytes.Compare(lower, first) < 0 {
			first = lower
		}
		if bytes.Compare(upper, last) > 0 {
			last = upper
		}
	}
	it, err := f.state.Reader.NewIterator(first, last)
	if err != nil {
		return err
	}
	defer func() { err = closeAfter(it, err) }()
	ok, passed := it.First(), first // the iterator is at the first entry that is not less than passed
	for _, s := range spans {
		if err := cmp.Or(it.Err(), f.env.Spend(command.SeekWork)); err != nil {
			return err
		}
		lower, upper := f.keyBounds(s)
		if bytes.Compare(lower, upper) >= 0 {
			continue
		}
		if bytes.Compare(lower, passed) < 0 || ok && bytes.Compare(it.Key(), lower) < 0 {
			ok = it.SeekGE(lower)
		}
		for passed = upper; ok && bytes.Compare(it.Key(), upper) < 0; ok = it.Next() {
			if more, err := f.visit(it, each); err != nil || !more {
				return err
			}
		}
	}
	return it.Err()
}

// scanUnknown is scanEntries for the entries whose keys could not be computed.
func (f *Scanner) scanUnknown(each func(indexEntry, object.ID) (bool, error)) error {
	if n := f.table.Maintained(f.lookup.Index); n != nil && n.AlwaysKnown {
		return nil
	}
	return f.scanEntries(f.unknownKeySpan(), false, each)
}

// unknownKeySpan returns the span of the index entries whose keys could not be computed.
func (f *Scanner) unknownKeySpan() command.Span {
	table := object.TableID(f.lookup.Index)
	return command.Span{Start: object.NewID(table, []byte{index.Unknown}), End: object.NewID(table+1, nil)}
}

// add collects one object. It returns false if a limit is exceeded.
func (f *Scanner) add(e indexEntry, id object.ID) bool {
	n := objects.IndexMatch{ID: id}
	if f.rows != nil {
		n.Row = f.rows.Row(e.keys, []byte(id.Key()), e.included)
	}
	f.objectsLeft, f.bytesLeft = f.objectsLeft-1, f.bytesLeft-len(id)-len(n.Row)
	f.Matches = append(f.Matches, n)
	return f.objectsLeft >= 0 && f.bytesLeft >= 0
}

// entryRange returns the keys of the stored entries in a span. end is empty if the range reaches the end of the index.
func entryRange(s command.Span) (start, end string) {
	start, end = index.Range(s.Start.Key(), s.End.Key())
	if s.End.Table() != s.Start.Table() {
		end = ""
	}
	return start, end
}

// coversIndex reports whether a span has all entries of its index.
func coversIndex(s command.Span) bool {
	start, end := entryRange(s)
	return start == "" && end == ""
}

// keyBounds returns the store key range for a span of index entries.
func (f *Scanner) keyBounds(s command.Span) (lower, upper []byte) {
	start, end := entryRange(s)
	both := make([]byte, 0, 2*len(f.keyPrefix)+len(start)+len(end))
	lower = append(append(both, f.keyPrefix...), start...)
	if end == "" {
		return lower, stored.KeyEnd(f.keyPrefix)
	}
	return slices.Clip(lower), append(append(lower[len(lower):], f.keyPrefix...), end...)
}

// scanEntries passes the index entries in a span to the callback, forwards or backwards, until the callback returns
// false. An entry is valid only during the callback.
func (f *Scanner) scanEntries(s command.Span, reverse bool, each func(e indexEntry, id object.ID) (more bool, err error)) (err error) {
	if err := f.env.Spend(command.SeekWork); err != nil {
		return err
	}
	it, err := f.state.Reader.NewIterator(f.keyBounds(s))
	if err != nil {
		return err
	}
	defer func() { err = closeAfter(it, err) }()
	first, next := it.First, it.Next
	if reverse {
		first, next = it.Last, it.Prev
	}
	for ok := first(); ok; ok = next() {
		if more, err := f.visit(it, each); err != nil || !more {
			return err
		}
	}
	return it.Err()
}

// visit passes the iterator's entry to the callback, unless its object is hidden or fails the filter.
func (f *Scanner) visit(it *storage.Iterator, each func(indexEntry, object.ID) (bool, error)) (more bool, _ error) {
	if err := f.env.Spend(entryWork + int64(len(it.Key()))); err != nil {
		return false, err
	}
	f.entries++
	if f.options.MaxEntries > 0 && f.entries > f.options.MaxEntries {
		return false, ErrTooManyEntries
	}
	e, id, err := readEntry(it.Key()[len(f.keyPrefix):], it.Value(), f.table)
	if err != nil || f.filtersOut(e, id) || f.state.Hidden.Has(id) {
		return true, err
	}
	return each(e, id)
}

func closeAfter(it *storage.Iterator, err error) error {
	if closeErr := it.Close(); err == nil {
		return closeErr
	}
	return err
}

// object returns the stored record for a match, ignoring the layers. It uses the row from the index entry if there is one.
func (f *Scanner) object(n *objects.IndexMatch) (r objects.Record, found bool, err error) {
	if n.Row != nil {
		return objects.Record{Row: n.Row}, true, nil
	}
	return f.state.Store.Object(n.ID)
}

// MatchesLookup reports whether the row in env has an index entry inside the spans of an Exact lookup, or an entry
// with an unknown key.
func MatchesLookup(n *index.Index, l *command.IndexLookup, id object.ID, env *expr.Env) bool {
	keys, ok := n.Append(nil, env)
	if !ok || len(keys) > 0 && keys[0] == index.Unknown {
		return ok
	}
	entry := object.NewID(object.TableID(l.Index), append(keys, id.Key()...))
	return slices.ContainsFunc(l.Spans, func(s command.Span) bool {
		from, to := index.Range(s.Start.Key(), s.End.Key())
		return object.NewID(entry.Table(), []byte(from)) <= entry && (s.End.Table() != entry.Table() || to == "" || entry.Key() < to)
	})
}
