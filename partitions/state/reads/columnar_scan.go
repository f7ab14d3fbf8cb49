package reads

import (
	"slices"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/testhooks/inject"
	"github.com/ssmr/ssmr/partitions/state/columns"
	"github.com/ssmr/ssmr/partitions/state/compute"
	"github.com/ssmr/ssmr/partitions/state/stored"
)

const (
	// minColumnarObjects is the minimum number of objects that a table needs for its columns to be cached.
	minColumnarObjects = 1024
	// columnarWork is the cost of examining one object in columnar form, in the units of expr.Env.Spend.
	columnarWork = 16
	// acceptedRowWork is the additional cost if the filter accepts the object.
	acceptedRowWork = 64
	// maxColumnarResultBytes limits the total size of the result rows that one column chunk may produce. Those rows
	// all go into one result chunk, even if that exceeds the requested chunk size.
	maxColumnarResultBytes = 4 * columns.MaxBytes
)

// columnarScan is the state of a query that scans a whole table through the column cache.
type columnarScan struct {
	version      uint64             // index of the last log entry that changed the table
	reading      *columns.TableScan // nil between result chunks, so that evicted columns can be freed
	wanted       datum.ColumnSet    // columns to cache; the one after the table's last holds the keys
	loaded       []int              // the table columns in wanted
	fromKey      []int              // columns that are decoded from the cached keys; see wantProjection
	sortKeysOnly bool               // wanted has only filter and sort columns; see decodeRest
	chunk        *columns.Chunk     // the current column chunk
	row          int                // the current row in chunk
}

// startColumns decides whether the query uses the column cache. Only a scan of the whole table, exactly as it is
// stored, can do so. The cache must also pay off, which it does in three cases: the query needs at most half of the
// columns; it has a filter and does not need every column; or it reduces many rows to a few by aggregation or a
// top-N sort.
func (q *Query) startColumns(presorted int) error {
	p := q.prog
	aggregates := len(p.Aggregates)+len(p.GroupBy) > 0
	first := q.results.FiltersBySortKey()
	few := func() bool {
		needed := p.Trimmed(q.read.Trim.Columns).Needed.Count()
		return 2*needed <= q.t.Columns || p.Filter != nil && needed < q.t.Columns
	}
	switch {
	case q.t.Columns < len(q.t.Desc.Columns), len(q.read.Descriptor) > 0, // cached chunks follow the partition's descriptor
		p.NeededEnd > q.t.Columns || q.joins != nil || !q.isPlainFullScan() || q.m.ObjectCount(q.read.Table) < inject.Shrink(inject.ColumnCache, minColumnarObjects, int64(8)),
		first && presorted > 0,
		!first && !aggregates && (q.read.Limit >= 0 && !p.Distinct || !few()):
		return nil
	}
	touched, err := q.visibleState.Stored().LastTouched(q.read.Table)
	if err != nil {
		return err
	}
	reading := q.readColumns(touched)
	if reading == nil {
		return nil
	}
	q.columnarScan = &columnarScan{version: touched, reading: reading, sortKeysOnly: first}
	if first {
		q.wantColumns(slices.Clone(p.Early).With(q.t.Columns))
	} else {
		q.wantProjection()
	}
	return nil
}

// wantProjection caches the columns that the expressions need. A uuid key column that only the first rows need (see
// command.ReadTrim) is taken from the keys, because vectors cannot hold that type.
func (q *Query) wantProjection() {
	lasting, wanted := q.prog.Trimmed(q.read.Trim.Columns).Needed, datum.ColumnSet{}
	for c := range q.prog.NeededEnd {
		if at := slices.Index(q.t.Desc.PrimaryKey, c); q.prog.Needed.Has(c) && !lasting.Has(c) && at >= 0 && q.t.KeyTypes[at].Is(datum.UUID) {
			q.fromKey = append(q.fromKey, c)
		} else if q.prog.Needed.Has(c) {
			wanted = wanted.With(c)
		}
	}
	if q.fromKey != nil {
		wanted = wanted.With(q.t.Columns)
	}
	q.wantColumns(wanted)
}

// loadFromKey sets the columns in q.fromKey for the current row.
func (q *Query) loadFromKey() error {
	var key datum.Datum
	q.chunk.Columns[q.t.Columns].Load(q.row, &key)
	rest := []byte(object.NewID(q.read.Table, []byte(key.ByteString())).Key())
	for i, c := range q.t.Desc.PrimaryKey {
		value, after, err := datum.DecodeKeyPart(rest, q.t.KeyTypes[i])
		if err != nil {
			return stored.Corrupt("cached keys of a table")
		}
		if rest = after; slices.Contains(q.fromKey, c) {
			q.evaluator.Row[c] = value
		}
	}
	return nil
}

