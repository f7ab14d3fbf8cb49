package execute

import (
	"context"
	"encoding/binary"
	"math/rand/v2"
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/datum"
	"github.com/ssmr/ssmr/internal/expr"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/planner/execute/interrupt"
	"github.com/ssmr/ssmr/planner/plan"
	"github.com/ssmr/ssmr/planner/statistics"
)

const (
	// sampleRows is the approximate size of a sample, which is read in runs of sampleRun consecutive rows. A
	// smaller table is read completely.
	sampleRows = 12_000
	sampleRun  = 40
	// sampleBytes limits the bytes read for a sample.
	sampleBytes = 16 << 20
	// sampleStaleness, in milliseconds, lets any replica serve a background sample from a state that is up to a
	// minute old.
	sampleStaleness = 60_000
)

// Analyze samples the current state of a table and returns its row count. It counts the rows itself, because
// reported partition sizes may omit a large write that was just acknowledged.
func (x *Executor) Analyze(ctx context.Context, t *catalog.Table) (rows int64, err error) {
	if rows, err = x.countRows(ctx, t); err != nil {
		return 0, interrupt.Cause(ctx, err)
	}
	return rows, x.statistics.Refresh(ctx, t, float64(rows), false)
}

// Statistics returns this node's cache of table statistics.
func (x *Executor) Statistics() *statistics.Cache { return x.statistics }

// statisticsOf samples a table and computes its statistics. It is a statistics.Sampler.
func (x *Executor) statisticsOf(ctx context.Context, t *catalog.Table, rows float64, stale bool) (_ *statistics.Table, err error) {
	defer x.router.RecoverPanic(&err)
	staleness := int64(0)
	if stale {
		staleness = sampleStaleness
	}
	sample, err := x.sample(ctx, t, staleness)
	if err != nil {
		return nil, interrupt.Cause(ctx, err)
	}
	return statistics.Compute(sample, rows, len(t.Columns), func() error { return context.Cause(ctx) })
}

// tableSampler reads a sample of a table's rows from all partitions.
type tableSampler struct {
	x       *Executor
	table   *catalog.Table
	program []byte
	// staleness is the MaxStaleness of each command.Read.
	staleness int64
	bytes     int
}

func (x *Executor) newTableSampler(t *catalog.Table, staleness int64) *tableSampler {
	var p command.PushdownExpr
	for i := range t.Columns {
		c := &t.Columns[i]
		var x expr.Expr = expr.NewColumn(i, c.Type, c.Name)
		if c.Dropped {
			x = expr.NewConst(datum.Null, c.Type)
		}
		p.Project = append(p.Project, x)
	}
	return &tableSampler{x: x, table: t, program: command.EncodePushdownExpr(&p), staleness: staleness}
}

// sample reads runs of rows, starting at keys that are spread evenly over each partition's key range. Its cost does
// not grow with the table.
func (x *Executor) sample(ctx context.Context, t *catalog.Table, staleness int64) (statistics.Sample, error) {
	s := x.newTableSampler(t, staleness)
	parts := x.deps.Catalog.Catalog().Partitions
	out := statistics.Sample{Whole: true}
	for i := range parts {
		runs, whole, err := s.partition(ctx, parts[i].ID, sampleRows/len(parts))
		if err != nil {
			return out, err
		}
		for n, run := range runs { // run n starts at about the same key in every partition, so merge them
			if n == len(out.Runs) {
				out.Runs = append(out.Runs, nil)
			}
			out.Runs[n] = append(out.Runs[n], run...)
		}
		out.Whole = out.Whole && whole
	}
	return out, nil
}

func (x *Executor) countRows(ctx context.Context, t *catalog.Table) (rows int64, err error) {
	count, err := expr.NewAggregate("count", true, nil, nil, false, nil)
	if err != nil {
		return 0, err
	}
	read := &command.Read{Table: t.ID, Schema: t.Version, Spans: []command.Span{command.TableSpan(t.ID)},
		PushdownExpr: command.EncodePushdownExpr(&command.PushdownExpr{Aggregates: []*expr.Aggregate{count}})}
	for _, p := range x.deps.Catalog.Catalog().Partitions {
		err := x.readPartition(ctx, p.ID, t, read, 1, func(row []datum.Datum) (bool, error) {
			rows += row[0].Int()
			return true, nil
		})
		if err != nil {
			return 0, err
		}
	}
	return rows, nil
}

// readPartition sends a read to one partition, outside any statement, and calls visit with each row until it returns
// false. width is the number of columns in a row.
func (x *Executor) readPartition(ctx context.Context, p object.PartitionID, t *catalog.Table, read *command.Read, width int, visit func([]datum.Datum) (bool, error)) error {
	chunk, err := x.router.Read(ctx, nil, p, t, read, nil)
	for ; err == nil; chunk, err = x.deps.Partitions.Next(ctx, p, chunk.Cursor) {
		if chunk.Err != nil {
			return chunk.Err
		}
		for _, b := range chunk.Rows {
			row, err := decodeRow(ctx, b, nil, width, false)
			more := err == nil
			if more {
				more, err = visit(row)
			}
			if !more {
				if !chunk.Cursor.IsZero() {
					x.deps.Partitions.CloseCursor(p, chunk.Cursor)
				}
				return err
			}
		}
		if chunk.Cursor.IsZero() {
			break
		}
	}
	return err
}

