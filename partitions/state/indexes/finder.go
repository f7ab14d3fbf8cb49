package indexes

import (
	"bytes"
	"slices"
	"strings"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/datum"
	"github.com/ssmr/ssmr/internal/expr"
	"github.com/ssmr/ssmr/internal/index"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/storage"
	"github.com/ssmr/ssmr/partitions/state/compute"
	"github.com/ssmr/ssmr/partitions/state/objects"
	"github.com/ssmr/ssmr/partitions/state/schema"
	"github.com/ssmr/ssmr/partitions/state/stored"
)

// A read of key ranges may say by which entries of an index its objects can be found. They are gathered first,
// from the same state, and then the walk goes to these objects alone, in the order of their ids as always. So
// nothing but the time it takes depends on whether there is an index: what is staged or outgoing is looked at as
// without one, and what is found is filtered.

// To look for one object costs as much as to read lookupCost of them one after another. Where entries name a larger
// part of a table than that, but for a few, or more than maxNamed objects, all objects are read.
const (
	lookupCost = 8
	fewNamed   = 64
	maxNamed   = 1 << 17
)

// entryWork is what it costs to read an entry, beside its size, in the units of expr.Env.Spend.
const entryWork = 64

// Finder goes through the entries of one index, and gathers the objects that they name.
type Finder struct {
	env    *expr.Env // that work is spent of
	state  *objects.State
	table  *schema.Table
	lookup *command.Lookup
	all    []byte          // begins the keys of the index
	rows   *index.Rows     // nil: the objects are to be looked at
	room   int             // objects, and
	bytes  int             // of ids and rows, that may still be gathered
	Found  []objects.Named // what it has gathered
}

// Find makes a finder; nil where the index is not built in this state. needed are the columns that are read, where entries may
// stand for objects; nil: they may not.
func Find(env *expr.Env, s *objects.State, t *schema.Table, l *command.Lookup, needed datum.Columns, bytes int) (*Finder, error) {
	built, found, err := s.Reader.Get(nil, stored.AppendIndexKey(nil, stored.PrefixIndexes, t.Desc.ID, l.Index))
	if err != nil || !found || built[0] != stored.IndexBuilt {
		return nil, err
	}
	size, _, err := (stored.State{Store: s.Store}).Size(t.Desc.ID)
	if err != nil {
		return nil, err
	}
	f := &Finder{
		env: env, state: s, table: t, lookup: l, all: stored.AppendIndexKey(nil, stored.PrefixEntries, t.Desc.ID, l.Index),
		room: min(int(size.Objects)/lookupCost+fewNamed, maxNamed), bytes: bytes,
	}
	if needed != nil {
		if f.rows = index.NewRows(t.Desc, f.index(), needed); f.rows != nil {
			f.room = maxNamed
		}
	}
	return f, nil
}

// index is the descriptor of the index.
func (f *Finder) index() *catalog.Index {
	at := slices.IndexFunc(f.table.Desc.Indexes, func(x catalog.Index) bool { return x.OID == f.lookup.Index })
	return &f.table.Desc.Indexes[at]
}

// Narrow has walks leave out stored objects that a look-up does not find. Where there is none, or it does not pay,
// they leave out nothing. needed is as for Find.
func Narrow(env *expr.Env, s *objects.State, t *schema.Table, l *command.Lookup, p *compute.Program, needed datum.Columns, bytes int) error {
	s.Widen()
	if l == nil || p.Unsteady {
		return nil
	}
	var all []objects.Named
	whole := false
	var err error
	l.Each(func(one *command.Lookup) bool {
		if object.TableID(one.Index) == t.Desc.ID { // single objects, whether they are here or not
			if len(one.Spans) > maxNamed {
				whole = false
				return false
			}
			for _, s := range one.Spans {
				all, bytes = append(all, objects.Named{ID: s.Start}), bytes-len(s.Start)
			}
			whole = bytes >= 0
			return whole
		}
		var f *Finder
		if f, err = Find(env, s, t, one, needed, bytes); f == nil || err != nil {
			whole = false
			return false
		}
		f.Found = all
		whole, err = f.gather()
		all, bytes = f.Found, f.bytes
		return whole && err == nil
	})
	if whole && err == nil {
		err = s.Only(env, all)
	}
	return err
}

// gather gathers what the look-up names. It reports whether there was room for all.
func (f *Finder) gather() (whole bool, err error) {
	for i := range f.lookup.Spans {
		if err := f.env.Spend(compute.RowWork); err != nil {
			return false, err
		}
		if lower, upper := f.keys(f.lookup.Spans[i]); len(lower) == len(f.all) && bytes.Equal(upper, stored.KeyEnd(f.all)) {
			return false, nil // it names all objects
		}
	}
	whole = true
	for i := 0; i <= len(f.lookup.Spans) && whole && err == nil; i++ {
		s := f.unknown()
		if i < len(f.lookup.Spans) {
			s = f.lookup.Spans[i]
		}
		err = f.entries(s, false, func(e entry, id object.ID) (bool, error) {
			whole = f.add(e, id)
			return whole, nil
		})
	}
	return whole, err
}

// unknown is where the entries are whose keys are not computed.
func (f *Finder) unknown() command.Span {
	table := object.TableID(f.lookup.Index)
	return command.Span{Start: object.NewID(table, []byte{index.Unknown}), End: object.NewID(table+1, nil)}
}

