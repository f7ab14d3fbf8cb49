package operator

import (
	"context"

	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/planner/plans/plan"
)

// materializedCTE is a query that several stages read. It runs only as far as its furthest reader has advanced, and
// its rows are kept until the execution ends, or the plan.WithScope that lists it.
type materializedCTE struct {
	stage  plan.Stage
	input  Rows  // nil once exhausted
	err    error // the failure of input, which each reader gets after the stored rows
	rows   rowStore
	memory Memory
}

// cteScanRows is one reader of a materializedCTE.
type cteScanRows struct {
	run *Runtime
	of  *materializedCTE
	at  int
}

func (r *Runtime) openShared(s *plan.SharedScan) (Rows, error) {
	if r.shared == nil {
		r.shared = make([]*materializedCTE, len(r.Plan.Shared))
	}
	of := r.shared[s.Number]
	if of == nil {
		input, err := r.Open(r.Plan.Shared[s.Number])
		if err != nil {
			return nil, err
		}
		of = &materializedCTE{stage: r.Plan.Shared[s.Number], input: input, memory: r.Memory("WITH")}
		of.rows = r.newRowStore(&of.memory)
		r.shared[s.Number] = of
	}
	return &cteScanRows{run: r, of: of}, nil
}

// DrainShared runs a shared query to completion.
func (r *Runtime) DrainShared(ctx context.Context, number int) error {
	rows, err := r.openShared(&plan.SharedScan{Number: number})
	for ok := true; ok && err == nil; {
		_, ok, err = rows.Next(ctx)
	}
	return err
}

// Next implements Rows.
func (r *cteScanRows) Next(ctx context.Context) ([]datum.Datum, bool, error) {
	if err := r.run.Env.Spend(RowWork); err != nil {
		return nil, false, err
	}
	of := r.of
	if r.at == of.rows.count {
		outer := r.run.Computing
		r.run.Computing = of.stage
		ok, err := of.fetch(ctx)
		r.run.Computing = outer
		if !ok {
			return nil, false, err
		}
	}
	row, err := of.rows.at(r.at)
	r.at++
	return row, err == nil, err
}

// Close implements Rows. The buffered rows remain available to other readers.
func (r *cteScanRows) Close() {}

// fetch stores the next row of the query. It returns false if there is none.
func (s *materializedCTE) fetch(ctx context.Context) (bool, error) {
	if s.input == nil {
		return false, s.err
	}
	row, ok, err := s.input.Next(ctx)
	if err != nil || !ok {
		s.err = err
		s.end()
		return false, err
	}
	err = s.rows.add(ctx, row)
	return err == nil, err
}

func (s *materializedCTE) end() {
	if s.input != nil {
		s.input.Close()
		s.input = nil
	}
}

// recursiveRows implements WITH RECURSIVE.
type recursiveRows struct {
	run                   *Runtime
	plan                  *plan.Recursive
	input                 Rows            // the base term, then the current iteration; nil at the end
	last                  [][]datum.Datum // the working table that the current iteration reads
	fresh                 [][]datum.Datum // output of this iteration: the next working table
	memory                Memory          // charged for last and fresh
	freshBytes, lastBytes int64
	seen                  *hashTable // nil with UNION ALL
}

func (r *Runtime) openRecursive(s *plan.Recursive) (Rows, error) {
	base, err := r.Open(s.Base)
	if err != nil {
		return nil, err
	}
	rec := &recursiveRows{run: r, plan: s, input: base, memory: r.Memory("WITH RECURSIVE")}
	if !s.All {
		memory := r.Memory("WITH RECURSIVE")
		rec.seen = &hashTable{run: r, memory: &memory, keys: s.Width()}
	}
	return rec, nil
}

// Next implements Rows.
func (r *recursiveRows) Next(ctx context.Context) ([]datum.Datum, bool, error) {
	for r.input != nil {
		r.publishWorkTable()
		row, ok, err := r.input.Next(ctx)
		if err != nil {
			return nil, false, err
		}
		if !ok {
			if err := r.step(ctx); err != nil {
				return nil, false, err
			}
			continue
		}
		if err := r.run.Env.Spend(RowWork); err != nil {
			return nil, false, err
		}
		if r.seen != nil {
			hash := r.seen.hash(row)
			if at, err := r.seen.find(hash, row); err != nil {
				return nil, false, err
			} else if at >= 0 {
				continue
			}
			if err := r.seen.addUnspillable(ctx, hash, row); err != nil {
				return nil, false, err
			}
		}
		size := RowBytes(row)
		if err := r.memory.Reserve(ctx, size); err != nil {
			return nil, false, err
		}
		r.freshBytes += size
		row = Clone(row)
		r.fresh = append(r.fresh, row)
		return row, true, nil
	}
	return nil, false, nil
}

// publishWorkTable stores this operator's previous iteration in the Runtime, where the query's WorkingTable stages
// find it by the query's number. Several instances of the same recursive query may be open at once and share that
// number, so an instance must publish its own rows before its stages need them.
func (r *recursiveRows) publishWorkTable() {
	if r.run.working == nil {
		r.run.working = make(map[int][][]datum.Datum)
	}
	r.run.working[r.plan.Number] = r.last
}

// step starts the next iteration, over the rows that the previous one produced.
func (r *recursiveRows) step(ctx context.Context) error {
	r.input.Close()
	r.input = nil
	if err := r.memory.Reserve(ctx, -r.lastBytes); err != nil {
		return err
	}
	r.last, r.fresh, r.lastBytes, r.freshBytes = r.fresh, nil, r.freshBytes, 0
	if len(r.last) == 0 {
		return nil
	}
	r.publishWorkTable()
	input, err := r.run.Open(r.plan.Step)
	if err == nil {
		r.input = input
	}
	return err
}

// Close implements Rows.
func (r *recursiveRows) Close() {
	if r.input != nil {
		r.input.Close()
		r.input = nil
	}
	r.last, r.fresh = nil, nil
	r.memory.Release()
	if r.seen != nil {
		r.seen.clear()
	}
}

// workTableRows returns the rows of the previous iteration of a recursive query.
type workTableRows struct {
	run  *Runtime
	rows [][]datum.Datum
}

// Next implements Rows.
func (r *workTableRows) Next(context.Context) ([]datum.Datum, bool, error) {
	if len(r.rows) == 0 {
		return nil, false, nil
	}
	if err := r.run.Env.Spend(RowWork); err != nil {
		return nil, false, err
	}
	row := r.rows[0]
	r.rows = r.rows[1:]
	return row, true, nil
}

// Close implements Rows.
func (r *workTableRows) Close() { r.rows = nil }