// partition samples about quota rows from one partition. whole is true if these are all of its rows.
func (s *tableSampler) partition(ctx context.Context, p object.PartitionID, quota int) (runs [][][]datum.Datum, whole bool, err error) {
	all := command.TableSpan(s.table.ID)
	first, ended, err := s.run(ctx, p, all, quota, false)
	if err != nil || ended {
		return [][][]datum.Datum{first}, true, err
	}
	last, _, err := s.run(ctx, p, all, 1, true)
	if err != nil || len(last) == 0 || len(first) == 0 {
		return nil, false, err
	}
	places, err := s.startKeys(first[0], last[0], quota/sampleRun)
	if err != nil {
		return nil, false, err
	}
	var unread object.ID // runs must not overlap, or rows read twice would look frequent
	for _, from := range places {
		if s.bytes > sampleBytes {
			break
		}
		run, _, err := s.run(ctx, p, command.Span{Start: max(from, unread), End: all.End}, sampleRun, false)
		if err != nil {
			return nil, false, err
		}
		if len(run) == 0 {
			break
		}
		runs = append(runs, run)
		if unread, err = s.key(run[len(run)-1]); err != nil {
			return nil, false, err
		}
		unread += "\x00"
	}
	return runs, false, nil
}

// run reads rows from the start of a span, or from its end if reverse is true. ended is true if the span has no
// more rows.
func (s *tableSampler) run(ctx context.Context, p object.PartitionID, span command.Span, limit int, reverse bool) (rows [][]datum.Datum, ended bool, err error) {
	chunk, err := s.x.router.Read(ctx, nil, p, s.table, &command.Read{
		Table: s.table.ID, Schema: s.table.Version, Spans: []command.Span{span}, Reverse: reverse,
		PushdownExpr: s.program, Limit: int64(limit), MaxStaleness: s.staleness,
	}, nil)
	switch {
	case err != nil:
		return nil, false, err
	case chunk.Err != nil:
		return nil, false, chunk.Err
	}
	if !chunk.Cursor.IsZero() {
		s.x.deps.Partitions.CloseCursor(p, chunk.Cursor)
	}
	for _, b := range chunk.Rows {
		arrays := datum.TupleElements(b) * int(datum.SlotBytes)
		if s.bytes += len(b) + arrays; arrays > 0 && s.bytes > 2*sampleBytes {
			return rows, false, nil
		}
		row, err := decodeRow(ctx, b, nil, len(s.table.Columns), false)
		if err != nil {
			return nil, false, err
		}
		rows = append(rows, row)
	}
	return rows, len(rows) < limit && chunk.Cursor.IsZero(), nil
}

// runPosition returns the fraction of a key range at which run i of count starts. Each run starts at a pseudorandom point
// of its own interval, because equal distances would find the same values again and again in periodic data.
func runPosition(i, count int) float64 {
	if i == 0 {
		return 0
	}
	return (float64(i) + rand.New(rand.NewPCG(uint64(i), 0)).Float64()) / float64(count)
}

// startKeys returns count keys between two rows, spread over the first key column in which the rows differ.
func (s *tableSampler) startKeys(first, last []datum.Datum, count int) ([]object.ID, error) {
	for n, c := range s.table.PrimaryKey {
		a, b := first[c], last[c]
		if a.Kind() != datum.KindInt {
			break
		}
		if a.Int() == b.Int() {
			continue
		}
		short := *s.table // a copy of the table whose key ends at this column
		short.PrimaryKey = s.table.PrimaryKey[:n+1]
		part := &tableSampler{table: &short}
		row := slices.Clone(first)
		out := make([]object.ID, count)
		for i := range out {
			row[c] = datum.NewInt(a.Int() + int64((float64(b.Int())-float64(a.Int()))*runPosition(i, count)))
			var err error
			if out[i], err = part.key(row); err != nil {
				return nil, err
			}
		}
		return out, nil
	}
	return s.startKeysByBytes(first, last, count)
}

// startKeysByBytes is the fallback of startKeys for non-integer keys. It interpolates the first eight bytes after
// the common prefix of the encoded keys.
func (s *tableSampler) startKeysByBytes(first, last []datum.Datum, count int) ([]object.ID, error) {
	from, err := s.key(first)
	if err != nil {
		return nil, err
	}
	to, err := s.key(last)
	if err != nil {
		return nil, err
	}
	same := 0
	for same < min(len(from), len(to)) && from[same] == to[same] {
		same++
	}
	number := func(id object.ID) uint64 {
		var b [8]byte
		copy(b[:], id[same:])
		return binary.BigEndian.Uint64(b[:])
	}
	lo, limit := number(from), number(to)
	out := []object.ID{from}
	for i := 1; i < count && limit > lo; i++ {
		at := lo + uint64(float64(limit-lo)*runPosition(i, count))
		out = append(out, object.ID(binary.BigEndian.AppendUint64([]byte(from[:same]), at)))
	}
	return out, nil
}

func (s *tableSampler) key(row []datum.Datum) (object.ID, error) {
	key := make([]datum.Datum, len(s.table.PrimaryKey))
	for i, c := range s.table.PrimaryKey {
		key[i] = row[c]
	}
	return plan.KeyOf(s.table, key)
}
