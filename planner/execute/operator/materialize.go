package operator

import (
	"context"
	"slices"

	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/planner/plans/plan"
)

// indexedRows is the state of a plan.Materialize, which lasts until the execution ends.
type indexedRows struct {
	materializedCTE
	// byHash holds the positions of the stored rows by the hash of their keys, for each alternative of the lookup.
	byHash []map[uint64][]int
	// unindexed holds the positions of the rows whose keys failed to evaluate. Every lookup returns them.
	unindexed   []int
	indexMemory Memory
}

// indexEntryBytes is the approximate size of one position in indexedRows.byHash.
const indexEntryBytes = 48

// materializeRows is one run of a plan.Materialize. It returns the stored rows that the lookup selects, and then all
// rows that had not been stored when it began.
type materializeRows struct {
	run     *Runtime
	plan    *plan.Materialize
	of      *indexedRows
	begun   bool
	matches []int
	at      int // position of the next row after the matches
}

func (r *Runtime) openMaterialize(s *plan.Materialize) (Rows, error) {
	of := r.indexed[s]
	if of == nil {
		input, err := r.Open(s.Input)
		if err != nil {
			return nil, err
		}
		of = &indexedRows{materializedCTE: materializedCTE{input: input, memory: r.Memory("The subquery")}, indexMemory: r.Memory("The subquery")}
		of.rows = r.newRowStore(&of.memory)
		for range s.Lookup {
			of.byHash = append(of.byHash, make(map[uint64][]int))
		}
		if r.indexed == nil {
			r.indexed = make(map[*plan.Materialize]*indexedRows)
		}
		r.indexed[s] = of
	}
	return &materializeRows{run: r, plan: s, of: of}, nil
}

// Next implements Rows.
func (r *materializeRows) Next(ctx context.Context) ([]datum.Datum, bool, error) {
	if !r.begun {
		r.begun = true
		r.findMatches()
	}
	if err := r.run.Env.Spend(RowWork); err != nil {
		return nil, false, err
	}
	at := r.at
	if len(r.matches) > 0 {
		at, r.matches = r.matches[0], r.matches[1:]
	} else {
		if at == r.of.rows.count {
			if ok, err := r.of.fetch(ctx); !ok {
				return nil, false, err
			}
			if err := r.index(ctx, at); err != nil {
				return nil, false, err
			}
		}
		r.at++
	}
	row, err := r.of.rows.at(at)
	return row, err == nil, err
}

// findMatches looks the current values up among the stored rows. If that is not possible, all rows are returned.
func (r *materializeRows) findMatches() {
	if r.of.rows.count == 0 {
		return
	}
	env, matches := r.run.Env, slices.Clone(r.of.unindexed)
	for i, keys := range r.plan.Lookup {
		hashes := []uint64{0}
		for k := range keys {
			values, _, ok := keys[k].Resolve(env)
			if !ok {
				return
			}
			longer := make([]uint64, 0, len(hashes)*len(values))
			for _, h := range hashes {
				for _, v := range values {
					longer = append(longer, env.Hash(h, v))
				}
			}
			hashes = longer
		}
		slices.Sort(hashes)
		for _, h := range slices.Compact(hashes) {
			matches = append(matches, r.of.byHash[i][h]...)
		}
	}
	slices.Sort(matches)
	r.matches, r.at = slices.Compact(matches), r.of.rows.count
}

// index adds the stored row at a position to the hash tables.
func (r *materializeRows) index(ctx context.Context, at int) error {
	row, err := r.of.rows.at(at)
	if err != nil {
		return err
	}
	env := r.run.Env
	defer r.run.releaseValuesTo(r.run.valueBytes())
	for i, keys := range r.plan.Lookup {
		hash, null := uint64(0), false
		for _, k := range keys {
			env.Row = row
			v, err := k.Key.Eval(env)
			if err != nil { // the filter reports the error, unless another condition rejects the row first
				r.of.unindexed = append(r.of.unindexed, at)
				break
			}
			hash, null = env.Hash(hash, v), null || v.IsNull()
		}
		if !null {
			r.of.byHash[i][hash] = append(r.of.byHash[i][hash], at)
		}
	}
	return r.of.indexMemory.Reserve(ctx, int64(len(r.plan.Lookup))*indexEntryBytes)
}

// Close implements Rows. The stored rows remain for the next run.
func (r *materializeRows) Close() {}
