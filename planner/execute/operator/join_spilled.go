package operator

import (
	"context"

	"github.com/ssmr/ssmr/internal/datum"
	"github.com/ssmr/ssmr/internal/spill"
	"github.com/ssmr/ssmr/planner/plan"
)

// spilledLefts gives the left rows of a join whose right ones do not fit into work_mem. Both sides are
// shared out by the hashes of their keys, and joined part by part. Where that does not help, since too many
// right rows have the same key, or there is none, the left rows of a part are read several times, each time
// for some of its right ones.
type spilledLefts struct {
	left   *spill.Run // of the part in hand; nil: it has none
	reader *spill.Reader
	row    []datum.Datum
	at     int // how many of them were read in this pass

	more    Rows          // right rows for later passes; nil: none
	first   []datum.Datum // the first of them
	matched []uint64      // a bit for each left row that has met a match
	semi    bool          // those are done with
}

// load fills the table with entries. Where one does not fit it is the last that was read.
func (r *joinRows) load(ctx context.Context, from Rows) (fits bool, err error) {
	for {
		entry, ok, err := from.Next(ctx)
		if !ok {
			return true, err
		}
		if err := r.run.Env.Spend(rowWork); err != nil {
			return false, err
		}
		hash := r.right.hash(entry[:r.right.keys])
		if len(r.right.entries) == 0 {
			err = r.right.need(ctx, hash, entry)
		} else if fits, err = r.right.add(ctx, hash, entry); !fits && err == nil {
			r.extra = entry
			return false, nil
		}
		if err != nil {
			return false, err
		}
	}
}

// begin goes on where right rows did not fit: r.right is full, r.extra is the next entry, and right has
// those behind it. It returns when the first part is there.
func (l *spilledLefts) begin(ctx context.Context, r *joinRows, left, right Rows) (bool, error) {
	l.semi = r.plan.Kind.LeftOnly()
	if r.aside.full() || r.oneKey() {
		return true, l.passes(ctx, r, left, right)
	}
	if err := l.shareOut(ctx, r, left, right); err != nil {
		return false, err
	}
	return l.part(ctx, r)
}

// oneKey reports whether all right rows have the same key, as far as is known.
func (r *joinRows) oneKey() bool {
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

// shareOut puts both sides aside.
func (l *spilledLefts) shareOut(ctx context.Context, r *joinRows, left, right Rows) error {
	defer left.Close()
	defer right.Close()
	for i := range r.right.entries {
		row, err := r.right.row(int32(i))
		if err == nil {
			err = r.aside.put(rightSide, r.right.entries[i].hash, row)
		}
		if err != nil {
			return err
		}
	}
	for entry, ok := r.extra, true; ok; {
		err := r.run.Env.Spend(rowWork)
		if err == nil {
			err = r.aside.put(rightSide, r.right.hash(entry[:r.right.keys]), entry)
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
		if err := r.run.Env.Spend(rowWork); err != nil {
			return err
		}
		whole, err := r.key.eval(r.run, r.plan.LeftKeys, row)
		if err != nil {
			return err
		}
		if !whole && (r.plan.Kind == plan.InnerJoin || r.plan.Kind == plan.SemiJoin) {
			continue
		}
		if err := r.aside.put(leftSide, r.right.hash(r.key.values), row); err != nil {
			return err
		}
	}
}

// passes has the left rows be read several times.
func (l *spilledLefts) passes(ctx context.Context, r *joinRows, left, right Rows) error {
	l.more, l.first = right, Clone(r.extra)
	if run, ok := left.(*runRows); ok { // they are on disk
		l.left = run.run
		return nil
	}
	defer left.Close()
	l.left = r.run.newRun()
	for {
		row, ok, err := left.Next(ctx)
		if err == nil && !ok {
			r.aside.batches, r.aside.disk = r.aside.batches+1, r.aside.disk+l.left.Size()
			return l.left.Finish()
		}
		if err == nil {
			err = r.run.Env.Spend(rowWork)
		}
		if err == nil {
			err = r.run.write(l.left, row)
		}
		if err != nil {
			return err
		}
	}
}

// part goes on with the next part; false: there is none.
func (l *spilledLefts) part(ctx context.Context, r *joinRows) (bool, error) {
	l.end()
	r.right.clear()
	p, ok, err := r.aside.next()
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

// again begins the next pass over the left rows, or the next part; false: all are joined.
func (l *spilledLefts) again(ctx context.Context, r *joinRows) (bool, error) {
	if l.more == nil {
		return l.part(ctx, r)
	}
	if l.reader != nil {
		l.reader.MoveTo(0)
	}
	l.at = 0
	r.right.clear()
	if err := r.right.need(ctx, r.right.hash(l.first[:r.right.keys]), l.first); err != nil {
		return false, err
	}
	fits, err := r.load(ctx, l.more)
	if fits || err != nil {
		l.more.Close()
		l.more = nil
		return err == nil, err
	}
	l.first = append(l.first[:0], r.extra...)
	return true, nil
}

// next is that of lefts, for one pass.
func (l *spilledLefts) next(ctx context.Context, r *joinRows) ([]datum.Datum, bool, error) {
	if l.left == nil {
		return nil, false, nil
	}
	if l.reader == nil {
		l.reader = l.left.Reader()
	}
	for {
		if err := r.run.Env.Spend(rowWork); err != nil {
			return nil, false, err
		}
		ok, err := decodeNext(ctx, l.reader, &l.row)
		if !ok {
			return nil, false, err
		}
		l.at++
		if !l.semi || !l.met() {
			return l.row, true, nil
		}
	}
}

// match notes that the row that was given out last has a match.
func (l *spilledLefts) match() {
	if l.more == nil {
		return
	}
	for len(l.matched) <= l.at/64 {
		l.matched = append(l.matched, 0)
	}
	l.matched[l.at/64] |= 1 << (l.at % 64)
}

func (l *spilledLefts) met() bool {
	return l.at/64 < len(l.matched) && l.matched[l.at/64]>>(l.at%64)&1 == 1
}

// undecided reports whether the row that was given out last has had a match, or may have one in a later
// pass.
func (l *spilledLefts) undecided() bool { return l.more != nil || l.met() }

// end lets go of the part in hand.
func (l *spilledLefts) end() {
	if l.reader != nil {
		l.reader.Close()
	}
	if l.left != nil {
		l.left.Release()
	}
	if l.more != nil {
		l.more.Close()
	}
	*l = spilledLefts{semi: l.semi, row: l.row}
}
