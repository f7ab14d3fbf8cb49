package rwset

import (
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/internal/sql/index"
)

// writtenTable holds the objects of one table that the transaction has ever written. A write only appends to lists,
// and the next range read that needs an order does the rest.
type writtenTable struct {
	count    int
	writes   int              // the number of objects whose write has not been undone
	prefix   object.ID        // the longest common prefix of the ids
	byID     orderedObjects   // keyed by object.ID.Key
	unsorted []*TrackedObject // not yet in byID
	// indexes holds the indexes that reads have used. They and the fields below belong to one version of the descriptor.
	indexes  []*writeIndex
	repeated []*repeatedRead // the most recently used is last
	version  object.SchemaVersion
	missing  []datum.Datum // values of the columns that an older row lacks
}

// writeIndex orders the rows that the transaction has put, as a partition orders them in a local index. It has the
// latest version of each row.
type writeIndex struct {
	oid     object.OID
	def     *index.Index // nil for primaryKey
	entries orderedObjects
	keysOf  map[*TrackedObject][]string
	changed map[*TrackedObject]struct{} // objects whose entries are out of date
	bytes   int64
}

const (
	// primaryKey is the OID of the writeIndex whose entries have no keys but the primary key.
	primaryKey object.OID = 0
	// indexEntryBytes is the approximate size of an entry of a writeIndex, excluding its key.
	indexEntryBytes = 160
)

// errNoIndex means that the buffered writes cannot be searched by an index, so a read must be sent all of them.
var errNoIndex = errors.New("rwset: the buffered writes have no such index")

// addToWritten must be called whenever the buffered write of o changes. added is the change in the number of writes.
func (f *ReadWriteSet) addToWritten(o *TrackedObject, added int) {
	w := f.written[o.ID.Table()]
	if w == nil {
		w = &writtenTable{prefix: o.ID}
		set(&f.written, o.ID.Table(), w)
	}
	w.writes += added
	if !o.listed {
		o.listed, w.unsorted = true, append(w.unsorted, o)
		w.count++
		n := 0
		for n < min(len(w.prefix), len(o.ID)) && w.prefix[n] == o.ID[n] {
			n++
		}
		w.prefix = w.prefix[:n]
	}
	for _, x := range w.indexes {
		set(&x.changed, o, struct{}{})
	}
}

// Wrote reports whether the transaction may have written objects of a table.
func (f *ReadWriteSet) Wrote(t object.TableID) bool { return f.written[t] != nil || f.Spilled(t) }

// WroteOnlyUnder reports whether prefix is known to begin the ids of all objects that the transaction has written in its table.
func (f *ReadWriteSet) WroteOnlyUnder(prefix object.ID) bool {
	w := f.written[prefix.Table()]
	return !f.Spilled(prefix.Table()) && (w == nil || strings.HasPrefix(string(w.prefix), string(prefix)))
}

// TakeWrote is like Wrote, but ignores the writes that preceded the previous call for the same table.
func (f *ReadWriteSet) TakeWrote(t object.TableID) bool {
	wrote := !f.unwritten[t] && f.Wrote(t)
	set(&f.unwritten, t, true)
	return wrote
}

func (f *ReadWriteSet) noteWrite(t object.TableID) { delete(f.unwritten, t) }

// sort brings w.byID up to date.
func (w *writtenTable) sort(ctx context.Context) error {
	for i, o := range w.unsorted {
		if pollCancel(ctx, i) {
			w.unsorted = w.unsorted[i:]
			return context.Cause(ctx)
		}
		w.byID.insert(o.ID.Key(), o)
	}
	w.unsorted = nil
	return nil
}

// IndexBytes returns the approximate memory of the indexes on buffered writes. Bytes does not include it, because a
// transaction must not fail for lack of an index. It is limited to about Max.
func (f *ReadWriteSet) IndexBytes() int64 { return f.indexBytes }

// DisableIndexes frees the indexes on buffered writes, and builds no more. Reads then get slower, but stay correct.
func (f *ReadWriteSet) DisableIndexes() {
	for _, w := range f.written {
		f.dropIndexes(w)
	}
	f.indexesDisabled = true
}

func (f *ReadWriteSet) dropIndexes(w *writtenTable) {
	for _, x := range w.indexes {
		f.indexBytes -= x.bytes
	}
	for _, r := range w.repeated {
		f.indexBytes -= r.bytes
	}
	w.indexes, w.repeated, w.missing = nil, nil, nil
}

