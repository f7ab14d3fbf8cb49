// Package hstore implements the extension hstore, whose type maps strings to strings or NULL.
package hstore

import (
	"cmp"
	"encoding/binary"
	"slices"
	"sort"
	"strings"

	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr/sqlfn"
)

// pair is a key with its value.
type pair struct {
	key, value string
	null       bool
}

func pairOf(key string, value datum.Datum) pair { return pair{key, value.Text(), value.IsNull()} }

func (p pair) valueDatum() datum.Datum {
	if p.null {
		return datum.Null
	}
	return datum.NewText(p.value)
}

// compareKeys orders keys by length first, which is the order in which PostgreSQL prints them.
func compareKeys(a, b string) int { return cmp.Or(cmp.Compare(len(a), len(b)), strings.Compare(a, b)) }

// store reads the stored form, which has the pairs in the order of compareKeys:
//
//	key value key value ... | 0x00 | number of pairs | entry entry ...
//
// The number and the entries are big-endian 32-bit integers. Each key and each value has an entry, which is twice the offset of
// its end, plus 1 for NULL. These bytes sort as PostgreSQL sorts the values.
type store struct{ texts, entries string }

const (
	entryBytes = 4
	// pairWork is the work of handling a pair, in addition to its bytes. It is also about the memory of a pair in a builder.
	pairWork = 64
)

func view(stored string) store {
	texts, rest, _ := strings.Cut(stored, "\x00")
	return store{texts, rest[min(entryBytes, len(rest)):]}
}

func viewOf(d datum.Datum) store { return view(d.ByteString()) }

func (s store) len() int { return len(s.entries) / (2 * entryBytes) }

func (s store) entry(i int) (end int, null bool) {
	e := binary.BigEndian.Uint32([]byte(s.entries[i*entryBytes:][:entryBytes]))
	return min(int(e>>1), len(s.texts)), e&1 != 0
}

func (s store) text(i int) (text string, null bool) {
	start := 0
	if i > 0 {
		start, _ = s.entry(i - 1)
	}
	end, null := s.entry(i)
	return s.texts[min(start, end):end], null
}

func (s store) at(i int) (p pair) {
	p.key, _ = s.text(2 * i)
	p.value, p.null = s.text(2*i + 1)
	return p
}

// all yields the pairs in order.
func (s store) all(yield func(pair) bool) {
	for i := 0; i < s.len() && yield(s.at(i)); i++ {
	}
}

// find returns the pair with the given key. If there is none, the pair's value is NULL.
func (s store) find(key string) (pair, bool) {
	i, found := sort.Find(s.len(), func(i int) int {
		other, _ := s.text(2 * i)
		return compareKeys(key, other)
	})
	if !found {
		return pair{null: true}, false
	}
	return s.at(i), true
}

// builder collects pairs in any order. Of several pairs with the same key, it keeps the first. After an error, it ignores
// further pairs.
type builder struct {
	budget datum.Budget
	pairs  []numberedPair
	bytes  int
	err    error
}

type numberedPair struct {
	pair
	position int
}

// add returns false after an error.
func (b *builder) add(p pair) bool {
	size := len(p.key) + len(p.value)
	b.bytes += size + 2*entryBytes
	b.err = cmp.Or(b.err, b.budget.Spend(int64(size+pairWork)), datum.CheckElements(len(b.pairs)+1))
	if b.err == nil && b.bytes > sqlfn.MaxValueBytes {
		b.err = sqlfn.ErrTooLarge()
	}
	if b.err == nil && len(b.pairs) == cap(b.pairs) {
		b.err = b.budget.ReserveValue(int64(2 * len(b.pairs) * pairWork))
	}
	if b.err == nil {
		b.pairs = append(b.pairs, numberedPair{p, len(b.pairs)})
	}
	return b.err == nil
}

// stored returns the stored form.
func (b *builder) stored() (string, error) {
	slices.SortFunc(b.pairs, func(x, y numberedPair) int {
		if b.err == nil {
			b.err = b.budget.Spend(int64(min(len(x.key), len(y.key)) + sqlfn.ElementWork))
		}
		if b.err != nil {
			return 0 // ends the sort quickly
		}
		return cmp.Or(compareKeys(x.key, y.key), cmp.Compare(x.position, y.position))
	})
	if err := cmp.Or(b.err, b.budget.ReserveValue(2*int64(b.bytes))); err != nil {
		return "", err
	}
	pairs := slices.CompactFunc(b.pairs, func(x, y numberedPair) bool { return x.key == y.key })
	var out strings.Builder
	out.Grow(b.bytes + 1 + entryBytes)
	entries := binary.BigEndian.AppendUint32(make([]byte, 1, 1+(1+2*len(pairs))*entryBytes), uint32(len(pairs)))
	for _, p := range pairs {
		if err := b.budget.Spend(int64(len(p.key) + len(p.value) + pairWork)); err != nil {
			return "", err
		}
		out.WriteString(p.key)
		entries = binary.BigEndian.AppendUint32(entries, uint32(out.Len())<<1)
		out.WriteString(p.value)
		entry := uint32(out.Len()) << 1
		if p.null {
			entry |= 1
		}
		entries = binary.BigEndian.AppendUint32(entries, entry)
	}
	out.Write(entries)
	return out.String(), nil
}

func (b *builder) datum() (datum.Datum, error) {
	stored, err := b.stored()
	return datum.NewByteString(stored), err
}
