package operator

import (
	"context"

	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/planner/plans/plan"
)

// setOpRows implements INTERSECT and EXCEPT. It counts the right rows in a hash table and probes the table with
// each left row. Right rows that do not fit into work_mem spill to disk, as do the left rows that might match them.
type setOpRows struct {
	run         *Runtime
	plan        *plan.SetOperation
	left, right Rows // the input stages, or a spilled batch
	memory      Memory
	known       hashTable
	spiller     hashSpiller
	built       bool
}

// Next implements Rows.
func (r *setOpRows) Next(ctx context.Context) ([]datum.Datum, bool, error) {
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
			if ok, err := r.nextBatch(); !ok {
				return nil, false, err
			}
			continue
		}
		if err := r.run.Env.Spend(RowWork); err != nil {
			return nil, false, err
		}
		if ok, err := r.passes(ctx, row); ok || err != nil {
			return row, ok, err
		}
	}
}

func (r *setOpRows) nextBatch() (bool, error) {
	r.left.Close()
	r.known.clear()
	p, ok, err := r.spiller.next()
	if ok {
		r.left, r.right, r.built = p.rows(leftSide), p.rows(rightSide), false
	}
	return ok, err
}

// passes reports whether a left row belongs in the result. With ALL, each right row matches one left row. Without
// ALL, each distinct row is returned at most once.
func (r *setOpRows) passes(ctx context.Context, row []datum.Datum) (bool, error) {
	hash := r.known.hash(row)
	at, err := r.known.find(hash, row)
	switch {
	case err != nil:
		return false, err
	case at >= 0:
	case r.spiller.hasSpilled():
		return false, r.spiller.put(leftSide, hash, row)
	case r.plan.Op == plan.Except && !r.plan.All:
		return r.spiller.insertOrSpill(ctx, &r.known, leftSide, hash, row, row)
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

func (r *setOpRows) build(ctx context.Context) error {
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
		if err := r.run.Env.Spend(RowWork); err != nil {
			return err
		}
		hash := r.known.hash(row)
		at, err := r.known.find(hash, row)
		if err != nil {
			return err
		}
		if at < 0 {
			kept, err := r.spiller.insertOrSpill(ctx, &r.known, rightSide, hash, row, row)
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
func (r *setOpRows) Close() {
	r.left.Close()
	r.right.Close()
	r.known.clear()
	r.spiller.close()
}

// Used implements UsageReporter.
func (r *setOpRows) Used() plan.StageUsage { return r.spiller.used(&r.memory) }
