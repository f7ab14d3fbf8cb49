package locks

import (
	"fmt"
	"testing"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
)

// Overlaps finds a write intent in any of many spans, and ignores an intent before or after all of them.
func TestOverlapsWithManySpans(t *testing.T) {
	id := func(n int) object.ID { return object.NewID(1, fmt.Appendf(nil, "%06d", n)) }
	spans := make([]command.Span, maxCheckedSpans+1)
	for i := range spans {
		n := 1 + (i+100)%len(spans)
		spans[i] = command.Span{Start: id(2 * n), End: id(2*n + 1)}
	}
	for n, want := range map[int]bool{1: false, 2: true, 500: true, 2 * len(spans): true, 2*len(spans) + 1: false} {
		var intents WriteIntents
		if intents.add(new(Holder), id(n)); intents.Overlaps(nil, spans, func(Intent) bool { return true }) != want {
			t.Errorf("an intent of %d is found: %v", n, !want)
		}
	}
}
