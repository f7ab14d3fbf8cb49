package execute

import (
	"context"
	"errors"
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/datum"
	"github.com/ssmr/ssmr/planner/execute/operator"
	"github.com/ssmr/ssmr/planner/plan"
)

// errApart says that a partition cannot join what lives together, because a part of it is elsewhere just now.
// No row has been given out then.
var errApart = errors.New("a group is on its way")

// colocatedRows are the rows of a query over tables that live together.
type colocatedRows struct {
	e     *Execution
	plan  *plan.Colocated
	rows  operator.Rows
	apart bool
	begun bool // rows were given out, or there are none
}

// openColocated opens a query over tables that live together.
func (e *Execution) openColocated(s *plan.Colocated) (operator.Rows, error) {
	r := &colocatedRows{e: e, plan: s}
	if e.readsApart(s) {
		r.apart = true
		return r, nil
	}
	var err error
	r.rows, err = e.run.Open(s.Joined)
	return r, err
}

// readsApart reports whether the tables have to be read one by one: where it is noted, or traced, what is read of
// each, and where a transaction has written to them. A state that may be old may have a part of a move.
func (e *Execution) readsApart(s *plan.Colocated) bool {
	if e.settings.MaxStaleness > 0 || e.traces() {
		return true
	}
	if e.tx == nil {
		return false
	}
	scan, _ := plan.ScanOf(s.Joined)
	if e.tx.snapshot != nil {
		return e.snapshotOf(scan.Table) == nil || slices.ContainsFunc(scan.Joined, func(t *catalog.Table) bool { return e.snapshotOf(t) == nil })
	}
	return !e.tx.opts.ReadCommitted || e.tx.wrote(scan.Table) || slices.ContainsFunc(scan.Joined, e.tx.wrote)
}

// Next implements operator.Rows.
func (r *colocatedRows) Next(ctx context.Context) ([]datum.Datum, bool, error) {
	if r.rows == nil && r.apart && !r.begun {
		if err := r.openApart(ctx); err != nil {
			return nil, false, err
		}
	}
	if r.rows == nil {
		return nil, false, nil
	}
	row, ok, err := r.rows.Next(ctx)
	if !r.begun && !r.apart && errors.Is(err, errApart) {
		r.rows.Close()
		r.rows, r.apart = nil, true
		return r.Next(ctx)
	}
	r.begun = true
	return row, ok, err
}

// openApart reads the tables one by one, all at one instant.
func (r *colocatedRows) openApart(ctx context.Context) (err error) {
	if err = r.e.takeInstant(ctx); err == nil {
		r.rows, err = r.e.run.Open(r.plan.Apart)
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