// add gathers an object; false where there is no room.
func (f *Finder) add(e entry, id object.ID) bool {
	n := objects.Named{ID: id}
	if f.rows != nil {
		n.Row = f.rows.Row(e.keys, []byte(id.Key()), e.included)
	}
	f.room, f.bytes = f.room-1, f.bytes-len(id)-len(n.Row)
	f.Found = append(f.Found, n)
	return f.room >= 0 && f.bytes >= 0
}

// keys is where the entries of a span are.
func (f *Finder) keys(s command.Span) (lower, upper []byte) {
	start, end := index.Range(s.Start.Key(), s.End.Key())
	if end == "" || s.End.Table() != s.Start.Table() {
		return append(slices.Clip(f.all), start...), stored.KeyEnd(f.all)
	}
	return append(slices.Clip(f.all), start...), append(slices.Clip(f.all), end...)
}

// entries calls each for the entries in a span, from either end, until it returns false. They are valid during the
// call.
func (f *Finder) entries(s command.Span, reverse bool, each func(e entry, id object.ID) (more bool, err error)) (err error) {
	if err := f.env.Spend(command.SeekWork); err != nil {
		return err
	}
	it, err := f.state.Reader.NewIterator(f.keys(s))
	if err != nil {
		return err
	}
	defer func() { err = closeAfter(it, err) }()
	first, next := it.First, it.Next
	if reverse {
		first, next = it.Last, it.Prev
	}
	for ok := first(); ok; ok = next() {
		if err := f.env.Spend(entryWork + int64(len(it.Key()))); err != nil {
			return err
		}
		e, id, err := readEntry(it.Key()[len(f.all):], it.Value(), f.table.Desc.ID)
		if err != nil {
			return err
		}
		if f.state.Hidden.Has(id) {
			continue
		}
		if more, err := each(e, id); err != nil || !more {
			return err
		}
	}
	return it.Err()
}

func closeAfter(it *storage.Iterator, err error) error {
	if closeErr := it.Close(); err == nil {
		return closeErr
	}
	return err
}

// First gathers objects among which are the first that accepts takes, in the order of the index, and all that are equal to
// the last of these. It reports whether there was room for all that had to be looked at, and where it has looked, if that
// is not everywhere.
func (f *Finder) First(limit int64, accepts func(object.ID, objects.Record) (bool, error)) (looked []command.Span, whole bool, err error) {
	whole = true
	if err := f.entries(f.unknown(), false, func(e entry, id object.ID) (bool, error) {
		whole = f.add(e, id)
		return whole, nil
	}); err != nil || !whole {
		return nil, false, err
	}
	types := f.index().Keys[:f.lookup.Order]
	var last []byte // the keys of the last that is needed
	look := func(e entry, id object.ID) (bool, error) {
		keys := leading(e.keys, types)
		if last != nil && !bytes.Equal(keys, last) {
			return false, nil
		}
		if whole = f.add(e, id); !whole {
			return false, nil
		}
		r, found, err := f.object(&f.Found[len(f.Found)-1])
		if found && err == nil {
			found, err = accepts(id, r)
		}
		if err != nil || !found {
			return err == nil, err
		}
		if limit--; limit == 0 {
			last = bytes.Clone(keys)
		}
		return true, nil
	}
	for _, s := range inOrder(f.lookup) {
		if err != nil || !whole || last != nil || s.Start >= s.End {
			continue
		}
		if err = f.entries(s, f.lookup.Reverse, look); last != nil {
			s = upto(s, last, f.lookup.Reverse)
		}
		looked = append(looked, s)
	}
	if last == nil {
		return nil, whole, err
	}
	slices.SortFunc(looked, func(a, b command.Span) int { return strings.Compare(string(a.Start), string(b.Start)) })
	return looked, whole, err
}

// upto is the part of a span that was looked at from one end, when the last keys there began with these.
func upto(s command.Span, last []byte, reverse bool) command.Span {
	index := s.Start.Table()
	if reverse {
		s.Start = max(s.Start, object.NewID(index, last))
	} else if end := datum.PrefixEnd(last); end != nil {
		s.End = min(s.End, object.NewID(index, end))
	}
	return s
}

// object is what was found, as it is.
func (f *Finder) object(n *objects.Named) (r objects.Record, found bool, err error) {
	if n.Row != nil {
		return objects.Record{Row: n.Row}, true, nil
	}
	return f.state.Object(n.ID)
}

// Entered reports whether the row in env has an entry where a look-up that is Exact has looked, or none that is known.
func Entered(n *index.Index, l *command.Lookup, id object.ID, env *expr.Env) bool {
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

// inOrder are the ranges of a look-up's only span in which the keys have the order that is wanted, one after another.
func inOrder(l *command.Lookup) []command.Span {
	s := l.Spans[0]
	if l.Nulls == "" {
		return []command.Span{s}
	}
	values, nulls := command.Span{Start: s.Start, End: min(s.End, l.Nulls)}, command.Span{Start: max(s.Start, l.Nulls), End: s.End}
	if l.Reverse { // the index has the NULLs first then
		return []command.Span{values, nulls}
	}
	return []command.Span{nulls, values}
}

// leading are the encoded values of the first keys of an entry; all that there is where it was cut.
func leading(keys []byte, first []catalog.IndexKey) []byte {
	rest := keys
	for _, k := range first {
		var err error
		if _, rest, err = datum.DecodeKeyPart(rest, k.Type); err != nil {
			return keys
		}
	}
	return keys[:len(keys)-len(rest)]
}
