package operator

import (
	"context"

	"github.com/ssmr/ssmr/internal/datum"
	"github.com/ssmr/ssmr/internal/turns"
)

// table is a hash table of rows. Each row is found by its first columns, its key; NULLs are
// equal there, as they are for DISTINCT. Where the key has no columns all rows are found, in
// the order in which they came. Rows are kept encoded: they take a fraction of the memory, and the garbage
// collector does not look into them.
type table struct {
	run     *Runtime
	memory  *Memory
	keys    int // columns of the key
	heads   []int32
	most    int // length that heads had
	entries []entry

	free    []byte // room for more rows
	piece   int    // size of the last one
	decoded []datum.Datum
	at      int32 // the place of decoded, and one
}

// entry is a row of a table.
type entry struct {
	hash uint64
	next int32 // place of the next entry with the same head; -1: none
	// count is for who keeps the table: how often the row came, or whether it was used.
	count int64
	row   []byte // as a tuple
}

// entryBytes is about what an entry takes beside its row.
const entryBytes = 56

// maxPiece bounds the memory that rows share.
const maxPiece = 64 << 10

// hash is that of a key, for find and add.
func (t *table) hash(key []datum.Datum) uint64 { return hashRow(t.run.Env, key) }

// find returns the place of the first row with a key; -1: there is none.
func (t *table) find(h uint64, key []datum.Datum) (int32, error) {
	switch {
	case len(t.entries) == 0:
		return -1, nil
	case t.keys == 0:
		return 0, nil
	}
	return t.from(t.heads[h&uint64(len(t.heads)-1)], h, key)
}

// after returns the place of the next row with the key that the one at a place was found by.
func (t *table) after(at int32, key []datum.Datum) (int32, error) {
	if t.keys == 0 {
		if int(at)+1 == len(t.entries) {
			return -1, nil
		}
		return at + 1, nil
	}
	e := &t.entries[at]
	return t.from(e.next, e.hash, key)
}

// row returns the row at a place. It is valid until the table is asked for another one. It fails where the statement ends.
func (t *table) row(at int32) (_ []datum.Datum, err error) {
	if t.at != at+1 {
		t.at = 0
		if t.decoded, err = datum.DecodeTupleInPlace(t.run.Env.Interrupt, t.entries[at].row, t.decoded[:0]); err != nil {
			return nil, err
		}
		t.at = at + 1
	}
	return t.decoded, nil
}

func (t *table) from(at int32, hash uint64, key []datum.Datum) (int32, error) {
	for ; at >= 0; at = t.entries[at].next {
		if t.entries[at].hash != hash {
			continue
		}
		if row, err := t.row(at); err != nil {
			return -1, err
		} else if equalRows(t.run.Env, row[:t.keys], key) {
			break
		}
	}
	return at, nil
}

// add keeps a copy of a row, unless it does not fit into work_mem and can go to disk.
func (t *table) add(ctx context.Context, hash uint64, row []datum.Datum) (fits bool, err error) {
	encoded, err := t.run.encode(row)
	if err != nil {
		return false, err
	}
	fits, err = t.memory.Fits(ctx, int64(len(encoded))+entryBytes)
	if fits && err == nil {
		err = t.insert(hash, encoded)
	}
	return fits, err
}

// need is add for a row that has to be in memory.
func (t *table) need(ctx context.Context, hash uint64, row []datum.Datum) error {
	encoded, err := t.run.encode(row)
	if err == nil {
		err = t.memory.Need(ctx, int64(len(encoded))+entryBytes)
	}
	if err == nil {
		err = t.insert(hash, encoded)
	}
	return err
}

func (t *table) insert(hash uint64, encoded []byte) (err error) {
	e := entry{hash: hash}
	if size := len(encoded); size > maxPiece {
		if e.row, err = turns.Append(t.run.Env.Interrupt, nil, encoded); err != nil {
			return err
		}
	} else {
		if size > len(t.free) {
			t.piece = max(size, min(max(2*t.piece, 256), maxPiece))
			t.free = make([]byte, t.piece)
		}
		copy(t.free, encoded)
		e.row, t.free = t.free[:size:size], t.free[size:]
	}
	if t.keys > 0 && len(t.entries) >= len(t.heads) {
		t.grow()
	}
	t.entries = append(t.entries, e)
	if t.keys > 0 {
		t.link(int32(len(t.entries) - 1))
	}
	return nil
}

func (t *table) link(at int32) {
	e := &t.entries[at]
	head := &t.heads[e.hash&uint64(len(t.heads)-1)]
	e.next, *head = *head, at
}

func (t *table) grow() {
	t.heads = make([]int32, max(16, 2*len(t.heads)))
	t.most = max(t.most, len(t.heads))
	for i := range t.heads {
		t.heads[i] = -1
	}
	for i := range t.entries {
		t.link(int32(i))
	}
}

// clear drops all rows.
func (t *table) clear() {
	t.heads, t.entries, t.free, t.piece, t.at = nil, nil, nil, 0, 0
	clear(t.decoded)
	t.memory.Release()
}
