package operator

import (
	"context"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/planner/plans/plan"
)

// bySegment applies an operator separately to each run of input rows that tie under presorted, so that the operator
// returns rows before it has read all of its input. If presorted is empty, the whole input is one run.
func (r *Runtime) bySegment(input Rows, presorted []command.SortKey, operator func(Rows) Rows) Rows {
	if len(presorted) == 0 {
		return operator(input)
	}
	s := &segmentedRows{segment: segment{run: r, input: input, keys: presorted}, operator: operator}
	s.current = operator(&s.segment)
	return s
}

// segmentedRows concatenates the results of an operator over the segments of its input.
type segmentedRows struct {
	segment  segment
	operator func(Rows) Rows
	current  Rows
	peak     plan.StageUsage // of the finished segment that used the most memory
}

// Next implements Rows.
func (r *segmentedRows) Next(ctx context.Context) ([]datum.Datum, bool, error) {
	for {
		row, ok, err := r.current.Next(ctx)
		if ok || err != nil || !r.segment.ended {
			return row, ok, err
		}
		r.peak = r.Used()
		r.current.Close()
		r.segment.ended = false
		r.current = r.operator(&r.segment)
	}
}

// Close implements Rows.
func (r *segmentedRows) Close() {
	r.current.Close()
	r.segment.input.Close()
}

// Used implements UsageReporter.
func (r *segmentedRows) Used() plan.StageUsage {
	if reporter, ok := r.current.(UsageReporter); ok {
		if use := reporter.Used(); use.Memory+use.Disk >= r.peak.Memory+r.peak.Disk {
			return use
		}
	}
	return r.peak
}

// segment is a stream that ends before each input row that does not tie with the previous one.
type segment struct {
	run     *Runtime
	input   Rows
	keys    []command.SortKey
	first   []datum.Datum // first row of the segment; nil before the first input row
	pending bool          // first has not been returned yet
	ended   bool          // the segment has ended, and first belongs to the next one
}

// Next implements Rows.
func (s *segment) Next(ctx context.Context) ([]datum.Datum, bool, error) {
	if s.pending {
		s.pending = false
		return s.first, true, nil
	}
	row, ok, err := s.input.Next(ctx)
	switch {
	case !ok:
	case s.first == nil:
		s.first = Clone(row)
	case s.run.Compare(s.first, row, s.keys) != 0:
		s.first, s.pending, s.ended = append(s.first[:0], row...), true, true
		return nil, false, nil
	}
	return row, ok, err
}

// Close does nothing, because the input has further segments.
func (s *segment) Close() {}

// orderedJoinRows is a hash join that keeps the order of its left side. Spilling destroys that order, so it sorts the
// rows that the join returns from then on.
type orderedJoinRows struct {
	*hashJoinRows
	sorted Rows // nil unless the join has spilled
}

// Next implements Rows.
func (r *orderedJoinRows) Next(ctx context.Context) ([]datum.Datum, bool, error) {
	if r.sorted == nil {
		row, ok, err := r.hashJoinRows.Next(ctx)
		if _, spilled := r.probe.(*spilledProbe); !ok || !spilled {
			return row, ok, err
		}
		r.sorted = r.run.Sort(Concat(&BufferedRows{Rows: [][]datum.Datum{Clone(row)}}, r.hashJoinRows), r.plan.Order, -1)
	}
	return r.sorted.Next(ctx)
}

// Close implements Rows.
func (r *orderedJoinRows) Close() {
	if r.sorted != nil {
		r.sorted.Close()
	}
	r.hashJoinRows.Close()
}
