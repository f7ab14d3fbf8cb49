package sqlfn

import (
	"sync"
	"sync/atomic"
	"weak"
)

// Pattern is a compiled regular expression, jsonpath or format template.
type Pattern struct {
	Source, Flags string
	// Compiled is the compiled form. If its size is not proportional to the length of Source, it must have a method
	// Bytes() int64 that returns its current size.
	Compiled any

	counted atomic.Int64 // bytes already accounted for in cachedPatterns
}

// PatternCache holds the pattern that a call used last, because patterns are nearly always constant. The zero value
// is an empty cache. It is safe for concurrent use.
type PatternCache struct{ pattern atomic.Pointer[Pattern] }

const (
	// maxPatternBytes limits the total size of the cached patterns in the process. A Call lives as long as the
	// cached plan or pushed-down expression that contains it, and its pattern may be a million times larger than
	// the Call.
	maxPatternBytes = 32 << 20
	// patternBytes is the estimated base size of a pattern, and sourceBytes is the estimated additional size per
	// byte of its source.
	patternBytes, sourceBytes = 512, 96
)

// bytes returns the approximate memory use of the pattern. Regular expressions grow as they are used.
func (p *Pattern) bytes() int64 {
	n := patternBytes + sourceBytes*int64(len(p.Source))
	if sized, ok := p.Compiled.(interface{ Bytes() int64 }); ok {
		n += sized.Bytes()
	}
	return n
}

// Get returns the compiled form of the cached pattern if it has the given source and flags. Otherwise it returns nil.
func (c *PatternCache) Get(source, flags string) any {
	p := c.pattern.Load()
	if p == nil {
		return nil
	}
	if cachedPatterns.count(c, p); p.Source != source || p.Flags != flags {
		return nil
	}
	return p.Compiled
}

// Put caches p until it is replaced or evicted.
func (c *PatternCache) Put(p *Pattern) {
	c.pattern.Store(p)
	cachedPatterns.count(c, p)
}

// cachedPatterns is global because it limits the memory of the whole process. It does not affect results.
var cachedPatterns patternQueue

// patternQueue tracks the calls that have cached patterns, and evicts the oldest patterns if maxPatternBytes is
// exceeded.
type patternQueue struct {
	mu      sync.Mutex      // guards the fields below
	charges []patternCharge // oldest first
	bytes   int64
}

type patternCharge struct {
	cache weak.Pointer[PatternCache]
	bytes int64
}

// count accounts for the growth of a call's pattern since it was last counted, and evicts old patterns if
// necessary.
func (q *patternQueue) count(c *PatternCache, p *Pattern) {
	bytes, counted := p.bytes(), p.counted.Load()
	if bytes <= counted || !p.counted.CompareAndSwap(counted, bytes) {
		return
	}
	added := patternCharge{weak.Make(c), bytes - counted}
	q.mu.Lock()
	defer q.mu.Unlock()
	q.charges, q.bytes = append(q.charges, added), q.bytes+added.bytes
	for q.bytes > maxPatternBytes && len(q.charges) > 1 {
		oldest := q.charges[0]
		q.charges, q.bytes = q.charges[1:], q.bytes-oldest.bytes
		if c := oldest.cache.Value(); c != nil {
			c.pattern.Store(nil)
		}
	}
}
