package operator

import (
	"context"

	"github.com/ssmr/ssmr/internal/resource/spill"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/planner/plans/plan"
)

// spilledProbe supplies the left rows of a hash join whose right side does not fit into work_mem. Both sides are
// split into batches by key hash and joined batch by batch (a Grace hash join). Splitting does not help if too many
// right rows share a key or the join has no key. In that case the batch's left rows are read in several passes,
// each against a subset of its right rows.
type spilledProbe struct {
	left   *spill.Run // left rows of the current batch; nil if it has none
	reader *spill.Reader
	row    []datum.Datum
	at     int // number of left rows read in this pass

	remainingRight Rows          // right rows for later passes, or nil
	first          []datum.Datum // the first right row of the next pass
	matched        []uint64      // one bit for each left row, set once it has matched
	semi           bool          // skip matched left rows in later passes
}

// load fills the hash table from a stream of entries. If an entry does not fit, load stores it in r.extra and stops
// reading.
func (r *hashJoinRows) load(ctx context.Context, from Rows) (fits bool, err error) {
	for {
		entry, ok, err := from.Next(ctx)
		if !ok {
			return true, err
		}
		if err := r.run.Env.Spend(RowWork); err != nil {
			return false, err
		}
		hash := r.right.hash(entry[:r.right.keys])
		if len(r.right.entries) == 0 {
			err = r.right.addUnspillable(ctx, hash, entry)
		} else if fits, err = r.right.add(ctx, hash, entry); !fits && err == nil {
			r.extra = entry
			return false, nil
		}
		if err != nil {
			return false, err
		}
	}
}

// begin takes over when the hash table is full: r.extra is the entry that did not fit, and right has the remaining
// entries. It returns once the first batch is loaded.
func (l *spilledProbe) begin(ctx context.Context, r *hashJoinRows, left, right Rows) (bool, error) {
	l.semi = r.plan.Kind.LeftOnly()
	if r.spiller.atMaxDepth() || r.oneKey() {
		return true, l.beginMultiPass(ctx, r, left, right)
	}
	if err := l.partitionInputs(ctx, r, left, right); err != nil {
		return false, err
	}
	return l.nextBatch(ctx, r)
}

// oneKey reports whether all right rows read so far have the same key hash.
func (r *hashJoinRows) oneKey() bool {
	if r.right.keys == 0 {
		return true
	}
	hash := r.right.hash(r.extra[:r.right.keys])
	for i := range r.right.entries {
		if r.right.entries[i].hash != hash {
			return false
		}
	}
	return true
}

// partitionInputs writes both sides to disk, split into batches by key hash.
func (l *spilledProbe) partitionInputs(ctx context.Context, r *hashJoinRows, left, right Rows) error {
	defer left.Close()
	defer right.Close()
	for i := range r.right.entries {
		row, err := r.right.row(int32(i))
		if err == nil {
			err = r.spiller.put(rightSide, r.right.entries[i].hash, row)
		}
		if err != nil {
			return err
		}
	}
	for entry, ok := r.extra, true; ok; {
		err := r.run.Env.Spend(RowWork)
		if err == nil {
			err = r.spiller.put(rightSide, r.right.hash(entry[:r.right.keys]), entry)
		}
		if err == nil {
			entry, ok, err = right.Next(ctx)
		}
		if err != nil {
			return err
		}
	}
	r.right.clear()
	for {
		row, ok, err := left.Next(ctx)
		if !ok {
			return err
		}
		if err := r.run.Env.Spend(RowWork); err != nil {
			return err
		}
		whole, err := r.key.eval(r.run, r.plan.LeftKeys, row)
		if err != nil {
			return err
		}
		if !whole && (r.plan.Kind == plan.InnerJoin || r.plan.Kind == plan.SemiJoin) {
			continue
		}
		if err := r.spiller.put(leftSide, r.right.hash(r.key.values), row); err != nil {
			return err
		}
	}
}

