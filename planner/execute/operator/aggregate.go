package operator

import (
	"context"
	"slices"

	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/internal/sql/expr/aggfn"
	"github.com/ssmr/ssmr/planner/plans/plan"
)

// aggregateRows is a hash aggregate that returns one row for each GROUP BY group. Its input is either plain rows or
// the partial states that partitions computed. Once the groups fill work_mem, rows of new groups spill to disk,
// prefixed with their keys.
type aggregateRows struct {
	run         *Runtime
	input       Rows // the input stage, or a spilled batch
	plan        *plan.Aggregate
	memory      Memory
	states      Memory         // memory that the accumulators have grown by
	unspillable int64          // the part of states that cannot spill
	inputs      []orderedInput // spilled inputs of ordered aggregates; nil if none spilled
	spiller     hashSpiller

	ordered      bool    // some aggregate needs its input sorted
	keys         int     // key width, including the grouping set number, if any
	heads        []int32 // hash buckets: index of the first group in each chain
	groups       []aggregateGroup
	keyArena     rowArena
	filled       bool
	readingSpill bool // input is a spilled batch
	keepsStates  bool // see PartialAggregate
	at           int
	row          []datum.Datum
	key          []datum.Datum
	inSet        []datum.Datum
	buf          []datum.Datum
}

// aggregateGroup is the state of one group.
type aggregateGroup struct {
	hash uint64
	next int32 // next group in the hash chain, or -1
	key  []datum.Datum
	accs []aggfn.Accumulator
	size int64 // accumulator bytes charged so far
}

// groupBytes is the approximate size of a group, excluding its key and accumulators. accumulatorBytes is the
// approximate size of an accumulator that does not grow with its input.
const (
	groupBytes       = 96
	accumulatorBytes = 128
)

func (r *Runtime) openAggregate(s *plan.Aggregate) (Rows, error) {
	input, err := r.Open(s.Input)
	return r.bySegment(input, s.Presorted, func(rows Rows) Rows { return r.aggregate(rows, s) }), err
}

// PartialAggregate returns the groups of input with the partial states of their aggregates, as a partition does.
func (r *Runtime) PartialAggregate(input Rows, s *plan.Aggregate) Rows {
	a := r.aggregate(input, s)
	a.keepsStates = true
	return a
}

func (r *Runtime) aggregate(input Rows, s *plan.Aggregate) *aggregateRows {
	a := &aggregateRows{run: r, input: input, plan: s, memory: r.Memory("GROUP BY"), states: r.stateMemory("An aggregate"), spiller: hashSpiller{run: r}, keys: s.GroupCount,
		ordered: slices.ContainsFunc(s.Aggregates, (*expr.Aggregate).Ordered)}
	if s.Sets != nil {
		a.keys++
	}
	return a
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
		if err := r.appendResult(ctx, i, acc); err != nil {
			return nil, false, err
		}
	}
	r.row = append(r.row, g.key[r.plan.GroupCount:]...)
	g.accs = nil
	r.at++
	return r.row, true, nil
}

// appendResult appends the value or the partial state of an aggregate to the current row.
func (r *aggregateRows) appendResult(ctx context.Context, aggregate int, acc aggfn.Accumulator) (err error) {
	if r.keepsStates {
		r.row, err = acc.AppendPartial(r.row)
		return err
	}
	v, err := r.final(ctx, aggregate, acc)
	r.row = append(r.row, v)
	return err
}

// fill aggregates the whole input on the first call and the next spilled batch on later calls. It returns false if
// no batch is left.
func (r *aggregateRows) fill(ctx context.Context) (bool, error) {
	if r.filled {
		r.clear()
		input, err := r.spiller.nextInput()
		if input == nil || err != nil {
			return false, err
		}
		r.input, r.readingSpill = input, true
	} else if err := r.createEmptyKeyGroups(ctx); err != nil {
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
		if err := r.run.Env.Spend(RowWork); err != nil {
			return false, err
		}
		if err := r.addRow(ctx, row); err != nil {
			return false, err
		}
	}
	r.input.Close()
	r.heads, r.buf, r.key = nil, nil, nil // the last row's values are no longer charged
	if r.inputs != nil {
		return true, r.mergeInputs(ctx)
	}
	return true, nil
}

// createEmptyKeyGroups creates the groups that have no grouping columns. They exist even if the input is empty.
func (r *aggregateRows) createEmptyKeyGroups(ctx context.Context) error {
	if r.plan.Sets == nil && r.plan.GroupCount == 0 {
		_, err := r.group(ctx, HashRow(r.run.Env, nil), nil, true)
		return err
	}
	for n, set := range r.plan.Sets {
		if len(set) > 0 {
			continue
		}
		key := r.keyOf(n, make([]datum.Datum, r.plan.GroupCount))
		if _, err := r.group(ctx, HashRow(r.run.Env, key), key, true); err != nil {
			return err
		}
	}
	return nil
}

// keyOf returns a row's key in a grouping set: the grouping values, with NULL for those not in the set, followed by
// the set's number.
func (r *aggregateRows) keyOf(set int, groups []datum.Datum) []datum.Datum {
	r.inSet = append(r.inSet[:0], make([]datum.Datum, len(groups))...)
	for _, i := range r.plan.Sets[set] {
		r.inSet[i] = groups[i]
	}
	r.inSet = append(r.inSet, datum.NewInt(int64(set)))
	return r.inSet
}