// wantColumns sets the columns that the query caches and loads.
func (q *Query) wantColumns(wanted datum.ColumnSet) {
	q.wanted, q.loaded = wanted, nil
	for c := range min(q.wanted.End(), q.t.Columns) {
		if q.wanted.Has(c) {
			q.loaded = append(q.loaded, c)
		}
	}
}

// UsesColumnCache reports whether the query reads from the column cache.
func (q *Query) UsesColumnCache() bool { return q.columnarScan != nil }

func (q *Query) readColumns(version uint64) *columns.TableScan {
	return q.m.columns.Read(q.read.Table, version, q.t, func(since uint64, limit int) ([]object.ID, bool) {
		return q.m.Changes.TableChangesAfter(q.read.Table, since, limit)
	})
}

// visitColumns scans the table through the column cache. If it returns nil, the objects still in q.spans must be
// read from the store.
func (q *Query) visitColumns() error {
	if q.columnarScan == nil || len(q.spans) == 0 {
		return nil
	}
	if q.reading == nil {
		q.reading = q.readColumns(q.version)
	}
	err := q.visitChunks()
	if err == nil && len(q.spans) > 0 {
		q.columnarScan = nil
	} else if q.columnarScan != nil {
		q.reading, q.chunk = nil, nil
	}
	return err
}

