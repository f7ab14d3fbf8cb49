package operator

import (
	"context"

	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/planner/plans/plan"
	"github.com/ssmr/ssmr/planner/plans/rule"
)

// hashJoinRows is a hash join that builds its table from the right side. The table holds all right rows or, in a
// lookup join, those that match the current batch of left rows. Without join keys, every right row is a candidate.
// If the right rows do not fit into work_mem, both sides spill to disk (see spilledProbe).
type hashJoinRows struct {
	run     *Runtime
	plan    *plan.Join
	left    Rows
	probe   probeSource
	right   hashTable // each entry is the RightKeys values, then the row
	memory  Memory
	spiller hashSpiller
	// switchedAfter is the number of left rows after which a lookup join switched to reading its whole right side.
	// It is 0 if the join has not switched.
	switchedAfter int64

	row           []datum.Datum // the current left row, or nil
	at            int32         // next right row with the same key, or -1
	matched       bool
	nextUnmatched int // full join: next right row to check for having no match
	key           joinKey
	extra         []datum.Datum // the entry that did not fit into the hash table
	output        outputRow
	out           []datum.Datum // output.row
}

// probeSource supplies the left rows of a hash join.
type probeSource interface {
	// next returns the next left row. It first loads the right rows that may match it into the hash table.
	next(ctx context.Context, r *hashJoinRows) ([]datum.Datum, bool, error)
}

func (r *Runtime) openJoin(s *plan.Join) (Rows, error) { return r.openJoinOver(s, nil) }

// openJoinOver opens a join that reads left in place of its own left side, unless left is nil. The join closes left.
func (r *Runtime) openJoinOver(s *plan.Join, left Rows) (Rows, error) {
	j := &hashJoinRows{run: r, plan: s, left: EmptyRows{}, memory: r.Memory("The join"), probe: &streamingProbe{}, spiller: hashSpiller{run: r}}
	if s.LookupParams != nil {
		j.probe = &lookupProbe{}
	}
	rule.HashJoin.RecordIf(s.LookupParams == nil && len(s.LeftKeys) > 0)
	var err error
	if left != nil {
		j.left = left
	} else if s.Filter != nil || s.RightFirst {
		j.probe = rightFirstProbe{}
	} else if j.left, err = r.openLeft(s); err != nil {
		return nil, err
	}
	j.right = hashTable{run: r, memory: &j.memory, keys: len(s.RightKeys)}
	if j.output, err = r.newOutputRow(s.Left.Width() + s.Right.Width()); err != nil {
		j.left.Close()
		return nil, err
	}
	if j.out = j.output.row; s.Order != nil {
		return &orderedJoinRows{hashJoinRows: j}, nil
	}
	return j, nil
}

// Next implements Rows.
func (r *hashJoinRows) Next(ctx context.Context) ([]datum.Datum, bool, error) {
	for {
		if r.row != nil {
			row, ok, err := r.nextMatch()
			if ok || err != nil {
				return row, ok, err
			}
		}
		row, ok, err := r.probe.next(ctx, r)
		if err != nil {
			return nil, false, err
		}
		if ok {
			if err := r.begin(row); err != nil {
				return nil, false, err
			}
			continue
		}
		if r.plan.Kind == plan.FullJoin {
			if row, ok, err := r.unmatched(); ok || err != nil {
				return row, ok, err
			}
		}
		spilled, ok := r.probe.(*spilledProbe)
		if !ok {
			return nil, false, nil
		}
		if ok, err := spilled.nextPass(ctx, r); !ok {
			return nil, false, err
		}
		r.nextUnmatched = 0
	}
}

// begin makes row the current left row and finds the first right row with the same key.
func (r *hashJoinRows) begin(row []datum.Datum) error {
	if row == nil { // a row without columns
		row = []datum.Datum{}
	}
	r.row, r.at, r.matched = row, -1, false
	whole, err := r.key.eval(r.run, r.plan.LeftKeys, row)
	if whole {
		r.at, err = r.right.find(r.right.hash(r.key.values), r.key.values)
	}
	if r.at >= 0 || r.plan.Kind != plan.InnerJoin {
		copy(r.out, row)
	}
	return err
}

// joinKey holds the evaluated join key of one row.
type joinKey struct {
	values []datum.Datum
	held   rowMemory
}

// eval computes the key of row. whole is false if the key contains a NULL, which matches nothing.
func (k *joinKey) eval(r *Runtime, keys []expr.Expr, row []datum.Datum) (whole bool, err error) {
	k.held.release()
	k.held.run, r.Env.Row = r, row
	k.values, err = k.held.eval(keys, k.values)
	return err == nil && !datum.HasNull(k.values), err
}

func (k *joinKey) release() {
	k.held.release()
	k.values = nil
}

// nextMatch returns the next output row for the current left row, according to the join kind. It returns false when
// the left row has no more output.
func (r *hashJoinRows) nextMatch() ([]datum.Datum, bool, error) {
	kind, width := r.plan.Kind, len(r.row)
	for r.at >= 0 {
		at := r.at
		err := r.putRight(at, width)
		if err == nil {
			r.at, err = r.right.nextMatch(at, r.key.values)
		}
		if err == nil {
			err = r.run.Env.Spend(RowWork)
		}
		if err != nil {
			return nil, false, err
		}
		if ok, err := r.run.accepts(r.plan.Cond, r.out); err != nil {
			return nil, false, err
		} else if !ok {
			continue
		}
		r.matched = true
		r.right.entries[at].count++
		if s, ok := r.probe.(*spilledProbe); ok {
			s.match()
		}
		switch kind {
		case plan.AntiJoin:
			r.row = nil
			return nil, false, nil
		case plan.SemiJoin:
			r.row = nil
			return r.out[:width], true, nil
		}
		return r.out, true, nil
	}
	r.row = nil
	if s, ok := r.probe.(*spilledProbe); ok && s.undecided() {
		return nil, false, nil
	}
	if r.matched || kind == plan.InnerJoin || kind == plan.SemiJoin {
		return nil, false, nil
	}
	if kind == plan.AntiJoin {
		return r.out[:width], true, nil
	}
	clear(r.out[width:])
	return r.out, true, nil
}