// addRow aggregates one input row. The row is a plain row, grouping values followed by partial states, or a spilled
// row prefixed with its key.
func (r *aggregateRows) addRow(ctx context.Context, row []datum.Datum) error {
	if r.readingSpill {
		return r.addToGroup(ctx, row[:r.keys], row[r.keys:])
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
		return r.addToGroup(ctx, groups, row)
	}
	for n := range r.plan.Sets {
		if err := r.run.Env.Spend(RowWork + int64(len(groups))); err != nil {
			return err
		}
		if err := r.addToGroup(ctx, r.keyOf(n, groups), row); err != nil {
			return err
		}
	}
	return nil
}

// addToGroup adds row to the group with the given key, or spills it if the group does not fit into memory.
func (r *aggregateRows) addToGroup(ctx context.Context, key, row []datum.Datum) error {
	hash := HashRow(r.run.Env, key)
	g, err := r.group(ctx, hash, key, false)
	if err != nil {
		return err
	}
	if g == nil {
		r.buf = append(append(r.buf[:0], key...), row...)
		return r.spiller.put(leftSide, hash, r.buf)
	}
	if r.plan.Partial {
		if err := MergeStates(r.plan.Aggregates, g.accs, row); err != nil {
			return err
		}
		return r.chargeGrowth(ctx, g)
	}
	r.run.Env.Row = row
	for i, a := range r.plan.Aggregates {
		if r.buf, err = a.Step(g.accs[i], r.run.Env, r.buf); err != nil {
			return err
		}
	}
	return r.chargeGrowth(ctx, g)
}

// MergeStates merges the partial states of aggregates into their accumulators.
func MergeStates(aggregates []*expr.Aggregate, accs []aggfn.Accumulator, states []datum.Datum) error {
	for i, a := range aggregates {
		width := a.PartialWidth()
		if width > len(states) {
			return internalError("a partial state is missing")
		}
		if err := accs[i].Merge(states[:width]); err != nil {
			return err
		}
		states = states[width:]
	}
	return nil
}

// group finds or creates the group for key. It returns nil if a new group does not fit into memory, unless always
// is true.
func (r *aggregateRows) group(ctx context.Context, hash uint64, key []datum.Datum, always bool) (*aggregateGroup, error) {
	if len(r.heads) > 0 {
		for at := r.heads[hash&uint64(len(r.heads)-1)]; at >= 0; at = r.groups[at].next {
			if g := &r.groups[at]; g.hash == hash && EqualRows(r.run.Env, g.key, key) {
				return g, nil
			}
		}
	}
	size := RowBytes(key) + groupBytes + accumulatorBytes*int64(len(r.plan.Aggregates))
	switch {
	case always || r.spiller.atMaxDepth() || len(r.groups) == 0:
		if err := r.memory.Reserve(ctx, size); err != nil {
			return nil, err
		}
	case r.spiller.hasSpilled(): // rows with this key may already have spilled
		return nil, nil
	case r.memory.canSpill && r.states.used > r.states.limit/4: // leave memory for the existing groups to grow
		return nil, nil
	default:
		if fits, err := r.memory.TryReserve(ctx, size); !fits || err != nil {
			return nil, err
		}
	}
	if len(r.groups) >= len(r.heads) {
		r.grow()
	}
	r.groups = append(r.groups, aggregateGroup{hash: hash, key: r.keyArena.clone(key), size: accumulatorBytes * int64(len(r.plan.Aggregates)), accs: make([]aggfn.Accumulator, len(r.plan.Aggregates))})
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

// chargeGrowth charges the memory by which a group's accumulators have grown. If work_mem is exceeded, the buffered
// inputs of ordered aggregates spill to disk. Other accumulators cannot spill: they hold the aggregate's value,
// which must stay in memory like the value of any expression.
func (r *aggregateRows) chargeGrowth(ctx context.Context, g *aggregateGroup) error {
	size := g.accumulatorSize()
	grown := size - g.size
	if grown <= 0 {
		return nil
	}
	g.size = size
	if err := r.states.Reserve(ctx, grown); err != nil {
		return err
	}
	if r.ordered && r.states.canSpill && r.states.used-r.unspillable > r.states.limit {
		return r.spillInputs(ctx)
	}
	return nil
}

// accumulatorSize returns the current size of the group's accumulators in bytes.
func (g *aggregateGroup) accumulatorSize() (size int64) {
	for _, acc := range g.accs {
		size += int64(acc.Size())
	}
	return size
}

func (r *aggregateRows) clear() {
	r.groups, r.heads, r.keyArena, r.at = nil, nil, rowArena{}, 0
	r.clearInputs()
	r.memory.Release()
	r.states.Release()
}

func (r *aggregateRows) Close() {
	r.input.Close()
	r.clear()
	r.spiller.close()
	r.filled = true
}

// Used implements UsageReporter.
func (r *aggregateRows) Used() plan.StageUsage { return r.spiller.used(&r.memory) }
