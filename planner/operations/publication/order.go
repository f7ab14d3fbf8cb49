package publication

import (
	"bytes"
	"cmp"
	"context"
	"encoding/binary"
	"math"
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/resource/extsort"
	"github.com/ssmr/ssmr/internal/resource/memory"
	"github.com/ssmr/ssmr/internal/resource/spill"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/internal/testhooks/inject"
	"github.com/ssmr/ssmr/planner/execute/globalindex"
)

// rowChange is an insert, an update or a delete. The row that it lacks is empty.
type rowChange struct {
	id       object.ID
	old, new []byte
	order    uint32 // as in command.Change
	// listed is 0 for a net effect. For an entry of a change list, which has no id, it identifies an element of listReader.targets.
	listed uint32
}

func appendSized[T ~string | ~[]byte](dst []byte, b T) []byte {
	return append(binary.BigEndian.AppendUint32(dst, uint32(len(b))), b...)
}

func cutSized(b []byte) (first, rest []byte) {
	end := 4 + binary.BigEndian.Uint32(b)
	return b[4:end], b[end:]
}

func (c rowChange) encode() []byte {
	dst := binary.BigEndian.AppendUint32(make([]byte, 0, 16+len(c.id)+len(c.old)+len(c.new)), c.order)
	dst = binary.BigEndian.AppendUint32(dst, c.listed)
	return append(appendSized(appendSized(dst, c.id), c.old), c.new...)
}

// decodeChange is the inverse of encode. The rows alias b.
func decodeChange(b []byte) (c rowChange) {
	c.order = binary.BigEndian.Uint32(b)
	c.listed = binary.BigEndian.Uint32(b[4:])
	id, b := cutSized(b[8:])
	c.id = object.ID(id)
	c.old, c.new = cutSized(b)
	return c
}

// event returns the kind of a change.
func (c rowChange) event() catalog.TriggerEvents {
	switch {
	case len(c.new) == 0:
		return catalog.DeleteEvent
	case len(c.old) == 0:
		return catalog.InsertEvent
	}
	return catalog.UpdateEvent
}

// orderer puts the net effects of one transaction in the order of their writes, as far as a subscriber can then apply them row by
// row without violating a unique or exclusion constraint. Each step is an external sort. The last byte of a key orders the records that share the rest of it.
type orderer struct {
	rules *rules

	halves  *extsort.Sorter // the deletes and inserts that may be one row changing its placement group, by the row's identity
	values  *extsort.Sorter // the unique values that changes take and release
	held    *extsort.Sorter // the changes that are in values, each after a mark if it must leave its place
	result  *extsort.Sorter
	results int // the changes in result
}

// The last bytes of the keys.
const (
	deletedHalf, insertedHalf                   = 0, 1
	takenByUpdate, releasedValue, takenByInsert = 0, 1, 2
	conflictMark, heldChange                    = 0, 1
)

// newOrderer returns an orderer that buffers about maxBytes in memory. The caller must close it.
func newOrderer(account *memory.Account, disk *spill.Account, maxBytes int64) *orderer {
	sorter := sorters(account, disk, maxBytes)
	return &orderer{halves: sorter(), values: sorter(), held: sorter(), result: sorter()}
}

// sorters returns a function that creates the sorters of a stream. About four of them are full at a time.
func sorters(account *memory.Account, disk *spill.Account, maxBytes int64) func() *extsort.Sorter {
	return func() *extsort.Sorter {
		return extsort.New(account, disk, inject.Shrink(inject.ReadChunks, maxBytes/4, 4<<10))
	}
}

func (o *orderer) close() {
	for _, s := range []*extsort.Sorter{o.halves, o.values, o.held, o.result} {
		s.Close()
	}
}

func add(ctx context.Context, to *extsort.Sorter, key, value []byte) error {
	if to.Add(key, value) {
		return nil
	}
	return to.Spill(ctx)
}

