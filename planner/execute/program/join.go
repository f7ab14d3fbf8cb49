package program

import (
	"math/bits"
	"slices"

	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/planner/execute/operator"
	"github.com/ssmr/ssmr/planner/plans/plan"
)

// joiner is a compiled hash join. A lookup join fills its hash table again for each batch of left rows. The result has the order of
// the left rows, and then of the right rows, so it also serves as a merge join.
type joiner struct {
	p    *Program
	plan *plan.Join
	out  sink

	readRight step
	// Each row of these buffers begins with its keys. left is the current batch of a lookup join.
	left, right buffer
	loaded      bool    // right is complete
	heads, next []int32 // the hash chains of right; -1 ends a chain

	batchSize int
	done      int64 // the number of left rows in earlier batches

	leftWidth              int
	leftKey, rightKey, row []datum.Datum
}

func (p *Program) join(s *plan.Join, out sink) step {
	keys := len(s.LeftKeys)
	j := &joiner{p: p, plan: s, out: out, leftWidth: s.Left.Width(), row: make([]datum.Datum, s.Left.Width()+s.Right.Width())}
	j.left.width, j.right.width = keys+j.leftWidth, keys+s.Right.Width()
	j.readRight = p.compile(s.Right, j.addRight)
	readLeft := p.compile(s.Left, j.addLeft)
	return func() error {
		defer j.reset()
		if s.LookupParams != nil {
			j.batchSize = p.run.LookupBatchSize(s, 0, 0)
		}
		if err := readLeft(); err != nil {
			return err
		}
		return j.joinBatch()
	}
}

func (j *joiner) reset() {
	j.left.reset()
	j.right.reset()
	clear(j.row)
	j.loaded, j.done = false, 0
}

func hasNull(key []datum.Datum) bool {
	for i := range key {
		if key[i].IsNull() {
			return true
		}
	}
	return false
}

func (j *joiner) addRight(row []datum.Datum) (err error) {
	if j.rightKey, err = j.p.eval(j.rightKey, j.plan.RightKeys, row); err != nil || hasNull(j.rightKey) {
		return err
	}
	return j.p.add(&j.right, j.rightKey, row)
}

func (j *joiner) addLeft(row []datum.Datum) (err error) {
	if j.leftKey, err = j.p.eval(j.leftKey, j.plan.LeftKeys, row); err != nil {
		return err
	}
	if j.plan.LookupParams != nil {
		if err := j.p.add(&j.left, j.leftKey, row); err != nil || j.left.rows < j.batchSize {
			return err
		}
		return j.joinBatch()
	}
	if !j.loaded {
		if err := j.load(); err != nil {
			return err
		}
	}
	return j.match(j.leftKey, row)
}

// load reads the right side into the hash table.
func (j *joiner) load() error {
	if err := j.readRight(); err != nil {
		return err
	}
	j.loaded = true
	buckets := 1 << bits.Len(uint(j.right.rows))
	j.heads = slices.Grow(j.heads[:0], buckets)[:buckets]
	j.next = slices.Grow(j.next[:0], j.right.rows)[:j.right.rows]
	for i := range j.heads {
		j.heads[i] = -1
	}
	for i := j.right.rows - 1; i >= 0; i-- {
		head := j.head(j.right.row(i)[:len(j.plan.RightKeys)])
		j.next[i], *head = *head, int32(i)
	}
	return nil
}

func (j *joiner) head(key []datum.Datum) *int32 {
	return &j.heads[operator.HashRow(j.p.env, key)&uint64(len(j.heads)-1)]
}

// joinBatch looks up the keys of the buffered left rows, and joins those rows.
func (j *joiner) joinBatch() error {
	if j.left.rows == 0 {
		return nil
	}
	j.right.reset()
	if j.bindKeys() {
		if err := j.load(); err != nil {
			return err
		}
	}
	keys := len(j.plan.LeftKeys)
	for i := range j.left.rows {
		row := j.left.row(i)
		if err := j.match(row[:keys], row[keys:]); err != nil {
			return err
		}
	}
	j.done += int64(j.left.rows)
	j.batchSize = j.p.run.LookupBatchSize(j.plan, j.batchSize, j.done)
	j.left.reset()
	return nil
}

// bindKeys sets the lookup's parameters to the keys of the batch, and reports whether there are any. The arrays must be new, because
// expressions cache what they derive from an array.
func (j *joiner) bindKeys() (found bool) {
	keys := len(j.plan.LeftKeys)
	for k, param := range j.plan.LookupParams {
		values := make([]datum.Datum, 0, j.left.rows)
		for i := range j.left.rows {
			if key := j.left.row(i)[:keys]; !hasNull(key) {
				values = append(values, key[k])
			}
		}
		j.p.env.Params[param.Index] = datum.NewArray(j.plan.LeftKeys[k].Type(), values)
		found = len(values) > 0
	}
	return found
}

// match joins one left row.
func (j *joiner) match(key, left []datum.Datum) error {
	left, kind := left[:j.leftWidth], j.plan.Kind
	copy(j.row, left)
	at, matched := int32(-1), false
	if j.right.rows > 0 && !hasNull(key) {
		at = *j.head(key)
	}
	for ; at >= 0 && (!matched || !kind.LeftOnly()); at = j.next[at] {
		ok, err := j.pair(key, j.right.row(int(at)))
		if ok && err == nil && !kind.LeftOnly() {
			err = j.out(j.row)
		}
		if err != nil {
			return err
		}
		matched = matched || ok
	}
	switch {
	case kind == plan.SemiJoin && matched, kind == plan.AntiJoin && !matched:
		return j.out(left)
	case kind == plan.LeftJoin && !matched:
		clear(j.row[j.leftWidth:])
		return j.out(j.row)
	}
	return nil
}

// pair completes j.row with an entry of the hash table, and reports whether the two sides match.
func (j *joiner) pair(key, entry []datum.Datum) (bool, error) {
	if err := j.p.spend(); err != nil || !operator.EqualRows(j.p.env, key, entry) {
		return false, err
	}
	copy(j.row[j.leftWidth:], entry[len(key):])
	return j.p.holds(j.plan.Cond, j.row)
}
