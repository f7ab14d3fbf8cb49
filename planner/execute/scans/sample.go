package scans

import (
	"context"
	"encoding/binary"
	"math/rand/v2"
	"slices"
	"sync"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/planner/execute/interrupt"
	"github.com/ssmr/ssmr/planner/execute/projection"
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

// Statistics samples a table and computes its statistics. It is a statistics.Sampler.
func (svc *Service) Statistics(ctx context.Context, t *catalog.Table, rows float64, stale bool) (_ *statistics.Table, err error) {
	defer svc.router.RecoverPanic(&err)
	staleness := int64(0)
	if stale {
		staleness = sampleStaleness
	}
	sample, err := svc.sample(ctx, t, staleness)
	if err != nil {
		return nil, interrupt.Cause(ctx, err)
	}
	return statistics.Compute(sample, rows, len(t.Columns), func() error { return context.Cause(ctx) })
}

// tableSampler reads a sample of a table's rows from all partitions.
type tableSampler struct {
	svc     *Service
	table   *catalog.Table
	program []byte
	// staleness is the MaxStaleness of each command.Read.
	staleness int64
	bytes     int
}

func (svc *Service) newTableSampler(t *catalog.Table, staleness int64) *tableSampler {
	p := command.PushdownExpr{Project: projection.AllColumns(t)}
	return &tableSampler{svc: svc, table: t, program: command.EncodePushdownExpr(&p), staleness: staleness}
}

// sample reads runs of rows, starting at keys that are spread evenly over each partition's key range. Its cost does
// not grow with the table.
func (svc *Service) sample(ctx context.Context, t *catalog.Table, staleness int64) (statistics.Sample, error) {
	s := svc.newTableSampler(t, staleness)
	parts := svc.deps.Catalog.Catalog().PartitionsOf(t)
	out := statistics.Sample{Whole: true}
	for i := range parts {
		runs, whole, err := s.partition(ctx, parts[i], sampleRows/len(parts))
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

// CountRows returns the number of committed rows of a table.
func (svc *Service) CountRows(ctx context.Context, t *catalog.Table) (rows int64, err error) {
	count, err := expr.NewAggregate("count", true, nil, nil, false, nil)
	if err != nil {
		return 0, err
	}
	read := &command.Read{Table: t.ID, Schema: t.Version, Spans: []command.Span{command.TableSpan(t.ID)},
		PushdownExpr: command.EncodePushdownExpr(&command.PushdownExpr{Aggregates: []*expr.Aggregate{count}})}
	for _, p := range svc.deps.Catalog.Catalog().PartitionsOf(t) {
		err := svc.readPartition(ctx, p, t, read, 1, func(row []datum.Datum) (bool, error) {
			rows += row[0].Int()
			return true, nil
		})
		if err != nil {
			return 0, err
		}
	}
	return rows, nil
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
	chunk, err := s.svc.router.Read(ctx, nil, p, s.table, &command.Read{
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
		s.svc.deps.Partitions.CloseCursor(p, chunk.Cursor)
	}
	for _, b := range chunk.Rows {
		arrays := datum.TupleElements(b) * int(datum.SlotBytes)
		if s.bytes += len(b) + arrays; arrays > 0 && s.bytes > 2*sampleBytes {
			return rows, false, nil
		}
		row, err := projection.Decode(ctx, b, nil, len(s.table.Columns), false)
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

// RowSampler reads committed rows for a statement that shows them only to a placement policy, so it checks no
// privileges. The rows count towards the statement's memory. It is safe for concurrent use.
type RowSampler struct {
	mu sync.Mutex // guards the memory reservation of sc
	sc *Scanner
}

// First returns the first row that a partition has in a span of t, or nil if it has none.
func (s *RowSampler) First(ctx context.Context, t *catalog.Table, p object.PartitionID, span command.Span) (_ []datum.Datum, err error) {
	defer s.sc.svc.router.RecoverPanic(&err)
	rows, _, err := s.sc.svc.newTableSampler(t, 0).run(ctx, p, span, 1, false)
	if err != nil || len(rows) == 0 {
		return nil, err
	}
	return rows[0], s.chargeRows(ctx, rows)
}

// Sample returns about n rows of t, which are spread over its partitions and keys.
func (s *RowSampler) Sample(ctx context.Context, t *catalog.Table, n int) (rows [][]datum.Datum, _ error) {
	sampler, parts := s.sc.svc.newTableSampler(t, 0), s.sc.svc.deps.Catalog.Catalog().PartitionsOf(t)
	for i := range parts {
		runs, _, err := sampler.partition(ctx, parts[i], max(n/len(parts), sampleRun))
		if err != nil {
			return nil, err
		}
		more := slices.Concat(runs...)
		if err := s.chargeRows(ctx, more); err != nil {
			return nil, err
		}
		rows = append(rows, more...)
	}
	return rows, nil
}

func (s *RowSampler) chargeRows(ctx context.Context, rows [][]datum.Datum) error {
	bytes := int64(0)
	for _, row := range rows {
		for i := range row {
			bytes += row[i].MemoryBytes()
		}
	}
	return s.Charge(ctx, bytes)
}

// Charge adds to the statement's memory until the statement ends.
func (s *RowSampler) Charge(ctx context.Context, bytes int64) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.sc.Held.Add(ctx, bytes)
}

// NewRowSampler returns a sampler whose rows count towards the statement's memory.
func (sc *Scanner) NewRowSampler() *RowSampler { return &RowSampler{sc: sc} }