// putRight copies the right row with the given hash table index into the output row, starting at the column index
// given by the argument width. The columns before that index belong to the left row.
func (r *hashJoinRows) putRight(at int32, width int) error {
	row, err := r.right.row(at)
	if err == nil {
		copy(r.out[width:], row[r.right.keys:])
	}
	return err
}

// accepts reports whether cond is true for row. A nil cond accepts every row.
func (r *Runtime) accepts(cond expr.Expr, row []datum.Datum) (bool, error) {
	if cond == nil {
		return true, nil
	}
	r.Env.Row = row
	made := r.valueBytes()
	ok, err := expr.EvalFilter(cond, r.Env)
	r.releaseValuesTo(made)
	return ok, err
}

// unmatched returns the next right row that no left row has matched, padded with NULLs.
func (r *hashJoinRows) unmatched() ([]datum.Datum, bool, error) {
	width := len(r.out) - r.plan.Right.Width()
	clear(r.out[:width])
	for r.nextUnmatched < len(r.right.entries) {
		at := r.nextUnmatched
		r.nextUnmatched++
		if err := r.run.Env.Spend(RowWork); err != nil {
			return nil, false, err
		}
		if r.right.entries[at].count == 0 {
			err := r.putRight(int32(at), width)
			return r.out, err == nil, err
		}
	}
	return nil, false, nil
}

// Close implements Rows.
func (r *hashJoinRows) Close() {
	r.left.Close()
	if s, ok := r.probe.(*spilledProbe); ok {
		s.end()
	}
	if f := r.plan.Filter; f != nil {
		delete(r.run.filters, f.Param)
	}
	r.right.clear()
	r.spiller.close()
	r.output.memory.Release()
	r.key.release()
	r.row, r.probe = nil, &streamingProbe{ended: true}
}

// Used implements UsageReporter.
func (r *hashJoinRows) Used() plan.StageUsage {
	use := r.spiller.used(&r.memory)
	use.Buckets, use.SwitchedAfter = r.right.peakBuckets, r.switchedAfter
	return use
}

// streamingProbe passes the left rows through as they arrive. It builds the hash table after it has read the first
// one.
type streamingProbe struct{ begun, ended bool }

func (l *streamingProbe) next(ctx context.Context, r *hashJoinRows) ([]datum.Datum, bool, error) {
	if l.ended {
		return nil, false, nil
	}
	row, ok, err := r.left.Next(ctx)
	if err != nil {
		return nil, false, err
	}
	l.ended = !ok
	if l.begun || !ok && r.plan.Kind != plan.FullJoin {
		return row, ok, nil
	}
	l.begun = true
	right, fits, err := r.loadRight(ctx)
	if kind := r.plan.Kind; fits && len(r.right.entries) == 0 && (kind == plan.InnerJoin || kind == plan.SemiJoin) {
		l.ended, ok = true, false // no left row can have a match
	}
	if err != nil || fits {
		return row, ok && err == nil, err
	}
	var left Rows = EmptyRows{}
	if ok {
		left = Concat(&BufferedRows{Rows: [][]datum.Datum{row}}, r.left)
	}
	return r.spill(ctx, left, right)
}

// loadRight reads the right side into the hash table. If the rows do not fit, it returns the unread remainder.
func (r *hashJoinRows) loadRight(ctx context.Context) (rest Rows, fits bool, err error) {
	right, err := r.openRight()
	if err != nil {
		return nil, false, err
	}
	if fits, err = r.load(ctx, right); err != nil || fits {
		right.Close()
		return EmptyRows{}, fits, err
	}
	return right, false, nil
}

// spill switches the join to disk and returns the first left row.
func (r *hashJoinRows) spill(ctx context.Context, left, right Rows) ([]datum.Datum, bool, error) {
	s := &spilledProbe{}
	r.probe = s
	if ok, err := s.begin(ctx, r, left, right); !ok {
		return nil, false, err
	}
	return s.next(ctx, r)
}

// buildRows turns right rows into hash table entries by prefixing their keys.
type buildRows struct {
	join  *hashJoinRows
	input Rows
	entry []datum.Datum
}

// openRight opens the right side as a stream of hash table entries.
func (r *hashJoinRows) openRight() (*buildRows, error) {
	stage := r.plan.Right
	if r.switchedAfter > 0 {
		stage = r.plan.Fallback.Stage
	}
	right, err := r.run.Open(stage)
	return &buildRows{join: r, input: right}, err
}

// Next implements Rows.
func (e *buildRows) Next(ctx context.Context) ([]datum.Datum, bool, error) {
	for {
		row, ok, err := e.input.Next(ctx)
		if !ok {
			return nil, false, err
		}
		if err := e.join.run.Env.Spend(RowWork); err != nil {
			return nil, false, err
		}
		whole, err := e.join.key.eval(e.join.run, e.join.plan.RightKeys, row)
		if err != nil {
			return nil, false, err
		}
		if whole || e.join.plan.Kind == plan.FullJoin { // a key with a NULL never matches
			e.entry = append(append(e.entry[:0], e.join.key.values...), row...)
			return e.entry, true, nil
		}
	}
}

// Close implements Rows.
func (e *buildRows) Close() { e.input.Close() }
