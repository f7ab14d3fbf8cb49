package publication

import (
	"bytes"
	"context"
	"encoding/binary"
	"maps"
	"math"
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/resource/extsort"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/internal/testhooks/inject"
	"github.com/ssmr/ssmr/planner/execute/changelist"
	"github.com/ssmr/ssmr/planner/execute/globalindex"
	"github.com/ssmr/ssmr/planner/plans/plan"
)

// A statement checks its constraints after it has written all rows, whereas a subscriber checks them after each row. This file
// orders the changes of a step so that a unique value is released before it is taken. See "Order" in DESIGN.md.

// listPlace is the place of an entry among the change lists with one timestamp.
type listPlace struct {
	list      uint32
	step, seq uint64
}

// stepKeyBytes is the size of the result of appendStep.
const stepKeyBytes = 4 + 8

func (p listPlace) appendStep(dst []byte) []byte {
	return appendUint64(appendUint32(dst, p.list), p.step)
}

// heldKey returns a key of stepOrderer.held.
func (p listPlace) heldKey(kind byte) []byte {
	return append(appendUint64(p.appendStep(nil), p.seq), kind)
}

// decodePlace decodes a key that begins with the result of appendStep, and ends with a Seq and one more byte.
func decodePlace(key []byte) listPlace {
	return listPlace{list: binary.BigEndian.Uint32(key), step: binary.BigEndian.Uint64(key[4:]), seq: binary.BigEndian.Uint64(key[len(key)-9:])}
}

// The changes with the same rank are ordered by a turn: the first halves of split updates, the changes that have moved there, and
// the change that has that rank itself.
const splitTurn, inPlace uint32 = 0, math.MaxUint32

// The last bytes of the keys of stepOrderer.held.
const splitMark, moveMark, heldEntry = 0, 1, 2

// stepOrderer passes the entries of change lists to an orderer.
type stepOrderer struct {
	orderer *orderer
	// values has the unique values that entries take and release, by step, constraint and value. For an exclusion constraint,
	// the rangeKey follows, and the sorter's value is the entry's rowChange.listed and valueUse.keys.
	values *extsort.Sorter
	held   *extsort.Sorter // the entries that are in values, each after its marks
}

func newStepOrderer(o *orderer, sorter func() *extsort.Sorter) *stepOrderer {
	return &stepOrderer{orderer: o, values: sorter(), held: sorter()}
}

func (s *stepOrderer) close() {
	s.values.Close()
	s.held.Close()
}

// emit gives a change the rank at.seq.
func (s *stepOrderer) emit(ctx context.Context, at listPlace, turn uint32, c rowChange, tieBreak ...byte) error {
	return s.orderer.addAt(ctx, at.seq, append(appendUint32(appendUint32(nil, at.list), turn), tieBreak...), c)
}

// valueUse is a unique value that a change takes or releases.
type valueUse struct {
	constraint object.OID // 0 for the storage key
	value      object.ID  // for an exclusion constraint, the guard that colliding rows share
	keys       []datum.Datum
	releases   bool
}

// uses returns the unique values that a change takes and releases. As in PostgreSQL, deferrable constraints are ignored, because a
// subscriber does not check them row by row.
func (r *relation) uses(ctx context.Context, before, after []datum.Datum, listed []changelist.IndexValue) (list []valueUse) {
	for _, v := range listed {
		list = append(list, valueUse{constraint: v.Index, value: v.ID, releases: v.Releases})
	}
	if !r.table.HiddenKey() {
		if old, now := storageKey(r.table, before), storageKey(r.table, after); old != now {
			list = append(list, valueUse{value: old, releases: true}, valueUse{value: now})
		}
	}
	for _, x := range r.unique {
		if x.Def.Deferrable || r.callsRoutines[x.Def.OID] || before != nil && after != nil && sameValues(before, after, x.Def.Reads) {
			continue
		}
		old, now := valueUse{constraint: x.Def.OID, releases: true}, valueUse{constraint: x.Def.OID}
		old.value, old.keys = uniqueValue(ctx, x, before)
		now.value, now.keys = uniqueValue(ctx, x, after)
		if !x.Def.IsExclusion() {
			old.keys, now.keys = nil, nil
		}
		list = append(list, old, now)
	}
	return slices.DeleteFunc(list, func(u valueUse) bool { return u.value == "" })
}

