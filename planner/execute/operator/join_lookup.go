package operator

import (
	"context"
	"slices"

	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/planner/plans/plan"
	"github.com/ssmr/ssmr/planner/plans/rule"
)

// A lookup join reads its left rows in batches. The first batch is small, because a LIMIT may need no more.
const (
	firstBatch = 32
	maxBatch   = 512
	// batchBytes limits the size of a batch of large rows.
	batchBytes = 2 << 20
	// minLookupsToSwitch is the number of lookups that a join performs before it considers switching strategy. With
	// fewer lookups, the check would cost more than the lookups themselves.
	minLookupsToSwitch = 2 * maxBatch
	// maxUnhashedRows is the number of right rows at which comparing a left row with all of them costs as much as a lookup.
	maxUnhashedRows = 256
)

// tinyBatch replaces firstBatch if a test lowers the thresholds.
const tinyBatch = 3

func (r *Runtime) firstBatch() int { return rule.Threshold(r.Rules, firstBatch, tinyBatch) }

// lookupProbe supplies the left rows of a lookup join. For each batch of left rows, it runs the right side with the
// batch's keys as parameters.
type lookupProbe struct {
	rows         [][]datum.Datum
	at           int
	size         int
	returned     int64           // left rows returned, over all batches
	keysLookedUp int64           // over all batches; a key that repeats within a batch counts once
	seen         map[uint64]bool // hashes of the keys of the current batch; nil if they need not be counted exactly
	ended        bool
	fallback     fallbackCheck
}

func (l *lookupProbe) next(ctx context.Context, r *hashJoinRows) ([]datum.Datum, bool, error) {
	if l.at == len(l.rows) {
		if l.ended {
			return nil, false, nil
		}
		if due, err := l.shouldSwitch(ctx, r); err != nil {
			return nil, false, err
		} else if due {
			rule.SwitchToFullScan.Record()
			r.right.clear()
			r.switchedAfter, r.probe = l.returned, &streamingProbe{}
			return r.probe.next(ctx, r)
		}
		if err := l.fill(ctx, r); err != nil || len(l.rows) == 0 {
			return nil, false, err
		}
	}
	row := l.rows[l.at]
	l.rows[l.at] = nil
	l.at++
	l.returned++
	return row, true, nil
}

// shouldSwitch reports whether the join should read its whole right side from now on.
func (l *lookupProbe) shouldSwitch(ctx context.Context, r *hashJoinRows) (bool, error) {
	whole := r.plan.Fallback
	few := int64(minLookupsToSwitch)
	if r.plan.OneByOne {
		few = firstBatch
	}
	if whole == nil || l.keysLookedUp < rule.Threshold(r.run.Rules, few, 2*tinyBatch) {
		return false, nil
	}
	return l.fallback.due(ctx, r.run, whole, whole.Stage, len(r.plan.LeftKeys) > 0, l.keysLookedUp)
}

// fallbackCheck decides when a join switches from lookups to its plan.FullScanFallback.
type fallbackCheck struct {
	rejected bool // the right side is too large for a join without keys
}

// due reports whether the lookups so far have cost as much as reading the whole right side. A join that switches at
// that point takes at most twice as long as the better strategy, however wrong the estimates were.
//
// A join that is not hashed would compare each left row with all rows of the stage right, so it switches only if the
// table is tiny. due then counts those rows, because a table's reported size may be outdated.
func (c *fallbackCheck) due(ctx context.Context, r *Runtime, f *plan.FullScanFallback, right plan.Stage, hashed bool, lookups int64) (bool, error) {
	if c.rejected || !r.Rules.Enabled(rule.SwitchToFullScan) {
		return false, nil
	}
	switch size, known := r.Sources.TableRows(ctx, f.Table); {
	case !known:
		return false, nil
	case hashed:
		return lookups*f.KeyCost >= size, nil
	case size >= maxUnhashedRows:
		return false, nil
	}
	rows, err := r.Open(right)
	if err != nil {
		return false, err
	}
	defer rows.Close()
	for range maxUnhashedRows {
		if _, ok, err := rows.Next(ctx); !ok {
			return err == nil, err
		}
	}
	c.rejected = true
	return false, nil
}

// LookupBatchSize returns the number of left rows in the next batch of a lookup join. last is the size of the previous batch, and
// done is the number of left rows in all earlier ones.
func (r *Runtime) LookupBatchSize(s *plan.Join, last int, done int64) int {
	size := int64(max(r.firstBatch(), 2*last))
	if driver, ok := plan.FirstScan(s.Left); ok && driver.Goal != nil && driver.Goal.Tight {
		if rest := driver.Goal.Rows(r.Env) - done; rest > 0 {
			size = rest
		}
	}
	if s.OneByOne { // larger batches save nothing
		return int(min(size, firstBatch))
	}
	return int(min(size, maxBatch))
}

