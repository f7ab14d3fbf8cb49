package scans

import (
	"context"
	"errors"
	"sync"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/planner/execute/interrupt"
	"github.com/ssmr/ssmr/planner/execute/operator"
	"github.com/ssmr/ssmr/planner/execute/projection"
	"github.com/ssmr/ssmr/planner/execute/routing"
	"github.com/ssmr/ssmr/planner/plans/statistics"
)

const (
	// sampleRows is the approximate size of a sample. A smaller table is read completely.
	sampleRows = 12_000
	// sampleBytes limits the memory of a sample. A sample of wide rows has fewer of them.
	sampleBytes = 32 << 20
)

var errSampleTooLarge = errors.New("scans: sample is too large")

// Statistics samples the committed rows of a table and computes its statistics. The error may be routing.ErrReplan.
func (svc *Service) Statistics(ctx context.Context, t *catalog.Table) (_ *statistics.Table, err error) {
	defer svc.router.RecoverPanic(&err)
	sample, err := svc.sample(ctx, t, sampleRows)
	if err != nil {
		return nil, interrupt.Cause(ctx, err)
	}
	return statistics.Compute(sample, len(t.Columns), func() error { return context.Cause(ctx) })
}

// sample selects each row of t with the same probability, so that about n rows result. The partitions scan the whole table,
// because no choice of start keys is uniform over rows if keys are skewed. They decode and send only the selected rows.
func (svc *Service) sample(ctx context.Context, t *catalog.Table, n int) (statistics.Sample, error) {
	count, err := svc.countRows(ctx, t)
	if err != nil {
		return statistics.Sample{}, err
	}
	for fraction := min(1, float64(n)/max(count, 1)); ; fraction /= 3 {
		rows, err := svc.selectRows(ctx, t, fraction, 2*n+100)
		if !errors.Is(err, errSampleTooLarge) { // a truncated sample would favour the first partitions and keys
			return statistics.Sample{Rows: rows, Count: count, Whole: fraction == 1}, err
		}
	}
}

// countRows returns the number of committed rows of a table. Reported partition sizes would not do, because they may omit a
// large write that was just acknowledged.
func (svc *Service) countRows(ctx context.Context, t *catalog.Table) (rows float64, err error) {
	count, err := expr.NewAggregate("count", true, nil, nil, false, nil)
	if err != nil {
		return 0, err
	}
	program := &command.PushdownExpr{Aggregates: []*expr.Aggregate{count}}
	err = svc.readTable(ctx, t, program, 1, 1, func(row []datum.Datum) error {
		rows += float64(row[0].Int())
		return nil
	})
	return rows, err
}

// selectRows returns a random fraction of the rows of t. It fails with errSampleTooLarge if they reach limit or sampleBytes.
func (svc *Service) selectRows(ctx context.Context, t *catalog.Table, fraction float64, limit int) (rows [][]datum.Datum, _ error) {
	random, err := expr.NewFunction("random")
	if err != nil {
		return nil, err
	}
	filter, err := expr.NewOperator("<", random, expr.NewConst(datum.NewFloat(fraction), datum.Float8))
	if err != nil {
		return nil, err
	}
	bytes := int64(0)
	program := &command.PushdownExpr{Filter: filter, Project: projection.AllColumns(t)}
	err = svc.readTable(ctx, t, program, len(t.Columns), limit, func(row []datum.Datum) error {
		rows = append(rows, row)
		bytes += operator.RowBytes(row)
		if len(rows) >= limit || bytes > sampleBytes {
			return errSampleTooLarge
		}
		return nil
	})
	return rows, err
}

// readTable runs a program on each partition of t in turn, and passes the result to visit. A row has width columns, and a
// partition returns at most limit rows. The seeds are fixed, so that the same data gets the same statistics.
func (svc *Service) readTable(ctx context.Context, t *catalog.Table, program *command.PushdownExpr, width, limit int, visit func([]datum.Datum) error) error {
	encoded := command.EncodePushdownExpr(program)
	for _, p := range svc.deps.Catalog.Catalog().PartitionsOf(t) {
		read := &command.Read{
			Table: t.ID, Schema: t.Version, Spans: []command.Span{command.TableSpan(t.ID)},
			PushdownExpr: encoded, Limit: int64(limit), Context: command.EvalContext{Seed: 1},
		}
		read.Context.Reseed(uint64(p))
		err := svc.readChunks(ctx, nil, p, t, read, func(chunk *command.ReadChunk) (bool, error) {
			if chunk.Rejection != nil {
				return false, routing.ErrReplan
			}
			for _, b := range chunk.Rows {
				row, err := projection.Decode(ctx, b, nil, width, false)
				if err == nil {
					err = visit(row)
				}
				if err != nil {
					return false, err
				}
			}
			return true, nil
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// RowSampler reads committed rows for a statement that shows them only to a placement policy, so it checks no
// privileges. The rows count towards the statement's memory. It is safe for concurrent use.
type RowSampler struct {
	mu sync.Mutex // guards the memory reservation of sc
	sc *Scanner
}

// First returns the first row that a partition has in a span of t, or nil if it has none.
func (s *RowSampler) First(ctx context.Context, t *catalog.Table, p object.PartitionID, span command.Span) (first []datum.Datum, err error) {
	defer s.sc.svc.router.RecoverPanic(&err)
	program := command.EncodePushdownExpr(&command.PushdownExpr{Project: projection.AllColumns(t)})
	read := &command.Read{Table: t.ID, Schema: t.Version, Spans: []command.Span{span}, PushdownExpr: program, Limit: 1}
	err = s.sc.svc.readPartition(ctx, p, t, read, len(t.Columns), func(row []datum.Datum) (bool, error) {
		first = row
		return false, s.Charge(ctx, operator.RowBytes(row))
	})
	return first, err
}

// Sample returns about n random rows of t.
func (s *RowSampler) Sample(ctx context.Context, t *catalog.Table, n int) ([][]datum.Datum, error) {
	sample, err := s.sc.svc.sample(ctx, t, n)
	if err != nil {
		return nil, err
	}
	bytes := int64(0)
	for _, row := range sample.Rows {
		bytes += operator.RowBytes(row)
	}
	return sample.Rows, s.Charge(ctx, bytes)
}

// Charge adds to the statement's memory until the statement ends.
func (s *RowSampler) Charge(ctx context.Context, bytes int64) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.sc.Held.Add(ctx, bytes)
}

// NewRowSampler returns a sampler whose rows count towards the statement's memory.
func (sc *Scanner) NewRowSampler() *RowSampler { return &RowSampler{sc: sc} }
