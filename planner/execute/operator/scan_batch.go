package operator

import (
	"bytes"
	"context"
	"iter"
	"slices"

	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/planner/plan"
)

// The first batch of a correlated scan is small, because a LIMIT or a condition may leave most of its keys unused. The
// batches grow while their keys are used, and shrink otherwise.
const (
	firstBatchKeys = 4
	batchKeyGrowth = 4
	maxBatchKeys   = 256
)

// scanBatch is the state of a plan.ScanBatch, which lasts until the execution ends.
type scanBatch struct {
	run    *Runtime
	plan   *plan.ScanBatch
	memory Memory
	size   int // number of keys that the next batch may have

	context []byte // the encoded values of plan.Context, for which keys is valid
	keys    []batchKey
	byHash  map[uint64][]int // positions in keys
	current int              // position of the key that was used last
	used    int              // number of keys that were used
}

// batchKey holds the rows of one key.
type batchKey struct {
	value datum.Datum
	rows  [][]datum.Datum
	used  bool
}

// batchedScanRows is one execution of a scan that has a plan.ScanBatch. It reads nothing before the first call of Next.
type batchedScanRows struct {
	run    *Runtime
	plan   *plan.Scan
	begun  bool
	rows   [][]datum.Datum // the remaining rows from the batch
	single Rows            // not nil if no batch has the key
}

// Next implements Rows.
func (r *batchedScanRows) Next(ctx context.Context) ([]datum.Datum, bool, error) {
	if !r.begun {
		r.begun = true
		key, err := r.run.batchOf(r.plan).lookUp(ctx)
		if key != nil {
			r.rows = key.rows
		} else if err == nil {
			r.single, err = r.run.openSource(r.plan)
		}
		if err != nil {
			r.single = nil
			return nil, false, err
		}
	}
	if r.single != nil {
		return r.single.Next(ctx)
	}
	if len(r.rows) == 0 {
		return nil, false, nil
	}
	row := r.rows[0]
	r.rows = r.rows[1:]
	return row[:r.plan.Columns:r.plan.Columns], true, r.run.Env.Spend(rowWork)
}

// Close implements Rows. The batch remains for the next execution.
func (r *batchedScanRows) Close() {
	if r.single != nil {
		r.single.Close()
	}
	r.rows, r.begun = nil, true
}

func (r *Runtime) batchOf(s *plan.Scan) *scanBatch {
	b := r.batches[s]
	if b == nil {
		b = &scanBatch{run: r, plan: s.Batch, memory: r.Memory("The subquery"), size: firstBatchKeys, byHash: make(map[uint64][]int)}
		if r.batches == nil {
			r.batches = make(map[*plan.Scan]*scanBatch)
		}
		r.batches[s] = b
	}
	return b
}

// lookUp returns the rows for the current parameters, and reads a new batch if necessary. It returns nil if the key must be
// read separately.
func (b *scanBatch) lookUp(ctx context.Context) (*batchKey, error) {
	params := b.run.Env.Params
	value := params[b.plan.Key.Index]
	if b.size <= 1 || value.IsNull() {
		return nil, nil
	}
	var outer []byte
	for _, p := range b.plan.Context {
		outer = datum.AppendDatum(outer, params[p.Index])
	}
	if b.current = b.find(value); b.current < 0 || !bytes.Equal(outer, b.context) {
		b.resize()
		b.clear()
		b.context, b.current = outer, 0
		if loaded, err := b.load(ctx, value); !loaded {
			b.clear()
			return nil, err
		}
	}
	key := &b.keys[b.current]
	if !key.used {
		key.used = true
		b.used++
	}
	return key, nil
}

// find returns the position of a key, or -1.
func (b *scanBatch) find(value datum.Datum) int {
	for _, at := range b.byHash[b.run.Env.Hash(0, value)] {
		if b.run.Env.Compare(b.keys[at].value, value) == 0 {
			return at
		}
	}
	return -1
}

