package spilled

import (
	"sort"
	"strings"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
)

// sparseIndex holds the positions of some rows of a run, in id order. It starts with the first row.
type sparseIndex struct {
	entries []indexEntry
	bytes   int64
	thinned int   // how often every second entry has been dropped
	next    int64 // offset from which the next entry is due
}

type indexEntry struct {
	id     object.ID
	offset int64
}

func (e indexEntry) size() int64 { return 24 + int64(len(e.id)) }

// A sparseIndex takes at most 1/minIndexRatio of its run's size, and at most about maxIndexBytes.
const (
	minIndexRatio = 64
	maxIndexBytes = 256 << 10
)

// offer must be called for each row of the run.
func (x *sparseIndex) offer(id object.ID, offset int64) {
	if offset < x.next {
		return
	}
	e := indexEntry{object.ID(strings.Clone(string(id))), offset}
	x.entries, x.bytes, x.next = append(x.entries, e), x.bytes+e.size(), offset+(e.size()*minIndexRatio)<<x.thinned
	if x.bytes <= maxIndexBytes {
		return
	}
	all := x.entries
	x.entries, x.bytes, x.thinned = nil, 0, x.thinned+1
	for i := 0; i < len(all); i += 2 {
		x.entries, x.bytes = append(x.entries, all[i]), x.bytes+all[i].size()
	}
}

// below returns the number of entries with lower ids.
func (x *sparseIndex) below(id object.ID) int {
	return sort.Search(len(x.entries), func(i int) bool { return x.entries[i].id >= id })
}

// offsetBefore returns the offset of a row that is not after the first row with the given id.
func (x *sparseIndex) offsetBefore(id object.ID) int64 {
	return x.entries[max(x.below(id)-1, 0)].offset
}

// clip returns the start of s, or its end if reverse is set, in which the run has about the given number of bytes. The
// result is not empty.
func (x *sparseIndex) clip(s command.Span, bytes int64, reverse bool) command.Span {
	inside := x.entries[x.below(s.Start+"\x00"):x.below(s.End)]
	last := len(inside) - 1
	if reverse {
		if i := sort.Search(len(inside), func(i int) bool { return inside[last].offset-inside[last-i].offset >= bytes }); i <= last {
			s.Start = inside[last-i].id
		}
	} else if i := sort.Search(len(inside), func(i int) bool { return inside[i].offset-inside[0].offset >= bytes }); i <= last {
		s.End = inside[i].id
	}
	return s
}

// bloomFilter is a blocked Bloom filter (Putze, Sanders and Singler, 2007) whose blocks are single words. It has about 1 % of
// false positives.
type bloomFilter []uint64

// filterWords returns the length of the filter for a number of ids.
func filterWords(ids int64) int64 { return ids/5 + 1 }

// position returns the word and the bits that stand for a hash.
func (f bloomFilter) position(hash uint64) (word *uint64, mask uint64) {
	for shift := 0; shift < 30; shift += 6 {
		mask |= 1 << (hash >> shift % 64)
	}
	return &f[(hash>>32)*uint64(len(f))>>32], mask
}

func (f bloomFilter) add(hash uint64) {
	word, mask := f.position(hash)
	*word |= mask
}

// excludes reports whether the hash was certainly not added. It is false for a nil filter.
func (f bloomFilter) excludes(hash uint64) bool {
	if f == nil {
		return false
	}
	word, mask := f.position(hash)
	return *word&mask != mask
}
