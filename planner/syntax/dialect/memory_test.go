package dialect

import (
	"context"
	"runtime"
	"strings"
	"testing"
)

// TestParsingMemoryPerByte limits the memory that parsing a long statement uses per byte of its text.
func TestParsingMemoryPerByte(t *testing.T) {
	if testing.Short() {
		t.Skip("-short is used with the race detector, which distorts memory usage")
	}
	for name, test := range map[string]struct {
		sql     string
		maximum uint64 // bytes per byte of text: the measured value plus a third
	}{
		"values":  {"insert into t values (1, 'abc', 2.5)" + strings.Repeat(", (1, 'abc', 2.5)", 50_000), 66},
		"list":    {"select 1 from t where id in (1" + strings.Repeat(", 1", 300_000) + ")", 92},
		"texts":   {"insert into t values ('x')" + strings.Repeat(", ('"+strings.Repeat("abc ", 100)+"')", 5_000), 2},
		"columns": {"select a" + strings.Repeat(", a", 300_000) + " from t", 146},
	} {
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		if _, err := Parse(context.Background(), test.sql); err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		runtime.ReadMemStats(&after)
		each := float64(after.TotalAlloc-before.TotalAlloc) / float64(len(test.sql))
		t.Logf("%s: %.1f bytes per byte, for %d bytes", name, each, len(test.sql))
		if each > float64(test.maximum) {
			t.Errorf("%s: %.1f bytes per byte of text", name, each)
		}
	}
}