func (q *Query) visitChunks() error {
	for q.reading != nil && len(q.spans) > 0 {
		s := &q.spans[0]
		if err := q.nextChunk(*s); err != nil || q.chunk == nil {
			return err
		}
		err := q.visitChunk()
		if err != nil && err != compute.ErrStopScan {
			return err
		}
		left := q.row+1 < q.chunk.Rows && !q.results.Finished
		if left {
			if failure := q.skipSeen(s); failure != nil {
				return failure
			}
		} else if s.Start = q.chunk.End; s.Start >= s.End {
			q.spans = q.spans[1:]
		}
		if left || !q.columnsSuffice() {
			q.columnarScan = nil // read the rest row by row
			return err
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// columnsSuffice reports whether the result can still be produced from the cached columns. For a top-N sort, only
// the filter columns, sort columns and keys are cached. They no longer suffice if the sort runs out of memory and
// falls back to sending all rows.
func (q *Query) columnsSuffice() bool { return !q.sortKeysOnly || q.results.FiltersBySortKey() }

// skipSeen moves the start of span s past the rows that were already processed, up to and including q.row. On entry,
// s must start at the first row of the current column chunk.
func (q *Query) skipSeen(s *command.Span) error {
	w, err := q.visibleState.Walk(*s, false)
	if err != nil {
		return err
	}
	defer func() { _ = w.Close() }()
	for range q.row + 2 {
		if ok, err := w.Next(); err != nil {
			return err
		} else if !ok {
			return stored.Corrupt("cached columns of a table")
		}
	}
	s.Start = object.ID(w.ID)
	return nil
}

// visitChunk processes all rows of the current column chunk, even if the result chunk fills up first. It stops
// early only if the result grows beyond maxColumnarResultBytes or the cached columns no longer suffice.
func (q *Query) visitChunk() (enough error) {
	w, k := q.evaluator, q.chunk
	w.Stored = nil // there is no stored encoding to reuse
	q.scanned += int64(k.Rows)
	if err := w.Env.Spend(columnarWork * int64(k.Rows)); err != nil {
		return err
	}
	rows, err := w.Select(q.prog.Conditions, k.Columns, k.Rows)
	if err != nil {
		return err
	}
	for _, row := range rows {
		if err := w.Env.Spend(acceptedRowWork); err != nil {
			return err
		}
		q.row = int(row)
		for _, c := range q.loaded {
			k.Columns[c].Load(q.row, &w.Row[c])
		}
		if q.fromKey != nil {
			if err := q.loadFromKey(); err != nil {
				return err
			}
		}
		w.NextRow()
		if err := q.results.Add(); err == compute.ErrStopScan && !q.results.Finished {
			enough = err
		} else if err != nil {
			return err
		}
		if q.results.Bytes > maxColumnarResultBytes || !q.columnsSuffice() {
			return enough
		}
	}
	q.row = k.Rows - 1
	return enough
}

// decodeRest completes Env.Row for an object of which only the filter and sort columns have been decoded.
func (q *Query) decodeRest() error {
	if q.columnarScan != nil {
		var key datum.Datum
		q.chunk.Columns[q.t.Columns].Load(q.row, &key)
		r, found, err := q.visibleState.Object(object.NewID(q.read.Table, []byte(key.ByteString())))
		if err == nil && !found {
			err = stored.Corrupt("cached columns of a table")
		}
		if err == nil {
			err = q.evaluator.Env.Spend(command.SeekWork + int64(len(r.Row)))
		}
		if err == nil {
			err = q.reader.Start(r.Row, q.prog.PassThrough)
		}
		if err != nil {
			return err
		}
	}
	return q.decodeTo(q.prog.NeededEnd)
}

// nextChunk sets q.chunk to the column chunk at the start of span s, building it if necessary. It leaves q.chunk
// nil if the chunk cannot be cached.
func (q *Query) nextChunk(s command.Span) error {
	q.chunk = nil
	old, next := q.reading.At(s.Start)
	if old != nil && len(old.Stale) > 0 {
		patched, err := q.patchChunk(old)
		if err != nil || patched != nil && !q.reading.Add(patched) {
			return err
		}
		old, next = patched, old.End
	}
	switch {
	case old == nil:
		old = &columns.Chunk{Start: s.Start, Columns: make([]*datum.ColumnVector, q.t.Columns+1)}
		if next != "" {
			s.End = next
		}
	case old.Has(q.wanted):
		q.chunk = old
		return nil
	default:
		s.End = old.End
	}
	made, err := q.makeChunk(s, old)
	if err == nil && made != nil && q.reading.Add(made) {
		q.chunk = made
	}
	return err
}

// patchChunk calls columns.Chunk.Patched with the objects of the query's state.
func (q *Query) patchChunk(k *columns.Chunk) (*columns.Chunk, error) {
	cached := datum.ColumnSet{}
	for c, v := range k.Columns[:q.t.Columns] {
		if v != nil {
			cached = cached.With(c)
		}
	}
	if err := q.evaluator.Env.Spend(columnarWork * int64(k.Rows)); err != nil {
		return nil, err
	}
	return k.Patched(func(id object.ID) ([]datum.Datum, error) {
		r, found, err := q.visibleState.Object(id)
		if err == nil {
			err = q.evaluator.Env.Spend(command.SeekWork + int64(len(r.Row)))
		}
		if err != nil || !found {
			return nil, err
		}
		if err := q.reader.Start(r.Row, datum.ColumnSet{}); err != nil {
			return nil, err
		}
		row := make([]datum.Datum, len(k.Columns))
		if err := q.reader.Read(row, cached.End(), cached, q.t.Missing); err != nil {
			return nil, err
		}
		for c := range row { // the values must not keep large rows in memory
			if row[c], err = q.evaluator.Env.Clone(row[c]); err != nil {
				return nil, err
			}
		}
		return row, nil
	})
}

// makeChunk returns a copy of the column chunk old, and adds the columns that the query needs but that chunk lacks,
// reading them from the store. If old has no rows, the new chunk takes as many rows as the limits allow. makeChunk
// returns nil if the values do not fit into a vector.
func (q *Query) makeChunk(s command.Span, old *columns.Chunk) (*columns.Chunk, error) {
	w, err := q.visibleState.Walk(s, false)
	if err != nil {
		return nil, err
	}
	defer func() { _ = w.Close() }()
	made := &columns.Chunk{Start: old.Start, End: s.End, Columns: slices.Clone(old.Columns)}
	missing := datum.ColumnSet{}
	var added []int
	for c := range made.Columns {
		if wanted := q.wanted.Has(c) || c == q.t.Columns && q.reading.NeedsKeys; wanted && old.Columns[c] == nil {
			made.Columns[c], added = new(datum.ColumnVector), append(added, c)
			if c < q.t.Columns {
				missing = missing.With(c)
			}
		}
	}
	row := make([]datum.Datum, q.t.Columns+1)
	for size := 0; ; made.Rows++ {
		ok, err := w.Next()
		if err != nil {
			return nil, err
		}
		if !ok {
			break
		}
		if old.Rows == 0 && (made.Rows == columns.MaxRows || size > columns.MaxBytes) {
			made.End = object.ID(w.ID)
			break
		}
		size += len(w.Record.Row) + q.t.MissingBytes
		if err := q.evaluator.Env.Spend(compute.RowWork + int64(len(w.Record.Row))); err != nil {
			return nil, err
		}
		if err := q.reader.Start(w.Record.Row, datum.ColumnSet{}); err != nil {
			return nil, err
		}
		if err := q.reader.Read(row, missing.End(), missing, q.t.Missing); err != nil {
			return nil, err
		}
		if made.Columns[q.t.Columns] != nil {
			row[q.t.Columns] = datum.NewBytes(w.ID[len(object.NewID(q.read.Table, nil)):])
		}
		for _, c := range added {
			if !made.Columns[c].Append(&row[c]) {
				return nil, nil
			}
		}
	}
	for _, c := range added {
		made.Columns[c].Pack()
	}
	return made, nil
}
