package storage

import (
	"bytes"
	"encoding/binary"
	"sync"

	"github.com/cockroachdb/pebble/v2"
)

// fileSplitter chooses the keys at which Pebble splits table files. New objects are often appended to several SQL
// tables, in several parts of a space, at once. If one file held the newest keys of two SQL tables, it would overlap
// all data between them, and every compaction of the file would rewrite that data. This accounted for half the cost
// of inserts in key order.
//
// Files are normally split between regions, which is called fine splitting. A region consists of the keys of one
// part that share their first five bytes: a key kind and typically a table ID. Shorter keys of one kind form one
// region.
//
// Fine splitting has a cost: each flush creates a file for each modified region, and each file is compacted
// separately. If too many regions are active, the splitter therefore switches to coarse mode, in which it splits
// only between key kinds. It retries fine splitting periodically.
type fileSplitter struct {
	maxRegions int // limit on active regions for fine splitting

	mu     sync.Mutex // guards the fields below, because compactions run concurrently
	seen   map[string]struct{}
	calls  int // calls since seen was cleared or coarse mode began
	coarse bool
}

const (
	regionBytes = 1 + 4
	// minAverageFileBytes is the lowest acceptable average size of the files that one flush creates.
	minAverageFileBytes = 256 << 10
	minRegionLimit      = 16
	// coarseRetryCalls is the number of calls in coarse mode after which fine splitting is retried.
	coarseRetryCalls = 1000
)

func newFileSplitter(memTable int) *fileSplitter {
	return &fileSplitter{maxRegions: max(minRegionLimit, memTable/minAverageFileBytes), seen: make(map[string]struct{})}
}

// spanPolicy implements Pebble's SpanPolicyFunc. Pebble ends a file at the end of each span.
func (r *fileSplitter) spanPolicy(key []byte) (pebble.SpanPolicy, []byte, error) {
	return pebble.SpanPolicy{}, r.regionEnd(key), nil
}

// regionEnd returns the first key after the region that contains key, or nil if there is no such boundary.
func (r *fileSplitter) regionEnd(key []byte) []byte {
	if len(key) <= prefixLen+1 {
		return nil
	}
	n := prefixLen + 1
	_, part := binary.Uvarint(key[n:])
	n += max(part, 0)
	if n+regionBytes < len(key) && r.useFineSplit(key[:n+regionBytes]) {
		n += regionBytes
	} else {
		n = min(n+1, len(key))
	}
	end := bytes.Clone(key[:n])
	for i := n - 1; i >= 0; i-- {
		if end[i]++; end[i] != 0 {
			return end[:i+1]
		}
	}
	return nil
}

// useFineSplit records a region as active, and reports whether files should be split at its boundaries.
func (r *fileSplitter) useFineSplit(region []byte) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.calls++
	switch {
	case r.coarse && r.calls < coarseRetryCalls:
		return false
	case r.coarse, r.calls > 8*r.maxRegions:
		clear(r.seen)
		r.coarse, r.calls = false, 0
	}
	r.seen[string(region)] = struct{}{}
	if len(r.seen) > r.maxRegions {
		r.coarse, r.calls = true, 0
	}
	return !r.coarse
}
