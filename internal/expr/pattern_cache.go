package expr

import (
	"sync"
	"sync/atomic"
	"weak"

	"github.com/ssmr/ssmr/internal/regex"
)

// compiledPattern is a compiled regular expression, jsonpath or format template. Each Call caches the pattern that
// it used last, because patterns are nearly always constant.
type compiledPattern struct {
	source, flags string
	regex         *regex.Regexp
	path          *compiledPath
	template      any // a *dateTemplate or *numberTemplate; see templateOf

	counted atomic.Int64 // bytes already accounted for in cachedPatterns
}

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
func (p *compiledPattern) bytes() int64 {
	n := patternBytes + sourceBytes*int64(len(p.source))
	if p.regex != nil {
		n += p.regex.Bytes()
	}
	if p.path != nil {
		for _, re := range p.path.regexes {
			n += re.Bytes()
		}
	}
	return n
}

// cachedPattern returns the pattern that the call used last, or nil if none is cached.
func (c *Call) cachedPattern() *compiledPattern {
	p := c.compiled.Load()
	if p != nil {
		cachedPatterns.count(c, p)
	}
	return p
}

// cachePattern caches p in the call until it is replaced or evicted.
func (c *Call) cachePattern(p *compiledPattern) {
	c.compiled.Store(p)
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
	call  weak.Pointer[Call]
	bytes int64
}

// count accounts for the growth of a call's pattern since it was last counted, and evicts old patterns if
// necessary.
func (q *patternQueue) count(c *Call, p *compiledPattern) {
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
		if c := oldest.call.Value(); c != nil {
			c.compiled.Store(nil)
		}
	}
}
