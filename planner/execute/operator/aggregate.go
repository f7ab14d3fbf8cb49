package operator

import (
	"context"
	"slices"

	"github.com/ssmr/ssmr/internal/datum"
	"github.com/ssmr/ssmr/internal/expr"
	"github.com/ssmr/ssmr/planner/plan"
)

// aggregateRows makes one row for each group of its input: by merging the
// partial states that partitions computed, or from the rows themselves. Where the groups do not fit into
// work_mem, rows of those that are not there yet are put aside, with their keys.
type aggregateRows struct {
	run    *Runtime
	input  Rows // or a part of what was put aside
	plan   *plan.Aggregate
	memory Memory
	states Memory         // what accumulators have grown by
	fixed  int64          // of states, what could not go to disk
	inputs []orderedInput // of what went there; nil: nothing did
	aside  overflow

	ordered bool    // there are aggregates that take their rows in an order
	keys    int     // columns of a group's key: the groups, and the number of the grouping set
	heads   []int32 // hash table of groups
	groups  []aggregateGroup
	room    arena
	filled  bool
	again   bool // the input is what was put aside
	at      int
	row     []datum.Datum
	key     []datum.Datum
	inSet   []datum.Datum
	buf     []datum.Datum
}

// aggregateGroup is the state of one group.
type aggregateGroup struct {
	hash uint64
	next int32 // the next group with the same head; -1: none
	key  []datum.Datum
	accs []expr.Accumulator
	size int64 // of the accumulators, as counted in memory
}

// groupBytes is about what a group takes beside its key and its accumulators, and accumulatorBytes what one of
// these takes as long as it does not grow with its rows.
const (
	groupBytes       = 96
	accumulatorBytes = 128
)

func (r *Runtime) openAggregate(s *plan.Aggregate) (Rows, error) {
	input, err := r.Open(s.Input)
	a := &aggregateRows{run: r, input: input, plan: s, memory: r.Memory("GROUP BY"), states: r.states("An aggregate"), aside: overflow{run: r}, keys: s.GroupCount,
		ordered: slices.ContainsFunc(s.Aggregates, (*expr.Aggregate).Ordered)}
	if s.Sets != nil {
		a.keys++
	}
	return a, err
}

func (r *aggregateRows) Next(ctx context.Context) ([]datum.Datum, bool, error) {
	for !r.filled || r.at >= len(r.groups) {
		if ok, err := r.fill(ctx); !ok {
			return nil, false, err
		}
	}
	g := &r.groups[r.at]
	r.row = append(r.row[:0], g.key[:r.plan.GroupCount]...)
	for i, acc := range g.accs {
		v, err := r.final(ctx, i, acc)
		if err != nil {
			return nil, false, err
		}
		r.row = append(r.row, v)
	}
	r.row = append(r.row, g.key[r.plan.GroupCount:]...)
	g.accs = nil
	r.at++
	return r.row, true, nil
}

// fill reads the whole input, or the next part of what was put aside of it; false: there is none.
func (r *aggregateRows) fill(ctx context.Context) (bool, error) {
	if r.filled {
		r.clear()
		input, err := r.aside.nextInput()
		if input == nil || err != nil {
			return false, err
		}
		r.input, r.again = input, true
	} else if err := r.always(ctx); err != nil {
		return false, err
	}
	r.filled = true
	for {
		r.run.Values.Release()
		row, ok, err := r.input.Next(ctx)
		if err != nil {
			return false, err
		}
		if !ok {
			break
		}
		if err := r.run.Env.Spend(rowWork); err != nil {
			return false, err
		}
		if err := r.take(ctx, row); err != nil {
			return false, err
		}
	}
	r.input.Close()
	r.heads, r.buf, r.key = nil, nil, nil // the values of the last row are not counted any more
	if r.inputs != nil {
		return true, r.mergeInputs(ctx)
	}
	return true, nil
}

// always makes the groups that exist also without any row: those by nothing.
func (r *aggregateRows) always(ctx context.Context) error {
	if r.plan.Sets == nil && r.plan.GroupCount == 0 {
		_, err := r.group(ctx, hashRow(r.run.Env, nil), nil, true)
		return err
	}
	for n, set := range r.plan.Sets {
		if len(set) > 0 {
			continue
		}
		key := r.keyOf(n, make([]datum.Datum, r.plan.GroupCount))
		if _, err := r.group(ctx, hashRow(r.run.Env, key), key, true); err != nil {
			return err
		}
	}
	return nil
}

// keyOf is the key of a row's group in a grouping set: the groups that are in it, and its number.
func (r *aggregateRows) keyOf(set int, groups []datum.Datum) []datum.Datum {
	r.inSet = append(r.inSet[:0], make([]datum.Datum, len(groups))...)
	for _, i := range r.plan.Sets[set] {
		r.inSet[i] = groups[i]
	}
	r.inSet = append(r.inSet, datum.NewInt(int64(set)))
	return r.inSet
}

