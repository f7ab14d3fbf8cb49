package rwset

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/resource/spill"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/internal/sql/index"
	"github.com/ssmr/ssmr/planner/execute/spilled"
)

// spilledIndex is a local index on the spilled writes of a table. It is built when a read first uses the table's index. It has
// entries for all versions, even those that were rolled back, so a search may find too many objects.
type spilledIndex struct {
	oid     object.OID
	version object.SchemaVersion
	def     *index.Index
	missing []datum.Datum
	entries *spilled.Rows // the ID of each is the key of an entry, and its Row is the id of the object
}

func (s *spilledTable) dropIndexes() {
	for _, x := range s.indexes {
		x.entries.Release()
	}
	s.indexes = nil
}

// extendIndexes adds rows to all indexes. If that fails, it drops them.
func (s *spilledTable) extendIndexes(ctx context.Context, file *spill.TempFile, rows []spilled.Row) {
	for _, x := range s.indexes {
		if x.extend(ctx, file, func(_ context.Context, use func([]spilled.Row) error) error { return use(rows) }) != nil {
			s.dropIndexes()
			return
		}
	}
}

// entrySortBytes limits the entries that are sorted in memory.
const entrySortBytes = 4 << 20

// extend adds the entries of the rows that each passes to its callback.
func (x *spilledIndex) extend(ctx context.Context, file *spill.TempFile, each func(context.Context, func([]spilled.Row) error) error) error {
	added, env := spilled.New(file), &expr.Env{Row: make([]datum.Datum, len(x.missing))}
	defer added.Release()
	var buffer []spilled.Row
	bytes := 0
	err := each(ctx, func(rows []spilled.Row) (err error) {
		for i := 0; i < len(rows) && err == nil; i++ {
			if r := &rows[i]; r.Row != nil {
				for _, key := range entryKeys(x.def, r.ID, r.Row, env, x.missing) {
					buffer, bytes = append(buffer, spilled.Row{ID: object.ID(key), Row: []byte(r.ID)}), bytes+indexEntryBytes+len(key)+len(r.ID)
				}
			}
			if err = context.Cause(ctx); err == nil && bytes >= entrySortBytes {
				err = added.Add(ctx, buffer)
				buffer, bytes = buffer[:0], 0
			}
		}
		return err
	})
	if err == nil {
		err = added.Add(ctx, buffer)
	}
	if err == nil {
		err = added.Finish()
	}
	if err == nil {
		x.entries.Absorb(added)
	}
	return err
}

// spilledIndexOf returns an index of a spilled table. The error may be errNoIndex.
func (f *ReadWriteSet) spilledIndexOf(ctx context.Context, t *catalog.Table, oid object.OID) (_ *spilledIndex, err error) {
	s := f.disk.tables[t.ID]
	if len(s.indexes) > 0 && s.indexes[0].version != t.Version {
		s.dropIndexes()
	}
	if at := slices.IndexFunc(s.indexes, func(x *spilledIndex) bool { return x.oid == oid }); at >= 0 {
		return s.indexes[at], nil
	}
	x := &spilledIndex{oid: oid, version: t.Version, entries: spilled.New(f.disk.file)}
	if d := descriptorOf(t, oid); d != nil {
		x.def = index.New(t, d)
	}
	if x.def == nil {
		return nil, errNoIndex
	}
	if x.missing, err = missingValues(t); err != nil {
		return nil, err
	}
	if err := x.extend(ctx, f.disk.file, s.rows.Each); err != nil {
		return nil, err
	}
	s.indexes = append(s.indexes, x)
	return x, nil
}

// SpilledCount returns the approximate number of versions that a spilled table has on disk.
func (f *ReadWriteSet) SpilledCount(t object.TableID) int64 { return f.disk.tables[t].rows.Count() }

// SpilledCandidates returns the objects of a spilled table whose spilled rows may be in the result of an index lookup. ok is false
// if the index cannot be used, or if it has more than about limit matching entries.
func (f *ReadWriteSet) SpilledCandidates(ctx context.Context, t *catalog.Table, l *command.IndexLookup, limit int64) (ids []object.ID, ok bool, err error) {
	search := func(oid object.OID, ranges []keyRange) {
		var found []object.ID
		found, err = f.searchSpilled(ctx, t, oid, append(ranges, unknownKeys), limit)
		ids = append(ids, found...)
	}
	l.Each(func(one *command.IndexLookup) bool {
		var ranges []keyRange
		for _, span := range one.Spans {
			if r := keysOfSpan(span); object.TableID(one.Index) == t.ID { // each span names an object
				ids = append(ids, span.Start)
			} else {
				r.from, r.to = index.Range(r.from, r.to)
				ranges = append(ranges, r)
			}
		}
		if object.TableID(one.Index) != t.ID {
			search(one.Index, ranges)
		}
		return err == nil
	})
	for i := 0; i < len(l.Terms) && err == nil; i++ {
		err = errNoIndex
		for _, clause := range l.Terms[i].Clauses { // any clause finds all candidates
			var ranges []keyRange
			for _, term := range clause.Terms {
				ranges = append(ranges, entriesOf(term))
			}
			if search(l.Terms[i].Index, ranges); !errors.Is(err, errNoIndex) {
				break
			}
		}
	}
	if errors.Is(err, errNoIndex) {
		return nil, false, nil
	}
	return ids, err == nil, err
}

// searchSpilled returns the objects that have an entry in the ranges. The error is errNoIndex if there are too many.
func (f *ReadWriteSet) searchSpilled(ctx context.Context, t *catalog.Table, oid object.OID, ranges []keyRange, limit int64) (ids []object.ID, _ error) {
	x, err := f.spilledIndexOf(ctx, t, oid)
	if err != nil {
		return nil, err
	}
	spans := make([]command.Span, len(ranges))
	for i, r := range ranges {
		spans[i] = command.Span{Start: object.ID(r.from), End: cmp.Or(object.ID(r.to), x.entries.Span().End)}
	}
	entries, rest, err := x.entries.ReadWindow(ctx, command.NewSpanSet(spans), limit*indexEntryBytes, false)
	if len(rest) > 0 {
		return nil, errNoIndex
	}
	for i := range entries {
		ids = append(ids, object.ID(entries[i].Row))
	}
	return ids, err
}