// indexOf returns an up-to-date index on the buffered writes of a table, and builds it on first use. The table must
// be sorted. The error may be errNoIndex.
func (f *ReadWriteSet) indexOf(ctx context.Context, t *catalog.Table, oid object.OID) (*writeIndex, error) {
	w := f.written[t.ID]
	if f.indexesDisabled {
		return nil, errNoIndex
	}
	if w.missing == nil || w.version != t.Version {
		f.dropIndexes(w)
		missing, err := missingValues(t)
		if err != nil {
			return nil, err
		}
		w.version, w.missing = t.Version, missing
	}
	if at := slices.IndexFunc(w.indexes, func(x *writeIndex) bool { return x.oid == oid }); at >= 0 {
		return w.indexes[at], f.refresh(ctx, w, w.indexes[at])
	}
	x := &writeIndex{oid: oid, keysOf: make(map[*TrackedObject][]string)}
	if d := descriptorOf(t, oid); d != nil {
		x.def = index.New(t, d)
	}
	if x.def == nil && oid != primaryKey {
		return nil, errNoIndex
	}
	x.changed = make(map[*TrackedObject]struct{}, w.count)
	for e := range w.byID.in(keyRange{}, false) {
		if pollCancel(ctx, len(x.changed)) {
			return nil, context.Cause(ctx)
		}
		x.changed[e.TrackedObject] = struct{}{}
	}
	w.indexes = append(w.indexes, x)
	return x, f.refresh(ctx, w, x)
}

func missingValues(t *catalog.Table) (values []datum.Datum, err error) {
	values = make([]datum.Datum, len(t.Columns))
	for i := 0; i < len(values) && err == nil; i++ {
		if c := &t.Columns[i]; c.Missing != nil && !c.Dropped {
			values[i], _, err = datum.DecodeDatum(c.Missing)
		}
	}
	return values, err
}

func descriptorOf(t *catalog.Table, oid object.OID) *catalog.Index {
	if at := slices.IndexFunc(t.Indexes, func(x catalog.Index) bool { return x.OID == oid }); at >= 0 {
		return &t.Indexes[at]
	}
	return nil
}

// refresh computes the entries of the changed objects. The error may be errNoIndex.
func (f *ReadWriteSet) refresh(ctx context.Context, w *writtenTable, x *writeIndex) error {
	if len(x.changed) == 0 {
		return nil
	}
	env := &expr.Env{Row: make([]datum.Datum, len(w.missing))}
	for o := range x.changed {
		if ctx.Err() != nil {
			return context.Cause(ctx)
		}
		delete(x.changed, o)
		before := x.bytes
		x.update(o, env, w.missing)
		if f.indexBytes += x.bytes - before; f.indexBytes > f.max {
			f.DisableIndexes()
			return errNoIndex
		}
	}
	x.changed = nil // iterating over a map costs as much as its largest size
	return nil
}

// update replaces the entries of o.
func (x *writeIndex) update(o *TrackedObject, env *expr.Env, missing []datum.Datum) {
	for _, key := range x.keysOf[o] {
		x.entries.remove(key)
		x.bytes -= indexEntryBytes + int64(len(key))
	}
	delete(x.keysOf, o)
	if o.Kind != command.EffectPut {
		return
	}
	for _, key := range entryKeys(x.def, o.ID, o.Row, env, missing) {
		x.entries.insert(key, o)
		x.keysOf[o] = append(x.keysOf[o], key)
		x.bytes += indexEntryBytes + int64(len(key))
	}
}

// entryKeys returns the keys of a row's entries: the index keys or a term, followed by the primary key.
func entryKeys(def *index.Index, id object.ID, row []byte, env *expr.Env, missing []datum.Datum) (list []string) {
	if def == nil {
		return []string{id.Key()}
	}
	keys, indexed := def.AppendUnknown(nil), true
	if datum.DecodeRow(row, env.Row, def.Columns, missing) == nil {
		keys, indexed = def.Append(keys[:0], env)
	}
	switch {
	case !indexed:
		return nil
	case !def.Inverted():
		return []string{string(keys) + id.Key()}
	}
	for term, rest := index.CutTerm(keys); term != nil; term, rest = index.CutTerm(rest) {
		list = append(list, string(term)+id.Key())
	}
	return list
}