// add accepts the change of any object, and ignores it unless it is published.
func (o *orderer) add(ctx context.Context, c rowChange) error {
	r, err := o.rules.relation(c.id.Table())
	switch {
	case r == nil || len(c.old)+len(c.new) == 0:
		return err
	case len(c.old) > 0 && len(c.new) > 0:
		return o.addUpdate(ctx, r, c)
	case !r.table.Grouped() || !r.table.HiddenKey():
		return o.addWholeRow(ctx, r, c)
	}
	row, after, err := r.decode(c)
	if err != nil {
		return err
	}
	half := byte(deletedHalf)
	if after != nil {
		row, half = after, insertedHalf
	}
	key := appendValues(binary.BigEndian.AppendUint32(nil, uint32(r.table.OID)), row, r.table.OrderColumns())
	return add(ctx, o.halves, append(appendSized(nil, key), half), c.encode())
}

// addUpdate drops an update of hidden columns only.
func (o *orderer) addUpdate(ctx context.Context, r *relation, c rowChange) error {
	if !r.publishes(catalog.UpdateEvent) {
		return nil
	}
	before, after, err := r.decode(c)
	if err != nil || r.onlyRelocates(before, after) {
		return err
	}
	return o.hold(ctx, r, c, before, after, r.publishes(catalog.DeleteEvent|catalog.InsertEvent))
}

// addWholeRow accepts an insert or a delete. Without an order, a delete comes first and an insert last, so neither can conflict.
func (o *orderer) addWholeRow(ctx context.Context, r *relation, c rowChange) error {
	if c.order == 0 || len(r.unique) == 0 {
		return o.addResult(ctx, r, c)
	}
	before, after, err := r.decode(c)
	if err != nil {
		return err
	}
	return o.hold(ctx, r, c, before, after, true)
}

// hold records the unique values that a change takes and releases. If there are any, and the change may leave its place, it keeps
// the change until all conflicts are known.
func (o *orderer) hold(ctx context.Context, r *relation, c rowChange, before, after []datum.Datum, movable bool) error {
	if before != nil {
		before = r.withNewTypes(before)
	}
	isUpdate, taken, held := before != nil && after != nil, byte(takenByInsert), false
	if isUpdate {
		taken = takenByUpdate
	}
	for _, x := range r.unique {
		if isUpdate && sameValues(before, after, x.Def.Reads) {
			continue
		}
		old, _ := uniqueValue(ctx, x, before)
		now, _ := uniqueValue(ctx, x, after)
		if old == now && old != unknownValue && !x.Def.IsExclusion() { // any two rows with the same guard may collide
			continue
		}
		for _, use := range []struct {
			value object.ID
			kind  byte
		}{{old, releasedValue}, {now, taken}} {
			if use.value == "" {
				continue
			}
			key := appendSized(binary.BigEndian.AppendUint32(nil, uint32(x.Def.OID)), use.value)
			if err := add(ctx, o.values, append(key, use.kind), rowChange{id: c.id, order: c.order}.encode()); err != nil {
				return err
			}
			held = movable
		}
	}
	if held {
		return add(ctx, o.held, append(appendSized(nil, c.id), heldChange), c.encode())
	}
	return o.addResult(ctx, r, c)
}

// unknownValue stands for all values of an index that calls a user-defined function, which cannot be evaluated here.
const unknownValue = "unknown"

// uniqueValue returns the index entry of a row and its values, or "" if the row is nil or has none.
func uniqueValue(ctx context.Context, x *globalindex.Index, row []datum.Datum) (object.ID, []datum.Datum) {
	if row == nil {
		return "", nil
	}
	var env expr.Env
	env.Interrupt = ctx
	id, values, err := x.Entry(&env, row)
	if err != nil {
		return unknownValue, nil
	}
	return id, values
}

// addResult gives a change its final place. Changes without an order surround the others: deletes come first, then updates, and
// inserts last. Older tables get their inserts first and their deletes last, which suits most foreign keys.
func (o *orderer) addResult(ctx context.Context, r *relation, c rowChange) error {
	phase, table, rank := byte(1), uint32(r.table.OID), uint64(c.order)
	if len(c.new) == 0 {
		phase, table = 0, ^table
	} else if len(c.old) == 0 {
		phase, rank = 2, cmp.Or(rank, math.MaxUint64)
	}
	if !r.publishes(c.event()) {
		return nil
	}
	o.results++
	key := append(binary.BigEndian.AppendUint64(nil, rank), phase)
	return add(ctx, o.result, append(binary.BigEndian.AppendUint32(key, table), c.id...), c.encode())
}

