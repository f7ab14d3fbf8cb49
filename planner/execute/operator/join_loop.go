package operator

import (
	"context"

	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/planner/plans/plan"
)

// loopJoinRows is a nested loop join. For each left row, it tests the candidates that a joinMatcher supplies.
type loopJoinRows struct {
	run        *Runtime
	kind       plan.JoinKind
	cond       expr.Expr
	left       Rows
	width      int // number of columns in a left row
	candidates joinMatcher

	open    bool // the current left row may have more candidates
	matched bool
	output  outputRow
}

// joinMatcher supplies the right rows that may match a left row.
type joinMatcher interface {
	// begin advances to the next left row.
	begin(ctx context.Context, left []datum.Datum) error
	// next returns the next candidate for the current left row, or false if there are no more.
	next(ctx context.Context) ([]datum.Datum, bool, error)
	// close is called after the last left row. It may be called more than once.
	close()
}

// openLoop returns a nested loop join. The argument rows must be the open stream of the left stage.
func (r *Runtime) openLoop(rows Rows, kind plan.JoinKind, left, right plan.Stage, cond expr.Expr, c joinMatcher) (*loopJoinRows, error) {
	out, err := r.newOutputRow(left.Width() + right.Width())
	if err != nil {
		rows.Close()
		return nil, err
	}
	return &loopJoinRows{run: r, kind: kind, cond: cond, left: rows, width: left.Width(), candidates: c, output: out}, nil
}

// Next implements Rows.
func (r *loopJoinRows) Next(ctx context.Context) ([]datum.Datum, bool, error) {
	for {
		if !r.open {
			row, ok, err := r.left.Next(ctx)
			if !ok {
				return nil, false, err
			}
			copy(r.output.row, row)
			if err := r.candidates.begin(ctx, row); err != nil {
				return nil, false, err
			}
			r.open, r.matched = true, false
		}
		row, ok, err := r.nextMatch(ctx)
		if ok || err != nil {
			return row, ok, err
		}
	}
}

// nextMatch returns the next output row for the current left row, according to the join kind. It returns false when
// the left row has no more output.
func (r *loopJoinRows) nextMatch(ctx context.Context) ([]datum.Datum, bool, error) {
	out := r.output.row
	for {
		if err := r.run.Env.Spend(RowWork); err != nil {
			return nil, false, err
		}
		row, ok, err := r.candidates.next(ctx)
		if err != nil {
			return nil, false, err
		}
		if !ok {
			break
		}
		copy(out[r.width:], row)
		if ok, err := r.run.accepts(r.cond, out); err != nil {
			return nil, false, err
		} else if !ok {
			continue
		}
		r.matched = true
		if r.kind.LeftOnly() {
			r.open = false
			return out[:r.width], r.kind == plan.SemiJoin, nil
		}
		return out, true, nil
	}
	r.open = false
	if r.matched || r.kind == plan.InnerJoin || r.kind == plan.SemiJoin {
		return nil, false, nil
	}
	if r.kind == plan.AntiJoin {
		return out[:r.width], true, nil
	}
	clear(out[r.width:])
	return out, true, nil
}

// Close implements Rows.
func (r *loopJoinRows) Close() {
	r.candidates.close()
	r.left.Close()
	r.output.memory.Release()
}
