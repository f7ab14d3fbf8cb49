package sqlfn

import (
	"strings"
	"testing"
)

// The cached patterns of all calls together use at most maxPatternBytes.
func TestCachedPatternsAreBounded(t *testing.T) {
	source := strings.Repeat("x", 10000)
	caches := make([]PatternCache, 100)
	for i := range caches {
		caches[i].Put(&Pattern{Source: source, Compiled: i})
	}
	cached := int64(0)
	for i := range caches {
		if p := caches[i].pattern.Load(); p != nil {
			cached += p.bytes()
		}
	}
	if cached == 0 || cached > maxPatternBytes {
		t.Errorf("the caches hold %d bytes", cached)
	}
}