// storageKey returns the ID of a row, or "" if the row is nil.
func storageKey(t *catalog.Table, row []datum.Datum) object.ID {
	if row == nil {
		return ""
	}
	id, _ := plan.IDOf(t, row) // the writer has computed it too
	return id
}

// add accepts an entry of a change list, and ignores it unless its kind is published.
func (s *stepOrderer) add(ctx context.Context, r *relation, at listPlace, c rowChange, values []changelist.IndexValue) error {
	if !r.publishes(c.event()) {
		return nil
	}
	before, after, err := r.decode(c)
	if err != nil {
		return err
	}
	uses := r.uses(ctx, before, after, values)
	if len(uses) == 0 {
		return s.emit(ctx, at, inPlace, c)
	}
	for _, u := range uses {
		key := appendSized(appendUint32(at.appendStep(nil), u.constraint), u.value)
		if i := rangeKey(r.exclusions[u.constraint]); i >= 0 && u.keys != nil {
			if key, err = datum.AppendKey(key, u.keys[i], u.keys[i].TypeOfRange()); err != nil {
				return err
			}
		}
		// The takers of a value precede its releasers.
		key = append(appendUint64(append(key, boolByte(u.releases)), at.seq), boolByte(u.value == unknownValue))
		var keys []byte
		if u.keys != nil {
			keys = datum.AppendTuple(appendUint32(nil, c.listed), u.keys)
		}
		if err := add(ctx, s.values, key, keys); err != nil {
			return err
		}
	}
	return add(ctx, s.held, at.heldKey(heldEntry), c.encode())
}

func boolByte(b bool) byte {
	if b {
		return 1
	}
	return 0
}

// rangeKey returns the position of a range or multirange that must overlap or touch for two rows to collide, or -1. e may be nil.
func rangeKey(e *globalindex.Exclusion) int {
	if e == nil {
		return -1
	}
	return slices.IndexFunc(e.Def.Keys, func(k catalog.IndexKey) bool {
		return k.Type.Kind() == datum.KindRange && (k.Excludes == "&&" || k.Excludes == "-|-")
	})
}

// valueSuffix is the size of the end of a key of stepOrderer.values: whether the value is released, a Seq, and whether it is unknown.
const valueSuffix = 1 + 8 + 1

// finish is called after the last add with a timestamp.
func (s *stepOrderer) finish(ctx context.Context, relationOf func(listed uint32) *relation) error {
	if err := s.markConflicts(ctx, relationOf); err != nil {
		return err
	}
	var marks stepMarks
	return s.held.Drain(ctx, func(key, value []byte) error {
		at := decodePlace(key)
		switch key[len(key)-1] {
		case splitMark:
			marks.split = true
		case moveMark:
			marks.moved = &move{before: binary.BigEndian.Uint64(value), turn: binary.BigEndian.Uint32(value[8:])}
		default:
			c, own := decodeChange(value), marks
			marks = stepMarks{}
			return s.place(ctx, relationOf(c.listed), at, own, c)
		}
		return nil
	})
}

// stepMarks says how a change leaves its place.
type stepMarks struct {
	split bool  // it releases its values at the start of the step
	moved *move // nil unless it precedes an earlier change
}

