package operator

import (
	"context"

	"github.com/ssmr/ssmr/internal/datum"
	"github.com/ssmr/ssmr/planner/plan"
)

// exceptRows is INTERSECT and EXCEPT: the left rows that are, or are not, among the right ones,
// which are kept and counted. Right rows that do not fit into work_mem are put aside, and then left ones of
// which is not known whether they are among these.
type exceptRows struct {
	run         *Runtime
	plan        *plan.SetOperation
	left, right Rows // or a part of what was put aside
	memory      Memory
	known       table
	aside       overflow
	built       bool
}

// Next implements Rows.
func (r *exceptRows) Next(ctx context.Context) ([]datum.Datum, bool, error) {
	for {
		if !r.built {
			if err := r.build(ctx); err != nil {
				return nil, false, err
			}
		}
		row, ok, err := r.left.Next(ctx)
		if err != nil {
			return nil, false, err
		}
		if !ok {
			if ok, err := r.nextPart(); !ok {
				return nil, false, err
			}
			continue
		}
		if err := r.run.Env.Spend(rowWork); err != nil {
			return nil, false, err
		}
		if ok, err := r.passes(ctx, row); ok || err != nil {
			return row, ok, err
		}
	}
}

func (r *exceptRows) nextPart() (bool, error) {
	r.left.Close()
	r.known.clear()
	p, ok, err := r.aside.next()
	if ok {
		r.left, r.right, r.built = p.rows(leftSide), p.rows(rightSide), false
	}
	return ok, err
}

// passes reports whether a left row is given out. Each right row counts for one left one with
// ALL; without, a row is given out once.
func (r *exceptRows) passes(ctx context.Context, row []datum.Datum) (bool, error) {
	hash := r.known.hash(row)
	at, err := r.known.find(hash, row)
	switch {
	case err != nil:
		return false, err
	case at >= 0:
	case r.aside.any():
		return false, r.aside.put(leftSide, hash, row)
	case r.plan.Op == plan.Except && !r.plan.All:
		return r.aside.keepRow(ctx, &r.known, leftSide, hash, row, row)
	default:
		return r.plan.Op == plan.Except, nil
	}
	left := &r.known.entries[at].count
	switch {
	case r.plan.Op == plan.Except && !r.plan.All:
		return false, nil
	case *left == 0:
		return r.plan.Op == plan.Except, nil
	case r.plan.All:
		*left--
	default:
		*left = 0
	}
	return r.plan.Op == plan.Intersect, nil
}

func (r *exceptRows) build(ctx context.Context) error {
	r.built = true
	for {
		row, ok, err := r.right.Next(ctx)
		if err != nil {
			return err
		}
		if !ok {
			r.right.Close()
			return nil
		}
		if err := r.run.Env.Spend(rowWork); err != nil {
			return err
		}
		hash := r.known.hash(row)
		at, err := r.known.find(hash, row)
		if err != nil {
			return err
		}
		if at < 0 {
			kept, err := r.aside.keepRow(ctx, &r.known, rightSide, hash, row, row)
			if err != nil {
				return err
			}
			if !kept {
				continue
			}
			at = int32(len(r.known.entries) - 1)
		}
		r.known.entries[at].count++
	}
}

// Close implements Rows.
func (r *exceptRows) Close() {
	r.left.Close()
	r.right.Close()
	r.known.clear()
	r.aside.close()
}

// Used implements Measured.
func (r *exceptRows) Used() plan.StageUse { return r.aside.used(&r.memory) }
