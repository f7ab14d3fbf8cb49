package operator

import (
	"context"

	"github.com/ssmr/ssmr/internal/datum"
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

// hash is that of a key, for find and add.
func (t *table) hash(key []datum.Datum) uint64 { return hashRow(t.run.Env, key) }

// find returns the place of the first row with a key; -1: there is none.
func (t *table) find(h uint64, key []datum.Datum) int32 {
	switch {
	case len(t.entries) == 0:
		return -1
	case t.keys == 0:
		return 0
	}
	return t.from(t.heads[h&uint64(len(t.heads)-1)], h, key)
}

// after returns the place of the next row with the key that the one at a place was found by.
func (t *table) after(at int32, key []datum.Datum) int32 {
	if t.keys == 0 {
		if int(at)+1 == len(t.entries) {
			return -1
		}
		return at + 1
	}
	e := &t.entries[at]
	return t.from(e.next, e.hash, key)
}

// row returns the row at a place. It is valid until the table is asked for another one.
func (t *table) row(at int32) []datum.Datum {
	if t.at != at+1 {
		var err error
		if t.decoded, err = datum.DecodeTupleInPlace(t.entries[at].row, t.decoded[:0]); err != nil {
			panic(err) // the table has encoded it
		}
		t.at = at + 1
	}
	return t.decoded
}

func (t *table) from(at int32, hash uint64, key []datum.Datum) int32 {
	for ; at >= 0; at = t.entries[at].next {
		if e := &t.entries[at]; e.hash == hash && equalRows(t.run.Env, t.row(at)[:t.keys], key) {
			return at
		}
	}
	return -1
}

// add keeps a copy of a row, unless it does not fit into work_mem and can go to disk.
func (t *table) add(ctx context.Context, hash uint64, row []datum.Datum) (fits bool, err error) {
	encoded, err := t.run.encode(row)
	if err != nil {
		return false, err
	}
	fits, err = t.memory.Fits(ctx, int64(len(encoded))+entryBytes)
	if fits && err == nil {
		t.insert(hash, encoded)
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
		t.insert(hash, encoded)
	}
	return err
}

func (t *table) insert(hash uint64, encoded []byte) {
	if size := len(encoded); size > len(t.free) {
		t.piece = max(size, min(max(2*t.piece, 256), 64<<10))
		t.free = make([]byte, t.piece)
	}
	size := copy(t.free, encoded)
	e := entry{hash: hash, row: t.free[:size:size]}
	t.free = t.free[size:]
	if t.keys > 0 && len(t.entries) >= len(t.heads) {
		t.grow()
	}
	t.entries = append(t.entries, e)
	if t.keys > 0 {
		t.link(int32(len(t.entries) - 1))
	}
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
