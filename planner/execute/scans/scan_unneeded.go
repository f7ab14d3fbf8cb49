package scans

import (
	"context"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/planner/execute/operator"
	"github.com/ssmr/ssmr/planner/plans/plan"
)

// This file tells partitions which rows of a scan would be discarded; see command.UnneededRows.

// limitOfEachSpan evaluates plan.Scan.KeyLimit for a read with the given lookup, which may be nil. It returns 0 if the
// partitions must return all rows.
func (sc *Scanner) limitOfEachSpan(s *plan.Scan, lookup *command.IndexLookup) (int64, error) {
	usesPlannedSpans := (lookup != nil) == (s.Access.Lookup != nil)
	if s.KeyLimit == nil || !usesPlannedSpans {
		return 0, nil
	}
	rows, err := s.KeyLimit.RowsNeeded(&sc.Env)
	return max(rows, 0), err
}

// skipOffset lets the partition skip the rows of plan.Scan.Offset. ordered returns the rows of scan in their final order. If
// several partitions are read, none of them knows which of its rows come first.
func (sc *Scanner) skipOffset(s *plan.Scan, scan *scanRows, ordered operator.Rows) (operator.Rows, error) {
	offset, _, err := s.Offset.Rows(&sc.Env)
	if err != nil {
		ordered.Close()
		return nil, err
	}
	if offset == 0 || len(scan.streams) != 1 || sc.hasOwnWrites(s) {
		return ordered, nil
	}
	scan.streams[0].read.Unneeded.Offset = offset
	return &offsetRows{Rows: ordered, scan: scan, nulls: make([]datum.Datum, s.Columns)}, nil
}

// offsetRows returns a row of NULLs for each row that the partition has skipped, and then the other rows.
type offsetRows struct {
	operator.Rows
	scan  *scanRows
	nulls []datum.Datum

	begun    bool
	first    []datum.Datum // the first real row, which is read in order to learn the number of skipped ones
	hasFirst bool
	ended    bool
}

// Next implements operator.Rows.
func (r *offsetRows) Next(ctx context.Context) (_ []datum.Datum, _ bool, err error) {
	if !r.begun {
		r.begun = true
		if r.first, r.hasFirst, err = r.Rows.Next(ctx); err != nil {
			return nil, false, err
		}
		r.ended = !r.hasFirst
	}
	switch {
	case r.ended: // the skipped rows would be discarded
		return nil, false, nil
	case r.scan.skipped > 0:
		r.scan.skipped--
		return r.nulls, true, nil
	case r.hasFirst:
		r.hasFirst = false
		return r.first, true, nil
	}
	return r.Rows.Next(ctx)
}