// place emits a change as its marks require.
func (s *stepOrderer) place(ctx context.Context, r *relation, at listPlace, marks stepMarks, c rowChange) error {
	if marks.split && (len(c.new) == 0 || r.publishes(catalog.DeleteEvent|catalog.InsertEvent)) {
		start := listPlace{list: at.list, seq: at.step}
		if err := s.emit(ctx, start, splitTurn, rowChange{old: c.old, listed: c.listed}, appendUint64(nil, at.seq)...); err != nil || len(c.new) == 0 {
			return err
		}
		c.old = nil
	}
	if marks.moved == nil {
		return s.emit(ctx, at, inPlace, c)
	}
	at.seq = marks.moved.before
	return s.emit(ctx, at, marks.moved.turn, c)
}

// maxHolders bounds each list of a valueHolders.
const maxHolders = 256

// holder is a change that takes or releases a value.
type holder struct {
	seq  uint64
	keys []datum.Datum
}

// valueHolders has the changes with one value that can collide with those that follow in stepOrderer.values. Ranges arrive in
// the order of their lower bounds, so the lists stay short however many rows share the guard of an exclusion constraint.
type valueHolders struct {
	takers    []holder
	releasers []holder // empty without a rangeKey, because no taker then follows a releaser
	overflow  bool     // takers is incomplete
}

// forgetBefore removes the holders whose ranges can collide neither with that of next, nor with a later one.
func (v *valueHolders) forgetBefore(next holder, rangeKey int) {
	later, _ := next.keys[rangeKey].Hull()
	hasEnded := func(h holder) bool {
		earlier, nonEmpty := h.keys[rangeKey].Hull()
		return !nonEmpty || earlier.Before(later) && !earlier.Touches(later)
	}
	v.takers = slices.DeleteFunc(v.takers, hasEnded)
	v.releasers = slices.DeleteFunc(v.releasers, hasEnded)
}

// take adds a change that takes the value. exclusion is nil for a unique value.
func (v *valueHolders) take(ctx context.Context, g *stepGraph, taker holder, exclusion *globalindex.Exclusion) error {
	if len(v.takers) < maxHolders {
		v.takers = append(v.takers, taker)
	} else {
		v.overflow = true
	}
	for _, releaser := range v.releasers {
		if err := g.addEdges(ctx, []holder{taker}, releaser, exclusion); err != nil {
			return err
		}
	}
	return nil
}

// release adds a change that releases the value. It splits the change if it cannot compare it with all takers.
func (v *valueHolders) release(ctx context.Context, g *stepGraph, releaser holder, exclusion *globalindex.Exclusion, unknown bool) error {
	mayCollide := unknown && slices.ContainsFunc(v.takers, func(t holder) bool { return t.seq != releaser.seq })
	if mayCollide || v.overflow || len(v.releasers) == maxHolders {
		return g.split(ctx, releaser.seq)
	}
	if rangeKey(exclusion) >= 0 {
		v.releasers = append(v.releasers, releaser)
	}
	return g.addEdges(ctx, v.takers, releaser, exclusion)
}

// markConflicts marks the changes that must leave their places.
func (s *stepOrderer) markConflicts(ctx context.Context, relationOf func(listed uint32) *relation) error {
	var value []byte
	var holders valueHolders // of the value
	g := &stepGraph{held: s.held}
	err := s.values.Drain(ctx, func(key, encodedKeys []byte) (err error) {
		at := decodePlace(key)
		_, rest := cutSized(key[stepKeyBytes+4:])
		if end := len(key) - len(rest); !bytes.Equal(key[:end], value) {
			if len(value) == 0 || !bytes.Equal(key[:stepKeyBytes], value[:stepKeyBytes]) {
				if err := g.begin(ctx, at); err != nil {
					return err
				}
			}
			value = append(value[:0], key[:end]...)
			holders = valueHolders{takers: holders.takers[:0]}
		}
		var exclusion *globalindex.Exclusion
		h := holder{seq: at.seq}
		if len(encodedKeys) > 0 {
			exclusion = relationOf(binary.BigEndian.Uint32(encodedKeys)).exclusions[object.OID(binary.BigEndian.Uint32(key[stepKeyBytes:]))]
			if h.keys, err = datum.DecodeTuple(bytes.Clone(encodedKeys[4:]), nil); err != nil {
				return err
			}
		}
		if i := rangeKey(exclusion); i >= 0 {
			holders.forgetBefore(h, i)
		}
		if releases := key[len(key)-valueSuffix] == 1; !releases {
			return holders.take(ctx, g, h, exclusion)
		}
		return holders.release(ctx, g, h, exclusion, key[len(key)-1] == 1)
	})
	if err != nil {
		return err
	}
	return g.sort(ctx)
}