// fill reads the next batch of left rows and loads the right rows that may match them.
func (l *lookupProbe) fill(ctx context.Context, r *hashJoinRows) error {
	r.right.clear()
	l.rows, l.at = l.rows[:0], 0
	l.size = r.run.LookupBatchSize(r.plan, l.size, l.returned)
	keys, values := r.plan.LeftKeys, 0
	if r.plan.LookupValues != nil {
		keys = r.plan.LookupValues
	}
	elems := make([][]datum.Datum, len(keys))
	if l.seen == nil && l.returned > 0 && r.plan.Fallback != nil && !r.plan.OneByOne {
		l.seen = make(map[uint64]bool)
	}
	clear(l.seen)
	for bytes := int64(0); len(l.rows) < l.size && bytes < batchBytes && !l.ended; {
		if len(r.plan.LeftKeys) == 0 && values >= plan.MaxUnhashedLookupValues {
			break
		}
		row, ok, err := r.left.Next(ctx)
		if err != nil {
			return err
		}
		if !ok {
			l.ended = true
			break
		}
		whole, err := r.key.eval(r.run, keys, row)
		if err != nil {
			return err
		}
		size := RowBytes(row) + RowBytes(r.key.values)
		if err := r.memory.Reserve(ctx, size); err != nil {
			return err
		}
		bytes += size
		l.rows = append(l.rows, Clone(row))
		if !r.plan.OneByOne && !l.isRepeatedKey(r, whole) {
			l.keysLookedUp++
		}
		for i, v := range r.key.values {
			before := len(elems[i])
			switch independent := r.plan.LookupValues != nil; {
			case independent && v.Kind() == datum.KindArray:
				elems[i] = append(elems[i], v.Array().Elems...)
			case independent && !v.IsNull(), whole:
				elems[i] = append(elems[i], v)
			}
			values += len(elems[i]) - before
		}
	}
	if values == 0 {
		return nil
	}
	if r.plan.OneByOne {
		return l.lookUpEach(ctx, r, elems)
	}
	return r.lookUp(ctx, func(i int) datum.Datum { return datum.NewArray(lookupType(r.plan, keys[i]), elems[i]) })
}

// isRepeatedKey reports whether the key of the current left row has occurred in its batch. whole is false if a part of the key is NULL.
func (l *lookupProbe) isRepeatedKey(r *hashJoinRows, whole bool) bool {
	if l.seen == nil || !whole || r.plan.LookupValues != nil {
		return false
	}
	hash := r.right.hash(r.key.values)
	seen := l.seen[hash]
	l.seen[hash] = true
	return seen
}

// lookupType returns the element type of the array parameter that key supplies.
func lookupType(s *plan.Join, key expr.Expr) datum.Type {
	if t, ok := key.Type().Elem(); ok && s.LookupValues != nil && key.Type().IsArray() {
		return t
	}
	return key.Type()
}

// lookUpEach looks up each distinct key separately. elems holds the keys column by column.
func (l *lookupProbe) lookUpEach(ctx context.Context, r *hashJoinRows, elems [][]datum.Datum) error {
	for n := range elems[0] {
		seen := false
		for m := 0; m < n && !seen; m++ {
			seen = !slices.ContainsFunc(elems, func(column []datum.Datum) bool { return r.run.Env.Compare(column[m], column[n]) != 0 })
		}
		if seen {
			continue
		}
		l.keysLookedUp++
		if err := r.lookUp(ctx, func(i int) datum.Datum { return elems[i][n] }); err != nil {
			return err
		}
	}
	return nil
}

// lookUp runs the right side with the join's i-th parameter set to value(i), and adds its rows to the hash table.
func (r *hashJoinRows) lookUp(ctx context.Context, value func(i int) datum.Datum) error {
	env := r.run.Env
	defer r.run.useParams(r.run.useParams(slices.Clone(env.Params))) // copy: partitions may still be using the old slice
	for i, p := range r.plan.LookupParams {
		env.Params[p.Index] = value(i)
	}
	right, err := r.openRight()
	if err != nil {
		return err
	}
	defer right.Close()
	for {
		entry, ok, err := right.Next(ctx)
		if !ok {
			return err
		}
		if err := r.right.addUnspillable(ctx, r.right.hash(entry[:r.right.keys]), entry); err != nil {
			return err
		}
	}
}