// resize chooses the size of the next batch from the use of the current one.
func (b *scanBatch) resize() {
	switch {
	case len(b.keys) == 0:
	case 2*b.used >= len(b.keys):
		b.size = min(batchKeyGrowth*max(len(b.keys), firstBatchKeys), maxBatchKeys)
	default:
		b.size = len(b.keys) / batchKeyGrowth
	}
}

func (b *scanBatch) clear() {
	b.keys, b.used = nil, 0
	clear(b.byHash)
	b.memory.Release()
}

func (b *scanBatch) addKey(value datum.Datum) {
	if !value.IsNull() && b.find(value) < 0 {
		hash := b.run.Env.Hash(0, value)
		b.byHash[hash] = append(b.byHash[hash], len(b.keys))
		b.keys = append(b.keys, batchKey{value: value})
	}
}

// load reads the rows of the given key and of the next ones. It returns false if there are no other keys, or too many rows.
func (b *scanBatch) load(ctx context.Context, first datum.Datum) (bool, error) {
	b.addKey(first)
	for _, source := range b.plan.Sources {
		for row := range b.run.upcomingRows(source.Stage) {
			if len(b.keys) >= b.size {
				break
			}
			b.addKey(row[source.Column])
		}
	}
	if len(b.keys) == 1 {
		return false, nil
	}
	complete, err := b.readRows(ctx)
	if !complete {
		b.size = len(b.keys) / batchKeyGrowth
		return false, err
	}
	for i := 0; i < len(b.keys) && b.plan.Order != nil; i++ {
		if err := datum.Sort(b.run.Env, b.keys[i].rows, func(x, y []datum.Datum) int { return b.run.Compare(x, y, b.plan.Order) }); err != nil {
			return false, err
		}
	}
	return true, nil
}

// readRows runs the scan for all keys. It returns false if the rows do not fit.
func (b *scanBatch) readRows(ctx context.Context) (complete bool, _ error) {
	r, values := b.run, make([]datum.Datum, len(b.keys))
	for i := range b.keys {
		values[i] = b.keys[i].value
	}
	if err := b.memory.hold(ctx, RowBytes(values)+RowBytes(r.Env.Params)); err != nil {
		return false, err
	}
	params := slices.Clone(r.Env.Params) // partitions may still be using the old slice
	params[b.plan.Keys.Index] = datum.NewArray(b.plan.Key.Typ, values)
	defer r.useParams(r.useParams(params))
	rows, err := r.openSource(b.plan.Scan)
	if err != nil {
		return false, err
	}
	defer rows.Close()
	var arena rowArena
	for range plan.MaxBatchRows + 1 {
		row, ok, err := rows.Next(ctx)
		if !ok {
			return err == nil, err
		}
		size := RowBytes(row)
		if b.memory.used+size > min(batchBytes, b.memory.limit) {
			break
		}
		if err := b.memory.hold(ctx, size); err != nil {
			return false, err
		}
		key, rest := b.plan.Split(row)
		if at := b.find(key); at >= 0 {
			b.keys[at].rows = append(b.keys[at].rows, arena.clone(rest))
		}
	}
	return false, nil
}

// upcomingRows returns the rows that the stage of a plan.KeySource has buffered.
func (r *Runtime) upcomingRows(source plan.Stage) iter.Seq[[]datum.Datum] {
	switch s := source.(type) {
	case *plan.ReadAhead:
		if ahead := r.readAheads[s]; ahead != nil {
			return slices.Values(ahead.rows)
		}
	case *plan.Scan:
		if b := r.batches[s]; b != nil {
			return b.laterRows
		}
	}
	return func(func([]datum.Datum) bool) {}
}

// laterRows yields the rows of the current key and of the following ones.
func (b *scanBatch) laterRows(yield func([]datum.Datum) bool) {
	for i := max(b.current, 0); i < len(b.keys); i++ {
		for _, row := range b.keys[i].rows {
			if !yield(row) {
				return
			}
		}
	}
}
