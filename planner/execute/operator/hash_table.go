package operator

import (
	"context"

	"github.com/ssmr/ssmr/internal/resource/timeslice"
	"github.com/ssmr/ssmr/internal/sql/datum"
)

// hashTable is a hash table of rows, keyed by their leading columns. NULLs compare equal, as they do for DISTINCT.
// If the key has no columns, every row matches, in insertion order. Rows are stored encoded, which takes a fraction
// of the memory and keeps the garbage collector from scanning them.
type hashTable struct {
	run         *Runtime
	memory      *Memory
	keys        int // number of key columns
	heads       []int32
	peakBuckets int // the largest length that heads has had
	entries     []hashEntry

	free         []byte // unused part of the current block
	blockSize    int    // size of the current block
	decoded      []datum.Datum
	decodedIndex int32 // 1 + index of the entry in decoded; 0 if none
}

// hashEntry is one row in a hashTable.
type hashEntry struct {
	hash uint64
	next int32 // next entry in the hash chain, or -1
	// count is for the table's owner, which uses it to count duplicates or matches.
	count int64
	row   []byte // encoded as a tuple
}

// entryBytes is the approximate size of a hashEntry, excluding its row.
const entryBytes = 56

// maxBlockSize is the maximum size of a block that several rows share.
const maxBlockSize = 64 << 10

// hash returns the hash of a key, to be passed to find and add.
func (t *hashTable) hash(key []datum.Datum) uint64 { return HashRow(t.run.Env, key) }

// find returns the index of the first row with the key, or -1.
func (t *hashTable) find(h uint64, key []datum.Datum) (int32, error) {
	switch {
	case len(t.entries) == 0:
		return -1, nil
	case t.keys == 0:
		return 0, nil
	}
	return t.searchChain(t.heads[h&uint64(len(t.heads)-1)], h, key)
}

// nextMatch returns the index of the next row with the key after entry at, or -1.
func (t *hashTable) nextMatch(at int32, key []datum.Datum) (int32, error) {
	if t.keys == 0 {
		if int(at)+1 == len(t.entries) {
			return -1, nil
		}
		return at + 1, nil
	}
	e := &t.entries[at]
	return t.searchChain(e.next, e.hash, key)
}

// row decodes the row with index at. The result is valid until the table decodes another row. row fails if the
// statement is canceled.
func (t *hashTable) row(at int32) (_ []datum.Datum, err error) {
	if t.decodedIndex != at+1 {
		t.decodedIndex = 0
		if t.decoded, err = datum.DecodeTupleInPlace(t.run.Env.Interrupt, t.entries[at].row, t.decoded[:0]); err != nil {
			return nil, err
		}
		t.decodedIndex = at + 1
	}
	return t.decoded, nil
}

func (t *hashTable) searchChain(at int32, hash uint64, key []datum.Datum) (int32, error) {
	for ; at >= 0; at = t.entries[at].next {
		if t.entries[at].hash != hash {
			continue
		}
		if row, err := t.row(at); err != nil {
			return -1, err
		} else if EqualRows(t.run.Env, row[:t.keys], key) {
			break
		}
	}
	return at, nil
}

// add inserts a copy of row. It returns false if the row exceeds work_mem and should be spilled instead.
func (t *hashTable) add(ctx context.Context, hash uint64, row []datum.Datum) (fits bool, err error) {
	encoded, err := t.run.encode(row)
	if err != nil {
		return false, err
	}
	fits, err = t.memory.TryReserve(ctx, int64(len(encoded))+entryBytes)
	if fits && err == nil {
		err = t.insert(hash, encoded)
	}
	return fits, err
}

// addUnspillable is like add, for a row that must stay in memory even beyond work_mem.
func (t *hashTable) addUnspillable(ctx context.Context, hash uint64, row []datum.Datum) error {
	encoded, err := t.run.encode(row)
	if err == nil {
		err = t.memory.Reserve(ctx, int64(len(encoded))+entryBytes)
	}
	if err == nil {
		err = t.insert(hash, encoded)
	}
	return err
}

func (t *hashTable) insert(hash uint64, encoded []byte) (err error) {
	e := hashEntry{hash: hash}
	if size := len(encoded); size > maxBlockSize {
		if e.row, err = timeslice.Append(t.run.Env.Interrupt, nil, encoded); err != nil {
			return err
		}
	} else {
		if size > len(t.free) {
			t.blockSize = max(size, min(max(2*t.blockSize, 256), maxBlockSize))
			t.free = make([]byte, t.blockSize)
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

func (t *hashTable) link(at int32) {
	e := &t.entries[at]
	head := &t.heads[e.hash&uint64(len(t.heads)-1)]
	e.next, *head = *head, at
}

func (t *hashTable) grow() {
	t.heads = make([]int32, max(16, 2*len(t.heads)))
	t.peakBuckets = max(t.peakBuckets, len(t.heads))
	for i := range t.heads {
		t.heads[i] = -1
	}
	for i := range t.entries {
		t.link(int32(i))
	}
}

// clear drops all rows.
func (t *hashTable) clear() {
	t.heads, t.entries, t.free, t.blockSize, t.decodedIndex = nil, nil, nil, 0, 0
	clear(t.decoded)
	t.memory.Release()
}
