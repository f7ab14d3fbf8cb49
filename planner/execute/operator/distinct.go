package operator

import (
	"context"

	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/planner/plans/plan"
)

func (r *Runtime) openDistinct(s *plan.Distinct) (Rows, error) {
	input, err := r.Open(s.Input)
	if err != nil {
		return nil, err
	}
	if s.Sorted() {
		return &uniqueRows{run: r, input: input, columns: s.Columns}, nil
	}
	return r.bySegment(input, s.Presorted, func(rows Rows) Rows { return r.distinct(rows, s.Columns, "DISTINCT") }), nil
}

// uniqueRows implements DISTINCT on sorted input. It drops a row if its leading columns equal those of the previous
// row.
type uniqueRows struct {
	run     *Runtime
	input   Rows
	columns int
	last    []datum.Datum // nil before the first row
}

// Next implements Rows.
func (r *uniqueRows) Next(ctx context.Context) ([]datum.Datum, bool, error) {
	for {
		row, ok, err := r.input.Next(ctx)
		if !ok {
			return nil, false, err
		}
		if err := r.run.Env.Spend(RowWork); err != nil {
			return nil, false, err
		}
		if r.last != nil && EqualRows(r.run.Env, r.last, row[:r.columns]) {
			continue
		}
		r.last = append(r.last[:0], row[:r.columns]...)
		return row, true, nil
	}
}

// Close implements Rows.
func (r *uniqueRows) Close() { r.input.Close() }

// distinctRows implements DISTINCT by hashing. It drops a row if its leading columns equal those of an earlier row.
// Once the hash table fills work_mem, rows with new keys spill to disk.
type distinctRows struct {
	run     *Runtime
	input   Rows // the input stage, or a spilled batch
	memory  Memory
	seen    hashTable // keys of the rows returned so far
	spiller hashSpiller
}

func (r *Runtime) distinct(input Rows, columns int, what string) Rows {
	d := &distinctRows{run: r, input: input, memory: r.Memory(what), spiller: hashSpiller{run: r}}
	d.seen = hashTable{run: r, memory: &d.memory, keys: columns}
	return d
}

// Next implements Rows.
func (r *distinctRows) Next(ctx context.Context) ([]datum.Datum, bool, error) {
	for {
		row, ok, err := r.input.Next(ctx)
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
		key := row[:r.seen.keys]
		hash := r.seen.hash(key)
		if at, err := r.seen.find(hash, key); err != nil {
			return nil, false, err
		} else if at >= 0 {
			continue
		}
		if kept, err := r.spiller.insertOrSpill(ctx, &r.seen, leftSide, hash, key, row); kept || err != nil {
			return row, err == nil, err
		}
	}
}

func (r *distinctRows) nextBatch() (bool, error) {
	r.input.Close()
	r.seen.clear()
	input, err := r.spiller.nextInput()
	if input != nil {
		r.input = input
	}
	return input != nil, err
}

// Close implements Rows.
func (r *distinctRows) Close() {
	r.input.Close()
	r.seen.clear()
	r.spiller.close()
}

// Used implements UsageReporter.
func (r *distinctRows) Used() plan.StageUsage { return r.spiller.used(&r.memory) }