// beginMultiPass stores the left rows on disk so that they can be read several times.
func (l *spilledProbe) beginMultiPass(ctx context.Context, r *hashJoinRows, left, right Rows) error {
	l.remainingRight, l.first = right, Clone(r.extra)
	if run, ok := left.(*runRows); ok { // already on disk
		l.left = run.run
		return nil
	}
	defer left.Close()
	l.left = r.run.newRun()
	for {
		row, ok, err := left.Next(ctx)
		if err == nil && !ok {
			r.spiller.batches, r.spiller.disk = r.spiller.batches+1, r.spiller.disk+l.left.Size()
			return l.left.Finish()
		}
		if err == nil {
			err = r.run.Env.Spend(RowWork)
		}
		if err == nil {
			err = r.run.write(l.left, row)
		}
		if err != nil {
			return err
		}
	}
}

// nextBatch loads the next batch. It returns false if none is left.
func (l *spilledProbe) nextBatch(ctx context.Context, r *hashJoinRows) (bool, error) {
	l.end()
	r.right.clear()
	p, ok, err := r.spiller.next()
	if !ok {
		return false, err
	}
	right := p.rows(rightSide)
	fits, err := r.load(ctx, right)
	if err != nil || fits {
		right.Close()
		l.left = p.sides[leftSide]
		return err == nil, err
	}
	return l.begin(ctx, r, p.rows(leftSide), right)
}

// nextPass starts the next pass over the left rows, or else the next batch. It returns false when the join is
// complete.
func (l *spilledProbe) nextPass(ctx context.Context, r *hashJoinRows) (bool, error) {
	if l.remainingRight == nil {
		return l.nextBatch(ctx, r)
	}
	if l.reader != nil {
		l.reader.MoveTo(0)
	}
	l.at = 0
	r.right.clear()
	if err := r.right.addUnspillable(ctx, r.right.hash(l.first[:r.right.keys]), l.first); err != nil {
		return false, err
	}
	fits, err := r.load(ctx, l.remainingRight)
	if fits || err != nil {
		l.remainingRight.Close()
		l.remainingRight = nil
		return err == nil, err
	}
	l.first = append(l.first[:0], r.extra...)
	return true, nil
}

// next implements probeSource. It returns false at the end of each pass.
func (l *spilledProbe) next(ctx context.Context, r *hashJoinRows) ([]datum.Datum, bool, error) {
	if l.left == nil {
		return nil, false, nil
	}
	if l.reader == nil {
		l.reader = l.left.Reader()
	}
	for {
		if err := r.run.Env.Spend(RowWork); err != nil {
			return nil, false, err
		}
		ok, err := decodeNext(ctx, l.reader, &l.row)
		if !ok {
			return nil, false, err
		}
		l.at++
		if !l.semi || !l.hasMatched() {
			return l.row, true, nil
		}
	}
}

// match records that the current left row has a match.
func (l *spilledProbe) match() {
	if l.remainingRight == nil {
		return
	}
	for len(l.matched) <= l.at/64 {
		l.matched = append(l.matched, 0)
	}
	l.matched[l.at/64] |= 1 << (l.at % 64)
}

func (l *spilledProbe) hasMatched() bool {
	return l.at/64 < len(l.matched) && l.matched[l.at/64]>>(l.at%64)&1 == 1
}

// undecided reports whether the current left row must not be treated as unmatched in this pass, because it matched
// in an earlier pass or may still match in a later one.
func (l *spilledProbe) undecided() bool { return l.remainingRight != nil || l.hasMatched() }

// end releases the current batch.
func (l *spilledProbe) end() {
	if l.reader != nil {
		l.reader.Close()
	}
	if l.left != nil {
		l.left.Release()
	}
	if l.remainingRight != nil {
		l.remainingRight.Close()
	}
	*l = spilledProbe{semi: l.semi, row: l.row}
}
