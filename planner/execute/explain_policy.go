package execute

import (
	"context"
	"slices"
	"sync"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/datum"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/pgerror"
	"github.com/ssmr/ssmr/planner/execute/interrupt"
	"github.com/ssmr/ssmr/planner/plan"
)

// explainPolicyChange tries the new version of a placement policy for EXPLAIN.
func (e *Execution) explainPolicyChange(ctx context.Context, c *plan.ChangePlacementPolicy) (err error) {
	if e.x.deps.TryPolicy == nil {
		return pgerror.NotSupported("EXPLAIN of ALTER PLACEMENT POLICY")
	}
	if e.stats.Explained().Trial, err = e.x.deps.TryPolicy(ctx, c.Change.Policy, &RowSampler{e: e}); err != nil {
		return interrupt.Cause(ctx, err)
	}
	return nil
}

// RowSampler reads committed rows for a statement that shows them only to a placement policy, so it checks no
// privileges. The rows count towards the statement's memory. It is safe for concurrent use.
type RowSampler struct {
	mu sync.Mutex // guards the memory reservation of e
	e  *Execution
}

// First returns the first row that a partition has in a span of t, or nil if it has none.
func (s *RowSampler) First(ctx context.Context, t *catalog.Table, p object.PartitionID, span command.Span) (_ []datum.Datum, err error) {
	defer s.e.x.router.RecoverPanic(&err)
	rows, _, err := s.e.x.newTableSampler(t, 0).run(ctx, p, span, 1, false)
	if err != nil || len(rows) == 0 {
		return nil, err
	}
	return rows[0], s.chargeRows(ctx, rows)
}

// Sample returns about n rows of t, which are spread over its partitions and keys.
func (s *RowSampler) Sample(ctx context.Context, t *catalog.Table, n int) (rows [][]datum.Datum, _ error) {
	sampler, parts := s.e.x.newTableSampler(t, 0), s.e.x.deps.Catalog.Catalog().Partitions
	for i := range parts {
		runs, _, err := sampler.partition(ctx, parts[i].ID, max(n/len(parts), sampleRun))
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
	return s.e.held.Add(ctx, bytes)
}
