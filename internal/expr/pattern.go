package expr

import (
	"sync"
	"sync/atomic"
	"weak"

	"github.com/ssmr/ssmr/internal/regex"
)

// compiledPattern is a compiled regular expression, jsonpath or format template. Each Call caches the pattern that
// it used last, because patterns are nearly always constant.
type pattern struct {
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
func (p *pattern) bytes() int64 {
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
func (c *Call) kept() *pattern {
	p := c.compiled.Load()
	if p != nil {
		keptPatterns.count(c, p)
	}
	return p
}

// cachePattern caches p in the call until it is replaced or evicted.
func (c *Call) keep(p *pattern) {
	c.compiled.Store(p)
	keptPatterns.count(c, p)
}

// cachedPatterns is global because it limits the memory of the whole process. It does not affect results.
var keptPatterns patternQueue

// patternQueue tracks the calls that have cached patterns, and evicts the oldest patterns if maxPatternBytes is
// exceeded.
type patternQueue struct {
	mu      sync.Mutex // guards the fields below
	keepers []keeper   // oldest first
	bytes   int64
}

type keeper struct {
	call  weak.Pointer[Call]
	bytes int64
}

// count accounts for the growth of a call's pattern since it was last counted, and evicts old patterns if
// necessary.
func (q *patternQueue) count(c *Call, p *pattern) {
	bytes, counted := p.bytes(), p.counted.Load()
	if bytes <= counted || !p.counted.CompareAndSwap(counted, bytes) {
		return
	}
	added := keeper{weak.Make(c), bytes - counted}
	q.mu.Lock()
	defer q.mu.Unlock()
	q.keepers, q.bytes = append(q.keepers, added), q.bytes+added.bytes
	for q.bytes > maxPatternBytes && len(q.keepers) > 1 {
		oldest := q.keepers[0]
		q.keepers, q.bytes = q.keepers[1:], q.bytes-oldest.bytes
		if c := oldest.call.Value(); c != nil {
			c.compiled.Store(nil)
		}
	}
}
