package scans

import (
	"context"
	"errors"
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/planner/execute/operator"
	"github.com/ssmr/ssmr/planner/plans/plan"
	"github.com/ssmr/ssmr/planner/plans/rule"
)

// errNotColocated means that a partition cannot join colocated tables, because part of a placement group is in
// another partition at the moment. No row has been returned yet.
var errNotColocated = errors.New("a placement group is being moved")

// colocatedRows returns the rows of a join of colocated tables. The join is pushed down to the partitions if
// possible, and computed on this node otherwise.
type colocatedRows struct {
	sc       *Scanner
	plan     *plan.Colocated
	rows     operator.Rows
	separate bool
	begun    bool // a row was returned, or the stream has ended
}

// openColocated opens a query over colocated tables.
func (sc *Scanner) openColocated(s *plan.Colocated) (operator.Rows, error) {
	r := &colocatedRows{sc: sc, plan: s}
	if sc.readsSeparately(s) || s.Batched != nil && sc.Run.UsesBatch(s.Batched) {
		r.separate = true
		return r, nil
	}
	rule.ColocatedJoin.Record()
	var err error
	r.rows, err = sc.Run.Open(s.Joined)
	return r, err
}

// readsSeparately reports whether each table must be read separately, because the join cannot be pushed down.
// Pushdown is impossible if the reads of each table must enter the read set, or if the transaction has written to
// one of the tables. It is also impossible for stale reads, which may see a partly completed move.
func (sc *Scanner) readsSeparately(s *plan.Colocated) bool {
	if sc.Settings.MaxStaleness > 0 {
		return true
	}
	if sc.Tx == nil {
		return false
	}
	scan, _ := plan.FirstScan(s.Joined)
	if sc.Tx.Snapshot() != nil {
		differs := func(t *catalog.Table) bool {
			return sc.SnapshotOf(t) == nil || sc.Tx.Wrote(t) || sc.SnapshotOf(t).Predates(t)
		}
		return differs(scan.Table) || slices.ContainsFunc(scan.Joined, differs)
	}
	return !sc.Tx.BelowSerializable() || sc.Tx.Wrote(scan.Table) || slices.ContainsFunc(scan.Joined, sc.Tx.Wrote)
}

// Next implements operator.Rows.
func (r *colocatedRows) Next(ctx context.Context) ([]datum.Datum, bool, error) {
	if r.rows == nil && r.separate && !r.begun {
		if err := r.openSeparately(ctx); err != nil {
			return nil, false, err
		}
	}
	if r.rows == nil {
		return nil, false, nil
	}
	row, ok, err := r.rows.Next(ctx)
	if !r.begun && !r.separate && errors.Is(err, errNotColocated) {
		r.rows.Close()
		r.rows, r.separate = nil, true
		return r.Next(ctx)
	}
	r.begun = true
	return row, ok, err
}

// openSeparately reads the tables individually, from one snapshot.
func (r *colocatedRows) openSeparately(ctx context.Context) (err error) {
	if err = r.sc.TakeStatementSnapshot(ctx); err == nil {
		r.rows, err = r.sc.Run.Open(r.plan.Separate)
	}
	return err
}

// Close implements operator.Rows.
func (r *colocatedRows) Close() {
	if r.rows != nil {
		r.rows.Close()
		r.rows = nil
	}
	r.begun = true
}
