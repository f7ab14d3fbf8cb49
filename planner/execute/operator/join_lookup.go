package operator

import (
	"context"
	"slices"

	"github.com/ssmr/ssmr/internal/datum"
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
)

// lookupProbe supplies the left rows of a lookup join. For each batch of left rows, it runs the right side with the
// batch's keys as parameters.
type lookupProbe struct {
	rows         [][]datum.Datum
	at           int
	size         int
	returned     int64 // left rows returned, over all batches
	keysLookedUp int64 // keys that were looked up individually
	ended        bool
}

func (l *lookupProbe) next(ctx context.Context, r *hashJoinRows) ([]datum.Datum, bool, error) {
	if l.at == len(l.rows) {
		if l.ended {
			return nil, false, nil
		}
		if l.shouldSwitch(ctx, r) {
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

// shouldSwitch reports whether the lookups so far have cost as much as reading the whole right side. A join that
// switches at that point takes at most twice as long as the better strategy, however wrong the estimates were.
func (l *lookupProbe) shouldSwitch(ctx context.Context, r *hashJoinRows) bool {
	whole := r.plan.Fallback
	lookups, few := l.returned, int64(minLookupsToSwitch)
	if r.plan.OneByOne {
		lookups, few = l.keysLookedUp, firstBatch
	}
	if whole == nil || lookups < few {
		return false
	}
	rows, known := r.run.Sources.TableRows(ctx, whole.Table)
	return known && lookups*whole.KeyCost >= rows
}

// fill reads the next batch of left rows and loads the right rows that may match them.
func (l *lookupProbe) fill(ctx context.Context, r *hashJoinRows) error {
	r.right.clear()
	l.rows, l.at, l.size = l.rows[:0], 0, min(max(firstBatch, 2*l.size), maxBatch)
	if r.plan.OneByOne { // larger batches save nothing
		l.size = firstBatch
	}
	elems := make([][]datum.Datum, len(r.plan.LeftKeys))
	for bytes := int64(0); len(l.rows) < l.size && bytes < batchBytes && !l.ended; {
		row, ok, err := r.left.Next(ctx)
		if err != nil {
			return err
		}
		if !ok {
			l.ended = true
			break
		}
		whole, err := r.key.eval(r.run, r.plan.LeftKeys, row)
		if err != nil {
			return err
		}
		size := RowBytes(row) + RowBytes(r.key.values)
		if err := r.memory.Reserve(ctx, size); err != nil {
			return err
		}
		bytes += size
		l.rows = append(l.rows, Clone(row))
		for i := 0; whole && i < len(r.key.values); i++ {
			elems[i] = append(elems[i], r.key.values[i])
		}
	}
	if len(elems[0]) == 0 {
		return nil
	}
	if r.plan.OneByOne {
		return l.lookUpEach(ctx, r, elems)
	}
	return r.lookUp(ctx, func(i int) datum.Datum { return datum.NewArray(r.plan.LeftKeys[i].Type(), elems[i]) })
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
		env.Params[p] = value(i)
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
