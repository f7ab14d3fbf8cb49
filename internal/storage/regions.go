package storage

import (
	"bytes"
	"encoding/binary"
	"sync"

	"github.com/cockroachdb/pebble/v2"
)

// fileSplitter chooses the keys at which Pebble splits table files. New objects are often appended to several SQL
// tables and parts at once. A file that contained the ends of two of them would overlap all data in between, and
// every compaction of the file would rewrite that data. This accounted for half the cost of inserts in key order.
//
// Files are split between regions. A region consists of the keys of one part that share their first five bytes,
// which are a key kind and typically a table ID. Shorter keys of one kind form one region. Each flush creates a
// file for each modified region, and each file is compacted separately. If too many regions are active, files are
// therefore split only between key kinds, and fine splitting is retried periodically.
type regions struct {
	most int // limit on active regions for fine splitting

	mu     sync.Mutex // guards the fields below, because compactions run concurrently
	seen   map[string]struct{}
	asked  int // calls since seen was cleared or coarse mode began
	coarse bool
}

const (
	regionBytes = 1 + 4
	// minAverageFileBytes is the lowest acceptable average size of the files that one flush creates.
	fileBytes    = 256 << 10
	leastRegions = 16
	// coarseRetryCalls is the number of calls in coarse mode after which fine splitting is retried.
	coarseAsked = 1000
)

func newRegions(memTable int) *regions {
	return &regions{most: max(leastRegions, memTable/fileBytes), seen: make(map[string]struct{})}
}

// spanPolicy implements Pebble's SpanPolicyFunc. Pebble ends a file at the end of each span.
func (r *regions) policy(key []byte) (pebble.SpanPolicy, []byte, error) {
	return pebble.SpanPolicy{}, r.end(key), nil
}

// regionEnd returns the first key after the region that contains key, or nil if there is no such boundary.
func (r *regions) end(key []byte) []byte {
	if len(key) <= prefixLen+1 {
		return nil
	}
	n := prefixLen + 1
	_, part := binary.Uvarint(key[n:])
	n += max(part, 0)
	if n+regionBytes < len(key) && r.fine(key[:n+regionBytes]) {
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
func (r *regions) fine(region []byte) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.asked++
	switch {
	case r.coarse && r.asked < coarseAsked:
		return false
	case r.coarse, r.asked > 8*r.most:
		clear(r.seen)
		r.coarse, r.asked = false, 0
	}
	r.seen[string(region)] = struct{}{}
	if len(r.seen) > r.most {
		r.coarse, r.asked = true, 0
	}
	return !r.coarse
}