// maxStepEdges bounds the memory of a stepGraph. It is no setting, because all streams must order a transaction in the same way.
const maxStepEdges = 1 << 16

// stepGraph has an edge from each change of a step to those whose unique values it takes. Changes are identified by their Seq.
type stepGraph struct {
	held      *extsort.Sorter // receives the marks
	step      listPlace
	releasers map[uint64][]uint64 // by taker
	edges     int
}

// move is the new place of a change: the Seq of the change that it precedes, and its turn there.
type move struct {
	before uint64
	turn   uint32
}

// begin completes the previous step, and starts another.
func (g *stepGraph) begin(ctx context.Context, step listPlace) error {
	err := g.sort(ctx)
	g.step, g.releasers, g.edges = step, nil, 0
	return err
}

func (g *stepGraph) mark(ctx context.Context, seq uint64, kind byte, value []byte) error {
	at := g.step
	at.seq = seq
	return add(ctx, g.held, at.heldKey(kind), value)
}

func (g *stepGraph) split(ctx context.Context, seq uint64) error {
	return g.mark(ctx, seq, splitMark, nil)
}

// addEdges adds an edge to a releaser from each other change that collides with its old row. exclusion is nil for a unique value.
func (g *stepGraph) addEdges(ctx context.Context, takers []holder, releaser holder, exclusion *globalindex.Exclusion) (err error) {
	var env expr.Env
	env.Interrupt = ctx
	for _, t := range takers {
		collides := t.seq != releaser.seq
		if collides && exclusion != nil {
			collides, err = exclusion.Conflict(&env, t.keys, releaser.keys)
		}
		if collides && err == nil {
			err = g.addEdge(ctx, t.seq, releaser.seq)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// addEdge adds an edge. If there are too many, no change moves, and each releaser that comes too late is split.
func (g *stepGraph) addEdge(ctx context.Context, taker, releaser uint64) error {
	if g.releasers == nil {
		g.releasers = make(map[uint64][]uint64)
	}
	g.releasers[taker] = append(g.releasers[taker], releaser)
	if g.edges++; g.edges <= inject.Shrink(inject.ReadChunks, maxStepEdges, 16) {
		return nil
	}
	for taker, releasers := range g.releasers {
		for _, releaser := range releasers {
			if releaser < taker {
				continue
			}
			if err := g.split(ctx, releaser); err != nil {
				return err
			}
		}
	}
	g.releasers = nil
	return nil
}

// sort moves each releaser before its takers, by a depth-first search. It splits one change of each cycle.
func (g *stepGraph) sort(ctx context.Context) error {
	if g.releasers == nil {
		return nil
	}
	const visiting, placed = 1, 2
	state := make(map[uint64]int)
	var to move
	var visit func(seq uint64) error
	visit = func(seq uint64) error {
		switch {
		case state[seq] == visiting:
			return g.split(ctx, seq)
		case state[seq] == placed || seq < to.before:
			return nil
		}
		state[seq] = visiting
		for _, releaser := range g.releasers[seq] {
			if err := visit(releaser); err != nil {
				return err
			}
		}
		state[seq] = placed
		if seq == to.before {
			return nil
		}
		to.turn++
		return g.mark(ctx, seq, moveMark, appendUint32(appendUint64(nil, to.before), to.turn))
	}
	for _, taker := range slices.Sorted(maps.Keys(g.releasers)) {
		to = move{before: taker, turn: splitTurn}
		if err := visit(taker); err != nil {
			return err
		}
	}
	return nil
}