// addAt accepts a transactional message or an entry of a change list. place orders the changes with the same rank.
func (o *orderer) addAt(ctx context.Context, rank uint64, place []byte, c rowChange) error {
	o.results++
	return add(ctx, o.result, append(binary.BigEndian.AppendUint64(nil, rank), place...), c.encode())
}

// relationOf returns the relation of a change that add has accepted.
func (o *orderer) relationOf(c rowChange) *relation { return o.rules.relations[c.id.Table()] }

// finish is called after the last add of a transaction. It returns the number of changes that drain will pass on.
func (o *orderer) finish(ctx context.Context) (changes int, _ error) {
	for _, step := range []func(context.Context) error{o.pairHalves, o.markConflicts, o.resolveConflicts} {
		if err := step(ctx); err != nil {
			return 0, err
		}
	}
	return o.results, nil
}

// drain passes the ordered changes to use, and leaves the orderer empty.
func (o *orderer) drain(ctx context.Context, use func(context.Context, rowChange) error) error {
	o.results = 0
	return o.result.Drain(ctx, func(_, value []byte) error { return use(ctx, decodeChange(value)) })
}

// pairHalves combines the delete and the insert of a row that has changed its placement group into an update.
func (o *orderer) pairHalves(ctx context.Context) error {
	var identity []byte
	var deleted rowChange // waits for the insert with that identity
	flush := func() error {
		c := deleted
		if deleted = (rowChange{}); c.id == "" {
			return nil
		}
		return o.addWholeRow(ctx, o.relationOf(c), c)
	}
	err := o.halves.Drain(ctx, func(key, value []byte) error {
		c, key := decodeChange(value), key[:len(key)-1]
		if len(c.new) > 0 && deleted.id != "" && bytes.Equal(key, identity) {
			c.old, deleted = deleted.old, rowChange{}
			return o.addUpdate(ctx, o.relationOf(c), c)
		}
		if err := flush(); err != nil {
			return err
		}
		if len(c.new) > 0 {
			return o.addWholeRow(ctx, o.relationOf(c), c)
		}
		identity, deleted = append(identity[:0], key...), rowChange{id: c.id, old: bytes.Clone(c.old), order: c.order}
		return nil
	})
	if err != nil {
		return err
	}
	return flush()
}

// markConflicts marks the changes that must leave their places, because one row would take a unique value before another has
// released it. If the taker is an insert, it is marked. Otherwise the releaser is.
func (o *orderer) markConflicts(ctx context.Context) error {
	var value []byte
	var takers []rowChange // the two earliest updates that take the value
	lastRelease := int64(-1)
	return o.values.Drain(ctx, func(key, encoded []byte) error {
		last, c := len(key)-1, decodeChange(encoded)
		if !bytes.Equal(key[:last], value) {
			value, takers, lastRelease = append(value[:0], key[:last]...), takers[:0], -1
		}
		conflicts := false
		switch key[last] {
		case takenByUpdate:
			takers = append(takers, rowChange{id: c.id, order: c.order})
			slices.SortFunc(takers, func(a, b rowChange) int { return cmp.Compare(a.order, b.order) })
			takers = takers[:min(len(takers), 2)]
		case releasedValue:
			conflicts = slices.ContainsFunc(takers, func(t rowChange) bool { return t.id != c.id && t.order <= c.order })
			lastRelease = max(lastRelease, int64(c.order))
		case takenByInsert:
			conflicts = int64(c.order) <= lastRelease
		}
		if conflicts {
			return add(ctx, o.held, append(appendSized(nil, c.id), conflictMark), nil)
		}
		return nil
	})
}

// resolveConflicts moves each marked delete to the start, and each marked insert to the end. A marked update becomes both.
func (o *orderer) resolveConflicts(ctx context.Context) error {
	var marked []byte // the key of the last mark, without its last byte
	return o.held.Drain(ctx, func(key, value []byte) error {
		last := len(key) - 1
		if key[last] == conflictMark {
			marked = append(marked[:0], key[:last]...)
			return nil
		}
		c := decodeChange(value)
		r := o.relationOf(c)
		if !bytes.Equal(key[:last], marked) {
			return o.addResult(ctx, r, c)
		}
		if len(c.old) > 0 {
			if err := o.addResult(ctx, r, rowChange{id: c.id, old: c.old}); err != nil || len(c.new) == 0 {
				return err
			}
		}
		return o.addResult(ctx, r, rowChange{id: c.id, new: c.new})
	})
}
