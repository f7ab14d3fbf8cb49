package expr

import (
	"strings"
	"testing"
)

// The cached patterns of all calls together use at most maxPatternBytes.
func TestKeptPatternsAreBounded(t *testing.T) {
	source := strings.Repeat("x", maxTemplate)
	calls := make([]*Call, 100)
	for i := range calls {
		calls[i] = &Call{}
		if _, err := templateOf(calls[i], source, func(string) (*dateTemplate, error) { return &dateTemplate{}, nil }); err != nil {
			t.Fatal(err)
		}
	}
	kept := int64(0)
	for _, c := range calls {
		if p := c.compiled.Load(); p != nil {
			kept += p.bytes()
		}
	}
	if kept == 0 || kept > maxPatternBytes {
		t.Errorf("the calls keep %d bytes", kept)
	}
}