// take takes a row of the input: one to aggregate, partial states behind their groups, or one that was
// put aside, behind its key.
func (r *aggregateRows) take(ctx context.Context, row []datum.Datum) error {
	if r.again {
		return r.takeInto(ctx, row[:r.keys], row[r.keys:])
	}
	groups := row[:min(len(row), r.plan.GroupCount)]
	if r.plan.Partial {
		row = row[r.plan.GroupCount:]
	} else {
		r.run.Env.Row = row
		var err error
		if r.key, err = r.run.Env.AppendValues(r.key[:0], r.plan.Groups); err != nil {
			return err
		}
		groups = r.key
	}
	if r.plan.Sets == nil {
		return r.takeInto(ctx, groups, row)
	}
	for n := range r.plan.Sets {
		if err := r.run.Env.Spend(rowWork + int64(len(groups))); err != nil {
			return err
		}
		if err := r.takeInto(ctx, r.keyOf(n, groups), row); err != nil {
			return err
		}
	}
	return nil
}

// takeInto has the group of a key take a row, or puts it aside.
func (r *aggregateRows) takeInto(ctx context.Context, key, row []datum.Datum) error {
	hash := hashRow(r.run.Env, key)
	g, err := r.group(ctx, hash, key, false)
	if err != nil {
		return err
	}
	if g == nil {
		r.buf = append(append(r.buf[:0], key...), row...)
		return r.aside.put(leftSide, hash, r.buf)
	}
	if r.plan.Partial {
		return r.merge(ctx, g, row)
	}
	r.run.Env.Row = row
	for i, a := range r.plan.Aggregates {
		if r.buf, err = a.Step(g.accs[i], r.run.Env, r.buf); err != nil {
			return err
		}
	}
	return r.weigh(ctx, g)
}

// merge takes a group's partial states.
func (r *aggregateRows) merge(ctx context.Context, g *aggregateGroup, states []datum.Datum) error {
	for i, a := range r.plan.Aggregates {
		width := a.PartialWidth()
		if width > len(states) {
			return internalError("a partial state is missing")
		}
		if err := g.accs[i].Merge(states[:width]); err != nil {
			return err
		}
		states = states[width:]
	}
	return r.weigh(ctx, g)
}

// group finds or makes the group of a key. It is nil where there is no room for another one; always says
// that it has to be there.
func (r *aggregateRows) group(ctx context.Context, hash uint64, key []datum.Datum, always bool) (*aggregateGroup, error) {
	if len(r.heads) > 0 {
		for at := r.heads[hash&uint64(len(r.heads)-1)]; at >= 0; at = r.groups[at].next {
			if g := &r.groups[at]; g.hash == hash && equalRows(r.run.Env, g.key, key) {
				return g, nil
			}
		}
	}
	size := RowBytes(key) + groupBytes + accumulatorBytes*int64(len(r.plan.Aggregates))
	switch {
	case always || r.aside.full() || len(r.groups) == 0:
		if err := r.memory.Need(ctx, size); err != nil {
			return nil, err
		}
	case r.aside.any(): // maybe with this key
		return nil, nil
	case r.memory.disk && r.states.used > r.states.limit/4: // those that are there will grow
		return nil, nil
	default:
		if fits, err := r.memory.Fits(ctx, size); !fits || err != nil {
			return nil, err
		}
	}
	if len(r.groups) >= len(r.heads) {
		r.grow()
	}
	r.groups = append(r.groups, aggregateGroup{hash: hash, key: r.room.clone(key), size: accumulatorBytes * int64(len(r.plan.Aggregates)), accs: make([]expr.Accumulator, len(r.plan.Aggregates))})
	g := &r.groups[len(r.groups)-1]
	for i, a := range r.plan.Aggregates {
		g.accs[i] = a.New(r.run.Env)
	}
	r.link(len(r.groups) - 1)
	return g, nil
}

func (r *aggregateRows) link(at int) {
	g := &r.groups[at]
	head := &r.heads[g.hash&uint64(len(r.heads)-1)]
	g.next, *head = *head, int32(at)
}

func (r *aggregateRows) grow() {
	r.heads = make([]int32, max(8, 2*len(r.heads)))
	for i := range r.heads {
		r.heads[i] = -1
	}
	for i := range r.groups {
		r.link(i)
	}
}

// weigh counts what the group's accumulators have grown by. Beyond work_mem what can go to disk does. The rest is the
// aggregates' values, which have to be in memory, as those of expressions have.
func (r *aggregateRows) weigh(ctx context.Context, g *aggregateGroup) error {
	size := g.grown()
	grown := size - g.size
	if grown <= 0 {
		return nil
	}
	g.size = size
	if err := r.states.Need(ctx, grown); err != nil {
		return err
	}
	if r.ordered && r.states.disk && r.states.used-r.fixed > r.states.limit {
		return r.spillInputs(ctx)
	}
	return nil
}

// grown is what the accumulators take by now.
func (g *aggregateGroup) grown() (size int64) {
	for _, acc := range g.accs {
		size += int64(acc.Size())
	}
	return size
}

func (r *aggregateRows) clear() {
	r.groups, r.heads, r.room, r.at = nil, nil, arena{}, 0
	r.clearInputs()
	r.memory.Release()
	r.states.Release()
}

func (r *aggregateRows) Close() {
	r.input.Close()
	r.clear()
	r.aside.close()
	r.filled = true
}

// Used implements Measured.
func (r *aggregateRows) Used() plan.StageUse { return r.aside.used(&r.memory) }
