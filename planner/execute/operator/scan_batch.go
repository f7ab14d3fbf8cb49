package operator

import (
	"bytes"
	"context"
	"iter"
	"slices"

	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/planner/plans/plan"
	"github.com/ssmr/ssmr/planner/plans/rule"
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
	current int              // position of the first key that the last execution used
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
	run   *Runtime
	plan  *plan.Scan
	begun bool
	rows  [][]datum.Datum // the remaining rows from the batch
	// incomplete means that the batch lacks the key, or has only its first rows. The scan then continues alone, in single.
	incomplete bool
	single     Rows
	last       []datum.Datum // the last row from the batch, up to which single's rows are skipped
}

// Next implements Rows.
func (r *batchedScanRows) Next(ctx context.Context) ([]datum.Datum, bool, error) {
	if !r.begun {
		r.begun = true
		if err := r.begin(ctx); err != nil {
			return nil, false, err
		}
	}
	for len(r.rows) > 0 {
		row := r.rows[0]
		r.rows, r.last = r.rows[1:], row
		if err := r.run.Env.Spend(RowWork); err != nil {
			return nil, false, err
		}
		if passes, err := r.run.accepts(r.plan.Batch.Filter, row); passes || err != nil {
			return row[:r.plan.Columns:r.plan.Columns], err == nil, err
		}
	}
	if r.incomplete {
		r.incomplete = false
		single, err := r.run.Sources.OpenSource(r.plan)
		if err != nil {
			return nil, false, err
		}
		r.single = single
	}
	for r.single != nil {
		row, ok, err := r.single.Next(ctx)
		if !ok || r.last == nil || r.run.Compare(row, r.last, r.plan.Order) > 0 {
			return row, ok, err
		}
	}
	return nil, false, nil
}

// begin takes the rows for the current parameters from the batch.
func (r *batchedScanRows) begin(ctx context.Context) error {
	rows, found, err := r.run.batchOf(r.plan).lookUp(ctx)
	if err != nil {
		return err
	}
	r.rows, r.incomplete = rows, !found
	if r.plan.Goal == nil || !found {
		return nil
	}
	// The batch has only the first rows of each partition, so rows may be missing between those that follow the goal.
	goal, err := r.plan.Batch.Scan.KeyLimit.RowsNeeded(r.run.Env)
	if err == nil && goal >= 0 && int64(len(rows)) >= goal {
		r.rows, r.incomplete = rows[:goal], true
	}
	return err
}

// Close implements Rows. The batch remains for the next execution.
func (r *batchedScanRows) Close() {
	if r.single != nil {
		r.single.Close()
	}
	r.rows, r.begun, r.incomplete = nil, true, false
}

// UsesBatch reports whether the next execution of a scan with a plan.ScanBatch is likely to share its read with others.
func (r *Runtime) UsesBatch(s *plan.Scan) bool {
	b := r.batchOf(s)
	if b.size <= 1 {
		return false
	}
	for range r.upcomingRows(s.Batch.Sources[0].Stage) {
		return true
	}
	return len(b.keys) > 0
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

// lookUp returns the rows for the current parameters, and reads a new batch if necessary. found is false if the scan must
// run separately.
func (b *scanBatch) lookUp(ctx context.Context) (rows [][]datum.Datum, found bool, _ error) {
	params := b.run.Env.Params
	value := params[b.plan.Key.Index]
	if b.size <= 1 || value.IsNull() {
		return nil, false, nil
	}
	values := []datum.Datum{value}
	if b.plan.Key == b.plan.Keys {
		values = value.Array().Elems
	}
	if len(values) > maxBatchKeys {
		return nil, false, nil
	}
	var outer []byte
	for _, p := range b.plan.Context {
		outer = datum.AppendDatum(outer, params[p.Index])
	}
	if slices.ContainsFunc(values, func(v datum.Datum) bool { return b.find(v) < 0 }) || !bytes.Equal(outer, b.context) {
		b.resize()
		b.clear()
		b.context, b.current = outer, 0
		if loaded, err := b.load(ctx, values); !loaded {
			b.clear()
			return nil, false, err
		}
	}
	return b.use(values), true, nil
}

// use returns the rows of keys that are in the batch. The list may repeat a key.
func (b *scanBatch) use(values []datum.Datum) (rows [][]datum.Datum) {
	var positions []int
	for _, v := range values {
		positions = append(positions, b.find(v))
	}
	slices.Sort(positions)
	for i, at := range slices.Compact(positions) {
		key := &b.keys[at]
		if !key.used {
			key.used = true
			b.used++
		}
		if i == 0 {
			b.current, rows = at, slices.Clip(key.rows)
		} else {
			rows = append(rows, key.rows...)
		}
	}
	return rows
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

// load reads the rows of the given keys and of the next ones. It returns false if there are no other keys, or too many rows.
func (b *scanBatch) load(ctx context.Context, first []datum.Datum) (bool, error) {
	for _, value := range first {
		b.addKey(value)
	}
	needed := len(b.keys)
	for _, source := range b.plan.Sources {
		for row := range b.run.upcomingRows(source.Stage) {
			if len(b.keys) >= needed-1+b.size {
				break
			}
			b.addKey(row[source.Column])
		}
	}
	if len(b.keys) == needed {
		return false, nil
	}
	complete, err := b.readRows(ctx)
	if DependsOnValues(err) { // the row that has failed may belong to a key that is never needed
		b.size = 0
		return false, nil
	}
	if !complete {
		b.size = (len(b.keys) - needed + 1) / batchKeyGrowth
		return false, err
	}
	rule.BatchScan.Record()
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
	params[b.plan.Keys.Index] = datum.NewArray(b.plan.KeyType(), values)
	defer r.useParams(r.useParams(params))
	rows, err := r.Sources.OpenSource(b.plan.Scan)
	if err != nil {
		return false, err
	}
	defer rows.Close()
	var arena rowArena
	for range rule.Threshold(r.Rules, plan.MaxBatchRows, 16) + 1 {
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
