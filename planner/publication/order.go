package publication

import (
	"bytes"
	"context"
	"encoding/binary"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/resource/extsort"
	"github.com/ssmr/ssmr/internal/resource/memory"
	"github.com/ssmr/ssmr/internal/resource/spill"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/internal/testhooks/inject"
)

// rowChange is an insert, an update or a delete. The row that it lacks is empty.
type rowChange struct {
	id       object.ID
	old, new []byte
}

func appendSized[T ~string | ~[]byte](dst []byte, b T) []byte {
	return append(binary.BigEndian.AppendUint32(dst, uint32(len(b))), b...)
}

func cutSized(b []byte) (first, rest []byte) {
	end := 4 + binary.BigEndian.Uint32(b)
	return b[4:end], b[end:]
}

func (c rowChange) encode() []byte {
	dst := make([]byte, 0, 8+len(c.id)+len(c.old)+len(c.new))
	return append(appendSized(appendSized(dst, c.id), c.old), c.new...)
}

// decodeChange is the inverse of encode. The rows alias b.
func decodeChange(b []byte) (c rowChange) {
	id, b := cutSized(b)
	c.id = object.ID(id)
	c.old, c.new = cutSized(b)
	return c
}

// orderer turns the net effects of one transaction into a sequence that a subscriber can apply row by row without violating a
// unique or exclusion constraint. Each step is an external sort. The last byte of a key orders the records that share the rest of it.
type orderer struct {
	rules *rules

	halves  *extsort.Sorter // the deletes and inserts that may be one row changing its placement group, by the row's identity
	values  *extsort.Sorter // the unique values that updates take and release
	updates *extsort.Sorter // the updates that release a unique value, each after a mark if it must be split
	result  *extsort.Sorter
	results int // the changes in result
}

// The last bytes of the keys.
const (
	deletedHalf, insertedHalf = 0, 1
	takenValue, releasedValue = 0, 1
	splitMark, heldUpdate     = 0, 1
)

// newOrderer returns an orderer that buffers about maxBytes in memory. The caller must close it.
func newOrderer(account *memory.Account, disk *spill.Account, maxBytes int64) *orderer {
	sorter := func() *extsort.Sorter {
		return extsort.New(account, disk, inject.Shrink(inject.ReadChunks, maxBytes/4, 4<<10))
	}
	return &orderer{halves: sorter(), values: sorter(), updates: sorter(), result: sorter()}
}

func (o *orderer) close() {
	for _, s := range []*extsort.Sorter{o.halves, o.values, o.updates, o.result} {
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
		return o.addResult(ctx, r, c)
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

// addUpdate records the unique values that an update takes and releases. It drops an update of hidden columns only.
func (o *orderer) addUpdate(ctx context.Context, r *relation, c rowChange) error {
	if !r.publishes(catalog.UpdateEvent) {
		return nil
	}
	before, after, err := r.decode(c)
	if err != nil || r.onlyRelocates(before, after) {
		return err
	}
	before, releases := r.withNewTypes(before), false
	for _, x := range r.unique {
		if sameValues(before, after, x.Def.Reads) || !r.publishes(catalog.DeleteEvent|catalog.InsertEvent) {
			continue
		}
		var env expr.Env
		env.Interrupt = ctx
		released, _, err1 := x.Entry(&env, before)
		taken, _, err2 := x.Entry(&env, after)
		if err1 != nil || err2 != nil { // the index calls a user-defined function, so assume that all such updates collide
			released, taken = "unknown", "unknown"
		} else if released == taken && !x.Def.IsExclusion() { // any two rows with the same guard may collide
			continue
		}
		for use, value := range [...]object.ID{takenValue: taken, releasedValue: released} {
			if value == "" {
				continue
			}
			key := appendSized(binary.BigEndian.AppendUint32(nil, uint32(x.Def.OID)), value)
			if err := add(ctx, o.values, append(key, byte(use)), []byte(c.id)); err != nil {
				return err
			}
		}
		releases = releases || released != ""
	}
	if releases {
		return add(ctx, o.updates, append(appendSized(nil, c.id), heldUpdate), c.encode())
	}
	return o.addResult(ctx, r, c)
}

// addResult gives a change its final place: deletes come first, then updates, then inserts. Older tables get their inserts first
// and their deletes last, which suits most foreign keys.
func (o *orderer) addResult(ctx context.Context, r *relation, c rowChange) error {
	event, phase, table := catalog.UpdateEvent, byte(1), uint32(r.table.OID)
	if len(c.new) == 0 {
		event, phase, table = catalog.DeleteEvent, 0, ^table
	} else if len(c.old) == 0 {
		event, phase = catalog.InsertEvent, 2
	}
	if !r.publishes(event) {
		return nil
	}
	o.results++
	return add(ctx, o.result, append(binary.BigEndian.AppendUint32([]byte{phase}, table), c.id...), c.encode())
}

// relationOf returns the relation of a change that add has accepted.
func (o *orderer) relationOf(c rowChange) *relation { return o.rules.relations[c.id.Table()] }

// finish is called after the last add of a transaction. It returns the number of changes that drain will pass on.
func (o *orderer) finish(ctx context.Context) (changes int, _ error) {
	for _, step := range []func(context.Context) error{o.pairHalves, o.markSplits, o.splitUpdates} {
		if err := step(ctx); err != nil {
			return 0, err
		}
	}
	return o.results, nil
}

// drain passes the ordered changes to use, and leaves the orderer empty.
func (o *orderer) drain(ctx context.Context, use func(r *relation, before, after []datum.Datum) error) error {
	o.results = 0
	return o.result.Drain(ctx, func(_, value []byte) error {
		c := decodeChange(value)
		before, after, err := o.relationOf(c).decode(c)
		if err != nil {
			return err
		}
		return use(o.relationOf(c), before, after)
	})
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
		return o.addResult(ctx, o.relationOf(c), c)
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
			return o.addResult(ctx, o.relationOf(c), c)
		}
		identity, deleted = append(identity[:0], key...), rowChange{id: c.id, old: bytes.Clone(c.old)}
		return nil
	})
	if err != nil {
		return err
	}
	return flush()
}

// markSplits marks each update whose old unique value another updated row takes.
func (o *orderer) markSplits(ctx context.Context) error {
	var value, taker []byte
	takers := 0
	return o.values.Drain(ctx, func(key, id []byte) error {
		last := len(key) - 1
		if !bytes.Equal(key[:last], value) {
			value, takers = append(value[:0], key[:last]...), 0
		}
		if key[last] == takenValue {
			taker, takers = append(taker[:0], id...), takers+1
		} else if takers > 1 || takers == 1 && !bytes.Equal(taker, id) {
			return add(ctx, o.updates, append(appendSized(nil, id), splitMark), nil)
		}
		return nil
	})
}

// splitUpdates replaces each marked update with a delete and an insert.
func (o *orderer) splitUpdates(ctx context.Context) error {
	marked := false
	return o.updates.Drain(ctx, func(key, value []byte) error {
		if key[len(key)-1] == splitMark {
			marked = true
			return nil
		}
		c := decodeChange(value)
		if marked {
			if err := o.addResult(ctx, o.relationOf(c), rowChange{id: c.id, old: c.old}); err != nil {
				return err
			}
			c.old, marked = nil, false
		}
		return o.addResult(ctx, o.relationOf(c), c)
	})
}
