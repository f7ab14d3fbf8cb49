package expr

import (
	"sync"
	"sync/atomic"
	"weak"

	"github.com/ssmr/ssmr/internal/regex"
)

// pattern is a compiled regular expression, jsonpath or template. A call keeps the one that it saw last:
// patterns are nearly always constant.
type pattern struct {
	source, flags string
	regex         *regex.Regexp
	path          *compiledPath
	template      any // see templateOf

	counted atomic.Int64 // of its bytes, by keptPatterns
}

const (
	// maxPatternBytes bounds the patterns that all calls of the process keep. Calls live as long as the plans and
	// programs that are cached, and a pattern may take a million times the bytes of its call.
	maxPatternBytes = 32 << 20
	// patternBytes is about the memory of a pattern, and sourceBytes what each byte of its source adds.
	patternBytes, sourceBytes = 512, 96
)

// bytes is about the memory that the pattern takes. Regular expressions grow while they are used.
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

// kept returns the pattern that the call saw last; nil: it has none.
func (c *Call) kept() *pattern {
	p := c.compiled.Load()
	if p != nil {
		keptPatterns.count(c, p)
	}
	return p
}

// keep has the call keep a pattern, until others need the room.
func (c *Call) keep(p *pattern) {
	c.compiled.Store(p)
	keptPatterns.count(c, p)
}

// keptPatterns is one for the process, as its memory is. No result depends on it.
var keptPatterns patternQueue

// patternQueue knows which calls keep patterns, and takes away the oldest.
type patternQueue struct {
	mu      sync.Mutex // guards what follows
	keepers []keeper   // the oldest first
	bytes   int64
}

type keeper struct {
	call  weak.Pointer[Call]
	bytes int64
}

// count counts what a call's pattern takes more than is known.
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
